import { assert, insert } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import type { ConsumeQueue, MessageFilter, QueueWaiter } from '@apogee/store'
import type { ClientConnection } from '../clients/client-channel.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { ParkedList, ParkedPull, type ParkOutcome, type PullResumer } from './parked-pull.ts'

/** Interval of the timer that looks for expired pulls. A pull waits at most this much longer than it asked for. */
const TICK_MS = 1000
/** Slots of the timer wheel, one for each second. A pull with a later deadline stays in its slot for another round. */
const WHEEL_SECONDS = 64
/** After so many ticks, consumers may move past messages that their filter does not want. */
const SWEEP_TICKS = 5
const FREE_PULLS_MAX = 4096
/** After a mass reconnect, the pulls of all consumers expire in the same second. */
const RESUMED_PER_TURN = 256

/** Is told of new messages in a queue, for consumers that do not wait for a single queue. See `LongPolling.watch`. */
export interface QueueWatcher {
  /** Called for each new message, and when the queue was deleted. Must be quick. */
  changed(isArrival?: boolean): void
}

/**
 * Parks pulls that wait for a message, and resumes them. When a message is dispatched to a queue, the pulls whose filter
 * wants it are resumed in the same turn. One timer, which runs only while something is parked, resumes pulls whose deadline
 * has passed and, every 5 s, those whose filter has rejected messages: their consumers would otherwise seem to fall behind.
 *
 * Limits: parkedPullsMax, parkedPullsPerConnectionMax. Java: PullRequestHoldService.
 */
export class LongPolling {
  /** Number of parked pulls. */
  size = 0
  private readonly config: BrokerConfig
  private readonly clock: Clock
  private readonly waiters = new Map<ConsumeQueue, ParkedQueue>()
  /** By topic: the queues in `waiters` in which a pull with a filter was parked. */
  private readonly filtered = new Map<string, Set<ConsumeQueue>>()
  private readonly connections = new Map<ClientConnection, ParkedList>()
  private readonly wheel: ParkedList[] = []
  private readonly waking: ParkedPull[] = []
  private wakeScheduled = false
  private readonly passedOver: ParkedPull[] = []
  private readonly free: ParkedPull[] = []
  private second = 0
  private timer: Timer | null = null
  private stopped = false

  constructor(config: BrokerConfig, deps: { clock: Clock }) {
    this.config = config
    this.clock = deps.clock
    for (let i = 0; i < WHEEL_SECONDS; i++) this.wheel.push(new ParkedList())
  }

  /**
   * Parks a pull that found nothing at `offset`, unless a limit is reached or the broker stops. `deadlineMs` is monotonic;
   * `token` tells `resumer` which pull is meant.
   */
  park(
    queue: ConsumeQueue,
    offset: number,
    filter: MessageFilter | null,
    deadlineMs: number,
    connection: ClientConnection,
    resumer: PullResumer,
    token: number,
  ): ParkOutcome {
    const { parkedPullsMax, parkedPullsPerConnectionMax } = this.config.values
    const ofConnection = this.listOf(connection)
    if (this.stopped) return 'stopped'
    if (this.size >= parkedPullsMax) return 'full'
    if (ofConnection.size >= parkedPullsPerConnectionMax) return 'full'
    const pull = this.free.pop() ?? new ParkedPull()
    pull.queue = queue
    pull.offset = offset
    pull.filter = filter
    pull.deadlineMs = deadlineMs
    pull.resumer = resumer
    pull.token = token
    pull.passedOver = false
    pull.waking = false
    ofConnection.add(pull.ofConnection)
    this.waiterOf(queue).list.add(pull.ofQueue)
    if (filter !== null) this.filteredOf(queue.topic).add(queue)
    if (this.size++ === 0) this.startTimer()
    this.wheelAt(deadlineMs).add(pull.ofSecond)
    // A message that came between the read that found nothing and this call has woken nobody: do it now.
    if (queue.maxOffset > offset) this.wake(pull)
    return 'parked'
  }

  /** Tells `watcher` of changes of the queue until `unwatch`. */
  watch(queue: ConsumeQueue, watcher: QueueWatcher): void {
    this.waiterOf(queue).watchers.push(watcher)
  }

  unwatch(queue: ConsumeQueue, watcher: QueueWatcher): void {
    const waiter = this.waiters.get(queue)
    const index = waiter?.watchers.indexOf(watcher) ?? -1
    if (waiter === undefined || index < 0) return
    waiter.watchers.splice(index, 1)
    this.detachIdle(queue, waiter)
  }

