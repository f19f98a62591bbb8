import { addressServerUrl } from '@apogee/base'
import type { ConfigProblem, ConfigValuesOf } from '@apogee/remoting'
import { addressServerKeys } from './address-server-keys.ts'

type Values = ConfigValuesOf<typeof addressServerKeys> & { namesrvAddr: string }

/** Earlier versions ignored these settings, so a mistake in them must not prevent startup. */
export function toleratedForAddressServer(problem: ConfigProblem): ConfigProblem {
  return Object.hasOwn(addressServerKeys, problem.key)
    ? { ...problem, severity: 'warning' }
    : problem
}

/** Sets an empty namesrvAddr to the URL that the settings describe. Returns a warning if they describe none. */
export function applyAddressServer(values: Values): ConfigProblem[] {
  if (!values.fetchNamesrvAddrByAddressServer || values.namesrvAddr !== '') return []
  const domain = values.rmqAddressServerDomain
  const url = addressServerUrl(domain, values.rmqAddressServerSubGroup)
  if (url !== null) {
    values.namesrvAddr = url
    return []
  }
  const reason =
    domain === ''
      ? 'has no default, but fetchNamesrvAddrByAddressServer requires it'
      : 'must be a host or host:port that forms a URL with rmqAddressServerSubGroup'
  const message = `${reason}; without it or namesrvAddr, the broker registers with no NameServer`
  const key = 'rmqAddressServerDomain'
  return [{ code: 'CONFIG_BAD_VALUE', severity: 'warning', key, value: domain, message }]
}
