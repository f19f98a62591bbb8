import { isMalformed, type Logger } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import {
  ApogeeRequestCode,
  decodeBody,
  encodeBody,
  LEASE_ENDED,
  type LeaseClient,
  type LeaseMessage,
  LeaseMessagesRequestBody,
  LeaseMessagesResponseBody,
  ResponseCode,
} from '@apogee/protocol'
import type { Connection } from '@apogee/remoting'
import { CallError, refusedBy } from '../calls/status.ts'
import type { ProxyLimits } from '../options.ts'
import { Code } from '../proto/mod.ts'
import { CachedTable } from '../remote/cached-table.ts'
import type { Remote } from '../remote/remote.ts'
import { addressOf } from '../routes/topic-route.ts'
import type { ClientTable } from './client-table.ts'

/** Brokers hear of the consumers so many times within the time for which a report counts. */
const REPORTS_PER_LEASE = 6
/** Clients that terminate within this time share a report. */
const ENDED_DELAY_MS = 200
/** Clients in one request. */
const BATCH_MAX = 2_000
/** A broker that the NameServers do not list any more gets reports for so much longer. */
const UNLISTED_MS = 120_000
/** The only key of the table of masters. */
const MASTERS = 'masters'

interface LeasesDeps {
  readonly clock: Clock
  readonly log: Logger
  readonly clients: ClientTable
  readonly remote: Remote
}

/**
 * Leases messages to push consumers, and reports to the brokers which of these consumers are alive. A balancer can move a
 * consumer here that has received its messages through another proxy, and its heartbeats name no topic. So all masters hear
 * of all push consumers.
 */
export class Leases {
  private readonly limits: ProxyLimits
  private readonly deps: LeasesDeps
  private readonly masters: CachedTable<readonly string[]>
  /** The brokers by name, with the monotonic time at which a NameServer has last listed them. */
  private readonly listed = new Map<string, { address: string; seenMs: number }>()
  private readonly consumers = new Set<string>()
  /** Clients that have terminated since the last report. */
  private readonly ended = new Set<string>()
  /** Connections to brokers that have no leases. */
  private readonly unsupported = new WeakSet<Connection>()
  private timer: Timer | null = null
  private endedTimer: Timer | null = null
  private isClosed = false

  constructor(limits: ProxyLimits, deps: LeasesDeps) {
    this.limits = limits
    this.deps = deps
    const options = { sizeMax: 1, refreshMs: limits.refreshMs }
    this.masters = new CachedTable(options, { ...deps, load: () => this.loadMasters() })
  }

  /** Reports a push consumer from now on, for as long as it calls this proxy. */
  add(clientId: string): void {
    this.consumers.add(clientId)
    this.arm()
  }

  has(clientId: string): boolean {
    return this.consumers.has(clientId)
  }

  /** Ends the leases of a client that has terminated. */
  end(clientId: string): void {
    this.consumers.delete(clientId)
    if (this.isClosed || this.ended.size >= this.limits.clientsMax) return
    this.ended.add(clientId)
    this.endedTimer ??= this.deps.clock.after(ENDED_DELAY_MS, () => {
      this.endedTimer = null
      void this.report(this.takeEnded())
    })
  }

  /** Returns for each message whether it is leased, or null when the broker has no leases. Rejects like `Remote.ask`. */
  request(address: string, messages: LeaseMessage[]): Promise<readonly boolean[] | null> {
    const ids = new Set(messages.map(({ clientId }) => clientId))
    return this.ask(address, this.alive(ids), messages)
  }

  /** Stops the reports. Resolves when the brokers know of the clients that have terminated. */
  close(): Promise<void> {
    this.isClosed = true
    this.timer?.cancel()
    this.endedTimer?.cancel()
    return this.report(this.takeEnded())
  }

  private arm(): void {
    if (this.timer !== null || this.isClosed || this.consumers.size === 0) return
    const { clients, clock } = this.deps
    this.timer = clock.after(this.limits.clientIdleMs / REPORTS_PER_LEASE, () => {
      this.timer = null
      for (const id of this.consumers) if (clients.aliveMs(id) === 0) this.consumers.delete(id)
      void this.report(this.alive(this.consumers))
      this.arm()
    })
  }

  /** A report counts for `clientIdleMs` at most, although a client with an open stream has longer: the stream may break. */
  private alive(ids: Iterable<string>): LeaseClient[] {
    const clients: LeaseClient[] = []
    for (const clientId of ids) {
      const leftMs = Math.min(this.deps.clients.aliveMs(clientId), this.limits.clientIdleMs)
      if (leftMs > 0) clients.push({ clientId, aliveMs: Math.ceil(leftMs) })
    }
    return clients
  }

  private takeEnded(): LeaseClient[] {
    const clients = [...this.ended].map((clientId) => ({ clientId, aliveMs: LEASE_ENDED }))
    this.ended.clear()
    return clients
  }

  /** Never rejects. A broker that hears no report delivers the messages again. */
  private async report(clients: readonly LeaseClient[]): Promise<void> {
    if (clients.length === 0) return
    const failed = (err: unknown): readonly string[] => {
      this.deps.log.debug(
        { event: 'proxy_lease_report_failed', err },
        'The proxy could not report its live consumers to a broker, which may redeliver their messages',
      )
      if (!this.isClosed) this.masters.refresh(MASTERS)
      return []
    }
    const requests: Promise<unknown>[] = []
    for (const address of await this.masters.get(MASTERS).catch(failed)) {
      for (let at = 0; at < clients.length; at += BATCH_MAX) {
        requests.push(this.ask(address, clients.slice(at, at + BATCH_MAX), []).catch(failed))
      }
    }
    await Promise.all(requests)
  }

  private async ask(
    address: string,
    clients: LeaseClient[],
    messages: LeaseMessage[],
  ): Promise<readonly boolean[] | null> {
    const { remote } = this.deps
    const connection = remote.connection(address)
    if (this.unsupported.has(connection)) return null
    const maxMs = this.limits.renewMaxMs
    const body = encodeBody(LeaseMessagesRequestBody, { clients, messages, maxMs })
    const response = await remote.invoke(address, ApogeeRequestCode.LEASE_MESSAGES, new Map(), body)
    if (response.code === ResponseCode.REQUEST_CODE_NOT_SUPPORTED) {
      this.unsupported.add(connection)
      return null
    }
    if (response.code !== ResponseCode.SUCCESS) throw refusedBy(address, response)
    const answer = decodeBody(LeaseMessagesResponseBody, response.body)
    if (!isMalformed(answer)) return answer.leased
    throw new CallError(Code.INTERNAL_SERVER_ERROR, `${address}: ${answer.detail}`)
  }

  /** A NameServer that has just started knows no brokers yet, so the known ones stay for a while. */
  private async loadMasters(): Promise<readonly string[]> {
    const info = await this.deps.remote.clusterInfo()
    const nowMs = this.deps.clock.monotonicMs()
    for (const [name, broker] of info.brokerAddrTable) {
      const address = addressOf(broker)
      if (address !== null) this.listed.set(name, { address, seenMs: nowMs })
    }
    for (const [name, { seenMs }] of this.listed)
      if (nowMs - seenMs > UNLISTED_MS) this.listed.delete(name)
    return [...this.listed.values()].map(({ address }) => address)
  }
}
