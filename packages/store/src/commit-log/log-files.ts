import { ApogeeError, assert } from '@apogee/base'
import {
  applyNow,
  type Disk,
  type DiskChange,
  type DiskError,
  type DiskFile,
  type Done,
  type OpenOptions,
} from '@apogee/env'
import { RECORD_BLANK_MIN_SIZE } from '@apogee/protocol'
import { folderSync } from '../folders.ts'
import { encodeBlank } from './record-draft.ts'

// commitlog/<first offset as 20 digits>, files of `fileSize` bytes each without gaps between them: the layout of Apache's
// MappedFileQueue. Each file gets its full size when it is created, because Apache's broker refuses any other size. It is
// sparse: disk space is used only by what is written, and with SYNC_FLUSH by some zeros ahead of the end.

/** Number of files kept open for reading, in addition to the newest file, which stays open for writing. */
const READ_HANDLES_MAX = 8
const REWRITE_BYTES = 1 << 20

/** The files of the commit log. An "offset" counts from the start of the log, a "position" from the start of a file. */
export class LogFiles {
  readonly folder: string
  readonly fileSize: number
  /** Called when a file of the log may be missing. It may recreate the file. */
  onMissing: () => void = () => {}
  /** Tasks that run before the next write begins, when no other write is under way. */
  readonly beforeWrite: Set<() => void> = new Set()
  /** Whether `truncate` is under way, so that the files on disk may differ from the log's. */
  isTruncating = false
  /** Whether retention is still deleting files that it has taken out of the log. */
  isExpiring = false
  /** Retention has deleted the log below this offset. The log starts later if files were lost or never copied. */
  expiredBelow = 0
  private readonly disk: Disk
  /** Whether each write is synced (SYNC_FLUSH). */
  private readonly isSynced: boolean
  /** Offset of the first byte of each file, ascending. */
  private starts: number[] = []
  private writer: DiskFile | null = null
  private writerStart = -1
  private readonly retiredFiles: DiskFile[] = []
  private readonly readers = new Map<number, DiskFile>()
  /** Handles that stay open until `release`, each with whether it is to be closed then. */
  private readonly held = new Map<DiskFile, boolean>()
  private readonly recreatedStarts = new Set<number>()

  constructor(folder: string, fileSize: number, disk: Disk, isSynced: boolean) {
    this.folder = folder
    this.fileSize = fileSize
    this.disk = disk
    this.isSynced = isSynced
  }

  /**
   * Reads the folder. Throws STORE_CONFIG_MISMATCH for a file of another size and STORE_CORRUPT when a file is missing.
   * `crashed`: the store was not closed cleanly.
   */
  load(crashed: boolean): void {
    this.disk.makeFolder(this.folder)
    this.starts = []
    const found = listLogFiles(this.disk, this.folder)
    const refusal = logFilesRefusal(this, found, crashed)
    if (refusal !== null) throw new ApogeeError(refusal.code, refusal.message)
    this.starts = found.map(({ start }) => start)
  }

  get empty(): boolean {
    return this.starts.length === 0
  }

  /** The oldest offset that is stored; 0 for an empty log. */
  get minOffset(): number {
    return this.starts[0] ?? 0
  }

  /** The offset behind the last file. */
  get endOffset(): number {
    const last = this.starts.at(-1)
    return last === undefined ? 0 : last + this.fileSize
  }

  fileStarts(): readonly number[] {
    return this.starts
  }

  startOf(offset: number): number {
    return offset - (offset % this.fileSize)
  }

  /** Returns the first offsets of the log's files that are not in the folder. */
  missingStarts(): number[] {
    const found = new Set(logFileStarts(this.disk, this.folder))
    return this.starts.filter((start) => !found.has(start))
  }

  /** Notes that a missing file was replaced with zeros. */
  recreated(start: number): void {
    this.recreatedStarts.add(start)
    this.closeReader(start)
  }

  /** Whether the file that holds `offset` was replaced with zeros since the start, so that it has only repaired records. */
  isRecreated(offset: number): boolean {
    return this.recreatedStarts.has(this.startOf(offset))
  }

  /** Returns an open handle of a file, which still reads the file after it was deleted or replaced. */
  handleOf(start: number): DiskFile | null {
    return start === this.writerStart ? this.writer : (this.readers.get(start) ?? null)
  }

