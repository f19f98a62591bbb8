import { diskErrorKind } from '@apogee/env'

/**
 * Whether a read has failed because of a bad area of the disk, so that the record may be lost for good. Other errors say
 * nothing about that area: they are transient, or an operator can remove their cause.
 */
export function isBadPlace(error: unknown): boolean {
  const kind = diskErrorKind(error)
  return kind === 'failing' || kind === 'other'
}
