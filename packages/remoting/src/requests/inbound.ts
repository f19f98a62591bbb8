import { isMalformed, type LimitedLog, RingQueue } from '@apogee/base'
import type { Clock } from '@apogee/env'
import { Frame } from '@apogee/protocol'
import { type Connection, type ConnectionHost, Pause } from '../connection/connection.ts'
import type { Dispatcher } from './dispatcher.ts'

/** Number of hot frames that are handled between two looks at the clock. */
const FRAMES_PER_CLOCK_READ = 32

/**
 * The more connections wait, the shorter a slice, so that a round stays short. With this many waiting connections a slice
 * is half as long as `sliceMs`, with twice as many a third.
 */
const WAITING_PER_SLICE = 8

/** The queue is served for this many slices. Then the event loop gets its turn, for other sockets and for the disk. */
const SLICES_PER_TURN = 4

/** After this time, a request other than a send passes the unanswered requests of its connection. */
const PASS_MS = 200

/**
 * Takes frames out of connections and hands them to the dispatcher.
 *
 * Frames are handled as they arrive, for up to one slice of time. The rest waits, and the connections with waiting frames
 * are served in turn. So a connection that floods the server gets only its share, and one that sends little is not delayed.
 * A request that waited longer than its lane allows is refused (Java: BrokerFastFailure).
 */
export class Inbound {
  private readonly host: ConnectionHost
  private readonly clock: Clock
  private readonly dispatcher: Dispatcher
  private readonly log: LimitedLog
  private readonly frame = new Frame()
  /** The lowest age limit of all lanes. Younger requests are served without a look at the limit of their lane. */
  private ageLimitMinMs = 0
  private readonly waiting = new RingQueue<Connection>()
  private turnComes = false
  private running = false
  private readonly takeTurn: () => void

  /** `turnDone` is called after each turn of the queue. */
  constructor(host: ConnectionHost, dispatcher: Dispatcher, log: LimitedLog, turnDone: () => void) {
    this.host = host
    this.clock = host.clock
    this.dispatcher = dispatcher
    this.log = log
    this.limitsChanged()
    this.takeTurn = () => {
      this.serveWaiting()
      turnDone()
    }
  }

  limitsChanged(): void {
    this.ageLimitMinMs = Math.min(...Object.values(this.host.limits.laneAgeLimitMs))
  }

  /**
   * Handles bytes that have arrived, or lets them wait. `lent`: their buffer is reused after this call, so the bytes that
   * are not handled by then are copied.
   */
  receive(connection: Connection, bytes: Buffer, lent: boolean): void {
    if (!connection.open) return
    const nowMs = this.clock.monotonicMs()
    const { input } = connection
    connection.receivedMs = nowMs
    // Earlier bytes go first, even if the pause that held them up has ended and the queue has not come round to them yet.
    const waits = input.queued || input.backlogBytes > 0
    if (waits || this.running || !connection.handles) {
      input.wait(bytes, lent, nowMs)
      if (input.backlogBytes > this.host.inputPauseBytes) connection.pause(Pause.INPUT)
      if (connection.handles) this.enqueue(connection)
      this.host.account(connection)
      return
    }
    input.push(bytes, nowMs)
    this.run(connection, nowMs)
    if (lent) input.copyRemainder()
  }

  /** Puts a connection that may have waiting frames into the queue. */
  enqueue(connection: Connection): void {
    if (connection.input.queued) return
    connection.input.queued = true
    this.waiting.push(connection)
    if (this.turnComes) return
    this.turnComes = true
    this.clock.soon(this.takeTurn)
  }

  /** Handles the waiting frames of a connection that its owner has marked as queued. */
  serve(connection: Connection): void {
    connection.input.queued = false
    if (this.running) this.enqueue(connection)
    else this.run(connection, this.clock.monotonicMs())
  }

  get size(): number {
    return this.waiting.size
  }

  /**
   * Refuses requests that have waited too long on a connection that is paused because earlier requests are unanswered.
   * Their callers get an answer before they time out. Requests other than sends are served after PASS_MS,
   * up to twice the limit of unanswered requests, so that sends to a stalled disk do not block reads.
   */
  sweep(connection: Connection, nowMs: number): void {
    if ((connection.pauses & Pause.UNANSWERED) === 0) return
    while (
      connection.open &&
      (connection.pauses & Pause.OUTPUT) === 0 &&
      this.sweepOne(connection, nowMs)
    ) {}
    connection.resumeIfStalled(nowMs)
    this.easeInput(connection)
  }

