import type { Clock, Disk } from '@apogee/env'
import type { ConsumeQueues } from '../consume-queue/consume-queues.ts'
import { unitsWithin } from '../consume-queue/units-within.ts'
import type { MessageStoreOptions } from '../options.ts'
import type { FileAges } from './file-ages.ts'
import { type FileExpiry, type ForecastState, forecastExpiry } from './forecast.ts'

/** Questions within this time share one measurement of the disk and of the ages. */
const STATE_MS = 100

/** The part of the log that one pass of retention has deleted: [from, to). */
export interface DeletedRange {
  readonly from: number
  readonly to: number
}

interface RetentionWatchDeps {
  options: MessageStoreOptions
  disk: Disk
  clock: Clock
  commitLog: { readonly appended: number }
  files: { readonly folder: string; readonly fileSize: number; readonly minOffset: number }
  queues: ConsumeQueues
}

/** Tells when retention will delete a record, and which messages it has deleted. */
export class RetentionWatch {
  /**
   * Called after each deletion. Until `done` is called, the queues keep their files for `countDeleted`, and retention
   * deletes nothing more.
   */
  onDeleted: (range: DeletedRange, done: () => void) => void = (_range, done) => done()
  /** Called after each retention pass with the start of the log. No file below it can reappear after a crash. */
  readonly passListeners: ((logStart: number) => void)[] = []
  /** Set when the store begins to close. */
  isStopped = false
  private readonly deps: RetentionWatchDeps
  private readonly ages: FileAges
  private measured: { state: ForecastState; atMs: number } | null = null

  constructor(deps: RetentionWatchDeps, ages: FileAges) {
    this.deps = deps
    this.ages = ages
  }

  /** Whether the log has a file besides the newest one, which retention never deletes. */
  get hasOldFiles(): boolean {
    const { commitLog, files } = this.deps
    return commitLog.appended > files.minOffset + files.fileSize
  }

  /**
   * Predicts the deletion of the record at `physicalOffset`. Returns null for the newest file, and when no deletion is in
   * sight. Throws a DiskError.
   */
  expiryOf(physicalOffset: number): FileExpiry | null {
    if (!this.hasOldFiles) return null
    const state = this.state()
    const index = Math.floor((physicalOffset - (state.files[0]?.start ?? 0)) / state.fileSize)
    if (index < 0 || index >= state.files.length) return null
    return forecastExpiry(this.deps.options.retention, state, index)
  }

  /** Counts the messages of a queue from `queueOffset` on that a deletion has taken. Throws a DiskError. */
  countDeleted(topic: string, queueId: number, queueOffset: number, range: DeletedRange): number {
    const queue = this.deps.queues.find(topic, queueId)
    return queue === null ? 0 : unitsWithin(queue, queueOffset, range.from, range.to)
  }

  private state(): ForecastState {
    const { clock, commitLog, disk, files, options } = this.deps
    const atMs = clock.monotonicMs()
    const { measured } = this
    const isFresh = measured !== null && atMs < measured.atMs + STATE_MS
    if (isFresh && measured.state.files[0]?.start === files.minOffset) return measured.state
    const state = {
      wallMs: clock.wallMs(),
      hourOf: options.hourOf,
      files: this.ages.measure(),
      fileSize: files.fileSize,
      logEnd: commitLog.appended,
      space: disk.space(files.folder),
    }
    this.measured = { state, atMs }
    return state
  }
}
