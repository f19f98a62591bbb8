import type { Logger } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import { fetchNameServers, LOOKUP_FAILED } from './fetch-name-servers.ts'

const INTERVAL_MS = 10_000
/** Interval until the first list has arrived. */
const RETRY_MS = 1000

export interface PollerDeps {
  readonly clock: Clock
  readonly log: Logger
}

/** Keeps the list of NameServers from an address server up to date. After a failure, the last valid list stays in use. */
export class NameServerPoller {
  /** Empty until the first valid response. */
  addresses: readonly string[] = []
  onChange: (addresses: readonly string[]) => void = () => {}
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
    const hasList = this.addresses.length > 0
    const delayMs = hasList ? this.intervalMs : Math.min(this.intervalMs, RETRY_MS)
    this.timer = this.deps.clock.after(delayMs, () => void this.poll())
  }

  private accept(addresses: readonly string[]): void {
    const isChanged = addresses.toSorted().join() !== this.addresses.toSorted().join()
    if (isChanged || this.failure !== '') {
      this.deps.log.info(
        { event: 'name_servers_fetched', url: this.url, nameServers: addresses.join(';') },
        'The address server has returned a list of NameServers',
      )
    }
    this.failure = ''
    if (!isChanged) return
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
