import type { Socket as StreamSocket } from 'node:net'
import type { Server, TLSSocket } from 'node:tls'
import type { LimitedLog } from '@apogee/base'
import { errorField, NetFailure } from '../failures.ts'
import type { TlsIdentity } from '../ports.ts'
import type { HandshakeQueue, WaitingHandshake } from './handshake-queue.ts'
import type { NodeSocket } from './net-socket.ts'
import { tlsServerOf } from './tls-context.ts'
import type { TlsReads } from './tls-reads.ts'

/**
 * First byte of a TLS record that carries a handshake. A RocketMQ frame cannot start with it: its length would be over
 * 352 MiB.
 */
export const TLS_HANDSHAKE = 0x16

/** The head of a TLS record: type (1) | version (2) | length (2). */
const RECORD_HEAD = 5
const RECORD_SIZE_MAX = RECORD_HEAD + 16 * 1024
/** The first byte of the version, in every release of TLS. */
const MAJOR_VERSION = 3
/** The code that Node gives to a handshake that takes too long. */
const TIMED_OUT = 'ERR_TLS_HANDSHAKE_TIMEOUT'

/** The parts that all listeners of a NodeNet share. */
export interface HandshakeDeps {
  readonly reads: TlsReads
  readonly queue: HandshakeQueue
  readonly log: Pick<LimitedLog, 'warn'>
}

/**
 * Upgrades accepted sockets of one listener to TLS. The work (client certificates, timeout, session tickets) is done by a
 * TLS server of Node that does not listen and gets the sockets handed over. A new server is created when the identity
 * object changes.
 */
export class TlsUpgrade {
  private readonly deps: HandshakeDeps
  private readonly handshakeTimeoutMs: number
  private readonly protocols: readonly string[]
  private identity: TlsIdentity | null = null
  private server: Server | null = null
  private readonly byTransport = new WeakMap<StreamSocket, NodeSocket>()

  constructor(deps: HandshakeDeps, handshakeTimeoutMs: number, protocols: readonly string[] = []) {
    this.deps = deps
    this.handshakeTimeoutMs = handshakeTimeoutMs
    this.protocols = protocols
  }

  /**
   * Collects the first record of the client, which begins with `first`, and then queues the handshake. The time in the
   * queue does not count for the timeout.
   */
  upgrade(transport: StreamSocket, socket: NodeSocket, identity: TlsIdentity, first: Buffer): void {
    const { log, queue } = this.deps
    const { remoteAddress: address } = socket
    let bytes: Buffer = Buffer.alloc(0)
    const timer = setTimeout(() => {
      this.warnTimedOut(socket)
      socket.destroy(new NetFailure(TIMED_OUT, 'timed out waiting for the ClientHello'))
    }, this.handshakeTimeoutMs)
    const stopWaiting = (): void => {
      clearTimeout(timer)
      queue.delete(handshake)
      transport.off('data', read).off('close', stopWaiting)
    }
    const handshake: WaitingHandshake = {
      address,
      start: () => {
        stopWaiting()
        if (transport.destroyed) return
        transport.pause().unshift(bytes)
        this.start(transport, socket, identity)
      },
      refuse: () => {
        log.warn(
          'tls_handshake_refused',
          { reason: 'queue_full', address },
          'A TLS connection was refused, because too many handshakes are pending',
        )
        socket.destroy(new NetFailure('EBUSY', 'too many pending TLS handshakes'))
      },
    }
    // Reading goes on in the queue, so that a client that has given up is noticed and costs no handshake.
    const read = (chunk: Buffer): void => {
      const isQueued = hasRecord(bytes)
      bytes = Buffer.concat([bytes, chunk])
      if (bytes.length > RECORD_SIZE_MAX) transport.pause()
      if (isQueued || !hasRecord(bytes)) return
      clearTimeout(timer)
      queue.add(handshake)
    }
    socket.startHandshake()
    transport.on('data', read).on('close', stopWaiting)
    read(first)
  }

  /** Starts the handshake. The first bytes of the client must still be unread in `transport`. */
  private start(transport: StreamSocket, socket: NodeSocket, identity: TlsIdentity): void {
    this.byTransport.set(transport, socket)
    try {
      const server = this.serverFor(identity)
      server.emit('connection', transport)
    } catch (error) {
      // The key or the certificate is broken. Refuse this client; the next one is served with whatever is configured by
      // then.
      this.warnFailed(socket.remoteAddress, String(error))
      socket.destroy(error instanceof Error ? error : new Error(String(error)))
    }
  }

  private serverFor(identity: TlsIdentity): Server {
    if (this.server !== null && this.identity === identity) return this.server
    const server = tlsServerOf(identity, {
      handshakeTimeout: this.handshakeTimeoutMs,
      ...(this.protocols.length === 0 ? {} : { ALPNProtocols: [...this.protocols] }),
    })
    server.on('secureConnection', (stream) => this.secured(stream))
    server.on('tlsClientError', (error, stream) => this.refused(error, stream))
    this.server = server
    this.identity = identity
    return server
  }

  private secured(stream: TLSSocket): void {
    const socket = this.socketOf(stream)
    if (socket === undefined) stream.destroy()
    else socket.openTls(stream, this.deps.reads)
  }

  private refused(error: Error, stream: TLSSocket): void {
    const socket = this.socketOf(stream)
    const code = errorField(error, 'code')
    // Node closes the connection of a client whose certificate it does not trust, and reports that as a reset.
    const reason = stream.authorizationError ?? (code === 'ECONNRESET' ? null : code)
    if (code === TIMED_OUT && socket !== undefined) this.warnTimedOut(socket)
    else if (reason !== null) this.warnFailed(socket?.remoteAddress ?? '', String(reason))
    socket?.destroy(error)
  }

  private warnFailed(address: string, reason: string): void {
    this.deps.log.warn(
      'tls_handshake_failed',
      { address, reason },
      'A TLS handshake has failed; the connection is closed',
    )
  }

  private warnTimedOut({ remoteAddress: address }: NodeSocket): void {
    this.deps.log.warn(
      'tls_handshake_timeout',
      { address, timeoutMs: this.handshakeTimeoutMs },
      'A TLS handshake timed out; the connection is closed',
    )
  }

  /** A TLSSocket has no public link to its transport, and no addresses once Node has rejected the client. */
  private socketOf(stream: TLSSocket): NodeSocket | undefined {
    return this.byTransport.get((stream as TLSSocket & { _parent: StreamSocket })._parent)
  }
}

/** Whether the first record is whole. Bytes that are no record count too: the handshake refuses them at once. */
function hasRecord(bytes: Buffer): boolean {
  if (bytes.length < RECORD_HEAD) return false
  const size = RECORD_HEAD + bytes.readUInt16BE(3)
  return bytes.length >= size || bytes[1] !== MAJOR_VERSION || size > RECORD_SIZE_MAX
}
