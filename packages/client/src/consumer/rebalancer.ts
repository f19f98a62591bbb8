import type { Timer } from '@apogee/env'
import { retryTopicOf, withoutNamespace } from '@apogee/protocol'
import { ErrorCode, RocketMQError } from '../api/errors.ts'
import type { MessageQueue } from '../api/message.ts'
import { MASTER_ID, type ReadAddress } from '../core/pull-source.ts'
import { queueKey } from '../core/queue-key.ts'
import {
  type Allocation,
  decideAllocation,
  isChange,
  planRebalance,
  queuesByBroker,
  type RebalancePlan,
} from '../core/rebalance/plan.ts'
import { DEFAULT_REBALANCE_LIMITS, RebalanceSchedule } from '../core/rebalance/schedule.ts'
import type { TopicRoute } from '../core/topic-route.ts'
import type { RebalanceContext } from '../observe/channels.ts'
import type { Assignment } from './assignment.ts'
import { BrokerRequests } from './broker-requests.ts'
import type { ConsumerContext } from './consumer-context.ts'
import type { OrderLocks } from './order-locks.ts'
import { replicasOf } from './replicas.ts'
import { Waiters } from './waiters.ts'

/**
 * Pause before this member reads queues that another one may have just given up, so that the other's last offset
 * reaches the broker first. Handlers of the other member have 400 ms to end (RELEASE_GRACE_MS).
 */
const TAKE_OVER_DELAY_MS = 500
/**
 * Number of rounds after the start in which a topic without a route is asked for again soon, not only after the
 * rebalance interval. Brokers create retry topics at the first heartbeat, so their routes appear shortly after the
 * start.
 */
const IMPATIENT_ROUNDS = 30
/** Brokers may refuse to tell the members of a group for this long before it is logged. Usually they join at once. */
const NOT_REGISTERED_MS = 5_000

/**
 * A broker that was connected to this much later than another one may have been restarted. Then it does not know the
 * members yet that have not sent it a heartbeat since, and is asked for them after the others.
 */
const CONNECTED_LATER_MS = 1_000
/** Time after which every member has sent a heartbeat to a restarted broker. Members send one every 30 s. */
const MEMBERS_COMPLETE_MS = 35_000

type Outcome = 'complete' | 'incomplete'
interface RoundResult {
  readonly outcome: Outcome
  readonly changed: boolean
}

/**
 * Decides again and again which queues of the subscribed topics this member reads, so that the members of the group
 * share them (Java: RebalanceService, RebalanceImpl).
 */
export class Rebalancer<T> {
  private readonly context: ConsumerContext<T>
  private readonly assignment: Assignment<T>
  private readonly locks: OrderLocks | null
  private readonly requests: BrokerRequests
  private readonly schedule: RebalanceSchedule
  private readonly unwatch = new Map<string, () => void>()
  private readonly roundEnded = new Waiters()
  private timer: Timer | null = null
  private rounds = 0
  private hasEndedRound = false
  /** The time at which the brokers began to refuse the members of the group. Infinity: they tell. Null: it is logged. */
  private refusedSinceMs: number | null = Number.POSITIVE_INFINITY
  private isStopped = false

  constructor(context: ConsumerContext<T>, assignment: Assignment<T>, locks: OrderLocks | null) {
    this.context = context
    this.assignment = assignment
    this.locks = locks
    this.requests = new BrokerRequests(context.client)
    const limits = { ...DEFAULT_REBALANCE_LIMITS, intervalMs: context.settings.rebalanceIntervalMs }
    this.schedule = new RebalanceSchedule(limits, context.client.env.clock.monotonicMs())
  }

  /** Starts rebalancing. Resolves when the first round has ended, successfully or not. */
  async start(): Promise<void> {
    this.watchTopics()
    this.arm()
    // A broker that has received the first heartbeat may have triggered a round already, and that round may be over.
    if (!this.hasEndedRound) await this.roundEnded.wait()
  }

