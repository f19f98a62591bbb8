import { assert } from '@apogee/base'
import {
  AckQueue,
  type AckSink,
  NOT_KNOWN,
  STORED,
  STORED_FLUSH_TIMEOUT,
  STORED_NO_SLAVE,
  STORED_SLAVE_TIMEOUT,
} from './ack-queue.ts'

// Decides when a sender gets its acknowledgement, and up to which offset the log is visible to consumers (`confirmed`):
//
//   local ──────────────────► confirmed    no replicas required, or too few of them in sync
//   min(local, replicated) ─► confirmed    SYNC_MASTER with enough replicas in sync
//   min(local, passed) ─────► confirmed    the same, for records that have waited longer than slaveTimeout
//   min(local, committed) ──► confirmed    in a Raft group, where only the majority counts
//
// `local` is the end of what this node has stored as durably as its flush mode asks for. Senders are answered in log
// order. By the time a sender can ask for its message, the message is visible.

/** Everything below `offset` was appended at `atMs` or before. */
interface Mark {
  offset: number
  atMs: number
}

/** Holds back acknowledgements, and the visibility of records, until the durability they promise is reached. */
export class AckGate {
  /** Records below this offset are acknowledged, and visible once they are dispatched. Never moves back. */
  confirmed = 0
  private readonly sync: boolean
  private readonly waiting = new AckQueue()
  /**
   * Messages with the property WAIT=false: acknowledged once they are written, without waiting for a sync or for
   * replicas. A Raft group ignores the property, because a message that only one node has may be cut off again.
   */
  private readonly early = new AckQueue(16)
  private written = 0
  private local = 0
  private required = false
  /** In a Raft group: `replicated` is the committed offset, and a sender that waits too long gets NOT_KNOWN. */
  isGroup = false
  private available = false
  private replicated = 0
  /** End of the records that have waited for replicas longer than slaveTimeout. */
  private passed = 0
  private slaveTimeoutMs = 0
  /**
   * Log ends with the time they were seen. They give records without a waiting sender the same slaveTimeout, after which
   * these become visible too. At most one mark is added for each call of `expire`.
   */
  private marks: Mark[] = []
  /** Called when records or senders begin to wait, so that `expire` need not run while the log is idle. */
  onPending: () => void = () => {}

  constructor(sync: boolean) {
    this.sync = sync
  }

  /** The number of senders that wait for an acknowledgement. */
  get inFlight(): number {
    return this.waiting.size
  }

  openAt(end: number): void {
    this.written = this.local = this.confirmed = end
  }

  push(sink: AckSink, token: number, end: number, nowMs: number, waitStore: boolean): void {
    const early = !waitStore && !this.isGroup && (this.sync || this.required)
    const queue = early ? this.early : this.waiting
    queue.push(sink, token, end, nowMs)
  }

  /** Adds a sender without a record. It is answered like one whose record ends at `end`, possibly before this returns. */
  pushBarrier(sink: AckSink, token: number, end: number, nowMs: number): void {
    this.waiting.push(sink, token, end, nowMs)
    this.onPending()
    this.advance()
  }

  /** Tells the gate that the log is written to the files up to `offset`. */
  writtenTo(offset: number): void {
    this.written = offset
    this.early.drainTo(offset, STORED)
  }

  /**
   * Tells the gate that this node has the log up to `offset`, as durable as the flush mode asks for. Returns whether
   * `confirmed` has moved.
   */
  storedTo(offset: number): boolean {
    assert(offset >= this.local, 'what is stored goes back', offset, this.local)
    this.local = offset
    return this.advance()
  }

  /** See LogReplication.requireReplicas. */
  requireReplicas(timeoutMs: number): void {
    this.required = true
    this.slaveTimeoutMs = timeoutMs
  }

  /** See RaftLog. */
  requireMajority(timeoutMs: number): void {
    this.isGroup = true
    this.replicated = this.confirmed
    this.slaveTimeoutMs = timeoutMs
  }

  /**
   * Tells the gate that a majority has the log up to `offset`; this never gets undone. Returns whether `confirmed` has
   * moved.
   */
  committedTo(offset: number): boolean {
    this.replicated = Math.max(this.replicated, offset)
    return this.advance()
  }

  /** The lowest offset at which the open log may still be truncated. */
  get truncatableFrom(): number {
    return this.isGroup ? this.confirmed : Number.POSITIVE_INFINITY
  }

