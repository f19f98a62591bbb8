import { diskErrorKind } from '@apogee/env'

/**
 * Whether a read has failed because of the place on the disk, so that the record may never come back. Errors of the other
 * kinds say nothing about the place: they pass, or an operator removes their cause.
 */
export function isBadPlace(error: unknown): boolean {
  const kind = diskErrorKind(error)
  return kind === 'failing' || kind === 'other'
}
