import { Prng } from '@apogee/base'
import { ResponseCode } from '@apogee/protocol'
import { messagesOf, pullRequest, sendRequest } from '../../../testing/requests.ts'
import type { BrokerNode } from '../../slave/testing/cluster-world.ts'
import { isLeader, RaftBrokers } from './raft-brokers.ts'

const TOPIC = 'orders'
const QUEUES = 3
const SEND_MS = 400
const FAULTS = 10

/** A message where a broker has promised it, or shows it. */
interface Placed {
  readonly text: string
  readonly queueId: number
  readonly queueOffset: number
}

/**
 * A Raft group of brokers under load, with brokers that are killed, lose power, are cut off and hang. Throws when something
 * acknowledged is missing, moved or doubled, or when the logs differ. Returns how often each fault came.
 */
export async function runRaftHistory(seed: number): Promise<Map<string, number>> {
  const prng = new Prng(seed)
  const history = new RaftHistory(new RaftBrokers(seed, prng.chance(0.2) ? 5 : 3), prng)
  return await history.run()
}

class RaftHistory {
  private readonly group: RaftBrokers
  private readonly prng: Prng
  private readonly counts = new Map<string, number>()
  private readonly acknowledged: Placed[] = []
  private readonly paused = new Set<BrokerNode>()
  private sent = 0
  private isOver = false

  constructor(group: RaftBrokers, prng: Prng) {
    this.group = group
    this.prng = prng
  }

  async run(): Promise<Map<string, number>> {
    const { cluster } = this.group
    await this.group.start()
    await cluster.createTopic(await this.group.leader(), TOPIC, QUEUES)
    const senders = [0, 1, 2].map(() => this.sendOn())
    for (let i = 0; i < FAULTS; i++) {
      await cluster.pass(this.prng.below(1500))
      await this.disturb()
    }
    await this.calm()
    await cluster.pass(1000)
    this.isOver = true
    await cluster.settle(Promise.all(senders))
    await this.group.untilSame()
    await this.judge()
    await this.group.stop()
    this.count('acknowledged', this.acknowledged.length)
    return this.counts
  }

  /** One message after the other, mostly to the broker that leads. The others pass messages on to it. */
  private async sendOn(): Promise<void> {
    const { cluster, nodes } = this.group
    const { clock } = cluster.world
    while (!this.isOver) {
      const leaders = nodes.filter((node) => node.broker !== null && isLeader(node))
      const other = nodes[this.prng.below(nodes.length)]!
      const to = this.prng.chance(0.3) ? other : (leaders[0] ?? other)
      const text = `m${this.sent++}`
      const queueId = this.prng.below(QUEUES)
      const request = sendRequest({ topic: TOPIC, queueId }, text)
      const answer = await cluster.client.invoke(to.address, request, SEND_MS).catch(() => null)
      if (answer?.code === ResponseCode.SUCCESS) {
        const queueOffset = Number(answer.fields.get('queueOffset'))
        this.acknowledged.push({ text, queueId, queueOffset })
      }
      await new Promise<void>((resolve) => clock.after(this.prng.below(30), resolve))
    }
  }

  private async disturb(): Promise<void> {
    const { cluster, nodes } = this.group
    const { network } = cluster.world
    const node = nodes[this.prng.below(nodes.length)]!
    const host = cluster.world.host(node.host)
    const others = nodes.filter((one) => one !== node).map((one) => one.host)
    switch (this.prng.below(6)) {
      case 0:
      case 1:
        if (!host.isRunning) return await this.start(node)
        this.count(this.prng.chance(0.5) ? 'kills' : 'powerCuts', 1)
        if (this.prng.chance(0.5)) host.cutPower()
        else host.kill()
        return
      case 2:
        this.count('partitions', 1)
        return network.partition([node.host], others)
      case 3:
        this.count('oneWayCuts', 1)
        for (const other of others) network.block(node.host, other)
        return
      case 4:
        if (!host.isRunning) return await this.start(node)
        if (this.paused.delete(node)) return host.resume()
        this.count('pauses', 1)
        this.paused.add(node)
        return host.pause()
      default:
        network.heal()
    }
  }

  private async start(node: BrokerNode): Promise<void> {
    this.paused.delete(node)
    await node.start()
  }

  private async calm(): Promise<void> {
    const { cluster, nodes } = this.group
    cluster.world.network.heal()
    for (const node of nodes) {
      const host = cluster.world.host(node.host)
      if (this.paused.delete(node)) host.resume()
      if (!host.isRunning) await node.start()
    }
    await this.group.leader()
  }

  private async judge(): Promise<void> {
    const { cluster, nodes } = this.group
    const shown = new Map<BrokerNode, string>()
    for (const node of nodes) {
      await cluster.until(() => node.services.topics.select(TOPIC) !== undefined)
      const messages: Placed[] = []
      for (let queueId = 0; queueId < QUEUES; queueId++) {
        messages.push(...(await this.read(node, queueId)))
      }
      const at = new Map(messages.map((one) => [`${one.queueId}:${one.queueOffset}`, one.text]))
      for (const { queueId, queueOffset, text } of this.acknowledged) {
        const found = at.get(`${queueId}:${queueOffset}`)
        if (found === text) continue
        const place = `${queueId}:${queueOffset} of ${node.host}`
        throw new Error(`${text} was acknowledged at ${place}, where ${found} is`)
      }
      const texts = messages.map(({ text }) => text)
      if (new Set(texts).size !== texts.length) throw new Error(`${node.host} has one twice`)
      shown.set(node, JSON.stringify(messages))
    }
    if (new Set(shown.values()).size > 1) throw new Error('the brokers do not show the same')
  }

  private async read(node: BrokerNode, queueId: number): Promise<Placed[]> {
    const { cluster } = this.group
    const messages: Placed[] = []
    for (;;) {
      const request = pullRequest({ topic: TOPIC, queueId, queueOffset: messages.length })
      const pulled = await cluster.ask(node.address, request)
      if (pulled.code !== ResponseCode.SUCCESS) return messages
      for (const { body, queueOffset } of messagesOf(pulled)) {
        messages.push({ text: Buffer.from(body ?? []).toString(), queueId, queueOffset })
      }
    }
  }

  private count(what: string, by: number): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + by)
  }
}
