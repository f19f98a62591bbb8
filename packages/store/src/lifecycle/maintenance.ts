import { type Clock, type Disk, type Done, type Timer, within } from '@apogee/env'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { LogFiles } from '../commit-log/log-files.ts'
import type { ConfigFile } from '../config-file/config-file.ts'
import type { ConsumeQueues } from '../consume-queue/consume-queues.ts'
import type { IndexService } from '../index-file/index-service.ts'
import type { MessageStoreOptions } from '../options.ts'
import type { LogReader } from '../read/log-reader.ts'
import { Removals } from '../removals.ts'
import { DiskRoom } from '../retention/disk-room.ts'
import { FileAges, oldestFileIn } from '../retention/file-ages.ts'
import { LogReferences, type LogUser } from '../retention/log-references.ts'
import { decideRetention, type RetentionDecision } from '../retention/retention.ts'
import { RetentionWatch } from '../retention/retention-watch.ts'
import { ReadFor } from '../schedule/read-owner.ts'
import type { ReadScheduler } from '../schedule/read-scheduler.ts'
import { shortenLog } from '../shorten-log.ts'
import type { StoreLogger } from '../store-logger.ts'

const ACK_TICK_MS = 100
/** Queues that were not used for this long give back their memory. */
const EVICT_MS = 60_000
/**
 * The first retention pass runs a minute after the start, as in Apache's broker, so that a store that was down at 04:00
 * is not emptied at once.
 */
const FIRST_CLEAN_MS = 60_000
/** Pause before a deletion is tried again that a referenced file has held up. */
const REFERENCED_MS = 2000
/** A checkpoint syncs one file for each queue with new entries. The pause after it limits the rate of these syncs. */
const CHECKPOINT_PAUSE_MS_PER_QUEUE = 3
const CHECKPOINT_PAUSE_MS_MAX = 30_000
/** Unlinking a log file is charged like a read of this size. */
const REMOVAL_BYTES = 4 << 20
/** A deletion waits at most this long for `prefetchBoundaries`. */
const PREFETCH_MS = 10_000
const EXPIRING_SHARE = 0.9
/** Interval at which the ages of the log files are saved. After a crash, files count as younger by this much at most. */
const SAVE_AGES_MS = 600_000

/** No other user knows of a record before it is dispatched. In a Raft group, that is after it is committed. */
const UNDISPATCHED: LogUser = {
  release: () => false,
  reference: () => ({ kind: 'records that are not confirmed yet', count: 0, untilMs: null }),
}

interface MaintenanceDeps {
  options: MessageStoreOptions
  disk: Disk
  clock: Clock
  log: StoreLogger
  commitLog: CommitLog
  files: LogFiles
  queues: ConsumeQueues
  index: IndexService
  reader: LogReader
  reads: ReadScheduler
  /** The file that keeps the ages of the log files over restarts. */
  agesFile: ConfigFile
  /** Syncs the derived data, writes the checkpoints, and calls back. */
  checkpoint: (done: () => void) => void
  /** Saves the start of the log if it has moved. Fails only if a deletion up to `end` could lose the end of a queue. */
  saveLogStart: (end: number, done: Done) => void
  /** Called when old log files were removed or space came back, so that replication can continue. */
  progress: () => void
}

/** Runs the store's periodic work: flushes, time-outs of acknowledgements, checkpoints and retention. */
export class Maintenance {
  readonly room: DiskRoom
  readonly references: LogReferences
  readonly watch: RetentionWatch
  /** Called at each `cleanIntervalMs`. */
  readonly fileChecks: (() => void)[] = []
  private readonly deps: MaintenanceDeps
  private readonly timers = new Set<Timer>()
  private stopped = false
  private lastFlushMs = 0
  private checkpointMs = 0
  /** Replicas need the log from this offset on. */
  private retainedFrom: number = Number.POSITIVE_INFINITY
  /** An operator has requested a deletion that had to wait for a referenced file. */
  private isAsked = false
  private isRetrying = false
  private isWatchingLog = false
  /** The messages of the last deletion are still being counted; see RetentionWatch.onDeleted. */
  private isCounting = false
  /** The future start of the log for which the queues' blocks were prefetched last, or are being prefetched. */
  private prefetchedFor = -1
  private isPrefetching = false
  readonly removals: Removals
  private readonly ages: FileAges
  /**
   * The first offset of the oldest log file in config/fileAges.json. A store that starts without a checkpoint expects the
   * log to begin there.
   */
  private oldestSaved: number | null = null

