// Some clients send a failed message back to the store host in its record, so their records must name the proxy.
import type { LimitedLog } from '@apogee/base'
import type { Env } from '@apogee/env'
import {
  type Frame,
  findProperty,
  hostBytes,
  inspectRecord,
  MessageConst,
  overwriteHost,
  PropertySpan,
  RECORD_OK,
  RecordView,
} from '@apogee/protocol'
import { type Connection, isLoopbackHost, parseAddress } from '@apogee/remoting'

const RESOLVE_MS = 10_000
const UNIQ_KEY = Buffer.from(MessageConst.UNIQ_KEY)

const view = new RecordView()
const span = new PropertySpan()

interface StoreHostsDeps {
  env: Pick<Env, 'clock' | 'net'>
  log: LimitedLog
  accessAddress(client: Connection): string
}

/** A record holds an IP address, so this class also resolves the host name of remotingAccessAddr. */
export class StoreHosts {
  private readonly deps: StoreHostsDeps
  private name = ''
  /** Sorted, so that all proxies choose the same address. */
  private resolved: readonly string[] = []
  private askedMs = Number.NEGATIVE_INFINITY

  constructor(deps: StoreHostsDeps) {
    this.deps = deps
  }

  /** Resolves the name before the client's first pull. */
  prepare(client: Connection): void {
    this.hostFor(client)
  }

  /**
   * Overwrites the store hosts in a pull or POP response. A message without a unique key is identified by its store host
   * and offset, so it keeps its host unless the cluster has only one log.
   */
  replace({ bodyStart, buffer, end }: Frame, client: Connection, isOnlyLog: boolean): void {
    const host = this.hostFor(client)
    for (let at = bodyStart; at < end; at += view.totalSize) {
      if (inspectRecord(buffer, at, end, view) !== RECORD_OK) return
      if (!isOnlyLog && !hasUniqueKey(buffer)) continue
      if (host === null || !overwriteHost(buffer, view.storeHostStart, view.storeHostLength, host))
        return this.unusable(client)
    }
  }

  private hostFor(client: Connection): Uint8Array | null {
    const access = parseAddress(this.deps.accessAddress(client))
    if (access === null) return null
    const { host, port } = access
    return (
      hostBytes({ address: host, port }) ??
      hostBytes({ address: this.addressOfName(host, client), port })
    )
  }

  private addressOfName(name: string, client: Connection): string {
    if (name === 'localhost') return '127.0.0.1'
    this.resolve(name)
    const { localAddress } = client.socket
    // A name can list several proxies, of which some are down. Many machines resolve their own name to loopback.
    const isOwn = this.resolved.some((one) => one === localAddress || isLoopbackHost(one))
    if (isOwn) return localAddress
    // An IPv4 address fits every record.
    return this.resolved.find((one) => !one.includes(':')) ?? this.resolved[0] ?? ''
  }

  private resolve(name: string): void {
    const { clock, net } = this.deps.env
    if (name !== this.name) this.resolved = []
    else if (clock.monotonicMs() - this.askedMs < RESOLVE_MS) return
    this.name = name
    this.askedMs = clock.monotonicMs()
    net.lookup(name, (error, addresses) => {
      if (error === null && name === this.name) this.resolved = addresses.toSorted()
    })
  }

  private unusable(client: Connection): void {
    this.deps.log.warn(
      'proxy_store_host_unknown',
      { address: this.deps.accessAddress(client), peer: client.remoteAddress },
      'The proxy cannot resolve its advertised address to IPv4, so this consumer sends failed messages directly to the brokers',
    )
  }
}

function hasUniqueKey(buffer: Buffer): boolean {
  return findProperty(buffer, view.propertiesStart, view.propertiesEnd, UNIQ_KEY, span)
}
