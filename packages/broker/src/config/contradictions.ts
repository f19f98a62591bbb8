import { isMalformed } from '@apogee/base'
import { parseAllowedPeers } from '@apogee/ha'
import { type ConfigProblem, parseAddress } from '@apogee/remoting'
import { acknowledgedRanges } from './acknowledged-losses.ts'
import type { BrokerConfigValues } from './config-table.ts'
import { nameServers } from './name-server-addresses.ts'
import { parseRaftPeers, raftConfigProblem } from './raft-group.ts'
import { brokerRefusedKeys, keysToStartWithout } from './refused-keys.ts'

/** Earlier versions required these settings in startWithout, so they stay valid there. */
const NOW_SUPPORTED = ['forceVerifyPropCRC']

/** Clients that avoid the main port use the port two below it. */
const FAST_PORT_DISTANCE = 2

const PEER_KEYS = ['haAllowedPeers', 'proxyProtocolAllowedPeers'] as const

/** Finds values that are valid one by one but together keep a broker from starting. */
export function contradictions(values: BrokerConfigValues): ConfigProblem[] {
  const peers = PEER_KEYS.map((key) => allowedPeers(key, values[key]))
  return [
    fastPort(values),
    haPort(values),
    externalPort(values),
    ...peers,
    raftConfigProblem(values),
    stableAddress(values, 'dLegerClientAddress'),
    stableAddress(values, 'dLegerExternalClientAddress'),
    clientPort(values),
    peerSecret(values),
    consent(values),
    standbySite(values),
    lossRanges(values),
  ].filter((one) => one !== null)
}

function standbySite({ namesrvAddr, standbyOf }: BrokerConfigValues): ConfigProblem | null {
  if (standbyOf === '') return null
  const primary = nameServers(standbyOf)
  if (
    primary.length === 0 ||
    standbyOf.includes('/') ||
    primary.some((one) => parseAddress(one) === null)
  )
    return problem('standbyOf', standbyOf, 'must list host:port, separated by semicolons')
  const shared = nameServers(namesrvAddr).find((one) => primary.includes(one))
  if (shared === undefined) return null
  return problem(
    'standbyOf',
    standbyOf,
    `${shared} is also in namesrvAddr: each site needs its own NameServers`,
  )
}

function consent({ startWithout }: BrokerConfigValues): ConfigProblem | null {
  const known = brokerRefusedKeys.filter((row) => row.refusedUnless !== null).map(({ key }) => key)
  const wrong = keysToStartWithout(startWithout).find(
    (key) => !known.includes(key) && !NOW_SUPPORTED.includes(key),
  )
  if (wrong === undefined) return null
  return problem('startWithout', startWithout, `${wrong} is not one of ${known.join(', ')}`)
}

export function lossRanges({ acknowledgedLosses }: BrokerConfigValues): ConfigProblem | null {
  if (acknowledgedRanges(acknowledgedLosses) !== null) return null
  const message = 'must be a comma-separated list of commit log ranges, such as 4096-8192'
  return problem('acknowledgedLosses', acknowledgedLosses, message)
}

function fastPort({ listenPort }: BrokerConfigValues): ConfigProblem | null {
  if (listenPort === 0 || listenPort > FAST_PORT_DISTANCE) return null
  const message = 'must be 0 or at least 3: the broker also listens on listenPort - 2'
  return problem('listenPort', listenPort, message)
}

function haPort({ haListenPort, listenPort }: BrokerConfigValues): ConfigProblem | null {
  if (listenPort === 0 || haListenPort === 0) return null
  if (haListenPort !== listenPort && haListenPort !== listenPort - FAST_PORT_DISTANCE) return null
  const message = `must be a different port: with listenPort=${listenPort} it is already a client port`
  return problem('haListenPort', haListenPort, message)
}

export function externalPort({ externalAddress }: BrokerConfigValues): ConfigProblem | null {
  if (parseAddress(externalAddress)?.port !== 0) return null
  return problem('externalAddress', externalAddress, 'must have a port from 1 to 65535')
}

function stableAddress(
  values: BrokerConfigValues,
  key: 'dLegerClientAddress' | 'dLegerExternalClientAddress',
): ConfigProblem | null {
  const address = values[key]
  if (address === '') return null
  if (parseAddress(address)?.port === 0)
    return problem(key, address, 'must have a port from 1 to 65535')
  return values.dLegerClientPort === 0
    ? problem(key, address, 'requires dLegerClientPort when listenPort is 0')
    : null
}

function clientPort(values: BrokerConfigValues): ConfigProblem | null {
  const { dLegerClientPort: port, listenPort } = values
  if (port === 0) return null
  if (!values.enableDLegerCommitLog) {
    const message =
      'requires enableDLegerCommitLog=true to take effect, as does dLegerClientAddress'
    return { ...problem('dLegerClientPort', port, message), severity: 'warning' }
  }
  const raftPort = parseRaftPeers(values.dLegerPeers)?.get(values.dLegerSelfId)?.port
  const taken = [listenPort, listenPort - FAST_PORT_DISTANCE, raftPort]
  if (port <= 0xffff && !taken.includes(port)) return null
  return problem(
    'dLegerClientPort',
    port,
    `must be a port other than ${taken.join(', ')}, which the broker already uses, and at most 65535`,
  )
}

function allowedPeers(key: string, text: string): ConfigProblem | null {
  const peers = parseAllowedPeers(text.split(/[,;]/))
  return isMalformed(peers) ? problem(key, text, peers.detail) : null
}

/** A master without a secret starts, since it may have no slaves. It admits none that would need the secret. */
function peerSecret(values: BrokerConfigValues): ConfigProblem | null {
  const { brokerRole, enableDLegerCommitLog, haPeerProtocol, haSharedSecret } = values
  const hasPeers = enableDLegerCommitLog || (brokerRole === 'SLAVE' && haPeerProtocol !== 'apache')
  const hasSecret = haSharedSecret !== '' || values.innerClientAuthenticationCredentials !== ''
  if (!values.authenticationEnabled || !hasPeers || hasSecret) return null
  const message =
    'with access control, replicas must authenticate each other: give all brokers the same innerClientAuthenticationCredentials, as `apogee access enable` and APOGEE_CLUSTER_SECRET do'
  return problem('innerClientAuthenticationCredentials', '', message)
}

/** The addresses and networks of haAllowedPeers. */
export function allowedNetworks({ haAllowedPeers }: BrokerConfigValues): string[] {
  return haAllowedPeers
    .split(/[,;]/)
    .map((peer) => peer.trim())
    .filter((peer) => peer !== '')
}

function problem(key: string, value: string | number, message: string): ConfigProblem {
  return { code: 'CONFIG_BAD_VALUE', severity: 'error', key, value: String(value), message }
}
