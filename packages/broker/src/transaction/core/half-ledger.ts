import { AgingCache, assert } from '@apogee/base'
import { actionFor, type Half, type HalfAction, type HalfPolicy } from './half.ts'

/** State of a half queue offset from `progress` on: neither read yet, nor named by an op message. */
const UNKNOWN = 0
/** The producer has decided. */
const ENDED = 1
/** Nothing left to do at this offset: the message has a newer copy, was given up, or cannot be read. */
const LEFT = 2
/** Undecided, and kept in `pending`. */
const KEPT = 3

const WINDOW_START = 1024

export type Decision = 'commit' | 'rollback'

export interface LedgerLimits {
  /** Undecided half messages kept in memory. */
  readonly pendingMax: number
  /** Offsets of the half queue whose state is kept, counted from the first undecided one. A power of two. */
  readonly windowMax: number
  /** Op messages between `opProgress` and `opScanned`. */
  readonly opsMax: number
  /** Decided transactions that are remembered, to recognise a decision that is repeated. */
  readonly endedMax: number
}

/**
 * The state of all transactions of a broker, without I/O: which half messages are decided, which producers are to be asked,
 * and from where a restart must read the half queue and the op queue. These two offsets, `progress` and `opProgress`, are
 * kept where Apache keeps them, as consumer offsets of CID_RMQ_SYS_TRANS.
 *
 * LedgerLimits bound the memory. One undecided message holds `progress` back, and with it the state of all later offsets.
 * So when the ledger is full, the oldest undecided messages are copied to the end of the half queue.
 *
 *   half queue   … decided │ undecided, decided, decided, undecided │ not read yet …
 *                       progress                                  scanned
 */
export class HalfLedger {
  private readonly limits: LedgerLimits
  private first: number
  private read: number
  private opFirst: number
  private opRead: number
  /** A ring: the state of `offset` is at `offset % window.length`, for offsets in [first, first + window.length). */
  private window = new Uint8Array(WINDOW_START)
  /** Undecided half messages by identity, in the order of their newest copies. */
  private readonly pending = new Map<number, Half>()
  /** For each op message from opFirst to opRead, the highest half queue offset that it names. */
  private opNames: number[] = []
  /** Identities of decided transactions, oldest decision first. An op message does not tell which decision it was. */
  private readonly ended = new AgingCache<number, Decision | null>(() => this.limits.endedMax)
  /** The end of the half queue when `ended` last aged. All copies of its older transactions are below this offset. */
  private agedAt = 0

  constructor(start: { progress: number; opProgress: number }, limits: LedgerLimits) {
    this.limits = limits
    this.first = start.progress
    this.read = start.progress
    this.opFirst = start.opProgress
    this.opRead = start.opProgress
  }

  /** Half messages below this offset need no attention: each is decided, given up, or copied to a higher offset. */
  get progress(): number {
    return this.first
  }

  /** The next offset of the half queue to read. */
  get scanned(): number {
    return this.read
  }

  /** Op messages below this offset name only half messages below `progress`, so they need not be read again. */
  get opProgress(): number {
    return this.opFirst
  }

  /** The next offset of the op queue to read. */
  get opScanned(): number {
    return this.opRead
  }

  /** The undecided half messages in memory. */
  get pendingHalves(): IterableIterator<Half> {
    return this.pending.values()
  }

  get pendingCount(): number {
    return this.pending.size
  }

  /** Whether no further half message fits. The oldest ones must then be renewed, see HalfAction. */
  get isFull(): boolean {
    const { opsMax, pendingMax } = this.limits
    if (this.pending.size >= pendingMax || this.opNames.length >= opsMax) return true
    return this.read - this.first >= this.windowMax
  }

  /** Whether the producer has decided. False also for decisions so old that they are forgotten. */
  isEnded(identity: number, offset: number): boolean {
    return this.ended.has(identity) || this.at(offset) === ENDED || this.at(identity) === ENDED
  }

  /** Returns how a transaction has ended; null when it has not, or when the ledger does not know how. */
  decisionOf(identity: number): Decision | null {
    return this.ended.get(identity) ?? null
  }

  /** Whether the message at this offset of the half queue need not be read, because its state is known. */
  isKnown(offset: number): boolean {
    return offset < this.first || this.at(offset) !== UNKNOWN
  }

  /** Returns the undecided half message with this identity, if it is in memory. */
  find(identity: number): Half | undefined {
    return this.pending.get(identity)
  }

  /**
   * Fits the ledger to the offsets that the queues hold: retention may have deleted their beginnings, and a power cut their
   * ends. Returns how many undecided half messages are forgotten by that.
   */
  fit(half: QueueRange, op: QueueRange): number {
    const before = this.pending.size
    if (this.first > half.max || this.first < half.min) this.jump(clamp(this.first, half))
    if (this.opRead > op.max || this.opFirst < op.min) {
      this.opFirst = clamp(this.opFirst, op)
      this.opRead = this.opFirst
      this.opNames = []
    }
    if (half.min >= this.agedAt) {
      this.ended.age()
      this.agedAt = half.max
    }
    return before - this.pending.size
  }

  /**
   * Records the op message that was read at `opScanned`; it says that the half messages at `offsets` are decided. Returns
   * false when it does not fit: it names an offset beyond the window, or `opsMax` is reached. Read it again later.
   */
  opFound(offsets: readonly number[]): boolean {
    const highest = Math.max(-1, ...offsets)
    if (highest >= this.first + this.windowMax) return false
    if (this.opNames.length >= this.limits.opsMax) return false
    for (const offset of offsets) {
      if (offset >= this.first) this.end(offset)
      this.remember(offset, null)
    }
    this.opNames.push(highest)
    this.opRead++
    return true
  }

