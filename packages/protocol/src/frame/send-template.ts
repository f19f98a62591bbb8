import { readInt32, writeInt16, writeInt32 } from '@apogee/base'
import { CURRENT_VERSION } from '../code/version.ts'
import { SendMessageRequestHeaderV2 } from '../header/send.ts'
import { encodeHeader, type HeaderInput } from '../header/table.ts'
import { writeFrameHead } from './encode.ts'
import { SerializeType } from './frame.ts'

// A request with SendMessageRequestHeaderV2, with a binary header:
//
//     | length i32 | 1 u8, header length u24 | code i16 | language u8 | version i16 | opaque i32 | flag i32 |
//     | remark length i32 (0) | fields size i32 | { key length i16 | key | value length i32 | value }… | body |

const HEAD_SIZE = 8
/** Size of the header without its fields. */
const HEADER_SIZE = 21
/** Size of a field whose name has one letter, without its value. */
const FIELD_OVERHEAD = 7
/** The fields of a message besides the template: three numbers of up to 17 characters, and the properties. */
const OWN_FIELDS = 4
const OWN_FIELDS_SIZE_MAX = OWN_FIELDS * FIELD_OVERHEAD + 3 * 17

const SYS_FLAG = 0x66
const BORN_TIMESTAMP = 0x67
const FLAG = 0x68
const PROPERTIES = 0x69

const SIGNATURE = 'Signature'
/** Size of a signature: an HMAC-SHA1 in base64. */
export const SIGNATURE_SIZE = 28

/** Signs the requests of a template. */
export interface SendSigner {
  /** The fields that name the user. */
  readonly fields: ReadonlyMap<string, string>
  /** Writes a signature at `at`. `spans` has the start and end, relative to `at`, of each field value in signing order. */
  writeSignature(frame: Buffer, at: number, spans: readonly number[], body: Uint8Array): void
}

/** Header fields that all messages from one producer to one queue share. */
export type SharedSendFields = Omit<
  HeaderInput<typeof SendMessageRequestHeaderV2>,
  'sysFlag' | 'bornTimestamp' | 'flag' | 'properties'
>

/** Header fields that differ from message to message, and the body. */
export interface SendContent {
  readonly sysFlag: number
  readonly flag: number
  /** The properties encoded as text, see formatProperties. */
  readonly properties: string
  /** Size of the properties as UTF-8, in bytes. */
  readonly propertiesSize: number
  readonly body: Uint8Array
}

/** Writes the requests that send messages to one queue. The fields that they share are encoded once. */
export class SendTemplate {
  private readonly language: number
  /** With a signer, the last of these fields is the signature, whose value each request overwrites. */
  private readonly fields: Buffer
  private readonly signer: SendSigner | null
  /** See SendSigner. Each request overwrites the spans of its own four fields, which begin at `ownSpansAt`. */
  private readonly spans: number[] = []
  private readonly ownSpansAt: number = 0

  /** `language` is the LanguageCode of the sender. */
  constructor(language: number, shared: SharedSendFields, signer: SendSigner | null = null) {
    this.language = language
    this.signer = signer
    // The header needs the fields of the message, which are left out again: each message has its own.
    const header = { ...shared, sysFlag: 0, bornTimestamp: 0, flag: 0 }
    const own = new Set(['f', 'g', 'h'])
    let fields = [...encodeHeader(SendMessageRequestHeaderV2, header)].filter(
      ([name]) => !own.has(name),
    )
    if (signer !== null) {
      // Servers read an empty field of a binary header as null, so a signed request has none.
      fields = [...signer.fields, ...fields].filter(([, value]) => value !== '')
      fields.sort(([a], [b]) => (a < b ? -1 : 1))
      let end = -encodeField(SIGNATURE, '').length
      for (const [name, value] of fields.toReversed()) {
        this.spans.unshift(end - Buffer.byteLength(value), end)
        end -= encodeField(name, value).length
        if (name < 'f') this.ownSpansAt += 2
      }
      this.spans.splice(this.ownSpansAt, 0, ...new Array<number>(2 * OWN_FIELDS).fill(0))
      fields.push([SIGNATURE, '='.repeat(SIGNATURE_SIZE)])
    }
    this.fields = Buffer.concat(fields.map(([name, value]) => encodeField(name, value)))
  }

