import { crc32 } from 'node:zlib'
import { ApogeeError } from '@apogee/base'
import { asPromise, type Disk, type OpenOptions } from '@apogee/env'
import { folderOf } from '../folders.ts'
import type { FileOnDisk, FileStamp } from './file-state.ts'
import type { FileVersion } from './file-version.ts'

/** Waits until more bytes may be read. Resolves to false to end the check. */
export type Pace = (bytes: number) => Promise<boolean>

/** A larger file was not written by a broker. */
const FILE_BYTES_MAX = 256 * 1024 * 1024
const BLOCK_BYTES = 1 << 20

/** Returns null for a missing or empty file. Throws a DiskError or CONFIG_FILE_TOO_LARGE. */
export function readWhole(disk: Disk, path: string, options: OpenOptions): Buffer | null {
  if (!disk.exists(path)) return null
  const file = disk.open(path, options)
  try {
    const size = file.size()
    if (size > FILE_BYTES_MAX) {
      throw new ApogeeError(
        'CONFIG_FILE_TOO_LARGE',
        `${path} has ${size} bytes, and the limit is ${FILE_BYTES_MAX}: restore it from a backup, or move it away`,
      )
    }
    const bytes = Buffer.alloc(size)
    const length = file.readNow(bytes, 0, size, 0)
    return length === 0 ? null : bytes.subarray(0, length)
  } finally {
    file.close()
  }
}

/** Returns null also for an unreadable file, which the caller treats as damaged. */
export function readIfPossible(disk: Disk, path: string, options: OpenOptions): Buffer | null {
  try {
    return readWhole(disk, path, options)
  } catch {
    return null
  }
}

/** Reads a file and its backup. Throws like `readWhole`. */
export function readWithBackup(disk: Disk, path: string, options: OpenOptions): FileOnDisk {
  const bytes = readWhole(disk, path, options)
  // An unreadable backup must not keep an intact file from loading. The scrub reports it.
  const read = bytes === null ? readWhole : readIfPossible
  const backup = `${path}.bak`
  const backupId = disk.fileId?.(backup) ?? null
  return { ...stampOf(disk, path), bytes, backupBytes: read(disk, backup, options), backupId }
}

/** Throws a DiskError. */
export function stampOf(disk: Disk, path: string): FileStamp {
  return {
    modifiedMs: disk.stat(path)?.modifiedMs ?? 0,
    backupModifiedMs: disk.stat(`${path}.bak`)?.modifiedMs ?? 0,
    id: disk.fileId?.(path) ?? null,
    folderId: disk.fileId?.(folderOf(path)) ?? null,
  }
}

/**
 * Reads a file outside the event loop. Resolves to null if it is missing or empty, and to undefined if `pace` ends the
 * read. Rejects with a DiskError.
 */
export async function readVersion(
  disk: Disk,
  path: string,
  pace: Pace,
): Promise<FileVersion | null | undefined> {
  if (!disk.exists(path)) return null
  const file = disk.open(path, { readOnly: true })
  try {
    const size = file.size()
    const block = Buffer.allocUnsafe(Math.min(size, BLOCK_BYTES))
    let crc = 0
    for (let at = 0; at < size; at += BLOCK_BYTES) {
      const length = await asPromise<number>((done) =>
        file.read(block, 0, block.length, at, done, 'background'),
      )
      crc = crc32(block.subarray(0, length), crc)
      if (!(await pace(length))) return undefined
    }
    return size === 0 ? null : `${size}:${crc}`
  } finally {
    file.close()
  }
}
