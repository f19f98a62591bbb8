import { TIMER_DELAYS, TIMER_RECALLS, timerFlags, timerOutMs } from '@apogee/store'
import { dueOfOut } from '../timer-time.ts'

/** How many statements are kept. When there are more, the oldest is dropped, and some messages may come twice. */
const STATEMENTS_MAX = 16
/** How many changes of the clock are kept. When there are more, the two oldest become one. */
const CLOCK_SETS_MAX = 32

/** All messages of the timer queue below `queueOffset` that were due at `dueMs` or before are delivered. */
export interface Delivered {
  readonly dueMs: number
  readonly queueOffset: number
}

/** The wall clock was set by `byMs`, when the queue ended at `queueOffset`. */
interface ClockSet {
  readonly queueOffset: number
  readonly byMs: number
}

/**
 * The progress of timer messages, which is small because they are delivered in the order of their time.
 *
 * Usually one statement says everything. When the clock is set back, the next statement has an earlier time, and both hold
 * until the clock has caught up. A statement that was once true stays true, so statements from a file, from a master and
 * from Apache's broker can simply be put together.
 *
 *   time   ▲ first  ├──────┐            delivered: below the stairs
 *          │ second │      ├──────┐
 *          └────────┴──────┴──────┴──▶ queue offset
 *
 * The time of a message was computed from the clock by which it was stored. If that clock was set since, the end of a delay
 * has moved: `dueOf` knows by how much.
 */
export class TimerProgress {
  /** Every message below this queue offset is delivered. */
  from = 0
  /** In the order of their queue offsets; their times go down. */
  private statements: Delivered[] = []
  private clockSets: ClockSet[] = []

  get delivered(): readonly Delivered[] {
    return this.statements
  }

  /**
   * The progress as a text, for files and other brokers:
   * `{"from":17,"delivered":[{"dueMs":1700000000000,"queueOffset":20}],"clockSets":[{"queueOffset":18,"byMs":-60000}]}`.
   */
  get text(): string {
    const { clockSets, from, statements: delivered } = this
    return JSON.stringify({ from, delivered, clockSets })
  }

  /** Takes over a progress in the form of `text`. Ignores what is no number; throws the error of JSON.parse. */
  load(text: string): void {
    const { clockSets, delivered, from } = JSON.parse(text) as Record<string, unknown>
    this.from = Number.isSafeInteger(from) ? (from as number) : 0
    this.clockSets = []
    this.statements = []
    for (const { byMs, queueOffset } of listOf<ClockSet>(clockSets)) {
      const isWhole = Number.isSafeInteger(byMs) && Number.isSafeInteger(queueOffset)
      if (isWhole) this.clockSets.push({ queueOffset, byMs })
    }
    for (const { dueMs, queueOffset } of listOf<Delivered>(delivered)) {
      const isWhole = Number.isSafeInteger(dueMs) && Number.isSafeInteger(queueOffset)
      if (isWhole) this.add({ dueMs, queueOffset })
    }
  }

  /** Returns when the message of this queue offset is due by the clock of today. `code`: see timer-code.ts of the store. */
  dueOf(queueOffset: number, code: number): number {
    let dueMs = dueOfOut(timerOutMs(code))
    for (const one of this.clockSets) {
      if (queueOffset < one.queueOffset) dueMs += movedBy(one.byMs, timerFlags(code))
    }
    return dueMs
  }

  /** Whether the message of this queue offset and time is delivered. */
  covers(queueOffset: number, dueMs: number): boolean {
    if (queueOffset < this.from) return true
    for (const one of this.statements) {
      if (queueOffset < one.queueOffset && dueMs <= one.dueMs) return true
    }
    return false
  }

  /** Adds what is known to be delivered. */
  add({ dueMs, queueOffset }: Delivered): void {
    if (this.covers(queueOffset - 1, dueMs)) return
    const others = this.statements.filter(
      (one) => one.queueOffset > queueOffset || one.dueMs > dueMs,
    )
    others.push({ dueMs, queueOffset })
    others.sort((a, b) => a.queueOffset - b.queueOffset)
    this.statements = others.slice(-STATEMENTS_MAX)
  }

  /** Tells that every message below this queue offset is delivered. */
  moveTo(from: number): void {
    if (from <= this.from) return
    this.from = from
    this.statements = this.statements.filter(({ queueOffset }) => queueOffset > from)
    this.clockSets = this.clockSets.filter(({ queueOffset }) => queueOffset > from)
  }

  /** Notes that the wall clock was set by `byMs`. The messages below `queueOffset` were stored before. */
  clockSet(byMs: number, queueOffset: number): void {
    this.clockSets.push({ queueOffset, byMs })
    if (this.clockSets.length > CLOCK_SETS_MAX) {
      const [first, second] = this.clockSets.splice(0, 2)
      this.clockSets.unshift({ ...second!, byMs: first!.byMs + second!.byMs })
    }
    // The clock was set back, so waiting delays get earlier times. The times of the statements move back as well.
    // Otherwise these messages would count as delivered.
    if (byMs >= 0) return
    const earlier = this.statements.map((one) => ({ ...one, dueMs: one.dueMs + byMs }))
    this.statements = []
    for (const one of earlier) this.add(one)
  }

  /**
   * Returns how long after `nowMs` the message of this queue offset was stored, by the clock of today. A number above 0
   * means that another clock has stored it, or that nobody knows how the clock was set since.
   */
  aheadMs(queueOffset: number, storedMs: number, nowMs: number): number {
    let aheadMs = storedMs - nowMs
    for (const one of this.clockSets) if (queueOffset < one.queueOffset) aheadMs += one.byMs
    return aheadMs
  }

  /** Corrects the last `count` calls of `clockSet`: all messages below this queue offset are older than these changes. */
  clockWasSetAt(queueOffset: number, count = 1): void {
    const last = this.clockSets.splice(-count)
    this.clockSets.push(...last.map((one) => ({ ...one, queueOffset })))
  }

  /**
   * Makes the progress fit a queue that ends at `maxOffset`. After a power cut the queue can end earlier than before, and
   * other messages will get the offsets behind that end.
   */
  truncateTo(maxOffset: number): void {
    const cut = <T extends { queueOffset: number }>(one: T): T => {
      return { ...one, queueOffset: Math.min(one.queueOffset, maxOffset) }
    }
    this.from = Math.min(this.from, maxOffset)
    this.clockSets = this.clockSets.map(cut)
    const delivered = this.statements.map(cut)
    this.statements = []
    for (const one of delivered) this.add(one)
  }
}

/**
 * Returns by how much the time of a message moves when the clock is set by `byMs`. `flags`: see timer-code.ts of the
 * store.
 */
export function movedBy(byMs: number, flags: number): number {
  // A recall does not say whether its message waits for a delay or for a fixed time. It must not leave the table before
  // its message, so its own time never moves back.
  if ((flags & TIMER_RECALLS) !== 0) return Math.max(0, byMs)
  return (flags & TIMER_DELAYS) === 0 ? 0 : byMs
}

function listOf<T extends object>(value: unknown): T[] {
  return Array.isArray(value) ? value.filter((one) => typeof one === 'object' && one !== null) : []
}
