import { insert, type Logger } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import { isRetryTopic, popNormalTopicOf, topicOfLiteQueue } from '@apogee/protocol'
import type { Caller, Connection } from '@apogee/remoting'
import type { ConsumeQueue, MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { LongPolling, QueueWatcher } from '../../pull/long-polling.ts'
import type { RetryOwners } from '../../topic/retry-owners.ts'
import type { TopicConfig } from '../../topic/topic-config.ts'
import type { TopicConfigManager } from '../../topic/topic-config-manager.ts'
import type { QueueSection } from './queue-sections.ts'

/** Queues are watched for this much longer than somebody waits for them, because most consumers come back soon. */
const IDLE_MS = 10_000

/** A request that waits for a message. */
export interface PopWaiter {
  readonly group: string
  readonly topic: string
  /** −1 for any queue. */
  readonly queueId: number
  readonly connection: Connection
  readonly caller: Caller
  /** Whether the group receives messages in order. */
  readonly isOrdered: boolean
  /** The id of an ordered request, which is the same when the request is repeated. */
  readonly attemptId: string | null
  /** The text of the request's filter. A failed message can wait for a request with another one. */
  readonly expression: string
  /** Returns the queues of the lite topics that the client wants; null for a request that reads the topic itself. */
  readonly liteSections: (() => QueueSection[]) | null
  /** Whether the request only asks if there is a message. Another request may then get the message. */
  readonly isNotification: boolean
  /** Whether the request waits until its connection has taken earlier answers: see AnswerRoom. */
  readonly waitsForRoom?: boolean
  /** Whether the request would find something to read now. */
  hasMessages(): boolean
  /** A message may have come. The request is not waiting any more, but may wait again. */
  resume(): void
  /** The time is up, the broker stops, or the caller's access was revoked. */
  expire(): void
}

/** The requests of one group for one topic, in the order in which they came, and the queues that are watched for them. */
class Waiters implements QueueWatcher {
  readonly waiting = new Set<PopWaiter>()
  readonly queues: ConsumeQueue[] = []
  /** The topics as they were when their queues were found. */
  topic: TopicConfig | undefined
  retryTopic: TopicConfig | undefined
  idleSinceMs = 0
  isWaking = false
  private readonly wake: (waiters: Waiters) => void

  constructor(wake: (waiters: Waiters) => void) {
    this.wake = wake
  }

  changed(): void {
    if (this.waiting.size > 0) this.wake(this)
  }
}

/**
 * Lets POP requests wait for messages, in any queue of a topic and in the group's retry topic. A new message resumes one
 * request, which may take many messages at once; when it leaves some, the next request is resumed. Limits: popPollingSize
 * requests of a group for a topic, maxPopPollingSize in all. Java: PopLongPollingService.
 */
export class PopPolling {
  /** Number of waiting requests. */
  size = 0
  /** The groups whose requests wait for acknowledgements. */
  readonly blocked: Set<string> = new Set()
  private readonly config: BrokerConfig
  private readonly deps: {
    clock: Clock
    log: Logger
    longPolling: LongPolling
    store: Pick<MessageStore, 'consumeQueue'>
    topics: TopicConfigManager
    retryOwners: RetryOwners
  }
  private readonly groups = new Map<string, Map<string, Waiters>>()
  private readonly timers = new Map<PopWaiter, Timer>()
  private readonly connections = new Map<Connection, Set<PopWaiter>>()
  private idleTimer: Timer | null = null
  private isStopped = false

  constructor(config: BrokerConfig, deps: PopPolling['deps']) {
    this.config = config
    this.deps = deps
    deps.topics.onChange(() => this.topicsChanged())
    config.onChange((keys) => {
      if (keys.includes('enableRetryTopicV2')) this.topicsChanged()
    })
  }

  /** Lets a request wait for `waitMs`. Returns false when too many wait already. */
  park(waiter: PopWaiter, waitMs: number): boolean {
    const { maxPopPollingSize, popPollingSize } = this.config.values
    const waiters = this.waitersOf(waiter.group, waiter.topic)
    if (this.size >= maxPopPollingSize || waiters.waiting.size >= popPollingSize) return false
    this.size++
    waiters.waiting.add(waiter)
    this.connectionOf(waiter.connection).add(waiter)
    const timer = this.deps.clock.after(waitMs, () => {
      this.remove(waiter)
      waiter.expire()
    })
    this.timers.set(waiter, timer)
    this.watch(waiter.group, waiter.topic, waiters)
    // A message may have come since the request has looked.
    if (waiter.hasMessages()) this.wakeSoon(waiters)
    return true
  }

  /** Messages were acknowledged: resumes requests that had to wait for that, because too many were in flight. */
  freed(): void {
    if (this.blocked.size === 0) return
    for (const group of this.blocked) {
      for (const waiters of this.groups.get(group)?.values() ?? []) waiters.changed()
    }
    this.blocked.clear()
  }

  get stopped(): boolean {
    return this.isStopped
  }

  /** Resumes the group's next request, if there are messages for it. `topic` may be a lite queue or a retry topic. */
  more(group: string, topic: string): void {
    const topics = this.groups.get(group)
    topics?.get(topicOfLiteQueue(topic))?.changed()
    if (isRetryTopic(topic)) topics?.get(popNormalTopicOf(topic, group))?.changed()
  }

  /** Number of requests that wait for this queue; `queueId` −1 counts those that wait for any. */
  count(group: string, topic: string, queueId: number): number {
    let count = 0
    for (const waiter of this.groups.get(group)?.get(topic)?.waiting ?? []) {
      if (waiter.queueId === queueId && !waiter.isNotification) count++
    }
    return count
  }

  /** Answers all waiting requests, and lets none wait until `start`. */
  stop(): void {
    this.isStopped = true
    this.expireWhere(() => true)
    this.idleTimer?.cancel()
    this.idleTimer = null
    for (const waiters of this.all()) this.unwatch(waiters)
    this.groups.clear()
  }

  expireWhere(matches: (waiter: PopWaiter) => boolean): void {
    for (const waiter of this.timers.keys()) {
      if (!matches(waiter)) continue
      this.remove(waiter)
      waiter.expire()
    }
  }

  start(): void {
    this.isStopped = false
  }

  private *all(): Generator<Waiters> {
    for (const topics of this.groups.values()) yield* topics.values()
  }

  private waitersOf(group: string, topic: string): Waiters {
    const topics = this.groups.get(group) ?? insert(this.groups, group, new Map())
    return topics.get(topic) ?? insert(topics, topic, new Waiters(this.wakeSoon))
  }

  private readonly wakeSoon = (waiters: Waiters): void => {
    if (waiters.isWaking) return
    waiters.isWaking = true
    this.deps.clock.soon(() => {
      waiters.isWaking = false
      this.wake(waiters)
    })
  }

  private wake(waiters: Waiters): void {
    let empty: PopWaiter | null = null
    for (const waiter of waiters.waiting) {
      if (waiter.waitsForRoom === true) continue
      // Ordered requests may find different queues locked.
      const isAlike: boolean =
        waiter.queueId === empty?.queueId && waiter.expression === empty.expression
      if (isAlike && !waiter.isOrdered) continue
      if (!waiter.hasMessages()) {
        empty = waiter
        continue
      }
      this.remove(waiter)
      waiter.resume()
      if (!waiter.isNotification) return
    }
  }

  private remove(waiter: PopWaiter): void {
    const timer = this.timers.get(waiter)
    if (timer === undefined) return
    timer.cancel()
    this.timers.delete(waiter)
    this.connections.get(waiter.connection)?.delete(waiter)
    this.size--
    const waiters = this.groups.get(waiter.group)?.get(waiter.topic)
    waiters?.waiting.delete(waiter)
    if (waiters?.waiting.size === 0) waiters.idleSinceMs = this.deps.clock.monotonicMs()
  }

  private connectionOf(connection: Connection): Set<PopWaiter> {
    let waiters = this.connections.get(connection)
    if (waiters === undefined) {
      waiters = new Set()
      this.connections.set(connection, waiters)
      connection.onClose(() => {
        for (const waiter of this.connections.get(connection) ?? []) this.remove(waiter)
        this.connections.delete(connection)
      })
    }
    return waiters
  }

  private watch(group: string, name: string, waiters: Waiters): void {
    const { log, longPolling, retryOwners, store, topics } = this.deps
    const topic = topics.select(name)
    const retryTopic = topics.select(retryOwners.popNameOf(group, name))
    if (waiters.topic === topic && waiters.retryTopic === retryTopic) return
    this.unwatch(waiters)
    waiters.topic = topic
    waiters.retryTopic = retryTopic
    for (const { readQueueNums, topicName } of [topic, retryTopic].filter((one) => !!one)) {
      for (let queueId = 0; queueId < readQueueNums; queueId++) {
        try {
          const queue = store.consumeQueue(topicName, queueId)
          waiters.queues.push(queue)
          longPolling.watch(queue, waiters)
        } catch (err) {
          log.error(
            { event: 'pop_queue_load_failed', topic: topicName, queueId, err },
            'A consume queue could not be loaded for long polling; the next POP request retries',
          )
          // The next request that waits tries again.
          waiters.topic = undefined
        }
      }
    }
    this.idleTimer ??= this.deps.clock.after(IDLE_MS, this.leaveIdle)
  }

  private unwatch(waiters: Waiters): void {
    for (const queue of waiters.queues.splice(0)) this.deps.longPolling.unwatch(queue, waiters)
    waiters.topic = waiters.retryTopic = undefined
  }

  /**
   * Called when topics have changed. A topic may have got more queues, and a group's retry topic is created when the
   * first message comes again.
   */
  private topicsChanged(): void {
    for (const [group, topics] of this.groups) {
      for (const [topic, waiters] of topics) {
        if (waiters.waiting.size === 0) continue
        this.watch(group, topic, waiters)
        this.wakeSoon(waiters)
      }
    }
  }

  private readonly leaveIdle = (): void => {
    const sinceMs = this.deps.clock.monotonicMs() - IDLE_MS
    for (const [group, topics] of this.groups) {
      for (const [topic, waiters] of topics) {
        if (waiters.waiting.size > 0 || waiters.idleSinceMs > sinceMs) continue
        this.unwatch(waiters)
        topics.delete(topic)
      }
      if (topics.size === 0) this.groups.delete(group)
    }
    this.idleTimer = this.groups.size === 0 ? null : this.deps.clock.after(IDLE_MS, this.leaveIdle)
  }
}
