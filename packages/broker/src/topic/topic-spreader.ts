import type { Logger } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import {
  CreateTopicRequestHeader,
  encodeHeader,
  GetTopicConfigRequestHeader,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import type { RemotingClient, Response } from '@apogee/remoting'
import type { BrokerConfig } from '../config/broker-config.ts'
import { type OtherMaster, queryOtherMasters } from '../peers/other-masters.ts'
import type { PeerClient } from '../peers/peer-client.ts'
import type { TopicConfig } from './topic-config.ts'
import type { TopicConfigManager } from './topic-config-manager.ts'

/** How many topics may wait. Further ones stay on this broker only, as all would without the spreader. */
const WAITING_MAX = 1024
/** How many topics are created on the other masters concurrently. */
const AT_ONCE = 8
/** How often the spreader tries a topic before it gives up. */
const ATTEMPTS = 4
/** Pause after a failed attempt. */
const RETRY_MS = 1000
const TIMEOUT_MS = 5000

interface Waiting {
  readonly topicName: string
  attempts: number
}

/**
 * Creates each topic that a send has created here on the other masters of the cluster too (autoCreateTopicOnAllMasters).
 * Otherwise the topic would have queues only on the broker that happened to get the first message.
 *
 * No send waits for this. A master that has the topic already keeps its own settings. The other masters get the topic by
 * request code 17, as from an operator. They do not spread it further, because only topics from sends are spread.
 *
 * Retry and dead-letter topics are not spread: consumers' heartbeats create a group's retry topic on each broker, and dead
 * letters stay on the broker of the failed message. Java: none; there, such a topic exists on one broker only.
 */
export class TopicSpreader {
  private readonly config: BrokerConfig
  private readonly deps: TopicSpreaderDeps
  private readonly waiting = new Map<string, Waiting>()
  private isRunning = false
  private isStopped = false
  private timer: Timer | null = null

  constructor(config: BrokerConfig, deps: TopicSpreaderDeps) {
    this.config = config
    this.deps = deps
    deps.topics.onCreatedInSend = (topic) => this.add(topic)
  }

  /** How many topics wait for their first or their next attempt. */
  get waitingCount(): number {
    return this.waiting.size
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
    this.waiting.clear()
  }

  private add({ topicName }: TopicConfig): void {
    const { autoCreateTopicOnAllMasters, namesrvAddr } = this.config.values
    if (!autoCreateTopicOnAllMasters || namesrvAddr === '' || this.isStopped) return
    if (/^%(?:RETRY|DLQ)%/.test(topicName)) return
    if (this.waiting.size >= WAITING_MAX) {
      this.deps.log.warn(
        { event: 'topic_spread_failed', topic: topicName, reason: 'queue_full' },
        'An automatically created topic is not propagated to the other masters, because too many topics are pending',
      )
      return
    }
    this.waiting.set(topicName, { topicName, attempts: 0 })
    if (!this.isRunning && this.timer === null) this.runIn(0)
  }

  private runIn(delayMs: number): void {
    this.timer = this.deps.clock.after(delayMs, () => {
      this.timer = null
      void this.run()
    })
  }

  private async run(): Promise<void> {
    this.isRunning = true
    const some = [...this.waiting.values()].slice(0, AT_ONCE)
    const masters = await this.otherMasters()
    const results = await Promise.all(some.map((one) => this.spread(one, masters)))
    this.isRunning = false
    if (this.isStopped || this.waiting.size === 0) return
    this.runIn(results.includes(false) ? RETRY_MS : 0)
  }

  /** Creates one topic on the other masters. Returns false when that has failed and must be tried again. */
  private async spread(one: Waiting, masters: readonly OtherMaster[] | null): Promise<boolean> {
    const topic = this.deps.topics.select(one.topicName)
    const made = topic === undefined ? [] : masters?.map((master) => this.bring(topic, master))
    const isDone = made !== undefined && (await Promise.all(made)).every((isThere) => isThere)
    this.waiting.delete(one.topicName)
    if (isDone || this.isStopped) return true
    if (++one.attempts < ATTEMPTS) {
      // The topic was deleted from the map above, so it now comes after those that wait for their first attempt.
      this.waiting.set(one.topicName, one)
      return false
    }
    this.deps.log.warn(
      { event: 'topic_spread_failed', topic: one.topicName, reason: 'unreachable' },
      'An automatically created topic could not be created on all other masters; the broker stops retrying',
    )
    return true
  }

  /** Returns the cluster's other masters; null when no NameServer tells them. */
  private async otherMasters(): Promise<OtherMaster[] | null> {
    for (const address of this.config.nameServers) {
      const masters = await queryOtherMasters(this.deps.client, address, this.config, TIMEOUT_MS)
      if (masters !== null) return masters
    }
    return null
  }

  /** Creates the topic on one master. Returns true when the master has the topic or refuses it, so that no retry helps. */
  private async bring(topic: TopicConfig, { address, brokerName }: OtherMaster): Promise<boolean> {
    const { brokerClusterName: clusterName } = this.config.values
    const client = this.deps.peers.to(() => ({ clusterName, brokerName }))
    const { perm, readQueueNums, topicFilterType, topicName, topicSysFlag, writeQueueNums } = topic
    const asked = encodeHeader(GetTopicConfigRequestHeader, { topic: topicName })
    const known = await this.ask(client, address, RequestCode.GET_TOPIC_CONFIG, asked)
    if (known === null || known.code === ResponseCode.SUCCESS) return known !== null
    const fields = encodeHeader(CreateTopicRequestHeader, {
      topic: topicName,
      defaultTopic: topicName,
      readQueueNums,
      writeQueueNums,
      perm,
      topicFilterType,
      topicSysFlag,
    })
    const made = await this.ask(client, address, RequestCode.UPDATE_AND_CREATE_TOPIC, fields)
    if (made === null || made.code === ResponseCode.SYSTEM_BUSY) return false
    const isMade = made.code === ResponseCode.SUCCESS
    const { code, remark } = made
    if (isMade)
      this.deps.log.info(
        { event: 'topic_spread', topic: topicName, address },
        'An automatically created topic was also created on another master',
      )
    else
      this.deps.log.warn(
        { event: 'topic_spread_refused', topic: topicName, address, code, remark },
        'Another master refused to create an automatically created topic',
      )
    return true
  }

  private async ask(
    client: Pick<RemotingClient, 'invoke'>,
    address: string,
    code: number,
    fields: Map<string, string>,
  ): Promise<Response | null> {
    try {
      return await client.invoke(address, { code, fields }, TIMEOUT_MS)
    } catch (error) {
      const reason = (error as Error).message
      this.deps.log.debug(
        { event: 'topic_spread_request_failed', address, code, reason },
        'A request to create a topic on the other masters got no response',
      )
      return null
    }
  }
}

export interface TopicSpreaderDeps {
  client: Pick<RemotingClient, 'invoke'>
  peers: Pick<PeerClient, 'to'>
  clock: Clock
  log: Logger
  topics: TopicConfigManager
}
