import type { MetricSample } from '@apogee/base'
import { discardSocket, type Socket, type SocketEvents } from '@apogee/env'

/** The code behind a port. */
export interface SocketServer {
  /** Takes a connection, and returns the receiver of its events. */
  accept(socket: Socket): SocketEvents
  metrics(): Iterable<MetricSample>
  stop(graceMs: number): Promise<void>
}

/** Connections that may wait for the code to be loaded. After a restart, all clients come at once. */
const EARLY_MAX = 16_000

/** Loads a server when its first client connects, so that a start without such clients takes no time or memory for it. */
export class LazyServer<T extends SocketServer> {
  served: T | null = null
  private readonly load: () => Promise<T>
  private readonly loadFailed: (error: unknown) => void
  private loading: Promise<void> | null = null
  private readonly early = new Map<Socket, EarlyEvents>()

  constructor(load: () => Promise<T>, loadFailed: (error: unknown) => void) {
    this.load = load
    this.loadFailed = loadFailed
  }

  get isIdle(): boolean {
    return this.loading === null
  }

  async stop(graceMs: number): Promise<void> {
    await this.loading
    await this.served?.stop(graceMs)
  }

  /** Sets the events of the socket. */
  accept(socket: Socket): void {
    if (this.served !== null) {
      socket.events = this.served.accept(socket)
      return
    }
    if (this.early.size >= EARLY_MAX) {
      discardSocket(socket)
      return
    }
    const events = new EarlyEvents(() => this.early.delete(socket))
    socket.events = events
    socket.pause()
    this.early.set(socket, events)
    this.loading ??= this.start()
  }

  private async start(): Promise<void> {
    try {
      this.served = await this.load()
    } catch (error) {
      this.loadFailed(error)
      this.loading = null
    }
    const early = [...this.early]
    this.early.clear()
    for (const [socket, events] of early) {
      if (this.served === null) socket.destroy()
      else {
        socket.resume()
        events.handOver(this.served.accept(socket))
      }
    }
  }
}

/**
 * Receives the events of a socket whose owner is not loaded yet, and later passes them on to the owner. The socket
 * keeps this object, because a Net that accepts only TLS has put its own events before it. They would be bypassed if
 * the socket got others.
 */
class EarlyEvents implements SocketEvents {
  private owner: SocketEvents | null = null
  /** The bytes that were read before the socket was paused. */
  private readonly received: Buffer[] = []
  private readonly gone: () => void

  constructor(gone: () => void) {
    this.gone = gone
  }

  handOver(owner: SocketEvents): void {
    this.owner = owner
    for (const bytes of this.received.splice(0)) owner.data(bytes)
  }

  data(bytes: Buffer): void {
    if (this.owner === null) this.received.push(bytes)
    else this.owner.data(bytes)
  }

  lent(bytes: Buffer): void {
    if (this.owner?.lent === undefined) this.data(Buffer.from(bytes))
    else this.owner.lent(bytes)
  }

  drained(): void {
    this.owner?.drained()
  }

  closed(error: Error | null): void {
    this.gone()
    this.owner?.closed(error)
  }
}
