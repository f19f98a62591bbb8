import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { createSecureContext, type SecureContext, TLSSocket } from 'node:tls'
import type { TlsIdentity } from '@apogee/env'

/** The first byte of a TLS handshake. No HTTP method begins with it. */
const HANDSHAKE = 0x16

/** Lets an HTTP server take TLS beside plain text on its port. The first byte of a connection tells which it is. */
export class OptionalTls {
  private readonly identity: () => TlsIdentity | null
  private readonly silent = new Set<Socket>()
  private last: { of: TlsIdentity; context: SecureContext } | null = null

  /** `identity` is called for each handshake, so that a renewed certificate is used. */
  constructor(server: Server, identity: () => TlsIdentity | null) {
    this.identity = identity
    const serve = server.listeners('connection')[0] as (this: Server, socket: Socket) => void
    server.off('connection', serve)
    server.on('connection', (socket: Socket) => {
      const timer = setTimeout(() => socket.destroy(), server.headersTimeout).unref()
      const forget = (): void => {
        clearTimeout(timer)
        this.silent.delete(socket)
      }
      this.silent.add(socket)
      socket.on('error', forget).once('close', forget)
      socket.once('readable', () => {
        forget()
        const stream = this.streamOf(socket)
        if (stream === null) socket.destroy()
        else serve.call(server, stream)
      })
    })
  }

  /** Closes the connections that have sent nothing yet, which the server does not know. */
  closeSilent(): void {
    for (const socket of this.silent) socket.destroy()
  }

  private streamOf(socket: Socket): Socket | null {
    const first = socket.read() as Buffer | null
    if (first === null) return null
    socket.unshift(first)
    if (first[0] !== HANDSHAKE) return socket
    const of = this.identity()
    if (of === null) return null
    if (this.last?.of !== of) {
      const [cert, key] = [of.cert, of.key].map((pem) => Buffer.from(pem))
      this.last = { of, context: createSecureContext({ cert, key }) }
    }
    return new TLSSocket(socket, { isServer: true, secureContext: this.last.context })
  }
}
