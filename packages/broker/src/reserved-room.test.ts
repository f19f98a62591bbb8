import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { ConsumerSendMsgBackRequestHeader, RequestCode, ResponseCode } from '@apogee/protocol'
import { RetentionScene } from './testing/retention-scene.ts'

const { SERVICE_NOT_AVAILABLE, SUCCESS } = ResponseCode

for (const shape of ['single', 'pair', 'group'] as const) {
  test(`${shape}: nearly full disks refuse the messages of producers, and nothing else`, async () => {
    const scene = await new RetentionScene(shape, 2111).start()
    const { cluster, consumer, nodes } = scene
    await cluster.send(scene.master, 'orders', 'popped')
    await scene.fill(30)
    await scene.send('timer', ['TIMER_DELAY_SEC', '4'])
    const half = await scene.prepare('half')
    await scene.untilSame()
    await scene.use(0.91, ...nodes)
    await scene.failOver()
    const { master } = scene
    const refusal = await scene.send('new')
    equal(refusal.code, SERVICE_NOT_AVAILABLE)
    match(refusal.remark!, /disk is full/)
    equal((await cluster.createTopic(master, 'later', 1)).code, SUCCESS)
    equal((await scene.end(half!)).code, SUCCESS)
    const [popped] = await consumer.pop()
    ok('text' in (await consumer.change(popped!, 500)))
    const back = { offset: popped!.message.physicalOffset, group: 'pulls', delayLevel: 1 }
    const code = RequestCode.CONSUMER_SEND_MSG_BACK
    await cluster.call(master.address, code, ConsumerSendMsgBackRequestHeader, back)
    equal((await cluster.send(master, '%RETRY%pulls', 'in order')).code, SUCCESS)
    await cluster.pass(5000)
    deepEqual(await consumer.texts(), ['popped'])
    deepEqual((await cluster.texts(master, 'due')).toSorted(), ['half', 'timer'])
    deepEqual((await cluster.texts(master, '%RETRY%pulls')).toSorted(), ['in order', 'popped'])
    await scene.untilSame()
    equal(scene.master, master)
    await scene.use(0.5, ...nodes)
    equal((await scene.send('new')).code, SUCCESS)
    await scene.stop()
  })
}

test('a nearly full leader hands over to the follower with room, even if it is the preferred one', async () => {
  const scene = await new RetentionScene('group', 2112, { preferredLeaderId: 'n0' }).start()
  const { cluster, group } = scene
  const [first, second, roomy] = scene.nodes
  await group!.leader([first!])
  await scene.fill(10)
  await scene.untilSame()
  await scene.use(0.91, first!, second!)
  await group!.leader([roomy!])
  const { term } = roomy!.services.ha.raft!.node
  equal((await scene.send('taken')).code, SUCCESS)
  await scene.use(0.91, roomy!)
  await cluster.pass(12_000)
  equal(scene.master, roomy)
  equal(roomy!.services.ha.raft!.node.term, term)
  await scene.stop()
})

test('a loop of retries stops at the floor, and leaves room to free a file', async () => {
  const scene = await new RetentionScene('single', 2113).start()
  const { cluster, master } = scene
  await scene.send('timer', ['TIMER_DELAY_SEC', '86400'])
  await scene.fill(30)
  await scene.use(0.91, master)
  let code: number = SUCCESS
  while (code === SUCCESS) ({ code } = await cluster.send(master, '%RETRY%g', 'x'.repeat(5000)))
  ok(!master.services.store.commitLog.deviceFull)
  scene.retain(master, { reservedMs: 0 })
  await cluster.until(() => !master.services.store.commitLog.refusing)
  equal(master.services.timers.size, 1)
  await scene.stop()
})

test('a group whose devices are all full elects a leader once files have expired, also after a restart', async () => {
  const scene = await new RetentionScene('group', 2114).start()
  const { cluster, master, nodes } = scene
  await scene.fill(10)
  await cluster.pass(3000)
  await scene.use(1, ...nodes)
  ok((await cluster.send(master, 'filler', 'x'.repeat(20_000))).code !== SUCCESS)
  for (const node of nodes) node.kill()
  for (const node of nodes) await node.start()
  await cluster.pass(5000)
  for (const node of nodes) scene.retain(node, { reservedMs: 0 })
  await scene.untilSame()
  await cluster.until(() => !scene.master.services.store.commitLog.full)
  equal((await scene.send('taken')).code, SUCCESS)
  await scene.stop()
})

test('fast producers do not fill the reserve between two regular measurements', async () => {
  const scene = await new RetentionScene('single', 2115, { cleanResourceInterval: 60_000 }).start()
  const { cluster, master } = scene
  await scene.fill(20)
  await scene.use(0.8, master)
  master.services.store.deleteExpiredNow()
  while ((await scene.send('x'.repeat(10_000))).code === SUCCESS) await cluster.pass(50)
  const ratio = Number(master.services.store.runtimeInfo().get('commitLogDiskRatio'))
  ok(ratio > 0.9 && ratio < 0.93, `${ratio}`)
  await scene.stop()
})
