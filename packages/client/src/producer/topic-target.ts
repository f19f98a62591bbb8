import {
  DEDUPLICATED,
  isNotAllowedSendTopic,
  LanguageCode,
  type SendSigner,
  SendTemplate,
  type SharedSendFields,
  SystemTopic,
  validateTopic,
} from '@apogee/protocol'
import { ErrorCode, invalidArgument, RocketMQError } from '../api/errors.ts'
import type { MessageQueue } from '../api/message.ts'
import { MASTER_ID } from '../core/pull-source.ts'
import { type BrokerDoubts, QueueChoice } from '../core/queue-choice.ts'
import { ShardRing } from '../core/shard-ring.ts'
import type { TopicRoute } from '../core/topic-route.ts'
import { routeFromDefault } from '../core/topic-route.ts'
import type { Client } from '../remote/contract.ts'
import type { ProducerSettings } from './producer-settings.ts'

/**
 * Interval at which the route of a topic is asked for after its first messages, until NameServers know the topic that
 * the broker has created.
 */
const UNKNOWN_TOPIC_REFRESH_MS = 1_000

/** Minimum time between two reports that the route of a topic is used by sharding keys (`Routes.watchClosely`). */
const RING_USED_MS = 1_000

/** Time that the other masters get to create a topic after the first one has created it automatically. */
const TOPIC_SPREAD_MS = 5_000

/** Time without sends after which a producer stops polling the route of a topic that no NameServer knows. */
const ABANDONED_MS = 120_000
/** The same for a topic with sharding keys. They must keep their queues during a long outage of all its brokers. */
const RING_ABANDONED_MS = 24 * 3_600_000

/** A queue to send to, with the header fields that all messages to it share. */
export class QueueTarget {
  readonly shared: SharedSendFields
  readonly queueId: number
  readonly brokerName: string
  /** The queue with the topic name that users know, without the namespace. Results of sends show it. */
  readonly queue: MessageQueue
  /** Whether the broker drops duplicates of this topic. */
  readonly isDeduplicated: boolean
  private readonly signer: SendSigner | null
  private encoded: SendTemplate | null = null

  constructor(topic: TopicTarget, queue: MessageQueue, batch: boolean) {
    const { brokerName, queueId } = queue
    this.shared = {
      producerGroup: topic.settings.group,
      topic: topic.wireName,
      defaultTopic: SystemTopic.AUTO_CREATE_TOPIC_KEY,
      defaultTopicQueueNums: topic.settings.defaultTopicQueueNums,
      queueId,
      reconsumeTimes: 0,
      unitMode: topic.client.unitName !== null,
      batch,
      brokerName,
    }
    const queueDatas = topic.client.routes.peek(topic.wireName)?.data.queueDatas
    const flags = queueDatas?.find((one) => one.brokerName === brokerName)?.topicSysFlag ?? 0
    this.isDeduplicated = (flags & DEDUPLICATED) !== 0
    this.signer = topic.client.remote.signer
    this.queueId = queueId
    this.brokerName = brokerName
    this.queue = { topic: topic.name, brokerName, queueId }
  }

  get template(): SendTemplate {
    this.encoded ??= new SendTemplate(LanguageCode.NODE_JS, this.shared, this.signer)
    return this.encoded
  }
}

/** A topic that a producer sends to. It follows the route of the topic and chooses queues from it. */
export class TopicTarget {
  /** Name that users know, without the namespace. */
  readonly name: string
  /** Name that servers know, with the namespace. */
  readonly wireName: string
  readonly client: Client
  readonly settings: ProducerSettings
  /** Time since the last send, in steps of the sender's scan interval. */
  idleMs = 0
  /** The queues that sharding keys are spread over. */
  readonly ring: ShardRing = new ShardRing()
  private ringUsedMs = Number.NEGATIVE_INFINITY
  private queues: readonly MessageQueue[] | null = null
  /**
   * Set while no NameServer knows the topic, and `queues` are a guess that follows the route of TBW102: the queues that
   * brokers will create.
   */
  private unwatchDefault: (() => void) | null = null
  /**
   * The queues of `ring` come from such a guess. A broker that is missing in the first real route has not created the
   * topic. It must not count as a broker that has died.
   */
  private isRingGuessed = false
  /** Until this time, a real route that lacks brokers of the guess does not replace it in `ring`. */
  private spreadUntilMs = 0
  private isClosed = false
  private askedMs = 0
  private readonly choice: QueueChoice
  private readonly doubts: BrokerDoubts
  private readonly targets = new Map<MessageQueue, QueueTarget>()
  private readonly batchTargets = new Map<MessageQueue, QueueTarget>()
  private readonly unwatch: () => void

