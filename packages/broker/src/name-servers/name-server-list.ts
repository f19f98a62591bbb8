import type { Logger } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import type { RemotingClient } from '@apogee/remoting'

/** Names are resolved again this often. */
const REFRESH_MS = 2000
/** The same while a NameServer is not reached: it may be back at another address. */
const SEARCH_MS = 500
/** A NameServer that still answers is dropped only when its name has not led to it for this long: DNS may rotate. */
const GRACE_MS = 10_000
/** Addresses of one name beyond this number are left out, with a warning. */
const SERVERS_PER_NAME_MAX = 64

interface ListDeps {
  client: Pick<RemotingClient, 'resolve'>
  clock: Clock
  log: Logger
  /** Whether the broker is registered at this address. */
  isReached: (server: string) => boolean
  /** Called when `servers` may have changed, or a first lookup has ended. */
  onChange: () => void
}

/** An entry of namesrvAddr. */
interface Entry {
  /** The addresses for which the entry stands, and when DNS last named each of them. */
  readonly seenMs: Map<string, number>
  /** Whether the first lookup has ended. */
  isResolved: boolean
  /** The problem that was logged last; empty when there is none. */
  problem: string
  timer: Timer | null
}

/** The NameServers for which the entries of namesrvAddr stand at the moment. A name keeps its addresses while it fails. */
export class NameServerList {
  private readonly deps: ListDeps
  private readonly entries = new Map<string, Entry>()

  constructor(deps: ListDeps) {
    this.deps = deps
  }

  /** host:port of each NameServer. */
  get servers(): Set<string> {
    return new Set([...this.entries.values()].flatMap(({ seenMs }) => [...seenMs.keys()]))
  }

  /** Number of entries that have no address yet. */
  get unknownCount(): number {
    return [...this.entries.values()].filter(({ seenMs }) => seenMs.size === 0).length
  }

  /** Whether the first lookup of some entry is in flight. */
  get isResolving(): boolean {
    return [...this.entries.values()].some(({ isResolved }) => !isResolved)
  }

  /** Whether an entry stands for this NameServer. */
  leadsTo(entry: string, server: string): boolean {
    return this.entries.get(entry)?.seenMs.has(server) === true
  }

  /** Replaces the entries. With none, the list stops its lookups. */
  replace(addresses: readonly string[]): void {
    for (const [address, { timer }] of this.entries) {
      if (addresses.includes(address)) continue
      timer?.cancel()
      this.entries.delete(address)
    }
    const added = addresses.filter((address) => !this.entries.has(address))
    for (const address of added) {
      this.entries.set(address, { seenMs: new Map(), isResolved: false, problem: '', timer: null })
    }
    for (const address of added) this.resolve(address, this.entries.get(address)!)
    this.deps.onChange()
  }

  private resolve(address: string, entry: Entry): void {
    const { client, clock, isReached, onChange } = this.deps
    let isFixed = true
    client.resolve(address, (error, servers) => {
      if (this.entries.get(address) !== entry) return
      entry.isResolved = true
      this.report(address, entry, error, servers.length)
      if (error === null) this.record(entry, servers.slice(0, SERVERS_PER_NAME_MAX))
      // An answer within the call needed no lookup, and never changes.
      if (isFixed) return
      onChange()
      const isStable = error === null && [...entry.seenMs.keys()].every(isReached)
      const delayMs = isStable ? REFRESH_MS : SEARCH_MS
      entry.timer = clock.after(delayMs, () => this.resolve(address, entry))
    })
    isFixed = false
  }

  private record({ seenMs }: Entry, servers: readonly string[]): void {
    const nowMs = this.deps.clock.monotonicMs()
    for (const server of servers) seenMs.set(server, nowMs)
    for (const [server, lastMs] of seenMs) {
      if (servers.includes(server)) continue
      if (nowMs - lastMs >= GRACE_MS || !this.deps.isReached(server)) seenMs.delete(server)
    }
  }

  private report(nameServer: string, entry: Entry, error: Error | null, count: number): void {
    const tooMany = `the name resolves to more than ${SERVERS_PER_NAME_MAX} addresses; the rest are ignored`
    const reason = error?.message ?? (count > SERVERS_PER_NAME_MAX ? tooMany : '')
    if (reason === entry.problem) return
    entry.problem = reason
    if (reason === '') return
    const code = 'NAMESRV_LOOKUP_FAILED'
    this.deps.log.warn(
      { event: 'name_server_lookup_failed', nameServer, code, reason },
      'A host name in namesrvAddr could not be resolved completely; the broker uses the addresses that it knows, and retries',
    )
  }
}
