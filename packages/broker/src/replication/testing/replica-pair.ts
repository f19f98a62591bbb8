import { isMalformed } from '@apogee/base'
import {
  ApogeeRequestCode,
  decodeBody,
  divergencesOf,
  GiveUpDivergedLogRequestHeader,
  HARuntimeInfo,
  type HaDivergence,
  KVTable,
  RequestCode,
} from '@apogee/protocol'
import type { Response } from '@apogee/remoting'
import type { BrokerConfigValues } from '../../config/config-table.ts'
import {
  type PullHeader,
  pullRequest,
  type SendHeader,
  sendRequest,
} from '../../testing/requests.ts'
import { type BrokerNode, ClusterWorld } from '../slave/testing/cluster-world.ts'

export const MASTER_HOST = '10.0.0.1'
export const SLAVE_HOST = '10.0.0.2'

/** A master, one slave and a NameServer in the simulator; the slave is not started. */
export class ReplicaPair {
  readonly cluster: ClusterWorld
  readonly master: BrokerNode
  readonly slave: BrokerNode

  constructor(
    seed: number,
    master: Partial<BrokerConfigValues> = {},
    slave: Partial<BrokerConfigValues> = {},
  ) {
    this.cluster = new ClusterWorld(seed)
    this.master = this.cluster.node(MASTER_HOST, master)
    this.slave = this.cluster.slave(SLAVE_HOST, slave)
  }

  /** Starts NameServer, master and slave. Then the slave follows, and has the topic `orders` and the group `g`. */
  async start(): Promise<this> {
    await this.startMaster()
    await this.slave.start()
    await this.untilInSync()
    return this
  }

  async startMaster(): Promise<void> {
    await this.cluster.startNameServers()
    await this.master.start()
    await this.cluster.createTopic(this.master, 'orders')
    this.master.services.groups.find('g')
  }

  /** Waits until the slave follows and the master counts it as in sync. */
  async untilInSync(): Promise<void> {
    await this.untilFollowing()
    await this.cluster.until(() => this.master.services.ha.master!.inSyncReplicas > 1)
  }

  /** Waits until the slave has the end of the log, the topic and the group. It may lack the beginning of the log. */
  async untilFollowing(): Promise<void> {
    const { master, slave } = this
    await this.cluster.until(() => {
      if (slave.services.ha.slave!.status.state !== 'following') return false
      if (slave.services.topics.select('orders') === undefined) return false
      if (slave.services.groups.select('g') === undefined) return false
      return master.services.ha.master!.peers.some(({ gap }) => gap === 0)
    })
  }

  /** Waits until the slave has the whole log of the master, and has dispatched it to its queues. */
  async untilSame(): Promise<void> {
    const { master, slave } = this
    await this.cluster.until(() => {
      const { appended } = master.services.store.watermarks
      return slave.services.store.watermarks.dispatched === appended
    })
  }

  get nowMs(): number {
    return this.cluster.world.clock.monotonicMs()
  }

  /** Sends one message. `changes` replaces fields of the usual header. */
  send(
    body: string,
    changes: Partial<SendHeader> = {},
    node: BrokerNode = this.master,
  ): Promise<Response> {
    return this.cluster.ask(node.address, sendRequest(changes, body))
  }

  /** Pulls messages. When there are none, the broker may hold the request for `suspendMs`. */
  pull(
    node: BrokerNode,
    queueOffset: number,
    suspendMs = 0,
    changes: Partial<PullHeader> = {},
  ): Promise<Response> {
    const request = pullRequest({ queueOffset, suspendMs, ...changes })
    return this.cluster.ask(node.address, request, 60_000)
  }

  /** GET_BROKER_RUNTIME_INFO (28). */
  async runtimeInfo(node: BrokerNode): Promise<ReadonlyMap<string, string>> {
    const code = RequestCode.GET_BROKER_RUNTIME_INFO
    const info = decodeBody(KVTable, (await this.cluster.call(node.address, code, {}, {})).body)
    if (isMalformed(info)) throw new Error(info.detail)
    return info.table
  }

  /** GET_BROKER_HA_STATUS (907). */
  async haStatus(node: BrokerNode): Promise<HARuntimeInfo> {
    const code = RequestCode.GET_BROKER_HA_STATUS
    const { body } = await this.cluster.call(node.address, code, {}, {})
    const info = decodeBody(HARuntimeInfo, body)
    if (isMalformed(info)) throw new Error(info.detail)
    return info
  }

  /** Starts the master again after a power cut: the client's connection to it is dead, and the first call finds out. */
  async masterReturns(): Promise<void> {
    await this.master.start()
    await this.runtimeInfo(this.master).catch((error: Error & { code?: string }) => {
      if (error.code !== 'REMOTING_CLOSED') throw error
    })
  }

  /** Waits until the broker reports a divergence, and returns it. */
  async divergence(node: BrokerNode): Promise<HaDivergence> {
    const { ha } = node.services
    await this.cluster.until(() => ha.raft === null && ha.conflicts.divergences.length > 0)
    return divergencesOf(await this.runtimeInfo(node))[0]!
  }

  /** Makes the broker give up its side of a divergence, as an operator's command does, and restarts it. */
  async giveUp(node: BrokerNode): Promise<void> {
    const { master, slave, slaveId } = await this.divergence(node)
    const { from } = node.values.brokerRole === 'SLAVE' ? slave : master!
    const restarted = this.restartWish(node)
    const header = GiveUpDivergedLogRequestHeader
    await this.cluster.call(node.address, ApogeeRequestCode.GIVE_UP_DIVERGED_LOG, header, {
      slaveId,
      from,
    })
    await restarted()
  }

  /** Returns a function that waits until the broker has asked for a restart in place, and then starts it. */
  restartWish(node: BrokerNode): () => Promise<void> {
    let isWished = false
    node.broker!.onRestartNeeded(() => {
      isWished = true
    })
    return async () => {
      await this.cluster.until(() => isWished)
      await node.start()
    }
  }

  cut(): void {
    this.cluster.world.network.partition([MASTER_HOST], [SLAVE_HOST])
  }

  heal(): void {
    this.cluster.world.network.heal()
  }

  async stop(): Promise<void> {
    await this.slave.stop()
    await this.master.stop()
  }
}
