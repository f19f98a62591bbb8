// A producer derives the route of a new topic from that of the default topic, and must not cache one without a master.

import { rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster } from '../harness/cluster.ts'
import { isClientInRun } from '../harness/old-clients.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { codes, RawClient } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'
import { startDefaultClient } from './client-drivers.ts'

/** Longer than the 30 s for which Java caches a route. */
const RECOVERY_MS = 45_000

test('a Java producer recovers when its first send to a new topic found no master [full]', async (t) => {
  const dir = temporaryFolder('first-send')
  const pair = await Cluster.start({ dir, topology: 'async-replica' })
  t.after(() => pair.kill())
  const { master } = pair
  await master.kill()
  const namesrv = await RawClient.connect(pair.namesrv.address)
  t.after(() => namesrv.close())
  await until('the master leaves the routes', RECOVERY_MS, async () => {
    const { body } = await namesrv.request(codes.routeByTopic, { topic: 'TBW102' })
    return !body.includes(master.address)
  })
  const sends = new Map<string, () => Promise<unknown>>()
  for (const kind of (['java5', 'java4'] as const).filter(isClientInRun)) {
    const client = await startDefaultClient(kind, pair.namesrv.address, dir)
    t.after(() => client.kill())
    sends.set(kind, () => client.send(`New_${kind}`, 'first'))
  }
  for (const send of sends.values()) await rejects(send)
  await master.start()
  for (const [kind, send] of sends) {
    const tookMs = await until(`a send of ${kind}`, RECOVERY_MS, () => send().then(() => true))
    t.diagnostic(`${kind} recovered after ${Math.round(tookMs)} ms`)
  }
})
