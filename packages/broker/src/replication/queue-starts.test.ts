import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, SystemTopic } from '@apogee/protocol'
import { properties } from '../testing/requests.ts'
import { ReplicaPair } from './testing/replica-pair.ts'

const SEED = 83_000
const FILES = { mappedFileSizeCommitLog: 65_536 } as const

test('a slave that began empty continues the emptied queues of its master when it is promoted', async () => {
  const pair = new ReplicaPair(SEED, FILES, FILES)
  const { cluster, master, slave } = pair
  await pair.startMaster()
  await cluster.createTopic(master, 'idle')
  await cluster.fill(master, 'idle', 9)
  await cluster.commit(master, 'g', 'idle', 7)
  for (let i = 0; i < 3; i++) await pair.send('old', { properties: properties(['DELAY', '1']) })
  await cluster.pass(2000)
  for (let i = 0; i < 20; i++) await pair.send('x'.repeat(10_000))
  cluster.world.host(master.host).jumpWall(100 * 3_600_000)
  await cluster.pass(15_000)
  await cluster.call(master.address, RequestCode.DELETE_EXPIRED_COMMITLOG, {}, {})
  await cluster.until(() => master.services.store.minPhysicalOffset > 65_536)

  await slave.start()
  await pair.untilSame()
  await cluster.until(() => slave.services.offsets.queryOffset('g', 'idle', 0) === 7)
  equal(slave.services.store.maxOffset(SystemTopic.SCHEDULE, 0), 3)
  await cluster.until(() => slave.services.schedule.offsets().get(1) === 3)
  master.kill()
  await slave.stop()
  // A slave of an earlier version has no such queue. The progress of the delay level then tells where it goes on.
  slave.simHost.disk.remove(`/store/consumequeue/${SystemTopic.SCHEDULE}/0/${'0'.repeat(20)}`)
  await slave.start({ brokerRole: 'ASYNC_MASTER', brokerId: 0 })
  const { store } = slave.services
  deepEqual([store.minOffset('idle', 0), store.maxOffset('idle', 0)], [9, 9])
  equal(store.maxOffset(SystemTopic.SCHEDULE, 0), 3)
  equal(await cluster.offset(slave, 'g', 'idle'), 7)
  equal((await cluster.send(slave, 'idle', 'new')).fields.get('queueOffset'), '9')
  deepEqual(await cluster.texts(slave, 'idle', 9), ['new'])
  await slave.stop()
})