  /** Requests a round as soon as possible, because something has changed. */
  request(): void {
    if (this.isStopped) return
    this.schedule.request(this.context.client.env.clock.monotonicMs())
    this.arm()
  }

  /** Called when topics were subscribed to or unsubscribed from. */
  topicsChanged(): void {
    if (this.isStopped) return
    this.watchTopics()
    this.request()
  }

  /** Starts no further round, and resolves when the current one has ended. */
  async stop(): Promise<void> {
    this.isStopped = true
    this.timer?.cancel()
    for (const end of this.unwatch.values()) end()
    this.unwatch.clear()
    if (this.schedule.isRunning) await this.roundEnded.wait()
    this.roundEnded.wakeAll()
  }

  private watchTopics(): void {
    const { client, subscriptions } = this.context
    const topics = new Set(subscriptions.topics())
    for (const topic of topics) {
      if (this.unwatch.has(topic)) continue
      this.unwatch.set(
        topic,
        client.routes.watch(topic, () => this.request()),
      )
    }
    for (const [topic, end] of this.unwatch) {
      if (topics.has(topic)) continue
      end()
      this.unwatch.delete(topic)
    }
  }

  private arm(): void {
    this.timer?.cancel()
    const { dueAtMs } = this.schedule
    if (dueAtMs === Number.POSITIVE_INFINITY) return
    const { clock } = this.context.client.env
    this.timer = clock.after(Math.max(0, dueAtMs - clock.monotonicMs()), () => void this.round())
  }

  private async round(): Promise<void> {
    const { clock } = this.context.client.env
    if (this.isStopped || !this.schedule.begin(clock.monotonicMs())) {
      if (!this.isStopped) this.arm()
      return
    }
    this.rounds++
    let outcome: Outcome = 'incomplete'
    try {
      outcome = await this.rebalanceAll()
    } catch (error) {
      const { client, group } = this.context
      client.log.error({ event: 'rebalance_failed', group, err: error })
    }
    const isRefused = outcome === 'incomplete' && this.context.troubles.refusal !== null
    this.schedule.end(clock.monotonicMs(), isRefused ? 'refused' : outcome)
    this.hasEndedRound = true
    this.roundEnded.wakeAll()
    if (!this.isStopped) this.arm()
  }

  private async rebalanceAll(): Promise<Outcome> {
    const { subscriptions, client } = this.context
    const topics = subscriptions.topics()
    this.releaseForeign(new Set(topics))
    const results = await Promise.all(topics.map((topic) => this.rebalance(topic)))
    if (results.some(({ changed }) => changed)) void client.members.heartbeatNow()
    return results.every(({ outcome }) => outcome === 'complete') ? 'complete' : 'incomplete'
  }

  private releaseForeign(subscribed: ReadonlySet<string>): void {
    for (const { queue } of this.assignment.all()) {
      if (!subscribed.has(queue.topic)) this.assignment.release(queue, 'its topic is unsubscribed')
    }
  }

  private rebalance(topic: string): Promise<RoundResult> {
    const { channels, group } = this.context
    if (!channels.rebalance.hasSubscribers) return this.rebalanceUntraced(topic)
    const context: RebalanceContext = { group, topic }
    return channels.rebalance.tracePromise(() => this.rebalanceUntraced(topic), context)
  }

