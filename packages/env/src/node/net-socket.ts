import type { Socket as StreamSocket } from 'node:net'
import { NO_EVENTS } from '../discard-socket.ts'
import { deliverLent } from '../lent-bytes.ts'
import type { Socket, SocketEvents } from '../ports.ts'
import { writeDirectly } from './direct-write.ts'
import { atEndOfEvent } from './end-of-event.ts'
import type { LentReads } from './lent-reads.ts'
import { paceEnd } from './paced-ends.ts'
import type { ProxyHeader } from './proxy-header.ts'
import type { TlsReads } from './tls-reads.ts'

export interface NodeSocketOptions {
  /** Waiting bytes at which `write` returns false. */
  highWaterMark: number
  /** Time the peer has to close its side after `end`. */
  lingerMs: number
}

interface HeldWrite {
  bytes: Uint8Array
  sent: (() => void) | undefined
}

/**
 * A TCP or TLS connection behind the Socket port. `transport` is the TCP socket. `stream` carries the data:
 * - plain text: the TCP socket itself
 * - TLS: the TLSSocket around it
 * - `null` while the TLS handshake of an accepted socket runs, or a host name is being resolved
 */
export class NodeSocket implements Socket {
  events: SocketEvents = NO_EVENTS
  remoteAddress = ''
  remotePort = 0
  localAddress = ''
  localPort = 0
  encrypted = false
  private transport: StreamSocket
  private readonly options: NodeSocketOptions
  private stream: StreamSocket | null
  /** Only a plain socket writes to its descriptor. Any other holds its writes until `openTls` or `openPlain`. */
  private isPlain: boolean
  /** Writes that wait for the connection, and their size. */
  private held: HeldWrite[] = []
  private heldBytes = 0
  private paused = false
  private ended = false
  private gone = false
  /** `write` has returned false, and `drained` must follow. */
  private blocked = false
  private failure: Error | null = null
  private linger: NodeJS.Timeout | undefined

  constructor(transport: StreamSocket, options: NodeSocketOptions, isPlain: boolean) {
    this.isPlain = isPlain
    this.transport = transport
    this.stream = transport
    this.options = options
    this.readAddresses()
    this.watch(transport)
  }

  /** Bytes that the kernel has not taken yet. */
  get pendingBytes(): number {
    return this.heldBytes + (this.stream?.writableLength ?? 0)
  }

  write(bytes: Uint8Array, sent?: () => void): boolean {
    if (this.ended || this.gone) {
      if (sent !== undefined) setImmediate(sent)
      return true
    }
    if (this.stream === null || !(this.isPlain || this.encrypted)) {
      this.held.push({ bytes, sent })
      this.heldBytes += bytes.length
    } else {
      const taken = this.isPlain ? writeDirectly(this.stream, bytes) : 0
      if (taken < bytes.length) this.stream.write(taken === 0 ? bytes : bytes.subarray(taken), sent)
      else if (sent !== undefined) atEndOfEvent(sent)
    }
    if (this.pendingBytes < this.options.highWaterMark) return true
    // Node emits 'drain' only after its own high-water mark was exceeded. Below it, returning false would make the caller
    // wait for an event that never comes.
    if (this.held.length === 0 && !this.stream?.writableNeedDrain) return true
    this.blocked = true
    return false
  }

  pause(): void {
    this.paused = true
    this.stream?.pause()
  }

  resume(): void {
    this.paused = false
    this.stream?.resume()
  }

  end(): void {
    if (this.ended || this.gone) return
    this.ended = true
    if (this.held.length === 0) this.stream?.end()
    // A peer that never closes its side would keep the descriptor open forever.
    this.linger = setTimeout(() => this.destroy(), this.options.lingerMs).unref()
  }

  destroy(error?: Error): void {
    if (error !== undefined) this.failure ??= error
    if (this.stream === null) this.transport.destroy()
    else this.stream.destroy()
  }