  constructor(deps: MaintenanceDeps) {
    this.deps = deps
    this.ages = new FileAges(deps.clock, deps.files)
    this.removals = new Removals(deps.disk, (error) => this.cleanupFailed(error))
    this.removals.prepare = this.prepareRemoval
    this.room = new DiskRoom(deps)
    this.references = new LogReferences(deps)
    this.watch = new RetentionWatch(deps, this.ages)
  }

  start(): void {
    const { options } = this.deps
    this.loadAges()
    this.saveOldestFile()
    this.deps.commitLog.gate.onPending = this.watchLog
    this.watchLog()
    this.every(SAVE_AGES_MS, () => this.saveAges())
    this.every(options.flushIntervalMs, () => this.flush())
    this.every(EVICT_MS, () => this.deps.queues.evictIdle(EVICT_MS))
    this.room.check()
    this.every(options.cleanIntervalMs, () => {
      for (const check of this.fileChecks) check()
      this.room.check()
      this.withAges(() => this.ages.measure())
    })
    this.later(options.checkpointIntervalMs, () => this.runCheckpoint())
    this.later(FIRST_CLEAN_MS, () => {
      this.clean(false)
      this.every(options.cleanIntervalMs, () => this.clean(false))
    })
  }

  /** Stops all timers. Resolves when nothing runs any more. */
  async stop(): Promise<void> {
    this.stopped = true
    this.watch.isStopped = true
    for (const timer of this.timers) timer.cancel()
    this.timers.clear()
    const { agesFile, files } = this.deps
    if (files.fileStarts().length > 1 || this.oldestSaved !== null) this.saveAges()
    await new Promise<void>((resolve) => agesFile.close(resolve))
    await new Promise<void>((resolve) => this.removals.run(resolve))
  }

  private loadAges(): void {
    try {
      const loaded = this.deps.agesFile.load((text) => {
        this.ages.start(text)
        this.oldestSaved = oldestFileIn(text)
      })
      if (loaded === null) this.ages.start(null)
    } catch (error) {
      this.deps.log.warn(
        { event: 'file_ages_load_failed', err: error },
        'config/fileAges.json could not be loaded; retention uses the modification times of the commit log files',
      )
      this.ages.start(null)
    }
  }

  private saveAges(): void {
    this.withAges(() => {
      const text = this.ages.encode()
      this.oldestSaved = oldestFileIn(text)
      this.deps.agesFile.save(text)
    })
  }

  /**
   * Saves the file ages if the log's oldest file has changed since the last save. The file that is being written does not
   * count, because it has no age.
   */
  private saveOldestFile(): void {
    const { files } = this.deps
    const oldest = files.fileStarts().length > 1 ? files.minOffset : null
    if (oldest !== this.oldestSaved) this.saveAges()
  }

  /** See LogReplication.retainFrom. */
  retainFrom(offset: number): void {
    this.retainedFrom = offset
  }

  /**
   * Removes expired log files, then the queue and index files that lie below the log. `asked` tells that an operator
   * requested it. Returns the number of log files removed. Never throws.
   */
  clean(asked: boolean): number {
    const { commitLog, files, options, queues, reader } = this.deps
    const before = files.minOffset
    try {
      this.isAsked ||= asked
      // The used space still includes pending files, so a forced deletion would remove too much. After a failed
      // removal, dropping more files would free no space.
      const mustWait = options.retention.forcibly || !this.removals.isRunning
      if (this.isCounting || (this.removals.pending.size > 0 && mustWait)) this.retry(REFERENCED_MS)
      else this.removeDue(asked)
    } catch (err) {
      this.cleanupFailed(err)
    }
    if (this.removals.pending.size > 0 && !this.removals.isRunning)
      this.removals.run(() => this.afterRemoval())
    if (files.minOffset === before) {
      if (this.removals.pending.size === 0) this.reportPass()
      return 0
    }
    reader.forget(files.minOffset)
    queues.setLogRange(files.minOffset, commitLog.confirmed)
    this.isCounting = true
    this.watch.onDeleted({ from: before, to: files.minOffset }, () => {
      this.isCounting = false
      this.afterRemoval()
    })
    this.deps.progress()
    return (files.minOffset - before) / files.fileSize
  }

  private removeDue(asked: boolean): void {
    const decision = this.decide(this.isAsked)
    if (!this.isAsked && this.awaitsPrefetch(decision)) return
    if (this.removeUnreferenced(decision)) this.isAsked = false
    else this.retry(asked ? this.deps.options.cleanIntervalMs : REFERENCED_MS)
  }

