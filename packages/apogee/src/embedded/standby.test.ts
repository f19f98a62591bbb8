import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Broker } from '@apogee/broker'
// Loading a command later would block the event loop for long enough to depose a Raft leader.
import '../commands/admin/run-admin.ts'
import '../commands/doctor/doctor.ts'
import '../commands/message/send/send.ts'
import { brokerNotReady } from '../process/broker-readiness.ts'
import { runCli } from '../testing/run-cli.ts'
import type { Cluster } from './cluster.ts'
import type { BrokerNode } from './nodes/broker-node.ts'
import { startCluster } from './start-cluster.ts'

const PATIENT = { timeoutMs: 60_000 }

async function run(site: Cluster, line: string, ...expected: number[]): Promise<string> {
  const { accessKey, secretKey } = site.credentials()
  const environment = {
    NAMESRV_ADDR: site.nameservers.join(';'),
    APOGEE_ACCESS_KEY: accessKey,
    APOGEE_SECRET_KEY: secretKey,
  }
  const { code, err, out } = await runCli(line.split(' '), { environment })
  const allowed: (number | null)[] = expected.length === 0 ? [0] : expected
  ok(allowed.includes(code), `${line}: exit code ${code}\n${out}${err}`)
  return err
}

for (const mode of ['raft', 'sync-replica'] as const) {
  test(`${mode}: a site is lost, returns as the standby, and becomes the primary again`, async () => {
    await using first = await startCluster({
      mode,
      standby: true,
      topics: { orders: 1 },
      users: {},
    })
    const second = first.standby!
    const addresses = (): string[] =>
      [...first.brokers, ...second.brokers].map(({ address }) => address)
    const before = addresses()
    await run(first, 'send orders one')
    await first.inSync(PATIENT)
    await run(second, 'doctor')
    // The last retry starts near the deadline, so the exit code is either 1 (refused) or 4 (timed out).
    const refusal = await run(second, 'send orders lost --timeout 1s', 1, 4)
    ok(
      refusal.includes('this is a standby site') && refusal.includes(first.nameservers[0]!),
      refusal,
    )
    await second.kill()
    await run(first, 'send orders unreplicated')
    await first.kill()
    await second.revive()
    const { services } = second.brokers[0] as BrokerNode
    equal(brokerNotReady({ services } as Broker), null)
    await run(second, 'standby switch --yes', 1)
    await run(second, 'standby switch --accept-loss --yes')
    await run(second, 'send orders two')
    await first.revive()
    await first.inSync(PATIENT)
    deepEqual([first.masters.length, second.masters.length], [0, 1])
    await run(first, 'standby resend --yes')
    await run(first, 'doctor')
    await run(first, 'standby switch --yes')
    await first.inSync(PATIENT)
    deepEqual(
      (await first.messages('orders')).map(({ body }) => Buffer.from(body).toString()),
      ['one', 'two', 'unreplicated'],
    )
    deepEqual(addresses(), before)
  })
}

test('a restore reports the standby site of the broker that was backed up', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'apogee-standby-'))
  t.after(() => rmSync(folder, { recursive: true }))
  await using first = await startCluster({ standby: true, topics: { orders: 1 }, users: {} })
  await first.inSync(PATIENT)
  await run(first, `backup -b broker-a --to ${folder}/backup`)
  const advice = await run(first, `restore ${folder}/backup --store ${folder}/store`)
  ok(advice.includes(`standby switch --accept-loss -n ${first.standby!.nameservers[0]}`), advice)
})

test('a standby requires real time', async () => {
  await rejects(startCluster({ standby: true, time: 'virtual' }), {
    code: 'CLUSTER_OPTION_INVALID',
  })
})
