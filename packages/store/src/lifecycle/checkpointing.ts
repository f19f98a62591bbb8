import { asPromise, type Done } from '@apogee/env'
import type { ApogeeCheckpointValues, LogRange } from '../checkpoint/apogee-checkpoint.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { IndexCatchUp } from '../dispatch/index-catch-up.ts'
import type { TailDispatcher } from '../dispatch/tail-dispatcher.ts'
import type { SkippedRanges } from '../recovery/skipped-ranges.ts'
import type { StoredParts } from './store-parts.ts'

/**
 * Syncs the derived data, then writes the two checkpoints. In this order a checkpoint never claims more than is on disk.
 */
export class Checkpointing {
  private readonly stored: StoredParts
  private readonly log: CommitLog
  private readonly tailDispatcher: TailDispatcher
  private readonly catchUp: IndexCatchUp
  private readonly skippedRanges: SkippedRanges
  /** Parts of the log that the queues on disk lack, as far as is certain. */
  private missing: readonly LogRange[]
  /** Values of the last checkpoint that was saved. */
  private saved: ApogeeCheckpointValues | null = null
  /** The checkpoint that is being written, if any. */
  private running: Promise<boolean> | null = null
  /** The start of the log that both slots of apogee.checkpoint are known to have. */
  private savedStart = -1

  constructor(
    stored: StoredParts,
    log: CommitLog,
    tailDispatcher: TailDispatcher,
    catchUp: IndexCatchUp,
    skippedRanges: SkippedRanges,
  ) {
    this.stored = stored
    this.log = log
    this.tailDispatcher = tailDispatcher
    this.catchUp = catchUp
    this.skippedRanges = skippedRanges
    this.missing = skippedRanges.missing
  }

  /** Writes a checkpoint if anything has moved since the last one, and calls `done` in any case. */
  run(done: () => void): void {
    void this.enqueue(async () => {
      await this.runOnce()
      await asPromise((finished) => this.stored.checked.save(finished))
    }).then(done)
  }

  /** Saves the current values without syncing the derived data first. Resolves to whether that has succeeded. */
  saveSoon(): Promise<boolean> {
    return this.enqueue(async () => {
      // Both slots, because a start uses the older one if the newer one is damaged.
      await this.save(null)
      await this.save(null)
    })
  }

  /** See MaintenanceDeps. */
  readonly saveLogStart = (done: () => void): void => {
    const start = this.logStart()
    if (start === this.savedStart) return done()
    void this.saveSoon().then((isSaved) => {
      if (isSaved) this.savedStart = start
      done()
    })
  }

  private enqueue(task: () => Promise<void>): Promise<boolean> {
    const running: Promise<boolean> = (this.running === null ? task() : this.running.then(task))
      .then(() => true)
      .catch((error: unknown) => {
        this.logFailure(error)
        return false
      })
      .finally(() => {
        if (this.running === running) this.running = null
      })
    this.running = running
    return running
  }

  /** Resolves when the checkpoint that is being written is complete. */
  async whenWritten(): Promise<void> {
    await this.running
  }

  /** Writes both checkpoints. `logEnd` is the end of a closed log, or `null` while the log still grows. */
  async save(logEnd: number | null): Promise<void> {
    const { log, tailDispatcher } = this
    const { checkpoint, index, sidecar, sumsFile } = this.stored
    if (logEnd !== null) this.missing = this.skippedRanges.missing
    const values: ApogeeCheckpointValues = {
      dispatchedThrough: this.dispatchedThrough(),
      flushedThrough: logEnd === null ? this.flushedThrough() : log.flushed,
      indexedThrough: index.syncedThrough,
      logEnd,
      missing: this.missing,
      ...(sumsFile.sequence > 0 ? { queueSums: sumsFile.sequence } : {}),
      files: { start: this.logStart(), size: this.stored.files.fileSize },
    }
    if (logEnd !== null) {
      checkpoint.physicMsgTimestamp = tailDispatcher.lastStoreTimestamp
      checkpoint.logicsMsgTimestamp = tailDispatcher.lastStoreTimestamp
    }
    checkpoint.indexMsgTimestamp = index.syncedTimestamp
    await asPromise((finished) => sidecar.save(values, checkpoint, finished))
    await asPromise((finished) => checkpoint.save(finished))
    this.saved = values
  }

