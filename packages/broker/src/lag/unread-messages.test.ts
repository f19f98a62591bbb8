import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { isMalformed, Prng } from '@apogee/base'
import { seeds } from '@apogee/base/testing'
import {
  parseOffsetMsgId,
  popRetryTopicV2Of,
  RequestCode,
  UpdateConsumerOffsetRequestHeader,
} from '@apogee/protocol'
import type { BrokerNode } from '../replication/slave/testing/cluster-world.ts'
import { subscriptionGroup } from '../subscription/subscription-group-config.ts'
import { RetentionScene, type Shape } from '../testing/retention-scene.ts'

const DELETED = 'apogee_retention_unread_deleted_messages_total'
const EXPIRY = 'apogee_retention_unread_expiry_seconds'
const HOUR_MS = 3_600_000
const SHAPES: readonly Shape[] = ['single', 'pair', 'group']

/** Returns the values of a metric by `topic@group`, summed over the brokers. */
async function metric(scene: RetentionScene, name: string): Promise<Record<string, number>> {
  const sums: Record<string, number> = {}
  for (const { services } of scene.nodes) {
    await scene.cluster.settle(services.metrics.refresh())
    const all = [...services.metrics.collect(true)]
    for (const { labels, value } of all.filter((one) => one.name === name)) {
      const key = `${labels['topic']}@${labels['consumer_group']}`
      sums[key] = (sums[key] ?? 0) + value
    }
  }
  return sums
}

/** Lets brokers delete all files that they may, once. */
async function deleteAll(scene: RetentionScene, nodes = scene.nodes): Promise<void> {
  for (const node of nodes) scene.retain(node, { reservedMs: 0, filesPerPassMax: 100 })
  await scene.cluster.pass(2500)
  for (const node of nodes) scene.retain(node, { reservedMs: 72 * HOUR_MS })
}

async function createGroups(
  { cluster, master }: RetentionScene,
  ...groups: string[]
): Promise<void> {
  for (const groupName of groups) {
    const code = RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP
    const body = Buffer.from(JSON.stringify({ groupName }))
    equal((await cluster.ask(master.address, { code, body })).code, 0)
  }
}

/** Starts a broker with ten messages in an old file, of which the group `slow` has read four. */
async function slowScene(): Promise<RetentionScene> {
  const scene = await new RetentionScene('single', 1).start()
  await scene.cluster.fill(scene.master, 'orders', 10)
  await createGroups(scene, 'slow', 'quick')
  await scene.cluster.commit(scene.master, 'slow', 'orders', 4)
  await scene.cluster.commit(scene.master, 'quick', 'orders', 10)
  await scene.fill(2)
  return scene
}

function reportOf({ cluster, master }: RetentionScene): Promise<unknown> {
  return cluster.settle(master.services.unread.report().then(({ groups }) => groups))
}

test('a deletion counts the unread messages of each group once, and warns', async () => {
  const scene = await slowScene()
  await deleteAll(scene)
  await scene.fill(2)
  await deleteAll(scene)
  deepEqual(await metric(scene, DELETED), { 'orders@slow': 6 })
  const event = 'unread_messages_deleted'
  deepEqual(
    scene.warnings.filter((warning) => warning['event'] === event),
    [{ event, topic: 'orders', group: 'slow', count: 6, groups: 1 }],
  )
  await scene.stop()
})

test('after a restart a loss is not counted again, and is reported while the group stands before the gap', async () => {
  const scene = await slowScene()
  await deleteAll(scene)
  await scene.master.stop()
  await scene.master.start()
  await scene.fill(2)
  await deleteAll(scene)
  deepEqual(await metric(scene, DELETED), {})
  deepEqual(await reportOf(scene), [
    { group: 'slow', topic: 'orders', deleted: 6, expiry: undefined },
  ])
  await scene.cluster.commit(scene.master, 'slow', 'orders', 10)
  deepEqual(await reportOf(scene), [])
  await scene.stop()
})

