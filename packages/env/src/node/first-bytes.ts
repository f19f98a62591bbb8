// Reads what comes on an accepted connection before its data: a header of the PROXY protocol, and the first byte of TLS.
import type { Socket as StreamSocket } from 'node:net'
import { isMalformed } from '@apogee/base'
import type { ListenOptions, ProxyHeaderOptions } from '../ports.ts'
import type { LentReads } from './lent-reads.ts'
import type { NodeSocket } from './net-socket.ts'
import { beginsProxyHeader, type ProxyHeader, readProxyHeader } from './proxy-header.ts'
import { TLS_HANDSHAKE, type TlsUpgrade } from './tls-upgrade.ts'

/** Apache's idle limit. A balancer may send no header, or send it only with the client's first bytes. */
const HEADER_TIMEOUT_MS = 120_000
/** Connections of balancers that may wait for their header. Beyond this number, the oldest is closed. */
const WAITING_MAX = 4096

/** The connections of balancers before their first bytes. The listener's owner gets them with the client's address. */
export class BalancerConnections {
  private readonly waiting = new Set<StreamSocket>()
  private readonly options: ProxyHeaderOptions

  constructor(options: ProxyHeaderOptions) {
    this.options = options
  }

  /** Calls `accept` with the header, or with null when the connection has none. The bytes after it stay unread. */
  add(
    transport: StreamSocket,
    address: string,
    accept: (header: ProxyHeader | null) => void,
  ): void {
    const refuse = (reason: string): void => {
      this.options.refused(address, reason)
      transport.destroy()
    }
    const timer = setTimeout(refuse, HEADER_TIMEOUT_MS, 'timed out waiting for the PROXY header')
    let bytes: Buffer = Buffer.alloc(0)
    const stopWaiting = (): void => {
      clearTimeout(timer)
      this.waiting.delete(transport)
      transport.off('data', read).off('close', stopWaiting).off('error', stopWaiting)
    }
    const read = (chunk: Buffer): void => {
      bytes = Buffer.concat([bytes, chunk])
      const header = readProxyHeader(bytes)
      if (header === 'incomplete') return
      if (isMalformed(header)) return refuse(`the PROXY header is malformed: ${header.detail}`)
      stopWaiting()
      // The rest is delivered in the next tick, unless the owner pauses the socket.
      transport.pause().unshift(bytes.subarray(header?.size ?? 0))
      transport.resume()
      accept(header)
    }
    transport.on('data', read).on('close', stopWaiting).on('error', stopWaiting)
    this.waiting.add(transport)
    if (this.waiting.size <= WAITING_MAX) return
    const oldest = this.waiting.values().next().value!
    this.waiting.delete(oldest)
    this.options.refused(
      address,
      `more than ${WAITING_MAX} connections are waiting for a PROXY header`,
    )
    oldest.destroy()
  }

  close(): void {
    for (const transport of this.waiting) transport.destroy()
  }
}

export interface FirstBytes {
  upgrade: TlsUpgrade
  tls: NonNullable<ListenOptions['tls']>
  reads: LentReads
  proxyHeader: ProxyHeaderOptions | undefined
}

/**
 * Starts TLS when the first byte of an accepted socket belongs to a handshake; otherwise the socket stays plain text. A
 * PROXY header at this point is not that of a balancer, and ends the connection.
 */
export function byFirstBytes(
  transport: StreamSocket,
  socket: NodeSocket,
  options: FirstBytes,
  earlier: Buffer = Buffer.alloc(0),
): void {
  transport.once('data', (chunk: Buffer) => {
    const { proxyHeader, reads, tls, upgrade } = options
    const parts = [earlier, chunk]
    // A socket that was paused has more chunks, which `openPlain` would leave behind.
    while (transport.readableLength > 0) parts.push(transport.read() as Buffer)
    const first = Buffer.concat(parts)
    const isHeader = proxyHeader !== undefined && beginsProxyHeader(first)
    if (isHeader === 'incomplete') return byFirstBytes(transport, socket, options, first)
    if (isHeader) {
      proxyHeader?.refused(
        socket.remoteAddress,
        'received a PROXY header from a peer that is not an allowed load balancer',
      )
      return socket.destroy()
    }
    const identity = first[0] === TLS_HANDSHAKE ? tls() : null
    if (identity !== null) return upgrade.upgrade(transport, socket, identity, first)
    socket.acceptPlain(reads, first)
  })
}
