import { deepEqual, equal } from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { testFolder } from '../testing/apogee-process.ts'
import { type BrokerSettings, brokerSettings } from './broker-settings.ts'
import { namesrvSettings } from './namesrv-settings.ts'
import { isFatal, type PlacedProblem } from './placed-problem.ts'
import { proxySettings } from './proxy-settings.ts'

function settingsOf(t: TestContext, text: string, environment = {}): BrokerSettings {
  const path = join(testFolder(t), 'broker.conf')
  writeFileSync(path, text)
  return brokerSettings({ path, flags: [], environment })
}

function misread({ problems }: { problems: readonly PlacedProblem[] }): string[] {
  const found = problems.filter(({ code }) => code === 'CONFIG_VALUE_MISREAD')
  return found.map(({ key, severity }) => `${severity} ${key}`)
}

test('a store path that was probably misread prevents the start', (t) => {
  for (const path of [
    '"/data/store"',
    "'/data/store'",
    '“/data/store”',
    '/data/store"',
    '~/store',
    '$HOME/store',
    '=/data/store',
    '/data/store;',
    '/data/store ; the big disk',
    '/data/store // the big disk',
    'D:\\rocketmq\\store',
  ]) {
    for (const key of ['storePathRootDir', 'storePathCommitLog'])
      deepEqual(misread(settingsOf(t, `${key}=${path}`)), [`error ${key}`], path)
  }
  const environment = { ROCKETMQ_STORE_PATH_ROOT_DIR: '/data/store # the big disk' }
  deepEqual(misread(settingsOf(t, '', environment)), ['error storePathRootDir'])
  for (const path of ['store', '../store', '/data/my store', "/data/o'neil/a", '/data/a \\# 2'])
    deepEqual(misread(settingsOf(t, `storePathRootDir=${path}`)), [], path)
})

test('a store that already is at a misread path still starts, also with --strict', (t) => {
  const store = join(testFolder(t), 'store ; old')
  mkdirSync(join(store, 'commitlog'), { recursive: true })
  const settings = settingsOf(t, `storePathRootDir=${store}`)
  deepEqual(misread(settings), ['warning storePathRootDir'])
  equal(settings.config.values.storePathRootDir, store)
  equal(isFatal(settings.problems, true), false)
})

test('quotes and comments in other values cause a warning that shows no secret', (t) => {
  const settings = settingsOf(t, 'haSharedSecret="swordfish"\nbrokerName=a ; first\n')
  deepEqual(misread(settings), ['warning haSharedSecret', 'warning brokerName'])
  equal(JSON.stringify(settings.problems).includes('swordfish'), false)
  const environment = { APOGEE_ADMIN_PASSWORD: '"swordfish"' }
  deepEqual(misread(proxySettings({ path: undefined, flags: [], environment })), [
    'warning initAuthenticationUser',
  ])
  const flags = [{ key: 'kvConfigPath', value: '/data/kv.json # routes', flag: '--set' }]
  deepEqual(misread(namesrvSettings({ path: undefined, flags, environment: {} })), [
    'warning kvConfigPath',
  ])
})
