import type { Logger } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import { isRetryTopic } from '@apogee/protocol'
import type { Connection } from '@apogee/remoting'
import type { Remote } from '../remote/remote.ts'
import type { Topics } from '../routes/topics.ts'
import type { Client } from './client-table.ts'
import { type Groups, groupsOf, Registrations } from './registrations.ts'

/** How often brokers hear of a client. They forget it after two minutes. */
const HEARTBEAT_MS = 20_000
/** How often clients are looked for of which brokers have to hear. */
const TICK_MS = 1_000
/**
 * Clients of which brokers hear at once. Messages go over the same connections, and have to wait behind the heartbeats. So
 * there is a break before the next ones.
 */
const BURST_MAX = 500
const BREAK_MS = 100
/** Shortest time between two connections that heartbeats open to the same broker. It may be down for hours. */
const CONNECT_GAP_MS = 5_000
/** When the master of a lost connection is looked for, in ms after the loss. Later, the next heartbeat does that. */
const RECOVER_AFTER_MS = [500, 1_500, 3_000, 6_000, 12_000]
/** Topics whose routes are asked for at the same time. Clients can name topics that do not exist. */
const ROUTE_FETCHES_MAX = 1_000

interface BrokerHeartbeatsDeps {
  readonly clock: Clock
  readonly log: Logger
  remote(): Remote
  topics(): Topics
}

interface Told {
  readonly beatMs: number
  /** The brokers that have to know the client, by address, with the groups in which they know it. */
  readonly brokers: Map<string, Groups>
}

/**
 * Tells brokers which clients are here, so that operators see them and producers are asked about their transactions. This
 * class decides when a broker hears of a client.
 */
export class BrokerHeartbeats {
  private readonly deps: BrokerHeartbeatsDeps
  private readonly registrations: Registrations
  /** In the order of their heartbeats. */
  private readonly told = new Map<Client, Told>()
  /** Connections to brokers that may not know all of their clients. */
  private readonly outdated = new Set<Connection>()
  /** Clients of which a broker has to hear before their time. */
  private readonly due = new Map<Connection, Set<Client>>()
  /** Topics whose routes are being asked for, with the clients that wait for them. */
  private readonly routeFetches = new Map<string, Set<Client>>()
  /** When heartbeats have last opened a connection to an address, the oldest first. */
  private readonly connects = new Map<string, number>()
  /** By the address of a lost connection: the remaining times at which to look for its master. */
  private readonly lost = new Map<string, number[]>()
  private timer: Timer | null = null
  private timerMs = 0
  private breakEndMs = 0
  private isClosed = false

  constructor(deps: BrokerHeartbeatsDeps) {
    this.deps = deps
    this.registrations = new Registrations(deps, (connection) => this.resendAll(connection))
  }

  /** A client is new, or has other topics than before. */
  changed(client: Client): void {
    if (this.isClosed) return
    this.beat(client)
    this.arm(TICK_MS)
  }

  gone(client: Client): void {
    const told = this.told.get(client)
    if (told === undefined) return
    this.told.delete(client)
    for (const clients of this.due.values()) clients.delete(client)
    for (const [address, groups] of told.brokers) this.forget(client, address, groups)
  }

  /** The broker at the other end of a new connection knows nobody yet. It hears of its clients when it is made. */
  opened(connection: Connection): void {
    connection.onEstablished((error) => {
      if (error !== null) return
      this.resendAll(connection)
      connection.onClose(() => this.closed(connection.name))
    })
  }

  close(): void {
    this.isClosed = true
    this.registrations.close()
    this.timer?.cancel()
    this.timer = null
  }

  /** An idle producer would otherwise be unknown to the next master, and get no checks, until its next heartbeat. */
  private closed(address: string): void {
    if (this.producersOf(address).length === 0) return
    const nowMs = this.deps.clock.monotonicMs()
    this.lost.set(
      address,
      RECOVER_AFTER_MS.map((afterMs) => nowMs + afterMs),
    )
    this.arm(RECOVER_AFTER_MS[0]!)
  }

  /** Reconnects, and fetches the routes again, because the master may have another address now. */
  private recover(nowMs: number): void {
    for (const [address, times] of this.lost) {
      if (nowMs < times[0]!) continue
      times.shift()
      const isBack = this.deps.remote().peek(address)?.established === true
      if (isBack || times.length === 0) this.lost.delete(address)
      if (isBack) continue
      this.connects.delete(address)
      this.connectionTo(address)
      for (const client of this.producersOf(address))
        for (const topic of client.topics) this.fetchRoute(client, topic, 'latest')
    }
  }

  private producersOf(address: string): Client[] {
    return [...this.clientsOf(address)].filter(({ topics }) => topics.length > 0)
  }

  private resendAll(connection: Connection): void {
    if (this.told.size === 0) return
    this.outdated.add(connection)
    this.arm(0)
  }

  /** Makes sure that the next tick comes after `delayMs` at the latest, or when the break is over. */
  private arm(delayMs: number): void {
    if (this.isClosed || this.told.size === 0) return
    const { clock } = this.deps
    const nowMs = clock.monotonicMs()
    const atMs = Math.max(nowMs + delayMs, this.breakEndMs)
    if (this.timer !== null) {
      if (this.timerMs <= atMs) return
      this.timer.cancel()
    }
    this.timerMs = atMs
    this.timer = clock.after(atMs - nowMs, () => {
      this.timer = null
      const isDone = this.tick()
      this.breakEndMs = clock.monotonicMs() + BREAK_MS
      this.arm(isDone ? TICK_MS : 0)
    })
  }

