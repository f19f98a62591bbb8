import type { Disk, DiskError, Done } from '@apogee/env'
import { readAt, writeAt } from '../file-access.ts'
import { folderOf, folderSync } from '../folders.ts'

/** A file of fixed size. Parts of it are overwritten and synced without blocking the loop. */
export class SmallFile {
  private readonly path: string
  private readonly size: number
  private readonly disk: Disk
  /** Whether this process has synced the file's name. */
  private isNamed = false

  constructor(path: string, size: number, disk: Disk) {
    this.path = path
    this.size = size
    this.disk = disk
  }

  get exists(): boolean {
    return this.disk.exists(this.path)
  }

  /** Returns the first `length` bytes; missing ones are zeros. Throws a DiskError. */
  read(length: number): Buffer {
    const bytes = Buffer.alloc(length)
    if (this.disk.exists(this.path)) readAt(this.disk, this.path, 0, length).copy(bytes)
    return bytes
  }

  /**
   * Writes and syncs `bytes` at `position`. Each call opens the file again, because a handle whose sync has failed must
   * not be used for another sync.
   */
  write(bytes: Uint8Array, position: number, done: Done): void {
    const isNew = !this.isNamed && !this.disk.exists(this.path)
    const piece = { path: this.path, size: this.size, position, bytes }
    this.disk.writeMany([piece], { sync: true }, (error) => this.written(error, isNew, done))
  }

  /** Writes and syncs `bytes` in the existing file before it returns. Throws a DiskError. */
  writeNow(bytes: Uint8Array, position: number): void {
    writeAt(this.disk, this.path, position, bytes)
  }

  private written(error: DiskError | null, isNew: boolean, done: Done): void {
    if (this.isNamed || (error !== null && !isNew)) return done(error)
    // If the first sync of a new file fails, its size may be lost too, and writing the same bytes again would not
    // restore it: remove the file.
    const removal = { kind: 'remove', path: this.path } as const
    this.disk.apply([error === null ? folderSync(folderOf(this.path)) : removal], (failure) => {
      this.isNamed = error === null && failure === null
      done(error ?? failure)
    })
  }
}
