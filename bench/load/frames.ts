// RocketMQ frames for the load programs. These programs do not use @apogee/protocol: all candidates are measured with the
// same independent client, so a change of our codec cannot change the measurement itself.
//
//   length:i32 (of what follows) | serializeType:u8 headerLength:u24 | header | body
//   binary header: code:i16 language:u8 version:i16 opaque:i32 flag:i32 remarkLength:i32 remark extLength:i32 ext
//   ext: (keyLength:i16 key valueLength:i32 value)*

import { createHmac } from 'node:crypto'

export const RequestCode = {
  PULL_MESSAGE: 11,
  SEND_MESSAGE_V2: 310,
} as const

export const ResponseCode = {
  SUCCESS: 0,
  PULL_NOT_FOUND: 19,
  PULL_RETRY_IMMEDIATELY: 20,
} as const

export type HeaderForm = 'binary' | 'json'

const VERSION = 479 // // That of a recent client, because Apache's broker answers old clients with fewer fields.
const LANGUAGE_OTHER = 7
const BINARY_OPAQUE_AT = 8 + 5
/**
 * Opaques in JSON headers start here. They all have the same number of digits, so that a new one can be written over an
 * old one.
 */
const JSON_OPAQUE_BASE = 1_000_000_000

interface RequestFrame {
  code: number
  fields: Readonly<Record<string, string>>
  body?: Uint8Array
  form?: HeaderForm
}

/** The bytes of a frame, with the position at which its opaque is replaced. */
interface EncodedFrame {
  bytes: Buffer
  opaqueAt: number
  bodyAt: number
}

export function encodeFrame(request: RequestFrame): EncodedFrame {
  const body = request.body ?? new Uint8Array(0)
  const json = request.form === 'json'
  const header = json ? jsonHeader(request) : binaryHeader(request)
  const bytes = Buffer.alloc(8 + header.length + body.length)
  bytes.writeInt32BE(4 + header.length + body.length, 0)
  bytes.writeInt32BE(((json ? 0 : 1) << 24) | header.length, 4)
  header.copy(bytes, 8)
  bytes.set(body, 8 + header.length)
  const opaqueAt = json ? bytes.indexOf(String(JSON_OPAQUE_BASE)) : BINARY_OPAQUE_AT
  return { bytes, opaqueAt, bodyAt: 8 + header.length }
}

/** The password of every user of the benchmarks. */
export const BENCH_PASSWORD = 'only-for-benchmarks'
export const BENCH_USER = 'bench_user'

/** Returns the fields of a request together with its signature. */
export function signFields(
  fields: Readonly<Record<string, string>>,
  body: Uint8Array,
  user: string,
): Record<string, string> {
  const signed: Record<string, string> = { ...fields, AccessKey: user }
  const mac = createHmac('sha1', BENCH_PASSWORD)
  for (const name of Object.keys(signed).sort()) mac.update(signed[name]!)
  return { ...signed, Signature: mac.update(body).digest('base64') }
}

function jsonHeader({ code, fields }: RequestFrame): Buffer {
  const opaque = JSON_OPAQUE_BASE
  const common = { code, flag: 0, language: 'OTHER', opaque, serializeTypeCurrentRPC: 'JSON' }
  return Buffer.from(JSON.stringify({ ...common, version: VERSION, extFields: fields }))
}

function binaryHeader({ code, fields }: RequestFrame): Buffer {
  const ext = Buffer.concat(
    Object.entries(fields).map(([key, value]) => {
      const size = Buffer.byteLength(value)
      const pair = Buffer.alloc(6 + key.length + size)
      pair.writeInt16BE(key.length, 0)
      pair.write(key, 2)
      pair.writeInt32BE(size, 2 + key.length)
      pair.write(value, 6 + key.length)
      return pair
    }),
  )
  const fixed = Buffer.alloc(21)
  fixed.writeInt16BE(code, 0)
  fixed.writeUInt8(LANGUAGE_OTHER, 2)
  fixed.writeInt16BE(VERSION, 3)
  fixed.writeInt32BE(ext.length, 17)
  return Buffer.concat([fixed, ext])
}

/** Returns the opaque as a JSON header has it. */
export function opaqueOnWire(opaque: number): number {
  return JSON_OPAQUE_BASE + opaque
}

