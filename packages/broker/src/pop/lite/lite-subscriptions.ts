import { MultiMap, type Steps } from '@apogee/base'
import { type Clock, runInSlices, type Timer } from '@apogee/env'
import { liteQueueOf, ResponseCode } from '@apogee/protocol'
import { type Answer, type Caller, refuse, UNCHECKED_CALLER } from '@apogee/remoting'
import type { ConsumeQueue } from '@apogee/store'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { LongPolling, QueueWatcher } from '../../pull/long-polling.ts'
import type { LiteTopics } from '../../topic/lite-topics.ts'
import type { PopPolling } from '../receive/pop-polling.ts'
import type { QueueSection } from '../receive/queue-sections.ts'

/** A client that has not repeated its subscriptions for this long is gone. */
const EXPIRY_MS = 180_000
/** LITE_SUBSCRIPTION_QUOTA_EXCEEDED, a response code of Apache's broker since 5.5. */
const QUOTA_EXCEEDED = 2018

/** A client chooses its id freely, so the id counts only within the group and the topic that its request names. */
interface LiteClient {
  readonly clientId: string
  readonly group: string
  readonly topic: string
}

/** The lite topics of one client. */
interface Subscriber extends LiteClient {
  /** By the names of their queues. */
  readonly queues: Map<string, QueueSection>
  updatedMs: number
  turn: number
  caller: Caller
}

/** Wakes the consumers of a lite topic when it gets a message. */
class Wakener implements QueueWatcher {
  readonly queue: ConsumeQueue
  /** Number of subscribers by group. */
  readonly groups = new Map<string, number>()
  private readonly topic: string
  private readonly polling: PopPolling

  constructor(queue: ConsumeQueue, topic: string, polling: PopPolling) {
    this.queue = queue
    this.topic = topic
    this.polling = polling
  }

  changed(): void {
    for (const group of this.groups.keys()) this.polling.more(group, this.topic)
  }
}

interface LiteSubscriptionsDeps {
  clock: Clock
  longPolling: LongPolling
  polling: PopPolling
  liteTopics: LiteTopics
}

/** The lite topics that each client subscribes to (Java: LiteSubscriptionRegistry). Limit: maxLiteSubscriptionCount. */
export class LiteSubscriptions {
  private readonly config: BrokerConfig
  private readonly deps: LiteSubscriptionsDeps
  /** By `keyOf`. */
  private readonly clients = new Map<string, Subscriber>()
  private readonly byTopic = new MultiMap<Subscriber>()
  private readonly byGroup = new MultiMap<Subscriber>()
  private readonly wakeners = new Map<string, Wakener>()
  private count = 0
  private timer: Timer | null = null

  constructor(config: BrokerConfig, deps: LiteSubscriptionsDeps) {
    this.config = config
    this.deps = deps
  }

  /** Returns the first turn of a new request, so that a backlog in one lite topic does not starve the others. */
  nextTurn(client: LiteClient): number {
    const subscriber = this.clients.get(keyOf(client))
    return subscriber === undefined ? 0 : subscriber.turn++
  }

  /** Returns the queues that a client reads, another one first at each `turn`. */
  sections(client: LiteClient, turn: number): QueueSection[] {
    const sections = [...(this.clients.get(keyOf(client))?.queues.values() ?? [])]
    const first = turn % Math.max(1, sections.length)
    return first === 0 ? sections : [...sections.slice(first), ...sections.slice(0, first)]
  }

  /** Adds subscriptions of a client. Returns a refusal when there are too many. */
  add(
    client: LiteClient,
    names: readonly string[],
    caller: Caller = UNCHECKED_CALLER,
  ): Answer | null {
    const { group, topic } = client
    const subscriber = this.subscriber(client, caller)
    for (const name of names) {
      const queueName = liteQueueOf(topic, name)
      // This also tells that somebody still wants the lite topic.
      const liteTopic = this.deps.liteTopics.use(topic, name)
      if (subscriber.queues.has(queueName)) continue
      const { maxLiteSubscriptionCount } = this.config.values
      if (this.count >= maxLiteSubscriptionCount) {
        const remark = `maxLiteSubscriptionCount: there are ${this.count} subscriptions to lite topics`
        return refuse(QUOTA_EXCEEDED, remark)
      }
      if (liteTopic === null) {
        return refuse(ResponseCode.SYSTEM_BUSY, 'maxLmqConsumeQueueNum: too many lite topics')
      }
      subscriber.queues.set(queueName, { topic: queueName, first: 0, count: 1, of: 1, step: 1 })
      this.count++
      this.watch(queueName, liteTopic.queue, subscriber)
    }
    this.deps.polling.more(group, topic)
    return null
  }

