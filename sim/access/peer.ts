import { createHmac } from 'node:crypto'
import { isMalformed } from '@apogee/base'
import type { Net, Socket } from '@apogee/env'
import { CURRENT_VERSION, encodeFrame, Frame, FrameFlag, FrameScanner } from '@apogee/protocol'
import type { SigningCredentials } from '@apogee/remoting'

/** The fields of a request in the order of the wire. A name may occur twice. */
export type Fields = (readonly [name: string, value: string])[]

export interface RawRequest {
  readonly code: number
  readonly fields?: Iterable<Fields[number]> | null
  readonly body?: Buffer | null
  readonly isBinary?: boolean
  readonly isOneway?: boolean
}

export interface Reply {
  readonly code: number
  readonly remark: string
  readonly fields: Map<string, string>
  readonly body: Buffer
}

const NO_BODY = Buffer.alloc(0)

/** Returns the frame of a request, which is signed when there are credentials. */
export function frameOf(
  request: RawRequest,
  credentials: SigningCredentials | null,
  opaque = 0,
): Buffer {
  const body = request.body ?? NO_BODY
  const fields = [...(request.isBinary ? new Map(request.fields) : (request.fields ?? []))]
  if (credentials !== null) {
    fields.push(['AccessKey', credentials.accessKey])
    const sorted = fields.toSorted(([a], [b]) => Number(a > b) - Number(a < b))
    const mac = createHmac('sha1', credentials.secretKey)
    mac.update(sorted.map(([, value]) => value).join('')).update(body)
    fields.push(['Signature', mac.digest('base64')])
  }
  const flag = request.isOneway ? FrameFlag.ONEWAY : 0
  const fixed = { code: request.code, flag, opaque, version: CURRENT_VERSION }
  if (request.isBinary) {
    return encodeFrame({ ...fixed, language: 0, serializeType: 1, fields: new Map(fields), body })
  }
  const members = fields.map(([name, value]) => `"${name}":${JSON.stringify(value)}`)
  const header = Buffer.from(`{"extFields":{${members.join()}},${JSON.stringify(fixed).slice(1)}`)
  const lengths = Buffer.alloc(8)
  lengths.writeInt32BE(4 + header.length + body.length)
  lengths.writeInt32BE(header.length, 4)
  return Buffer.concat([lengths, header, body])
}

/** One connection to a server, which writes frames that no client library would, and keeps every byte that it gets. */
export class Peer {
  readonly received: Buffer[] = []
  /** The codes of the requests that the server has sent. Each is answered with success. */
  readonly asked: number[] = []
  isOpen = true
  readonly credentials: SigningCredentials | null
  private readonly socket: Socket
  private readonly scanner = new FrameScanner()
  private readonly waiting = new Map<number, (reply: Reply) => void>()
  private opaque = 0

  constructor(net: Net, address: string, credentials: SigningCredentials | null) {
    const [host = '', port] = address.split(':')
    this.credentials = credentials
    this.socket = net.connect({ host, port: Number(port) })
    this.socket.events = {
      data: (bytes) => this.read(bytes),
      drained: () => {},
      closed: () => {
        this.isOpen = false
      },
    }
  }

  get localAddress(): string {
    return `${this.socket.localAddress}:${this.socket.localPort}`
  }

  /** Sends a request. The promise of a one-way request settles only if the server answers it, which it must not. */
  ask(
    request: RawRequest,
    credentials: SigningCredentials | null = this.credentials,
  ): Promise<Reply> {
    const opaque = ++this.opaque
    this.socket.write(frameOf(request, credentials, opaque))
    return new Promise((resolve) => this.waiting.set(opaque, resolve))
  }

  private read(bytes: Buffer): void {
    this.received.push(Buffer.from(bytes))
    this.scanner.push(Buffer.from(bytes))
    const frame = new Frame()
    while (this.scanner.next(frame) === true) {
      if (frame.isResponse) this.waiting.get(frame.opaque)?.(replyOf(frame))
      else this.answer(frame)
    }
  }

  private answer({ code, isOneway, opaque, version }: Frame): void {
    this.asked.push(code)
    const fixed = { code: 0, flag: FrameFlag.RESPONSE, opaque, version, language: 0 }
    if (!isOneway) this.socket.write(encodeFrame({ ...fixed, serializeType: 0 }))
  }
}

function replyOf(frame: Frame): Reply {
  const remark = frame.remark()
  const fields = frame.fields()
  if (isMalformed(remark) || isMalformed(fields)) throw new Error('a reply cannot be read')
  return { code: frame.code, remark: remark ?? '', fields, body: frame.body() }
}
