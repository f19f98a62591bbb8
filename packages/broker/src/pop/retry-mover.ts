import type { Logger, Steps } from '@apogee/base'
import { type Clock, runInSlices, type Timer } from '@apogee/env'
import { ownerInRetryTopicV2, type RetryOwner } from '@apogee/protocol'
import { APPEND_OK, type GetResult, type MessageStore } from '@apogee/store'
import { type AppendedRecord, appendedTo, awaitAppendOutcome } from '../redelivery/late-record.ts'
import { StoredPromise } from '../redelivery/stored-appends.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import type { OwnedRetryTopic, RetryOwners } from '../topic/retry-owners.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import { CheckPoint, POINT_MESSAGES_MAX, type PopQueue } from './core/check-point.ts'
import type { InFlight } from './core/in-flight.ts'
import { offsetsIn } from './receive/pop-body.ts'
import type { PopOffsets } from './receive/pop-offsets.ts'
import type { RetryTopics } from './retry-topics.ts'
import type { ReviveLog } from './revive-log.ts'
import type { Reviver } from './reviver.ts'

const SCAN_INTERVAL_MS = 5000
/** A long scan is followed by a pause of this many times its duration. */
const SCAN_REST_FACTOR = 50
const SCAN_REST_MAX_MS = 60_000
/** A consumer that pulls asks again within this time, even when there are no messages. */
const PULL_MS = 40_000
const BYTES_MAX = 1024 * 1024

export interface RetryMoverDeps {
  store: MessageStore
  clock: Clock
  log: Logger
  stats: BrokerStats
  topics: TopicConfigManager
  groups: SubscriptionGroupManager
  retryOwners: RetryOwners
  inFlight: InFlight
  reviveLog: ReviveLog
  retryTopics: RetryTopics
  reviver: Reviver
  popOffsets: PopOffsets
}

/**
 * Moves the messages in a retry topic that their group does not read any more. Groups that receive by POP and groups
 * that pull have different retry topics, and a group can change from one to the other. The retry topic of POP also has
 * two forms of name, of which a group reads one. This class receives the messages itself, with an invisible time of 0. The
 * Reviver then copies them to the other retry topic, so that a crash cannot lose them.
 */
export class RetryMover {
  private readonly deps: RetryMoverDeps
  private readonly startedMs: number
  /** The check points whose messages the Reviver has yet to copy. A queue has one at a time. */
  private readonly moving = new Map<CheckPoint, OwnedRetryTopic>()
  /** The groups that have received messages by POP within PULL_MS. */
  private groupsOfPop: ReadonlySet<string> = new Set()
  private isRecovered = false
  private isRunning = false
  /** Changes when a scan begins or must end. */
  private scans = 0
  private timer: Timer | null = null

  constructor(deps: RetryMoverDeps) {
    this.deps = deps
    this.startedMs = deps.clock.monotonicMs()
  }

  start(): void {
    this.scanRetryTopics()
  }

  stop(): void {
    this.timer?.cancel()
    this.timer = null
    this.isRunning = false
    this.scans++
    this.moving.clear()
  }

  /** Called when a check point is finished. Moves the next messages of each queue whose last ones are copied. */
  resume(): void {
    for (const [point, from] of this.moving) {
      if (point.isIn) continue
      this.moving.delete(point)
      if (point.isDone) this.move(from, point.queue.queueId)
    }
  }

  /** A master of an earlier version drops the names with a `+` from the table of topics. Their queues stay. */
  private *recover(isOver: () => boolean): Steps {
    const { store, topics } = this.deps
    for (const name of store.topicNames()) {
      const owner = topics.select(name) === undefined ? ownerInRetryTopicV2(name) : null
      if (owner !== null && this.exists(owner)) topics.createForRetry(name, 1, 0)
      yield
      if (isOver()) return
    }
    this.isRecovered = true
  }

  private scanRetryTopics(): void {
    const { clock } = this.deps
    const startedMs = clock.monotonicMs()
    const scan = ++this.scans
    this.isRunning = true
    runInSlices(
      clock,
      this.scan(() => this.scans !== scan),
      () => {
        if (this.scans !== scan) return
        const restMs = Math.min(
          (clock.monotonicMs() - startedMs) * SCAN_REST_FACTOR,
          SCAN_REST_MAX_MS,
        )
        this.timer = clock.after(Math.max(SCAN_INTERVAL_MS, restMs), () => this.scanRetryTopics())
      },
    )
  }

