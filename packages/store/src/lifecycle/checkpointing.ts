import { asPromise, type DiskError, type Done, isNoSpace } from '@apogee/env'
import type { ApogeeCheckpointValues, LogRange } from '../checkpoint/apogee-checkpoint.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { IndexCatchUp } from '../dispatch/index-catch-up.ts'
import type { TailDispatcher } from '../dispatch/tail-dispatcher.ts'
import type { RepairQueue } from '../repair/repair-queue.ts'
import type { StoredParts } from './store-parts.ts'

/** The limits within which a checkpoint skips the derived data. After a crash, recovery rebuilds it from the log. */
const DEFERRED_MAX = { checkpoints: 9, logBytes: 64 * 1024 * 1024, queues: 256 }

/**
 * Syncs the derived data, then writes the two checkpoints. In this order a checkpoint never claims more than is on disk.
 */
export class Checkpointing {
  /** See RecoveryReport. It is saved until the log is repaired. */
  lacksQueueBounds = false
  private readonly stored: StoredParts
  private readonly log: CommitLog
  private readonly tailDispatcher: TailDispatcher
  private readonly catchUp: IndexCatchUp
  private readonly repairs: RepairQueue
  /** Parts of the log that the queues on disk lack, as far as is certain. */
  private missing: readonly LogRange[]
  /** Values of the last checkpoint that was saved. */
  private saved: ApogeeCheckpointValues | null = null
  /** The checkpoint that is being written, if any. */
  private running: Promise<boolean> | null = null
  /** The start of the log that both slots of apogee.checkpoint are known to have. */
  private savedStart = -1
  private failure: DiskError | null = null
  private lastDispatched = -1
  /** The number of checkpoints that may still skip the derived data. It is 0 after a failure. */
  private deferralsLeft = 0

