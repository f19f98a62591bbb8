import type { Timer } from '@apogee/env'
import type { Addresses, Members, NodeId, RaftMessage, Refusal } from '@apogee/raft'
import { isFilterEntry, PeerFilter } from '../peer-filter.ts'
import { LINKS_REVISION, type NodeGreeting, WITNESS_REVISION } from './greeting.ts'
import { encodeMissingLinks } from './missing-links.ts'
import type { NodeHost } from './node-host.ts'
import { type Endpoint, type PeerContact, PeerLink } from './peer-link.ts'
import { PeerPort } from './peer-port.ts'

/**
 * A node that hears no leader for this long asks the others who belongs to the group. An election, which the new
 * connections would disturb, takes less time.
 */
const ASK_MS = 3000
const LINK_REPORT_MS = 1000

/** Another node, as this one sees it. */
export interface PeerStatus {
  readonly id: NodeId
  /** host:port for clients; empty while it is not connected. */
  readonly address: string
  readonly isConnected: boolean
  /** Whether the node only copies the log, and does not vote. */
  readonly isLearner: boolean
  /** Offset up to which the node has stored the log; 0 unless this node leads. */
  readonly stored: number
  /** The CONTROL_REVISION of the node's last greeting; null when it has not been connected since the start. */
  readonly controlRevision: number | null
}

interface PeersOptions {
  readonly id: NodeId
  /** dLegerPeers. */
  readonly peers: Addresses
  readonly bindAddress: string
  readonly port: number
  /** Addresses and networks that may connect besides those of the members. */
  readonly allowed: readonly string[]
}

/**
 * The other nodes of the group. To each of them this node keeps a connection (PeerLink) on which it sends; the others
 * connect to this node's port (PeerPort) to send to it.
 */
export class Peers {
  private readonly options: PeersOptions
  private readonly host: NodeHost
  private readonly port: PeerPort
  private readonly links = new Map<NodeId, PeerLink>()
  private readonly revisions = new Map<NodeId, number>()
  private readonly clientAddresses = new Map<NodeId, string>()
  /** The members of the group as each node has named them when it was reached last. */
  private readonly named = new Map<NodeId, Addresses>()
  /** Nodes that say that this one does not belong to the group. */
  private readonly refusing = new Set<NodeId>()
  private addresses: Addresses = {}
  private learners: readonly NodeId[] = []
  private readonly allowed: PeerFilter
  private isStarted = false
  private reportTimer: Timer | null = null
  /** While all connections are up, only the first report is sent. */
  private hadMissingLinks = false
  /** When a stranger came first since there is no leader, or since the others were asked; −1: none came. */
  private unknownPeerSinceMs = -1

  constructor(options: PeersOptions, host: NodeHost) {
    const { bindAddress, id, port } = options
    this.options = options
    this.host = host
    this.allowed = new PeerFilter(options.allowed, host.env)
    const isPeer = (other: NodeId): boolean => {
      const mayHaveJoined = host.leader === null && Object.hasOwn(this.newcomers, other)
      const isKnown = Object.hasOwn(this.addresses, other) || mayHaveJoined
      if (!isKnown) this.unknownPeerConnected()
      return isKnown && other !== id
    }
    const isAllowed = (address: string): boolean => {
      const isKnown = this.isAllowed(address)
      if (!isKnown) this.unknownPeerConnected()
      return isKnown
    }
    const linkTo = (other: NodeId): PeerLink | undefined => this.links.get(other)
    this.port = new PeerPort({ host: bindAddress, port, isAllowed, isPeer, linkTo }, host)
  }

  /** Rejects when the port cannot be listened on. */
  async start(): Promise<void> {
    await this.port.listen()
    this.isStarted = true
    for (const link of this.links.values()) link.connect()
    this.reportLinks()
  }

  stop(): void {
    this.reportTimer?.cancel()
    for (const link of this.links.values()) link.stop()
    this.port.stop()
  }

