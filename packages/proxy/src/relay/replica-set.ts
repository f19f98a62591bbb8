import type { Clock } from '@apogee/env'
import {
  type Connection,
  Handshakes,
  OUTAGE_MS,
  type RemotingClient,
  RemotingError,
  routePing,
} from '@apogee/remoting'

/** A broker that does not respond to a ping for this long is down. Its requests then fail within a client's 3 s. */
const PING_TIMEOUT_MS = 1500
/** Requests wait this much longer for a broker that hangs, as with a direct client, and can still be retried within 3 s. */
const PAUSE_GRACE_MS = 750
/** A broker that has been replaced is not waited for if its ping was this late. */
const SILENT_MS = 500
/** Within this time, the other proxies have found a new master too, and have registered their clients there. */
const REJOIN_MS = 1000

interface ReplicaSetDeps {
  clock: Clock
  /** Makes the connection for pings, which no client shares. */
  client: RemotingClient
  /** Called when the address has changed, or the broker has gone down or come up. */
  changed(replicaSet: ReplicaSet): void
}

interface WaitingLink {
  advance(): void
  advanceSoon(): void
}

/** The brokers of one name: which of them gets the requests, and whether it responds. */
export class ReplicaSet {
  readonly name: string
  address: string
  isMaster: boolean
  /** Whether a broker of this name has said that it belongs to a Raft group. */
  isRaft = false
  /** Null while the broker at `address` responds. */
  downSinceMs: number | null = null
  /** Why it does not. */
  failure = ''
  /** Null while the NameServers list a master. */
  masterlessSinceMs: number | null = null
  /** When the address has changed, or the broker has come up. */
  changedMs: number = Number.NEGATIVE_INFINITY
  /** Whether the broker at the previous address still responded when it was replaced. */
  didPreviousRespond = true
  readonly handshakes: Handshakes<WaitingLink>
  private readonly deps: ReplicaSetDeps
  /** The address to which a ping is in flight. */
  private pinged: string | null = null
  private pingedMs = 0
  private pingConnection: Connection | null = null
  /** When a connection to `address` has last failed. */
  private failedMs = Number.NEGATIVE_INFINITY
  private joinedMs = Number.NEGATIVE_INFINITY
  private isHung = false
  private isStopped = false

  /** `addresses` are by broker id, and must not be empty. */
  constructor(name: string, addresses: ReadonlyMap<number, string>, deps: ReplicaSetDeps) {
    const id = Math.min(...addresses.keys())
    this.name = name
    this.deps = deps
    this.handshakes = new Handshakes(deps.clock, (link) => link.advanceSoon())
    this.address = addresses.get(id)!
    this.isMaster = id === 0
    if (!this.isMaster) this.masterlessSinceMs = deps.clock.monotonicMs()
  }

  get isDown(): boolean {
    return this.downSinceMs !== null
  }

  /** How long the broker has been down; 0 while it responds. */
  get downMs(): number {
    return this.downSinceMs === null ? 0 : this.nowMs - this.downSinceMs
  }

  /** Whether the broker has stopped responding so recently that it may only be paused. */
  get mayBePaused(): boolean {
    return this.isDown && this.isHung && this.downMs < PAUSE_GRACE_MS
  }

  /** A restarted master refuses sends until it has registered. Without a NameServer, the proxy cannot see that happen. */
  get acceptsSends(): boolean {
    if (!this.isMaster || this.isDown) return false
    return this.masterlessSinceMs === null || this.nowMs - this.changedMs >= OUTAGE_MS
  }

  /** Whether a route without a master would be outdated in a moment. */
  get expectsLeader(): boolean {
    if (!this.isRaft) return false
    if (this.masterlessSinceMs === null) return true
    return this.nowMs - this.masterlessSinceMs < OUTAGE_MS
  }

  /** How much longer the broker may lack members of groups, because clients are still being registered after a change. */
  get rejoinsForMs(): number {
    const quietMs = Math.max(this.changedMs, this.joinedMs) + REJOIN_MS
    return Math.max(0, Math.min(quietMs, this.changedMs + OUTAGE_MS) - this.nowMs)
  }

  memberJoined(): void {
    this.joinedMs = this.nowMs
  }

  connectionFailed(): void {
    this.failedMs = this.nowMs
    this.check()
  }

  /** Takes the addresses that a NameServer lists now. A broker that responds is replaced only by a master. */
  listed(addresses: ReadonlyMap<number, string>): void {
    const master = addresses.get(0)
    if (master !== undefined) {
      this.masterlessSinceMs = null
      this.use(master, true)
      return
    }
    this.masterlessSinceMs ??= this.nowMs
    if (this.hasLostLeader && !this.isDown) this.setDown('its Raft group is electing a leader')
    if (!this.isDown || this.expectsLeader) return
    const slaves = [...addresses].sort(([a], [b]) => a - b).map(([, address]) => address)
    const next = slaves[(slaves.indexOf(this.address) + 1) % slaves.length]
    if (next !== undefined) this.use(next, false)
  }

  /** Pings the broker, unless a ping is in flight. */
  check(): void {
    const { address } = this
    if (this.pinged === address || this.isStopped) return
    this.pinged = address
    this.pingedMs = this.nowMs
    const { code, fields = null } = routePing(address)
    // The address of a container that has ended does not refuse connections, so the ping would have to time out.
    if (this.pingConnection?.open === false && !this.isDown)
      this.setDown('the connection was closed')
    this.pingConnection = this.deps.client.connection(address)
    this.pingConnection.request(code, fields, null, PING_TIMEOUT_MS, (error) => {
      if (this.pinged === address) this.pinged = null
      if (this.address !== address) return
      if (error !== null) this.failedMs = this.nowMs
      if (error !== null && !this.isDown)
        this.setDown(error.message, error.code === RemotingError.TIMEOUT)
      else if (error === null && this.isDown && !this.hasLostLeader) this.setUp()
    })
  }

  /** Sends no further pings. */
  stop(): void {
    this.isStopped = true
    this.handshakes.clear()
  }

  /** Closes the connection for pings. */
  release(): void {
    this.deps.client.peek(this.address)?.close('not_in_any_route')
  }

  private get nowMs(): number {
    return this.deps.clock.monotonicMs()
  }

  /** A leader that restarts before the election has ended responds to pings, but refuses pulls. */
  private get hasLostLeader(): boolean {
    if (this.masterlessSinceMs === null || !this.expectsLeader) return false
    return this.nowMs - this.failedMs < OUTAGE_MS
  }

  private setDown(failure: string, isHung = false): void {
    this.isHung = isHung
    this.downSinceMs = this.nowMs
    this.failure = failure
    this.deps.changed(this)
  }

  private setUp(): void {
    this.downSinceMs = null
    this.changedMs = this.nowMs
    this.deps.changed(this)
  }

  private use(address: string, isMaster: boolean): void {
    if (address === this.address) {
      this.isMaster = isMaster
      return
    }
    const previous = this.deps.client.peek(this.address)
    const isSilent = this.pinged === this.address && this.nowMs - this.pingedMs >= SILENT_MS
    this.didPreviousRespond = !this.isDown && !isSilent
    this.address = address
    this.isMaster = isMaster
    this.failedMs = Number.NEGATIVE_INFINITY
    this.pingConnection = null
    this.handshakes.clear()
    previous?.close('not_in_any_route')
    this.setUp()
  }
}
