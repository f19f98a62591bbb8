import { ApogeeError, isMalformed, LimitedLog, type Logger } from '@apogee/base'
import type { Env, ProxyHeaderOptions, Socket } from '@apogee/env'
import { type AllowedPeers, parseAllowedPeers } from './core/allowed-peers.ts'

/** An unknown address makes the filter resolve its names again, at most this often. */
const UNKNOWN_REFRESH_MS = 500
/** A known address does so less often, so that an address which a name has given up stops being allowed. */
const KNOWN_REFRESH_MS = 10_000

interface ResolvedName {
  addresses: AllowedPeers
  isInFlight: boolean
  askedMs: number
}

/**
 * Decides who may connect to a replication port: addresses, networks, and the current addresses of host names. A peer
 * whose name has just moved is refused once, which starts the lookup, and is allowed when it connects again.
 */
export class PeerFilter {
  private readonly env: Pick<Env, 'clock' | 'net'>
  private fixed = parsed([])
  private readonly names = new Map<string, ResolvedName>()

  /** Throws HA_ALLOWED_PEERS_INVALID. */
  constructor(entries: readonly string[], env: Pick<Env, 'clock' | 'net'>) {
    this.env = env
    this.replace(entries)
  }

  /** Replaces the entries, and resolves the names that are new. Throws HA_ALLOWED_PEERS_INVALID. */
  replace(entries: readonly string[]): void {
    this.fixed = parsed(entries)
    const { names } = this.fixed
    for (const name of this.names.keys()) if (!names.includes(name)) this.names.delete(name)
    for (const name of names) {
      if (this.names.has(name)) continue
      const resolved = { addresses: parsed([]), isInFlight: false, askedMs: 0 }
      this.names.set(name, resolved)
      this.resolve(name, resolved)
    }
  }

  allows(address: string): boolean {
    if (this.fixed.allows(address)) return true
    let isAllowed = false
    for (const { addresses } of this.names.values()) isAllowed ||= addresses.allows(address)
    const dueMs = this.env.clock.monotonicMs() - (isAllowed ? KNOWN_REFRESH_MS : UNKNOWN_REFRESH_MS)
    for (const [name, resolved] of this.names) {
      if (!resolved.isInFlight && resolved.askedMs <= dueMs) this.resolve(name, resolved)
    }
    return isAllowed
  }

  /**
   * Like `allows`, but loopback stands for this whole machine: a local program that connects to another address of the
   * machine has that address as its source.
   */
  admits({ localAddress, remoteAddress }: Pick<Socket, 'localAddress' | 'remoteAddress'>): boolean {
    if (remoteAddress === localAddress && this.fixed.allows('127.0.0.1')) return true
    return this.allows(remoteAddress)
  }

  private resolve(name: string, resolved: ResolvedName): void {
    resolved.isInFlight = true
    resolved.askedMs = this.env.clock.monotonicMs()
    // A name that does not resolve allows nobody. The Net reports the failure.
    this.env.net.lookup(name, (_error, addresses) => {
      resolved.isInFlight = false
      resolved.addresses = parsed(addresses)
    })
  }
}

/** Lets the load balancers in proxyProtocolAllowedPeers use the PROXY protocol. */
export function proxyHeaderOptions(
  balancers: string,
  env: Pick<Env, 'clock' | 'net'>,
  log: Logger,
): ProxyHeaderOptions {
  const filter = new PeerFilter(balancers.split(/[,;]/), env)
  const limited = new LimitedLog(log, () => env.clock.monotonicMs())
  return {
    isBalancer: (address) => filter.allows(address),
    refused: (address, reason) => {
      limited.warn(
        'proxy_header_refused',
        { address, reason, key: 'proxyProtocolAllowedPeers' },
        'A connection is closed because of its PROXY protocol header',
      )
    },
  }
}

/** Whether PeerFilter accepts this text as an entry. */
export function isFilterEntry(text: string): boolean {
  return !isMalformed(parseAllowedPeers([text]))
}

function parsed(entries: readonly string[]): AllowedPeers {
  const peers = parseAllowedPeers(entries)
  if (isMalformed(peers)) throw new ApogeeError(peers.code, `haAllowedPeers: ${peers.detail}`)
  return peers
}
