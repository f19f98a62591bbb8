import type { RecordDraft } from '@apogee/store'
import type { AppendedRecord } from '../redelivery/late-record.ts'

const START_SIZE = 64

/** The copy is appended, and the store has not answered yet. */
const OPEN = 0
/** The copy is in the log, or the message needs none. */
const DONE = 1
/** The copy was not confirmed in time: only the log can tell whether it is there. */
const LATE = 2

/**
 * The messages of one delay level from the first one on that is not known to be delivered. A ring of parallel arrays, which
 * grows with the number of copies in flight.
 *
 *   queue   … delivered │ done, done, open, done, open │ still waiting …
 *                     first                          next
 */
export class LevelCopies {
  /** All messages below this queue offset are delivered. */
  first: number
  /** Queue offset of the next message to deliver. */
  next: number
  private state = new Uint8Array(START_SIZE)
  private physicalOffset = new Float64Array(START_SIZE)
  private size = new Int32Array(START_SIZE)
  private storeTimestamp = new Float64Array(START_SIZE)

  constructor(offset: number) {
    this.first = offset
    this.next = offset
  }

  get count(): number {
    return this.next - this.first
  }

  /** The copy of the message at `next` was appended. */
  appended({ physicalOffset, size, storeTimestamp }: RecordDraft): void {
    const at = this.allocateSlot()
    this.state[at] = OPEN
    this.physicalOffset[at] = physicalOffset
    this.size[at] = size
    this.storeTimestamp[at] = storeTimestamp
  }

  /** The message at `next` needs no copy. Returns whether `first` has moved. */
  skipNext(): boolean {
    this.state[this.allocateSlot()] = DONE
    return this.advance()
  }

  /** The copy of a message is in the log. Returns whether `first` has moved. */
  stored(queueOffset: number): boolean {
    if (!this.has(queueOffset)) return false
    this.state[this.placeOf(queueOffset)] = DONE
    return this.advance()
  }

  markLate(queueOffset: number): void {
    if (this.has(queueOffset)) this.state[this.placeOf(queueOffset)] = LATE
  }

  /**
   * Whether the copy of the message at `first` is late. If it is not, no other copy is late either, because the store
   * answers in the order of the log.
   */
  get isFirstLate(): boolean {
    return this.count > 0 && this.state[this.placeOf(this.first)] === LATE
  }

  /** Returns the copy of the message at `first`. */
  get firstCopy(): AppendedRecord {
    const at = this.placeOf(this.first)
    return {
      physicalOffset: this.physicalOffset[at]!,
      size: this.size[at]!,
      storeTimestamp: this.storeTimestamp[at]!,
    }
  }

  /** Forgets the copy of this message and all later ones, because the log has lost them. */
  truncateFrom(queueOffset: number): void {
    this.next = Math.max(this.first, Math.min(this.next, queueOffset))
  }

  /** The messages below `queueOffset` need no delivery any more, or the queue ends there. */
  moveTo(queueOffset: number): void {
    if (!this.has(queueOffset)) this.next = queueOffset
    this.first = queueOffset
    this.advance()
  }

  private has(queueOffset: number): boolean {
    return queueOffset >= this.first && queueOffset < this.next
  }

  private advance(): boolean {
    const before = this.first
    while (this.first < this.next && this.state[this.placeOf(this.first)] === DONE) this.first++
    return this.first > before
  }

  private placeOf(queueOffset: number): number {
    return queueOffset % this.state.length
  }

  private allocateSlot(): number {
    if (this.count === this.state.length) this.grow()
    return this.placeOf(this.next++)
  }

  private grow(): void {
    const { physicalOffset, size, state, storeTimestamp } = this
    const length = state.length * 2
    this.state = new Uint8Array(length)
    this.physicalOffset = new Float64Array(length)
    this.size = new Int32Array(length)
    this.storeTimestamp = new Float64Array(length)
    for (let offset = this.first; offset < this.next; offset++) {
      const from = offset % state.length
      const to = offset % length
      this.state[to] = state[from]!
      this.physicalOffset[to] = physicalOffset[from]!
      this.size[to] = size[from]!
      this.storeTimestamp[to] = storeTimestamp[from]!
    }
  }
}
