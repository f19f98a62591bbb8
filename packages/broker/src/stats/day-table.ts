import type { Steps } from '@apogee/base'

const SAMPLES_KEPT = 24 * 60
/** Each series takes 5.6 KiB. */
export const SERIES_MAX = 150

/** A day of samples of one figure: its total, and its values for the names with the highest peaks. NaN means unknown. */
export class DayTable {
  private readonly minutes = new Int32Array(SAMPLES_KEPT)
  private readonly totals = new Float32Array(SAMPLES_KEPT).fill(NaN)
  private readonly series = new Map<string, Float32Array>()
  /** The series of all other names: 0, or unknown where a value was left out. */
  private readonly others = new Float32Array(SAMPLES_KEPT);

  /** Stores a sample. A name without an entry has the value 0. */
  *add(minute: number, total: number, values: ReadonlyMap<string, number>): Steps {
    const { others, series } = this
    const at = minute % SAMPLES_KEPT
    this.minutes[at] = minute
    this.totals[at] = total
    others[at] = 0
    for (const [name, ring] of series) ring[at] = values.get(name) ?? 0
    const ranked = Array.from(series, ([name, ring]) => ({ name, ring, peak: peakOf(ring) }))
    ranked.sort((a, b) => b.peak - a.peak)
    for (const [name, value] of values) {
      yield
      if (series.has(name)) continue
      // The factor keeps names with similar values from replacing each other.
      if (series.size === SERIES_MAX && value > 2 * (ranked.at(-1)?.peak ?? Infinity)) {
        const lowest = ranked.pop()!
        series.delete(lowest.name)
        for (let i = 0; i < SAMPLES_KEPT; i++) if (lowest.ring[i] !== 0) others[i] = NaN
      }
      if (series.size < SERIES_MAX) series.set(name, others.with(at, value))
      else others[at] = NaN
    }
  }

  /** Returns the day that ends with `lastMinute`, for a name or else in total. */
  read(lastMinute: number, name: string | null): (number | null)[] {
    const ring = name === null ? this.totals : (this.series.get(name) ?? this.others)
    return Array.from(ring, (_, index) => {
      const minute = lastMinute - SAMPLES_KEPT + 1 + index
      const at = minute % SAMPLES_KEPT
      return this.minutes[at] === minute && !Number.isNaN(ring[at]) ? ring[at]! : null
    })
  }

  isLeftOut(name: string | null): boolean {
    return name !== null && (this.series.get(name) ?? this.others).includes(NaN)
  }
}

function peakOf(ring: Float32Array): number {
  return ring.reduce((a, b) => Math.max(a, b || 0), 0)
}
