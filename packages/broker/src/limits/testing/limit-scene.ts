import { deepEqual, equal, ok } from 'node:assert/strict'
import { sleep } from '@apogee/env'
import {
  AckMessageRequestHeader,
  encodeHeader,
  MessageConst,
  type MessageExt,
  PopLiteMessageRequestHeader,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import type { ClientRequest, Response } from '@apogee/remoting'
import { RaftBrokers } from '../../replication/raft/testing/raft-brokers.ts'
import { type BrokerNode, ClusterWorld } from '../../replication/slave/testing/cluster-world.ts'
import { ackHeader, popFields, poppedFrom } from '../../testing/pop.ts'
import {
  messagesOf,
  properties,
  pullRequest,
  sendRequest,
  topicUpdate,
} from '../../testing/requests.ts'

/** The ways to consume. Each is also the name of its group. */
export const KINDS = ['pull', 'lite-pull', 'replica', 'pop', 'ordered'] as const
export type Kind = (typeof KINDS)[number]
export const FAULTS = ['lost replies', 'restart', 'failover', 'full disk', 'recreation'] as const
export type Fault = (typeof FAULTS)[number]

const { POLLING_TIMEOUT, PULL_NOT_FOUND, PULL_RETRY_IMMEDIATELY, SUCCESS } = ResponseCode
const NO_ERRORS: readonly number[] = [
  SUCCESS,
  PULL_NOT_FOUND,
  PULL_RETRY_IMMEDIATELY,
  POLLING_TIMEOUT,
]

/** A replica set with the topic `orders`: a Raft group for even seeds, otherwise a master and a slave. */
export class LimitScene {
  readonly cluster: ClusterWorld
  readonly nodes: readonly BrokerNode[]
  readonly queueIds: readonly number[]
  master: BrokerNode
  private readonly raft: RaftBrokers | null
  private readonly positions = new Map<string, number>()
  private isRecreated = false
  /** A restarted master cannot verify uncommitted progress in a recreated topic, and rewinds to the committed offset. */
  private mayBeRewound = false

  constructor(seed: number, queues: number) {
    const values = { slaveReadEnable: true }
    this.raft = seed % 2 === 0 ? new RaftBrokers(seed, 3, values) : null
    this.cluster = this.raft?.cluster ?? new ClusterWorld(seed)
    this.nodes = this.raft?.nodes ?? [
      this.cluster.node('10.0.0.1', values),
      this.cluster.slave('10.0.0.2', values),
    ]
    this.master = this.nodes[0]!
    this.queueIds = [...Array(queues).keys()]
  }

  async start(attributes: Record<string, string> = {}): Promise<this> {
    await this.cluster.startNameServers()
    for (const node of this.nodes) await node.start()
    this.master = (await this.raft?.leader()) ?? this.master
    this.setTopic(attributes)
    for (const kind of KINDS) this.setGroup(kind, {})
    await this.recover()
    return this
  }

  get nowMs(): number {
    return this.cluster.world.clock.monotonicMs()
  }

  setTopic(changes: Record<string, string>): void {
    const queues = { readQueueNums: this.queueIds.length, writeQueueNums: this.queueIds.length }
    const attributes = new Map(Object.entries(changes))
    equal(
      this.master.services.topics.update([topicUpdate('orders', { ...queues, attributes })]),
      null,
    )
  }

  setGroup(group: string, changes: Record<string, string>): void {
    const { groups } = this.master.services
    equal(
      groups.update([{ ...groups.find(group)!, attributes: new Map(Object.entries(changes)) }]),
      null,
    )
  }

  metric(name: string, group?: string): number {
    const series = [...this.master.broker!.metrics()].filter(
      (one) => one.name === name && one.labels['consumer_group'] === group,
    )
    return series.reduce((sum, { value }) => sum + value, 0)
  }

  /** Like `receive` and `sleep`, this does not advance the simulated time. */
  invoke(request: ClientRequest, node: BrokerNode = this.master): Promise<Response> {
    return this.cluster.client.invoke(node.address, request, 20_000)
  }

  sleep(ms: number): Promise<void> {
    return sleep(this.cluster.world.clock, ms)
  }

  /** Sends `count` messages to each queue, or to a lite topic for each. */
  async fill(count: number, body = 'x', isLite = false): Promise<void> {
    for (const queueId of this.queueIds) {
      const lite = isLite
        ? { properties: properties([MessageConst.LITE_TOPIC, `l${queueId}`]) }
        : {}
      const request = sendRequest({ queueId, ...lite }, body)
      const sent = await this.cluster.settle(
        Promise.all(Array.from({ length: count }, () => this.invoke(request))),
      )
      deepEqual([...new Set(sent.map(({ code }) => code))], [SUCCESS])
    }
  }

  /** Polls once, and acknowledges. POP ignores `queueId`. Fails on any response that a client treats as an error. */
  async receive(kind: Kind, queueId: number, waitMs: number): Promise<MessageExt[]> {
    if (kind === 'pop' || kind === 'ordered') return await this.pop(kind, waitMs)
    const queueOffset = this.positions.get(`${kind} ${queueId}`) ?? 0
    const code = kind === 'lite-pull' ? RequestCode.LITE_PULL_MESSAGE : RequestCode.PULL_MESSAGE
    const node = this.nodes.find((one) => (one === this.master) !== (kind === 'replica'))
    const header = { consumerGroup: kind, queueId, queueOffset, commitOffset: queueOffset }
    const response = await this.invoke(
      pullRequest({ ...header, sysFlag: 7, suspendMs: waitMs }, code),
      node,
    )
    const next = Number(response.fields.get('nextBeginOffset'))
    if (response.code === ResponseCode.PULL_OFFSET_MOVED && this.mayBeRewound) {
      equal(next, this.master.services.offsets.queryOffset(kind, 'orders', queueId))
      ok(next < queueOffset, `${kind} is moved from ${queueOffset} to ${next}`)
      this.positions.set(`${kind} ${queueId}`, next)
      return await this.receive(kind, queueId, waitMs)
    }
    ok(NO_ERRORS.includes(response.code), `${kind}: ${response.code} ${response.remark}`)
    this.positions.set(`${kind} ${queueId}`, next)
    return response.code === SUCCESS ? messagesOf(response) : []
  }

  /** Polls all lite topics once as the group `lite`, without acknowledging. */
  async receiveLite(pollTime: number): Promise<MessageExt[]> {
    const client = { clientId: 'c', topic: 'orders' }
    this.master.services.pop.lite.subscriptions.add(
      { ...client, group: 'lite' },
      this.queueIds.map((id) => `l${id}`),
    )
    const header = { ...client, consumerGroup: 'lite', maxMsgNum: 32, invisibleTime: 100, pollTime }
    const fields = encodeHeader(PopLiteMessageRequestHeader, header)
    return messagesOf(await this.invoke({ code: RequestCode.POP_LITE_MESSAGE, fields }))
  }

  /** Runs `step` in a loop for `ms` of simulated time. */
  async repeat(ms: number, step: () => Promise<unknown>): Promise<void> {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; ) await step()
  }

  jumpClocks(ms: number): void {
    for (const { simHost } of this.nodes) simHost.jumpWall(ms)
  }

  /** Injects a fault while sends with the body `doubtful` and polls are in flight, and waits for the recovery. */
  async suffer(fault: Fault): Promise<void> {
    const { cluster, master, raft } = this
    const others = this.nodes.filter((node) => node !== master)
    const { disk } = master.simHost
    if (fault === 'failover')
      cluster.world.network.partition(
        [master.host],
        others.map(({ host }) => host),
      )
    if (fault === 'full disk') disk.setCapacity(disk.used)
    const requests = this.queueIds.flatMap((queueId) => [
      sendRequest({ queueId }, 'doubtful'.padEnd(3000)),
      pullRequest({
        consumerGroup: 'pull',
        queueId,
        queueOffset: this.positions.get(`pull ${queueId}`) ?? 0,
        suspendMs: 5000,
      }),
    ])
    void Promise.allSettled(requests.map((request) => this.invoke(request)))
    await cluster.pass(fault === 'full disk' ? 1000 : 5)
    cluster.client.peek(master.address)?.abort('the replies are lost')
    this.mayBeRewound = fault === 'restart' && this.isRecreated
    if (fault === 'restart') {
      master.kill()
      await master.start()
    }
    if (fault === 'failover') await raft?.leader(others)
    if (fault === 'recreation') await this.recreateTopic()
    disk.setCapacity(2 ** 40)
    cluster.world.network.heal()
    await this.recover()
  }

  async recover(): Promise<void> {
    await this.cluster.pass(this.raft === null ? 12_000 : 3000)
    this.master = (await this.raft?.leader()) ?? this.master
    await this.raft?.untilSame()
  }

  private async recreateTopic(): Promise<void> {
    const { attributes } = this.master.services.topics.select('orders')!
    await this.cluster.pass(100)
    await this.cluster.deleteTopic(this.master, 'orders')
    await this.recover()
    this.positions.clear()
    this.isRecreated = true
    this.setTopic(Object.fromEntries([...attributes].map(([name, value]) => [`+${name}`, value])))
  }

  private async pop(kind: Kind, pollTime: number): Promise<MessageExt[]> {
    const fields = popFields({ consumerGroup: kind, pollTime, order: kind === 'ordered' })
    const response = await this.invoke({ code: RequestCode.POP_MESSAGE, fields })
    ok(NO_ERRORS.includes(response.code), `${kind}: ${response.code} ${response.remark}`)
    const acks = poppedFrom(response).map((one) =>
      encodeHeader(AckMessageRequestHeader, ackHeader(one, kind)),
    )
    await Promise.all(
      acks.map((ack) => this.invoke({ code: RequestCode.ACK_MESSAGE, fields: ack })),
    )
    return messagesOf(response)
  }
}