  /** Begins to follow the route of the topic. Throws RMQ_INVALID_ARGUMENT when users may not send to it. */
  constructor(
    name: string,
    wireName: string,
    client: Client,
    settings: ProducerSettings,
    doubts: BrokerDoubts,
  ) {
    const problem = validateTopic(wireName)
    if (problem !== null) throw invalidArgument(problem.detail)
    if (isNotAllowedSendTopic(wireName))
      throw invalidArgument(`${wireName} is a system topic that clients cannot send to`)
    this.name = name
    this.wireName = wireName
    this.client = client
    this.settings = settings
    this.doubts = doubts
    this.choice = new QueueChoice(client.env.random.below(1_000_000))
    this.unwatch = client.routes.watch(wireName, (route) => this.routeChanged(route))
    this.routeChanged(client.routes.peek(wireName))
  }

  /** Whether the route of the topic is known. Without it, call `load` first. */
  get isReady(): boolean {
    return this.queues !== null
  }

  /** Whether the topic appears to be deleted, and the application has stopped sending to it. */
  get isAbandoned(): boolean {
    const hasKeys = this.ringUsedMs !== Number.NEGATIVE_INFINITY
    if (this.idleMs <= (hasKeys ? RING_ABANDONED_MS : ABANDONED_MS)) return false
    return this.client.routes.peek(this.wireName) === null
  }

  /** Queues that can be written to at the moment. */
  get publishQueues(): readonly MessageQueue[] {
    return this.queues ?? []
  }

  /**
   * Whether the route names brokers, but no master among them. That is so for a moment while replicas elect a new
   * master.
   */
  get lacksMaster(): boolean {
    if (this.publishQueues.length > 0) return false
    const source = this.unwatchDefault === null ? this.wireName : SystemTopic.AUTO_CREATE_TOPIC_KEY
    const brokers = this.client.routes.peek(source)?.data.brokerDatas ?? []
    return brokers.length > 0 && brokers.every(({ brokerAddrs }) => !brokerAddrs.has(MASTER_ID))
  }

  /** Waits for the route. Rejects with RMQ_TOPIC_NOT_FOUND, RMQ_NAMESERVER_UNREACHABLE and RMQ_CLOSED. */
  async load(): Promise<void> {
    const { routes } = this.client
    try {
      this.routeChanged(await routes.get(this.wireName))
    } catch (error) {
      const isUnknown = error instanceof RocketMQError && error.code === ErrorCode.TOPIC_NOT_FOUND
      if (!isUnknown || !this.settings.createTopics) throw error
      await this.loadDefault(error)
    }
  }

  next(failedBroker: string | null): MessageQueue | null {
    return this.choice.next(this.publishQueues, this.doubts, failedBroker)
  }

  /** Whether a queue is on a broker other than `besides` that is neither down nor avoided. */
  hasSoundBroker(besides: string): boolean {
    for (const { brokerName } of this.publishQueues) {
      if (brokerName === besides) continue
      if (!this.doubts.isDown(brokerName) && !this.doubts.isAvoided(brokerName)) return true
    }
    return false
  }

  target(queue: MessageQueue, batch: boolean): QueueTarget {
    const targets = batch ? this.batchTargets : this.targets
    let target = targets.get(queue)
    if (target === undefined) {
      target = new QueueTarget(this, queue, batch)
      targets.set(queue, target)
    }
    return target
  }

