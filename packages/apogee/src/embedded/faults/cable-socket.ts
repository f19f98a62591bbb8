import { type Clock, ForwardingSocket, type Socket, type Timer } from '@apogee/env'

/** The state of a connection's network link. */
export interface Cable {
  /** Whether what this end sends does not arrive. */
  readonly isOutCut: boolean
  /** Whether what the other end sends does not arrive. */
  readonly isInCut: boolean
  /** How much later bytes of the other end arrive, ms. */
  readonly delayMs: number
}

interface Arriving {
  readonly dueMs: number
  readonly bytes: number
  /** True for the event `connected`: a connection is established only when both directions work. */
  readonly needsBoth: boolean
  readonly happen: () => void
}

/** Back-pressure begins when more than this waits in one direction. */
const WAITING_MAX_BYTES = 256 * 1024

/**
 * A connection over a network link that may be cut or slow. What is sent into a cut link waits, as in a kernel that
 * sends it again and again, and arrives in order when the link is healed. The end of a connection reaches the peer in
 * the same way.
 */
export class CableSocket extends ForwardingSocket {
  private readonly cable: Cable
  private readonly clock: Clock
  private readonly gone: () => void
  private leaving: { bytes: number; happen: () => void }[] = []
  private leavingBytes = 0
  private mustDrain = false
  private arriving: Arriving[] = []
  private arrivingBytes = 0
  private timer: Timer | null = null
  private isPausedByOwner = false
  /** The owner has closed the socket during a cut. What it sent before, and the close, still wait to reach the peer. */
  private isLeft = false

  /** `gone` is called when the connection is closed. */
  constructor(socket: Socket, cable: Cable, clock: Clock, gone: () => void) {
    super(socket)
    this.cable = cable
    this.clock = clock
    this.gone = gone
  }

  override get pendingBytes(): number {
    return super.pendingBytes + this.leavingBytes
  }

  override write(bytes: Uint8Array, sent?: () => void): boolean {
    if (this.isLeft) return true
    if (this.leaving.length === 0 && !this.cable.isOutCut) return super.write(bytes, sent)
    const copy = Buffer.from(bytes)
    this.leave(copy.length, () => void super.write(copy))
    if (sent !== undefined) this.clock.soon(sent)
    this.mustDrain ||= this.leavingBytes > WAITING_MAX_BYTES
    return !this.mustDrain
  }

  override pause(): void {
    this.isPausedByOwner = true
    super.pause()
  }

  override resume(): void {
    this.isPausedByOwner = false
    if (this.arrivingBytes <= WAITING_MAX_BYTES) super.resume()
    this.takeArriving()
  }

  override end(): void {
    if (this.leaving.length === 0 && !this.cable.isOutCut) super.end()
    else this.leave(0, () => super.end())
  }

  override destroy(error?: Error): void {
    if (!this.cable.isOutCut) {
      super.destroy(error)
      return
    }
    if (this.isLeft) return
    this.isLeft = true
    this.forget()
    this.leave(0, () => super.destroy())
    this.clock.soon(() => this.events.closed(error ?? null))
  }

  /** Sends and delivers what has waited, as far as the new state of the link allows it. */
  changed(): void {
    if (!this.cable.isOutCut) this.sendLeaving()
    this.takeArriving()
  }

  /** Drops everything that was to be delivered, because the process or the connection has ended. */
  forget(): void {
    this.timer?.cancel()
    this.timer = null
    this.arriving = []
    this.arrivingBytes = 0
  }

  protected override connected(): void {
    this.arrive(0, () => super.connected(), true)
  }

  protected override came(bytes: Buffer, isLent: boolean): void {
    if (this.isLeft) return
    const { delayMs, isInCut } = this.cable
    if (this.arriving.length === 0 && delayMs === 0 && !isInCut) {
      this.deliver(bytes, isLent)
      return
    }
    const own = isLent ? Buffer.from(bytes) : bytes
    this.arrive(own.length, () => this.deliver(own, false))
  }

  protected override drained(): void {
    if (!this.isLeft && this.leaving.length === 0) super.drained()
  }

  protected override closed(error: Error | null): void {
    if (this.isLeft) this.gone()
    else this.arrive(0, () => this.close(error))
  }

  private close(error: Error | null): void {
    this.forget()
    this.gone()
    super.closed(error)
  }

  private leave(bytes: number, happen: () => void): void {
    this.leaving.push({ bytes, happen })
    this.leavingBytes += bytes
  }

  private sendLeaving(): void {
    const leaving = this.leaving
    if (leaving.length === 0) return
    this.leaving = []
    this.leavingBytes = 0
    for (const { happen } of leaving) happen()
    if (!this.mustDrain) return
    this.mustDrain = false
    this.clock.soon(() => {
      if (!this.isLeft) this.events.drained()
    })
  }

  private arrive(bytes: number, happen: () => void, needsBoth = false): void {
    const dueMs = this.clock.monotonicMs() + this.cable.delayMs
    this.arriving.push({ dueMs, bytes, needsBoth, happen })
    this.arrivingBytes += bytes
    if (this.arrivingBytes > WAITING_MAX_BYTES) super.pause()
    this.takeArriving()
  }

  /** Delivers what is due, in its order. */
  private takeArriving(): void {
    for (let first = this.arriving[0]; first !== undefined; first = this.arriving[0]) {
      const { delayMs, isInCut, isOutCut } = this.cable
      if (isInCut || (first.needsBoth && isOutCut)) return
      // An owner that has paused gets no data, but it does hear of a close.
      if (first.bytes > 0 && this.isPausedByOwner) return
      const waitMs = first.dueMs - this.clock.monotonicMs()
      if (waitMs > 0 && delayMs > 0) {
        this.timer?.cancel()
        this.timer = this.clock.after(waitMs, () => this.takeArriving())
        return
      }
      this.arriving.shift()
      this.arrivingBytes -= first.bytes
      first.happen()
    }
    if (!this.isPausedByOwner) super.resume()
  }
}