  /** The log was cut at `end`. Nothing above `end` was confirmed. */
  truncateTo(end: number): void {
    assert(end >= this.confirmed, 'what is confirmed was cut', end, this.confirmed)
    this.local = Math.min(this.local, end)
  }

  /** See LogReplication.setReplicated. Returns whether `confirmed` has moved. */
  setReplicated(offset: number, available: boolean, nowMs: number): boolean {
    const before = this.confirmed
    this.replicated = Math.max(this.replicated, offset)
    // `expire` is called at intervals. Senders whose time was up before the replicas went get STORED_SLAVE_TIMEOUT all the
    // same: there were replicas when they sent.
    if (this.available && !available) {
      this.passed = Math.max(this.passed, this.waiting.endBefore(nowMs - this.slaveTimeoutMs))
      this.advance()
    }
    this.available = available
    this.advance()
    return this.confirmed > before
  }

  /**
   * Answers senders that have waited too long: for replicas, once the record is stored here, or with SYNC_FLUSH for the
   * disk. Call it at a steady interval with `appended`, the current end of the log. Returns whether `confirmed` has
   * moved.
   */
  expire(nowMs: number, appended: number, syncFlushTimeoutMs: number): boolean {
    if (this.isGroup) {
      this.waiting.expire(nowMs - this.slaveTimeoutMs, this.confirmed, () => NOT_KNOWN)
      return false
    }
    const moved = this.required && this.expireReplicas(nowMs, appended)
    if (this.sync) this.expireFlush(nowMs - syncFlushTimeoutMs)
    return moved
  }

  /**
   * Answers senders whose record is not synced in time. A record that is not even written gets NOT_KNOWN: if the device
   * turns out to be full, the record is removed again.
   */
  private expireFlush(deadline: number): void {
    const isWritten = (end: number): boolean => end <= this.written
    const outcomeOf = (end: number): number => (isWritten(end) ? STORED_FLUSH_TIMEOUT : NOT_KNOWN)
    this.waiting.expire(deadline, this.local, outcomeOf)
  }

  /** The log is closed and stored up to `local`: answers the remaining senders, since no replica will confirm any more. */
  stopWaitingForReplicas(): void {
    if (this.isGroup) {
      this.failAll(NOT_KNOWN)
      return
    }
    this.passed = this.local
    this.advance()
  }

  /** Monotonic time (ms) since which the oldest sender has waited for this node's disk; −1 when none does. */
  oldestUnstored(): number {
    return this.waiting.oldestAbove(this.local)
  }

  /** Records that end above `offset` were removed from the log: answers their senders with `outcome`. */
  failAbove(offset: number, outcome: number): void {
    this.passed = Math.min(this.passed, offset)
    for (const mark of this.marks) mark.offset = Math.min(mark.offset, offset)
    this.early.failAbove(offset, outcome)
    this.waiting.failAbove(offset, outcome)
  }

  failAll(outcome: number): void {
    this.early.failAll(outcome)
    this.waiting.failAll(outcome)
  }

  private expireReplicas(nowMs: number, appended: number): boolean {
    const { marks } = this
    const deadline = nowMs - this.slaveTimeoutMs
    this.passed = Math.max(this.passed, this.waiting.endBefore(deadline))
    while (marks.length > 0 && marks[0]!.atMs <= deadline) {
      this.passed = Math.max(this.passed, marks.shift()!.offset)
    }
    const marked = marks.at(-1)?.offset ?? this.passed
    if (appended > Math.max(marked, this.confirmed)) marks.push({ offset: appended, atMs: nowMs })
    return this.advance()
  }

  private advance(): boolean {
    const { local, waiting } = this
    const before = this.confirmed
    if (this.isGroup) {
      this.confirmed = Math.max(before, Math.min(local, this.replicated))
      waiting.drainTo(this.confirmed, STORED)
      return this.confirmed > before
    }
    if (!this.required) {
      this.confirmed = local
      waiting.drainTo(local, STORED)
      return this.confirmed > before
    }
    // A sink may call back into this gate. Take the values, and set `confirmed`, before the first sink is called.
    const { available } = this
    const replicated = Math.min(local, this.replicated)
    const alone = available ? Math.min(local, this.passed) : local
    const confirmed = Math.max(before, replicated, alone)
    this.confirmed = confirmed
    waiting.drainTo(replicated, STORED)
    waiting.drainTo(alone, available ? STORED_SLAVE_TIMEOUT : STORED_NO_SLAVE)
    return confirmed > before
  }
}
