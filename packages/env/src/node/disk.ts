import {
  closeSync,
  existsSync,
  fstatSync,
  ftruncateSync,
  openSync,
  readdirSync,
  readFileSync,
  statfsSync,
  statSync,
  unlinkSync,
} from 'node:fs'
import { dirname, win32 } from 'node:path'
import { ApogeeError } from '@apogee/base'
import { listedNames } from '../foreign-names.ts'
import type {
  Disk,
  DiskChange,
  DiskFile,
  DiskLock,
  DiskPiece,
  Done,
  OpenOptions,
} from '../ports.ts'
import { applyChanges } from './background-writes.ts'
import { NodeDiskFile } from './disk-file.ts'
import { takeLock } from './disk-lock.ts'
import { isErrno, makeFolders, openFile } from './open-file.ts'
import { removeFolderNow } from './remove-folder.ts'
import { renameNow } from './rename.ts'
import { systemFailure } from './system-failure.ts'
import { ManyWriter, type WriteManyOptions } from './write-many.ts'
import { syncFolderNow } from './write-pieces.ts'

const BOOT_ID = '/proc/sys/kernel/random/boot_id'
const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/

/**
 * The file system of this machine. Files get mode 0600 and folders 0700, or 0660 and 0770 in a folder that its group may
 * write to. A symbolic link is not opened as a file.
 */
export class NodeDisk implements Disk {
  readonly isWindows: boolean = process.platform === 'win32'
  private readonly many: ManyWriter

  constructor(options: WriteManyOptions = {}) {
    this.many = new ManyWriter(options)
  }

  open(path: string, options: OpenOptions = {}): DiskFile {
    return attempt('open', path, () => {
      if (options.readOnly === true) return new NodeDiskFile(path, openSync(path, 'r'), 0)
      const fd = openFile(path, options.create === true, options.ownerOnly)
      try {
        const stat = fstatSync(fd)
        if (stat.size < (options.size ?? 0)) ftruncateSync(fd, options.size)
      } catch (error) {
        closeSync(fd)
        throw error
      }
      const zerosMax = options.syncedAppends === true ? (options.size ?? 0) : 0
      return new NodeDiskFile(path, fd, zerosMax)
    })
  }

  exists(path: string): boolean {
    return existsSync(path)
  }

  list(folder: string): string[] {
    try {
      return listedNames(readdirSync(folder))
    } catch (error) {
      if (isErrno(error, 'ENOENT')) return []
      throw systemFailure(error, 'readdir', folder)
    }
  }

  stat(
    path: string,
  ): { size: number; allocated: number; modifiedMs: number; isFolder: boolean } | null {
    return attempt('stat', path, () => {
      const stat = statSync(path, { throwIfNoEntry: false })
      if (stat === undefined) return null
      return {
        size: stat.size,
        allocated: stat.blocks * 512,
        modifiedMs: stat.mtimeMs,
        isFolder: stat.isDirectory(),
      }
    })
  }

  makeFolder(folder: string): void {
    attempt('mkdir', folder, () => makeFolders(folder))
  }

  rename(from: string, to: string): void {
    attempt('rename', from, () => renameNow(from, to))
  }

  remove(path: string): void {
    attempt('remove', path, () => {
      try {
        unlinkSync(path)
      } catch (error) {
        if (isErrno(error, 'ENOENT')) return
        // For a folder, unlink fails with EISDIR on Linux, and with EPERM in POSIX and on macOS.
        if (!isErrno(error, 'EISDIR') && !isErrno(error, 'EPERM')) throw error
        removeFolderNow(path)
      }
    })
  }

  syncDirectory(folder: string): void {
    syncFolderNow(folder)
  }

  space(path: string): { total: number; free: number } {
    return attempt('statfs', path, () => {
      let existing = path
      while (!existsSync(existing) && dirname(existing) !== existing) existing = dirname(existing)
      return spaceOf(statfsSync(existing))
    })
  }

  writeMany(pieces: readonly DiskPiece[], options: { sync: boolean }, done: Done): void {
    this.many.submit({ pieces, sync: options.sync, done })
  }

  apply(changes: readonly DiskChange[], done: Done, isUrgent = false): void {
    // Otherwise each folder takes three turns of the event loop, which are long under load.
    const isForWorker =
      !isUrgent &&
      changes.length > this.many.smallCallPiecesMax &&
      changes.every(({ kind }) => kind === 'syncDirectory')
    if (isForWorker) this.many.submit({ folders: changes.map(({ path }) => path), done })
    else void applyChanges(changes, done, isUrgent)
  }

  /** Ends the worker thread, if large `writeMany` calls have started one. Later calls start a new one. */
  close(): Promise<void> {
    return this.many.close()
  }

  lock(path: string): DiskLock | null {
    // A network share may not enforce the lock, and two brokers would then write to the same store.
    if (this.isWindows && win32.toNamespacedPath(path).startsWith('\\\\?\\UNC\\')) {
      const text = `on Windows, a store on a network share is not supported (${path}): use a local drive`
      throw new ApogeeError('STORE_PLATFORM_UNSUPPORTED', text)
    }
    // Write the same four bytes as Apache's broker, durably: a later write is the sign that such a broker has run.
    const file = this.open(path, { create: true })
    try {
      if (file.size() === 0) {
        file.writeNow(Buffer.from('lock'), 0)
        file.syncNow()
      }
    } finally {
      file.close()
    }
    return attempt('lock', path, () => takeLock(path))
  }

  bootId(): string | null {
    return readBootId()
  }

  fileId(path: string): string | null {
    return attempt('stat', path, () => {
      // File systems use the number of a removed file again, but not its time of birth.
      const stat = statSync(path, { bigint: true, throwIfNoEntry: false })
      return stat === undefined ? null : `${stat.ino}-${stat.birthtimeNs}`
    })
  }
}

/**
 * Returns the space in bytes. Blocks are counted in units of `frsize`, which differs from `bsize` on some file systems.
 * Node.js before 26 has no `frsize`.
 */
export function spaceOf(
  stat: Record<'blocks' | 'bfree' | 'bavail' | 'bsize', number> & { frsize?: number },
): { total: number; free: number } {
  const unit = stat.frsize || stat.bsize
  return { total: (stat.blocks - stat.bfree + stat.bavail) * unit, free: stat.bavail * unit }
}

function attempt<T>(call: string, path: string, run: () => T): T {
  try {
    return run()
  } catch (error) {
    throw systemFailure(error, call, path)
  }
}

/**
 * Implements Disk.bootId. Only Linux has the id in a file. Other systems would need another process to read it, so they
 * return `null`.
 */
export function readBootId(path: string = BOOT_ID): string | null {
  try {
    const text = readFileSync(path, 'latin1').trim()
    return UUID.test(text) ? text : null
  } catch {
    // The file is missing or not readable. Recovery then has to assume that the machine has lost power, and checks more.
    return null
  }
}
