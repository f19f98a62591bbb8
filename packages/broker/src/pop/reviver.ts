import type { Timer } from '@apogee/env'
import { MessageConst, type MessageExt, popNormalTopicOf, retryLimitOf } from '@apogee/protocol'
import {
  APPEND_BUSY,
  APPEND_OK,
  type AppendStatus,
  isBadPlace,
  type MessageStore,
} from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import { appendCopy } from '../redelivery/append-copy.ts'
import { failedProperties } from '../redelivery/failed-copy.ts'
import { appendedTo, awaitAppendOutcome } from '../redelivery/late-record.ts'
import { readMessage } from '../redelivery/read-message.ts'
import type { RedeliveryDeps } from '../redelivery/redelivery-deps.ts'
import { RetryPause, verdictOf } from '../redelivery/retry-pauses.ts'
import { StoredPromise } from '../redelivery/stored-appends.ts'
import {
  type SubscriptionGroupConfig,
  subscriptionGroup,
} from '../subscription/subscription-group-config.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import type { CheckPoint, PopQueue } from './core/check-point.ts'
import type { InFlight } from './core/in-flight.ts'
import type { Leases } from './leases.ts'
import { recordInFlight } from './record-in-flight.ts'
import { draftRetry, type RetryPlace, type RetryTopics } from './retry-topics.ts'
import type { ReviveLog } from './revive-log.ts'

/** Pause when a message is just being moved to another check point. */
const MOVING_MS = 100
/**
 * When a group receives messages in order and never acknowledges them, the broker remembers for this long how often it
 * did.
 */
const REMEMBERED_MS = 24 * 3600 * 1000
/** Room for the record that says that a message is done, and for the fields of its copy with a fixed size. */
const DONE_BYTES = 2048

export interface ReviverDeps extends RedeliveryDeps {
  store: MessageStore
  groups: SubscriptionGroupManager
  inFlight: InFlight
  reviveLog: ReviveLog
  retryTopics: RetryTopics
  leases: Pick<Leases, 'extend'>
  /** Called when a check point is finished. */
  finished: () => void
  /** Called when messages that were received in order are visible again. */
  unlocked: (queue: PopQueue) => void
}

/**
 * Gives messages to their group again when their invisible time is over. It copies them to the group's retry topic or,
 * after as many attempts as the group has, to its dead-letter topic. The copy and the record which says that the original
 * is done are written together, in that order. A crash never loses a message, and duplicates it only by tearing that
 * write. Java: PopReviveService.
 */
export class Reviver {
  /** Number of messages that were copied to retry topics. */
  revived = 0
  private readonly config: BrokerConfig
  private readonly deps: ReviverDeps
  private working = 0
  private timer: Timer | null = null
  private timerMs = 0
  /** Monotonic time before which nothing is copied, because the store refuses all messages. */
  private pausedUntilMs = 0
  /** Monotonic time before which no further unreadable message is logged. */
  private quietUntilMs = 0
  private isStopped = false

  constructor(config: BrokerConfig, deps: ReviverDeps) {
    this.config = config
    this.deps = deps
  }

  /** Called when a check point may have become the first one that is due. */
  scheduleNext(): void {
    const { clock, inFlight } = this.deps
    const { first } = inFlight.due
    if (this.isStopped || first === null) return
    const atMs = Math.max(first.dueMs, this.pausedUntilMs)
    if (this.timer !== null && this.timerMs <= atMs) return
    this.timer?.cancel()
    this.timerMs = atMs
    this.timer = clock.after(Math.max(0, atMs - clock.monotonicMs()), () => {
      this.timer = null
      this.work()
    })
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
    this.timer = null
  }

  /** Moves messages that were received in order to the dead letters. Resolves to whether all are there. Never rejects. */
  async deadLetter(point: CheckPoint, queueOffsets: readonly number[]): Promise<boolean> {
    const { groups, store } = this.deps
    for (const queueOffset of queueOffsets) {
      try {
        const message = readMessage(await recordInFlight(store, point, queueOffset))
        const group = groups.select(point.queue.group)
        if (this.isStopped || !point.isIn || group === undefined) return false
        if ((await this.copy(point, queueOffset, message, group)) >= 0) return false
      } catch (err) {
        this.onReadFailed(point.queue, queueOffset, err)
        return false
      }
    }
    this.deps.finished()
    return true
  }

