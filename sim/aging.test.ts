// One fixed history that takes every system queue across each limit. The simulator `aged` adds random faults.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { Admin } from '@apogee/admin'
import { silentLogger } from '@apogee/base'
import { BackupMachine, systemQueues } from '@apogee/broker/testing'
import { MessageType } from '@apogee/proxy/proto'
import { Aging, topicsOfGroups } from './aging.ts'
import { startClient } from './clients.ts'
import { Cluster } from './cluster.ts'
import { GrpcClients } from './groups/grpc-clients.ts'
import { TOPIC } from './names.ts'

const GROUP = 'billing'
/** Enough for every queue to cross its limit. */
const ROUNDS = 4
const DAY_MS = 86_400_000
const SERVERS = { fileSize: 256 * 1024, messageMax: 64 * 1024, hasNames: false, faults: [] }
const VALUES = {
  brokerName: 'a',
  enableMixedMessageType: true,
  timerMaxDelaySec: 60 * 86_400,
  fileReservedTime: 60 * 24,
}
const POLL = {
  brokerName: 'a',
  group: GROUP,
  topic: TOPIC,
  tag: '*',
  batch: 32,
  invisibleMs: 500,
  isFifo: false,
  isPush: false,
}

class AgedCluster extends Cluster {
  private grpc!: GrpcClients
  private nextId = 0

  /** Waits for a master, and starts a proxy without cached routes. */
  async serving(): Promise<void> {
    await this.until(() => this.masters.length === 1, 60_000)
    await this.pass(1500)
    this.grpc = new GrpcClients(this.nameservers, this.world.host('10.0.2.9').boot(), silentLogger)
  }

  async sendTimer(delayMs: number): Promise<number> {
    const message = this.newMessage()
    const deliveryTimestamp = this.world.clock.wallMs() + delayMs
    await this.settle(
      this.grpc.send(message, { messageType: MessageType.DELAY, deliveryTimestamp }),
    )
    return message.id
  }

  /** Sends with our client instead of gRPC. */
  async sendDelayed(delay: { delayLevel: number } | { delayMs: number }): Promise<number> {
    const { id } = this.newMessage()
    const { mq } = startClient(this, '10.0.2.1')
    try {
      const producer = await this.settle(mq.producer({}))
      await this.settle(producer.send({ topic: TOPIC, body: `m${id}`, keys: [`m${id}`], ...delay }))
    } finally {
      await this.settle(mq.close())
    }
    return id
  }

  /** Sends a timer, a transactional and a delayed message, and returns their IDs. */
  async sendEachKind(): Promise<number[]> {
    const timer = await this.sendTimer(1000)
    const prepared = this.newMessage()
    const sent = await this.settle(
      this.grpc.send(prepared, { messageType: MessageType.TRANSACTION }),
    )
    ok(await this.settle(this.grpc.end(TOPIC, sent, true)))
    const delayed = await this.sendDelayed({ delayLevel: 1 })
    // Transaction outcomes are written every three seconds.
    await this.pass(3500)
    return [timer, prepared.id, delayed]
  }

  /** Receives all visible messages, and returns their sorted IDs. */
  async receive(response: 'ack' | 'giveUp' | null): Promise<number[]> {
    const deliveries = await this.settle(this.grpc.receive(POLL))
    for (const delivery of deliveries) {
      if (response !== null) ok(await this.settle(this.grpc[response](delivery)))
    }
    await this.pass(1500)
    return deliveries.map(({ id }) => id).sort((a, b) => a - b)
  }

  async offsetsByKey(ids: readonly number[]): Promise<number[]> {
    // A power cut leaves the connections of an earlier Admin half open.
    const admin = Admin.connect(
      { namesrvAddrs: this.nameservers },
      this.world.host('10.0.2.8').boot(),
    )
    const queries = ids.map((id) => admin.messages.byKey(TOPIC, `m${id}`))
    const found = (await this.settle(Promise.all(queries))).flatMap(({ results }) => results)
    return found.map(({ queueOffset }) => queueOffset).sort((a, b) => a - b)
  }

  /** Lets a long time pass without the cost of the servers' periodic work. */
  async suspend(ms: number): Promise<void> {
    this.world.clock.skip(ms)
    await this.pass(11_000)
    await this.serving()
  }

  private newMessage() {
    return { id: this.nextId++, topic: TOPIC, tag: 'a', key: null }
  }
}

async function crossLimits(cluster: AgedCluster, aging: Aging): Promise<number[]> {
  const { groups, topics } = cluster.admin
  await cluster.settle(
    topics.create(TOPIC, { queues: 1, attributes: new Map([['+message.type', 'MIXED']]) }),
  )
  await cluster.settle(groups.create(GROUP))
  const all: number[] = []
  for (let round = 0; round < ROUNDS; round++) {
    await cluster.settle(groups.resetOffset(GROUP, TOPIC, 'latest'))
    const ids = await cluster.sendEachKind()
    deepEqual(await cluster.receive(null), ids)
    deepEqual(await cluster.receive(round % 2 === 0 ? 'ack' : 'giveUp'), ids)
    all.push(...ids)
  }
  const crossings = aging.crossings()
  const queues = [
    TOPIC,
    `%RETRY%${GROUP}+${TOPIC}`,
    `%DLQ%${GROUP}`,
    ...Object.keys(systemQueues({})),
  ]
  for (const name of ['uptime', 'log', ...queues])
    equal(crossings[`crossed ${name}`], cluster.brokers.length, name)
  ok(crossings['crossed request IDs']! > 0)
  return all
}

async function restoreFromBackup(cluster: AgedCluster): Promise<void> {
  const machine = new BackupMachine(cluster, () => cluster.masters[0]!.node.address)
  await machine.backUp()
  deepEqual(await machine.verify(), [])
  for (const broker of cluster.brokers) broker.hold('kill')
  for (const broker of cluster.brokers) await machine.restoreTo(broker.node)
  for (const broker of cluster.brokers) broker.release()
  await cluster.serving()
}

for (const [shape, brokers] of [
  ['sync-replica', 2],
  ['dledger', 3],
] as const) {
  for (const [seed, bits] of [31, 32].entries()) {
    const form = (shape === 'dledger') === (bits === 32) ? '' : ' [full]'
    test(`${shape}: queues pass 2^${bits}, and survive a crash, a restore and 50 more days${form}`, async () => {
      using aging = new Aging(seed)
      equal(aging.limits.queue, 2 ** bits)
      const cluster = new AgedCluster({ ...SERVERS, aging, brokers, seed, shape }, VALUES)
      cluster.start([TOPIC, ...topicsOfGroups([GROUP], [TOPIC])])
      await cluster.serving()
      const ids = await crossLimits(cluster, aging)
      const late = await cluster.sendDelayed({ delayMs: 50 * DAY_MS })
      const expectIntact = async (): Promise<void> => {
        const more = await cluster.sendEachKind()
        deepEqual(await cluster.receive('ack'), more)
        ids.push(...more)
        const offsets = ids.map((_, index) => aging.queueOffset + index)
        deepEqual(await cluster.offsetsByKey(ids), offsets)
      }

      // Saves the progress of the delay levels, so that the crash causes no duplicates.
      await cluster.pass(10_000)
      const master = cluster.masters[0]!
      master.hold('power-cut')
      await cluster.pass(2000)
      master.release()
      await cluster.serving()
      await expectIntact()
      await restoreFromBackup(cluster)
      await expectIntact()
      await cluster.suspend(2 ** 32)
      await expectIntact()
      await cluster.suspend(DAY_MS)
      deepEqual(await cluster.receive('ack'), [late])
    })
  }
}
