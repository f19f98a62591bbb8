// The syncs of both followers hang, so that their leader cannot commit, although all members respond.
import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { isWriteable } from '@apogee/protocol'
import { codes } from '../harness/raw-client.ts'
import { eventually, request, Site, TOPIC, trySend } from '../integrity/site.ts'
import { attachTrace } from './traced-broker.ts'

async function isRouted({ cluster }: Site): Promise<boolean> {
  const { body } = await request(cluster.namesrv, codes.routeByTopic, { topic: TOPIC })
  return isWriteable(Number(/"perm":(\d+)/.exec(body.toString())?.[1] ?? 0))
}

test("a Raft group leaves the producers' routes while the syncs of both followers hang", async (t) => {
  const site = await Site.start(t, 'raft', { flushDiskType: 'SYNC_FLUSH' })
  await site.send(['before'])
  await site.cluster.waitUntilInSync()
  const leader = await site.master()
  const followers = site.cluster.nodes.filter((node) => node !== leader)
  const traces = await Promise.all(
    followers.map(({ pid }) => attachTrace(pid, 'fdatasync,fsync:delay_enter=600s')),
  )
  try {
    equal(await trySend(leader, 'rejected'), null)
    await eventually(async () => equal(await isRouted(site), false))
  } finally {
    // Stop the tracers, because a traced process cannot exit during the injected delay.
    for (const { running } of traces) running.kill()
  }
  await eventually(async () => equal(await isRouted(site), true))
  await site.send(['after'])
})
