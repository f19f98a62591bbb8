// The advice for a slave or follower that does not replicate, by the problem that it reports.
import { parseAddress } from '@apogee/remoting'
import type { ReplicaStatus } from '../../operations/replica-status.ts'
import { addressKind } from './advertised-address.ts'

/** The first pattern that matches the problem gives the hint. */
const HINTS: readonly (readonly [problem: RegExp, hint: string])[] = [
  [
    /^HA_STORE_UNAVAILABLE/,
    'a store accepts no writes: free disk space on this broker, and check its log and that of its master for disk errors',
  ],
  [/^HA_READ_FAILED/, 'the master cannot read its commit log: check its disk and its log'],
  [/^HA_LOG_NOT_CUT/, 'it could not truncate its commit log: check its disk and its log'],
  [
    /^HA_(?:MASTER_|TABLES_NOT_TAKEN)/,
    'tail recovery: the master is copying messages that only this slave has, after which replication resumes; check again in a moment',
  ],
  [
    /^HA_(?:DIVERGED:|RESTART_NEEDED|LOG_GONE.*full resync)/,
    'it repairs its commit log by itself: keep its store, and check again in a moment',
  ],
  [
    /^HA_DIVERGED_TOO_FAR/,
    "its commit log has diverged from the master's and cannot be repaired: move its store aside and start it with an empty one",
  ],
  [
    /^HA_LOG_GONE/,
    'the master has deleted the messages that it needs next: move its store aside and start it with an empty one',
  ],
  [/^HA_FILE_SIZE/, "give it the master's mappedFileSizeCommitLog and an empty store"],
  [
    /^HA_SECRET_NEEDS_APOGEE/,
    'its master is an Apache broker, which cannot verify a secret: remove haSharedSecret from the slave, or replace the master',
  ],
  [
    /^HA_SECRET/,
    'both need the same haSharedSecret or, without one, the same innerClientAuthenticationCredentials',
  ],
  [
    /^HA_IDENTITY/,
    "both need the same brokerClusterName and brokerName, and different broker IDs; if they have, another broker has the master's address",
  ],
  [/^HA_PEER_REPLACED/, 'another slave has the same brokerId: give each its own'],
  [/^HA_ADDRESS_INVALID/, 'set haMasterAddress to host:port, or remove it'],
  [
    /^HA_PROTOCOL_UNKNOWN/,
    'no NameServer of the slave lists its master: give both the same namesrvAddr and brokerName',
  ],
  [
    /^HA_(?:PROTOCOL_MISMATCH|FRAME_MALFORMED)/,
    "check that this address is the master's haListenPort and not its listenPort, and check haPeerProtocol and the TLS settings of both",
  ],
  [
    /ENOTFOUND|EAI_AGAIN/,
    'it cannot resolve this host name: correct its DNS, or the name in haMasterAddress, brokerIP2 or dLegerPeers',
  ],
  [
    /\b(?:TLS|SSL|certificate)\b/i,
    'the TLS handshake fails: check the certificates, the CA and the TLS mode of both brokers',
  ],
]

export function notFollowingHint(replica: ReplicaStatus): string {
  const { address, brokerName, masterHaAddress, raftRole } = replica
  const reason = replica.problem ?? ''
  const members = `\`apogee broker members -b ${brokerName}\` shows the address that the other members use for it, which must match its own entry in dLegerPeers`
  if (reason.startsWith('RAFT_')) return members
  const known = HINTS.find(([problem]) => problem.test(reason))
  const isMisdirected =
    masterHaAddress !== null && isLoopback(masterHaAddress) && !isLoopback(address)
  // At a loopback address, the slave reaches nothing or itself, and reports whatever follows from that.
  const isTailRecovery = reason.startsWith('HA_MASTER_')
  const isOwnFault = isTailRecovery || /^HA_(?:STORE|LOG|DIVERGED|SECRET)/.test(reason)
  if (known !== undefined && (isOwnFault || !isMisdirected)) return known[1]
  if (raftRole !== null) return `check the network between the members; ${members}`
  const master = `in the configuration of ${brokerName}'s master`
  if (masterHaAddress === null) {
    return `check that its master is running and registered as ${brokerName}; otherwise set haMasterAddress`
  }
  if (isMisdirected) {
    return `the master advertises a loopback address to its slaves: set brokerIP2 (or brokerIP1) ${master}`
  }
  if (reason.includes('ECONNREFUSED')) {
    return `nothing listens at ${masterHaAddress}: check bindAddress, brokerIP2 and haListenPort ${master}, and the slave's haMasterAddress`
  }
  return `the master's replication port must be open to the slave, and haAllowedPeers ${master} must include the address that the slave connects from, which the master logs as ha_peer_not_allowed; if the master enforces TLS, the slave needs it too`
}

export function isLoopback(address: string): boolean {
  const parsed = parseAddress(address)
  return parsed !== null && addressKind(parsed.host) === 'loopback'
}
