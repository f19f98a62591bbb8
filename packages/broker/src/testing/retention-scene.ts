import { isMalformed } from '@apogee/base'
import {
  EndTransactionRequestHeader,
  MessageSysFlag,
  parseOffsetMsgId,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import type { Response } from '@apogee/remoting'
import type { RetentionOptions } from '@apogee/store'
import type { BrokerConfigValues } from '../config/config-table.ts'
import { isLeader, RaftBrokers } from '../replication/raft/testing/raft-brokers.ts'
import { type BrokerNode, ClusterWorld } from '../replication/slave/testing/cluster-world.ts'
import { PopConsumer } from './pop.ts'
import { properties, sendRequest } from './requests.ts'
import type { Prepared } from './transactions.ts'

export type Shape = 'single' | 'pair' | 'group'

const FILE_SIZE = 65_536
const VALUES: Partial<BrokerConfigValues> = {
  mappedFileSizeCommitLog: FILE_SIZE,
  messageDelayLevel: '1s 35s 2h',
  cleanResourceInterval: 1000,
  flushConsumerOffsetInterval: 1000,
}

/** A single master, a pair or a Raft group with small log files, and clients that leave references in the log. */
export class RetentionScene {
  readonly cluster: ClusterWorld
  readonly nodes: readonly BrokerNode[]
  readonly group: RaftBrokers | null
  /** Receives the topic `orders` by POP from the current master. */
  readonly consumer: PopConsumer
  /** The fields of all warnings. */
  readonly warnings: Record<string, unknown>[] = []

  constructor(shape: Shape, seed: number, changes: Partial<BrokerConfigValues> = {}) {
    const values = { ...VALUES, ...changes }
    this.group = shape === 'group' ? new RaftBrokers(seed, 3, values) : null
    const cluster = this.group?.cluster ?? new ClusterWorld(seed)
    this.cluster = cluster
    const slaves = shape === 'pair' ? [cluster.slave('10.0.0.2', values)] : []
    this.nodes = this.group?.nodes ?? [cluster.node('10.0.0.1', values), ...slaves]
    const warn = (fields: object): void => void this.warnings.push({ ...fields })
    cluster.log = { ...cluster.log, warn }
    this.consumer = new PopConsumer(
      { ask: (_client, request) => cluster.ask(this.master.address, request) },
      cluster.client,
    )
  }

  get master(): BrokerNode {
    return this.nodes.find((node) => this.isMaster(node))!
  }

  get replicas(): BrokerNode[] {
    return this.nodes.filter((node) => !this.isMaster(node))
  }

  /** Starts the brokers, with the topics `orders` for POP, `due` for messages that wait, and `filler`. */
  async start(): Promise<this> {
    await this.cluster.startNameServers()
    for (const node of this.nodes) await node.start()
    await this.untilSame()
    for (const topic of ['orders', 'due', 'filler']) {
      await this.cluster.createTopic(this.master, topic, 1)
    }
    return this
  }

  /** Waits until there is a master, and every broker shows its whole log. */
  async untilSame(): Promise<void> {
    const isSame = (): boolean => {
      const end = this.nodes.find((node) => this.isMaster(node))?.services.store.maxPhysicalOffset
      return this.nodes.every(({ services }) => services.store.watermarks.dispatched === end)
    }
    await (this.group?.until(isSame) ?? this.cluster.until(isSame))
  }

  /** Kills the master and starts it again. In a pair, its slave is promoted; in a group, another broker is elected. */
  async failOver(): Promise<void> {
    await this.untilSame()
    const { master, replicas } = this
    master.kill()
    if (this.group !== null) await this.group.leader(replicas)
    else if (replicas[0] !== undefined) {
      await replicas[0].stop()
      await replicas[0].start({ brokerRole: 'ASYNC_MASTER', brokerId: 0 })
      master.values = { ...master.values, brokerRole: 'SLAVE', brokerId: 1 }
    }
    await master.start()
    await this.untilSame()
  }

  /** Sends a message to `due`, with these properties. */
  send(text: string, ...extra: [string, string][]): Promise<Response> {
    const header = { topic: 'due', properties: properties(...extra) }
    return this.cluster.ask(this.master.address, sendRequest(header, text))
  }

  /** Sends a half message to `due`. Returns null when it is refused. */
  async prepare(id: string): Promise<Prepared | null> {
    const extra: [string, string][] = [
      ['TRAN_MSG', 'true'],
      ['PGROUP', 'tp'],
      ['UNIQ_KEY', id],
    ]
    const { code, fields } = await this.send(id, ...extra)
    const place = parseOffsetMsgId(fields.get('msgId') ?? '')
    if (code !== ResponseCode.SUCCESS || isMalformed(place)) return null
    return { id, offset: Number(fields.get('queueOffset')), physicalOffset: place.physicalOffset }
  }

  /** Ends a transaction with the offsets that its producer was told. */
  end({ id, offset, physicalOffset }: Prepared, isCommit = true): Promise<Response> {
    const { TRANSACTION_COMMIT, TRANSACTION_ROLLBACK } = MessageSysFlag
    const header = {
      producerGroup: 'tp',
      tranStateTableOffset: offset,
      commitLogOffset: physicalOffset,
      commitOrRollback: isCommit ? TRANSACTION_COMMIT : TRANSACTION_ROLLBACK,
      fromTransactionCheck: false,
      msgId: id,
      transactionId: id,
    }
    const { address } = this.master
    return this.cluster.call(
      address,
      RequestCode.END_TRANSACTION,
      EndTransactionRequestHeader,
      header,
    )
  }

  /** Sends enough messages to fill so many files of the log. */
  async fill(files: number): Promise<void> {
    for (let i = 0; i < files * 3; i++) {
      await this.cluster.send(this.master, 'filler', 'x'.repeat(21_000))
    }
  }

  /** Changes the retention of a running broker, and lets it delete at once. */
  retain({ services: { store } }: BrokerNode, changes: Partial<RetentionOptions>): void {
    store.options.retention = { ...store.options.retention, ...changes }
    store.deleteExpiredNow()
  }

  /** Makes a broker delete by force whatever it may. */
  force(node: BrokerNode): void {
    this.retain(node, { forcibly: true, forcedRatio: 0 })
  }

  /** Makes the used share of a broker's disk `ratio`, and waits until the broker has measured it. */
  async use(ratio: number, ...nodes: BrokerNode[]): Promise<void> {
    for (const { simHost } of nodes) simHost.disk.setCapacity(Math.ceil(simHost.disk.used / ratio))
    await this.cluster.pass(1100)
  }

  async stop(): Promise<void> {
    for (const node of this.nodes) await node.stop()
  }

  private isMaster(node: BrokerNode): boolean {
    return this.group === null ? node.values.brokerRole !== 'SLAVE' : isLeader(node)
  }
}