  /** Resumes all parked pulls, and parks no more. */
  stop(): void {
    this.stopped = true
    this.resumeWhere(() => true)
  }

  /** Whether woken pulls still wait for their turn. */
  get isResuming(): boolean {
    return this.wakeScheduled
  }

  resumeWhere(matches: (token: number) => boolean): void {
    for (const list of this.wheel) {
      for (let link = list.first; link !== null; link = link.next)
        if (matches(link.pull.token)) this.wake(link.pull)
    }
  }

  /** Like `resumeWhere`, for the pulls of one queue. */
  resumeIn(queue: ConsumeQueue, matches: (token: number) => boolean): void {
    for (let link = this.waiters.get(queue)?.list.first; link; link = link.next)
      if (matches(link.pull.token)) this.wake(link.pull)
  }

  /**
   * Called when a subscription to the topic was replaced. Resumes the pulls that wait with `filter`, the old one, so that
   * they read the queue with the new one.
   */
  filterReplaced(topic: string, filter: MessageFilter | null): void {
    // Pulls without a filter are woken by every message anyway.
    if (filter === null) return
    for (const queue of this.filtered.get(topic) ?? []) {
      const { list } = this.waiters.get(queue)!
      for (let link = list.first; link !== null; link = link.next) {
        if (link.pull.filter === filter) this.wake(link.pull)
      }
    }
  }

  /** Wakes the pulls of `list` that want a new message, which is the `size` bytes at `at`. Called by the dispatcher. */
  arrived(
    list: ParkedList,
    queueOffset: number,
    tagsCode: number,
    buffer: Uint8Array,
    at: number,
    size: number,
  ): void {
    for (let link = list.first; link !== null; link = link.next) {
      const { pull } = link
      if (pull.waking || pull.offset > queueOffset) continue
      const { filter } = pull
      const isWanted =
        filter === null ||
        (filter.matchesTags(tagsCode) &&
          (!filter.needsRecord || filter.matchesRecord(buffer, at, size)))
      if (isWanted) this.wake(pull, true)
      else if (!pull.passedOver) {
        pull.passedOver = true
        this.passedOver.push(pull)
      }
    }
  }

  /** Wakes all pulls of a queue that was deleted with its topic: a later topic of the same name has another queue. */
  queueDeleted(list: ParkedList): void {
    for (let link = list.first; link !== null; link = link.next) this.wake(link.pull)
  }

  /**
   * Has the pull resumed after dispatch, together with the others woken in this turn: a burst of messages goes out in one
   * answer. Only a new message resumes it within the event: other causes can recur without I/O, and could block the loop.
   */
  private wake(pull: ParkedPull, isArrival = false): void {
    if (pull.waking) return
    pull.waking = true
    this.waking.push(pull)
    if (this.wakeScheduled) return
    this.wakeScheduled = true
    if (isArrival) this.clock.endOfEvent(this.resumeAll)
    else this.clock.soon(this.resumeAll)
  }

  private readonly resumeAll = (): void => {
    this.wakeScheduled = false
    // Resumed pulls may park and be woken again. They are then behind `count`, and wait for the next round.
    const count = Math.min(this.waking.length, RESUMED_PER_TURN)
    for (let i = 0; i < count; i++) {
      const pull = this.waking[i]!
      // The connection was closed after the pull was woken.
      if (pull.resumer === null) continue
      const { resumer, token, queue, offset } = pull
      const expired = queue!.maxOffset <= offset
      this.release(pull)
      resumer.resumePull(token, expired)
    }
    const left = this.waking.splice(0, count)
    for (const pull of left) this.recycle(pull)
    if (this.waking.length > 0 && !this.wakeScheduled) {
      this.wakeScheduled = true
      this.clock.soon(this.resumeAll)
    }
  }

  /** Ends the parked pulls of a connection. While it is open, they are answered with an error. */
  dropAll(connection: ClientConnection): void {
    const list = this.connections.get(connection)
    if (!connection.open) this.connections.delete(connection)
    for (let link = list?.first ?? null; link !== null; link = list?.first ?? null) {
      const { pull } = link
      const { resumer, token } = pull
      this.release(pull)
      if (!pull.waking) this.recycle(pull)
      resumer?.dropPull(token)
    }
  }

