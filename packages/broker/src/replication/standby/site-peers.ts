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
  /** Whether the peer has responded that it does not support standby sites. */
  isOld: boolean
  isAsked: boolean
}

interface BrokerList {
  readonly isSameSite: boolean
  readonly addresses: readonly string[]
  readonly master: string | undefined
}

interface SitePeersDeps {
  config: BrokerConfig
  clock: Clock
  client: Pick<RemotingClient, 'expand' | 'invoke'>
  advertised: { isOwn(address: string): boolean }
  siteFile: { readonly isStandby: boolean }
  note(isSameSite: boolean, isListed: boolean): SiteNote
  /** `askedMs` is when this broker sent the request that the note answers; null if the note came in a request. */
  heard(note: SiteNote, isSameSite: boolean, askedMs: number | null): Promise<void>
}

/** Finds the brokers of this name at both sites, and exchanges notes with them. No server delays the others. */
export class SitePeers {
  /** Why the last request to a NameServer of the other site has failed; empty if it has not. */
  nameServerFailure = ''
  private readonly deps: SitePeersDeps
  private readonly peers = new Map<string, SitePeer>()
  private readonly listing = new Set<string>()
  /** The latest response of each NameServer. */
  private readonly lists = new Map<string, BrokerList>()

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

  /** The registered brokers that do not support standby sites. */
  get old(): SitePeer[] {
    return [...this.peers.values()].filter((peer) => peer.isOld && this.isListed(peer.address))
  }

  /** Whether a NameServer of the other site has responded since the start. */
  get hasRemoteList(): boolean {
    return this.remoteLists.length > 0
  }

  isListed(address: string): boolean {
    return [...this.lists.values()].some(({ addresses }) => addresses.includes(address))
  }

  isListedMaster(address: string): boolean {
    return this.remoteLists.some(({ master }) => master === address)
  }

  clear(): void {
    this.peers.clear()
    this.lists.clear()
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
    for (const server of this.lists.keys())
      if (!own.includes(server) && !others.includes(server)) this.lists.delete(server)
    work.push(...others.filter((one) => !own.includes(one)).map((one) => this.discover(one, false)))
    await Promise.all(work)
  }

  async exchange(peer: SitePeer): Promise<void> {
    const { clock } = this.deps
    const askedMs = clock.monotonicMs()
    const fields = { isSameSite: String(peer.isSameSite) }
    peer.isAsked = true
    try {
      const body = encodeNote(this.deps.note(peer.isSameSite, this.isListed(peer.address)))
      const response = await this.ask(peer.address, ApogeeRequestCode.EXCHANGE_SITE, fields, body)
      const note = response.code === ResponseCode.SUCCESS ? decodeNote(response.body) : null
      peer.isOld = response.code === ResponseCode.REQUEST_CODE_NOT_SUPPORTED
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

  /** Makes the next exchange include a broker of the other site. */
  introduce(address: string): void {
    this.add(address, false)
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

  private get remoteLists(): BrokerList[] {
    return [...this.lists.values()].filter(({ isSameSite }) => !isSameSite)
  }

  private record(peer: SitePeer, note: SiteNote, askedMs: number | null): Promise<void> {
    // The peer was dropped while the request was pending.
    if (this.peers.get(peer.address) !== peer) return Promise.resolve()
    peer.note = note
    peer.heardMs = this.deps.clock.monotonicMs()
    peer.failure = ''
    return this.deps.heard(note, peer.isSameSite, askedMs)
  }

  private async discover(server: string, isSameSite: boolean): Promise<void> {
    const { advertised, client, clock, config } = this.deps
    if (this.listing.has(server)) return
    this.listing.add(server)
    let failure = ''
    const invoke: typeof client.invoke = (...args) =>
      client.invoke(...args).catch((error: Error) => {
        failure = `${server}: ${error.message}`
        throw error
      })
    const body = await queryMembers({ client: { invoke }, clock }, server, config, TIMEOUT_MS)
    this.listing.delete(server)
    if (!isSameSite) this.nameServerFailure = failure
    if (body === null) return
    const byId = body.brokerMemberGroup?.brokerAddrs ?? new Map<number, string>()
    const listed = [...byId.values()].slice(0, PEERS_MAX)
    const others = listed.filter((address) => !advertised.isOwn(address))
    if (!isSameSite && others.length < listed.length) return
    this.lists.set(server, { isSameSite, addresses: others, master: byId.get(0) })
    if (this.deps.siteFile.isStandby) this.dropUnlisted()
    const added = others.filter((address) => !this.peers.has(address))
    await Promise.all(added.map((address) => this.exchange(this.add(address, isSameSite))))
  }

  private add(address: string, isSameSite: boolean): SitePeer {
    const heardMs = this.deps.clock.monotonicMs()
    const fresh = {
      address,
      isSameSite,
      note: null,
      heardMs,
      failure: '',
      isOld: false,
      isAsked: false,
    }
    return this.peers.get(address) ?? insertBounded(this.peers, address, fresh, PEERS_MAX)
  }

  /** Another cluster may reuse the address of a broker that has moved. A list without a master may be incomplete. */
  private dropUnlisted(): void {
    if (this.remoteLists.every(({ master }) => master === undefined)) return
    for (const { address } of this.remote) if (!this.isListed(address)) this.peers.delete(address)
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