test('messages that were lost to damage are not reported as deleted by retention', async () => {
  const scene = await slowScene()
  await deleteAll(scene)
  await scene.master.stop()
  await scene.master.start()
  const { damageReport } = scene.master.services.store
  const file = { kind: 'log_file', file: 'first', from: 0, to: 1 } as const
  const lost = (from: number, to: number, queueId = 0) => ({ topic: 'orders', queueId, from, to })
  damageReport.found(file)
  deepEqual(await reportOf(scene), [])
  damageReport.lost(file, [lost(8, 12), lost(0, 5), lost(9, 10), lost(0, 10, 1)])
  deepEqual(await reportOf(scene), [
    { group: 'slow', topic: 'orders', deleted: 3, expiry: undefined },
  ])
  damageReport.lost(file, [lost(0, 10)])
  deepEqual(await reportOf(scene), [])
  await scene.stop()
})

test('the messages of a deleted topic are no loss, also when its name is used again', async () => {
  const scene = await slowScene()
  const { cluster, master } = scene
  await cluster.deleteTopic(master, 'orders')
  await cluster.createTopic(master, 'orders', 1)
  await cluster.fill(master, 'orders', 3)
  equal(await cluster.commit(master, 'slow', 'orders', 0), 0)
  await deleteAll(scene)
  ok(master.services.store.minPhysicalOffset > 0)
  deepEqual(await metric(scene, DELETED), {})
  await scene.stop()
})

test('by POP, ready messages and retries count, and messages in flight do not', async () => {
  const scene = await new RetentionScene('single', 1).start()
  const { cluster, consumer, master } = scene
  await cluster.fill(master, 'orders', 10)
  equal((await consumer.pop({ maxMsgNums: 3, invisibleTime: HOUR_MS })).length, 3)
  equal((await consumer.pop({ maxMsgNums: 2, invisibleTime: 1000 })).length, 2)
  const retries = popRetryTopicV2Of('orders', 'g')
  await cluster.until(() => master.services.store.maxOffset(retries, 0) === 2)
  await scene.fill(2)
  await deleteAll(scene)
  deepEqual(await metric(scene, DELETED), { 'orders@g': 5, [`${retries}@g`]: 2 })
  await scene.stop()
})

test('the deletion of the oldest unread message is predicted, and reported once it is near', async () => {
  const scene = await slowScene()
  const deleteWhen = Array.from({ length: 24 }, (_, hour) => hour)
  scene.retain(scene.master, { deleteWhen, reservedMs: 100_000 })
  const first = await metric(scene, EXPIRY)
  deepEqual(Object.keys(first), ['orders@slow'])
  ok(first['orders@slow']! > 90 && first['orders@slow']! <= 100)
  deepEqual(await metric(scene, DELETED), { 'orders@slow': 0 })
  deepEqual(await reportOf(scene), [])
  await scene.cluster.pass(60_000)
  const { groups } = await scene.cluster.settle(scene.master.services.unread.report())
  equal(groups[0]?.expiry?.cause, 'age')
  await scene.cluster.pass(groups[0].expiry.inMs - 500)
  deepEqual(await metric(scene, DELETED), { 'orders@slow': 0 })
  await scene.cluster.pass(2000)
  deepEqual(await metric(scene, DELETED), { 'orders@slow': 6 })
  deepEqual(await metric(scene, EXPIRY), {})
  await scene.stop()
})

test('a disk that nears the forced cleaning is reported before anything is deleted', async () => {
  const scene = await slowScene()
  const { disk } = scene.master.simHost
  disk.setCapacity(Math.ceil(disk.used / 0.84))
  scene.retain(scene.master, { forcibly: true })
  const expiry = { inMs: 0, cause: 'disk' }
  deepEqual(await reportOf(scene), [{ group: 'slow', topic: 'orders', deleted: 0, expiry }])
  disk.setCapacity(10 * disk.used)
  await scene.stop()
})

test('many groups are counted over several turns, by their offsets at the deletion, within the limits', async () => {
  const scene = await slowScene()
  const { offsets, unread } = scene.master.services
  const names = Array.from({ length: 10_100 }, (_, i) => `g${i}`)
  scene.master.services.groups.load(
    names.map((name) => subscriptionGroup(name)),
    new Map(),
    null,
  )
  for (const name of names) offsets.commitOffset(name, 'orders', 0, 1)
  scene.retain(scene.master, { reservedMs: 0 })
  deepEqual(unread.losses(), [])
  offsets.commitOffset('g10099', 'orders', 0, 10)
  await scene.cluster.until(() => unread.losses().length > 0)
  equal(unread.losses().length, 10_000)
  ok(unread.losses().every(({ count }) => count === 9))
  equal(unread.losses().at(-1)?.group, 'g10099')
  equal(scene.warnings.filter(({ event }) => event === 'unread_messages_deleted').length, 20)
  const { groups, more } = await scene.cluster.settle(unread.report())
  deepEqual([groups.length, more], [20, 10_081])
  await scene.stop()
})

