import { deepEqual, doesNotMatch, equal, match, throws } from 'node:assert/strict'
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { userFileOfStore } from '@apogee/broker'
import { nodeEnv } from '@apogee/env/node'
import { testFolder } from '../testing/apogee-process.ts'
import { accessFileOf } from './access-file.ts'
import { BrokerConfWriter } from './broker-conf-writer.ts'
import { type BrokerSettings, brokerSettings } from './broker-settings.ts'
import { namesrvSettings } from './namesrv-settings.ts'
import { formatProblem, isFatal, type PlacedProblem } from './placed-problem.ts'
import { proxySettings } from './proxy-settings.ts'

const ON = 'authenticationEnabled=true'
const ADMIN = 'initAuthenticationUser={"username":"admin","password":"swordfish"}'
const BROKEN = [
  'initAuthenticationUser={"username":"admin","password":swordfish}',
  'authenticationProvider=com.example.Provider',
  'authenticationWhitelist=10.0.0.1',
]
/** Written in two parts, so that it is not taken for a mistaken template literal. */
const reference = (text: string): string => `$\{${text}}`

function fileOf(t: TestContext, lines: readonly string[], mode = 0o600): string {
  const path = join(testFolder(t), 'file')
  writeFileSync(path, `${lines.join('\n')}\n`, { mode })
  return path
}

function broker(t: TestContext, lines: readonly string[], environment = {}): BrokerSettings {
  const path = fileOf(t, [`storePathRootDir=${testFolder(t)}`, ...lines])
  return brokerSettings({ path, flags: [], environment })
}

function errors({ problems }: { problems: readonly PlacedProblem[] }): string[] {
  doesNotMatch(problems.map(formatProblem).join(), /swordfish/)
  return problems.filter(({ severity }) => severity === 'error').map(({ code }) => code)
}

test('a broker does not start with access control that cannot work', (t) => {
  deepEqual(errors(broker(t, ['authorizationEnabled=true', ADMIN])), ['ACCESS_AUTHENTICATION_OFF'])
  deepEqual(errors(broker(t, [ON])), ['ACCESS_NO_USERS'])
  deepEqual(errors(broker(t, [ON, ...BROKEN])), [
    'ACCESS_CREDENTIALS_INVALID',
    'ACCESS_PROVIDER_UNSUPPORTED',
    'ACCESS_WHITELIST_INVALID',
  ])
  const apaches = [
    'authorizationMetadataProvider=org.apache.rocketmq.auth.authorization.provider.LocalAuthorizationMetadataProvider',
    'authenticationStrategy=org.apache.rocketmq.auth.authentication.strategy.StatefulAuthenticationStrategy',
    'authorizationWhitelist=34, apache.rocketmq.v2.HeartbeatRequest',
  ]
  deepEqual(errors(broker(t, [ON, ADMIN, ...apaches])), [])
})

test('the users in a store are enough for access control, and a start without it warns', (t) => {
  const store = testFolder(t)
  mkdirSync(join(store, 'config'))
  writeFileSync(userFileOfStore(store), '')
  const codes = (...lines: string[]): string[] => {
    const path = fileOf(t, [`storePathRootDir=${store}`, ...lines])
    const { problems } = brokerSettings({ path, flags: [], environment: {} })
    return problems.filter(({ severity }) => severity !== 'info').map(({ code }) => code)
  }
  deepEqual([codes(ON), codes('authenticationEnabled=false')], [[], []])
  deepEqual(codes(), ['ACCESS_AUTHENTICATION_OFF'])
})

test('wrong values stop no broker that has access control off', (t) => {
  const commented = 'authorizationWhitelist=10 # sends'
  deepEqual(errors(broker(t, [...BROKEN, commented])), [])
  const asked = [ON, 'aclEnable=true', 'startWithoutAccessControl=true', ...BROKEN, commented]
  const settings = broker(t, asked)
  deepEqual([errors(settings), settings.config.values.authenticationEnabled], [[], false])
  match(settings.problems.map(formatProblem).join(), /warning: aclEnable=true: has no effect/)
})

test('a NameServer and a proxy do not start with access control that cannot work', (t) => {
  const namesrv = (...lines: string[]): [string[], boolean] => {
    const settings = namesrvSettings({ path: fileOf(t, lines), flags: [], environment: {} })
    return [errors(settings), settings.config.authenticationEnabled]
  }
  deepEqual(namesrv(ON)[0], ['ACCESS_NO_USERS'])
  deepEqual(namesrv('authorizationEnabled=true', 'authenticationEnable=true')[0], [
    'CONFIG_UNKNOWN_KEY',
    'ACCESS_AUTHENTICATION_OFF',
  ])
  deepEqual(namesrv(ON, ADMIN, 'startWithoutAccessControl=true'), [[], false])
  deepEqual(namesrv('aclEnable=true', 'startWithoutAccessControl=true'), [[], false])
  deepEqual(namesrv(ON, ...BROKEN)[0], [
    'ACCESS_CREDENTIALS_INVALID',
    'ACCESS_PROVIDER_UNSUPPORTED',
    'ACCESS_WHITELIST_INVALID',
  ])
  const missing = `initAuthenticationUser=${reference('env:APOGEE_TEST_UNSET')}`
  deepEqual(namesrv(ON, missing)[0], ['CONFIG_SECRET_UNREADABLE'])
  const path = fileOf(t, ['{"authenticationEnabled": true}'])
  const proxy = proxySettings({ path, flags: [], environment: {} })
  deepEqual(errors(proxy), ['ACCESS_NO_USERS'])
})

