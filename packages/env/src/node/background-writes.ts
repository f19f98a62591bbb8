import { type FileHandle, open, unlink } from 'node:fs/promises'
import { DiskFailure, errorField } from '../failures.ts'
import type { DiskChange, DiskReplacement, Done } from '../ports.ts'
import { isErrno, openOrCreate } from './open-file.ts'
import { removeFolder } from './remove-folder.ts'
import { renameFile } from './rename.ts'
import { systemFailure } from './system-failure.ts'

let last: Promise<unknown> = Promise.resolve()

/**
 * Runs the background writes of this process one at a time. The commit log uses two more threads of libuv's pool, so a
 * stalled disk leaves one of the four for reads and DNS. Each file's owner has at most one task in the queue.
 */
export function inBackground(task: () => Promise<void>): Promise<void> {
  const result = last.then(task)
  last = Promise.allSettled([result])
  return result
}

/** Implements `Disk.apply`. */
export async function applyChanges(
  changes: readonly DiskChange[],
  done: Done,
  isUrgent: boolean,
): Promise<void> {
  for (const change of changes) {
    try {
      await (isUrgent ? perform(change) : inBackground(() => perform(change)))
    } catch (error) {
      const call = errorField(error, 'syscall')
      setImmediate(
        done,
        systemFailure(error, typeof call === 'string' ? call : change.kind, change.path),
      )
      return
    }
  }
  setImmediate(done, null)
}

export async function writeWhole(
  file: FileHandle,
  path: string,
  bytes: Uint8Array,
  position: number,
): Promise<void> {
  for (let total = 0; total < bytes.length; ) {
    const { bytesWritten } = await file.write(bytes, total, bytes.length - total, position + total)
    if (bytesWritten === 0) throw new DiskFailure('EIO', 'write', path)
    total += bytesWritten
  }
}

async function perform(change: DiskChange): Promise<void> {
  const { path } = change
  if (change.kind === 'rename') await renameFile(path, change.to)
  else if (change.kind === 'replace') await replace(change)
  else if (change.kind === 'remove') {
    await unlink(path).catch(async (error: unknown) => {
      if (isErrno(error, 'EISDIR') || isErrno(error, 'EPERM')) await removeFolder(path)
      else if (!isErrno(error, 'ENOENT')) throw error
    })
  } else if (process.platform !== 'win32') {
    const folder = await open(path, 'r')
    try {
      await folder.sync()
    } finally {
      await folder.close()
    }
  }
}

async function replace(change: DiskReplacement): Promise<void> {
  const file = await openOrCreate(change.path, change.ownerOnly)
  try {
    let end = change.position ?? 0
    for (const chunk of change.chunks) {
      await writeWhole(file, change.path, chunk, end)
      end += chunk.length
    }
    await file.truncate(end)
    if (change.size !== undefined) await file.truncate(change.size)
    await file.datasync()
  } finally {
    await file.close()
  }
}
