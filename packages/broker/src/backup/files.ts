// Reads and writes the files of backups and restores without blocking the loop. Everything here throws DiskErrors.

import { asPromise, type Disk, type DiskFile } from '@apogee/env'

/** The files that Disk.lock makes. */
export const LOCK_FILES: readonly string[] = ['lock', 'lock.owner']

/** Returns fewer than `length` bytes only at the end of the file. */
export function readAt(file: DiskFile, position: number, length: number): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(length)
  return new Promise((resolve, reject) => {
    file.read(bytes, 0, length, position, (error, count) =>
      error === null ? resolve(bytes.subarray(0, count)) : reject(error),
    )
  })
}

export function writeAt(file: DiskFile, position: number, bytes: Buffer): Promise<void> {
  return asPromise((done) => file.write([bytes], position, done))
}

export function syncFile(file: DiskFile): Promise<void> {
  return asPromise((done) => file.sync(done))
}

/** Returns null when the file is missing. */
export async function readFile(disk: Disk, path: string): Promise<Buffer | null> {
  if (disk.stat(path) === null) return null
  const file = disk.open(path, { readOnly: true })
  try {
    return await readAt(file, 0, file.size())
  } finally {
    file.close()
  }
}

/** Writes and syncs a file. The caller syncs its folder. */
export async function writeFile(
  disk: Disk,
  path: string,
  bytes: Buffer,
  ownerOnly: boolean,
): Promise<void> {
  const file = disk.open(path, { create: true, ownerOnly })
  try {
    file.truncate(0)
    await writeAt(file, 0, bytes)
    await syncFile(file)
  } finally {
    file.close()
  }
}

/** After a crash, the path has the old content or the new one. */
export async function replaceFile(disk: Disk, path: string, bytes: Buffer): Promise<void> {
  await writeFile(disk, `${path}.tmp`, bytes, false)
  disk.rename(`${path}.tmp`, path)
  disk.syncDirectory(path.slice(0, path.lastIndexOf('/')))
}
