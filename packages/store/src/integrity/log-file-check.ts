import { asPromise, type Clock, type Disk, type DiskFile, sleep } from '@apogee/env'
import type { CheckedRanges } from '../commit-log/checked-ranges.ts'
import { type LogFiles, notInLog } from '../commit-log/log-files.ts'
import type { ConsumeQueues } from '../consume-queue/consume-queues.ts'
import type { DamageReport } from '../damage-report.ts'
import { COPY_BYTES, closing, copyRange, copyRangeNow } from '../file-access.ts'
import { folderSync } from '../folders.ts'
import type { MessageStoreOptions } from '../options.ts'
import type { LogReader } from '../read/log-reader.ts'
import {
  type LogFileDamage,
  type LossDeps,
  logDamagedFiles,
  TEMPORARY_PREFIX,
} from '../recovery/missing-files.ts'
import { setAside } from '../recovery/set-aside.ts'
import { storeTimeNow } from '../recovery/verify-record.ts'
import { findHoles } from '../repair/find-holes.ts'
import { nameLostMessages } from '../repair/lost-messages.ts'
import type { LogDamage } from '../repair/range-table.ts'
import type { RepairQueue } from '../repair/repair-queue.ts'
import type { StoreLogger } from '../store-logger.ts'

/** The number of files whose size one periodic check reads, besides the oldest and the newest. */
const SIZES_PER_CHECK = 32
/** Only records with padded properties end with so many zeros. */
const PROBE_BYTES = 64
const IDLE_POLL_MS = 5
/** How long the damage report lists lost files after the log has dropped them. */
const DROPPED_LISTED_MS = 3_600_000

interface LogFileCheckDeps extends Pick<LossDeps, 'beforeLoss' | 'mayReturn'> {
  options: MessageStoreOptions
  disk: Disk
  clock: Clock
  log: StoreLogger
  damage: DamageReport
  files: LogFiles
  checked: CheckedRanges
  reader: LogReader
  repairs: RepairQueue
  commitLog: { readonly appended: number; readonly written: number; readonly ended: boolean }
  /** Takes the files below `offset` out of the log. */
  dropBelow: (offset: number) => void
}

/**
 * Notices commit log files that are deleted, truncated or replaced while the store is open. A file that is still open is
 * restored from its handle. Otherwise it gets zeros for what it has lost, and RepairQueue repairs them.
 */
export class LogFileCheck {
  private readonly deps: LogFileCheckDeps
  /** The files that are being restored or searched, by their first offset. */
  private readonly busy = new Map<number, Promise<void>>()
  private nextIndex = 0
  /** The end of the log at the last probe, and the last end in front of which zeros were found. */
  private probed = 0
  private zerosAt = -1
  /** The modification time of the file at the last probe. An idle store does not read it again. */
  private probedMs = -1
  private droppedMs = Number.NEGATIVE_INFINITY
  /** The lost files below this offset are not fetched again, because the disk has no room for them. */
  private givenUpTo = 0
  private isStopped = false

  constructor(deps: LogFileCheckDeps) {
    this.deps = deps
    deps.files.onMissing = () => this.attempt(() => this.findMissing())
    deps.repairs.afterLost = (damage) => this.dropLost(damage)
  }

  /** Call this when the log has opened. */
  start(): void {
    const { commitLog, disk, files } = this.deps
    this.probed = commitLog.written
    this.attempt(() => {
      // Apache's broker does not start with other files in this folder.
      const leftovers = disk.list(files.folder).filter((name) => name.startsWith(TEMPORARY_PREFIX))
      for (const name of leftovers) disk.remove(`${files.folder}/${name}`)
      this.giveUpIfFull()
    })
  }

  /** Reports the files before the start of the log that `skipAbsentLog` has found missing. */
  reportAbsent(range: Omit<LogDamage, 'kind'>, queues: ConsumeQueues): void {
    const lost = { kind: 'log_file', ...range } as const
    this.droppedMs = this.deps.clock.monotonicMs()
    this.deps.damage.lost(lost)
    this.run(range.from, () => nameLostMessages({ ...this.deps, queues }, lost))
  }

  /** Checks the sizes of some files, and the end of the log. */
  checkSome(): void {
    const starts = this.deps.files.fileStarts()
    if (this.nextIndex >= starts.length) this.nextIndex = 0
    const some = starts.slice(this.nextIndex, this.nextIndex + SIZES_PER_CHECK)
    this.nextIndex += SIZES_PER_CHECK
    this.check([...starts.slice(0, 1), ...some, ...starts.slice(-1)])
  }

  /** Checks all files. Afterwards they are opened again, because a handle still reads a file that was replaced. */
  async checkAll(): Promise<void> {
    this.probedMs = -1
    this.check(this.deps.files.fileStarts())
    await Promise.all(this.busy.values())
    this.deps.files.closeReaders()
  }

