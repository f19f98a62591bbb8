import { sortSteps } from '@apogee/base'
import { type Clock, inSlices, TimeSlices } from '@apogee/env'

export interface Candidates<T> {
  /** Most entries that get series. */
  readonly max: number
  /** Walks a live table. Null is skipped. */
  readonly all: () => Iterable<T | null>
  /** An entry that is deleted and created again during a walk comes twice, and a scrape must not repeat a series. */
  readonly keyOf: (entry: T) => string
  /** Higher ranks are kept. Null for an entry that has no series. */
  readonly rankOf: (entry: T) => number | null
}

interface Ranked<T> {
  readonly entry: T
  readonly rank: number
}

/** A rank can take a look at each queue of a topic. */
const RANK_STEPS = 8

/** Limits the entries of a table that get series in a scrape. */
export class Shortlist<T> {
  /** The entries with series that the last `choose` has dropped. */
  leftOut = 0
  private readonly candidates: Candidates<T>
  /** Null while the whole table fits. */
  private chosen: readonly Ranked<T>[] | null = null

  constructor(candidates: Candidates<T>) {
    this.candidates = candidates
  }

  /** Yields the entries of the last `choose`, highest rank first, or else the beginning of the live table. */
  *entries(): Generator<T> {
    const { all, keyOf, max } = this.candidates
    const seen = new Set<string>()
    for (const entry of this.chosen?.map((one) => one.entry) ?? all()) {
      if (entry === null) continue
      if (seen.size === max) return
      const before = seen.size
      if (seen.add(keyOf(entry)).size > before) yield entry
    }
  }

  async choose(clock: Clock): Promise<void> {
    const { all, max, rankOf } = this.candidates
    const slices = new TimeSlices(clock)
    if (await this.fits(slices)) {
      this.chosen = null
      this.leftOut = 0
      return
    }
    let ranked: Ranked<T>[] = []
    let count = 0
    let floor = Number.NEGATIVE_INFINITY
    for (const entry of all()) {
      if (slices.isOver(RANK_STEPS)) await slices.next()
      const rank = entry === null ? null : rankOf(entry)
      if (entry === null || rank === null) continue
      count++
      if (rank <= floor || ranked.push({ entry, rank }) < 2 * max) continue
      ranked = await highest(clock, ranked, max)
      floor = ranked.at(-1)!.rank
    }
    this.chosen = await highest(clock, ranked, max)
    this.leftOut = count - this.chosen.length
  }

  private async fits(slices: TimeSlices): Promise<boolean> {
    let size = 0
    for (const _ of this.candidates.all()) {
      if (++size > this.candidates.max) return false
      if (slices.isOver()) await slices.next()
    }
    return true
  }
}

/** The sort is stable, so entries of equal rank keep their series from one scrape to the next. */
async function highest<T>(clock: Clock, ranked: Ranked<T>[], max: number): Promise<Ranked<T>[]> {
  const sorted = await inSlices(
    clock,
    sortSteps(ranked, (a, b) => b.rank - a.rank),
  )
  return sorted.slice(0, max)
}