export function patchOpaque(bytes: Buffer, at: number, opaque: number, form: HeaderForm): void {
  if (form === 'json') bytes.write(String(JSON_OPAQUE_BASE + opaque), at, 'latin1')
  else bytes.writeInt32BE(opaque, at)
}

/** A reply. It is valid only during the call that receives it. */
export interface Reply {
  code: number
  opaque: number
  buffer: Buffer
  headerAt: number
  bodyAt: number
  end: number
  /** The fields of a JSON header. Null for a binary header, whose fields are searched on demand. */
  jsonFields: Readonly<Record<string, string>> | null
}

interface JsonHeader {
  code: number
  opaque: number
  extFields?: Record<string, string>
}

/**
 * Splits the data of a connection into replies. `onReply` always gets the same object. `form` is the header encoding of
 * the requests, because it decides about the opaques. Replies can have another encoding: Apache's broker always answers
 * in JSON unless it is configured otherwise, while Apogee answers in the encoding of the request.
 */
export class ReplyReader {
  private readonly opaqueBase: number
  private readonly onReply: (reply: Reply) => void
  private readonly reply: Reply = {
    code: 0,
    opaque: 0,
    buffer: Buffer.alloc(0),
    headerAt: 0,
    bodyAt: 0,
    end: 0,
    jsonFields: null,
  }
  private rest: Buffer = Buffer.alloc(4)
  private restBytes = 0

  constructor(form: HeaderForm, onReply: (reply: Reply) => void) {
    this.opaqueBase = form === 'json' ? JSON_OPAQUE_BASE : 0
    this.onReply = onReply
  }

  /** Keeps no reference to `chunk`. Allocates only when a frame is the largest so far, to keep up with fast reads. */
  push(chunk: Buffer): void {
    let at = 0
    while (at < chunk.length) {
      const left = chunk.length - at
      const size = this.restBytes === 0 && left >= 4 ? 4 + chunk.readInt32BE(at) : Infinity
      if (size > left) at += this.collect(chunk.subarray(at))
      else {
        this.deliver(chunk, at, at + size)
        at += size
      }
    }
  }

  /** Appends bytes to the incomplete frame, and returns how many it has used. */
  private collect(bytes: Buffer): number {
    const wanted = (): number => (this.restBytes < 4 ? 4 : 4 + this.rest.readInt32BE(0))
    if (wanted() > this.rest.length) this.rest = Buffer.concat([this.rest], wanted())
    const taken = bytes.copy(this.rest, this.restBytes, 0, wanted() - this.restBytes)
    this.restBytes += taken
    const size = wanted()
    if (this.restBytes === size) {
      this.restBytes = 0
      this.deliver(this.rest, 0, size)
    }
    return taken
  }

  private deliver(data: Buffer, at: number, end: number): void {
    const word = data.readInt32BE(at + 4)
    const reply = this.reply
    reply.buffer = data
    reply.headerAt = at + 8
    reply.bodyAt = at + 8 + (word & 0xffffff)
    reply.end = end
    if (word >>> 24 === 1) {
      reply.code = data.readInt16BE(at + 8)
      reply.opaque = data.readInt32BE(at + BINARY_OPAQUE_AT) - this.opaqueBase
      reply.jsonFields = null
    } else {
      const header = JSON.parse(data.toString('utf8', at + 8, reply.bodyAt)) as JsonHeader
      reply.code = header.code
      reply.opaque = header.opaque - this.opaqueBase
      reply.jsonFields = header.extFields ?? {}
    }
    this.onReply(reply)
  }
}

/** Returns an extension field of a reply; null when it is missing. */
export function replyField(reply: Reply, name: string): string | null {
  const { buffer, headerAt, bodyAt, jsonFields } = reply
  if (jsonFields !== null) return jsonFields[name] ?? null
  // The fixed fields and the length of the remark take 17 bytes. The remark and the 4 bytes with the size of the fields
  // follow.
  let position = headerAt + 17 + buffer.readInt32BE(headerAt + 13) + 4
  while (position < bodyAt) {
    const keyEnd = position + 2 + buffer.readInt16BE(position)
    const valueEnd = keyEnd + 4 + buffer.readInt32BE(keyEnd)
    if (buffer.toString('utf8', position + 2, keyEnd) === name) {
      return buffer.toString('utf8', keyEnd + 4, valueEnd)
    }
    position = valueEnd
  }
  return null
}
