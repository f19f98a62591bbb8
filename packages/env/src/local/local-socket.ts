import { RingQueue } from '@apogee/base'
import { NO_EVENTS } from '../discard-socket.ts'
import { NetFailure } from '../failures.ts'
import { deliverLent } from '../lent-bytes.ts'
import type { Clock, Socket, SocketEvents, Timer } from '../ports.ts'

interface Endpoint {
  readonly address: string
  readonly port: number
}

/** Waiting bytes at which `write` returns false. */
const HIGH_WATER_MARK = 1024 * 1024
/** Time the peer has to close its side after `end`. */
const LINGER_MS = 10_000
/** Every so many deliveries, one waits for a turn of the event loop. An endless exchange would otherwise block it. */
export const DELIVERIES_PER_TURN = 32

/**
 * One end of a connection within the process. What is written waits here until the peer takes it, after the current event:
 * directly with a `lent` handler, else as a copy, because the writer may use the memory again.
 */
export class LocalSocket implements Socket {
  events: SocketEvents = NO_EVENTS
  readonly remoteAddress: string
  readonly remotePort: number
  readonly localAddress: string
  readonly localPort: number
  readonly encrypted: boolean
  pendingBytes = 0
  private readonly clock: Clock
  private peer: LocalSocket | null = null
  /** The writes that the peer has not taken, each with its `sent`. */
  private readonly waiting = new RingQueue<Uint8Array>()
  private readonly waitingSent = new RingQueue<(() => void) | undefined>()
  /** `write` has returned false, and `drained` must follow. */
  private blocked = false
  private ended = false
  private closed = false
  /** The peer has ended, and this end has got everything before that. */
  private finSeen = false
  private paused = false
  private delivering = false
  private deliveriesLeft = DELIVERIES_PER_TURN
  private linger: Timer | null = null
  private readonly deliverTurn: () => void

  constructor(here: Endpoint, there: Endpoint, encrypted: boolean, clock: Clock) {
    this.localAddress = here.address
    this.localPort = here.port
    this.remoteAddress = there.address
    this.remotePort = there.port
    this.encrypted = encrypted
    this.clock = clock
    this.deliverTurn = () => this.deliver()
  }

  get isClosed(): boolean {
    return this.closed
  }

  write(bytes: Uint8Array, sent?: () => void): boolean {
    if (this.ended || this.closed) {
      if (sent !== undefined) this.clock.soon(sent)
      return true
    }
    this.waiting.push(bytes)
    this.waitingSent.push(sent)
    this.pendingBytes += bytes.length
    this.peer?.scheduleData()
    if (this.pendingBytes < HIGH_WATER_MARK) return true
    this.blocked = true
    return false
  }

  pause(): void {
    this.paused = true
  }

  resume(): void {
    this.paused = false
    if (this.peer !== null) this.schedule()
  }

  end(): void {
    if (this.ended || this.closed) return
    this.ended = true
    this.peer?.schedule()
    this.linger = this.clock.after(LINGER_MS, () => this.destroy())
  }

  destroy(error?: Error): void {
    if (this.closed) return
    const { peer } = this
    // As in TCP: the peer learns from a reset that its data was not read.
    const isUnread = peer !== null && peer.pendingBytes > 0
    this.finish(error ?? null)
    if (isUnread) this.clock.soon(() => peer.reset())
    else peer?.schedule()
  }

  /** Connects both ends. `server` has its owner already. */
  join(server: LocalSocket): void {
    this.peer = server
    server.peer = this
    this.events.connected?.()
    server.schedule()
    this.schedule()
  }

  /** Ends a connection that nobody accepts. */
  refuse(): void {
    this.finish(new NetFailure('ECONNREFUSED', `connect ${this.remoteAddress}:${this.remotePort}`))
  }

  private scheduleData(): void {
    if (this.delivering || this.closed) return
    if (--this.deliveriesLeft > 0) {
      this.delivering = true
      this.clock.endOfEvent(this.deliverTurn)
    } else {
      this.deliveriesLeft = DELIVERIES_PER_TURN
      this.schedule()
    }
  }

  private schedule(): void {
    if (this.delivering || this.closed) return
    this.delivering = true
    this.clock.soon(this.deliverTurn)
  }

  /** Takes what the peer has written before this turn. */
  private deliver(): void {
    this.delivering = false
    const peer = this.peer!
    for (let left = peer.waiting.size; left > 0; left--) {
      if (this.paused || this.closed) return
      this.take(peer)
    }
    if (this.closed || this.paused) return
    if (peer.waiting.size > 0) this.schedule()
    else if ((peer.ended || peer.closed) && !this.finSeen) {
      this.finSeen = true
      if (peer.closed && this.waiting.size > 0) {
        this.reset()
        return
      }
      this.end()
      peer.closeIfDone()
      this.closeIfDone()
    }
  }

  private take(peer: LocalSocket): void {
    const bytes = peer.waiting.shift()
    // The other end was destroyed by an event of this turn, which has dropped the rest.
    if (bytes === undefined) return
    const sent = peer.waitingSent.shift()
    const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    peer.pendingBytes -= bytes.length
    deliverLent(this.events, buffer)
    sent?.()
    if (!peer.blocked || peer.waiting.size > 0 || peer.closed) return
    peer.blocked = false
    peer.events.drained()
  }

  /** Closes because the peer is gone and has not read everything. */
  private reset(): void {
    this.finish(new NetFailure('ECONNRESET', `${this.remoteAddress}:${this.remotePort}`))
  }

  /** Closes when both ends have ended and got everything. */
  private closeIfDone(): void {
    if (this.ended && this.finSeen && this.waiting.size === 0) this.finish(null)
  }

  private finish(error: Error | null): void {
    if (this.closed) return
    this.closed = true
    this.linger?.cancel()
    this.pendingBytes = 0
    while (this.waiting.shift() !== undefined) {
      const sent = this.waitingSent.shift()
      if (sent !== undefined) this.clock.soon(sent)
    }
    this.clock.soon(() => this.events.closed(error))
  }
}