/** Knows the place of every message in the log, and the offsets of two groups in two queues. */
class LossModel {
  readonly expected: Record<string, number> = {}
  /** The losses that brokers have counted, also before they were restarted. */
  readonly counted: Record<string, number> = {}
  private readonly scene: RetentionScene
  private readonly prng: Prng
  private readonly positions: number[][] = [[], []]
  private readonly offsets = new Map<string, number[]>()

  constructor(scene: RetentionScene, seed: number) {
    this.scene = scene
    this.prng = new Prng(seed)
  }

  async step(): Promise<void> {
    const kind = this.prng.below(10)
    if (kind < 4) await this.send()
    else if (kind < 7) await this.commit()
    else if (kind < 9) await this.delete()
    else {
      // Committed offsets reach the disk and the replicas in this time.
      await this.scene.cluster.pass(12_000)
      await this.scene.failOver()
    }
  }

  private async send(): Promise<void> {
    const { cluster, master } = this.scene
    for (let i = this.prng.below(20); i >= 0; i--) {
      const queueId = this.prng.below(2)
      const { fields } = await cluster.send(master, 'pair', 'x'.repeat(7000), queueId)
      const place = parseOffsetMsgId(fields.get('msgId') ?? '')
      ok(!isMalformed(place))
      this.positions[queueId]!.push(place.physicalOffset)
    }
  }

  private async commit(): Promise<void> {
    const { prng, scene } = this
    const [consumerGroup, queueId] = [`g${prng.below(2)}`, prng.below(2)]
    const offsets = this.offsets.get(consumerGroup) ?? [0, 0]
    offsets[queueId]! += prng.below(this.positions[queueId]!.length - offsets[queueId]! + 1)
    this.offsets.set(consumerGroup, offsets)
    const header = { consumerGroup, topic: 'pair', queueId, commitOffset: offsets[queueId]! }
    const code = RequestCode.UPDATE_CONSUMER_OFFSET
    // Without a pull or a lookup, a promoted slave takes the offset for one of the lost log.
    const fields = new Map(Object.entries({ topic: 'pair', queueId: `${queueId}` }))
    await scene.cluster.ask(scene.master.address, { code: RequestCode.GET_MAX_OFFSET, fields })
    await scene.cluster.call(scene.master.address, code, UpdateConsumerOffsetRequestHeader, header)
  }

  private async delete(): Promise<void> {
    const { scene } = this
    await scene.untilSame()
    const startOf = ({ services }: BrokerNode): number => services.store.minPhysicalOffset
    const [from, before] = [startOf(scene.master), await metric(scene, DELETED)]
    await deleteAll(scene)
    const to = startOf(scene.master)
    for (const [group, offsets] of this.offsets) {
      const unread = this.positions.flatMap((queue, queueId) => queue.slice(offsets[queueId]))
      add(this.expected, `pair@${group}`, unread.filter((at) => at >= from && at < to).length)
    }
    for (const [key, value] of Object.entries(await metric(scene, DELETED))) {
      add(this.counted, key, value - (before[key] ?? 0))
    }
  }
}

function add(sums: Record<string, number>, key: string, value: number): void {
  if (value !== 0) sums[key] = (sums[key] ?? 0) + value
}

test('the sum over a replica set is the loss of a model, through deletions, restarts and failovers [full]', async () => {
  const all = seeds({ quick: 3, long: 20 })
  let losses = 0
  await all.each(async (seed) => {
    // Queue files of four messages are deleted together with the log.
    const values = { mappedFileSizeConsumeQueue: 80 }
    const scene = await new RetentionScene(SHAPES[seed % 3]!, seed, values).start()
    await scene.cluster.createTopic(scene.master, 'pair', 2)
    await createGroups(scene, 'g0', 'g1')
    const model = new LossModel(scene, seed)
    for (let i = 0; i < 30; i++) await model.step()
    deepEqual(model.counted, model.expected)
    losses += Object.keys(model.expected).length
    await scene.stop()
  })
  ok(all.isReplay || losses > 0)
})
