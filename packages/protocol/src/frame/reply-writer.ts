import {
  copyBytes,
  copyWords,
  WordCache,
  WordCopier,
  wordsOf,
  writeInt16,
  writeInt32,
} from '@apogee/base'
import { CURRENT_VERSION } from '../code/version.ts'
import { writeAsciiInteger } from '../text/ascii.ts'
import { escapeJson } from '../text/json-text.ts'
import { writeFrameHead } from './encode.ts'
import { EMPTY, FrameFlag, SerializeType } from './frame.ts'

const literal = (text: string): DataView => wordsOf(Buffer.from(text))

const CODE = literal('{"code":')
const FIELDS = literal(',"extFields":{')
const FLAG = literal(`,"flag":${FrameFlag.RESPONSE},"language":"JAVA","opaque":`)
const REMARK = literal(',"remark":"')
const TAIL = literal(`,"serializeTypeCurrentRPC":"JSON","version":${CURRENT_VERSION}}`)
const QUOTE = 0x22
const COMMA = 0x2c
const CLOSING_BRACE = 0x7d

/** Largest size of a reply's header without its fields and the text of its remark, in either encoding. */
export const REPLY_OVERHEAD = 192

/** The name of a field, prepared for both header encodings. */
export class ReplyFieldName {
  /** `"name":"` */
  readonly json: DataView
  /** i16 length, name */
  readonly binary: DataView
  /** Successive values of a field mostly come from the same buffer. */
  readonly copier: WordCopier = new WordCopier()

  constructor(name: string) {
    this.json = literal(`"${name}":"`)
    this.binary = literal(`\0\0${name}`)
    this.binary.setInt16(0, Buffer.byteLength(name))
  }
}

/**
 * Writes replies directly into output buffers, with a JSON or a binary header. Call `begin`, then one method for each
 * field in the order of the reply, then `finish`. The buffer must be large enough; each kind of reply has a function
 * `…SizeMax` for that.
 */
export class ReplyWriter {
  /** Position of the next byte. */
  at = 0
  bytes: Uint8Array = EMPTY
  private readonly cache = new WordCache()
  private start = 0
  private json = true
  private opaque = 0
  private remark: Uint8Array | null = null
  /** With JSON: 1 once a field was written. With a binary header: position of the total size of the fields. */
  private mark = 0
  private valueAt = 0

  /** Starts a reply. `remark` is UTF-8 and must not change until `finish`. */
  begin(
    bytes: Uint8Array,
    at: number,
    type: SerializeType,
    code: number,
    opaque: number,
    remark: Uint8Array | null,
  ): void {
    this.bytes = bytes
    this.start = at
    this.opaque = opaque
    this.remark = remark
    this.json = type === SerializeType.JSON
    this.at = at + 8
    if (this.json) {
      this.mark = 0
      this.copy(CODE)
      this.at = writeAsciiInteger(bytes, this.at, code)
    } else this.beginBinary(code)
  }

  private beginBinary(code: number): void {
    const bytes = this.bytes
    const at = this.at
    writeInt16(bytes, at, code)
    bytes[at + 2] = 0
    writeInt16(bytes, at + 3, CURRENT_VERSION)
    writeInt32(bytes, at + 5, this.opaque)
    writeInt32(bytes, at + 9, FrameFlag.RESPONSE)
    const remark = this.remark ?? EMPTY
    writeInt32(bytes, at + 13, remark.length)
    this.mark = copyBytes(bytes, at + 17, remark, 0, remark.length)
    this.at = this.mark + 4
  }

  /** Writes a field with an integer. */
  integer(name: ReplyFieldName, value: number): void {
    this.beginField(name)
    this.at = writeAsciiInteger(this.bytes, this.at, value)
    this.endField()
  }

  /** Writes a field with UTF-8 text. */
  text(name: ReplyFieldName, source: Uint8Array, start: number, end: number): void {
    this.beginField(name)
    this.at = this.json
      ? escapeJson(source, start, end, this.bytes, this.at)
      : name.copier.copy(this.bytes, this.at, source, start, end)
    this.endField()
  }

  /** Starts a field whose value the caller writes at `at`. The value must be ASCII without quotes and backslashes. */
  beginField(name: ReplyFieldName): void {
    if (!this.json) {
      this.copy(name.binary)
      this.at += 4
    } else {
      if (this.mark === 0) this.copy(FIELDS)
      else this.bytes[this.at++] = COMMA
      this.mark = 1
      this.copy(name.json)
    }
    this.valueAt = this.at
  }

  endField(): void {
    if (this.json) this.bytes[this.at++] = QUOTE
    else this.cache.of(this.bytes).setInt32(this.valueAt - 4, this.at - this.valueAt)
  }

  /** Completes the header. `bodySize` is the size of the body that follows; returns its position. */
  finish(bodySize: number): number {
    if (this.json) this.finishJson()
    else writeInt32(this.bytes, this.mark, this.at - this.mark - 4)
    const type = this.json ? SerializeType.JSON : SerializeType.ROCKETMQ
    writeFrameHead(this.bytes, this.start, this.at - this.start - 8, type, bodySize)
    const end = this.at
    this.bytes = EMPTY
    this.remark = null
    return end
  }

  private finishJson(): void {
    if (this.mark !== 0) this.bytes[this.at++] = CLOSING_BRACE
    this.copy(FLAG)
    this.at = writeAsciiInteger(this.bytes, this.at, this.opaque)
    if (this.remark !== null) {
      this.copy(REMARK)
      this.at = escapeJson(this.remark, 0, this.remark.length, this.bytes, this.at)
      this.bytes[this.at++] = QUOTE
    }
    this.copy(TAIL)
  }

  private copy(source: DataView): void {
    this.at = copyWords(this.cache.of(this.bytes), this.at, source, 0, source.byteLength)
  }
}

const writer = new ReplyWriter()

/** Returns the most bytes that {@link writeEmptyReply} can need. */
export function emptyReplySizeMax(remark: Uint8Array | null): number {
  return REPLY_OVERHEAD + (remark === null ? 0 : remark.length * 6)
}

/** Writes a reply without fields and body; returns its end. `remark` is UTF-8. */
export function writeEmptyReply(
  into: Uint8Array,
  at: number,
  type: SerializeType,
  code: number,
  opaque: number,
  remark: Uint8Array | null,
): number {
  writer.begin(into, at, type, code, opaque, remark)
  return writer.finish(0)
}
