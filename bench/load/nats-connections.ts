// The raw producer of a JetStream stream.
import { ResponseCode } from './frames.ts'
import { NATS_STREAM, type NatsListener, NatsSocket } from './nats-socket.ts'
import type { LoadOptions } from './options.ts'
import type { Sender, SendListener } from './send-connection.ts'
import { sendBody } from './send-templates.ts'

/** The code that the listener gets for a message that JetStream has refused. */
const REFUSED = -1
/** An acknowledgement begins with `{"stream"`, and a refusal with `{"error"`. */
const FIRST_KEY_AT = 2
const LETTER_S = 0x73

/** Keeps publishes in flight. A stream acknowledges those of one connection in their order. */
export class NatsSender implements Sender, NatsListener {
  inFlight = 0
  onAnswers: (count: number) => void = () => {}
  private readonly options: LoadOptions
  private readonly listener: SendListener
  private readonly socket = new NatsSocket(this)
  /** Complete frames, one for each slot. A slot is used again only after its frame has been acknowledged. */
  private readonly ring: Buffer
  private readonly stamps: Float64Array
  private readonly frameSize: number
  private sent = 0
  private answered = 0
  private reported = 0

  constructor(options: LoadOptions, listener: SendListener) {
    this.options = options
    this.listener = listener
    const head = Buffer.from(`PUB ${NATS_STREAM} ${this.socket.inbox} ${options.bodySize}\r\n`)
    const frame = Buffer.concat([head, sendBody(options.bodySize), Buffer.from('\r\n')])
    // The ring is as long as that of SendConnection, so that both split a write equally often.
    this.stamps = new Float64Array(2 * options.inFlight + 2)
    this.ring = Buffer.alloc(frame.length * this.stamps.length, frame)
    this.frameSize = frame.length
  }

  open(): Promise<void> {
    return this.socket.open(this.options)
  }

  close(): void {
    this.socket.close()
  }

  send(count: number, stampMs: number): void {
    const { ring, stamps, frameSize } = this
    for (let left = count; left > 0; ) {
      const first = this.sent % stamps.length
      const end = Math.min(first + left, stamps.length)
      stamps.fill(stampMs, first, end)
      this.socket.write(ring.subarray(first * frameSize, end * frameSize))
      this.sent += end - first
      left -= end - first
    }
    this.inFlight += count
  }

  message(buffer: Buffer, at: number): void {
    this.inFlight--
    const stampMs = this.stamps[this.answered++ % this.stamps.length] ?? 0
    const code = buffer[at + FIRST_KEY_AT] === LETTER_S ? ResponseCode.SUCCESS : REFUSED
    this.listener.answered(stampMs, performance.now(), code)
  }

  chunkEnded(): void {
    const count = this.answered - this.reported
    this.reported = this.answered
    if (count > 0) this.onAnswers(count)
  }

  closed(error: Error | null): void {
    this.listener.closed(error)
  }
}