  /** Restores what only an open handle still has. */
  async stop(): Promise<void> {
    this.probedMs = -1
    this.check(this.deps.files.fileStarts().slice(-2))
    this.isStopped = true
    await Promise.all(this.busy.values())
  }

  /** Forgets the damage below the start of the log. */
  expire(logStart: number): void {
    const { clock, damage, repairs } = this.deps
    repairs.publish()
    const keepsFiles = clock.monotonicMs() < this.droppedMs + DROPPED_LISTED_MS
    damage.forget(
      ({ kind, to = Infinity }) =>
        to <= logStart && (kind === 'record' || (kind === 'log_file' && !keepsFiles)),
    )
  }

  private check(starts: readonly number[]): void {
    this.attempt(() => {
      const { commitLog, disk, files } = this.deps
      if (starts.some((start) => !disk.exists(files.pathOf(start)))) this.findMissing()
      for (const start of starts) {
        if (this.busy.has(start) || start >= commitLog.written) continue
        const size = disk.stat(files.pathOf(start))?.size ?? files.fileSize
        if (size < files.fileSize) this.search(start, true)
      }
      this.probeEnd()
    })
  }

  private attempt(task: () => void): void {
    const { commitLog, files } = this.deps
    try {
      if (!this.isStopped && !commitLog.ended && !files.isTruncating) task()
    } catch (error) {
      this.failed(error)
    }
  }

  private failed(err: unknown): void {
    this.deps.log.warn(
      { event: 'log_file_check_failed', err },
      'A commit log file could not be checked or restored; the store retries',
    )
  }

  private findMissing(): void {
    const { commitLog, disk, files, log, repairs } = this.deps
    const starts = files.fileStarts()
    const missing = files.missingStarts().filter((start) => !this.busy.has(start))
    if (missing.length === 0) return
    const damaged = missing.map((start): LogFileDamage => {
      const to = Math.min(start + files.fileSize, commitLog.written)
      return { flaw: 'missing', file: files.pathOf(start), start, from: start, to }
    })
    logDamagedFiles(log, damaged)
    for (const [i, { file, from, start, to }] of damaged.entries()) {
      // An operator may have deleted the oldest files to free the disk.
      const isOldest = start === starts[i] && start !== starts.at(-1)
      const handle = isOldest ? null : files.handleOf(start)
      if (handle !== null) this.run(start, () => this.restore(start, handle))
      else {
        this.deps.beforeLoss?.([{ from, to }])
        disk.open(file, { create: true, size: files.fileSize }).close()
        files.recreated(start)
        repairs.report(from, to, 'log_file')
        this.run(start, () => this.syncFile(file))
      }
    }
    this.giveUpIfFull()
  }

  /** Extends the file and syncs its size and its name. */
  private async syncFile(path: string): Promise<void> {
    const { disk, files } = this.deps
    const file = disk.open(path, { size: files.fileSize })
    await asPromise((done) => file.sync(done)).finally(() => file.close())
    await asPromise((done) => disk.apply([folderSync(files.folder)], done))
  }

  /** Finds a file that was set back to an older version: it has zeros where the log ends, or ended at the last probe. */
  private probeEnd(): void {
    const { commitLog, disk, files, repairs } = this.deps
    const ends = new Set([this.probed, commitLog.written])
    this.probed = commitLog.written
    for (const end of ends) {
      const start = files.startOf(end)
      const isInFile = start >= files.minOffset && end - start >= PROBE_BYTES
      const isKnown = end === this.zerosAt || repairs.overlaps(end - 1, end)
      if (!isInFile || end > commitLog.written || isKnown || this.busy.has(start)) continue
      const modifiedMs = files.modifiedMs(start)
      if (ends.size === 1 && modifiedMs === this.probedMs) continue
      this.probedMs = modifiedMs
      const file = disk.open(files.pathOf(start), { readOnly: true })
      if (!closing(file, () => endsInZeros(file, end - start))) continue
      const handle = files.handleOf(start)
      if (handle !== null && !endsInZeros(handle, end - start)) {
        this.run(start, () => this.restore(start, handle))
      } else {
        this.zerosAt = end
        this.search(start, false)
      }
    }
  }

  private run(start: number, task: () => Promise<void>): void {
    const running = task()
      .catch((error: unknown) => this.failed(error))
      .finally(() => this.busy.delete(start))
    this.busy.set(start, running)
  }

  /** Hands the parts of a file that have no records to the repair. */
  private search(start: number, isShort: boolean): void {
    const { commitLog, damage, files, log, reader, repairs } = this.deps
    const file = files.pathOf(start)
    this.run(start, async () => {
      if (isShort) await this.syncFile(file)
      files.closeReaders()
      reader.forgetRange(start, files.fileSize)
      const end = Math.min(start + files.fileSize, commitLog.written)
      const holes = await findHoles({ ...this.deps, isStopped: () => this.isStopped }, start, end)
      const found = holes.length === 0 && isShort ? [{ from: end, to: end }] : holes
      this.deps.beforeLoss?.(holes)
      logDamagedFiles(
        log,
        found.map(({ from, to }) => ({ flaw: 'truncated', file, start, from, to })),
      )
      for (const { from, to } of holes) {
        repairs.report(from, Math.min(to, commitLog.written), 'log_file')
      }
      const whole = { kind: 'log_file', file } as const
      if (isShort && holes.length === 0 && damage.found(whole)) damage.repaired(whole)
    })
  }