  private *scan(isOver: () => boolean): Steps {
    const { clock, inFlight, retryOwners, stats, topics } = this.deps
    this.groupsOfPop = yield* stats.groupsOfPop(clock.monotonicMs() - PULL_MS)
    if (isOver()) return
    if (!this.isRecovered) yield* this.recover(isOver)
    if (isOver()) return
    this.resume()
    for (const { topicName } of topics.all()) {
      for (const from of retryOwners.record(topicName)) {
        for (let queueId = 0; queueId < from.config.readQueueNums; queueId++) {
          if (!this.isMoving(inFlight.findQueue(topicName, from.group, queueId)))
            this.move(from, queueId)
        }
      }
      yield
      if (isOver()) return
    }
  }

  private isMoving(queue: PopQueue | undefined): boolean {
    if (queue === undefined) return false
    for (const point of this.moving.keys()) if (point.queue === queue) return true
    return false
  }

  private exists({ group, topic }: RetryOwner): boolean {
    const { groups, topics } = this.deps
    return groups.select(group) !== undefined && (topic === null || !!topics.select(topic))
  }

  /** Whether the group does not read the retry topic any more, but another one. */
  private isLeft({ config: { topicName }, group, topic }: OwnedRetryTopic): boolean {
    const { clock, retryOwners, retryTopics, stats } = this.deps
    if (topic !== null) {
      return retryTopics.isPulled(topic, group) || topicName !== retryOwners.popNameOf(group, topic)
    }
    const sinceMs = clock.monotonicMs() - PULL_MS
    if (this.startedMs > sinceMs || !this.groupsOfPop.has(group)) return false
    // Java's client reads this topic by pull even when it receives all others by POP.
    return (stats.findGroup(topicName, group)?.pulledMs ?? 0) <= sinceMs
  }

  private move(from: OwnedRetryTopic, queueId: number): void {
    const { clock, inFlight, popOffsets, retryOwners, store } = this.deps
    if (!this.isLeft(from) || !this.exists(from)) return
    const { topicName: topic } = from.config
    const queue = inFlight.queue(topic, from.group, queueId)
    if (queue.isReading || queue.storing > 0 || popOffsets.restIfLoaded(queue) <= 0) return
    // Messages that a consumer has received in order are still ahead of the offset.
    if (queue.order?.blocks(null, clock.monotonicMs()) === true) return
    const offset = popOffsets.begin(queue, 0)
    if (offset < 0) return
    const limits = { maxCount: POINT_MESSAGES_MAX, maxBytes: BYTES_MAX }
    const disk = { diskMaxCount: POINT_MESSAGES_MAX, diskMaxBytes: BYTES_MAX }
    const filter = retryOwners.filterOf(topic, from.group)
    const { epoch } = queue
    queue.isReading = true
    store.getMessage({ topic, queueId, offset, ...limits, ...disk, filter }, (result) => {
      queue.isReading = false
      if (!this.isRunning || queue.epoch !== epoch) return
      if (result.count > 0) return this.appendCheckPoint(from, queue, offset, result)
      if (result.nextBeginOffset <= offset) return
      // These messages are those of other owners, or have expired.
      popOffsets.advance(queue, result.nextBeginOffset)
      clock.soon(() => this.isRunning && this.move(from, queueId))
    })
  }

  private appendCheckPoint(
    from: OwnedRetryTopic,
    queue: PopQueue,
    offset: number,
    result: GetResult,
  ): void {
    const { clock, inFlight, reviveLog } = this.deps
    const popTime = clock.wallMs()
    if (queue.find(offset, popTime) !== null) return
    const times = { popTime, invisibleMs: 0, dueMs: clock.monotonicMs() }
    const point = new CheckPoint(queue, offset, offsetsIn(result.body!), times)
    point.reviveQueueId = reviveLog.queueOf(queue.group)
    point.isSuspended = true
    const ack = new StoredPromise()
    if (reviveLog.appendPoint(point, ack, 0) !== APPEND_OK) return
    const record = appendedTo(this.deps.store)
    inFlight.add(point)
    this.moving.set(point, from)
    queue.next = result.nextBeginOffset
    queue.storing++
    void this.awaitCheckPoint(point, queue.next, ack, record)
  }

  /** Waits until the check point is in the log. The group then reads on at `next`. */
  private async awaitCheckPoint(
    point: CheckPoint,
    next: number,
    ack: StoredPromise,
    record: AppendedRecord,
  ): Promise<void> {
    const { inFlight, popOffsets, reviver } = this.deps
    const { queue } = point
    const isIn =
      (await ack.isStored) || (await awaitAppendOutcome(this.deps, record, () => !this.isRunning))
    queue.storing--
    if (!isIn) return inFlight.finish(point)
    if (point.epoch === queue.epoch) popOffsets.commit(queue, next)
    inFlight.markStored(point)
    reviver.scheduleNext()
  }
}
