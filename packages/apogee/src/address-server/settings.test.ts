// These tests only read settings; they send no request.
import { deepEqual, equal, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { resolveConnection } from '../cli/context/connection.ts'
import { brokerSettings } from '../config/broker-settings.ts'
import { proxySettings } from '../config/proxy-settings.ts'

type Settings = Record<string, string>

const ON = { fetchNamesrvAddrByAddressServer: 'true' }
const JAVA = {
  JAVA_OPT: '-Drocketmq.namesrv.domain=java.test -Drocketmq.namesrv.domain.subgroup=eu',
}

/** Returns namesrvAddr, followed by the errors and warnings. */
function ofBroker(settings: Settings, environment: Settings = {}): string[] {
  const all = Object.entries({ storePathRootDir: '/nonexistent/store', ...settings })
  const flags = all.map(([key, value]) => ({ key, value, flag: '--set' }))
  const { config, problems } = brokerSettings({ path: undefined, flags, environment })
  return [config.values.namesrvAddr, ...problems.map(({ key, severity }) => `${severity} ${key}`)]
}

test("Apache's settings and Java properties become one URL, unless namesrvAddr is set", () => {
  const named = { ...ON, rmqAddressServerDomain: 'as.test' }
  deepEqual(ofBroker(named), ['http://as.test:8080/rocketmq/nsaddr'])
  deepEqual(ofBroker(ON, JAVA), ['http://java.test:8080/rocketmq/eu'])
  deepEqual(
    ofBroker({ ...ON, rmqAddressServerDomain: '[::1]:81', rmqAddressServerSubGroup: 'us' }, JAVA),
    ['http://[::1]:81/rocketmq/us'],
  )
  deepEqual(ofBroker({ ...named, namesrvAddr: 'ns:9876' }), ['ns:9876'])
  deepEqual(ofBroker({ rmqAddressServerDomain: 'as.test' }, JAVA), [''])
})

test('there is no default domain, and settings that earlier versions ignored only cause warnings', () => {
  deepEqual(ofBroker(ON), ['', 'warning rmqAddressServerDomain'])
  deepEqual(ofBroker({ ...ON, namesrvAddr: 'ns:9876' }), ['ns:9876'])
  for (const domain of ['two words', 'http://as.test', 'user@as.test']) {
    const settings = { ...ON, rmqAddressServerDomain: domain }
    deepEqual(ofBroker(settings), ['', 'warning rmqAddressServerDomain'])
  }
  deepEqual(ofBroker({ fetchNamesrvAddrByAddressServer: 'yes', fetchNamesrvAddrInterval: '0' }), [
    '',
    'warning fetchNamesrvAddrByAddressServer',
    'warning fetchNamesrvAddrInterval',
  ])
})

test('servers and tools accept one URL with a path and without credentials', () => {
  const url = 'https://as.test/list?unit=a,b'
  deepEqual(ofBroker({ namesrvAddr: url }), [url])
  deepEqual(resolveConnection({ namesrvAddr: url }, {}).nameservers, [url])
  const invalid = ['http://as.test:80', 'http://u:p@as.test/a', 'ftp://as.test/a', `${url};ns:9876`]
  for (const namesrvAddr of invalid) {
    deepEqual(ofBroker({ namesrvAddr }), ['', 'error namesrvAddr'])
    throws(() => resolveConnection({ namesrvAddr }, {}), { code: 'CONNECTION_INVALID' })
  }
})

test('a proxy in cluster mode uses namesrvDomain, unless namesrvAddr is set', () => {
  const ofProxy = (settings: Settings): string => {
    const flags = Object.entries(settings).map(([key, value]) => ({ key, value, flag: '--set' }))
    return proxySettings({ path: undefined, flags, environment: {} }).config.namesrvAddr
  }
  const named = { namesrvDomain: 'as.test' }
  equal(ofProxy(named), 'http://as.test:8080/rocketmq/nsaddr')
  equal(ofProxy({ ...named, namesrvDomainSubgroup: 'eu' }), 'http://as.test:8080/rocketmq/eu')
  equal(ofProxy({ ...named, namesrvAddr: 'ns:9876' }), 'ns:9876')
  equal(ofProxy({ ...named, proxyMode: 'local' }), '')
  equal(ofProxy({}), '')
})

test('a tool uses the Java properties only when nothing else names NameServers', () => {
  const chosen = (environment: Settings): string =>
    resolveConnection({}, environment, () => ({ current: null, contexts: {} })).nameservers.join()
  equal(chosen(JAVA), 'http://java.test:8080/rocketmq/eu')
  equal(chosen({ ...JAVA, NAMESRV_ADDR: 'ns' }), 'ns:9876')
})
