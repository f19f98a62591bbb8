import { insert, MultiMap, type Steps } from '@apogee/base'
import { type Clock, runInSlices, type Timer } from '@apogee/env'
import {
  encodeHeader,
  liteQueueOf,
  NotifyUnsubscribeLiteRequestHeader,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import {
  type Answer,
  type Caller,
  type Connection,
  refuse,
  UNCHECKED_CALLER,
} from '@apogee/remoting'
import type { ConsumeQueue } from '@apogee/store'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { LongPolling, QueueWatcher } from '../../pull/long-polling.ts'
import type { SubscriptionGroupManager } from '../../subscription/subscription-group-manager.ts'
import type { LiteTopics } from '../../topic/lite-topics.ts'
import type { PopPolling } from '../receive/pop-polling.ts'
import { liteSection, type QueueSection } from '../receive/queue-sections.ts'
import type { WildcardGroups } from './wildcard-groups.ts'

/** The interval at which silent clients are looked for. */
const EXPIRY_INTERVAL_MS = 60_000
/** LITE_SUBSCRIPTION_QUOTA_EXCEEDED, a response code of Apache's broker since 5.5. */
const QUOTA_EXCEEDED = 2018
/** The previous owners of a lite topic that its subscription remembers. */
const EVICTED_MAX = 8

/** A client chooses its id freely, so the id counts only within the group and the topic that its request names. */
interface LiteClient {
  readonly clientId: string
  readonly group: string
  readonly topic: string
}

interface Subscription extends QueueSection {
  /** Set by `takeOver`: the IDs of the clients that have lost the lite topic. */
  evicted?: readonly string[]
}

/** The lite topics of one client. */
interface Subscriber extends LiteClient {
  /** By the names of their queues. */
  readonly queues: Map<string, Subscription>
  updatedMs: number
  turn: number
  caller: Caller
  /** The connection of the client's proxy. */
  connection: Connection | null
}

/** Wakes the consumers of a lite topic when it gets a message. */
class Wakener implements QueueWatcher {
  readonly queue: ConsumeQueue
  /** The subscribers by group. */
  readonly groups = new Map<string, Set<Subscriber>>()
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
  groups: SubscriptionGroupManager
  wildcards: WildcardGroups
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

  /** Apache's broker ignores the value. Here `false` is off, or consumers would take each other's messages. */
  isWildcard(group: string): boolean {
    const value = this.deps.groups.select(group)?.attributes.get('lite.sub.wildcard')
    return value !== undefined && value.toLowerCase() !== 'false'
  }

  has(client: LiteClient, name: string): boolean {
    return this.clients.get(keyOf(client))?.queues.has(liteQueueOf(client.topic, name)) === true
  }

  /** Returns the first turn of a new request, so that a backlog in one lite topic does not starve the others. */
  nextTurn(client: LiteClient): number {
    this.deps.wildcards.rotate(client.group, client.topic)
    const subscriber = this.clients.get(keyOf(client))
    return subscriber === undefined ? 0 : subscriber.turn++
  }

  /** Returns the queues that a client reads, another one first at each `turn`. */
  sections(client: LiteClient, turn: number, attemptId: string | null = null): QueueSection[] {
    const { group, topic } = client
    if (this.isWildcard(group)) return this.deps.wildcards.sections(group, topic, attemptId)
    const sections = [...(this.clients.get(keyOf(client))?.queues.values() ?? [])]
    const first = turn % Math.max(1, sections.length)
    return first === 0 ? sections : [...sections.slice(first), ...sections.slice(0, first)]
  }

  /** Adds subscriptions of a client. Returns a refusal when there are too many. */
  add(
    client: LiteClient,
    names: readonly string[],
    caller: Caller = UNCHECKED_CALLER,
    connection: Connection | null = null,
  ): Answer | null {
    const { group, topic } = client
    const subscriber = this.subscriber(client, caller)
    subscriber.connection = connection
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
      subscriber.queues.set(queueName, liteSection(queueName))
      this.count++
      this.watch(queueName, liteTopic.queue, subscriber)
    }
    this.deps.polling.more(group, topic)
    return null
  }

  /** Makes a subscriber the only one of its group for a lite topic. Returns whether there was another. */
  takeOver(client: LiteClient, name: string): boolean {
    const queueName = liteQueueOf(client.topic, name)
    const others = this.othersOf(client, queueName)
    const subscription = this.clients.get(keyOf(client))!.queues.get(queueName)!
    const evicted = others.flatMap(({ clientId, queues }) => [
      ...(queues.get(queueName)!.evicted ?? []),
      clientId,
    ])
    addEvicted(subscription, evicted)
    for (const other of others) {
      this.remove(other, [name], false)
      this.notifyEvicted(other, name, other.connection)
    }
    return others.length > 0
  }

  /** Returns the names that no other client has taken over. For the others, it repeats the notification. */
  withoutEvicted(client: LiteClient, names: readonly string[], connection: Connection): string[] {
    // An unknown client restores its subscriptions from the previous master, so they are older than any takeover here.
    const isUnknown = !this.clients.has(keyOf(client))
    return names.filter((name) => {
      const queueName = liteQueueOf(client.topic, name)
      const owner = this.othersOf(client, queueName)
        .map(({ queues }) => queues.get(queueName)!)
        .find(
          ({ evicted }) =>
            evicted !== undefined && (isUnknown || evicted.includes(client.clientId)),
        )
      if (owner === undefined) return true
      addEvicted(owner, [client.clientId])
      this.notifyEvicted(client, name, connection)
      return false
    })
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
    this.deps.wildcards.removeGroup(group)
    for (const subscriber of this.byGroup.get(group)) this.remove(subscriber, [], true)
  }

  /** Forgets everything. Clients repeat their subscriptions. */
  stop(): void {
    this.timer?.cancel()
    this.timer = null
    for (const subscriber of this.clients.values()) this.remove(subscriber, [], true)
  }

  private othersOf({ clientId, group }: LiteClient, queueName: string): Subscriber[] {
    const subscribers = this.wakeners.get(queueName)?.groups.get(group) ?? []
    return [...subscribers].filter((one) => one.clientId !== clientId)
  }

  private notifyEvicted(
    { clientId, group, topic }: LiteClient,
    liteTopic: string,
    connection: Connection | null,
  ): void {
    const { brokerName } = this.config.values
    const header = { brokerName, clientId, consumerGroup: group, liteTopic, topic }
    const fields = encodeHeader(NotifyUnsubscribeLiteRequestHeader, header)
    connection?.oneway(RequestCode.NOTIFY_UNSUBSCRIBE_LITE, fields, null)
  }

  private subscriber(client: LiteClient, caller: Caller): Subscriber {
    const { clientId, group, topic } = client
    const { clock } = this.deps
    let subscriber = this.clients.get(keyOf(client))
    if (subscriber === undefined) {
      subscriber = {
        clientId,
        group,
        topic,
        queues: new Map(),
        updatedMs: 0,
        turn: 0,
        caller,
        connection: null,
      }
      this.clients.set(keyOf(client), subscriber)
      this.byTopic.add(topic, subscriber)
      this.byGroup.add(group, subscriber)
    }
    subscriber.caller = caller
    subscriber.updatedMs = clock.monotonicMs()
    this.timer ??= clock.after(EXPIRY_INTERVAL_MS, this.expire)
    return subscriber
  }

  private watch(queueName: string, queue: ConsumeQueue, subscriber: Subscriber): void {
    const { group, topic } = subscriber
    const { longPolling, polling } = this.deps
    let wakener = this.wakeners.get(queueName)
    if (wakener === undefined) {
      wakener = new Wakener(queue, topic, polling)
      this.wakeners.set(queueName, wakener)
      longPolling.watch(queue, wakener)
    }
    const subscribers = wakener.groups.get(group) ?? insert(wakener.groups, group, new Set())
    subscribers.add(subscriber)
  }

  private unwatch(queueName: string, subscriber: Subscriber): void {
    const wakener = this.wakeners.get(queueName)
    if (wakener === undefined) return
    const subscribers = wakener.groups.get(subscriber.group)!
    subscribers.delete(subscriber)
    if (subscribers.size === 0) wakener.groups.delete(subscriber.group)
    if (wakener.groups.size > 0) return
    this.deps.longPolling.unwatch(wakener.queue, wakener)
    this.wakeners.delete(queueName)
  }

  private readonly expire = (): void => {
    const { clock } = this.deps
    const sinceMs = clock.monotonicMs() - this.config.values.liteSubscriptionCheckTimeoutMills
    const steps = this.removeWhere(({ updatedMs }) => updatedMs <= sinceMs)
    runInSlices(clock, steps, () => {})
    this.timer = this.clients.size === 0 ? null : clock.after(EXPIRY_INTERVAL_MS, this.expire)
  }
}

function addEvicted(subscription: Subscription, clientIds: readonly string[]): void {
  const all = new Set([...(subscription.evicted ?? []), ...clientIds])
  subscription.evicted = [...all].slice(-EVICTED_MAX)
}

function keyOf({ clientId, group, topic }: LiteClient): string {
  return JSON.stringify([group, topic, clientId])
}
