import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { seeds } from '@apogee/base/testing'
import { ResponseCode } from '@apogee/protocol'
import { isLeader, RaftBrokers } from '../replication/raft/testing/raft-brokers.ts'
import { type BrokerNode, ClusterWorld } from '../replication/slave/testing/cluster-world.ts'
import { ReplicaPair } from '../replication/testing/replica-pair.ts'
import { properties, sendRequest } from '../testing/requests.ts'

// Messages that wait for their delivery time survive the broker that took them.

const SEEDS = seeds({ quick: 2, long: 12 })
const TOPIC = 'orders'
const STEPS = 14

const after = (ms: number): string => properties(['TIMER_DELAY_MS', String(ms)])

test('a slave that is made the master delivers what its master had not', async () => {
  const pair = await new ReplicaPair(61_400).start()
  const { cluster, master, slave } = pair
  await pair.send('done', { properties: after(1000) })
  await pair.send('waits', { properties: after(40_000) })
  await cluster.pass(5000)
  const { progress } = slave.services.timers
  await cluster.until(() => progress.text === master.services.timers.progress.text)
  await pair.untilSame()
  master.kill()
  await slave.stop()
  await slave.start({ brokerRole: 'ASYNC_MASTER', brokerId: 0 })
  await cluster.pass(10_000)
  equal(slave.services.timers.size, 1)
  deepEqual(await cluster.allTexts(slave, TOPIC), ['done'])
  await cluster.pass(30_000)
  deepEqual(await cluster.allTexts(slave, TOPIC), ['done', 'waits'])
  await slave.stop()
})

test('a slave keeps the files of waiting messages until its master has written them anew', async () => {
  const pair = await new ReplicaPair(61_401).start()
  const { cluster, master, slave } = pair
  await pair.send('waits', { properties: after(400_000) })
  for (let i = 0; i < 12; i++) await pair.send('x'.repeat(200_000))
  await pair.untilSame()
  await cluster.pass(3000)
  const clean = (node: BrokerNode): number => {
    const { store } = node.services
    store.options.retention = { ...store.options.retention, reservedMs: 1000 }
    return store.deleteExpiredNow()
  }
  equal(clean(slave), 0)
  equal(clean(master), 0)
  await cluster.pass(5000)
  ok(clean(master) > 0)
  ok(clean(slave) > 0)
  await pair.untilSame()
  master.kill()
  await slave.stop()
  await slave.start({ brokerRole: 'ASYNC_MASTER', brokerId: 0 })
  await cluster.pass(1000)
  equal(slave.services.timers.size, 1)
  await slave.stop()
})

test('messages come although maxMessageSize was lowered, and after reads have failed', async () => {
  const cluster = new ClusterWorld(61_402)
  await cluster.startNameServers()
  const node = cluster.node('10.0.0.1')
  await node.start()
  await cluster.createTopic(node, TOPIC)
  const send = (text: string, ms: number): Promise<unknown> =>
    cluster.ask(node.address, sendRequest({ topic: TOPIC, properties: after(ms) }, text))
  const large = 'x'.repeat(300_000)
  await send(large, 2500)
  await send('small', 1990)
  await send('later', 30_000)
  await node.stop()
  await node.start({ maxMessageSize: 1024 })
  await cluster.pass(20_000)
  deepEqual(await cluster.allTexts(node, TOPIC), ['small', large])
  await node.stop()
  await node.start()
  const { faults } = node.simHost.disk
  faults.failWhen(({ kind, path }) => kind === 'read' && path.includes('/commitlog/'), {
    code: 'EIO',
  })
  await cluster.pass(11_000)
  faults.clear()
  await cluster.pass(11_000)
  deepEqual(await cluster.allTexts(node, TOPIC), ['small', large, 'later'])
  await node.stop()
})

test('a message that is due while the followers are slow comes once', async () => {
  const group = await new RaftBrokers(61_403).start()
  const { cluster, nodes } = group
  const leader = await group.leader()
  await cluster.createTopic(leader, TOPIC, 1)
  const request = sendRequest({ topic: TOPIC, properties: after(2000) }, 'a')
  equal((await cluster.ask(leader.address, request)).code, ResponseCode.SUCCESS)
  await cluster.pass(1000)
  const disks = nodes.filter((node) => node !== leader).map(({ simHost }) => simHost.disk)
  for (const { faults } of disks) faults.failWhen(({ kind }) => kind === 'sync', { stallMs: 5000 })
  await cluster.pass(8000)
  for (const { faults } of disks) faults.clear()
  await cluster.pass(7000)
  equal(await group.leader(), leader)
  deepEqual(await cluster.allTexts(leader, TOPIC), ['a'])
  await group.stop()
})

/** A Raft group whose nodes are killed while messages wait. */
class RaftHistory {
  private readonly group: RaftBrokers
  private readonly prng: Prng
  /** When each acknowledged message is due, by the time that has passed. */
  private readonly due = new Map<string, number>()
  private number = 0

  constructor(seed: number) {
    this.group = new RaftBrokers(seed)
    this.prng = new Prng(seed)
  }

  async run(): Promise<number> {
    const { cluster, nodes } = this.group
    await this.group.start()
    await cluster.createTopic(await this.group.leader(), TOPIC, 1)
    for (let step = 0; step < STEPS; step++) {
      const leader = await this.group.leader(nodes.filter((node) => node.simHost.isRunning))
      for (let i = 0; i < 4; i++) await this.send(leader)
      await cluster.pass(this.prng.below(1500))
      await this.judgeEarly(leader)
      if (this.prng.chance(0.5))
        await this.restart(this.prng.chance(0.6) ? leader : nodes[step % 3]!)
    }
    await cluster.pass(12_000)
    const texts = await cluster.allTexts(await this.group.leader(), TOPIC)
    deepEqual(
      [...this.due.keys()].filter((text) => !texts.includes(text)),
      [],
    )
    await this.group.untilSame()
    await this.group.stop()
    return texts.length - new Set(texts).size
  }

  private async send(to: BrokerNode): Promise<void> {
    const { cluster } = this.group
    const { clock } = cluster.world
    const text = `m${this.number++}`
    const delayMs = this.prng.below(8000)
    const sentMs = clock.monotonicMs()
    const request = sendRequest({ topic: TOPIC, properties: after(delayMs) }, text)
    const answer = await cluster.ask(to.address, request).catch(() => null)
    if (answer?.code === ResponseCode.SUCCESS) this.due.set(text, sentMs + delayMs)
  }

  private async judgeEarly(leader: BrokerNode): Promise<void> {
    if (!isLeader(leader)) return
    const { cluster } = this.group
    const texts = await cluster.allTexts(leader, TOPIC)
    const nowMs = cluster.world.clock.monotonicMs()
    for (const text of texts) ok((this.due.get(text) ?? 0) <= nowMs, `${text} before its time`)
  }

  private async restart(node: BrokerNode): Promise<void> {
    const { cluster } = this.group
    if (this.prng.chance(0.5)) node.kill()
    else node.simHost.cutPower({ damage: 0 })
    await cluster.pass(this.prng.below(4000))
    await node.start()
  }
}

test('whichever node of a group leads, messages come at their time [full]', async (context) => {
  let twice = 0
  await SEEDS.each(async (seed) => {
    twice += await new RaftHistory(seed).run()
  })
  if (SEEDS.isReplay) return
  ok(twice < 20 * SEEDS.count, `${twice} came twice`)
  context.diagnostic(`${twice} came twice`)
})
