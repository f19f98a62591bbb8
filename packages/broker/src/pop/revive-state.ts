import type { Logger } from '@apogee/base'
import type { Clock } from '@apogee/env'
import { isReviveTopic } from '@apogee/protocol'
import { APPEND_BUSY, type AppendStatus, type MessageStore } from '@apogee/store'
import { REVIVE_GROUP } from '../offset/applied-fences.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import { type AppendedRecord, appendedTo, awaitAppendOutcome } from '../redelivery/late-record.ts'
import { QueueReplay } from '../redelivery/queue-replay.ts'
import { verdictOf } from '../redelivery/retry-pauses.ts'
import { StoredPromise } from '../redelivery/stored-appends.ts'
import { SystemQueueReader } from '../redelivery/system-queue-reader.ts'
import type { Fences } from '../subscription/fences.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import { CheckPoint, OrderLock, type PopQueue } from './core/check-point.ts'
import type { InFlight } from './core/in-flight.ts'
import { type OrderFields, type ReviveRecord, readReviveRecord } from './core/revive-records.ts'
import { INVISIBLE_MAX_MS } from './pop-checks.ts'
import type { ReviveLog } from './revive-log.ts'

const DISPATCH_POLL_MS = 5
/** At most so many check points are written again in one turn of the event loop. */
const AT_ONCE = 500
/**
 * Place of a check point that the current revive topic does not have yet. The offset of its revive queue does not move
 * meanwhile: see `InFlight.neededFrom`.
 */
const NOWHERE = -1
/**
 * Apache's broker keeps a check point in its timer until this long before the messages are due, and their
 * acknowledgements until they are due. So a check point from that timer gets some more time, in which its
 * acknowledgements arrive.
 */
const TIMER_AHEAD_MS = 1000
const TIMER_GRACE_MS = 5000

export interface ReviveStateDeps {
  store: MessageStore
  clock: Clock
  log: Logger
  offsets: ConsumerOffsetManager
  fences: Fences
  topics: TopicConfigManager
  inFlight: InFlight
  reviveLog: ReviveLog
}

interface Appended {
  readonly ack: StoredPromise
  readonly record: AppendedRecord
}

interface RevivePlace {
  readonly topic: string
  readonly queueId: number
}

/**
 * Learns from the revive queues what is in flight: all of it when the broker becomes the master, and later the records
 * that this service has not written, such as those that waited in the timer of Apache's broker when its store was moved
 * here.
 *
 * The name of the revive topic contains that of the cluster. After the cluster was renamed, the old revive topic is read,
 * too. The check points in it that still count are written again to the current one. Only then the offsets of the old one
 * move to its end, and those of the current one move on, so that no start misses a check point or its acknowledgements.
 */
export class ReviveState {
  private readonly deps: ReviveStateDeps
  private readonly reader: SystemQueueReader
  private isReading = false
  /** The queues of the revive topics that belong to earlier names of the cluster. */
  private oldQueues: readonly RevivePlace[] = []
  /** The offsets behind the last records that were read from them. `renew` saves these offsets. */
  private readonly oldEnds = new Map<RevivePlace, number>()
  /** The check points in these records. */
  private readonly oldPoints = new Set<CheckPoint>()
  isOver = false

  constructor(deps: ReviveStateDeps) {
    this.deps = deps
    this.reader = new SystemQueueReader(deps, 'loading')
  }