  /** Records the half message that was read at `scanned`. */
  halfFound(half: Half): void {
    assert(half.offset === this.read, 'a half out of turn', half.offset, this.read)
    this.read++
    if (this.isEnded(half.identity, half.offset)) {
      this.mark(half.offset, ENDED)
      return
    }
    const known = this.pending.get(half.identity)
    if (known !== undefined && known.offset >= half.offset) {
      // The ledger has this copy already, or a newer one.
      if (known.offset > half.offset) this.mark(half.offset, LEFT)
      return
    }
    if (known !== undefined) this.mark(known.offset, LEFT)
    this.addPending(half)
  }

  /** Moves `scanned` past an offset whose state is known, or where no half message can be read. */
  skipOffset(): void {
    if (this.at(this.read) === UNKNOWN) this.mark(this.read, LEFT)
    this.read++
  }

  /**
   * Records the producer's decision about the half message at `offset`. A message to commit must have been stored before.
   * Returns the offsets that the op message must name: the first copy, the copy at `offset` and the newest copy. After a
   * crash, a copy that is not named would look undecided.
   */
  decided(identity: number, offset: number, decision: Decision | null = null): number[] {
    const names = new Set([offset, identity])
    const known = this.pending.get(identity)
    if (known !== undefined) names.add(known.offset)
    this.pending.delete(identity)
    for (const name of names) this.end(name)
    this.remember(identity, decision)
    return [...names].sort((a, b) => a - b)
  }

  /**
   * Records that a new copy of `half` is stored. With `forget`, the copy is not kept in memory, but read from the half
   * queue when `scanned` gets there.
   */
  renewed(half: Half, copy: Half, forget: boolean): void {
    this.mark(half.offset, LEFT)
    this.pending.delete(half.identity)
    if (!forget && !this.isEnded(half.identity, half.offset)) this.addPending(copy)
  }

  /** Forgets a half message that was moved to TRANS_CHECK_MAX_TIME_TOPIC or cannot be read. */
  forget(half: Half): void {
    this.mark(half.offset, LEFT)
    this.pending.delete(half.identity)
  }

  /** Returns up to `count` half messages that need an action, oldest copies first. Skips busy transactions. */
  due(policy: HalfPolicy, count: number, isBusy: (identity: number) => boolean): Due[] {
    const due: Due[] = []
    const isFull = this.isFull
    for (const half of this.pending.values()) {
      if (due.length >= count) break
      if (isBusy(half.identity)) continue
      const action = actionFor(half, policy, isFull)
      if (action !== 'wait') due.push({ half, action })
    }
    return due
  }

  /** Moves `progress` and `opProgress` forward, up to the first message that is undecided or not read. */
  advance(): void {
    for (;;) {
      const state = this.at(this.first)
      if (state === UNKNOWN || state === KEPT) break
      this.window[this.first & (this.window.length - 1)] = UNKNOWN
      this.first++
    }
    this.read = Math.max(this.read, this.first)
    let done = 0
    while (done < this.opNames.length && this.opNames[done]! < this.first) done++
    if (done === 0) return
    this.opNames.splice(0, done)
    this.opFirst += done
  }

  private get windowMax(): number {
    return this.limits.windowMax
  }

  private at(offset: number): number {
    if (offset < this.first || offset >= this.first + this.window.length) return UNKNOWN
    return this.window[offset & (this.window.length - 1)]!
  }

  private mark(offset: number, state: number): void {
    if (offset < this.first || offset >= this.first + this.windowMax) return
    while (offset >= this.first + this.window.length) this.grow()
    this.window[offset & (this.window.length - 1)] = state
  }

  private end(offset: number): void {
    const wasKept = this.at(offset) === KEPT
    this.mark(offset, ENDED)
    const known = this.pending.get(offset) ?? (wasKept ? this.pendingAt(offset) : undefined)
    if (known === undefined) return
    this.mark(known.offset, ENDED)
    this.pending.delete(known.identity)
  }

  /** Finds a half message by its newest copy: Apache's op messages name that copy only, not the identity. */
  private pendingAt(offset: number): Half | undefined {
    for (const half of this.pending.values()) if (half.offset === offset) return half
    return undefined
  }

  private addPending(half: Half): void {
    this.pending.delete(half.identity)
    this.pending.set(half.identity, half)
    this.mark(half.offset, KEPT)
  }

  private remember(identity: number, decision: Decision | null): void {
    this.ended.set(identity, decision ?? this.decisionOf(identity))
  }

  private grow(): void {
    const before = this.window
    const window = new Uint8Array(before.length * 2)
    for (let i = 0; i < before.length; i++) {
      const offset = this.first + i
      window[offset & (window.length - 1)] = before[offset & (before.length - 1)]!
    }
    this.window = window
  }

  private jump(to: number): void {
    if (to < this.first) {
      this.window.fill(UNKNOWN)
      this.pending.clear()
      this.read = to
    }
    const end = Math.min(to, this.first + this.window.length)
    for (let at = this.first; at < end; at++) this.window[at & (this.window.length - 1)] = UNKNOWN
    for (const half of this.pending.values())
      if (half.offset < to) this.pending.delete(half.identity)
    this.first = to
    this.read = Math.max(to, this.read)
  }
}

/** The offsets that a queue holds: [min, max). */
export interface QueueRange {
  readonly min: number
  readonly max: number
}

export interface Due {
  readonly half: Half
  readonly action: HalfAction
}

function clamp(offset: number, { min, max }: QueueRange): number {
  return Math.max(min, Math.min(offset, max))
}
