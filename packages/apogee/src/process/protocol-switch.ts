import type { Clock, Socket, Timer } from '@apogee/env'

/** How many connections may be open without having sent a byte, and for how long (Apache's idle limit). */
const UNDECIDED_MAX = 16_000
const FIRST_BYTE_MS = 120_000
/** A remoting frame begins with its length, which is at most 16 MiB. HTTP/2 begins with "PRI". */
const REMOTING_FIRST_BYTE_MAX = 1

interface Acceptor {
  /** Sets the events of the socket. */
  accept(socket: Socket): void
}

/** Hands each connection of one port to the remoting or the gRPC server, by its first byte after any TLS handshake. */
export class ProtocolSwitch {
  private readonly clock: Clock
  private readonly servers: { remoting: Acceptor; grpc: Acceptor }
  private readonly undecided = new Map<Socket, Timer>()

  constructor(clock: Clock, servers: { remoting: Acceptor; grpc: Acceptor }) {
    this.clock = clock
    this.servers = servers
  }

  accept(socket: Socket): void {
    if (this.undecided.size >= UNDECIDED_MAX) {
      const oldest = this.undecided.keys().next().value!
      this.forget(oldest)
      oldest.destroy()
    }
    const timer = this.clock.after(FIRST_BYTE_MS, () => socket.destroy())
    this.undecided.set(socket, timer)
    socket.events = {
      data: (bytes) => {
        if (bytes.length === 0 || !this.forget(socket)) return
        const { grpc, remoting } = this.servers
        const server = bytes[0]! <= REMOTING_FIRST_BYTE_MAX ? remoting : grpc
        server.accept(socket)
        socket.events.data(bytes)
      },
      drained: () => {},
      closed: () => void this.forget(socket),
    }
  }

  /** Closes the connections that have sent nothing yet. */
  close(): void {
    for (const socket of this.undecided.keys()) {
      this.forget(socket)
      socket.destroy()
    }
  }

  private forget(socket: Socket): boolean {
    this.undecided.get(socket)?.cancel()
    return this.undecided.delete(socket)
  }
}
