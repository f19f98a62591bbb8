import type { Clock } from '@apogee/env'

/** The file that stores the age of each log file, keyed by its first offset. The path is relative to the store's root. */
export const AGES_FILE = 'config/fileAges.json'

/**
 * Returns the first offset of the oldest log file that `saved`, the content of AGES_FILE, lists; null if it lists none.
 * Throws the errors of JSON.parse.
 */
export function oldestFileIn(saved: string): number | null {
  const starts = Object.keys(JSON.parse(saved) as object).map(Number)
  const oldest = starts.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY)
  return Number.isSafeInteger(oldest) && oldest >= 0 ? oldest : null
}

export interface FileAge {
  start: number
  /** Time since the last write to the file, ms, as far as it is certain. */
  ageMs: number
}

/** The facts about the files of the log that FileAges needs. */
interface AgedFiles {
  /** First offsets of all files, ascending. The last file is the one being written. */
  fileStarts(): readonly number[]
  /** Wall time of the last change of the file, ms. */
  modifiedMs(start: number): number
}

/**
 * Determines how old the log files are, counting only time during which the store was open.
 *
 * Wall clocks get corrected, by a minute or by a year, and a file that looks old because of a wrong clock would be
 * deleted with messages that no one has read. So a file's modification time is used only to tell when, since the last
 * look, the next file was started. The ages are saved over restarts. The time while the store was closed does not count,
 * since it looks the same as a wrong clock.
 */
export class FileAges {
  private readonly clock: Clock
  private readonly files: AgedFiles
  /** Monotonic time at which each file was last written; negative when that was before this process started. */
  private readonly writtenMs = new Map<number, number>()
  private measuredMs: number

  constructor(clock: Clock, files: AgedFiles) {
    this.clock = clock
    this.files = files
    this.measuredMs = clock.monotonicMs()
  }

  /**
   * Starts with the ages in `saved`, the text that `encode` returned before the last stop. If it is `null`, the
   * modification times of the files are used. Throws the errors of JSON.parse.
   */
  start(saved: string | null): void {
    const starts = this.files.fileStarts()
    const newest = starts.at(-1)
    if (newest === undefined) return
    this.measuredMs = this.clock.monotonicMs()
    const ages = saved === null ? null : (JSON.parse(saved) as Record<string, unknown>)
    const end = this.files.modifiedMs(newest)
    // A file was last written before the next one, even if a clock that was ahead has recorded a later time.
    let latest = end
    for (const start of starts.slice(0, -1).reverse()) {
      latest = Math.min(latest, this.files.modifiedMs(start))
      const age = ages === null ? end - latest : Number(ages[start] ?? 0)
      this.writtenMs.set(start, this.measuredMs - (Number.isFinite(age) ? age : 0))
    }
  }

  /** Returns the ages of all files but the newest, oldest first. Must be called every few minutes. */
  measure(): FileAge[] {
    const now = this.clock.monotonicMs()
    const starts = this.files.fileStarts().slice(0, -1)
    for (const start of this.writtenMs.keys())
      if (start < (starts[0] ?? 0)) this.writtenMs.delete(start)
    const aged = starts.map((start) => ({ start, ageMs: now - this.lastWritten(start, now) }))
    this.measuredMs = now
    return aged
  }

  /**
   * Like `look`, but also trusts the wall clock and the files' modification times. For operators who request a deletion:
   * they can judge whether the clock is right.
   */
  claimed(): FileAge[] {
    const wallMs = this.clock.wallMs()
    return this.measure().map(({ ageMs, start }) => ({
      start,
      ageMs: Math.max(ageMs, wallMs - this.files.modifiedMs(start)),
    }))
  }

  encode(): string {
    const ages = this.measure().map(({ ageMs, start }) => [start, Math.round(ageMs)])
    return JSON.stringify(Object.fromEntries(ages))
  }

  private lastWritten(start: number, now: number): number {
    const known = this.writtenMs.get(start)
    if (known !== undefined) return known
    const claimed = this.clock.wallMs() - this.files.modifiedMs(start)
    const written = now - Math.max(0, Math.min(claimed, now - this.measuredMs))
    this.writtenMs.set(start, written)
    return written
  }
}
