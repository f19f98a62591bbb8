import { forEachSteps, GroupTable, type Logger, runSteps, type Steps, weigh } from '@apogee/base'
import { type Clock, runInSlices, type Timer } from '@apogee/env'
import { isRetryTopic, popNormalTopicOf, topicOfLiteQueue } from '@apogee/protocol'
import type { Caller, Connection } from '@apogee/remoting'
import type { ConsumeQueue, MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { LongPolling, QueueWatcher } from '../../pull/long-polling.ts'
import { popReadersFitting } from '../../topic/retry-names.ts'
import type { RetryOwners } from '../../topic/retry-owners.ts'
import type { TopicConfig } from '../../topic/topic-config.ts'
import type { TopicChange, TopicConfigManager } from '../../topic/topic-config-manager.ts'
import type { QueueSection } from './queue-sections.ts'

/** Queues are watched for this much longer than somebody waits for them, because most consumers come back soon. */
const IDLE_MS = 10_000
const RESPONSE_STEPS = 8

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
  private readonly wake: (waiters: Waiters, isArrival: boolean) => void

  constructor(wake: (waiters: Waiters, isArrival: boolean) => void) {
    this.wake = wake
  }

  changed(isArrival = false): void {
    if (this.waiting.size > 0) this.wake(this, isArrival)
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
  private readonly table = new GroupTable<Waiters>()
  private readonly timers = new Map<PopWaiter, Timer>()
  private readonly connections = new Map<Connection, Set<PopWaiter>>()
  private idleTimer: Timer | null = null
  private isStopped = false
  /** The rest of the work of `stop`. */
  private stopping: Steps | null = null

  constructor(config: BrokerConfig, deps: PopPolling['deps']) {
    this.config = config
    this.deps = deps
    deps.topics.onChange((change) => this.topicsChanged(change))
    config.onChange((keys) => {
      if (keys.includes('enableRetryTopicV2')) this.refreshAll()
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
      for (const topic of this.table.topicsOf(group)) this.table.get(topic, group)!.changed()
    }
    this.blocked.clear()
  }

  get stopped(): boolean {
    return this.isStopped
  }

  /** Resumes the group's next request, if there are messages for it. `topic` may be a lite queue or a retry topic. */
  more(group: string, topic: string): void {
    this.table.get(topicOfLiteQueue(topic), group)?.changed()
    if (isRetryTopic(topic)) this.table.get(popNormalTopicOf(topic, group), group)?.changed()
  }

  /** Number of requests that wait for this queue; `queueId` −1 counts those that wait for any. */
  count(group: string, topic: string, queueId: number): number {
    let count = 0
    for (const waiter of this.table.get(topic, group)?.waiting ?? []) {
      if (waiter.queueId === queueId && !waiter.isNotification) count++
    }
    return count
  }

  /** Answers all waiting requests, and lets none wait until `start`. */
  stop(): void {
    this.isStopped = true
    this.idleTimer?.cancel()
    this.idleTimer = null
    this.stopping ??= this.expireAll()
    runInSlices(this.deps.clock, this.stopping, () => {})
  }

  /** Covers the requests that wait at its first step, and possibly later ones. */
  *expireWhere(matches: (waiter: PopWaiter) => boolean): Steps {
    let left = this.timers.size
    for (const waiter of this.timers.keys()) {
      if (left-- === 0) return
      if (matches(waiter)) {
        this.remove(waiter)
        waiter.expire()
        yield* weigh(RESPONSE_STEPS)
      } else yield
    }
  }

  start(): void {
    if (this.stopping !== null) runSteps(this.stopping)
    this.isStopped = false
  }

  private *expireAll(): Steps {
    yield* this.expireWhere(() => true)
    yield* this.dropIdle(Number.POSITIVE_INFINITY)
    this.stopping = null
  }

  private *all(): Generator<readonly [topic: string, group: string, Waiters]> {
    for (const [topic, groups] of this.table.topics) {
      for (const [group, waiters] of groups) yield [topic, group, waiters]
    }
  }

  private waitersOf(group: string, topic: string): Waiters {
    return this.table.get(topic, group) ?? this.table.set(topic, group, new Waiters(this.wakeSoon))
  }

  /** As in LongPolling, only a new message resumes a request within the current event. */
  private readonly wakeSoon = (waiters: Waiters, isArrival = false): void => {
    if (waiters.isWaking) return
    waiters.isWaking = true
    const wake = (): void => {
      waiters.isWaking = false
      this.wake(waiters)
    }
    if (isArrival) this.deps.clock.endOfEvent(wake)
    else this.deps.clock.soon(wake)
  }

  private wake(waiters: Waiters): void {
    if (this.isStopped) return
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
    const waiters = this.table.get(waiter.topic, waiter.group)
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
  private topicsChanged({ changed, deleted, isTouch }: TopicChange): void {
    if (isTouch === true) this.refreshAll()
    for (const name of [...changed.map(({ topicName }) => topicName), ...deleted]) {
      for (const group of this.table.topics.get(name)?.keys() ?? []) this.refresh(name, group)
      for (const { group, topic } of popReadersFitting(name)) this.refresh(topic, group)
    }
  }

  private refreshAll(): void {
    const steps = forEachSteps(this.all(), ([topic, group]) => this.refresh(topic, group))
    runInSlices(this.deps.clock, steps, () => {})
  }

  private refresh(topic: string, group: string): void {
    const waiters = this.table.get(topic, group)
    if (this.isStopped || waiters === undefined || waiters.waiting.size === 0) return
    this.watch(group, topic, waiters)
    this.wakeSoon(waiters)
  }

  private readonly leaveIdle = (): void => {
    const { clock } = this.deps
    runInSlices(clock, this.dropIdle(clock.monotonicMs() - IDLE_MS), () => {})
    this.idleTimer = this.table.size === 0 ? null : clock.after(IDLE_MS, this.leaveIdle)
  }

  private dropIdle(sinceMs: number): Steps {
    return forEachSteps(this.all(), ([topic, group, waiters]) => {
      if (waiters.waiting.size > 0 || waiters.idleSinceMs > sinceMs) return
      this.unwatch(waiters)
      this.table.delete(topic, group)
    })
  }
}