test('a secret comes from a file or a variable, as a whole value or as a member', (t) => {
  const lines = [
    ON,
    `haSharedSecret=${reference(`file:${fileOf(t, ['{{swordfish}}'])}`)}`,
    `initAuthenticationUser={"username":"root","password":"${reference('env:PASSWORD')}"}`,
  ]
  const { config, problems } = broker(t, lines, { PASSWORD: 'sword"fish' })
  deepEqual(problems, [])
  equal(config.values.haSharedSecret, '{{swordfish}}')
  equal(JSON.parse(config.values.initAuthenticationUser).password, 'sword"fish')
  doesNotMatch([...config.dump().values()].join(), /sword/)
  deepEqual(errors(broker(t, lines, { PASSWORD: '' })), ['CONFIG_SECRET_UNREADABLE'])
})

test('two variables turn everything on for every server', (t) => {
  const environment = {
    APOGEE_ADMIN_PASSWORD: 'swordfish',
    APOGEE_CLUSTER_SECRET_FILE: fileOf(t, ['marlin']),
  }
  const sources = { path: undefined, flags: [], environment }
  const { values } = broker(t, ['authenticationEnabled=false'], environment).config
  for (const one of [values, namesrvSettings(sources).config, proxySettings(sources).config]) {
    deepEqual([one.authenticationEnabled, one.authorizationEnabled], [true, true])
    equal(one.initAuthenticationUser, '{"username":"admin","password":"swordfish"}')
    match(one.innerClientAuthenticationCredentials, /"apogee-server".*"marlin"/)
  }
  const empty = { ...sources, environment: { APOGEE_ADMIN_PASSWORD: '' } }
  deepEqual(errors(namesrvSettings(empty)), ['CONFIG_SECRET_UNREADABLE'])
  throws(() => broker(t, [], { ...environment, APOGEE_CLUSTER_SECRET: 'marlin' }), /not both/)
})

test('the error of a line that cannot be parsed does not quote it', (t) => {
  throws(() => broker(t, ['haSharedSecret=sword\\ufish']), /^(?!.*sword).*: line 2: /)
})

test('a secret in a file that others can read is a warning, which stops no start', (t) => {
  const path = fileOf(t, ['haSharedSecret=swordfish'], 0o644)
  const { problems } = brokerSettings({ path, flags: [], environment: {} })
  deepEqual(
    problems.map(({ code, severity }) => [code, severity]),
    [['CONFIG_SECRET_EXPOSED', 'warning']],
  )
  equal(isFatal(problems, true), false)
})

test('a change at runtime keeps the references and the mode of the file and its backup', async (t) => {
  const line = `haSharedSecret=${reference('env:SECRET')}`
  const path = fileOf(t, [line], 0o640)
  const settings = brokerSettings({ path, flags: [], environment: { SECRET: 'swordfish' } })
  const writer = new BrokerConfWriter(path, settings, { env: nodeEnv(), log: silentLogger })
  equal(await writer.keep(new Map([['accessControlDryRun', 'true']])), null)
  equal(readFileSync(path, 'utf8'), `${line}\naccessControlDryRun=true\n`)
  for (const one of [path, `${path}.bak`]) equal(statSync(one).mode & 0o777, 0o640)
})

test('the store turns access control on, and remembers the end of a dry run', async (t) => {
  for (const path of [undefined, fileOf(t, ['authenticationEnabled=false'])]) {
    const store = testFolder(t)
    mkdirSync(join(store, 'secrets'))
    writeFileSync(accessFileOf(store), `${ON}\n${ADMIN}\naccessControlDryRun=true\n`, {
      mode: 0o600,
    })
    const flags = [{ key: 'storePathRootDir', value: store, flag: '--store' }]
    const read = (): BrokerSettings => brokerSettings({ path, flags, environment: {} })
    equal(read().config.values.accessControlDryRun, true)
    const writer = new BrokerConfWriter(path, read(), { env: nodeEnv(), log: silentLogger })
    equal(await writer.keep(new Map([['accessControlDryRun', 'false']])), null)
    const { accessControlDryRun, authenticationEnabled } = read().config.values
    deepEqual([authenticationEnabled, accessControlDryRun], [true, false])
  }
})
