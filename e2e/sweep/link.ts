// Writes requests with any header that a client could send. This shares no code with Apogee.
import { connect, type Socket } from 'node:net'
import { type Frame, FrameSplitter, flagResponse } from '../harness/frames.ts'
import { type Fields, type Keys, signed } from '../harness/raw-client.ts'

export interface Request {
  readonly code: number
  readonly fields?: Fields
  /** An object is sent as JSON. */
  readonly body?: Buffer | object
  /** Replaces standard fields of the JSON header. `undefined` omits one. */
  readonly header?: Readonly<Record<string, unknown>>
  readonly isBinary?: boolean
  /** Writes numbers and booleans in `fields` without quotes. */
  readonly isUnquoted?: boolean
}

/** The version code of RocketMQ 5.5.0. */
const VERSION = 513
const ONEWAY = 2
/** Apache's broker never responds to some requests whose handler has thrown. */
const TIMEOUT_MS = 10_000

export function int(value: number, size = 4): Buffer {
  const bytes = Buffer.alloc(size)
  bytes.writeIntBE(value, 0, size)
  return bytes
}

export function sized(text: string | Buffer, size = 4): Buffer {
  const bytes = Buffer.from(text)
  return Buffer.concat([int(bytes.length, size), bytes])
}

function binaryHeader({ code, fields = {} }: Request, opaque: number): Buffer {
  const pairs = Object.entries(fields).flatMap(([key, value]) => [sized(key, 2), sized(`${value}`)])
  const head = [int(code, 2), int(0, 1), int(VERSION, 2), int(opaque), int(0), sized('')]
  return Buffer.concat([...head, sized(Buffer.concat(pairs))])
}

function jsonHeader({ code, fields = {}, header, isUnquoted }: Request, opaque: number): Buffer {
  const pairs = Object.entries(fields).map(([key, value]) => [key, String(value)] as const)
  const usual = { flag: 0, language: 'JAVA', serializeTypeCurrentRPC: 'JSON', version: VERSION }
  const extFields = isUnquoted ? fields : Object.fromEntries(pairs)
  return Buffer.from(JSON.stringify({ code, extFields, opaque, ...usual, ...header }))
}

function encode(request: Request, opaque: number, keys?: Keys): Buffer {
  const { body = Buffer.alloc(0), fields = {}, isBinary = false } = request
  const content = Buffer.isBuffer(body) ? body : Buffer.from(JSON.stringify(body))
  const sent = keys === undefined ? request : { ...request, fields: signed(keys, fields, content) }
  const header = isBinary ? binaryHeader(sent, opaque) : jsonHeader(sent, opaque)
  return sized(Buffer.concat([int(Number(isBinary), 1), int(header.length, 3), header, content]))
}

/** A connection with one request at a time. It responds to every request of the server with success. */
export class Link {
  /** The codes of the server's requests. */
  readonly received: number[] = []
  private readonly socket: Socket
  private readonly keys: Keys | undefined
  private opaque = 0
  private done: (response: Frame | null) => void = () => {}

  constructor(address: string, keys?: Keys) {
    this.keys = keys
    const [host, port] = address.split(':')
    const splitter = new FrameSplitter()
    this.socket = connect({ host, port: Number(port), noDelay: true })
    this.socket.on('data', (chunk: Buffer) => {
      for (const frame of splitter.push(chunk)) this.receive(frame)
    })
    this.socket.on('error', () => {}) // The close event follows.
    this.socket.on('close', () => this.done(null))
  }

  get isClosed(): boolean {
    return this.socket.destroyed
  }

  /** Resolves to null if the server closes the connection or does not respond. */
  async call(request: Request): Promise<Frame | null> {
    if (this.isClosed) return null
    const response = Promise.withResolvers<Frame | null>()
    const timer = setTimeout(response.resolve, TIMEOUT_MS, null)
    this.done = response.resolve
    this.socket.write(encode(request, ++this.opaque, this.keys))
    return await response.promise.finally(() => clearTimeout(timer))
  }

  close(): void {
    this.socket.destroy()
  }

  private receive(frame: Frame): void {
    if ((frame.flag & flagResponse) !== 0) {
      if (frame.opaque === this.opaque) this.done(frame)
      return
    }
    this.received.push(frame.code)
    if ((frame.flag & ONEWAY) !== 0) return
    const response = { code: 0, header: { flag: flagResponse }, body: { messageQueueTable: {} } }
    this.socket.write(encode(response, frame.opaque))
  }
}
