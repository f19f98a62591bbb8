import type { Disk, DiskFile } from '@apogee/env'

/** A file that would exceed this size becomes `<path>.1`, and replaces the one before it. */
export const AUDIT_FILE_BYTES: number = 4 * 1024 * 1024
/** Lines that a server without files keeps. */
const MEMORY_LINES_MAX = 2000
const NEWLINE = 0x0a

/** A bounded sequence of lines. The oldest ones make room. */
export interface Lines {
  /** Throws a DiskError. */
  append(line: string): void
  /** Yields the lines, the latest first. Throws a DiskError. */
  latest(): Iterable<string>
  close(): void
}

export class MemoryLines implements Lines {
  private lines: string[] = []

  append(line: string): void {
    if (this.lines.push(line) > MEMORY_LINES_MAX) this.lines.shift()
  }

  latest(): Iterable<string> {
    return this.lines.toReversed()
  }

  close(): void {
    this.lines = []
  }
}

/** Lines in a file that only its owner can read. A line is written at once, and synced without waiting for that. */
export class AuditFile implements Lines {
  private readonly path: string
  private readonly disk: Disk
  private readonly syncFailed: (error: Error) => void
  private file: DiskFile | null = null
  private isSyncing = false
  private hasUnsynced = false

  constructor(path: string, disk: Disk, syncFailed: (error: Error) => void) {
    this.path = path
    this.disk = disk
    this.syncFailed = syncFailed
  }

  append(line: string): void {
    const bytes = Buffer.from(`${line}\n`)
    try {
      if (this.opened().size() + bytes.length > AUDIT_FILE_BYTES) {
        this.close()
        this.disk.rename(this.path, `${this.path}.1`)
      }
      const file = this.opened()
      file.writeNow(bytes, file.size())
    } catch (error) {
      // The next line opens the file again, and ends a line that was written in part.
      this.close()
      throw error
    }
    this.hasUnsynced = true
    this.sync()
  }

  *latest(): Generator<string> {
    for (const path of [this.path, `${this.path}.1`]) {
      if (!this.disk.exists(path)) continue
      const file = this.disk.open(path, { ownerOnly: true })
      const bytes = Buffer.alloc(Math.min(file.size(), AUDIT_FILE_BYTES))
      try {
        file.readNow(bytes, 0, bytes.length, file.size() - bytes.length)
      } finally {
        file.close()
      }
      yield* bytes.toString().split('\n').reverse()
    }
  }

  close(): void {
    this.isSyncing = false
    this.sync()
    this.file?.close()
    this.file = null
  }

  private opened(): DiskFile {
    if (this.file !== null) return this.file
    const file = this.disk.open(this.path, { create: true, ownerOnly: true })
    this.file = file
    const folder = this.path.slice(0, this.path.lastIndexOf('/')) || '/'
    const last = Buffer.of(NEWLINE)
    if (file.size() > 0) file.readNow(last, 0, 1, file.size() - 1)
    else this.disk.syncDirectory(folder)
    if (last[0] !== NEWLINE) file.writeNow(Buffer.of(NEWLINE), file.size())
    return file
  }

  private sync(): void {
    if (this.isSyncing || !this.hasUnsynced || this.file === null) return
    this.isSyncing = true
    this.hasUnsynced = false
    this.file.sync((error) => {
      this.isSyncing = false
      if (error !== null) this.syncFailed(error)
      this.sync()
    })
  }
}
