import type { Logger } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import { fetchNameServers, LOOKUP_FAILED } from './fetch-name-servers.ts'

const INTERVAL_MS = 10_000
/** Interval until the first list has arrived, and until a new list is checked for the second time. */
const RETRY_MS = 1000

interface PollerDeps {
  readonly clock: Clock
  readonly log: Logger
}

/**
 * Keeps the list of NameServers from an address server up to date. After a failure, the last valid list stays in use. A
 * NameServer that leaves the list stays in use until a listed one works, so that a typing error causes no outage.
 */
export class NameServerPoller {
  /** Empty until the first valid response. */
  addresses: readonly string[] = []
  onChange: (addresses: readonly string[]) => void = () => {}
  /** Whether this server can work with at least one of these NameServers. */
  isUsable: (addresses: readonly string[]) => boolean | Promise<boolean> = () => true
  /** The latest valid response. */
  private listed: readonly string[] = []
  /** The latest list that has replaced its predecessor. */
  private adopted: readonly string[] = []
  /** How often `listed` was found unusable. */
  private failedChecks = 0
  private readonly url: string
  private readonly deps: PollerDeps
  private readonly intervalMs: number
  private isStopped = false
  private request: AbortController | null = null
  private timer: Timer | null = null
  /** The failure that was logged last; empty after a success. */
  private failure = ''

  constructor(url: string, deps: PollerDeps, intervalMs: number = INTERVAL_MS) {
    this.url = url
    this.deps = deps
    this.intervalMs = intervalMs
  }

  /** Resolves when the first request has succeeded or failed. */
  start(): Promise<void> {
    return this.poll()
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
    this.request?.abort()
  }

  /** Returns why a server that needs the list is not ready, or null. */
  notReady(): string | null {
    return this.addresses.length > 0 ? null : `has no NameServers yet: ${this.failure}`
  }

  private async poll(): Promise<void> {
    this.request = new AbortController()
    const { signal } = this.request
    const result = await fetchNameServers(this.url, { signal }).catch((error: Error) => error)
    if (this.isStopped) return
    if (result instanceof Error) this.report(result.message)
    else this.accept(result)
    const kept = await this.keptAddresses()
    if (this.isStopped) return
    this.publish([...kept, ...this.listed])
    const isSettled = this.addresses.length > 0 && this.failedChecks !== 1
    const delayMs = isSettled ? this.intervalMs : Math.min(this.intervalMs, RETRY_MS)
    this.timer = this.deps.clock.after(delayMs, () => void this.poll())
  }

  private accept(addresses: readonly string[]): void {
    const isChanged = !isSameList(addresses, this.listed)
    if (isChanged || this.failure !== '') {
      this.deps.log.info(
        { event: 'name_servers_fetched', url: this.url, nameServers: addresses.join(';') },
        'The address server has returned a list of NameServers',
      )
    }
    this.failure = ''
    this.listed = addresses
    if (isChanged) this.failedChecks = 0
  }

  /** Returns the NameServers that have left the list, but are still needed. */
  private async keptAddresses(): Promise<readonly string[]> {
    const { listed } = this
    const removed = this.adopted.filter((address) => !listed.includes(address))
    if (removed.length === 0 || (await this.isUsable(listed))) {
      this.adopted = listed
      this.failedChecks = 0
      return []
    }
    // At the first check, a broker has not tried to register yet.
    if (++this.failedChecks === 2) {
      this.deps.log.warn(
        { event: 'name_servers_unusable', nameServers: listed.join(';'), kept: removed.join(';') },
        'None of the NameServers that the address server lists is usable; the server also keeps its previous ones',
      )
    }
    return removed
  }

  private publish(addresses: readonly string[]): void {
    if (isSameList(addresses, this.addresses)) return
    this.addresses = addresses
    this.onChange(addresses)
  }

  private report(reason: string): void {
    if (reason === this.failure) return
    this.failure = reason
    const nameServers = this.addresses.join(';')
    this.deps.log.warn(
      { event: 'address_server_failed', code: LOOKUP_FAILED, reason, nameServers },
      'The list of NameServers could not be fetched; the server keeps its last list, and retries',
    )
  }
}

function isSameList(a: readonly string[], b: readonly string[]): boolean {
  return a.toSorted().join() === b.toSorted().join()
}
