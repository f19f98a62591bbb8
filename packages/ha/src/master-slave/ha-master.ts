import { LimitedLog } from '@apogee/base'
import { asPromise, discardSocket, type Listener, type Socket, type Timer } from '@apogee/env'
import { HA_DATA_MAX, type HaRefusal } from '@apogee/protocol'
import { PeerFilter } from '../peer-filter.ts'
import { MasterCore } from './core/master-core.ts'
import type { Peer } from './core/peer.ts'
import type { HaDeps, HaMasterOptions } from './ha-options.ts'
import type { HaPeerStatus } from './ha-status.ts'
import {
  type MasterConflicts,
  MasterConnection,
  type MasterConnectionHost,
} from './master-connection.ts'

interface HaMasterDeps extends HaDeps {
  readonly conflicts?: MasterConflicts
  /**
   * A slave of Apogee begins to follow. Not called for Apache's slaves, whose brokerId is not known. With a promise, which
   * must not reject, the slave counts as in sync only once that is fulfilled.
   */
  onFollows?(brokerId: number, logEnd: number, store: Peer['store']): void | Promise<void>
  /** A slave that was following has closed its connection. */
  onLeaves?(): void
}

/**
 * The master's replication port (Java: DefaultHAService, DefaultHAConnection, GroupTransferService). Apogee's and Apache's
 * slaves connect to it, and each is sent the log as it is written. When an acknowledgement moves the offset that enough
 * slaves have stored, the store is told in the same turn of the event loop.
 */
export class HaMaster {
  /** Number of slaves that were refused for the size of their files. */
  fileSizeRefusals = 0
  /** Takes the connections of standbys. An invited host may connect as a standby without being in `allowedPeers`. */
  standbys: {
    isInvited(host: string): boolean
    serve(socket: Socket, opening?: Buffer): void
  } | null = null
  private readonly options: HaMasterOptions
  private readonly deps: HaMasterDeps
  private readonly core: MasterCore
  private readonly allowed: PeerFilter
  private readonly limited: LimitedLog
  private readonly host: MasterConnectionHost
  private readonly connections = new Map<Peer, MasterConnection>()
  /** Accepted sockets that are still open, including those of refused peers. */
  private readonly sockets = new Set<Socket>()
  private listener: Listener | null = null
  private timer: Timer | null = null
  private timerDueMs = Number.POSITIVE_INFINITY
  private endProgress: (() => void) | null = null
  private stopped = false
  // Arguments of the last `setReplicated`.
  private publishedReplicated = -1
  private publishedAvailable = false
  /** `inSyncReplicas` as last logged. */
  private loggedInSync = 1
  /** Number of the log file with the last `retainFrom` offset. */
  private publishedRetainedFile = Number.POSITIVE_INFINITY

  /** Throws HA_ALLOWED_PEERS_INVALID. */
  constructor(options: HaMasterOptions, deps: HaMasterDeps) {
    this.options = { ...options, frameBytes: Math.min(options.frameBytes, HA_DATA_MAX) }
    this.deps = deps
    this.allowed = new PeerFilter(options.allowedPeers, deps.env)
    this.limited = new LimitedLog(deps.log, () => deps.env.clock.monotonicMs())
    this.core = new MasterCore(this.options, deps.replication.fileSize, deps.replication)
    this.host = {
      options: this.options,
      core: this.core,
      env: deps.env,
      replication: deps.replication,
      storeNote: deps.storeNote,
      conflicts: deps.conflicts,
      refused: (peer, refusal) => this.refused(peer, refusal),
      divert: (socket, opening) => this.divert(socket, opening),
      follows: (peer) => this.follows(peer),
      superseded: (older) => this.superseded(older),
      changed: () => this.changed(),
    }
  }

  /**
   * Starts to listen. Resolves to the real port, or rejects with the listener's error. With inSyncReplicas above 1 the
   * store's acknowledgements wait for slaves from this call on.
   */
  start(): Promise<number> {
    const { env, replication } = this.deps
    const { host, port } = this.options
    if (this.waitsForSlaves) replication.requireReplicas(this.options.slaveTimeoutMs)
    this.endProgress = replication.onProgress(() => this.progressed())
    this.publish()
    return asPromise((ready) => {
      this.listener = env.net.listen(
        { host, port, purpose: 'replication' },
        (socket) => this.accept(socket),
        ready,
      )
    })
  }

