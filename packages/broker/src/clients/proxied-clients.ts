import { insert } from '@apogee/base'
import { RequestCode } from '@apogee/protocol'
import type { ClientConnection } from './client-channel.ts'

/** Clients that all proxies together may register. A proxy of ours serves as many. */
const PROXIED_CLIENTS_MAX = 50_000

/**
 * A client behind a proxy. It stands for the client wherever a connection does, so that many clients can share the real
 * one, which belongs to the proxy.
 */
export class ProxiedClient implements ClientConnection {
  readonly id: number
  /** "ip:port" of the client, as the proxy sees it. */
  remoteAddress: string
  protected readonly proxy: ClientConnection
  private readonly ended: () => void
  private isOpen = true
  private listeners: (() => void)[] = []

  constructor(proxy: ClientConnection, remoteAddress: string, ended: () => void) {
    this.id = proxy.id
    this.proxy = proxy
    this.remoteAddress = remoteAddress
    this.ended = ended
  }

  get open(): boolean {
    return this.isOpen && this.proxy.open
  }

  oneway(...[code, fields, body]: Parameters<ClientConnection['oneway']>): boolean {
    // Clients behind a proxy own no queues that they could share out anew.
    if (code === RequestCode.NOTIFY_CONSUMER_IDS_CHANGED) return true
    return this.proxy.oneway(code, fields, body)
  }

  request(...args: Parameters<ClientConnection['request']>): void {
    this.proxy.request(...args)
  }

  onClose(listener: () => void): void {
    this.listeners.push(listener)
  }

  /** Ends the registrations of this client. The connection of the proxy stays. */
  close(): void {
    if (!this.isOpen) return
    this.isOpen = false
    this.ended()
    const { listeners } = this
    this.listeners = []
    for (const listener of listeners) listener()
  }
}

/**
 * Stands for all producers of a proxy that were not registered one by one, because the broker has too many clients.
 * When one of these producers ends, others may still be there, so their registration lasts as long as the connection of
 * the proxy.
 */
class OtherProducers extends ProxiedClient {
  override onClose(listener: () => void): void {
    this.proxy.onClose(listener)
  }

  override close(): void {}
}

/** The clients that proxies have registered, by connection and client id. */
export class ProxiedClients {
  private readonly clientsMax: number
  private readonly byProxy = new Map<ClientConnection, Map<string, ProxiedClient>>()
  private readonly others = new WeakMap<ClientConnection, ProxiedClient>()
  private count = 0

  constructor(clientsMax: number = PROXIED_CLIENTS_MAX) {
    this.clientsMax = clientsMax
  }

  get size(): number {
    return this.count
  }

  find(proxy: ClientConnection, clientId: string): ProxiedClient | undefined {
    return this.byProxy.get(proxy)?.get(clientId)
  }

  /** Returns the client with this id, and registers it when it is new. Returns null when there are too many. */
  register(proxy: ClientConnection, clientId: string, address: string): ProxiedClient | null {
    const known = this.find(proxy, clientId)
    if (known !== undefined) {
      known.remoteAddress = address
      return known
    }
    if (this.count >= this.clientsMax) return null
    const clients = this.clientsOf(proxy)
    const client = new ProxiedClient(proxy, address, () => {
      clients.delete(clientId)
      this.count--
    })
    clients.set(clientId, client)
    this.count++
    return client
  }

  /**
   * Returns the client that stands for all producers of a proxy for which `register` has no room. The proxy finds the right
   * one when a broker asks about a transaction.
   */
  otherProducers(proxy: ClientConnection): ProxiedClient {
    return (
      this.others.get(proxy) ??
      insert(this.others, proxy, new OtherProducers(proxy, proxy.remoteAddress, () => {}))
    )
  }

  private clientsOf(proxy: ClientConnection): Map<string, ProxiedClient> {
    const known = this.byProxy.get(proxy)
    if (known !== undefined) return known
    const clients = new Map<string, ProxiedClient>()
    this.byProxy.set(proxy, clients)
    proxy.onClose(() => {
      this.byProxy.delete(proxy)
      for (const client of clients.values()) client.close()
    })
    return clients
  }
}
