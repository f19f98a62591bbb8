// The checkpoints do not show a run of Apache's broker that stored no message. But at each start, that broker writes "lock"
// over the first four bytes of the file `lock`, and leaves the rest. Unlike a modification time, this survives a copy.
import type { Disk } from '@apogee/env'
import { isBadPlace } from '../bad-place.ts'
import { readAt, writeAt } from '../file-access.ts'

const MARK = 'used by Apogee\n'
const OVERWRITTEN = `lock${MARK.slice(4)}`

/** Whether Apache's broker has started since `markLock`. Throws a DiskError. */
export function hasApacheRun(disk: Disk, root: string): boolean {
  return contentOf(disk, root) === OVERWRITTEN
}

/** Whether it is certain that Apache's broker has not started since `markLock`. Throws a DiskError. */
export function isLockMarked(disk: Disk, root: string): boolean {
  return contentOf(disk, root) === MARK
}

/** Throws a DiskError. */
export function markLock(disk: Disk, root: string): void {
  if (!isLockMarked(disk, root)) writeAt(disk, `${root}/lock`, 0, Buffer.from(MARK))
}

function contentOf(disk: Disk, root: string): string {
  try {
    return readAt(disk, `${root}/lock`, 0, MARK.length).toString('latin1')
  } catch (error) {
    if (isBadPlace(error)) return ''
    throw error
  }
}