  /** Tells the leader which connections this node lacks. Only the leader can tell a cut from a member that is down. */
  private reportLinks(): void {
    const { admission, env, leader } = this.host
    this.reportTimer = env.clock.after(LINK_REPORT_MS, () => this.reportLinks())
    const ids = [...this.links.keys()]
    const missing = {
      to: ids.filter((id) => !this.clientAddresses.has(id)),
      from: ids.filter((id) => !this.port.hasConnectionFrom(id)),
    }
    admission.problems.cuts.check(missing)
    const { hadMissingLinks } = this
    this.hadMissingLinks = missing.to.length + missing.from.length > 0
    if (!hadMissingLinks && !this.hadMissingLinks) return
    if (leader === null || (this.revisions.get(leader) ?? 0) < LINKS_REVISION) return
    this.links.get(leader)?.notify(encodeMissingLinks(missing))
  }

  /**
   * Takes the members of the group: connects to nodes that are new or have moved, and
   * disconnects from those that have left. The connections of `source` stay, even if it is no member.
   */
  applyMembers({ addresses = {}, learners }: Members, source: NodeId | null = null): void {
    const before = this.addresses
    this.addresses = addresses
    this.learners = learners
    this.allow()
    for (const id of this.links.keys()) {
      if (addresses[id] === before[id] || (id === source && !(id in addresses))) continue
      this.links.get(id)?.stop()
      this.links.delete(id)
      this.clientAddresses.delete(id)
      this.revisions.delete(id)
      this.named.delete(id)
      this.refusing.delete(id)
      this.port.leave(id)
    }
    for (const [id, address] of Object.entries(addresses)) {
      if (id !== this.options.id && !this.links.has(id)) this.link(id, address)
    }
  }

  /**
   * Nodes that may have joined the group, and lead it, while this node was away: those of dLegerPeers, and those that
   * other members name. As long as this node hears no leader, it accepts their connections, too.
   */
  private get newcomers(): Addresses {
    return Object.assign({}, this.options.peers, ...this.named.values())
  }

  /**
   * Called when a node has connected that this one does not know. It may have joined the group, and lead it, if this node
   * hears no leader. The others are then greeted again, because their greetings name the members.
   */
  private unknownPeerConnected(): void {
    const nowMs = this.host.env.clock.monotonicMs()
    if (this.host.leader !== null) return
    if (this.unknownPeerSinceMs < 0) this.unknownPeerSinceMs = nowMs
    if (nowMs < this.unknownPeerSinceMs + ASK_MS) return
    this.unknownPeerSinceMs = nowMs
    for (const link of this.links.values()) if (link.ahead === 0) link.reconnect()
  }

  private allow(): void {
    const members = [...Object.values(this.addresses), ...Object.values(this.newcomers)]
    // Few names are resolved at a time, and an election waits for those of the others.
    const own = this.addresses[this.options.id]
    members.sort((a, b) => Number(a === own) - Number(b === own))
    const hosts = members.map((address) => endpointOf(address).host)
    this.allowed.replace([...this.options.allowed, ...hosts.filter(isFilterEntry)])
  }

  private link(id: NodeId, address: string): void {
    const link = new PeerLink(id, () => this.endpointsOf(id, address), this.host)
    link.onDivergence = () => this.port.leave(id)
    this.links.set(id, link)
    if (this.isStarted) link.connect()
  }

  /**
   * A member may have moved while this node was away. Until the log tells, this node looks where others name it, too.
   * An old part of the log can name an old address of the leader itself, so dLegerPeers is the last resort.
   */
  private endpointsOf(id: NodeId, address: string): Endpoint[] {
    const named = [...this.named.values()].flatMap((members) => members[id] ?? [])
    const mayLead = (this.host.leader ?? id) === id
    const configured = mayLead ? (this.options.peers[id] ?? []) : []
    return [...new Set([address, named, configured].flat())].map(endpointOf)
  }

  /** Whether any node says that this one has left the group, or never was in it. */
  get isRefused(): boolean {
    return this.refusing.size > 0
  }

  /** Whether nodes with this IP address may connect. */
  isAllowed(address: string): boolean {
    return this.allowed.allows(address)
  }

  /** host:port where clients find a node; null while it is not known. */
  clientAddress(id: NodeId): string | null {
    return this.clientAddresses.get(id) ?? null
  }