  /** Whether the deletion waits until the queues' blocks are prefetched. A disk that is short of space cannot wait. */
  private awaitsPrefetch({ forced, remove }: RetentionDecision): boolean {
    const { clock, commitLog, files, queues } = this.deps
    if (remove === 0 || forced || commitLog.full) return false
    if (this.prefetchedFor > files.minOffset) return this.isPrefetching
    this.prefetchedFor = files.minOffset + remove * files.fileSize
    this.isPrefetching = true
    const isWanted = (): boolean => this.isPrefetching && !this.stopped
    const prefetch = queues.prefetchBoundaries(this.prefetchedFor, isWanted)
    void within(clock, PREFETCH_MS, prefetch, undefined).then(() => {
      this.isPrefetching = false
      if (!this.stopped) this.clean(false)
    })
    return true
  }

  /** Waits for a turn at the disk, but not for ever: its reads may hang while the removal would free space. */
  private readonly prepareRemoval = (path: string, then: Done): void => {
    const { files, reads, saveLogStart } = this.deps
    const end = Number(path.slice(files.folder.length + 1)) + files.fileSize
    const start = (): void => {
      reads.charge(ReadFor.retention, REMOVAL_BYTES)
      // Without this record, the next start would take the deleted files for lost ones.
      saveLogStart(end, then)
    }
    reads.run(ReadFor.retention, start, start)
  }

  /** Removes the log files below `offset`, whose records are lost. Retention does not count their messages. */
  dropLost(offset: number): void {
    const { commitLog, files, log, progress, queues, reader } = this.deps
    log.warn(
      { event: 'log_start_moved', from: files.minOffset, to: offset },
      'The commit log now starts after its missing oldest files, whose messages are lost on this broker',
    )
    while (files.minOffset < offset) this.dropFirst('lost')
    reader.forget(files.minOffset)
    queues.setLogRange(files.minOffset, commitLog.confirmed)
    this.removals.run(() => this.afterRemoval())
    progress()
  }

  /** Derived files are removed last, because a crash must not leave log files without them. */
  private afterRemoval(): void {
    if (this.removals.pending.size > 0) return
    this.deps.files.isExpiring = false
    if (this.stopped) return
    this.saveOldestFile()
    if (!this.isCounting) this.cleanDerived()
    this.room.check()
    this.deps.progress()
    this.reportPass()
  }

  private reportPass(): void {
    const { files, queues } = this.deps
    queues.forgetDeletions(files.minOffset)
    for (const listener of this.watch.passListeners) listener(files.minOffset)
  }

  private cleanupFailed(err: unknown): void {
    this.deps.log.error(
      { event: 'log_cleanup_failed', err },
      'Expired commit log files could not be deleted; they stay until the next retention pass',
    )
  }

  /**
   * Removes the files that are due, up to the first one that is referenced. Returns whether all of them are gone. This is
   * the only place that deletes records from the beginning of the log.
   */
  private removeUnreferenced({ forced, remove }: RetentionDecision): boolean {
    const { commitLog, files, options } = this.deps
    const { fileSize, minOffset } = files
    const { usedRatioMax } = options.retention
    const isNeeded = forced || commitLog.full || this.room.usedRatio() > usedRatioMax
    const userOf = (end: number): LogUser | null =>
      end > commitLog.dispatched ? UNDISPATCHED : this.references.find(end, isNeeded)
    // The users renew the records of several files at once, as far as the disk has room for all these copies.
    const together = Math.min(remove, Math.floor(this.room.freeBytes / (2 * fileSize)))
    const togetherEnd = minOffset + together * fileSize
    const releasedEnd = together > 1 && userOf(togetherEnd) === null ? togetherEnd : minOffset
    for (let i = 1; i <= remove; i++) {
      const end = minOffset + i * fileSize
      const user = end <= releasedEnd ? null : userOf(end)
      if (user === null) {
        this.removeFirst(forced)
        continue
      }
      if (isNeeded) this.references.heldUp(end, user)
      else this.references.clear()
      return false
    }
    this.references.clear()
    return true
  }

  private removeFirst(forced: boolean): void {
    const { files, log } = this.deps
    const start = files.minOffset
    this.dropFirst('expired')
    const needed = start + files.fileSize > this.retainedFrom
    if (needed) {
      log.warn(
        { event: 'log_file_deleted', start, forced, needed },
        'Retention has deleted a commit log file that a replica has not copied yet, because the disk is nearly full',
      )
    } else {
      log.info(
        { event: 'log_file_deleted', start, forced },
        'Retention has deleted a commit log file',
      )
    }
  }