  /** Ends subscriptions of a client: those to `names`, or all others with `keeps`. */
  remove(client: LiteClient, names: readonly string[], keeps: boolean): void {
    const subscriber = this.clients.get(keyOf(client))
    if (subscriber === undefined) return
    const queueNames = new Set(names.map((name) => liteQueueOf(client.topic, name)))
    for (const queueName of subscriber.queues.keys()) {
      if (queueNames.has(queueName) === keeps) continue
      subscriber.queues.delete(queueName)
      this.count--
      this.unwatch(queueName, subscriber)
    }
    if (subscriber.queues.size > 0) return
    this.clients.delete(keyOf(client))
    this.byTopic.delete(client.topic, subscriber)
    this.byGroup.delete(client.group, subscriber)
  }

  /** Ends all subscriptions of the clients that match. */
  *removeWhere(matches: (subscriber: Subscriber) => boolean): Steps {
    for (const subscriber of this.clients.values()) {
      if (matches(subscriber)) this.remove(subscriber, [], true)
      yield
    }
  }

  removeTopic(topic: string): void {
    for (const subscriber of this.byTopic.get(topic)) this.remove(subscriber, [], true)
  }

  removeGroup(group: string): void {
    for (const subscriber of this.byGroup.get(group)) this.remove(subscriber, [], true)
  }

  /** Forgets everything. Clients repeat their subscriptions. */
  stop(): void {
    this.timer?.cancel()
    this.timer = null
    for (const subscriber of this.clients.values()) this.remove(subscriber, [], true)
  }

  private subscriber(client: LiteClient, caller: Caller): Subscriber {
    const { clientId, group, topic } = client
    const { clock } = this.deps
    let subscriber = this.clients.get(keyOf(client))
    if (subscriber === undefined) {
      subscriber = { clientId, group, topic, queues: new Map(), updatedMs: 0, turn: 0, caller }
      this.clients.set(keyOf(client), subscriber)
      this.byTopic.add(topic, subscriber)
      this.byGroup.add(group, subscriber)
    }
    subscriber.caller = caller
    subscriber.updatedMs = clock.monotonicMs()
    this.timer ??= clock.after(EXPIRY_MS, this.expire)
    return subscriber
  }

  private watch(queueName: string, queue: ConsumeQueue, { group, topic }: Subscriber): void {
    const { longPolling, polling } = this.deps
    let wakener = this.wakeners.get(queueName)
    if (wakener === undefined) {
      wakener = new Wakener(queue, topic, polling)
      this.wakeners.set(queueName, wakener)
      longPolling.watch(queue, wakener)
    }
    wakener.groups.set(group, (wakener.groups.get(group) ?? 0) + 1)
  }

  private unwatch(queueName: string, { group }: Subscriber): void {
    const wakener = this.wakeners.get(queueName)
    if (wakener === undefined) return
    const left = wakener.groups.get(group)! - 1
    if (left > 0) wakener.groups.set(group, left)
    else wakener.groups.delete(group)
    if (wakener.groups.size > 0) return
    this.deps.longPolling.unwatch(wakener.queue, wakener)
    this.wakeners.delete(queueName)
  }

  private readonly expire = (): void => {
    const { clock } = this.deps
    const sinceMs = clock.monotonicMs() - EXPIRY_MS
    const steps = this.removeWhere(({ updatedMs }) => updatedMs <= sinceMs)
    runInSlices(clock, steps, () => {})
    this.timer = this.clients.size === 0 ? null : clock.after(EXPIRY_MS, this.expire)
  }
}

function keyOf({ clientId, group, topic }: LiteClient): string {
  return JSON.stringify([group, topic, clientId])
}