  /** Copies a deleted or replaced file from its handle. The log keeps using the handle until the copy is in place. */
  private async restore(start: number, handle: DiskFile): Promise<void> {
    const { commitLog, damage, disk, files, log } = this.deps
    const whole = { kind: 'log_file', file: files.pathOf(start) } as const
    const path = `${files.folder}/${TEMPORARY_PREFIX}${start}`
    const end = (): number => Math.min(files.fileSize, commitLog.written - start)
    damage.found(whole)
    const copy = disk.open(path, { create: true, size: files.fileSize })
    let at = 0
    const copyRestNow = (): void => {
      copyRangeNow(handle, copy, at, end())
      if (disk.exists(whole.file)) setAside(this.deps, this.deps, [start])
      disk.rename(path, whole.file)
      disk.syncDirectory(files.folder)
      files.reopen(start)
    }
    files.hold(handle)
    try {
      while (end() - at > COPY_BYTES) {
        const to = end()
        await copyRange(handle, copy, { from: at, to })
        at = to
      }
      await asPromise((done) => copy.sync(done))
      await this.betweenWrites(() => {
        if (files.isHeld(handle) && start >= files.minOffset) copyRestNow()
        else throw notInLog(start)
      })
    } catch (error) {
      // The next check reports the file again.
      damage.forget(({ file, from }) => file === whole.file && from === undefined)
      throw error
    } finally {
      files.release(handle)
      copy.close()
      disk.remove(path)
    }
    damage.repaired(whole)
    log.warn(
      { event: 'log_file_restored', file: whole.file },
      'A commit log file was deleted or replaced while the broker had it open, and is restored from the open file',
    )
  }

  /** Runs `task` at a moment when no write of the log is under way. */
  private async betweenWrites(task: () => void): Promise<void> {
    const { clock, commitLog, files } = this.deps
    const outcome: { isDone: boolean; error?: Error } = { isDone: false }
    const runTask = (): void => {
      files.beforeWrite.delete(runTask)
      outcome.isDone = true
      try {
        task()
      } catch (error) {
        outcome.error = error as Error
      }
    }
    files.beforeWrite.add(runTask)
    while (!outcome.isDone) {
      if (commitLog.written === commitLog.appended || commitLog.ended) runTask()
      else await sleep(clock, IDLE_POLL_MS)
    }
    if (outcome.error !== undefined) throw outcome.error
  }

  /** Does not fetch the oldest files again if they would fill the disk so far that retention counts it as critical. */
  private giveUpIfFull(): void {
    const { disk, files, options, repairs } = this.deps
    const [from, to] = repairs.missing[0] ?? [0, 0]
    if (to === 0 || from !== files.minOffset || this.recreatedEnd(to) !== to) return
    const { free, total } = disk.space(files.folder)
    if (1 - (free - (to - from)) / total > options.retention.forcedRatio) {
      this.givenUpTo = to
      repairs.giveUp(from, to)
    }
  }

  /** Lost files at the start of the log hold only zeros, so the log begins behind them. */
  private dropLost({ from }: LogDamage): void {
    const { clock, dropBelow, files, repairs } = this.deps
    const [first, to] = repairs.missing[0] ?? [-1, 0]
    const end = this.recreatedEnd(to)
    if (from > files.minOffset || first !== files.minOffset || end === first) return
    if (repairs.isPending(first, end)) return
    if (first >= this.givenUpTo && this.deps.mayReturn?.(first) === true) return
    // The files may have returned meanwhile. The next attempt of the repair then finds their records.
    files.closeReaders()
    if (files.fileStarts().some((start) => start < end && storeTimeNow(files, start) >= 0)) return
    this.droppedMs = clock.monotonicMs()
    dropBelow(end)
    repairs.publish()
  }

  /** Returns the end of the recreated files with which the log begins, up to `limit`. The last file does not count. */
  private recreatedEnd(limit: number): number {
    const { files } = this.deps
    const last = Math.min(limit, files.endOffset - files.fileSize)
    let end = files.minOffset
    while (end + files.fileSize <= last && files.isRecreated(end)) end += files.fileSize
    return end
  }
}

function endsInZeros(file: DiskFile, position: number): boolean {
  const bytes = Buffer.alloc(PROBE_BYTES)
  file.readNow(bytes, 0, PROBE_BYTES, position - PROBE_BYTES)
  return bytes.every((byte) => byte === 0)
}