  private sweepOne(connection: Connection, nowMs: number): boolean {
    const { input } = connection
    let frame = input.held
    if (frame === null) {
      if (input.bytes === 0) return false
      frame = new Frame()
      if (!this.next(connection, frame)) return false
    }
    const ageMs = nowMs - input.arrivedMs
    const limitMs = this.dispatcher.ageLimitMs(frame)
    const hasRoom =
      connection.unanswered < 2 * this.host.limits.unansweredPerConnectionMax &&
      (connection.pauses & Pause.TOTAL) === 0
    const mayPass = hasRoom && ageMs > PASS_MS && !this.dispatcher.isSend(frame)
    if (ageMs <= limitMs && !mayPass) {
      input.held = frame
      return false
    }
    input.held = null
    this.handle(frame, connection, nowMs)
    return true
  }

  private serveWaiting(): void {
    this.turnComes = false
    const startMs = this.clock.monotonicMs()
    const untilMs = startMs + this.host.limits.sliceMs * SLICES_PER_TURN
    let nowMs = startMs
    for (let count = this.waiting.size; count > 0 && nowMs <= untilMs; count--) {
      const connection = this.waiting.shift()!
      connection.input.queued = false
      this.run(connection, nowMs)
      nowMs = this.clock.monotonicMs()
    }
    if (this.waiting.size > 0 && !this.turnComes) {
      this.turnComes = true
      this.clock.soon(this.takeTurn)
    }
  }

  /** Handles frames of one connection for a slice of time. */
  private run(connection: Connection, startMs: number): void {
    const { input } = connection
    const sliceMs = this.host.limits.sliceMs / (1 + this.waiting.size / WAITING_PER_SLICE)
    let nowMs = startMs
    let credit = FRAMES_PER_CLOCK_READ
    this.running = true
    try {
      while (connection.handles) {
        const held = input.held
        let frame = this.frame
        if (held !== null) {
          frame = held
          input.held = null
        } else if (!this.next(connection, frame)) break
        credit -= this.handle(frame, connection, nowMs)
        if (credit > 0) continue
        credit = FRAMES_PER_CLOCK_READ
        nowMs = this.clock.monotonicMs()
        if (nowMs - startMs < sliceMs) continue
        this.enqueue(connection)
        break
      }
    } finally {
      this.running = false
      this.frame.release()
    }
    if (!connection.open) input.clear()
    input.release()
    this.easeInput(connection)
    this.host.account(connection)
  }

  /** Resumes reading once no more than half of the allowed input waits. */
  private easeInput(connection: Connection): void {
    if ((connection.pauses & Pause.INPUT) === 0) return
    const { inputPauseBytes } = this.host
    if (connection.input.backlogBytes <= inputPauseBytes / 2) connection.resume(Pause.INPUT)
  }

  private handle(frame: Frame, connection: Connection, nowMs: number): number {
    connection.hasSent ||= this.dispatcher.isSend(frame)
    if (!connection.isRelayed) connection.withheld.received(frame)
    const ageMs = nowMs - connection.input.arrivedMs
    if (ageMs > this.ageLimitMinMs) {
      const limitMs = this.dispatcher.ageLimitMs(frame)
      if (ageMs > limitMs) {
        this.dispatcher.shed(frame, connection, ageMs, limitMs)
        return 1
      }
    }
    return this.dispatcher.dispatch(frame, connection)
  }

  /** Reads the next whole frame. Returns false when there is none, or when malformed bytes have closed the connection. */
  private next(connection: Connection, frame: Frame): boolean {
    const { input } = connection
    while (true) {
      const found = input.scanner.next(frame)
      if (found === true) {
        input.frames++
        input.partialSinceMs = -1
        return true
      }
      if (isMalformed(found)) {
        const { code, detail } = found
        this.log.warn(
          'frame_malformed',
          { peer: connection.remoteAddress, code, detail },
          'A peer sent data that is not a valid remoting frame; its connection is closed',
        )
        connection.flush()
        connection.abort('frame_malformed')
        return false
      }
      if (!input.advance()) {
        if (input.partialSinceMs < 0 && input.scanner.buffered > 0) {
          input.partialSinceMs = input.arrivedMs
        }
        return false
      }
    }
  }
}
