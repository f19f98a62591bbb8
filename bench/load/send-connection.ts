// A connection that keeps a number of sends in flight.
import type { Socket } from 'node:net'
import { connectTo, type Endpoint } from './endpoint.ts'
import { type HeaderForm, patchOpaque, type Reply, ReplyReader, ResponseCode } from './frames.ts'
import type { LoadOptions } from './options.ts'
import { patchKey, type SendTemplate, sendBody, sendTemplates } from './send-templates.ts'

interface SendConnectionOptions extends Endpoint {
  form: HeaderForm
  templates: readonly SendTemplate[]
  /** Index of the first template that this connection uses. It then uses every `templateStep`th one. */
  templateStart: number
  templateStep: number
  body: Buffer
  /** Most sends in flight; must be below 65,536. */
  inFlightMax: number
  /** Writes the time stamp of each send into the first eight bytes of its body, as a double. */
  stampBodies?: boolean
}

export interface SendListener {
  /**
   * Called for each answer. `stampMs` is the value that was passed to send(), and `code` tells whether the message was
   * stored.
   */
  answered(stampMs: number, nowMs: number, code: number): void
  closed(error: Error | null): void
}

/** The part of a connection that a load uses, in either protocol. */
export type Sender = Pick<SendConnection, 'inFlight' | 'onAnswers' | 'open' | 'send' | 'close'>

const OPAQUE_MASK = 0xffff

export class SendConnection {
  inFlight = 0
  private readonly options: SendConnectionOptions
  private readonly listener: SendListener
  private readonly stamps = new Float64Array(OPAQUE_MASK + 1)
  private readonly reader: ReplyReader
  /**
   * A ring buffer for the frames to write. It has room for more than twice the number of sends in flight. So before a
   * frame is overwritten, a full window of later sends has been answered, and the frame must have left the process.
   */
  private readonly ring: Buffer
  private ringAt = 0
  private pendingFrom = 0
  private next = 0
  private template: number
  private socket: Socket | null = null
  private answeredNow = 0

  constructor(options: SendConnectionOptions, listener: SendListener) {
    this.options = options
    this.listener = listener
    this.template = options.templateStart % options.templates.length
    let frameMax = 0
    for (const { size } of options.templates) if (size > frameMax) frameMax = size
    this.ring = Buffer.alloc(frameMax * (2 * options.inFlightMax + 2))
    this.reader = new ReplyReader(options.form, (reply) => this.replied(reply))
  }

  async open(): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      const socket = connectTo(this.options, resolve)
      this.socket = socket
      socket.on('error', (error) => {
        reject(error)
        this.listener.closed(error)
      })
      socket.on('close', () => this.listener.closed(null))
      socket.on('data', (chunk) => {
        if (typeof chunk !== 'string') this.received(chunk)
      })
    })
  }

  /** Called after each chunk of replies with their number, so that as many messages can be sent again. */
  onAnswers: (count: number) => void = () => {}

  close(): void {
    this.socket?.removeAllListeners('close')
    this.socket?.on('error', () => {})
    this.socket?.destroy()
  }

  /** Sends `count` messages in a single write, or in two when the ring buffer wraps. */
  send(count: number, stampMs: number): void {
    const { templates, templateStep, body, form, stampBodies = false } = this.options
    for (let sent = 0; sent < count; sent++) {
      const template = templates[this.template] as SendTemplate
      this.template = (this.template + templateStep) % templates.length
      if (this.ringAt + template.size > this.ring.length) this.wrap()
      const at = this.ringAt
      const opaque = this.next & OPAQUE_MASK
      template.head.copy(this.ring, at)
      patchOpaque(this.ring, at + template.opaqueAt, opaque, form)
      if (template.keyAt >= 0) patchKey(this.ring, at + template.keyAt, this.next)
      body.copy(this.ring, at + template.head.length)
      if (stampBodies) this.ring.writeDoubleBE(stampMs, at + template.head.length)
      this.stamps[opaque] = stampMs
      this.next++
      this.ringAt = at + template.size
    }
    this.inFlight += count
    this.write()
  }

  private wrap(): void {
    this.write()
    this.ringAt = 0
    this.pendingFrom = 0
  }

  private write(): void {
    if (this.pendingFrom === this.ringAt) return
    this.socket?.write(this.ring.subarray(this.pendingFrom, this.ringAt))
    this.pendingFrom = this.ringAt
  }

  private received(chunk: Buffer): void {
    this.answeredNow = 0
    this.reader.push(chunk)
    const answered = this.answeredNow
    if (answered > 0) this.onAnswers(answered)
  }

  private replied(reply: Reply): void {
    this.inFlight--
    this.answeredNow++
    const stamp = this.stamps[reply.opaque & OPAQUE_MASK] ?? 0
    this.listener.answered(stamp, performance.now(), reply.code)
  }
}

export function isStored(code: number): boolean {
  return code === ResponseCode.SUCCESS
}

/** Returns the connections, not opened yet. Each has its own share of the topics and queues. */
export function sendConnections(
  options: LoadOptions,
  listener: SendListener,
  more: { stampBodies?: boolean } = {},
): SendConnection[] {
  const { host, port, tls, form, topic, bodySize, inFlight } = options
  const templates = sendTemplates({ ...options, topicPrefix: topic })
  const body = sendBody(bodySize)
  const templateStep = options.connections
  const common = {
    host,
    port,
    tls,
    form,
    templates,
    body,
    inFlightMax: inFlight,
    templateStep,
    ...more,
  }
  return Array.from(
    { length: templateStep },
    (_, templateStart) => new SendConnection({ ...common, templateStart }, listener),
  )
}
