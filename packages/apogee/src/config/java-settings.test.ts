import { deepEqual, equal, ok } from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { proxyConfigTable } from '@apogee/proxy/config'
import { testFolder } from '../testing/apogee-process.ts'
import { brokerSettings } from './broker-settings.ts'
import { isFatal } from './placed-problem.ts'
import { proxySettings } from './proxy-settings.ts'

function sources(environment: NodeJS.ProcessEnv) {
  return {
    path: undefined,
    flags: [],
    environment: { ROCKETMQ_STORE_PATH_ROOT_DIR: '/nonexistent/store', ...environment },
  }
}

test('the zone comes from the environment, and a Java property overrides it', () => {
  for (const [JAVA_OPT, zone] of [
    ['', 'east'],
    ['-Drocketmq.zone=west', 'west'],
  ]) {
    const given = sources({ ROCKETMQ_ZONE: 'east', ROCKETMQ_ZONE_MODE: 'true', JAVA_OPT })
    for (const values of [brokerSettings(given).config.values, proxySettings(given).config])
      deepEqual([values.zone, values.zoneMode], [zone, true])
  }
})

test('other Java properties replace only defaults', () => {
  const JAVA_OPT_EXT = [
    '-Drocketmq.namesrv.addr=ns:9876',
    '-Drocketmq.broker.rebalance.lockMaxLiveTime=90000',
  ].join(' ')
  const { values } = brokerSettings(sources({ JAVA_OPT_EXT })).config
  deepEqual([values.namesrvAddr, values.rebalanceLockMaxLiveTime], ['ns:9876', 90_000])
  equal(proxySettings(sources({ JAVA_OPT_EXT, NAMESRV_ADDR: 'own:1' })).config.namesrvAddr, 'own:1')
})

test('a Java property that could do harm changes nothing, and its warning names the setting', () => {
  for (const [property, setting] of [
    ['diskSpaceWarningLevelRatio=0.5', 'diskSpaceWarningLevelRatio=50'],
    ['diskSpaceCleanForciblyRatio=0.1', 'diskSpaceCleanForciblyRatio=30'],
    ['rebalance.lockMaxLiveTime=10000', 'rebalanceLockMaxLiveTime=10000'],
  ] as const) {
    const { config, problems } = brokerSettings(
      sources({ JAVA_OPT: `-Drocketmq.broker.${property}` }),
    )
    deepEqual(config.values, brokerSettings(sources({})).config.values)
    ok(
      problems.some(({ message, severity }) => severity === 'warning' && message.includes(setting)),
    )
    equal(isFatal(problems, true), false)
  }
})

test('an unusable value that earlier releases ignored causes only a warning, even with --strict', () => {
  for (const environment of [
    { ROCKETMQ_ZONE_MODE: 'yes' },
    { ROCKETMQ_LITE_SUBSCRIPTION_CHECK_TIMEOUT_MILLS: '10000' },
    { ROCKETMQ_WAIT_TIME_MILLS_IN_LITE_PULL_QUEUE: '100' },
    { ROCKETMQ_WAIT_TIME_MILLS_IN_TRANSACTION_QUEUE: '100' },
    { ROCKETMQ_OS_PAGE_CACHE_BUSY_TIME_OUT_MILLS: '500' },
    { ROCKETMQ_MAX_MSGS_NUM_BATCH: '100' },
    { ROCKETMQ_DISAPPEAR_TIME_AFTER_START: '5000' },
    { JAVA_OPT: '-Drocketmq.zone=$ZONE' },
    { JAVA_OPT: '-Drocketmq.zone.mode=yes' },
    { JAVA_OPT: '-Drocketmq.namesrv.addr=ns:port' },
    { ROCKETMQ_MIN_LITE_T_TL: '-1' },
    { JAVA_OPT: '-Drocketmq.broker.diskSpaceWarningLevelRatio=high' },
    { JAVA_OPT: '-Dcom.rocketmq.remoting.frameMaxLength=33554432' },
    { JAVA_OPT: '@/nonexistent/options' },
  ]) {
    const { problems } = brokerSettings(sources(environment))
    deepEqual(
      problems.map(({ severity }) => severity),
      ['warning'],
      JSON.stringify(environment),
    )
    equal(isFatal(problems, true), false, JSON.stringify(environment))
  }
})

test('rocketmq.namesrv.addr replaces neither an address server nor the broker.conf of local mode', () => {
  const JAVA_OPT = '-Drocketmq.namesrv.addr=ns:9876'
  const fetching = sources({
    JAVA_OPT,
    ROCKETMQ_FETCH_NAMESRV_ADDR_BY_ADDRESS_SERVER: 'true',
    ROCKETMQ_RMQ_ADDRESS_SERVER_DOMAIN: 'localhost:1',
    ROCKETMQ_NAMESRV_DOMAIN: 'localhost:1',
  })
  for (const values of [brokerSettings(fetching).config.values, proxySettings(fetching).config])
    equal(new URL(values.namesrvAddr).host, 'localhost:1')
  equal(proxySettings(sources({ JAVA_OPT, ROCKETMQ_PROXY_MODE: 'local' })).config.namesrvAddr, '')
  equal(proxySettings(sources({ JAVA_OPT })).config.namesrvAddr, 'ns:9876')
})

test('a proxy setting that earlier releases ignored can be null, a list or an object', (t) => {
  const path = join(testFolder(t), 'rmq-proxy.json')
  const rows = proxyConfigTable.keys.filter(({ lenient }) => lenient)
  for (const value of [null, [], {}]) {
    writeFileSync(path, JSON.stringify(Object.fromEntries(rows.map(({ key }) => [key, value]))))
    const { config, problems } = proxySettings({ ...sources({}), path })
    deepEqual(config, proxySettings(sources({})).config)
    equal(isFatal(problems, false), false)
  }
})
