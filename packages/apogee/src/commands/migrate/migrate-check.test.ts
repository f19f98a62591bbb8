import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { startCluster } from '../../embedded/start-cluster.ts'
import { runCli } from '../../testing/run-cli.ts'
import { judgeReportedSettings } from './reported-settings.ts'

test('settings that Apache computes or that the steps replace are not reported', () => {
  const reported = {
    bitMapLengthConsumeQueueExt: '112',
    ofAnotherVersion: '1',
    enableControllerMode: 'true',
    brokerId: '-1',
    enableSlaveActingMaster: 'true',
    storeType: 'defaultRocksDB',
  }
  const problems = judgeReportedSettings(new Map(Object.entries(reported)))
  deepEqual(
    problems.map(({ key, severity }) => [key, severity]),
    [
      ['storeType', 'error'],
      ['enableSlaveActingMaster', 'warning'],
    ],
  )
})

test('a Raft group with access control passes only with credentials', async () => {
  // Loading the command blocks the event loop, which on a busy machine would cost the embedded group its leader.
  await import('./migrate-check.ts')
  await using cluster = await startCluster({ mode: 'raft', users: { root: { super: true } } })
  const words = ['migrate', 'check', '-n', cluster.nameservers.join(';'), '--timeout', '30s']
  const { accessKey, secretKey } = cluster.credentials('root')
  const environment = { APOGEE_ACCESS_KEY: accessKey, APOGEE_SECRET_KEY: secretKey }
  const passed = await runCli(words, { environment })
  equal(passed.code, 0, passed.out + passed.err)
  match(
    passed.out,
    /broker-a \(raft\): .*\nNo step is left.*\n\nNo check failed. Keep any old stores/,
  )
  const denied = await runCli(words)
  equal(denied.code, 1)
  match(denied.out, /^skipped .*ADMIN_NO_PERMISSION.*Do not continue/ms)
  const unknown = await runCli([...words, '-b', 'other', '--json'], { environment })
  match(JSON.stringify(JSON.parse(unknown.err)), /ADMIN_BROKER_NOT_FOUND/)
})
