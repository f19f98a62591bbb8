// Brokers run as a Raft group, in part or alone, in any order.
import { ok } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { seeds } from '@apogee/base/testing'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { isLeader } from './testing/raft-brokers.ts'
import { MASTER, Stores } from './testing/stores.ts'

const SEEDS = seeds({ quick: 4, long: 20 })
const LEADER_MS = 4000
const SETTLE_MS = 10_000

class Pasts {
  readonly stores: Stores
  readonly acknowledged: string[] = []
  private readonly prng: Prng

  constructor(seed: number) {
    this.stores = new Stores(seed)
    this.prng = new Prng(seed)
  }

  async run(): Promise<void> {
    const { cluster, nodes } = this.stores
    await this.stores.start()
    const leader = await this.stores.leader()
    await cluster.createTopic(leader, 'orders')
    await this.send(leader)
    await this.stores.untilSame()
    await this.endAll()
    for (let stage = this.prng.below(4); stage >= 0; stage--) {
      if (this.prng.chance(0.5)) await this.runAlone(nodes[this.prng.below(nodes.length)]!)
      else await this.runGroup(this.prng.chance(0.3) ? nodes.length : nodes.length - 1)
    }
    await this.runGroup(nodes.length)
    await this.judgeStores()
  }

  private async runAlone(node: BrokerNode): Promise<void> {
    await node.start(MASTER)
    await this.send(node)
    if (this.prng.chance(0.5)) await node.stop()
    else node.kill()
  }

  /** Runs some of the brokers as members, with a kill in between, and compares what they show. */
  private async runGroup(size: number): Promise<void> {
    const { cluster, nodes } = this.stores
    const members = this.shuffled(nodes).slice(0, size)
    for (const node of members) {
      await this.stores.join(node)
      if (this.prng.chance(0.3)) await cluster.pass(this.prng.below(3000))
    }
    await this.stores.pass(LEADER_MS)
    await this.sendToLeader(members)
    if (this.prng.chance(0.5)) {
      const victim = members[this.prng.below(size)]!
      victim.kill()
      await this.stores.pass(LEADER_MS)
      await this.sendToLeader(members.filter((node) => node !== victim))
      await this.stores.join(victim)
    }
    await this.stores.pass(SETTLE_MS)
    await this.judgeShown(members)
    await this.endAll(members)
  }

  private async sendToLeader(members: readonly BrokerNode[]): Promise<void> {
    const leader = members.find(isLeader)
    if (leader !== undefined) await this.send(leader)
  }

  private async send(node: BrokerNode): Promise<void> {
    for (let i = this.prng.below(4); i >= 0; i--) {
      const text = `m${this.acknowledged.length}`.padEnd(this.prng.below(300), '.')
      await this.stores.send(node, text)
      this.acknowledged.push(text)
    }
  }

  private async endAll(nodes: readonly BrokerNode[] = this.stores.nodes): Promise<void> {
    const isClean = this.prng.chance(0.5)
    for (const node of this.shuffled(nodes)) {
      if (isClean) await node.stop()
      else node.kill()
    }
  }

  private shuffled(nodes: readonly BrokerNode[]): BrokerNode[] {
    return nodes
      .map((node) => ({ node, place: this.prng.below(1 << 30) }))
      .sort((a, b) => a.place - b.place)
      .map(({ node }) => node)
  }

  /** Members that serve readers show the same messages. */
  private async judgeShown(members: readonly BrokerNode[]): Promise<void> {
    const serving = members.filter(({ services }) => services.ha.raft!.node.leader !== null)
    const shown = new Set<string>()
    for (const node of serving) {
      shown.add(String(await this.stores.cluster.allTexts(node, 'orders')))
    }
    ok(shown.size <= 1, `the brokers show different messages: ${[...shown].join(' and ')}`)
  }

  /** Every acknowledged message is still in a store. */
  private async judgeStores(): Promise<void> {
    const found = new Set<string>()
    for (const node of this.stores.nodes) {
      await node.start(MASTER)
      for (const text of await this.stores.cluster.allTexts(node, 'orders')) found.add(text)
      node.kill()
    }
    const missing = this.acknowledged.filter((text) => !found.has(text))
    ok(missing.length === 0, `acknowledged, but in no store: ${missing.join(', ')}`)
  }
}

test('brokers of a group neither mix nor lose messages, whatever past their stores have [full]', async () => {
  await SEEDS.each(async (seed) => {
    await new Pasts(seed).run()
  })
})
