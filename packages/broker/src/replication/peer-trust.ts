import { type AccessControl, PROCESS_USER } from '@apogee/access'
import type { Env } from '@apogee/env'
import { PeerTrust } from '@apogee/ha'
import { PeerFilter } from '@apogee/ha/peer-filter'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { BrokerConfigValues } from '../config/config-table.ts'
import { allowedNetworks } from '../config/contradictions.ts'
import { replicationKeys } from '../config/replication-keys.ts'

/** Returns the rules by which this broker admits its master, its slaves or the other members of its Raft group. */
export function peerTrust(config: BrokerConfig, access: AccessControl | null, env: Env): PeerTrust {
  const { values } = config
  const listed = access && new PeerFilter(listedPeers(values), env)
  const trust = new PeerTrust({
    secrets: () => secretsOf(values, access),
    // A dry run does not open what haSharedSecret protects without access control.
    isDryRun: () => access?.isDryRun === true && values.haSharedSecret === '',
    admitsApache: (host) => listed?.allows(host) ?? true,
    onUnproven: (host) => {
      access?.refuse({ user: '', host, request: 'REPLICATION' }, { reason: 'unsigned' })
    },
  })
  config.onChange(() => trust.enforce())
  return trust
}

/**
 * Says by what peers prove themselves: `secret` is haSharedSecret, and `credentials` are
 * innerClientAuthenticationCredentials. With `none` they prove nothing, and with `nobody` they cannot.
 */
export function replicationProof(
  { haSharedSecret }: BrokerConfigValues,
  access: AccessControl | null,
): 'secret' | 'credentials' | 'nobody' | 'none' {
  if (haSharedSecret !== '') return 'secret'
  if (access === null) return 'none'
  return innerPasswords(access).length > 0 ? 'credentials' : 'nobody'
}

function secretsOf(values: BrokerConfigValues, access: AccessControl | null): string[] {
  const { haSharedSecret, haSharedSecretPrevious } = values
  const previous = haSharedSecretPrevious === '' ? [] : [haSharedSecretPrevious]
  if (access === null) return [haSharedSecret, ...previous]
  const derived = innerPasswords(access).map((password) => `inner credentials\0${password}`)
  return [...(haSharedSecret === '' ? [] : [haSharedSecret]), ...derived, ...previous]
}

/** The configured password comes first. During a rotation, the table of users has another one. */
function innerPasswords(access: AccessControl): readonly string[] {
  const { inner } = access
  if (inner === null || inner.accessKey === PROCESS_USER) return []
  return [...new Set([inner.secretKey, ...access.account(inner.accessKey)!.user.passwords])]
}

/** The peers that the operator has named one by one. Neither a network nor the default names a peer. */
function listedPeers(values: BrokerConfigValues): string[] {
  if (values.haAllowedPeers === replicationKeys.haAllowedPeers.default) return []
  return allowedNetworks(values).filter((entry) => !entry.includes('/'))
}
