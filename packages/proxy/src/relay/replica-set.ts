import type { Clock } from '@apogee/env'
import { type RemotingClient, routePing } from '@apogee/remoting'

/** A broker that does not respond to a ping for this long is down. Its requests then fail within a client's 3 s. */
const PING_TIMEOUT_MS = 1500
/** A broker that has been down for this long is no longer waited for. */
export const OUTAGE_MS = 5000

interface ReplicaSetDeps {
  clock: Clock
  /** Makes the connection for pings, which no client shares. */
  client: RemotingClient
  /** Called when the address has changed, or the broker has gone down or come up. */
  changed(replicaSet: ReplicaSet): void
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
  private readonly deps: ReplicaSetDeps
  /** The address to which a ping is in flight. */
  private pinged: string | null = null

  /** `addresses` are by broker id, and must not be empty. */
  constructor(name: string, addresses: ReadonlyMap<number, string>, deps: ReplicaSetDeps) {
    const id = Math.min(...addresses.keys())
    this.name = name
    this.deps = deps
    this.address = addresses.get(id)!
    this.isMaster = id === 0
    if (!this.isMaster) this.masterlessSinceMs = deps.clock.monotonicMs()
  }

  get isDown(): boolean {
    return this.downSinceMs !== null
  }

  /** How long the broker has been down; 0 while it responds. */
  get downMs(): number {
    return this.downSinceMs === null ? 0 : this.deps.clock.monotonicMs() - this.downSinceMs
  }

  /** Whether a route without a master would be outdated in a moment. */
  get expectsLeader(): boolean {
    if (!this.isRaft) return false
    if (this.masterlessSinceMs === null) return true
    return this.deps.clock.monotonicMs() - this.masterlessSinceMs < OUTAGE_MS
  }

  /** Takes the addresses that a NameServer lists now. A broker that responds is replaced only by a master. */
  listed(addresses: ReadonlyMap<number, string>): void {
    const master = addresses.get(0)
    if (master !== undefined) {
      this.masterlessSinceMs = null
      this.use(master, true)
      return
    }
    this.masterlessSinceMs ??= this.deps.clock.monotonicMs()
    if (!this.isDown || this.expectsLeader) return
    const slaves = [...addresses].sort(([a], [b]) => a - b).map(([, address]) => address)
    const next = slaves[(slaves.indexOf(this.address) + 1) % slaves.length]
    if (next !== undefined) this.use(next, false)
  }

  /** Pings the broker, unless a ping is in flight. */
  check(): void {
    const { address } = this
    if (this.pinged === address) return
    this.pinged = address
    const { code, fields = null } = routePing(address)
    this.deps.client.connection(address).request(code, fields, null, PING_TIMEOUT_MS, (error) => {
      if (this.pinged === address) this.pinged = null
      if (this.address !== address || this.isDown === (error !== null)) return
      this.downSinceMs = error === null ? null : this.deps.clock.monotonicMs()
      this.failure = error?.message ?? ''
      this.deps.changed(this)
    })
  }

  /** Closes the connection for pings. */
  release(): void {
    this.deps.client.peek(this.address)?.close('not_in_any_route')
  }

  private use(address: string, isMaster: boolean): void {
    if (address === this.address) {
      this.isMaster = isMaster
      return
    }
    const previous = this.deps.client.peek(this.address)
    this.address = address
    this.isMaster = isMaster
    this.downSinceMs = null
    previous?.close('not_in_any_route')
    this.deps.changed(this)
  }
}