  /** Runs a flush of all queues, and saves their checksums if it was complete. Resolves to whether it was. */
  async saveQueues(flush: (done: Done) => void): Promise<boolean> {
    const { queues, sumsFile } = this.stored
    await sumsFile.capture(() => queues.dispatchedThrough)
    const { wholeFlushes } = queues
    await asPromise(flush)
    if (queues.wholeFlushes === wholeFlushes) return false
    try {
      await sumsFile.save()
      return true
    } catch (err) {
      this.logFailure(err)
      return false
    }
  }

  private logFailure(err: unknown): void {
    this.stored.deps.log.warn(
      { event: 'checkpoint_failed', err },
      'The checkpoint could not be written; recovery after a crash takes longer until one succeeds',
    )
  }

  private async runOnce(): Promise<void> {
    const { catchUp, log, skippedRanges } = this
    const { checkpoint, index, options, queues, sumsFile } = this.stored
    if (log.failure !== null) return
    const { dispatched, lastStoreTimestamp } = this.tailDispatcher
    const indexBehind = options.indexEnabled && index.syncedThrough < index.endPhysicalOffset
    const { missing } = skippedRanges
    const isRepaired = !isSame(missing, this.missing)
    const areQueuesSaved =
      Math.min(queues.syncedThrough, sumsFile.savedThrough) === dispatched && sumsFile.isSaved
    if (areQueuesSaved && !indexBehind && !isRepaired && this.isSaved()) return
    await new Promise<void>((resolve) => log.flush(resolve))
    const isWhole = await this.saveQueues((done) => queues.flush({ sync: true, all: true }, done))
    // Only now are the units of repaired records on disk.
    if (isWhole) this.missing = missing
    if (indexBehind) await asPromise((finished) => index.flush(finished))
    if (index.stalled && index.resume()) catchUp.start()
    if (log.flushed >= dispatched) checkpoint.physicMsgTimestamp = lastStoreTimestamp
    checkpoint.logicsMsgTimestamp = lastStoreTimestamp
    // The index is not synced at every checkpoint, so it may be that nothing has moved.
    if (!this.isSaved()) await this.save(null)
  }

  /** Returns the log offset below which queues, and the tables that control records fill, are on disk. */
  private dispatchedThrough(): number {
    const { deps, queues, sumsFile } = this.stored
    const controlsKept = deps.controlsKept?.() ?? Number.POSITIVE_INFINITY
    return Math.min(queues.syncedThrough, sumsFile.savedThrough, controlsKept)
  }

  /** Excludes records that a Raft group may truncate: after a crash, recovery would keep the erased range as damage. */
  private flushedThrough(): number {
    return Math.min(this.log.flushed, this.log.gate.truncatableFrom)
  }

  /** An empty log has no file yet, wherever it begins. */
  private logStart(): number {
    const { files } = this.stored
    return files.empty ? this.log.written : files.minOffset
  }

  private isSaved(): boolean {
    const { saved } = this
    return (
      saved !== null &&
      saved.logEnd === null &&
      (saved.queueSums ?? 0) === this.stored.sumsFile.sequence &&
      saved.files?.start === this.logStart() &&
      saved.dispatchedThrough === this.dispatchedThrough() &&
      saved.flushedThrough === this.flushedThrough() &&
      saved.indexedThrough === this.stored.index.syncedThrough &&
      isSame(saved.missing, this.missing)
    )
  }
}

function isSame(some: readonly LogRange[], others: readonly LogRange[]): boolean {
  return (
    some.length === others.length &&
    some.every(([from, to], i) => from === others[i]![0] && to === others[i]![1])
  )
}