  /** Reads all revive queues from their first unfinished record on, and moves the groups behind what they received. */
  async load(): Promise<void> {
    const { clock, inFlight, log, offsets, reviveLog } = this.deps
    const { topic } = reviveLog
    const startMs = clock.monotonicMs()
    const next = new Map<PopQueue, number>()
    await this.untilDispatched()
    this.oldQueues = this.findOldQueues()
    await this.readOld(next)
    this.preferNewer(next)
    for (const queueId of this.queueIds()) {
      await this.read({ topic, queueId }, this.firstUnfinished({ topic, queueId }), next)
    }
    await this.renew(next)
    if (this.isOver) return
    for (const [queue, behind] of next) {
      const { group, order, queueId, topic } = queue
      // A fence has come during the load.
      if (inFlight.findQueue(topic, group, queueId) !== queue) continue
      const offset = Math.max(behind, order?.nextOffset ?? 0)
      const known = offsets.queryOffset(group, topic, queueId)
      // The group has received messages since its last reset, although the last master has not told that any more.
      if (offset > known || order !== null) offsets.queryThenEraseResetOffset(topic, group, queueId)
      if (offset !== known) offsets.commitOffset(group, topic, queueId, offset)
    }
    const tookMs = Math.round(clock.monotonicMs() - startMs)
    log.info(
      { event: 'pop_loaded', checkPoints: inFlight.size, tookMs },
      'The POP checkpoints are loaded, and the broker serves POP requests',
    )
  }

  /**
   * Returns the queue offset behind the last finished record. A power cut or a change of the master can have taken the end
   * of the queue with this record. Then the offset is put right, because new records get these places, and a later start
   * must not take them for finished.
   */
  private firstUnfinished({ queueId, topic }: RevivePlace): number {
    const { offsets, store } = this.deps
    const end = store.maxOffset(topic, queueId)
    const last = offsets.queryOffset(REVIVE_GROUP, topic, queueId)
    if (last < end) return Math.max(last + 1, store.minOffset(topic, queueId))
    if (last > 0) offsets.commitOffset(REVIVE_GROUP, topic, queueId, Math.max(0, end - 1))
    return end
  }

  /** A new master of a Raft group may have records in its log that are not committed yet, and so not in their queues. */
  private async untilDispatched(): Promise<void> {
    const { store } = this.deps
    const end = store.maxPhysicalOffset
    while (store.watermarks.dispatched < end && !this.isOver) await this.pause(DISPATCH_POLL_MS)
  }

  private readonly pause = (ms: number): Promise<void> => {
    const { clock } = this.deps
    return new Promise((resolve) => (ms === 0 ? clock.soon(resolve) : clock.after(ms, resolve)))
  }

  /** Reads records that were written by others since the last call. */
  async catchUp(): Promise<void> {
    const { inFlight, reviveLog, store } = this.deps
    if (this.isReading) return
    this.isReading = true
    try {
      for (const queueId of this.queueIds()) {
        const from = inFlight.knownEnd(queueId)
        if (from < store.maxOffset(reviveLog.topic, queueId)) {
          await this.read({ topic: reviveLog.topic, queueId }, from, new Map())
        }
      }
      await this.readOld(new Map())
      await this.renew(new Map())
    } finally {
      this.isReading = false
    }
  }

  /** Whether the revive queues have records that the progress does not call finished. Throws a DiskError. */
  hasUnfinished(): boolean {
    const { reviveLog, store } = this.deps
    const { topic } = reviveLog
    return store.queuesOf(topic).some((id) => this.progressOf(id) < store.maxOffset(topic, id))
  }

  /**
   * Learns what another master has in flight, from the records and the progress that have come since the last call. Writes
   * nothing, and moves no offset.
   */
  async follow(): Promise<void> {
    const { inFlight, reviveLog, store } = this.deps
    const { topic } = reviveLog
    for (const queueId of store.queuesOf(topic)) {
      const from = this.progressOf(queueId)
      await this.read({ topic, queueId }, Math.max(from, inFlight.knownEnd(queueId)), new Map())
      for (let point = inFlight.firstOf(queueId); point !== null && point.reviveOffset < from; ) {
        inFlight.finish(point)
        point = inFlight.firstOf(queueId)
      }
    }
  }

  private progressOf(queueId: number): number {
    const { offsets, reviveLog, store } = this.deps
    const last = offsets.queryOffset(REVIVE_GROUP, reviveLog.topic, queueId)
    return Math.max(last + 1, store.minOffset(reviveLog.topic, queueId))
  }

