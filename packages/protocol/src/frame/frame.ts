import { type Decoded, Malformed } from '@apogee/base'
import type { ExtFields } from '../header/table.ts'
import { unescapeJson } from '../text/json-text.ts'

/** Encodings of a frame's header (Java: SerializeType). The frame has the value in the top byte of the header length. */
export const SerializeType = { JSON: 0, ROCKETMQ: 1 } as const
export type SerializeType = (typeof SerializeType)[keyof typeof SerializeType]

/** Bits of a frame's `flag`. */
export const FrameFlag = { RESPONSE: 1, ONEWAY: 2 } as const

/** Most extension fields in one header. A header with more is refused. */
export const FIELDS_MAX = 256

export const EMPTY: Buffer = Buffer.alloc(0)

/**
 * One frame, described by positions in the buffer that holds it. Nothing is copied, and strings are created only when
 * someone asks for them. A scanner reuses the object for the next frame. A connection reuses the buffer too, so a
 * handler copies the bytes that it needs after its call.
 *
 *   start                                                                              end
 *   | length i32 | type u8, header length u24 | header                | body             |
 *                                             headerStart   headerEnd = bodyStart
 */
export class Frame {
  buffer: Buffer = EMPTY
  start = 0
  end = 0
  headerStart = 0
  headerEnd = 0
  bodyStart = 0
  /** Encoding of the header. */
  serializeType: SerializeType = 0
  code = 0
  /** LanguageCode. */
  language = 0
  /** Ordinal of MQVersion. */
  version = 0
  opaque = 0
  flag = 0
  /** Range of the remark in the buffer, without the quotes of JSON; −1 when there is none. */
  remarkStart = -1
  remarkEnd = -1
  remarkEscaped = false
  /** Range of the extension fields; −1 when the header has none at all. */
  extStart = -1
  extEnd = -1
  /**
   * Number of extension fields. Field `i` has four positions from `fieldSpans[4 * i]` on: start and end of the key, start
   * and end of the value.
   */
  fieldCount = 0
  readonly fieldSpans: Int32Array = new Int32Array(FIELDS_MAX * 4)
  /** 1 for each field whose value still has JSON escapes. */
  readonly fieldEscaped: Uint8Array = new Uint8Array(FIELDS_MAX)

  get isResponse(): boolean {
    return (this.flag & FrameFlag.RESPONSE) !== 0
  }

  get isOneway(): boolean {
    return (this.flag & FrameFlag.ONEWAY) !== 0
  }

  get size(): number {
    return this.end - this.start
  }

  get bodySize(): number {
    return this.end - this.bodyStart
  }

  /** Returns a view of the body, not a copy. */
  body(): Buffer {
    return this.buffer.subarray(this.bodyStart, this.end)
  }

  /** Returns a request's code, fields and body in a frame that stays valid after the handler's call. */
  copy(): Frame {
    const { bodyStart, code, end, fieldCount, flag, language, opaque, start, version } = this
    const copy = new Frame()
    const bytes = Buffer.from(this.buffer.subarray(start, end))
    copy.open(bytes, 0, bytes.length, bodyStart - start, this.serializeType)
    for (let i = 0; i < fieldCount * 4; i++) copy.fieldSpans[i] = this.fieldSpans[i]! - start
    copy.fieldEscaped.set(this.fieldEscaped)
    return Object.assign(copy, { code, fieldCount, flag, language, opaque, version })
  }

  /** Prepares the frame for the next header. Called by the header readers. */
  open(buffer: Buffer, start: number, end: number, bodyStart: number, type: SerializeType): void {
    this.buffer = buffer
    this.start = start
    this.end = end
    this.headerStart = start + 8
    this.headerEnd = bodyStart
    this.bodyStart = bodyStart
    this.serializeType = type
    this.code = 0
    this.language = 0
    this.version = 0
    this.opaque = 0
    this.flag = 0
    this.remarkStart = -1
    this.remarkEnd = -1
    this.remarkEscaped = false
    this.extStart = -1
    this.extEnd = -1
    this.fieldCount = 0
  }

  /** Drops the reference to the buffer, so that an unused frame does not keep it in memory. */
  release(): void {
    this.open(EMPTY, 0, 0, 0, 0)
  }

  /** Adds an extension field. Called by the header readers. Returns false when the frame has FIELDS_MAX fields already. */
  addField(keyStart: number, keyEnd: number, from: number, to: number, escaped: boolean): boolean {
    if (this.fieldCount === FIELDS_MAX) return false
    const at = this.fieldCount * 4
    this.fieldSpans[at] = keyStart
    this.fieldSpans[at + 1] = keyEnd
    this.fieldSpans[at + 2] = from
    this.fieldSpans[at + 3] = to
    this.fieldEscaped[this.fieldCount] = escaped ? 1 : 0
    this.fieldCount++
    return true
  }

  /**
   * Replaces the JSON escapes in the value of field `i` by plain UTF-8, in place: text never gets longer without its
   * escapes. The header is not valid JSON afterwards, but all positions in this frame stay valid. Returns false when an
   * escape is not valid.
   */
  unescapeField(i: number): boolean {
    if (this.fieldEscaped[i] === 0) return true
    const start = this.fieldSpans[i * 4 + 2]!
    const size = unescapeJson(this.buffer, start, this.fieldSpans[i * 4 + 3]!, this.buffer, start)
    if (size < 0) return false
    this.fieldSpans[i * 4 + 3] = start + size
    this.fieldEscaped[i] = 0
    return true
  }

  /** Returns all extension fields as strings. When a name occurs twice, the last value counts. Not for hot paths. */
  fields(): Decoded<ExtFields> {
    const fields: ExtFields = new Map()
    for (let i = 0; i < this.fieldCount; i++) {
      if (!this.unescapeField(i)) {
        return new Malformed('HEADER_ESCAPE_INVALID', `field ${i} of code ${this.code}`)
      }
      const at = i * 4
      fields.set(
        this.text(this.fieldSpans[at]!, this.fieldSpans[at + 1]!),
        this.text(this.fieldSpans[at + 2]!, this.fieldSpans[at + 3]!),
      )
    }
    return fields
  }

  /** Returns the remark, or null when there is none. */
  remark(): Decoded<string | null> {
    if (this.remarkStart < 0) return null
    if (this.remarkEscaped) {
      const text = Buffer.allocUnsafe(this.remarkEnd - this.remarkStart)
      const size = unescapeJson(this.buffer, this.remarkStart, this.remarkEnd, text, 0)
      if (size < 0) return new Malformed('HEADER_ESCAPE_INVALID', `remark of code ${this.code}`)
      return text.toString('utf8', 0, size)
    }
    return this.text(this.remarkStart, this.remarkEnd)
  }

  /** Returns the UTF-8 text between two positions. */
  text(start: number, end: number): string {
    return this.buffer.toString('utf8', start, end)
  }
}
