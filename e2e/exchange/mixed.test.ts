// Combines the NameServer of one product with the broker of the other one. The broker registers and unregisters, and
// mqadmin and clients find it. With MIXED_SELF_CHECK=1 both are Apache's. A test that then fails is wrong itself.
import { match } from 'node:assert/strict'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { startApache, startApacheNamesrv } from '../harness/apache.ts'
import { startApogee, startApogeeNamesrv } from '../harness/apogee.ts'
import { rocketmqVersions } from '../harness/builds.ts'
import { assertDelivered } from '../harness/expect.ts'
import { startJavaClient, startMqadmin } from '../harness/java-client.ts'
import { freePorts, type RunningProcess, temporaryFolder } from '../harness/processes.ts'
import type { Target, TargetKind } from '../harness/target.ts'
import { until } from '../harness/until.ts'

interface Pair {
  namesrv: TargetKind
  broker: TargetKind
}

const pairs: readonly Pair[] =
  process.env['MIXED_SELF_CHECK'] === undefined
    ? [
        { namesrv: 'apogee', broker: 'apache' },
        { namesrv: 'apache', broker: 'apogee' },
      ]
    : [{ namesrv: 'apache', broker: 'apache' }]

async function startNamesrv(kind: TargetKind, dir: string, port: number): Promise<RunningProcess> {
  if (kind === 'apache') return await startApacheNamesrv(dir, port)
  return (await startApogeeNamesrv(dir, port)).running
}

async function exchange(target: Target, dir: string): Promise<void> {
  const { namesrvAddr } = target
  const client = await startJavaClient({ version: rocketmqVersions.current, namesrvAddr, dir })
  const topic = 'MixedTopic'
  await client.run('create-topic', { topic, queues: 4 })
  const { sent } = await client.run('send', { topic, count: 20 })
  await client.run('start-consumer', { name: 'mixed', topic, group: 'mixed_group' })
  await client.run('await-consumer', { name: 'mixed', expected: 20 })
  assertDelivered((await client.run('stop-consumer', { name: 'mixed' })).received, sent)
  await client.stop()
}

/** The NameServer ignores the external address, and replaces the advertised one. */
async function changeAddress(
  admin: Awaited<ReturnType<typeof startMqadmin>>,
  brokerAddr: string,
): Promise<void> {
  for (const [k, v] of [
    ['externalAddress', 'localhost:1'],
    ['brokerIP1', 'localhost'],
  ] as const) {
    match((await admin.run('updateBrokerConfig', { b: brokerAddr, k, v })).output, /success/)
  }
  const moved = new RegExp(`"?0"?\\s*:\\s*"${brokerAddr.replace('127.0.0.1', 'localhost')}"`)
  await until('the route has the new address', 20_000, async () => {
    match((await admin.run('topicRoute', { t: 'MixedTopic' })).output, moved)
    return true
  })
}

describe('NameServer and broker of different vendors', () => {
  for (const pair of pairs) {
    const name = `${pair.broker} broker registers with ${pair.namesrv} NameServer`
    test(name, { timeout: 180_000 }, async () => {
      const dir = temporaryFolder('mixed')
      const port = await freePorts(1)
      const namesrv = await startNamesrv(pair.namesrv, join(dir, 'namesrv'), port)
      const namesrvAddr = `127.0.0.1:${port}`
      const start = pair.broker === 'apache' ? startApache : startApogee
      const target = await start({ dir, namesrvAddr })
      const admin = await startMqadmin(namesrvAddr, dir)
      try {
        await exchange(target, dir)
        const { clusterName, brokerName, brokerAddr } = target
        const line = new RegExp(
          `^${clusterName}\\s+${brokerName}\\s+0\\s+${brokerAddr}\\s+V\\d`,
          'm',
        )
        match((await admin.run('clusterList')).output, line)
        const route = (await admin.run('topicRoute', { t: 'MixedTopic' })).output
        match(route, new RegExp(`"?0"?\\s*:\\s*"${brokerAddr}"`))
        match(route, /"writeQueueNums":\s*4/)
        if (pair.broker === 'apogee') await changeAddress(admin, brokerAddr)
        await target.stop()
        // The broker has unregistered and closed its connection.
        await until('the route is gone', 20_000, async () => {
          const gone = (await admin.run('topicRoute', { t: 'MixedTopic' })).output
          match(gone, /CODE: 17 /)
          return true
        })
      } finally {
        await admin.stop()
        await target.kill()
        await namesrv.stop()
      }
    })
  }
})