  /** Returns the most bytes that `write` can need for a message. */
  sizeMax({ body, propertiesSize }: SendContent): number {
    const fieldsSize = this.fields.length + OWN_FIELDS_SIZE_MAX + propertiesSize
    return HEAD_SIZE + HEADER_SIZE + fieldsSize + body.length
  }

  /** Writes a request at `at` and returns its end. `flag` has bits of FrameFlag. */
  write(
    into: Buffer,
    at: number,
    code: number,
    opaque: number,
    flag: number,
    bornTimestamp: number,
    content: SendContent,
  ): number {
    const { body, properties, propertiesSize } = content
    const header = at + HEAD_SIZE
    const fields = header + HEADER_SIZE
    into.set(this.fields, fields)
    let end = writeNumber(into, fields + this.fields.length, SYS_FLAG, content.sysFlag)
    end = writeNumber(into, end, BORN_TIMESTAMP, bornTimestamp)
    end = writeNumber(into, end, FLAG, content.flag)
    if (propertiesSize > 0) {
      end = writeFieldHead(into, end, PROPERTIES, propertiesSize)
      const isAscii = propertiesSize === properties.length
      into.write(properties, end, propertiesSize, isAscii ? 'latin1' : 'utf8')
      end += propertiesSize
    }
    if (this.signer !== null) this.sign(this.signer, into, fields + this.fields.length, end, body)
    writeFrameHead(into, at, end - header, SerializeType.ROCKETMQ, body.length)
    writeInt16(into, header, code)
    into[header + 2] = this.language
    writeInt16(into, header + 3, CURRENT_VERSION)
    writeInt32(into, header + 5, opaque)
    writeInt32(into, header + 9, flag)
    writeInt32(into, header + 13, 0)
    writeInt32(into, header + 17, end - fields)
    into.set(body, end)
    return end + body.length
  }

  /** Signs a request whose own fields are in [start, end). The last of them may be absent. */
  private sign(
    signer: SendSigner,
    into: Buffer,
    start: number,
    end: number,
    body: Uint8Array,
  ): void {
    const { ownSpansAt, spans } = this
    const signatureAt = start - SIGNATURE_SIZE
    for (let i = 0, at = start; i < OWN_FIELDS; i++) {
      const valueAt = Math.min(at + FIELD_OVERHEAD, end)
      at = valueAt === end ? end : valueAt + readInt32(into, valueAt - 4)
      spans[ownSpansAt + 2 * i] = valueAt - signatureAt
      spans[ownSpansAt + 2 * i + 1] = at - signatureAt
    }
    signer.writeSignature(into, signatureAt, spans, body)
  }
}

function encodeField(name: string, value: string): Buffer {
  const text = Buffer.from(value)
  const head = Buffer.alloc(2 + name.length + 4)
  writeInt16(head, 0, name.length)
  head.write(name, 2, 'latin1')
  writeInt32(head, 2 + name.length, text.length)
  return Buffer.concat([head, text])
}

/** Writes a field with a number. Most numbers come again and again, so that their texts are not made anew. */
function writeNumber(into: Buffer, at: number, name: number, value: number): number {
  const text = String(value)
  const start = writeFieldHead(into, at, name, text.length)
  for (let i = 0; i < text.length; i++) into[start + i] = text.charCodeAt(i)
  return start + text.length
}

function writeFieldHead(into: Buffer, at: number, name: number, valueSize: number): number {
  writeInt16(into, at, 1)
  into[at + 2] = name
  writeInt32(into, at + 3, valueSize)
  return at + FIELD_OVERHEAD
}
