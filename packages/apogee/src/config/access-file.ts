import { existsSync, statSync } from 'node:fs'
import { ApogeeError } from '@apogee/base'

/**
 * Returns the path of the file in a store that turns access control on. It has the form of broker.conf, and only the
 * owner of the store can read it.
 */
export function accessFileOf(store: string): string {
  return `${store}/secrets/access.conf`
}

/** Throws CONFIG_UNREADABLE when the folder cannot be searched: a server must not start open because of that. */
export function hasAccessFile(store: string): boolean {
  if (!existsSync(`${store}/secrets`)) return false
  const path = accessFileOf(store)
  try {
    return statSync(path, { throwIfNoEntry: false }) !== undefined
  } catch (cause) {
    const text = `cannot read ${path}: ${(cause as Error).message}`
    throw new ApogeeError('CONFIG_UNREADABLE', text, { cause })
  }
}
