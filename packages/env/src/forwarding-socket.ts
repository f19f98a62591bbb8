import { NO_EVENTS } from './discard-socket.ts'
import { deliverLent } from './lent-bytes.ts'
import type { Socket, SocketEvents } from './ports.ts'

/** A socket that wraps another one and forwards all calls and events. Subclasses override what they want to change. */
export class ForwardingSocket implements Socket {
  events: SocketEvents = NO_EVENTS
  protected inner: Socket

  constructor(inner: Socket) {
    this.inner = inner
    this.wrap(inner)
  }

  get remoteAddress(): string {
    return this.inner.remoteAddress
  }

  get remotePort(): number {
    return this.inner.remotePort
  }

  get localAddress(): string {
    return this.inner.localAddress
  }

  get localPort(): number {
    return this.inner.localPort
  }

  get encrypted(): boolean {
    return this.inner.encrypted
  }

  get pendingBytes(): number {
    return this.inner.pendingBytes
  }

  write(bytes: Uint8Array, sent?: () => void): boolean {
    return this.inner.write(bytes, sent)
  }

  pause(): void {
    this.inner.pause()
  }

  resume(): void {
    this.inner.resume()
  }

  end(): void {
    this.inner.end()
  }

  destroy(error?: Error): void {
    this.inner.destroy(error)
  }

  /** Forwards to and from this socket from now on. */
  protected wrap(inner: Socket): void {
    this.inner = inner
    inner.events = {
      connected: () => this.connected(),
      data: (bytes) => this.came(bytes, false),
      lent: (bytes) => this.came(bytes, true),
      drained: () => this.drained(),
      closed: (error) => this.closed(error),
    }
  }

  protected connected(): void {
    this.events.connected?.()
  }

  /** Handles bytes that have arrived. With `isLent` their memory is used again after this call returns. */
  protected came(bytes: Buffer, isLent: boolean): void {
    this.deliver(bytes, isLent)
  }

  protected drained(): void {
    this.events.drained()
  }

  protected closed(error: Error | null): void {
    this.events.closed(error)
  }

  /** Hands bytes to the owner of this socket. Copies lent bytes when the owner does not take such. */
  protected deliver(bytes: Buffer, isLent: boolean): void {
    if (!isLent) this.events.data(bytes)
    else deliverLent(this.events, bytes)
  }
}