  /** Returns false when brokers have to hear of more clients than is good at once. */
  private tick(): boolean {
    let left = BURST_MAX
    const nowMs = this.deps.clock.monotonicMs()
    this.recover(nowMs)
    // These clients come first. Brokers that connect again and again would otherwise keep the others waiting.
    for (const [client, { beatMs }] of this.told) {
      if (nowMs - beatMs < HEARTBEAT_MS) break
      if (left === 0) return false
      left--
      this.beat(client)
    }
    for (const connection of this.outdated) {
      // It gets the last place, so that its changes keep no other broker waiting.
      this.due.delete(connection)
      this.due.set(connection, this.clientsOf(connection.name))
    }
    this.outdated.clear()
    for (const [connection, clients] of this.due) {
      for (const client of clients) {
        if (!connection.open) break
        if (left === 0) return false
        clients.delete(client)
        if (this.registrations.register(client, connection)) left--
      }
      this.due.delete(connection)
    }
    return true
  }

  private clientsOf(address: string): Set<Client> {
    const clients = new Set<Client>()
    for (const [client, { brokers }] of this.told) if (brokers.has(address)) clients.add(client)
    return clients
  }

  private beat(client: Client): void {
    const before = this.told.get(client)?.brokers
    const groups = groupsOf(client)
    if (groups.length === 0 && before === undefined) return
    const brokers = new Map<string, Groups>()
    for (const address of this.addressesOf(client, before)) brokers.set(address, groups)
    this.told.delete(client)
    this.told.set(client, { beatMs: this.deps.clock.monotonicMs(), brokers })
    for (const [address, known] of before ?? []) {
      const left = brokers.has(address) ? known.filter((it) => !groups.includes(it)) : known
      this.forget(client, address, left)
    }
    for (const address of brokers.keys()) {
      const connection = this.connectionTo(address)
      if (connection === null) continue
      this.due.get(connection)?.delete(client)
      this.registrations.register(client, connection)
    }
  }

  private forget(client: Client, address: string, groups: Groups): void {
    const connection = this.deps.remote().peek(address)
    if (this.isClosed || connection?.established !== true) return
    this.registrations.unregister(client, connection, groups)
  }

  /** Returns the brokers of the client's topics. While a route is unknown, the brokers that know the client count, too. */
  private addressesOf(client: Client, before: Told['brokers'] | undefined): Set<string> {
    const addresses = new Set<string>()
    for (const topic of topicsOf(client)) {
      const route = this.deps.topics().peek(topic)
      if (route === undefined) this.fetchRoute(client, topic)
      const found = route === undefined ? before?.keys() : route.addresses.values()
      for (const address of found ?? []) addresses.add(address)
    }
    return addresses
  }

  /**
   * Asks for the route of a topic. A topic that does not exist yet, or for which there is no room, is asked for again with
   * the next heartbeat.
   */
  private fetchRoute(client: Client, topic: string, how: 'get' | 'latest' = 'get'): void {
    const waiting = this.routeFetches.get(topic)
    if (waiting !== undefined) {
      waiting.add(client)
      return
    }
    if (this.routeFetches.size >= ROUTE_FETCHES_MAX) return
    const clients = new Set([client])
    this.routeFetches.set(topic, clients)
    const topics = this.deps.topics()
    const route = how === 'get' ? topics.get(topic) : topics.latest(topic)
    route.then(
      ({ addresses }) => {
        this.routeFetches.delete(topic)
        for (const it of clients) for (const address of addresses.values()) this.found(it, address)
      },
      (err) => {
        this.routeFetches.delete(topic)
        this.deps.log.debug(
          { event: 'proxy_topic_unknown', topic, err },
          'The route of a topic could not be fetched for a heartbeat; the next heartbeat retries',
        )
      },
    )
  }

  /**
   * A client has one more broker. The routes of its other topics are not looked at again before the next heartbeat: when
   * it has more topics than there is room for routes, each route that is found pushes out another one.
   */
  private found(client: Client, address: string): void {
    const brokers = this.told.get(client)?.brokers
    if (this.isClosed || brokers === undefined || brokers.has(address)) return
    brokers.set(address, groupsOf(client))
    const connection = this.connectionTo(address)
    if (connection === null) return
    const clients = this.due.get(connection)
    if (clients === undefined) this.due.set(connection, new Set([client]))
    else clients.add(client)
    this.arm(0)
  }

  /**
   * Returns the connection to a broker when it is made. Otherwise the broker hears of all its clients as soon as it is
   * made, so that nothing has to wait for a broker that is down.
   */
  private connectionTo(address: string): Connection | null {
    const remote = this.deps.remote()
    const known = remote.peek(address)
    if (known !== null) return known.established ? known : null
    const nowMs = this.deps.clock.monotonicMs()
    for (const [tried, triedMs] of this.connects) {
      if (nowMs - triedMs < CONNECT_GAP_MS) break
      this.connects.delete(tried)
    }
    if (!this.connects.has(address)) {
      this.connects.set(address, nowMs)
      const connection = remote.connection(address)
      connection.onEstablished((error) => {
        if (error !== null) this.registrations.failed(connection, error.message)
      })
    }
    return null
  }
}

function* topicsOf({ consumer, topics }: Client): Iterable<string> {
  yield* topics
  for (const { topic } of consumer?.subscriptionDataSet ?? []) if (!isRetryTopic(topic)) yield topic
}
