import { assert } from '@apogee/base'

/** The offset at which the bytes of a term begin: those that the leader of this term has written. */
export interface TermStart {
  readonly term: number
  readonly from: number
}

/**
 * Tells which term each part of the log belongs to. The log is a run of bytes, and a position in it is an offset. If two
 * logs have bytes of the same term at the same offset, they are the same there, and everywhere below.
 *
 *     offset   0          300        700      end
 *     term     │ 1 ─────── │ 2 ────── │ 5 ──── │
 *
 * Terms in which nothing was written (3 and 4 above) are not in the table.
 */
export class TermTable {
  private starts: TermStart[]

  constructor(starts: readonly TermStart[] = []) {
    this.starts = [...starts]
  }

  /** The term of the last bytes of the log; 0 for an empty log. */
  get lastTerm(): number {
    return this.starts.at(-1)?.term ?? 0
  }

  /** Returns a copy of the table, to be stored. */
  entries(): readonly TermStart[] {
    return [...this.starts]
  }

  /** The term of the bytes that end at `offset`; 0 at the beginning of the log. */
  termBefore(offset: number): number {
    return this.starts.findLast(({ from }) => from < offset)?.term ?? 0
  }

  /** The term of the bytes that begin at `offset`. */
  termAt(offset: number): number {
    return this.termBefore(offset + 1)
  }

  /**
   * Returns the offset at which the bytes of `term` end, in a log that ends at `end`. A term without bytes ends where
   * they would be.
   */
  endOf(term: number, end: number): number {
    return this.starts.find((start) => start.term > term)?.from ?? end
  }

  /** The largest term of the log that is not above `term`; 0 when there is none. */
  atMost(term: number): number {
    return this.starts.findLast((start) => start.term <= term)?.term ?? 0
  }

  /** Takes note that bytes of `term` are appended from `from` on. */
  begin(term: number, from: number): void {
    if (term === this.lastTerm) return
    assert(term > this.lastTerm, 'a term below the last one', term, this.lastTerm)
    this.starts.push({ term, from })
  }

  /** Forgets what begins at `to` or behind it: the log was cut there. */
  truncate(to: number): void {
    this.starts = this.starts.filter(({ from }) => from < to)
  }

  /**
   * Forgets terms that end below `minOffset`, where the log begins after a deletion. The term of the byte before
   * `minOffset` stays, since logs are compared by it.
   */
  compact(minOffset: number): void {
    const first = this.starts.findLastIndex(({ from }) => from < minOffset)
    if (first > 0) this.starts = this.starts.slice(first)
  }

  /** Begins an empty log at `offset`, behind bytes of `term` that this log does not have. */
  restart(term: number, offset: number): void {
    this.starts = term === 0 ? [] : [{ term, from: offset - 1 }]
  }
}
