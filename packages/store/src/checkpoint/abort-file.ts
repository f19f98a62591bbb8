import type { Disk } from '@apogee/env'
import { closing, readAt } from '../file-access.ts'

// The file `abort` exists while a broker has the store open. If it exists at the start, the last run crashed. Apache's
// broker has the same rule and ignores the content, which is:
//
//   <process id>
//   boot=<id of the machine's boot>   where the system has one
//   lock=<id of the file `lock`>      where files have ids
//   checked=<sequence>,<time>;        see `vouchFor`
//   end-missing                       while the end of the log may be missing
//   log-failed                        once a write or sync of the log has failed
//
// The last line is not synced. If it is lost, the machine went down, and so did the page cache that the line warns of.

const BOOT = '\nboot='
const LOCK = '\nlock='
const CHECKED = '\nchecked='
const END_MISSING = '\nend-missing'
const FAILED = '\nlog-failed'
const SIZE_MAX = 256

interface LastRun {
  /** The store was not closed cleanly. */
  crashed: boolean
  /** Only the process ended, not the machine: everything that was written is still there. */
  onlyKilled: boolean
  /** A write or sync of the log had failed. */
  failed: boolean
  /**
   * The machine went down, in that run or in an earlier one, and the missing end of the log has not been dealt with
   * since.
   */
  endMissing: boolean
  /** The store is a copy of one that was open or had crashed, so its files may be of different times. */
  isCopy: boolean
}

const CLEAN: LastRun = {
  crashed: false,
  onlyKilled: false,
  failed: false,
  endMissing: false,
  isCopy: false,
}

export class AbortFile {
  private readonly disk: Disk
  private readonly root: string
  private readonly path: string
  private checkedLine = ''

  constructor(disk: Disk, root: string) {
    this.disk = disk
    this.root = root
    this.path = `${root}/abort`
  }

  /** Returns how the last run ended. Throws a DiskError. */
  read(): LastRun {
    if (!this.disk.exists(this.path)) return CLEAN
    const text = this.text()
    const boot = this.disk.bootId()
    const onlyKilled = boot !== null && text.split('\n').includes(`boot=${boot}`)
    const endMissing = !onlyKilled || text.includes(END_MISSING)
    // A crash can have cut the line short.
    const [, written] = text.split(LOCK)
    const lock = this.lockId()
    const isCopy =
      written !== undefined && lock !== null && !lock.startsWith(written.split(/[\n\0]/)[0]!)
    return { crashed: true, onlyKilled, failed: text.endsWith(FAILED), endMissing, isCopy }
  }

  /**
   * Makes `write` state that the checked ranges describe the log, from their version `sequence` on. Earlier versions and
   * Apache 5 replace the file when they start. Apache 4 keeps it, but writes to the file `lock`, whose time is included.
   */
  vouchFor(sequence: number): void {
    this.checkedLine = `${CHECKED}${sequence},${this.lockTime()};`
  }

  /** Returns the sequence of `vouchFor`, or Infinity if another broker may have run since. Throws a DiskError. */
  vouchedSequence(): number {
    const line = this.disk.exists(this.path) ? this.text().split(CHECKED)[1] : undefined
    const [, sequence, time] = /^(\d+),(\d+);/.exec(line ?? '') ?? []
    return Number(time) === this.lockTime() ? Number(sequence) : Number.POSITIVE_INFINITY
  }

  /** Marks the store as in use. The file is synced before anything else in the store changes. Throws a DiskError. */
  write(processId: number, endMissing: boolean): void {
    const boot = this.disk.bootId()
    const lock = this.lockId()
    const file = this.disk.open(this.path, { create: true })
    try {
      file.truncate(0)
      const lines = [
        boot === null ? '' : BOOT + boot,
        lock === null ? '' : LOCK + lock,
        this.checkedLine,
        endMissing ? END_MISSING : '',
      ]
      file.writeNow(Buffer.from(`${processId}${lines.join('')}`), 0)
      file.syncNow()
    } finally {
      file.close()
    }
    this.disk.syncDirectory(this.root)
  }

  /** Marks that the page cache may show parts of the log that never reached the disk. Throws a DiskError. */
  markFailed(): void {
    if (!this.disk.exists(this.path)) return
    closing(this.disk.open(this.path), (file) => file.writeNow(Buffer.from(FAILED), file.size()))
  }

  /** Marks the stop as clean. Throws a DiskError. */
  remove(): void {
    this.disk.remove(this.path)
    this.disk.syncDirectory(this.root)
  }

  private text(): string {
    return readAt(this.disk, this.path, 0, SIZE_MAX).toString('latin1')
  }

  /** Returns when the file `lock` was last written, ms; see lock-mark.ts. */
  private lockTime(): number {
    return Math.floor(this.disk.stat(`${this.root}/lock`)?.modifiedMs ?? 0)
  }

  /** The file `lock` stands for the store, because it is never replaced. */
  private lockId(): string | null {
    return this.disk.fileId?.(`${this.root}/lock`) ?? null
  }
}
