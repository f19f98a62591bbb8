import { ApogeeError, type Logger } from '@apogee/base'
import { type Clock, type DiskError, runInSlices, type Timer } from '@apogee/env'
import type { ConfigFile, ConfigText } from '@apogee/store'
import type { PersistedTable } from './tables.ts'

type Saved = (error: DiskError | null) => void
type File = Pick<ConfigFile, 'load' | 'save' | 'saveWithCopy'>

/**
 * Calls `done` when the current state of a table may be written to disk, which is when the messages to which it refers are
 * durable. `isReady` is false when that will never be, because the log has failed.
 */
export type Ready = (done: (isReady: boolean) => void) => void

/** Pause after a failed save. */
const RETRY_MS = 5000
/** After a large file, the next save waits for a multiple of the time that this one took. Less if a caller waits for it. */
const REST = { factor: 4, maxMs: 5000, fromBytes: 128 * 1024 }
const REST_IF_AWAITED = { factor: 1, maxMs: 1000, fromBytes: 1024 * 1024 }

/**
 * Keeps a table's file up to date. A change is written after `delayMs` (0: in the next turn of the event loop), together
 * with all changes made until then. Changes during a save lead to one more save. A table that does not change needs no
 * timer. `flush` writes what is missing.
 *
 * A large table is encoded in slices. The file then has every change from before the save began, and each of its rows as it
 * was at some moment of the save.
 */
export class TableFile {
  /** Writes the text to a second file once the first has it. A failure counts as a failed save. */
  saveCopy: (text: ConfigText, done: Saved) => void = (_text, done) => done(null)
  private readonly table: PersistedTable
  private readonly file: File
  private readonly delayMs: () => number
  private readonly clock: Clock
  private readonly log: Logger
  private readonly ready: Ready
  private dirty = false
  /** Whether the .bak file must be replaced too. See `PersistedTable.takeRewind`. */
  private isBackupAhead = false
  private saving = false
  /** Whether `flush` waits for the next save, which then begins without a rest. */
  private isFlushing = false
  private timer: Timer | null = null
  /** Callbacks that wait for the save under way. */
  private current: Saved[] = []
  /** Callbacks that wait for the next save. */
  private waiting: Saved[] = []
  private startedMs = 0
  /** The end, the duration and the size of the last save. */
  private last = { endedMs: 0, tookMs: 0, bytes: 0 }

  constructor(
    table: PersistedTable,
    file: File,
    delayMs: () => number,
    deps: { clock: Clock; log: Logger; ready?: Ready },
  ) {
    this.table = table
    this.file = file
    this.delayMs = delayMs
    this.clock = deps.clock
    this.log = deps.log
    this.ready = deps.ready ?? atOnce
  }

  get name(): string {
    return this.table.name
  }

  /** Throws what ConfigFile.load throws. A missing file leaves the table as it is. */
  load(): void {
    this.file.load((text) => this.table.decode(text))
  }

  /** Must be called after each change of the table. */
  readonly changed = (): void => {
    this.dirty = true
    if (this.timer === null && !this.saving) this.schedule(this.delayMs())
  }

  /** Writes all unsaved changes. Resolves when they are on disk, or with the error of the attempt, which is also logged. */
  flush(): Promise<DiskError | null> {
    return new Promise((resolve) => {
      this.wait(resolve)
      this.isFlushing = this.waiting.length > 0
      if (!this.saving) this.saveNow()
    })
  }

  /**
   * Resolves when all changes so far are on disk, or with the error of the attempt, which is repeated later. Does not wait
   * for `delayMs`: the save begins in the next turn of the event loop, or after the rest that follows a large file.
   */
  saveSoon(): Promise<DiskError | null> {
    if (!this.dirty && !this.saving) return Promise.resolve(null)
    return new Promise((resolve) => {
      this.wait(resolve)
      if (!this.saving) this.schedule(0)
    })
  }

  private wait(saved: Saved): void {
    const isInFlight = this.saving && !this.dirty
    if (isInFlight) this.current.push(saved)
    else this.waiting.push(saved)
  }

  private schedule(delayMs: number): void {
    this.timer?.cancel()
    this.timer = this.clock.after(Math.max(delayMs, this.restMs()), () => {
      this.timer = null
      if (!this.saving) this.saveNow()
    })
  }

  private restMs(): number {
    const { factor, fromBytes, maxMs } = this.waiting.length > 0 ? REST_IF_AWAITED : REST
    const { bytes, endedMs, tookMs } = this.last
    if (bytes < fromBytes || this.isFlushing) return 0
    return Math.max(0, endedMs + Math.min(tookMs * factor, maxMs) - this.clock.monotonicMs())
  }

  private saveNow(): void {
    this.isFlushing = false
    this.timer?.cancel()
    this.timer = null
    this.current.push(...this.waiting)
    this.waiting = []
    if (!this.dirty) {
      this.release(null)
      return
    }
    this.saving = true
    this.dirty = false
    if (this.table.takeRewind?.() === true) this.isBackupAhead = true
    this.startedMs = this.clock.monotonicMs()
    const steps = this.table.encodeInSteps?.()
    if (steps === undefined) this.write(this.table.encode())
    else runInSlices(this.clock, steps, (text) => this.write(text))
  }

  /**
   * Writes the text when the log is ready for it. New messages during that wait do no harm: the text does not refer to
   * them.
   */
  private write(text: ConfigText): void {
    const done: Saved = (error) => this.written(text, error)
    const saved: Saved = (error) => {
      if (error !== null) return done(error)
      this.isBackupAhead = false
      this.saveCopy(text, done)
    }
    this.ready((isReady) => {
      if (isReady && this.isBackupAhead) this.file.saveWithCopy(text, saved)
      else if (isReady) this.file.save(text, saved)
      else {
        const reason =
          'the commit log could not be synced or committed up to the state of this table'
        this.written(text, new ApogeeError('LOG_NOT_DURABLE', reason))
      }
    })
  }

  private written(text: ConfigText, error: DiskError | null): void {
    const endedMs = this.clock.monotonicMs()
    const bytes =
      typeof text === 'string' ? text.length : text.reduce((sum, { length }) => sum + length, 0)
    this.last = { endedMs, tookMs: endedMs - this.startedMs, bytes }
    this.ended(error)
  }

  private ended(error: DiskError | null): void {
    this.saving = false
    if (error !== null) {
      this.dirty = true
      this.log.error(
        { event: 'table_save_failed', table: this.table.name, err: error },
        'A table could not be saved to config/; the broker retries in 5 s',
      )
      // Report the error also to those who wait for the next save. It would start at once, and fail as well.
      this.current.push(...this.waiting)
      this.waiting = []
      this.schedule(RETRY_MS)
      this.release(error)
      return
    }
    this.release(null)
    if (this.waiting.length > 0 && this.restMs() === 0) this.saveNow()
    else if (this.waiting.length > 0) this.schedule(0)
    else if (this.dirty) this.schedule(this.delayMs())
  }

  private release(error: DiskError | null): void {
    const current = this.current
    this.current = []
    for (const saved of current) saved(error)
  }
}

function atOnce(done: (isReady: boolean) => void): void {
  done(true)
}