  /** Keeps a handle open until `release`, unless the log is truncated or closed. */
  hold(file: DiskFile): void {
    this.held.set(file, false)
  }

  isHeld(file: DiskFile): boolean {
    return this.held.has(file)
  }

  release(file: DiskFile): void {
    if (this.held.get(file) === true) file.close()
    this.held.delete(file)
  }

  /** Uses the file that now has this name. No write may be under way. */
  reopen(start: number): void {
    this.closeReader(start)
    const { writer } = this
    if (start !== this.writerStart || writer === null) return
    this.writer = this.openWriter(start)
    this.close(writer)
  }

  /** Returns the file to write at `offset`, which must be below `endOffset`. */
  writable(offset: number): DiskFile {
    if (this.beforeWrite.size > 0) for (const task of this.beforeWrite) task()
    const start = this.startOf(offset)
    if (start === this.writerStart && this.writer !== null) return this.writer
    // If the previous file was deleted, its handle is about to be closed with the only copy.
    if (this.writer !== null && !this.disk.exists(this.writer.path)) this.onMissing()
    const file = this.openWriter(start)
    if (this.writer !== null) this.retiredFiles.push(this.writer)
    this.writer = file
    this.writerStart = start
    return file
  }

  private openWriter(start: number): DiskFile {
    return this.open(start, { size: this.fileSize, syncedAppends: this.isSynced })
  }

  private open(start: number, options?: OpenOptions): DiskFile {
    try {
      return this.disk.open(this.pathOf(start), options)
    } catch (error) {
      if ((error as DiskError).code !== 'ENOENT') throw error
      this.onMissing()
      if (!this.isRecreated(start)) throw error
      return this.disk.open(this.pathOf(start), options)
    }
  }

  private close(file: DiskFile): void {
    if (this.held.has(file)) this.held.set(file, true)
    else file.close()
  }

  /** Creates the next file. Syncs its size before its name, so that a crash can leave only the last file short. */
  create(start: number, done: Done): void {
    assert(this.empty || start === this.endOffset, 'log file out of order', start)
    const path = this.pathOf(start)
    const created: Done = (error) => {
      // Data that a failed sync has dropped is not brought back by a later sync: remove the file, so that the next
      // attempt creates it anew.
      if (error !== null)
        return this.disk.apply([{ kind: 'remove', path }], (failure) => done(failure ?? error))
      this.starts.push(start)
      done(null)
    }
    const file: DiskChange = { kind: 'replace', path, chunks: [], size: this.fileSize }
    this.disk.apply([file, folderSync(this.folder)], created, true)
  }

  /**
   * Erases what a refused write may have left on disk from `offset` on. Without this, a fragment could become part of the
   * log again once new records fill the space before it. Returns the file, which must be synced before any sender is told
   * of the refusal, or `null` when nothing was written.
   */
  eraseFrom(offset: number): DiskFile | null {
    const start = this.startOf(offset)
    if (!this.starts.includes(start)) return null
    const file = this.writable(offset)
    file.truncate(offset - start)
    file.truncate(this.fileSize)
    return file
  }

  /** Returns the file that was written last. */
  newest(): DiskFile {
    assert(this.writer !== null, 'nothing was written yet')
    return this.writer
  }

  /** Syncs the files written since the last sync, oldest first. */
  syncWritten(done: (error: DiskError | null) => void): void {
    const retired = this.retiredFiles[0]
    if (retired === undefined) return this.newest().sync(done)
    retired.sync((error) => {
      if (error !== null) return done(error)
      assert(this.retiredFiles[0] === retired, 'retired files are synced in order')
      this.retiredFiles.shift()
      this.close(retired)
      this.syncWritten(done)
    })
  }

  /** Returns the file that holds `offset`, for reading; `null` when the log does not have that offset (any more). */
  readable(offset: number): DiskFile | null {
    const start = this.startOf(offset)
    const first = this.starts[0]
    if (first === undefined || start < first || start >= this.endOffset) return null
    const open = this.readers.get(start)
    if (open !== undefined) return open
    if (this.readers.size >= READ_HANDLES_MAX) this.closeReader(this.readers.keys().next().value!)
    const file = this.open(start)
    this.readers.set(start, file)
    return file
  }