  /** Serves an existing connection instead of a port. `closed` is called when it has closed, but not after `stop`. */
  serve(socket: Socket, closed?: (error: Error | null) => void): void {
    if (this.sockets.size >= this.options.connectionsMax) return discardSocket(socket)
    this.endProgress ??= this.deps.replication.onProgress(() => this.progressed())
    this.open(socket, formatAddress(socket), closed)
  }

  /**
   * Closes the port and all connections. Acknowledgements that wait for slaves are released,
   * since no slave is in sync any more.
   */
  stop(): void {
    if (this.stopped) return
    this.stopped = true
    this.listener?.close()
    this.endProgress?.()
    this.timer?.cancel()
    for (const connection of this.connections.values()) connection.forgetPeer()
    for (const socket of this.sockets) socket.destroy()
    this.sockets.clear()
  }

  /** The peers that have shown who they are. */
  get peers(): HaPeerStatus[] {
    const nowMs = this.deps.env.clock.monotonicMs()
    const peers: HaPeerStatus[] = []
    for (const peer of this.core.peers) if (peer.isKnown) peers.push(this.statusOf(peer, nowMs))
    return peers
  }

  /** Number of replicas in sync, this master included. */
  get inSyncReplicas(): number {
    return this.core.sync.count + 1
  }

  /** Number of slaves that follow. */
  get connected(): number {
    return this.core.followers
  }

  private get waitsForSlaves(): boolean {
    return this.options.inSyncReplicas > 1
  }

  private accept(socket: Socket): void {
    const address = formatAddress(socket)
    if (!this.allowed.admits(socket)) {
      if (this.standbys?.isInvited(socket.remoteAddress)) return this.standbys.serve(socket)
      this.limited.warn(
        'ha_peer_not_allowed',
        { code: 'HA_PEER_NOT_ALLOWED', address },
        'A connection to the replication port was refused, because its address is not in haAllowedPeers; if it is a slave, add its address to that setting',
      )
      discardSocket(socket)
      return
    }
    if (this.sockets.size >= this.options.connectionsMax || this.stopped) {
      const { connectionsMax } = this.options
      this.limited.warn(
        'ha_too_many_connections',
        { address, connectionsMax },
        'A connection to the replication port was refused, because the port has too many connections',
      )
      discardSocket(socket)
      return
    }
    this.open(socket, address)
  }

  private open(socket: Socket, address: string, closed?: (error: Error | null) => void): void {
    const nowMs = this.deps.env.clock.monotonicMs()
    const peer = this.core.opened(address, nowMs, this.deps.onFollows !== undefined)
    const connection = new MasterConnection(peer, socket, this.host)
    this.sockets.add(socket)
    this.connections.set(peer, connection)
    const read = (bytes: Buffer): void => connection.read(bytes)
    socket.events = {
      data: read,
      lent: read,
      drained: () => connection.drained(),
      closed: (error) => {
        this.sockets.delete(socket)
        if (peer.isKnown) this.logClosed(peer, error)
        if (peer.phase === 'following' && !this.stopped) this.deps.onLeaves?.()
        connection.forgetPeer()
        if (!this.stopped) closed?.(error)
      },
    }
    this.arm()
  }

  private divert(socket: Socket, opening: Buffer): void {
    this.sockets.delete(socket)
    if (this.standbys === null) discardSocket(socket)
    else this.standbys.serve(socket, opening)
  }

  private refused(peer: Peer, { code, message }: HaRefusal): void {
    if (code === 'HA_FILE_SIZE_DIFFERS') this.fileSizeRefusals++
    const fields = { code, address: peer.address, protocol: peer.protocol, reason: message }
    this.limited.warn(
      'ha_peer_refused',
      fields,
      'The master rejected a slave and closed its connection',
    )
  }

  private follows(peer: Peer): void {
    const { address, protocol, identity, sent, mustReach } = peer
    const brokerId = identity?.brokerId ?? null
    const fields = { address, protocol, brokerId, offset: sent, behind: mustReach - sent }
    this.deps.log.info(
      { event: 'ha_peer_follows', ...fields },
      'A slave connected and is replicating the commit log',
    )
    const saving = brokerId === null ? undefined : this.deps.onFollows?.(brokerId, sent, peer.store)
    if (saving === undefined) this.core.saved(peer)
    else void saving.then(() => this.saved(peer))
  }

  private saved(peer: Peer): void {
    if (this.stopped) return
    this.core.saved(peer)
    this.changed()
  }