  linkTo(id: NodeId): PeerLink | undefined {
    return this.links.get(id)
  }

  /** Tells the connected nodes the replica set of this node. `isForced`: greets even those that know it. */
  announce(isForced = false): void {
    for (const link of this.links.values()) link.announce(isForced)
  }

  /** Closes the connections that the other nodes have made to this one. */
  dropIncoming(): void {
    for (const id of this.links.keys()) this.port.leave(id)
  }

  refuse(id: NodeId, refusal: Refusal): void {
    this.port.refuse(id, refusal)
  }

  status(matches: ReadonlyMap<NodeId, number>): PeerStatus[] {
    return [...this.links.keys()].map((id) => ({
      id,
      address: this.clientAddresses.get(id) ?? '',
      isConnected: this.clientAddresses.has(id),
      isLearner: this.learners.includes(id),
      stored: matches.get(id) ?? 0,
      controlRevision: this.revisions.get(id) ?? null,
    }))
  }

  lastContact(id: NodeId): PeerContact | null {
    return this.links.get(id)?.lastContact ?? null
  }

  send(to: NodeId, message: RaftMessage): void {
    // A witness stays a learner while a member could not get its vote.
    const isEarly = message.kind === 'mark' && this.learners.includes(to)
    if (isEarly && Math.min(...this.revisions.values()) < WITNESS_REVISION) return
    if (this.isCurrent(to)) this.links.get(to)?.send(message)
  }

  /** This node follows `leader`, or is the leader itself. */
  ledBy(leader: NodeId): void {
    this.unknownPeerSinceMs = -1
    for (const link of this.links.values()) link.ledBy(leader)
  }

  /**
   * Whether a node that had more messages than this one may still have a log of which this one is the beginning. If
   * that is not sure, both must compare their logs again before one of them can elect or follow the other.
   */
  isCurrent(id: NodeId): boolean {
    const link = this.links.get(id)
    if (link?.isOutdated !== true) return true
    link.reconnect()
    this.port.leave(id)
    return false
  }

  /** This node's log has grown up to `end`. Nodes that had more are compared at once, and not in the next election. */
  grown(end: number): void {
    for (const [id, { ahead, isOutdated }] of this.links) {
      if (isOutdated && ahead <= end) this.isCurrent(id)
    }
  }

  /**
   * Returns why this node must not lead, as far as other nodes have messages from before the group; null: they have
   * none that would be lost. `isApart`: the same is true of this node.
   */
  leadershipObstacle(end: number, isApart: () => boolean): string | null {
    for (const { ahead, id, hasDivergedLog, isOutdated } of this.links.values()) {
      if (ahead > end && !isOutdated) return `${id} has messages that this member lacks`
      if (hasDivergedLog && isApart())
        return `the commit log of ${id} has diverged from that of this member`
    }
    return null
  }

  /** Drops messages that wait to be sent: they belong to a role that has ended. */
  dropQueued(): void {
    for (const link of this.links.values()) link.dropQueued()
  }

  /**
   * The other node has connected to this one, and can therefore be reached. If this node does not know it as a
   * member yet, its address is that of a newcomer.
   */
  wake(id: NodeId): void {
    const address = this.newcomers[id]
    if (this.links.has(id)) this.links.get(id)!.wake()
    else if (address !== undefined) this.link(id, address)
  }

  connected(id: NodeId, { clientAddress, controlRevision = 0, members = {} }: NodeGreeting): void {
    this.revisions.set(id, controlRevision)
    this.clientAddresses.set(id, clientAddress)
    this.refusing.delete(id)
    this.named.set(id, members)
    this.allow()
  }

  disconnected(id: NodeId): void {
    this.clientAddresses.delete(id)
  }

  refused(id: NodeId): void {
    this.refusing.add(id)
  }
}

function endpointOf(address: string): Endpoint {
  const colon = address.lastIndexOf(':')
  const host = address.slice(0, colon).replace(/^\[(.*)\]$/, '$1')
  return { host, port: Number(address.slice(colon + 1)) }
}