  /**
   * After recovery: opens the newest file and all files that may hold unsynced bytes from `offset` on, so that the next
   * `syncWritten` syncs them.
   */
  reopenFrom(offset: number): void {
    const newest = this.starts.at(-1)
    for (const start of this.starts) {
      if (start === newest || start + this.fileSize > offset) this.writable(start)
    }
  }

  /** Syncs everything from `offset` on before it returns. */
  syncFrom(offset: number): void {
    for (const start of this.starts) {
      if (start + this.fileSize > offset) this.readable(start)?.syncNow()
    }
    this.disk.syncDirectory(this.folder)
  }

  /**
   * Reads [from, to) and writes the same bytes back, then syncs them unless `sync` is false. Needed after a failed sync:
   * the system may mark pages as clean that never reached the disk, and then a later sync, even by another process,
   * reports success without writing them.
   */
  rewrite(from: number, to: number, sync = true): void {
    const buffer = Buffer.allocUnsafeSlow(REWRITE_BYTES)
    for (const start of this.starts) {
      const end = Math.min(to - start, this.fileSize)
      let at = Math.max(0, from - start)
      if (at >= end) continue
      const file = this.disk.open(this.pathOf(start))
      try {
        while (at < end) {
          const read = file.readNow(buffer, 0, Math.min(buffer.length, end - at), at)
          if (read === 0) break
          file.writeNow(buffer.subarray(0, read), at)
          at += read
        }
        if (sync) file.syncNow()
      } finally {
        file.close()
      }
    }
  }

  /** Overwrites the bytes at `offset` with `bytes` and syncs them. Rejects with a DiskError. */
  overwrite(offset: number, bytes: Uint8Array): Promise<void> {
    const start = this.startOf(offset)
    return new Promise((resolve, reject) => {
      const file = this.open(start)
      const end = (error: DiskError | null): void => {
        file.close()
        if (error === null) resolve()
        else reject(error)
      }
      file.write([bytes], offset - start, (error) => {
        if (error === null) file.sync(end)
        else end(error)
      })
    })
  }

  /** Marks the rest of a file as padding, and syncs that. Throws a DiskError. */
  padFrom(offset: number): void {
    const position = offset - this.startOf(offset)
    const head = Buffer.alloc(RECORD_BLANK_MIN_SIZE)
    encodeBlank(this.fileSize - position, head, 0)
    const file = this.readable(offset)!
    file.writeNow(head, position)
    file.syncNow()
  }

  /** Takes the oldest file out of the log, and returns its path for the caller to remove. */
  dropFirst(): string {
    const start = this.starts[0]
    assert(start !== undefined && this.starts.length > 1, 'the last log file stays')
    this.closeReader(start)
    this.starts.shift()
    this.recreatedStarts.delete(start)
    return this.pathOf(start)
  }

  /** Removes the only file of a log without records, so that the log can begin at another offset. */
  removeOnly(): void {
    const [start] = this.starts
    assert(start !== undefined && this.starts.length === 1, 'more than one log file')
    this.closeAll()
    this.disk.remove(this.pathOf(start))
    this.disk.syncDirectory(this.folder)
    this.starts = []
  }

  /** Removes the oldest file first. */
  removeAll(): void {
    this.closeAll()
    for (const start of this.starts.splice(0)) {
      this.disk.remove(this.pathOf(start))
      // A power cut may bring removed files back, but must not leave a gap between files.
      this.disk.syncDirectory(this.folder)
    }
  }

  modifiedMs(start: number): number {
    return this.disk.stat(this.pathOf(start))?.modifiedMs ?? 0
  }

  /**
   * Makes `end` the end of the log for good. Erases everything behind it: otherwise a stale record could one day stand
   * exactly at the end of newer ones and become part of the log again (rocketmq#10666). Without `sync` the caller must
   * sync the newest file before writing to it.
   */
  truncateAt(end: number, sync: boolean): void {
    applyNow(this.disk, this.dropFrom(end))
    const last = this.starts.at(-1)
    if (last !== undefined) {
      const file = this.disk.open(this.pathOf(last))
      file.truncate(Math.min(end - last, this.fileSize))
      file.truncate(this.fileSize)
      if (sync) file.syncNow()
      file.close()
    }
    // A killed process may have created the last file without syncing its name, and no later flush syncs the folder.
    this.disk.syncDirectory(this.folder)
  }