  private logClosed(peer: Peer, error: Error | null): void {
    const gap = this.deps.replication.written - peer.acked
    const fields = { address: peer.address, ackOffset: peer.acked, gap }
    this.deps.log.info(
      { event: 'ha_peer_closed', ...fields, cause: error?.message ?? null },
      'A slave has disconnected',
    )
  }

  private superseded(older: Peer): void {
    const message = 'the same brokerId has connected again'
    this.connections.get(older)?.refuse({ code: 'HA_PEER_REPLACED', message })
  }

  /** Called when the store's log has grown, was synced, or has lost its first files. */
  private progressed(): void {
    if (this.stopped) return
    this.core.progressed(this.deps.replication, this.deps.env.clock.monotonicMs())
    for (const connection of this.connections.values()) connection.pump()
    this.changed()
  }

  /** Called when the state of a peer has changed: forgets closed connections, tells the store, and re-arms the timer. */
  private changed(): void {
    for (const peer of this.connections.keys()) {
      if (peer.phase === 'closed') this.connections.delete(peer)
    }
    this.publish()
    this.arm()
  }

  /**
   * Tells the store what has changed: first the replicated offset, for which producers wait, then what retention must keep.
   */
  private publish(): void {
    const { replication } = this.deps
    const { sync, retainFrom } = this.core
    const { replicated, available } = sync
    this.logInSync(available)
    if (this.waitsForSlaves) {
      if (replicated !== this.publishedReplicated || available !== this.publishedAvailable) {
        this.publishedReplicated = replicated
        this.publishedAvailable = available
        replication.setReplicated(replicated, available)
      }
    }
    // Retention deletes whole files, so that the store need not hear of moves within a file.
    const retainedFile = Math.floor(retainFrom / replication.fileSize)
    if (retainedFile === this.publishedRetainedFile) return
    this.publishedRetainedFile = retainedFile
    replication.retainFrom(retainFrom)
  }

  /** Logs each change of the number of replicas in sync; as a warning when acknowledgements need more than there are. */
  private logInSync(available: boolean): void {
    const { inSyncReplicas } = this
    if (inSyncReplicas === this.loggedInSync) return
    const before = this.loggedInSync
    this.loggedInSync = inSyncReplicas
    const isWarning = this.waitsForSlaves && !available
    const level = isWarning ? 'warn' : 'info'
    this.deps.log[level](
      { event: 'ha_in_sync', inSyncReplicas, before, available },
      isWarning
        ? 'Too few replicas are in sync; sends return SLAVE_NOT_AVAILABLE until a slave catches up'
        : 'The number of in-sync replicas changed',
    )
  }

  /**
   * Sets the one timer of all connections to the earliest deadline. A timer that would fire earlier stays: tick() then
   * finds nothing due, and arms the timer again.
   */
  private arm(): void {
    if (this.stopped) return
    const { clock } = this.deps.env
    const nowMs = clock.monotonicMs()
    const dueMs = this.core.nextDeadlineMs(nowMs)
    if (dueMs >= this.timerDueMs) return
    this.timer?.cancel()
    this.timerDueMs = dueMs
    this.timer = clock.after(Math.max(0, dueMs - nowMs), () => this.tick())
  }

  private tick(): void {
    this.timerDueMs = Number.POSITIVE_INFINITY
    if (this.stopped) return
    const { heartbeats, closing } = this.core.tick(this.deps.env.clock.monotonicMs())
    for (const { peer, refusal } of closing) this.connections.get(peer)?.refuse(refusal)
    for (const peer of heartbeats) this.connections.get(peer)?.heartbeat()
    // Connections that maxHaTransferByteInSecond held back may be allowed to send again.
    for (const connection of this.connections.values()) connection.pump()
    this.changed()
  }

  private statusOf(peer: Peer, nowMs: number): HaPeerStatus {
    const gap = Math.max(0, this.deps.replication.written - peer.acked)
    return {
      address: peer.address,
      protocol: peer.protocol,
      identity: peer.identity,
      storeId: peer.store?.storeId ?? null,
      ackOffset: peer.acked,
      sentOffset: peer.sent,
      gap,
      inSync: this.core.sync.isInSync(peer),
      bytesPerSecond: peer.rate.perSecond(nowMs),
      lastReadMs: peer.lastReadMs,
      load: peer.link.load(gap, nowMs),
    }
  }
}

function formatAddress({ remoteAddress, remotePort }: Socket): string {
  const host = remoteAddress.includes(':') ? `[${remoteAddress}]` : remoteAddress
  return `${host}:${remotePort}`
}