  private work(): void {
    const { clock, inFlight } = this.deps
    const nowMs = clock.monotonicMs()
    while (!this.isStopped && this.working < this.config.values.popReviveConcurrency) {
      const { first } = inFlight.due
      if (first === null || first.dueMs > nowMs || nowMs < this.pausedUntilMs) break
      inFlight.due.remove(first)
      if (this.deps.leases.extend(first)) {
        inFlight.due.add(first)
        continue
      }
      if (first.isOrdered) {
        this.unlock(first, nowMs)
        continue
      }
      this.working++
      void this.revive(first)
    }
    if (this.working < this.config.values.popReviveConcurrency) this.scheduleNext()
  }

  /** Lets the group have the next messages of a queue, but remembers for a while how often it has received these. */
  private unlock(point: CheckPoint, nowMs: number): void {
    const { inFlight, unlocked } = this.deps
    const { order } = point.queue
    point.dueMs = (order?.freeMs ?? 0) + REMEMBERED_MS
    if (order?.point !== point || point.dueMs <= nowMs) {
      if (order?.point === point) point.queue.order = null
      return inFlight.finish(point)
    }
    inFlight.due.add(point)
    unlocked(point.queue)
  }

  private async revive(point: CheckPoint): Promise<void> {
    const { clock, inFlight, log } = this.deps
    let againMs = -1
    try {
      againMs = await this.copyAll(point)
    } catch (err) {
      const { queueId, topic } = point.queue
      log.error(
        { event: 'pop_revive_failed', topic, queueId, err },
        'POP messages whose invisible time has expired could not be redelivered; the broker retries',
      )
      againMs = RetryPause.APPEND_FAILED_MS
    }
    this.working--
    if (this.isStopped) return
    if (againMs >= 0 && point.isIn && !point.isDone) {
      point.dueMs = clock.monotonicMs() + againMs
      inFlight.due.add(point)
    } else {
      inFlight.finish(point)
      this.deps.finished()
    }
    this.work()
  }

  /** Copies all messages that are not done. Returns −1, or after how many ms to try again. */
  private async copyAll(point: CheckPoint): Promise<number> {
    const { groups, inFlight, retryTopics, topics } = this.deps
    const { queue } = point
    // A crash can take a group that was created automatically. Its next request creates it again, with these settings.
    const { autoCreateSubscriptionGroup } = this.config.values
    const group =
      groups.select(queue.group) ??
      (autoCreateSubscriptionGroup ? subscriptionGroup(queue.group) : undefined)
    // Nobody can receive the messages any more.
    if (group === undefined) return -1
    if (topics.select(popNormalTopicOf(queue.topic, queue.group)) === undefined) return -1
    // While no copy has room, the messages would be read again at each attempt.
    if (this.deps.store.isBusyForCopy(0)) return this.refused(point, -1, APPEND_BUSY)
    const copies: Promise<number>[] = []
    const pausesMs: number[] = []
    for (const queueOffset of point.offsets) {
      const bit = point.bitOf(queueOffset)
      if ((point.done & bit) !== 0) continue
      if ((point.moving & bit) !== 0) {
        pausesMs.push(MOVING_MS)
        continue
      }
      try {
        const record = await recordInFlight(this.deps.store, point, queueOffset)
        // A fence or a deletion may have ended the check point during the read.
        if (this.isStopped || !point.isIn || this.deps.deleted.isPending(queue.topic)) return -1
        // The owner of such a message has an offset of its own, and reads it from there.
        if (record !== null && retryTopics.isForeign(queue, record)) inFlight.done(point, bit)
        else copies.push(this.copy(point, queueOffset, readMessage(record), group))
      } catch (err) {
        // One bad place of the disk must not hold up the others.
        pausesMs.push(this.onReadFailed(queue, queueOffset, err))
      }
    }
    for (const againMs of await Promise.all(copies)) if (againMs >= 0) pausesMs.push(againMs)
    return pausesMs.length === 0 ? -1 : Math.min(...pausesMs)
  }

