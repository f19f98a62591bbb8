import {
  type Clock,
  coversPages,
  type DiskError,
  DiskFailure,
  type DiskFile,
  type FileRange,
  sharesPage,
  type Timer,
} from '@apogee/env'

/** Ticks are counted instead of time, so that a pause of the process makes no read look hung. */
const TICK_MS = 1000
const HUNG_TICKS = 4
/** Hung reads beyond this number keep their slot in the lane, which bounds the reads on a disk that hangs everywhere. */
const HUNG_MAX = 128

/** The error of a hung read. It does not indicate damage, so nothing is repaired or skipped because of it. */
export const READ_HANGS: DiskError = Object.assign(new DiskFailure('EAGAIN', 'read', ''), {
  message: 'EAGAIN: a disk read hangs; `apogee doctor` names its file',
})

export interface WatchedRead extends FileRange {
  ticks: number
  readonly onHung: () => void
}

/** Finds the reads of a store that have not returned for 3 to 4 s, as while a disk retries a weak sector. */
export class HungReads {
  /** Called when a read is found to hang, and again when it has returned. */
  onChange: (range: FileRange, isHung: boolean) => void = () => {}
  /** A starting store has no clients to serve, so it waits for its synchronous reads. */
  isServing = false
  private readonly clock: Clock
  private readonly running = new Set<WatchedRead>()
  private readonly hung = new Set<WatchedRead>()
  private readonly paused: (() => void)[] = []
  private timer: Timer | null = null

  constructor(clock: Clock) {
    this.clock = clock
  }

  get size(): number {
    return this.hung.size
  }

  /** Returns the ranges of the hung reads, each once. The shortest come first, because they locate the fault best. */
  ranges(): FileRange[] {
    const ranges = [...this.hung].map(({ length, path, position }) => ({ path, position, length }))
    const byPlace = new Map(ranges.map((range) => [JSON.stringify(range), range]))
    return [...byPlace.values()].sort((a, b) => a.length - b.length)
  }

  /** Whether the range covers all pages of a hung read, so that reading it would hang too. */
  wouldHang(range: FileRange): boolean {
    for (const one of this.hung) if (coversPages(range, one)) return true
    return false
  }

  /** Whether the range shares a page with a hung read. */
  mayHang(range: FileRange): boolean {
    for (const one of this.hung) if (sharesPage(range, one)) return true
    return false
  }

  /** Like DiskFile.readNow, but throws READ_HANGS instead of blocking the event loop for long. */
  readNow(file: DiskFile, into: Uint8Array, length: number, position: number): number {
    if (!this.isServing) return file.readNow(into, 0, length, position)
    const read = { path: file.path, position, length, ticks: 0, onHung: () => {} }
    if (this.wouldHang(read)) throw READ_HANGS
    try {
      return file.readNow(into, 0, length, position, () => this.ended(read))
    } catch (error) {
      if ((error as DiskError).code !== 'EINPROGRESS') throw error
      this.hung.add(read)
      this.onChange(read, true)
      throw READ_HANGS
    }
  }

  /** Runs a task that cannot be repeated later. Its synchronous reads block the event loop for as long as they hang. */
  waitFor<T>(task: () => T): T {
    const { isServing } = this
    this.isServing = false
    try {
      return task()
    } finally {
      this.isServing = isServing
    }
  }

  /** Runs `task` within a second. The delay slows down clients that retry a hung read. */
  pause(task: () => void): void {
    this.paused.push(task)
    this.timer ??= this.clock.after(TICK_MS, this.tick)
  }

  /** @internal */
  started(read: WatchedRead): void {
    this.running.add(read)
    this.timer ??= this.clock.after(TICK_MS, this.tick)
  }

  /** @internal */
  ended(read: WatchedRead): void {
    this.running.delete(read)
    if (this.hung.delete(read)) this.onChange(read, false)
    if (this.running.size > 0 || this.paused.length > 0) return
    this.timer?.cancel()
    this.timer = null
  }

  private readonly tick = (): void => {
    const paused = this.paused.splice(0)
    const found: WatchedRead[] = []
    for (const read of this.running) {
      if (++read.ticks < HUNG_TICKS || this.hung.size >= HUNG_MAX) continue
      this.running.delete(read)
      this.hung.add(read)
      found.push(read)
    }
    this.timer = this.running.size > 0 ? this.clock.after(TICK_MS, this.tick) : null
    for (const read of found) {
      this.onChange(read, true)
      read.onHung()
    }
    for (const task of paused) task()
  }
}