  /** Returns the revive queues of this configuration, and those that the store has from earlier ones. */
  private queueIds(): Set<number> {
    const { reviveLog, store } = this.deps
    const configured = Array.from({ length: reviveLog.queueCount }, (_, queueId) => queueId)
    return new Set([...configured, ...store.queuesOf(reviveLog.topic)])
  }

  private findOldQueues(): RevivePlace[] {
    const { reviveLog, store, topics } = this.deps
    const places: RevivePlace[] = []
    for (const { readQueueNums, topicName: topic } of topics.all()) {
      if (!isReviveTopic(topic) || topic === reviveLog.topic) continue
      const configured = Array.from({ length: readQueueNums }, (_, queueId) => queueId)
      const queueIds = new Set([...configured, ...store.queuesOf(topic)])
      for (const queueId of queueIds) places.push({ topic, queueId })
    }
    return places
  }

  /** Reads the old queues from their first unfinished records on. */
  private async readOld(next: Map<PopQueue, number>): Promise<void> {
    const { store } = this.deps
    for (const place of this.oldQueues) {
      const from = this.firstUnfinished(place)
      if (from < store.maxOffset(place.topic, place.queueId)) await this.read(place, from, next)
    }
  }

  /**
   * Earlier versions did not read old revive topics. If a group has received messages since the cluster was renamed, an old
   * record must not send it back.
   */
  private preferNewer(next: Map<PopQueue, number>): void {
    const { offsets, reviveLog, store } = this.deps
    for (const [queue, offset] of next) {
      const { group, queueId, topic } = queue
      if (store.maxOffset(reviveLog.topic, reviveLog.queueOf(group)) === 0) continue
      next.set(queue, Math.max(offset, offsets.queryOffset(group, topic, queueId)))
    }
  }

  /** Writes the check points of old queues to the current revive topic. No start needs the old records after that. */
  private async renew(next: ReadonlyMap<PopQueue, number>): Promise<void> {
    const { clock, inFlight, offsets, reviveLog } = this.deps
    const renewed = new Map<CheckPoint, number>()
    const sentBack = new Map<PopQueue, number>()
    let last: Appended | null = null
    for (const point of this.oldPoints) {
      last = (await this.renewPoint(point, renewed)) ?? last
      // The group was sent back since it received these messages. A later start must not send it on behind them.
      const goesOn = next.get(point.queue) ?? point.end
      if (goesOn < point.end && !point.isOrdered) sentBack.set(point.queue, goesOn)
      if (renewed.size % AT_ONCE === 0) await this.pause(0)
    }
    this.oldPoints.clear()
    for (const [queue, offset] of sentBack) {
      const mark = new CheckPoint(queue, offset, [], {
        popTime: clock.wallMs(),
        invisibleMs: 0,
        dueMs: 0,
      })
      mark.reviveQueueId = reviveLog.queueOf(queue.group)
      last = (await this.append(mark)) ?? last
    }
    // The log has all of them if it has the last one.
    if (last !== null && !(await last.ack.isStored)) {
      const isIn = await awaitAppendOutcome(this.deps, last.record, () => this.isOver)
      if (!isIn && !this.isOver) throw new Error('the POP checkpoints could not be rewritten')
    }
    if (this.isOver) return
    for (const [point, reviveOffset] of renewed) inFlight.moved(point, reviveOffset)
    for (const [{ queueId, topic }, end] of this.oldEnds) {
      offsets.commitOffset(REVIVE_GROUP, topic, queueId, end - 1)
    }
    this.oldEnds.clear()
  }

  private async renewPoint(
    point: CheckPoint,
    renewed: Map<CheckPoint, number>,
  ): Promise<Appended | null> {
    // The check point is done, or was written again before a crash.
    if (!point.isIn || point.reviveOffset !== NOWHERE) return null
    const appended = await this.append(point)
    if (appended !== null) renewed.set(point, point.reviveOffset)
    point.reviveOffset = NOWHERE
    return appended
  }