  private async rebalanceUntraced(topic: string): Promise<RoundResult> {
    const { client, subscriptions } = this.context
    const route = client.routes.peek(topic) ?? (await client.routes.refresh(topic))
    const clientIds = route === null ? null : await this.members(route)
    const allocation = this.allocate(route, clientIds)
    if (allocation.kind === 'unknown') {
      return { outcome: this.unknown(topic, allocation.reason), changed: false }
    }
    if (this.isStopped) return { outcome: 'incomplete', changed: false }
    const nowMs = client.env.clock.monotonicMs()
    // The strategy CONFIG allocates the queues of all topics with each topic.
    const allocated = allocation.queues.filter((queue) => queue.topic === topic)
    const plan = planRebalance(this.assignment.ownedOf(topic, nowMs), allocated)
    for (const queue of plan.release) {
      this.assignment.release(queue, 'it belongs to another member of the group')
    }
    const started = await this.startAll(plan, (clientIds?.length ?? 1) > 1)
    const changed = isChange(plan)
    if (changed) {
      subscriptions.renew(topic, client.env.clock.wallMs())
      this.report(topic)
    }
    const isPartial = this.rounds <= IMPATIENT_ROUNDS && this.lacksRetryQueues(topic)
    if (isPartial) void client.routes.refresh(topic)
    const isComplete = started && plan.wait.length === 0 && !isPartial
    return { outcome: isComplete ? 'complete' : 'incomplete', changed }
  }

  /** Each master registers the retry topic on its own, so the first route of that topic can lack some of them. */
  private lacksRetryQueues(topic: string): boolean {
    const { client, group, subscriptions } = this.context
    if (topic !== retryTopicOf(group)) return false
    const brokersOf = (name: string): string[] =>
      client.routes.peek(name)?.data.queueDatas.map(({ brokerName }) => brokerName) ?? []
    const registered = new Set(brokersOf(topic))
    return subscriptions
      .topics()
      .flatMap(brokersOf)
      .some((name) => !registered.has(name))
  }

  private allocate(route: TopicRoute | null, clientIds: string[] | null): Allocation {
    const { client, settings, group } = this.context
    return decideAllocation(settings.strategy, {
      group,
      clientId: client.clientId,
      model: settings.model,
      queues: route?.subscribeQueues ?? null,
      clientIds,
    })
  }

  private unknown(topic: string, reason: string): Outcome {
    const { client, group } = this.context
    client.log.debug({ event: 'allocation_unknown', group, topic, reason })
    if (reason === 'NOT_A_MEMBER') void client.members.heartbeatNow()
    const isRouteless = reason === 'NO_ROUTE' || reason === 'NO_QUEUES'
    if (isRouteless) void client.routes.refresh(topic)
    return isRouteless && this.rounds > IMPATIENT_ROUNDS ? 'complete' : 'incomplete'
  }

  /**
   * Asks any broker of the topic for the members of the group (GET_CONSUMER_LIST_BY_GROUP, 38). Returns null when none
   * answers, and in broadcasting.
   */
  private async members(route: TopicRoute): Promise<string[] | null> {
    const { client, settings, group, troubles } = this.context
    if (settings.model === 'broadcasting') return null
    let failure: unknown = null
    for (const address of this.membersAddresses(route)) {
      try {
        const members = await this.requests.members(address, group)
        troubles.mended(route.topic, null)
        this.refusedSinceMs = Number.POSITIVE_INFINITY
        return members
      } catch (error) {
        client.log.debug({ event: 'members_not_known', group, address, err: error })
        failure = error
      }
    }
    // A broker that has refused the heartbeat knows no members, but its refusal names the real cause.
    failure = troubles.refusal ?? failure
    if (failure instanceof RocketMQError) {
      troubles.failed(route.topic, null, failure)
      if (failure.code === ErrorCode.BROKER_REFUSED) this.refused(failure)
    }
    return null
  }

  /**
   * Logs once that no broker has this group, which is so when the group does not exist and brokers do not create it: they
   * accept the heartbeats of its members all the same.
   */
  private refused(error: RocketMQError): void {
    const { client, group } = this.context
    if (this.refusedSinceMs === null) return
    const nowMs = client.env.clock.monotonicMs()
    this.refusedSinceMs = Math.min(this.refusedSinceMs, nowMs)
    if (nowMs - this.refusedSinceMs < NOT_REGISTERED_MS) return
    this.refusedSinceMs = null
    client.log.warn({ event: 'group_not_registered', group, err: error })
  }

