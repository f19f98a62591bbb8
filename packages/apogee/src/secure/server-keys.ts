import { type AccessValues, credentialsOf } from '@apogee/access'
import { isMalformed } from '@apogee/base'
import { readConfFile } from '../config/conf-file.ts'
import { resolveSecret, secretVariables } from '../config/secrets.ts'

const KEY = 'innerClientAuthenticationCredentials'

/**
 * Returns the keys with which the servers of these files sign their requests to each other; null when they have none.
 * Throws CONFIG_UNREADABLE, CONFIG_SECRET_UNREADABLE.
 */
export function serverKeysIn(
  paths: readonly string[],
): { accessKey: string; secretKey: string } | null {
  const entries = [...secretVariables(process.env), ...paths.flatMap(readConfFile)]
  const text = entries.find(({ key, value }) => key === KEY && value.trim() !== '')?.value
  if (text === undefined) return null
  const keys = credentialsOf({ [KEY]: resolveSecret(text, process.env) } as AccessValues, KEY)
  return isMalformed(keys) ? null : keys
}
