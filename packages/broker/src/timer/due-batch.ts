import type { RecordDraft } from '@apogee/store'
import type { AppendedRecord } from '../redelivery/late-record.ts'
import type { BatchStore, SystemQueueReader } from '../redelivery/system-queue-reader.ts'
import { movedBy } from './core/timer-progress.ts'
import { flagsOfInfo, sizeOfInfo, type TimerTable } from './core/timer-table.ts'
import type { DueTimer, WaitingTimers } from './core/waiting-timers.ts'

/** Messages of which copies are appended together. Their number is a part of the tokens of the copies. */
export const BATCH_SIZE = 256
/** A batch takes no further message once its records have this many bytes, because all of them are read at once. */
export const BATCH_BYTES: number = 2 << 20

/** Messages that are being delivered: taken from the table, not acknowledged yet. */
export class DueBatch {
  readonly number: number
  count = 0
  /** Number of messages that are neither done nor put back. */
  open = 0
  /** The earliest time at which one of the messages is due. */
  firstDueMs: number = Number.POSITIVE_INFINITY
  readonly dueMs: Float64Array = new Float64Array(BATCH_SIZE)
  readonly position: Float64Array = new Float64Array(BATCH_SIZE)
  readonly info: Int32Array = new Int32Array(BATCH_SIZE)
  records: (Buffer | null | undefined)[] = []
  private bytes = 0
  private readonly size = new Int32Array(BATCH_SIZE)
  /** Places, sizes and store times of the records that were appended for the messages. */
  private readonly newPosition = new Float64Array(BATCH_SIZE)
  private readonly newSize = new Int32Array(BATCH_SIZE)
  private readonly newStoreMs = new Float64Array(BATCH_SIZE)
  private readonly next: DueTimer = { dueMs: 0, position: 0, info: 0 }

  constructor(number: number) {
    this.number = number
  }

  /** Takes what is due at `nowMs`. */
  fill(waiting: WaitingTimers, nowMs: number): void {
    this.reset()
    while (!this.isFull && waiting.nextDue <= nowMs) {
      waiting.take(this.next)
      this.put(this.next.dueMs, this.next.position, this.next.info)
    }
    this.open = this.count
  }

  /** Takes the messages at these positions, and lets each be due so many ms earlier. Removes them from the map. */
  fillEarlier(waiting: WaitingTimers, earlierMs: Map<number, number>): void {
    this.reset()
    waiting.takeIf((dueMs, position, info) => {
      const byMs = earlierMs.get(position)
      if (byMs === undefined || this.isFull) return false
      earlierMs.delete(position)
      this.put(dueMs - byMs, position, info)
      return true
    })
    // Messages that are not in the table are being delivered.
    if (!this.isFull) earlierMs.clear()
    this.open = this.count
  }

  /** Takes the first messages of a table, whenever they are due. */
  fillFrom(table: TimerTable): void {
    this.reset()
    while (!this.isFull && table.size > 0) {
      this.put(table.firstDue, table.firstPosition, table.firstInfo)
      table.removeFirst()
    }
    this.open = this.count
  }

  /** Reads the records of all messages. Those that cannot be read at the moment are `undefined`. */
  async read(store: BatchStore, reader: SystemQueueReader): Promise<void> {
    const { count, info, position, size } = this
    for (let i = 0; i < count; i++) size[i] = sizeOfInfo(info[i]!)
    this.records = await reader.readBatch(store, { count, position, size })
  }

  /** Notes that the draft was appended for a message. */
  appended(i: number, { physicalOffset, size, storeTimestamp }: RecordDraft): void {
    this.newPosition[i] = physicalOffset
    this.newSize[i] = size
    this.newStoreMs[i] = storeTimestamp
  }

  /** Returns the record that was appended for a message. */
  appendedFor(i: number): AppendedRecord {
    const storeTimestamp = this.newStoreMs[i]!
    return { physicalOffset: this.newPosition[i]!, size: this.newSize[i]!, storeTimestamp }
  }

  /** The wall clock was set by so many ms; see `WaitingTimers.clockSet`. Messages of this batch may have to wait again. */
  clockSet(byMs: number): void {
    this.firstDueMs = Number.POSITIVE_INFINITY
    for (let i = 0; i < this.count; i++) {
      this.dueMs[i]! += movedBy(byMs, flagsOfInfo(this.info[i]!))
      this.firstDueMs = Math.min(this.firstDueMs, this.dueMs[i]!)
    }
  }

  reset(): void {
    this.count = 0
    this.bytes = 0
    this.open = 0
    this.firstDueMs = Number.POSITIVE_INFINITY
    this.records = []
  }

  private get isFull(): boolean {
    return this.count === BATCH_SIZE || this.bytes >= BATCH_BYTES
  }

  private put(dueMs: number, position: number, info: number): void {
    const i = this.count++
    this.dueMs[i] = dueMs
    this.position[i] = position
    this.info[i] = info
    this.bytes += sizeOfInfo(info)
    this.firstDueMs = Math.min(this.firstDueMs, dueMs)
  }
}