  /**
   * Returns the brokers to ask for the members of the group: masters first, beginning with a random one, then slaves,
   * then brokers that may have been restarted, and last those whose connection is broken. Slaves know the members too,
   * because consumers send heartbeats to all replicas.
   */
  private membersAddresses({ data }: TopicRoute): string[] {
    const { client } = this.context
    const { brokerDatas } = data
    const start = client.env.random.below(Math.max(1, brokerDatas.length))
    const turn = [...brokerDatas.slice(start), ...brokerDatas.slice(0, start)]
    const replicas = turn.flatMap(({ brokerName }) => replicasOf(client, brokerName))
    const { remote, env } = client
    const oldestMs = Math.min(...replicas.map(({ address }) => remote.connectedSinceMs(address)))
    const completeMs = env.clock.monotonicMs() - MEMBERS_COMPLETE_MS
    const isRestarted = (address: string): boolean =>
      remote.connectedSinceMs(address) > Math.max(oldestMs + CONNECTED_LATER_MS, completeMs)
    const rank = ({ address, brokerId }: ReadAddress): number => {
      if (remote.isDown(address)) return 3
      if (isRestarted(address)) return 2
      return brokerId === MASTER_ID ? 0 : 1
    }
    return replicas.sort((a, b) => rank(a) - rank(b)).map(({ address }) => address)
  }

  /** Starts reading the new queues of the plan. Returns true when all of them are being read. */
  private async startAll(plan: RebalancePlan, hasOthers: boolean): Promise<boolean> {
    if (plan.add.length === 0) return true
    const add = plan.add.filter((queue) => !this.assignment.isReleasing(queue))
    const { client, settings } = this.context
    const isTakingOver = hasOthers && settings.model === 'clustering' && this.locks === null
    if (isTakingOver) {
      await new Promise<void>((resolve) => client.env.clock.after(TAKE_OVER_DELAY_MS, resolve))
    }
    // Start the queues of each broker separately, so that a broker that does not answer delays only its own.
    const starts = [...queuesByBroker(add).values()].map((queues) => this.startSome(queues))
    const results = await Promise.all(starts)
    return add.length === plan.add.length && results.every((areStarted) => areStarted)
  }

  /** Starts reading queues of one broker, after locking them if need be. Returns true when all of them are being read. */
  private async startSome(queues: readonly MessageQueue[]): Promise<boolean> {
    let wanted = queues
    let lockedMs: number | null = null
    if (this.locks !== null) {
      const { askedMs, byQueue } = await this.locks.ask(queues)
      wanted = queues.filter((queue) => byQueue.get(queueKey(queue)) === true)
      lockedMs = askedMs
    }
    if (this.isStopped) return false
    const starts = await Promise.all(wanted.map((queue) => this.startOne(queue, lockedMs)))
    return wanted.length === queues.length && starts.every((isStarted) => isStarted)
  }

  private async startOne(queue: MessageQueue, lockedMs: number | null): Promise<boolean> {
    try {
      await this.assignment.start(queue, lockedMs)
      this.context.troubles.mended(queue.topic, queue)
      return true
    } catch (error) {
      const { client, group, troubles } = this.context
      client.log.warn({ event: 'queue_not_started', group, queue, err: error })
      if (error instanceof RocketMQError) troubles.failed(queue.topic, queue, error)
      void client.routes.refresh(queue.topic)
      return false
    }
  }

  private report(topic: string): void {
    const { client } = this.context
    const group = withoutNamespace(client.namespace, this.context.group)
    const all = this.assignment.all().map(({ queue }) => queue)
    const queues = all.filter((queue) => queue.topic === topic)
    client.log.info({ event: 'rebalanced', group, topic, queues })
    const name = withoutNamespace(client.namespace, topic)
    client.status.emit({ type: 'rebalanced', group, topic: name, queues })
  }
}