  /** Copies the addresses. Call it while the socket is connected, because Node has no addresses before and after. */
  readAddresses(): void {
    this.remoteAddress = plainAddress(this.transport.remoteAddress)
    this.remotePort = this.transport.remotePort ?? 0
    this.localAddress = plainAddress(this.transport.localAddress)
    this.localPort = this.transport.localPort ?? 0
  }

  /** Takes the addresses of the client from a load balancer that passes its connection on. */
  comesFrom({ address, port }: ProxyHeader): void {
    if (address === null) return
    this.remoteAddress = plainAddress(address)
    this.remotePort = port
  }

  /** Uses the TCP socket without TLS. Reads go through the shared buffer of `reads` when the owner has a `lent` handler. */
  openPlain(reads?: LentReads): void {
    if (reads !== undefined && this.events.lent !== undefined && !this.gone && !this.ended) {
      const adopted = reads.adopt(this.transport, (bytes) => this.events.lent!(bytes))
      if (adopted !== null) {
        this.transport = adopted
        this.watch(adopted)
      }
    }
    this.isPlain = true
    this.open(this.transport)
  }

  /** Delivers the first bytes before it sends any held write, because an owner that requires TLS destroys the socket. */
  acceptPlain(reads: LentReads, first: Buffer): void {
    const hasHeld = this.held.length > 0
    if (!hasHeld) this.openPlain(reads)
    this.events.data(first)
    if (hasHeld && !this.transport.destroyed) this.openPlain(reads)
  }

  /** Holds back writes until `openTls` or `openPlain`. */
  startHandshake(): void {
    this.stream = null
  }

  /** Reports the errors and the end of `stream` from now on, also during its handshake. */
  attachTls(stream: StreamSocket): void {
    this.stream = stream
    stream.on('error', (error) => this.fail(error))
    stream.on('close', () => this.finish())
  }

  /** Call it when the handshake is complete and the peer is verified. */
  openTls(stream: StreamSocket, reads: TlsReads): void {
    if (stream !== this.stream) this.attachTls(stream)
    this.encrypted = true
    reads.adopt(stream, (bytes) => deliverLent(this.events, bytes))
    this.open(stream)
  }

  fail(error: Error): void {
    // The message of an error of OpenSSL names a line of its source code. Its `reason` is the readable part.
    if ('library' in error && 'reason' in error) error.message = `TLS: ${String(error.reason)}`
    this.failure ??= error
  }

  private watch(transport: StreamSocket): void {
    transport.on('error', (error) => {
      if (transport === this.transport) this.fail(error)
    })
    transport.on('close', () => {
      if (transport === this.transport) this.transportClosed()
    })
  }

  private open(stream: StreamSocket): void {
    this.stream = stream
    stream.on('data', (bytes) => this.events.data(bytes as Buffer))
    stream.on('drain', () => this.drained())
    stream.on('end', paceEnd)
    if (this.paused) stream.pause()
    for (const { bytes, sent } of this.held) stream.write(bytes, sent)
    if (this.ended) stream.end()
    const owed = this.held.length > 0
    this.held = []
    this.heldBytes = 0
    if (owed && stream.writableLength === 0) this.drained()
  }

  private drained(): void {
    if (!this.blocked) return
    this.blocked = false
    this.events.drained()
  }

  /** With TLS the transport closes first, but only the TLSSocket has the error. Wait for its close event then. */
  private transportClosed(): void {
    if (this.stream === null || this.stream === this.transport) this.finish()
  }

  private finish(): void {
    if (this.gone) return
    this.gone = true
    clearTimeout(this.linger)
    for (const { sent } of this.held) sent?.()
    this.held = []
    this.heldBytes = 0
    this.events.closed(this.failure)
  }
}

/** Returns the IPv4 form of an address such as `::ffff:10.0.0.1`, which an IPv6 socket reports for an IPv4 peer. */
export function plainAddress(address: string | undefined): string {
  if (address === undefined) return ''
  return address.startsWith('::ffff:') && address.includes('.') ? address.slice(7) : address
}