  /** A message cannot be read at the moment. Returns after how many ms to try again. */
  private onReadFailed({ queueId, topic }: PopQueue, queueOffset: number, err: unknown): number {
    const nowMs = this.deps.clock.monotonicMs()
    // Only the first message of each pause is logged. When the whole disk fails, one line for each message would fill
    // the log.
    if (nowMs >= this.quietUntilMs) {
      this.deps.log.error(
        { event: 'pop_message_read_failed', topic, queueId, queueOffset, err },
        'A POP message that is due for redelivery could not be read; the broker retries',
      )
      this.quietUntilMs = nowMs + RetryPause.READ_FAILED_MS
    }
    // The attempts to read a bad place end when PopRenewals gives its message up.
    return isBadPlace(err) ? RetryPause.BAD_PLACE_MS : RetryPause.READ_FAILED_MS
  }

  private async copy(
    point: CheckPoint,
    queueOffset: number,
    message: MessageExt | null,
    group: SubscriptionGroupConfig,
  ): Promise<number> {
    const { inFlight, log, retryTopics, reviveLog, store } = this.deps
    const bit = point.bitOf(queueOffset)
    // The message was acknowledged while its record was read.
    if ((point.done & bit) !== 0) return -1
    if (message === null) {
      const { queueId, topic } = point.queue
      log.warn(
        { event: 'pop_message_gone', topic, queueId, queueOffset },
        'An unacknowledged POP message is no longer in the commit log and cannot be redelivered',
      )
      inFlight.done(point, bit)
      return -1
    }
    const isDead =
      point.isOrdered || (!point.isSuspended && message.reconsumeTimes >= retryLimitOf(group))
    const to = isDead
      ? retryTopics.dead(point.queue, message)
      : retryTopics.next(point.queue, message, group)
    if (to === null) return RetryPause.APPEND_FAILED_MS
    this.fill(point, message, to)
    if (store.isBusyForCopy(message.body.length + store.draft.propertiesEnd + DONE_BYTES)) {
      return this.refused(point, queueOffset, APPEND_BUSY)
    }
    const copied = appendCopy(store, null, 0)
    const { size } = store.draft
    if (copied !== APPEND_OK) return this.refused(point, queueOffset, copied)
    const ack = new StoredPromise()
    const noted = reviveLog.appendDone(point, bit, ack, 0)
    if (noted !== APPEND_OK) return this.refused(point, queueOffset, noted)
    const record = appendedTo(store)
    const isIn =
      (await ack.isStored) || (await awaitAppendOutcome(this.deps, record, () => this.isStopped))
    if (!isIn) return RetryPause.APPEND_FAILED_MS
    inFlight.done(point, bit)
    point.logged |= bit
    this.deps.stats.messagePut(to.topic, size)
    if (isDead) this.deps.stats.sentToDlq++
    else this.revived++
    return -1
  }

  private refused(point: CheckPoint, queueOffset: number, status: AppendStatus): number {
    const { clock, log } = this.deps
    const nowMs = clock.monotonicMs()
    // Only one message of each pause is logged, because thousands of warnings would use up the rest of a full disk.
    if (status !== APPEND_BUSY && nowMs >= this.pausedUntilMs) {
      const { queueId, topic } = point.queue
      log.warn(
        { event: 'pop_copy_refused', topic, queueId, queueOffset, status },
        'The store refused to append a POP message to its retry or dead-letter topic; the broker retries',
      )
    }
    const { afterMs, kind } = verdictOf(status)
    if (kind === 'retry') this.pausedUntilMs = nowMs + afterMs
    return afterMs
  }

  private fill(point: CheckPoint, message: MessageExt, to: RetryPlace): void {
    const properties = failedProperties(message, to, to.isShared)
    if (!properties.has(MessageConst.FIRST_POP_TIME)) {
      properties.set(MessageConst.FIRST_POP_TIME, String(point.popTime))
    }
    const { draft } = this.deps.store
    draftRetry(draft, message, properties, point.queue.group, to)
    if (!point.isSuspended) draft.reconsumeTimes++
  }
}
