// A damaged queue on one member must not cost the backlog that the healthy members have.
import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { isTimingRun } from '@apogee/base/testing'
import { apogeeCommand } from '../harness/apogee.ts'
import { rocketmqVersions } from '../harness/builds.ts'
import { Cluster, RAFT_GROUP } from '../harness/cluster.ts'
import { assertAcknowledged, assertDelivered } from '../harness/expect.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { filesIn } from './real-member.ts'
import { ENTRY_BYTES, Target } from './target.ts'

const BACKLOG = 1000
const TOPIC = 'backlog'
/** Only the timing run keeps the default timeout of 3 s, which a busy machine can exceed. */
const DEFAULTS = { defaults: true, ...(isTimingRun() ? {} : { sendTimeoutMs: 30_000 }) }

test('a Java consumer on default settings gets all 1,001 messages after a member with a damaged queue has led', async (t) => {
  const dir = temporaryFolder('integrity-backlog')
  const conf = { mappedFileSizeCommitLog: 1 << 20 }
  const cluster = await Cluster.start({ dir, topology: 'raft', conf })
  t.after(() => cluster.kill())
  const { namesrvAddr, nodes } = cluster
  const java = await startJavaClient({ version: rocketmqVersions.current, namesrvAddr, dir })
  t.after(() => java.kill())
  await cluster.createTopic(TOPIC, 1)
  const backlog = (await java.run('send', { topic: TOPIC, count: BACKLOG, ...DEFAULTS })).sent
  assertAcknowledged(backlog, BACKLOG)
  await cluster.waitUntilInSync()

  const leader = await cluster.leader()
  const victim = nodes.find((node) => node !== leader)!
  await victim.stop()
  const target = new Target(filesIn(victim.storeDir), new Map())
  // Bit 40 of the last entry's log offset makes it point beyond the end of the log.
  target.flip(target.list(`consumequeue/${TOPIC}/0/`)[0]!, (BACKLOG - 1) * ENTRY_BYTES + 2)
  await victim.start()
  await cluster.waitUntilInSync()
  await apogeeCommand(['broker', 'lead', '-b', RAFT_GROUP, '-m', victim.name, '-n', namesrvAddr])
  equal(await cluster.leader(), victim)
  const last = (await java.run('send', { topic: TOPIC, prefix: 'last', ...DEFAULTS })).sent
  equal(last[0]!.status, 'SEND_OK')
  equal(last[0]!.queueOffset, BACKLOG)
  await cluster.waitUntilInSync()
  await victim.kill()
  await cluster.leader()

  const name = 'billing'
  await java.run('start-consumer', {
    name,
    topic: TOPIC,
    group: name,
    instance: name,
    ...DEFAULTS,
  })
  await java.run('await-consumer', { name, expected: BACKLOG + 1, timeoutMs: 80_000 })
  assertDelivered((await java.run('stop-consumer', { name })).received, [...backlog, ...last])
})