  private dropFirst(cause: 'expired' | 'lost'): void {
    const { deps, removals } = this
    shortenLog({ deps, files: deps.files, options: deps.options }, { cause, removals })
  }

  private retry(delayMs: number): void {
    if (this.isRetrying) return
    this.isRetrying = true
    this.later(delayMs, () => {
      this.isRetrying = false
      this.clean(false)
    })
  }

  /** See MessageStore.expiringBelow. */
  expiringBelow(): number {
    const { files, options } = this.deps
    const limitMs = options.retention.reservedMs * EXPIRING_SHARE
    let below = 0
    this.withAges(() => {
      const kept = this.ages.measure().find(({ ageMs }) => ageMs < limitMs)
      below = kept?.start ?? files.fileStarts().at(-1) ?? 0
    })
    return below
  }

  /**
   * Removes queue and index files that lie below the log. Returns how many were removed at once; more may follow later.
   * Never throws.
   */
  cleanDerived(): number {
    const { files, index, log, queues } = this.deps
    let removed = 0
    try {
      removed += queues.deleteExpired(files.minOffset)
    } catch (err) {
      log.error(
        { event: 'consume_queue_cleanup_failed', err },
        'Expired consume queue files could not be deleted; they stay until the next retention pass',
      )
    }
    return removed + index.deleteExpired(files.minOffset)
  }

  private decide(asked: boolean): RetentionDecision {
    const { clock, files, options } = this.deps
    return decideRetention(options.retention, {
      hour: options.hourOf(clock.wallMs()),
      usedRatio: this.room.check(),
      files: asked ? this.ages.claimed() : this.ages.measure(),
      asked,
      retainFrom: this.retainedFrom,
      fileSize: files.fileSize,
    })
  }

  /**
   * Runs a task that reads file ages, and logs an error of the disk. Expired files then only take space a little
   * longer: the next pass tries again.
   */
  private withAges(task: () => void): void {
    try {
      task()
    } catch (error) {
      this.deps.log.error(
        { event: 'file_ages_read_failed', err: error },
        'The ages of the commit log files could not be read; expired files stay until the next retention pass',
      )
    }
  }

  /** Checks timeouts and disk space at each ACK_TICK_MS, from an append until everything is confirmed. */
  private readonly watchLog = (): void => {
    if (this.isWatchingLog) return
    const { commitLog, options } = this.deps
    this.isWatchingLog = true
    commitLog.tick()
    this.later(ACK_TICK_MS, () => {
      commitLog.tick()
      commitLog.expireAcks(options.syncFlushTimeoutMs)
      this.room.checkIfGrown()
      this.isWatchingLog = false
      if (commitLog.confirmed < commitLog.appended || commitLog.gate.inFlight > 0) this.watchLog()
    })
  }

  /** Syncs the log when enough bytes are unsynced, or the last sync is long ago (FlushRealTimeService). */
  private flush(): void {
    const { clock, commitLog, options } = this.deps
    const behind = commitLog.written - commitLog.flushed
    const now = clock.monotonicMs()
    const due =
      behind >= options.flushLeastBytes || now - this.lastFlushMs >= options.flushThoroughMs
    if (behind === 0 || !due) return
    this.lastFlushMs = now
    commitLog.flush()
  }

  /**
   * Writes a checkpoint at every interval. If one takes long or syncs many queues, the next pause is longer:
   * checkpoints never take more than a third of the time.
   */
  private runCheckpoint(): void {
    const { clock, options, queues } = this.deps
    const started = clock.monotonicMs()
    this.saveOldestFile()
    const pauseMs = options.scalesCheckpointInterval
      ? Math.min(queues.dirtyQueues * CHECKPOINT_PAUSE_MS_PER_QUEUE, CHECKPOINT_PAUSE_MS_MAX)
      : 0
    this.deps.checkpoint(() => {
      this.checkpointMs = clock.monotonicMs() - started
      // The checkpoint may have written units of queues that were full, so replication can continue.
      this.deps.progress()
      this.later(Math.max(options.checkpointIntervalMs, this.checkpointMs * 2, pauseMs), () =>
        this.runCheckpoint(),
      )
    })
  }

  private every(intervalMs: number, task: () => void): void {
    this.later(intervalMs, () => {
      task()
      this.every(intervalMs, task)
    })
  }

  private later(delayMs: number, task: () => void): void {
    if (this.stopped) return
    const timer = this.deps.clock.after(delayMs, () => {
      this.timers.delete(timer)
      if (!this.stopped) task()
    })
    this.timers.add(timer)
  }
}