  /**
   * Removes the pull from its three lists. If it is in `waking`, it stays there without a resumer, so that `resumeAll`
   * skips it.
   */
  private release(pull: ParkedPull): void {
    const { queue } = pull
    assert(queue !== null, 'a parked pull has a queue', pull.token)
    pull.ofQueue.remove()
    pull.ofConnection.remove()
    pull.ofSecond.remove()
    const waiter = this.waiters.get(queue)
    if (waiter !== undefined) this.detachIdle(queue, waiter)
    pull.queue = null
    pull.filter = null
    pull.resumer = null
    if (--this.size === 0) this.stopTimer()
  }

  private detachIdle(queue: ConsumeQueue, waiter: ParkedQueue): void {
    if (waiter.list.size > 0 || waiter.watchers.length > 0) return
    waiter.detach()
    this.waiters.delete(queue)
    const filtered = this.filtered.get(queue.topic)
    if (filtered?.delete(queue) && filtered.size === 0) this.filtered.delete(queue.topic)
  }

  private filteredOf(topic: string): Set<ConsumeQueue> {
    return this.filtered.get(topic) ?? insert(this.filtered, topic, new Set())
  }

  private recycle(pull: ParkedPull): void {
    // A pull that is still in `passedOver` must not be used again: leave it to the garbage collector.
    if (!pull.passedOver && this.free.length < FREE_PULLS_MAX) this.free.push(pull)
  }

  private listOf(connection: ClientConnection): ParkedList {
    let list = this.connections.get(connection)
    if (list === undefined) {
      list = new ParkedList()
      this.connections.set(connection, list)
      connection.onClose(() => this.dropAll(connection))
    }
    return list
  }

  private waiterOf(queue: ConsumeQueue): ParkedQueue {
    return this.waiters.get(queue) ?? insert(this.waiters, queue, new ParkedQueue(this, queue))
  }

  private wheelAt(deadlineMs: number): ParkedList {
    const second = Math.max(Math.ceil(deadlineMs / TICK_MS), this.second + 1)
    return this.wheel[second % WHEEL_SECONDS]!
  }

  private startTimer(): void {
    this.second = Math.floor(this.clock.monotonicMs() / TICK_MS)
    this.timer = this.clock.after(TICK_MS, this.tick)
  }

  private stopTimer(): void {
    this.timer?.cancel()
    this.timer = null
    this.passedOver.length = 0
  }

  private readonly tick = (): void => {
    const nowMs = this.clock.monotonicMs()
    const second = Math.floor(nowMs / TICK_MS)
    const from = Math.max(this.second + 1, second - WHEEL_SECONDS + 1)
    for (let at = from; at <= second; at++) this.expire(at, nowMs)
    if (Math.floor(second / SWEEP_TICKS) !== Math.floor(this.second / SWEEP_TICKS)) this.sweep()
    this.second = second
    this.timer = this.clock.after(TICK_MS, this.tick)
  }

  private expire(second: number, nowMs: number): void {
    const list = this.wheel[second % WHEEL_SECONDS]!
    for (let link = list.first; link !== null; link = link.next) {
      if (link.pull.deadlineMs <= nowMs) this.wake(link.pull)
    }
  }

  private sweep(): void {
    for (const pull of this.passedOver) {
      pull.passedOver = false
      if (pull.resumer !== null) this.wake(pull)
    }
    this.passedOver.length = 0
  }
}

/** The waiter of one queue. A waiter that the queue had before is still told of everything. */
class ParkedQueue implements QueueWaiter {
  readonly list: ParkedList = new ParkedList()
  readonly watchers: QueueWatcher[] = []
  private readonly owner: LongPolling
  private readonly queue: ConsumeQueue
  private readonly before: QueueWaiter | null

  constructor(owner: LongPolling, queue: ConsumeQueue) {
    this.owner = owner
    this.queue = queue
    this.before = queue.waiter
    queue.waiter = this
  }

  arrived(
    queue: ConsumeQueue,
    queueOffset: number,
    tagsCode: number,
    buffer: Uint8Array,
    at: number,
    size: number,
  ): void {
    this.owner.arrived(this.list, queueOffset, tagsCode, buffer, at, size)
    for (let i = 0; i < this.watchers.length; i++) this.watchers[i]!.changed(true)
    this.before?.arrived(queue, queueOffset, tagsCode, buffer, at, size)
  }

  deleted(): void {
    this.owner.queueDeleted(this.list)
    for (const watcher of this.watchers) watcher.changed()
    this.before?.deleted?.()
  }

  detach(): void {
    // A service of a new master may have taken the place. Without its waiter it would miss all further messages.
    if (this.queue.waiter === this) this.queue.waiter = this.before
  }
}
