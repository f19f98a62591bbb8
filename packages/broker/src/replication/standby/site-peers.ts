import { insertBounded } from '@apogee/base'
import type { Clock } from '@apogee/env'
import { ApogeeRequestCode, ResponseCode } from '@apogee/protocol'
import type { RemotingClient, Response } from '@apogee/remoting'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { nameServers } from '../../config/name-server-addresses.ts'
import { address as addressed } from '../../peers/addressee.ts'
import { queryMembers } from '../../peers/queries.ts'
import { decodeNote, encodeNote, type SiteNote } from './site-note.ts'

const TIMEOUT_MS = 3000
const PEERS_MAX = 32
/** A peer counts as reachable for this long after its last note. */
export const CONTACT_MS = 4000
/** A silent peer is dropped after this time, unless the whole site is silent. */
const FORGET_MS = 600_000

export interface SitePeer {
  readonly address: string
  isSameSite: boolean
  note: SiteNote | null
  /** Monotonic time of the note, or of the discovery. */
  heardMs: number
  /** Why the last exchange has failed. */
  failure: string
  isAsked: boolean
}

interface SitePeersDeps {
  config: BrokerConfig
  clock: Clock
  client: Pick<RemotingClient, 'expand' | 'invoke'>
  advertised: { isOwn(address: string): boolean }
  note(): SiteNote
  /** `askedMs` is when this broker sent the request that the note answers; null if the note came in a request. */
  heard(note: SiteNote, isSameSite: boolean, askedMs: number | null): Promise<void>
}

/** Finds the brokers of this name at both sites, and exchanges notes with them. No server delays the others. */
export class SitePeers {
  private readonly deps: SitePeersDeps
  private readonly peers = new Map<string, SitePeer>()
  private readonly listing = new Set<string>()

  constructor(deps: SitePeersDeps) {
    this.deps = deps
  }

  get local(): SitePeer[] {
    return [...this.peers.values()].filter(({ isSameSite }) => isSameSite)
  }

  get remote(): SitePeer[] {
    return [...this.peers.values()].filter(({ isSameSite }) => !isSameSite)
  }

  isReachable({ heardMs, note }: SitePeer): boolean {
    return note !== null && this.deps.clock.monotonicMs() < heardMs + CONTACT_MS
  }

  clear(): void {
    this.peers.clear()
  }

  /** Resolves when every server has responded or timed out. Known brokers are asked even without a NameServer. */
  async exchangeAll(otherSites: readonly string[]): Promise<void> {
    const { client, config } = this.deps
    this.dropSilent(this.local)
    this.dropSilent(this.remote)
    const work = [...this.peers.values()]
      .filter((one) => !one.isAsked)
      .map((one) => this.exchange(one))
    const own = await client.expand(config.nameServers)
    work.push(...own.map((server) => this.discover(server, true)))
    // Both sites may use the same names for their own NameServers.
    const others = await client.expand(otherSites.flatMap(nameServers))
    work.push(...others.filter((one) => !own.includes(one)).map((one) => this.discover(one, false)))
    await Promise.all(work)
  }

  async exchange(peer: SitePeer): Promise<void> {
    const { clock } = this.deps
    const askedMs = clock.monotonicMs()
    const fields = { isSameSite: String(peer.isSameSite) }
    peer.isAsked = true
    try {
      const body = encodeNote(this.deps.note())
      const response = await this.ask(peer.address, ApogeeRequestCode.EXCHANGE_SITE, fields, body)
      const note = response.code === ResponseCode.SUCCESS ? decodeNote(response.body) : null
      if (note === null) peer.failure = failureOf(response)
      else await this.record(peer, note, askedMs)
    } catch (error) {
      peer.failure = (error as Error).message
    } finally {
      peer.isAsked = false
    }
  }

  /** Takes the note of a request. */
  received(note: SiteNote, isSameSite: boolean): Promise<void> {
    return this.record(this.add(note.address, isSameSite), note, null)
  }

  /** Sends a request that only a broker of this name serves. */
  ask(
    address: string,
    code: number,
    header: Record<string, string>,
    body: Buffer = Buffer.alloc(0),
  ): Promise<Response> {
    const { brokerClusterName: clusterName, brokerName } = this.deps.config.values
    const fields = addressed(new Map(Object.entries(header)), { clusterName, brokerName })
    return this.deps.client.invoke(address, { code, fields, body }, TIMEOUT_MS)
  }

  private record(peer: SitePeer, note: SiteNote, askedMs: number | null): Promise<void> {
    peer.note = note
    peer.heardMs = this.deps.clock.monotonicMs()
    peer.failure = ''
    return this.deps.heard(note, peer.isSameSite, askedMs)
  }

  private async discover(server: string, isSameSite: boolean): Promise<void> {
    const { advertised, config } = this.deps
    if (this.listing.has(server)) return
    this.listing.add(server)
    const body = await queryMembers(this.deps, server, config, TIMEOUT_MS)
    this.listing.delete(server)
    const listed = [...(body?.brokerMemberGroup?.brokerAddrs.values() ?? [])]
    const others = listed.filter((address) => !advertised.isOwn(address))
    if (!isSameSite && others.length < listed.length) return
    const added = others.filter((address) => !this.peers.has(address))
    await Promise.all(added.map((address) => this.exchange(this.add(address, isSameSite))))
  }

  private add(address: string, isSameSite: boolean): SitePeer {
    const heardMs = this.deps.clock.monotonicMs()
    const fresh = { address, isSameSite, note: null, heardMs, failure: '', isAsked: false }
    return this.peers.get(address) ?? insertBounded(this.peers, address, fresh, PEERS_MAX)
  }

  private dropSilent(site: readonly SitePeer[]): void {
    if (!site.some((peer) => this.isReachable(peer))) return
    const sinceMs = this.deps.clock.monotonicMs() - FORGET_MS
    for (const { address, heardMs } of site) if (heardMs < sinceMs) this.peers.delete(address)
  }
}

function failureOf({ code, remark }: Response): string {
  if (code === ResponseCode.REQUEST_CODE_NOT_SUPPORTED) return 'it must run Apogee 0.9.0 or later'
  return code === ResponseCode.SUCCESS ? 'its response is malformed' : `${remark} (code ${code})`
}
