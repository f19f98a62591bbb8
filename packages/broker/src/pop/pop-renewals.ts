import type { Logger } from '@apogee/base'
import type { Clock } from '@apogee/env'
import { APPEND_OK, type MessageStore, ROOM_FLOOR } from '@apogee/store'
import { StoredPromise } from '../redelivery/stored-appends.ts'
import { SystemQueueReader } from '../redelivery/system-queue-reader.ts'
import type { CheckPoint, PopQueue } from './core/check-point.ts'
import type { InFlight } from './core/in-flight.ts'
import type { DoneWriter } from './done-writer.ts'
import type { PopOffsets } from './receive/pop-offsets.ts'
import type { PopPolling } from './receive/pop-polling.ts'
import { recordInFlight } from './record-in-flight.ts'
import type { ReviveLog } from './revive-log.ts'

/** So many check points are appended before the renewal waits until they are stored. */
const AT_ONCE = 256
/**
 * A group that still reads from the files to delete gets no further messages of them for this long, which is longer than
 * the store waits before it asks again. Otherwise such a group would always have new messages in flight there.
 */
const PAUSE_MS = 3000

interface PopRenewalsDeps {
  store: MessageStore
  clock: Clock
  log: Logger
  inFlight: InFlight
  reviveLog: ReviveLog
  doneWriter: DoneWriter
  popOffsets: PopOffsets
  polling: PopPolling
}

/**
 * Copies messages in flight to the revive topic, because their file is about to be deleted, and writes their check point
 * again with the places of the copies. Receipts and invisible times stay as they are.
 */
export class PopRenewals {
  private readonly deps: PopRenewalsDeps
  private readonly reader: SystemQueueReader
  private isRunning = false

  constructor(deps: PopRenewalsDeps) {
    this.deps = deps
    this.reader = new SystemQueueReader(deps, 'serving')
  }

  /** Returns whether the log below `end` may be deleted. `points` have messages there, which are renewed. */
  release(points: readonly CheckPoint[], end: number): boolean {
    const { inFlight, log } = this.deps
    const queues = new Set(points.map(({ queue }) => queue))
    let isReading = false
    for (const queue of inFlight.allQueues()) {
      // The messages of a read that is under way will be in flight in a moment.
      if (!(queue.isReading || queues.has(queue)) || !this.readsBelow(queue, end)) continue
      isReading ||= queue.isReading
      this.pause(queue)
    }
    if (this.isRunning) return false
    if (points.length === 0) return !isReading
    this.isRunning = true
    this.run(points, end)
      .catch((err: unknown) =>
        log.error(
          { event: 'pop_renewal_failed', end, err },
          'POP messages in flight could not be copied out of an expiring commit log file; the broker retries',
        ),
      )
      .finally(() => (this.isRunning = false))
    return false
  }

  private readsBelow(queue: PopQueue, end: number): boolean {
    const { popOffsets, store } = this.deps
    try {
      return store.positionOf(queue.topic, queue.queueId, popOffsets.next(queue)) < end
    } catch {
      // No message comes from a queue that cannot be read. PopReferences has logged the error.
      return false
    }
  }

  private pause(queue: PopQueue): void {
    const { clock, polling } = this.deps
    queue.unreadableUntilMs = clock.monotonicMs() + PAUSE_MS
    clock.after(PAUSE_MS + 1, () => polling.more(queue.group, queue.topic))
  }

  private async run(points: readonly CheckPoint[], end: number): Promise<void> {
    const { log, reviveLog } = this.deps
    let count = 0
    for (let at = 0; at < points.length && !reviveLog.isOver; at += AT_ONCE) {
      const stored: Promise<boolean>[] = []
      for (const point of points.slice(at, at + AT_ONCE)) {
        stored.push(this.renew(point, await this.read(point, end)))
      }
      count += (await Promise.all(stored)).filter(Boolean).length
    }
    if (count > 0)
      log.info(
        { event: 'pop_messages_renewed', checkPoints: count },
        'POP messages in flight were copied out of an expiring commit log file',
      )
  }

  /** Returns the records of the messages that need a copy, by queue offset. Gives up those that are lost. */
  private async read(point: CheckPoint, end: number): Promise<Map<number, Buffer>> {
    const { doneWriter, inFlight, log, reviveLog, store } = this.deps
    const records = new Map<number, Buffer>()
    for (const queueOffset of point.offsetsOf(~point.done)) {
      if ((point.copies?.get(queueOffset) ?? -1) >= end) continue
      const key = point.popTime + queueOffset
      const read = recordInFlight(store, point, queueOffset)
      const record = await this.reader.readAside(key, read, () => true).catch(() => undefined)
      if (record === undefined) continue
      if (record !== null) records.set(queueOffset, record)
      else if (!reviveLog.isOver && inFlight.done(point, point.bitOf(queueOffset)) !== 0) {
        const { queueId, topic } = point.queue
        log.warn(
          { event: 'pop_message_gone', topic, queueId, queueOffset },
          'An unacknowledged POP message is no longer in the commit log and cannot be redelivered',
        )
        doneWriter.add(point)
      }
    }
    return records
  }

  /** Resolves to whether the check point was stored again. If not, the next question of the store repeats the attempt. */
  private async renew(point: CheckPoint, records: ReadonlyMap<number, Buffer>): Promise<boolean> {
    const { doneWriter, inFlight, reviveLog, store } = this.deps
    // A check point that is being stored, revived or moved has records under way that the new one would contradict.
    if (records.size === 0 || point.heapIndex < 0 || point.moving !== 0) return false
    const { copies: before, reviveOffset } = point
    const copies = new Map(before)
    for (const [queueOffset, record] of records) {
      if (reviveLog.appendMessage(point, record) !== APPEND_OK) return false
      copies.set(queueOffset, store.draft.physicalOffset)
    }
    // Every later record of the check point must name the copies, also one that is appended before this one is stored.
    point.copies = copies
    const ack = new StoredPromise()
    const status = reviveLog.appendPoint(point, ack, 0, ROOM_FLOOR)
    const movedTo = point.reviveOffset
    point.reviveOffset = reviveOffset
    if (status !== APPEND_OK || !(await ack.isStored)) {
      point.copies = before
      return false
    }
    inFlight.moved(point, movedTo)
    doneWriter.wake()
    return true
  }
}