  /** Appends the record of a check point as soon as the store takes it. Returns null when that is not needed any more. */
  private async append(point: CheckPoint): Promise<Appended | null> {
    const { log, reviveLog, store } = this.deps
    const ack = new StoredPromise()
    let logged: AppendStatus = APPEND_BUSY
    while (!this.isOver) {
      const status = reviveLog.appendPoint(point, ack, 0)
      const verdict = verdictOf(status)
      if (verdict.kind === 'done') return { ack, record: appendedTo(store) }
      // POP requests wait until the store takes the record, for example because the disk is full.
      if (status !== APPEND_BUSY && status !== logged) {
        log.warn(
          { event: 'pop_checkpoint_refused', status },
          'The store rejected a POP checkpoint; POP requests wait while the broker retries',
        )
      }
      logged = status
      await this.pause(verdict.afterMs)
    }
    return null
  }

  private async read(
    revivePlace: RevivePlace,
    from: number,
    next: Map<PopQueue, number>,
  ): Promise<void> {
    const { inFlight, log, reviveLog, store } = this.deps
    const { queueId, topic } = revivePlace
    const isOld = topic !== reviveLog.topic
    if (!isOld) inFlight.known(queueId, from)
    const replay = new QueueReplay(
      { store, pause: this.pause, reader: this.reader },
      { topic, queueId },
      {
        awaited: (queueOffset, err) =>
          log.warn(
            { event: 'pop_record_read_failed', topic, queueId, queueOffset, err },
            'A POP checkpoint or acknowledgment could not be read; the broker retries',
          ),
        // The messages of a lost check point are not given out again. Those of a lost acknowledgement come once more.
        lost: (queueOffset, err) =>
          log.error(
            { event: 'pop_record_lost', topic, queueId, queueOffset, err },
            'An unreadable POP checkpoint or acknowledgment was skipped; its messages may miss a redelivery or be delivered twice',
          ),
        visit: (body, { physicalOffset, queueOffset }, storeTimestamp) => {
          // This service has written the record in the meantime.
          if (!isOld && queueOffset < inFlight.knownEnd(queueId)) return
          if (!isOld) inFlight.known(queueId, queueOffset + 1)
          const record = readReviveRecord(body)
          if (record === null || this.isVoid(record, physicalOffset, next)) return
          const place = isOld
            ? { queueId: reviveLog.queueOf(record.group), queueOffset: NOWHERE, storeTimestamp }
            : { queueId, queueOffset, storeTimestamp }
          this.apply(record, place, next)
        },
        passed: (end) => {
          if (isOld) this.oldEnds.set(revivePlace, end)
          else inFlight.known(queueId, end)
        },
      },
    )
    await replay.read(from, () => this.isOver)
  }

  /**
   * Whether a record lies before a fence of its group, or before the deletion of its topic. A void check point still moves
   * the offset when the fence has left the offset alone.
   */
  private isVoid(record: ReviveRecord, position: number, next: Map<PopQueue, number>): boolean {
    const { fences, inFlight } = this.deps
    const { group, queueId, topic } = record
    if (!fences.concerns(group, position)) return false
    if (position >= fences.pointsEndOf(group, topic, queueId)) return false
    if (record.kind === 'point' && position >= fences.offsetEndOf(group, topic, queueId)) {
      const queue = inFlight.queue(topic, group, queueId)
      if (record.offsets.length === 0) this.goOnAt(queue, record, next)
      else if (record.order === null) this.received(queue, record, next)
    }
    return true
  }

  /** Applies a record without messages. After a suspended one, the table of offsets says where the group goes on. */
  private goOnAt(
    queue: PopQueue,
    mark: { startOffset: number; isSuspended: boolean },
    next: Map<PopQueue, number>,
  ): void {
    if (mark.isSuspended) next.delete(queue)
    else next.set(queue, mark.startOffset)
  }

  /** Moves the group behind the messages of a check point. Those that a mark has ended are done in later records. */
  private received(
    queue: PopQueue,
    { done, offsets }: { done: number; offsets: readonly number[] },
    next: Map<PopQueue, number>,
  ): void {
    const last = offsets.findLast((_, index) => (done & (1 << index)) === 0) ?? -1
    if (last >= 0) next.set(queue, Math.max(this.nextOf(queue, next), last + 1))
  }

