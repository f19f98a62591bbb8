import { CREDENTIAL_KEYS, credentialsOf } from '@apogee/access'
import { isMalformed } from '@apogee/base'
import { accessFileOf } from '../../config/access-file.ts'
import { type BrokerSources, brokerSettings } from '../../config/broker-settings.ts'
import { type Secured, secureStore } from '../../secure/secure-files.ts'

/**
 * Generates the secrets of the store for `--secure`, unless a file, a variable or a flag has credentials of its own.
 * Returns the administrator for the context; null when these credentials are malformed, which the start reports.
 */
export async function secureStart(
  sources: BrokerSources,
): Promise<Pick<Secured, 'admin' | 'isNew' | 'place'> | null> {
  const { config, origins } = brokerSettings(sources)
  const place = config.values.storePathRootDir
  const key = CREDENTIAL_KEYS.find((one) => config.values[one] !== '')
  if (key === undefined || origins.get(key)!.name.startsWith(`${accessFileOf(place)}:`))
    return await secureStore(place)
  const admin = credentialsOf(config.values, key)
  return admin === null || isMalformed(admin) ? null : { admin, isNew: false, place }
}