  /** The asynchronous form of `truncateAt` with `sync`. */
  truncate(end: number, done: Done): void {
    const changes = this.dropFrom(end)
    const last = this.starts.at(-1)!
    const path = this.pathOf(last)
    changes.push({ kind: 'replace', path, position: end - last, chunks: [], size: this.fileSize })
    const ended: Done = (error) => {
      this.isTruncating = false
      done(error)
    }
    this.isTruncating = true
    this.disk.apply(changes, ended, true)
  }

  /** Takes the files from `end` on out of the log, and returns the changes that remove them. */
  private dropFrom(end: number): DiskChange[] {
    this.closeAll()
    const changes: DiskChange[] = []
    for (let i = this.starts.length - 1; i >= 0; i--) {
      const start = this.starts[i]!
      if (start < end || (start === end && i === 0)) break
      this.starts.pop()
      this.recreatedStarts.delete(start)
      // Sync after each removal: a power cut may bring removed files back, but must not leave a gap between files.
      changes.push({ kind: 'remove', path: this.pathOf(start) }, folderSync(this.folder))
    }
    return changes
  }

  closeAll(): void {
    for (const file of this.held.keys()) this.release(file)
    this.writer?.close()
    this.writer = null
    this.writerStart = -1
    for (const file of this.retiredFiles.splice(0)) file.close()
    this.closeReaders()
  }

  closeReaders(): void {
    for (const start of this.readers.keys()) this.closeReader(start)
  }

  private closeReader(start: number): void {
    const file = this.readers.get(start)
    if (file !== undefined) this.close(file)
    this.readers.delete(start)
  }

  pathOf(start: number): string {
    return `${this.folder}/${logFileName(start)}`
  }
}

export function logFileName(start: number): string {
  return String(start).padStart(20, '0')
}

/** Returns the first offsets of the commit log files in a folder, ascending. */
export function logFileStarts(disk: Disk, folder: string): number[] {
  return disk
    .list(folder)
    .filter((name) => /^\d{20}$/.test(name))
    .map(Number)
}

export interface ListedFile {
  readonly start: number
  readonly size: number
}

/** Returns the commit log files in a folder, ascending. */
export function listLogFiles(disk: Disk, folder: string): ListedFile[] {
  return logFileStarts(disk, folder).map((start) => ({
    start,
    size: disk.stat(`${folder}/${logFileName(start)}`)?.size ?? 0,
  }))
}

/** Returns why these files do not form a log, or null. `crashed`: the store was not closed cleanly. Without I/O. */
export function logFilesRefusal(
  { fileSize, folder }: { readonly folder: string; readonly fileSize: number },
  files: readonly ListedFile[],
  crashed: boolean,
): { code: 'STORE_CONFIG_MISMATCH' | 'STORE_CORRUPT'; message: string } | null {
  for (const [i, { size, start }] of files.entries()) {
    const name = logFileName(start)
    // A crash between creating a file and setting its size leaves a short last file. Any other difference is another
    // config. If such a file were accepted, it would get the new size, and the right config would not open it any more.
    const mayBeShort = i === files.length - 1 && (crashed || size === 0)
    if (size > fileSize || (size < fileSize && !mayBeShort)) {
      const message = `${name} has ${size} bytes, but mappedFileSizeCommitLog is ${fileSize}: set it to the size of the files, or copy this file again if it was truncated`
      return { code: 'STORE_CONFIG_MISMATCH', message }
    }
    const previous = files[i - 1]?.start
    if (start % fileSize !== 0 || (previous !== undefined && start !== previous + fileSize)) {
      const message = `commit log file ${name} does not follow ${previous}: restore the missing files from ${folder}/${logFileName((previous ?? 0) + fileSize)} on, or create each as an empty file of ${fileSize} bytes to continue without its messages`
      return { code: 'STORE_CORRUPT', message }
    }
  }
  return null
}

/** Returns the error of a read at an offset that the log does not have (any more). */
export function notInLog(offset: number): DiskError {
  return Object.assign(new Error(`the commit log does not contain offset ${offset}`), {
    code: 'ENOENT',
  })
}