  private apply(
    record: ReviveRecord,
    place: { queueId: number; queueOffset: number; storeTimestamp: number },
    next: Map<PopQueue, number>,
  ): void {
    const { clock, inFlight } = this.deps
    const { group, popTime, queueId, startOffset, topic } = record
    const { queueId: reviveQueueId, queueOffset: reviveOffset, storeTimestamp } = place
    const queue = inFlight.queue(topic, group, queueId)
    const known = queue.find(startOffset, popTime)
    if (record.kind === 'ack') {
      if (known === null) return
      let bits = 0
      for (const offset of record.offsets) bits |= known.bitOf(offset)
      known.logged |= bits
      inFlight.done(known, bits)
      return
    }
    const { copies = null, done, invisibleMs, isSuspended, offsets, order } = record
    // A record without messages says where the group goes on: see `PopService`.
    if (offsets.length === 0) {
      inFlight.rewind(queue, startOffset)
      this.goOnAt(queue, record, next)
      return
    }
    if (order === null) this.received(queue, record, next)
    // The record was written again, so that the first one is not needed any more.
    if (known !== null && reviveOffset !== NOWHERE) inFlight.moved(known, reviveOffset)
    if (known !== null && reviveOffset === NOWHERE) this.oldPoints.add(known)
    if (known !== null && order !== null) this.lock(known, order, next)
    if (known !== null && copies !== null) known.copies = copies
    if (known !== null) known.lease = record.lease ?? null
    if (known !== null) return
    // A clock that was set back must not hide messages for longer than their consumer asked.
    const leftMs = Math.min(invisibleMs, popTime + invisibleMs - clock.wallMs())
    const isFromTimer = storeTimestamp >= popTime + invisibleMs - TIMER_AHEAD_MS
    const graceMs = isFromTimer ? TIMER_GRACE_MS : 0
    const dueMs = clock.monotonicMs() + Math.max(0, leftMs) + graceMs
    const point = new CheckPoint(queue, startOffset, offsets, { popTime, invisibleMs, dueMs })
    point.reviveQueueId = reviveQueueId
    point.reviveOffset = reviveOffset
    point.done = point.logged = done
    point.isSuspended = isSuspended
    point.isFailed = record.isFailed === true
    point.receivedMs = record.receivedMs ?? popTime
    point.copies = copies
    point.lease = record.lease ?? null
    if (order !== null) this.lock(point, order, next)
    if (reviveOffset === NOWHERE) this.oldPoints.add(point)
    inFlight.add(point)
    inFlight.markStored(point)
  }

  /** The messages were received in order: they replace those that the group had received before. */
  private lock(point: CheckPoint, order: OrderFields, next: Map<PopQueue, number>): void {
    const { clock, inFlight } = this.deps
    const { offsets, queue } = point
    const times = offsets.map((offset, index) => [offset, order.times[index] ?? 0] as const)
    const counted = new Map(times.filter(([, count]) => count !== 0))
    const aheadMs = clock.wallMs() - clock.monotonicMs()
    point.isOrdered = true
    if (queue.order !== null && queue.order.point !== point) inFlight.finish(queue.order.point)
    queue.order = new OrderLock(point, order.attemptId, counted)
    // The record names times of the clock by which it was written. If that clock was ahead of this one, the queue must
    // not stay closed for longer than its consumer asked.
    for (const [index, atMs] of order.visibleAtMs.entries()) {
      const askedMs = Math.min(atMs - point.popTime, INVISIBLE_MAX_MS)
      queue.order.visibleMs[index] = Math.min(atMs - aheadMs, clock.monotonicMs() + askedMs)
    }
    point.dueMs = queue.order.freeMs
    inFlight.postpone(point, point.dueMs)
    next.set(queue, this.nextOf(queue, next))
  }

  private nextOf(queue: PopQueue, next: Map<PopQueue, number>): number {
    const { group, queueId, topic } = queue
    return next.get(queue) ?? this.deps.offsets.queryOffset(group, topic, queueId)
  }
}