  /**
   * Returns the queues that sharding keys are spread over, and has the route polled more often for a while. With an
   * outdated ring, a key could go to the wrong queue.
   */
  useRing(): ShardRing {
    const nowMs = this.client.env.clock.monotonicMs()
    if (nowMs - this.ringUsedMs >= RING_USED_MS) {
      this.ringUsedMs = nowMs
      this.client.routes.watchClosely(this.wireName)
      const route = this.isRingGuessed ? this.client.routes.peek(this.wireName) : null
      if (route !== null) this.updateRing(route, false)
      else if (!this.isReady || this.isRingGuessed) this.spreadUntilMs = nowMs + TOPIC_SPREAD_MS
    }
    return this.ring
  }

  /** Asks for the route again, after a failed send or while the topic is unknown. Never rejects. */
  refresh(): Promise<unknown> {
    const { routes } = this.client
    const own = routes.refresh(this.wireName)
    if (this.unwatchDefault === null) return own
    return Promise.all([own, routes.refresh(SystemTopic.AUTO_CREATE_TOPIC_KEY)])
  }

  /**
   * Called when a broker has stored a message. If the topic was unknown, the broker has created it, and its real route
   * is asked for.
   */
  stored(): void {
    if (this.unwatchDefault === null) return
    const nowMs = this.client.env.clock.monotonicMs()
    if (nowMs - this.askedMs < UNKNOWN_TOPIC_REFRESH_MS) return
    this.askedMs = nowMs
    void this.client.routes.refresh(this.wireName)
  }

  close(): void {
    this.isClosed = true
    this.unwatch()
    this.stopGuessing()
  }

  private async loadDefault(unknown: unknown): Promise<void> {
    const { routes } = this.client
    const defaults = await routes.get(SystemTopic.AUTO_CREATE_TOPIC_KEY).catch((cause: unknown) => {
      const isUnknown = cause instanceof RocketMQError && cause.code === ErrorCode.TOPIC_NOT_FOUND
      throw isUnknown ? unknown : cause
    })
    if (this.queues !== null) return
    if (!this.isClosed) {
      this.unwatchDefault = routes.watch(SystemTopic.AUTO_CREATE_TOPIC_KEY, (route) =>
        this.guess(route),
      )
    }
    this.guess(defaults)
  }

  private stopGuessing(): void {
    this.unwatchDefault?.()
    this.unwatchDefault = null
  }

  private guess(defaults: TopicRoute | null): void {
    if (defaults === null) return this.routeChanged(null)
    const { defaultTopicQueueNums } = this.settings
    this.routeChanged(routeFromDefault(this.wireName, defaults.data, defaultTopicQueueNums), true)
  }

  private routeChanged(route: TopicRoute | null, isDefault = false): void {
    if (route !== null && this.queues === route.publishQueues) return
    this.queues = route === null ? null : route.publishQueues
    if (!isDefault) this.stopGuessing()
    this.targets.clear()
    this.batchTargets.clear()
    if (route !== null) this.updateRing(route, isDefault)
  }

  private isSpreading({ data }: TopicRoute): boolean {
    if (this.client.env.clock.monotonicMs() >= this.spreadUntilMs) return false
    const named = new Set(data.queueDatas.map(({ brokerName }) => brokerName))
    return this.ring.queues.some(({ brokerName }) => !named.has(brokerName))
  }

  /**
   * Updates the ring from a new route. A guess does not replace what real routes have said: when all brokers of a topic
   * have died, NameServers forget the topic after a while, but its keys must keep their queues.
   */
  private updateRing(route: TopicRoute, isGuess: boolean): void {
    const isKnown = this.ring.queues.length > 0 && !this.isRingGuessed
    if (isGuess && isKnown) return
    if (this.isRingGuessed && !isGuess && this.isSpreading(route)) return
    if (this.isRingGuessed) this.ring.clear()
    this.isRingGuessed = isGuess
    const brokers = this.ring.update(route)
    if (brokers.length === 0) return
    // A producer that has never used the ring has no messages that only these brokers can take.
    const level = this.ringUsedMs === Number.NEGATIVE_INFINITY ? 'info' : 'warn'
    this.client.log[level]({ event: 'sharded_queues_missing', topic: this.name, brokers })
  }
}
