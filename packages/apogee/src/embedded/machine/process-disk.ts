import type {
  Disk,
  DiskChange,
  DiskError,
  DiskFile,
  DiskPiece,
  Done,
  OpenOptions,
  ReadLane,
} from '@apogee/env'
import type { Activity } from './activity.ts'
import type { ProcessGate } from './process-gate.ts'

type ReadDone = (error: DiskError | null, bytesRead: number) => void

/** Open files and pending calls of a process. As in a kernel, they end with the process. */
interface Held {
  readonly gate: ProcessGate
  readonly files: Set<DiskFile>
  begin(): void
  end(): void
}

/**
 * The disk of one embedded process. When the process is killed, calls that are under way still reach the disk, as those
 * of a real process do, but their callbacks never run. Its open files are closed, and its locks are released.
 */
export class ProcessDisk implements Disk {
  readonly isWindows: boolean
  private readonly disk: Disk
  private readonly held: Held
  private readonly locks = new Set<{ release(): void }>()
  private underWay = 0
  private idle: (() => void) | null = null

  constructor(disk: Disk, gate: ProcessGate, activity: Activity) {
    this.disk = disk
    this.isWindows = disk.isWindows === true
    this.held = {
      gate,
      files: new Set(),
      begin: () => {
        this.underWay++
        activity.begin()
      },
      end: () => {
        this.underWay--
        activity.end()
        if (this.underWay === 0) this.idle?.()
      },
    }
  }

  open(path: string, options?: OpenOptions): DiskFile {
    const file = this.disk.open(path, options)
    this.held.files.add(file)
    return new ProcessDiskFile(file, this.held)
  }

  exists(path: string): boolean {
    return this.disk.exists(path)
  }

  list(folder: string): string[] {
    return this.disk.list(folder)
  }

  stat(path: string): ReturnType<Disk['stat']> {
    return this.disk.stat(path)
  }

  makeFolder(folder: string): void {
    this.disk.makeFolder(folder)
  }

  rename(from: string, to: string): void {
    this.disk.rename(from, to)
  }

  remove(path: string): void {
    this.disk.remove(path)
  }

  syncDirectory(folder: string): void {
    this.disk.syncDirectory(folder)
  }

  space(path: string): { total: number; free: number } {
    return this.disk.space(path)
  }

  writeMany(pieces: readonly DiskPiece[], options: { sync: boolean }, done: Done): void {
    this.disk.writeMany(pieces, options, reported(this.held, done))
  }

  apply(changes: readonly DiskChange[], done: Done, isUrgent?: boolean): void {
    this.disk.apply(changes, reported(this.held, done), isUrgent)
  }

  lock(path: string): { release(): void } | null {
    const lock = this.disk.lock(path)
    if (lock === null) return null
    this.locks.add(lock)
    return {
      release: () => {
        this.locks.delete(lock)
        lock.release()
      },
    }
  }

  bootId(): string | null {
    return this.disk.bootId()
  }

  /** Ends the use of the disk. Waits for calls that are under way, then closes all files and releases all locks. */
  async takeBack(): Promise<void> {
    if (this.underWay > 0) await new Promise<void>((resolve) => (this.idle = resolve))
    for (const file of this.held.files) file.close()
    this.held.files.clear()
    for (const lock of this.locks) lock.release()
    this.locks.clear()
  }
}

function reported(held: Held, done: Done): Done {
  held.begin()
  return (error) => {
    held.end()
    held.gate.run(() => done(error))
  }
}

class ProcessDiskFile implements DiskFile {
  private readonly file: DiskFile
  private readonly held: Held

  constructor(file: DiskFile, held: Held) {
    this.file = file
    this.held = held
  }

  get path(): string {
    return this.file.path
  }

  size(): number {
    return this.file.size()
  }

  readNow(...call: Parameters<DiskFile['readNow']>): number {
    return this.file.readNow(...call)
  }

  read(
    into: Uint8Array,
    offset: number,
    length: number,
    position: number,
    done: ReadDone,
    lane?: ReadLane,
  ): void {
    this.held.begin()
    const ended: ReadDone = (error, bytesRead) => {
      this.held.end()
      this.held.gate.run(() => done(error, bytesRead))
    }
    this.file.read(into, offset, length, position, ended, lane)
  }

  write(chunks: readonly Uint8Array[], position: number, done: Done): void {
    this.file.write(chunks, position, reported(this.held, done))
  }

  writeNow(bytes: Uint8Array, position: number): void {
    this.file.writeNow(bytes, position)
  }

  sync(done: Done): void {
    this.file.sync(reported(this.held, done))
  }

  syncNow(): void {
    this.file.syncNow()
  }

  truncate(size: number): void {
    this.file.truncate(size)
  }

  close(): void {
    this.held.files.delete(this.file)
    this.file.close()
  }
}
