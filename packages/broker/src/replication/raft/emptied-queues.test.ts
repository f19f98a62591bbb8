import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode, SystemTopic } from '@apogee/protocol'
import { popFields, poppedFrom } from '../../testing/pop.ts'
import { heartbeatRequest, properties, sendRequest } from '../../testing/requests.ts'
import { RaftBrokers } from './testing/raft-brokers.ts'

const SEED = 22_000
const ANEW = { storePathRootDir: '/anew' } as const

test('a queue whose messages are all deleted goes on where its consumers are, also at a master that copied the log anew', async () => {
  const group = await new RaftBrokers(SEED, 3, { mappedFileSizeCommitLog: 65_536 }).start()
  const { cluster, nodes } = group
  const leader = await group.leader()
  await cluster.createTopic(leader, 'idle')
  await cluster.createTopic(leader, 'orders')
  await cluster.fill(leader, 'idle', 9)
  await cluster.texts(leader, 'idle')
  equal(await cluster.commit(leader, 'g', 'idle', 9), ResponseCode.SUCCESS)
  await group.deleteFirstFiles(leader, 'orders')

  const fresh = nodes.find((node) => node !== leader)!
  await fresh.stop()
  await fresh.start(ANEW)
  await group.untilSame()
  await cluster.pass(3000)
  await group.lead(fresh)
  const { fields } = await cluster.send(fresh, 'idle', 'new')
  equal(fields.get('queueOffset'), '9')
  await group.untilSame()
  for (const node of nodes) deepEqual(await cluster.texts(node, 'idle', 9), ['new'])
  await fresh.stop()
  await fresh.start(ANEW)
  await group.untilSame()
  await cluster.pass(3000)
  deepEqual(await cluster.texts(fresh, 'idle', 9), ['new'])
  for (const node of nodes) await node.stop()
})

test('a new store continues each emptied queue where the others do, whatever its consumers have committed', async () => {
  const group = await new RaftBrokers(SEED + 2, 3, { mappedFileSizeCommitLog: 65_536 }).start()
  const { cluster, nodes } = group
  const first = await group.leader()
  for (const topic of ['idle', 'orders', 'other']) await cluster.createTopic(first, topic, 1)
  await cluster.fill(first, 'idle', 9)
  await cluster.commit(first, 'g', 'idle', 4)
  const delayed = { topic: 'orders', properties: properties(['DELAY', '2']) }
  for (let i = 0; i < 3; i++) await cluster.ask(first.address, sendRequest(delayed, 'old'))
  await cluster.pass(6000)
  await group.deleteFirstFiles(first, 'other')

  const fresh = nodes.find((node) => node !== first)!
  await fresh.stop()
  fresh.simHost.replaceDisk()
  await fresh.start()
  await group.untilSame()
  await cluster.pass(3000)
  const ends = (): number[] =>
    ['idle', 'orders'].map((topic) => fresh.services.store.maxOffset(topic, 0))
  deepEqual(ends(), [9, 3])
  await fresh.stop()
  await fresh.start()
  deepEqual(ends(), [9, 3])
  equal(fresh.services.store.maxOffset(SystemTopic.SCHEDULE, 1), 3)
  await group.lead(fresh)
  await cluster.ask(fresh.address, sendRequest(delayed, 'new'))
  fresh.kill()
  const others = nodes.filter((node) => node !== fresh)
  const last = await group.leader(others)
  await cluster.until(() => last.services.store.maxOffset('orders', 0) === 4)
  deepEqual(await cluster.texts(last, 'orders', 3), ['new'])
  for (const node of others) await node.stop()
})

test('a group that receives by POP goes on when its offset is beyond the end of its queue', async () => {
  const group = await new RaftBrokers(SEED + 1).start()
  const { cluster } = group
  const master = await group.leader()
  await cluster.createTopic(master, 'orders', 1)
  await cluster.ask(
    master.address,
    heartbeatRequest({ clientId: 'c', group: 'g', topic: 'orders' }),
  )
  equal(await cluster.commit(master, 'g', 'orders', 25), ResponseCode.SUCCESS)
  await cluster.fill(master, 'orders', 3)
  const request = { code: RequestCode.POP_MESSAGE, fields: popFields({ maxMsgNums: 32 }) }
  equal(poppedFrom(await cluster.ask(master.address, request)).length, 3)
  await group.stop()
})
