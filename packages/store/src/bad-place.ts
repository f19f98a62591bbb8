import type { DiskError } from '@apogee/env'

/**
 * Errors of opening a file. They say nothing about the place on the disk: they pass, or an operator removes their
 * cause.
 */
const ERRORS_OF_OPENING: ReadonlySet<string> = new Set([
  'EACCES',
  // A consume queue is being rebuilt.
  'EAGAIN',
  'EMFILE',
  'ENFILE',
  'ENOMEM',
  'EPERM',
])

/** Whether a read has failed because of the place on the disk, so that the record may never come back. */
export function isBadPlace(error: unknown): boolean {
  return !ERRORS_OF_OPENING.has((error as DiskError).code)
}