  constructor(
    stored: StoredParts,
    log: CommitLog,
    tailDispatcher: TailDispatcher,
    catchUp: IndexCatchUp,
    repairs: RepairQueue,
  ) {
    this.stored = stored
    this.log = log
    this.tailDispatcher = tailDispatcher
    this.catchUp = catchUp
    this.repairs = repairs
    this.missing = repairs.missing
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
  readonly saveLogStart = (end: number, done: Done): void => {
    const { queues, sumsFile } = this.stored
    const start = this.logStart()
    if (start === this.savedStart) return done(null)
    this.failure = null
    // Recovery cannot rebuild queue entries from deleted files, and would assign their offsets again.
    if (sumsFile.savedThrough < start) {
      void this.enqueue(() => {
        this.deferralsLeft = 0
        return this.runOnce()
      })
      // The checksums keep the ends of queues that cannot be synced. Their entries are rebuilt like damaged ones.
      void this.enqueue(async () => {
        if (sumsFile.savedThrough >= start) return
        await sumsFile.capture(() => queues.dispatchedThrough)
        await sumsFile.save()
      })
    }
    void this.saveSoon().then((isSaved) => {
      const { failure } = this
      const savedThrough = Math.min(
        sumsFile.savedThrough,
        isSaved ? Infinity : queues.syncedThrough,
      )
      if (isSaved && savedThrough >= start) this.savedStart = start
      if (savedThrough >= start || failure === null) return done(null)
      // Only a deletion can make room on a full device, so every file goes that recovery does not need.
      done(isNoSpace(failure) && this.areEndsRecoverable(savedThrough, end) ? null : failure)
    })
  }

  /** Whether each queue ends below `savedThrough`, or with a synced record at or above `logStart`. */
  private areEndsRecoverable(savedThrough: number, logStart: number): boolean {
    if (savedThrough >= logStart) return true
    for (const { placeMax } of this.stored.queues.sums.all()) {
      const isInLog = logStart <= placeMax && placeMax < this.log.flushed
      if (placeMax >= savedThrough && !isInLog) return false
    }
    return true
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
    const { tailDispatcher } = this
    const { checkpoint, index, sidecar } = this.stored
    if (logEnd !== null) this.missing = this.repairs.missing
    const values = this.valuesAt(logEnd)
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

  private valuesAt(logEnd: number | null): ApogeeCheckpointValues {
    const { log } = this
    const { files, index, sumsFile } = this.stored
    const { emptiedBelow } = this.stored.damage
    return {
      dispatchedThrough: this.dispatchedThrough(),
      flushedThrough: logEnd === null ? this.flushedThrough() : log.flushed,
      indexedThrough: index.syncedThrough,
      logEnd,
      missing: this.missing,
      ...(this.lacksQueueBounds && this.missing.length > 0 && { lacksQueueBounds: true }),
      ...(sumsFile.sequence > 0 ? { queueSums: sumsFile.sequence } : {}),
      files: {
        start: this.logStart(),
        size: files.fileSize,
        ...(files.isExpiring && { isExpiring: true }),
        ...(files.expiredBelow > 0 && { expiredBelow: files.expiredBelow }),
        ...(emptiedBelow > files.minOffset && { emptiedBelow }),
      },
    }
  }

  private logFailure(err: unknown): void {
    this.deferralsLeft = 0
    this.failure = err as DiskError
    this.stored.deps.log.warn(
      { event: 'checkpoint_failed', err },
      'The checkpoint could not be written; recovery after a crash takes longer until one succeeds',
    )
  }

  private async runOnce(): Promise<void> {
    const { catchUp, log, repairs } = this
    const { checkpoint, index, options, queues, sumsFile } = this.stored
    if (log.failure !== null) return
    const { dispatched, lastStoreTimestamp } = this.tailDispatcher
    const indexBehind = options.indexEnabled && index.syncedThrough < index.endPhysicalOffset
    const { missing } = repairs
    const isRepaired = !isSame(missing, this.missing)
    const areQueuesSaved =
      Math.min(queues.syncedThrough, sumsFile.savedThrough) === dispatched && sumsFile.isSaved
    if (areQueuesSaved && !indexBehind && !isRepaired && this.isSaved()) return
    await new Promise<void>((resolve) => log.flush(resolve))
    const isGrowing = dispatched !== this.lastDispatched
    this.lastDispatched = dispatched
    if (isGrowing && !isRepaired && this.mayDefer()) return await this.saveLogProgress()
    this.deferralsLeft = DEFERRED_MAX.checkpoints
    const isWhole = await this.saveQueues((done) => queues.flush({ sync: true, all: true }, done))
    // Only now are the units of repaired records on disk.
    if (isWhole) this.missing = missing
    else this.deferralsLeft = 0
    if (indexBehind) await asPromise((finished) => index.flush(finished))
    if (index.stalled && index.resume()) catchUp.start()
    if (log.flushed >= dispatched) checkpoint.physicMsgTimestamp = lastStoreTimestamp
    checkpoint.logicsMsgTimestamp = lastStoreTimestamp
    // The index is not synced at every checkpoint, so it may be that nothing has moved.
    if (!this.isSaved()) await this.save(null)
  }

  /** At a low rate, syncing every queue each second would cost more than the messages do. */
  private mayDefer(): boolean {
    const { index, options, queues } = this.stored
    if (!options.scalesCheckpointInterval || this.deferralsLeft === 0 || index.stalled) return false
    const logBytes = this.lastDispatched - queues.syncedThrough
    return logBytes < DEFERRED_MAX.logBytes && queues.dirtyQueues <= DEFERRED_MAX.queues
  }

  /** Records how far the log is synced, which lets recovery tell damage from an interrupted write. */
  private async saveLogProgress(): Promise<void> {
    const { checkpoint, sidecar } = this.stored
    const values = this.valuesAt(null)
    this.deferralsLeft--
    await asPromise((finished) => sidecar.save(values, checkpoint, finished))
    // Apache's checkpoint is still to be written.
    this.saved = null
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
      (saved.files.isExpiring ?? false) === this.stored.files.isExpiring &&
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
