import { createHmac, hash } from 'node:crypto'
import { InternedText, WordCopier } from '@apogee/base'
import { FIELDS_MAX, FieldKeys, type Frame, unescapeJson } from '@apogee/protocol'
import {
  BOUND_CODE_MARK,
  boundCodeText,
  HMAC_BLOCK,
  HMAC_INPUT_MAX,
  HMAC_WORDS,
  HmacInput,
  HmacKey,
} from '@apogee/remoting'
import { FieldOrder } from './field-order.ts'

/** Fields with which a server names the client for which it sends a request: its user, IP address and `SigningKey.id`. */
export const CALLER_FIELDS = {
  user: 'ApogeeUser',
  host: 'ApogeeHost',
  keyId: 'ApogeeKeyId',
} as const

/** The field in which a console passes on the address of a browser: see `AccessControl.voucherFor`. */
export const VOUCHER_FIELD = 'ApogeeVoucher'

/** The fields that `SignedFrame.text` returns. */
export const Field = {
  ACCESS_KEY: 0,
  SIGNATURE: 1,
  USER: 2,
  HOST: 3,
  UNIQUE_KEY_QUERY: 4,
  VOUCHER: 5,
  KEY_ID: 6,
} as const

const KEYS = new FieldKeys({
  AccessKey: Field.ACCESS_KEY,
  Signature: Field.SIGNATURE,
  [CALLER_FIELDS.user]: Field.USER,
  [CALLER_FIELDS.host]: Field.HOST,
  [CALLER_FIELDS.keyId]: Field.KEY_ID,
  [VOUCHER_FIELD]: Field.VOUCHER,
  _UNIQUE_KEY_QUERY: Field.UNIQUE_KEY_QUERY,
})

/** Java's clients up to this version (4.9.3) send `_UNIQUE_KEY_QUERY` without signing it. */
const UNSIGNED_QUERY_VERSION_MAX = 399

/** A signature has this many digits of base64, and then one `=`. */
const SIGNATURE_DIGITS = 27
const DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/'
const DIGIT_VALUES = Int8Array.from({ length: 256 }, (_, byte) =>
  DIGITS.indexOf(String.fromCharCode(byte)),
)
const copier = new WordCopier()
/** Longer values are not interned. */
const NAME_MAX = 255

/** A password of a user. */
export class SigningKey extends HmacKey {
  /** Distinguishes the passwords of a user. It reveals less about the password than a signature does. */
  readonly id: string

  constructor(password: string) {
    super(password)
    this.id = hash('sha256', `key id ${password}`).slice(0, 8)
  }
}

/**
 * The signed content of a request: the values of its fields in the order of their names, and then its body (see Signer).
 * One object is reused for all frames. It copies the values, and leaves the frame as it is.
 *
 *   bytes:  | inner block of the key | signed values | value of Signature, or the body while it is hashed |
 */
export class SignedFrame {
  private input = new HmacInput()
  bytes: Buffer = this.input.bytes
  /** Start and end in `bytes` of the value of each field of the frame, without JSON escapes. */
  readonly spans: Int32Array = new Int32Array(FIELDS_MAX * 2)
  private valuesEnd = HMAC_BLOCK
  private readonly order = new FieldOrder(KEYS)
  /** The index in the frame of each `Field`; −1 when it is absent. */
  private readonly indexes = new Int16Array(Object.keys(Field).length)
  private readonly signature = new Int32Array(HMAC_WORDS)
  private hasSignature = false
  /** The part of `bytes` that the signature which was computed last leaves out. */
  private unsignedAt = 0
  private unsignedSize = 0
  private readonly expected = new Int32Array(HMAC_WORDS)
  private readonly names = new InternedText()

  /** Reads the fields of a frame. Returns false when a value has an invalid escape. */
  read(frame: Frame): boolean {
    this.reserve(HMAC_BLOCK + frame.headerEnd - frame.headerStart)
    const { bytes, indexes, order, spans } = this
    for (let slot = 0; slot < indexes.length; slot++) indexes[slot] = -1
    this.hasSignature = false
    order.read(frame)
    const { slots, sorted } = order
    let at = HMAC_BLOCK
    for (let place = 0; place < frame.fieldCount; place++) {
      const i = sorted[place]!
      const slot = slots[i]!
      if (slot >= 0) indexes[slot] = i
      const size = copyValue(frame, i, bytes, at)
      if (size < 0) return false
      spans[i * 2] = at
      if (slot === Field.SIGNATURE)
        this.hasSignature = decodeSignature(bytes, at, size, this.signature)
      else at += size
      spans[i * 2 + 1] = at
    }
    this.valuesEnd = at
    return true
  }

  /** Returns the index in the frame of a `Field`; −1 when it is absent. */
  indexOf(field: number): number {
    return this.indexes[field]!
  }

  /** Returns the value of a `Field`; null when it is absent. */
  text(field: number): string | null {
    const i = this.indexes[field]!
    return i < 0 ? null : this.nameAt(i)
  }

  /** Like `valueAt`, for a name: a name that comes again needs no new string. */
  nameAt(i: number): string {
    const start = this.spans[i * 2]!
    const end = this.spans[i * 2 + 1]!
    return end - start > NAME_MAX ? this.valueAt(i) : this.names.at(this.bytes, start, end)
  }

  /** Returns the value of the field with this index in the frame. */
  valueAt(i: number): string {
    return this.bytes.toString('utf8', this.spans[i * 2], this.spans[i * 2 + 1])
  }

  /**
   * Whether a server has signed this content for another request code: see ServerSigner. A replay can move the borders of
   * the fields and of the body, so only the bytes of the content count.
   */
  isBoundToOtherCode(frame: Frame): boolean {
    const i = this.indexes[Field.ACCESS_KEY]!
    const at = this.spans[i * 2 + 1]! - this.spans[i * 2]!
    return (
      this.hasAt(frame, at, BOUND_CODE_MARK) && !this.hasAt(frame, at, boundCodeText(frame.code))
    )
  }

  private hasAt(frame: Frame, at: number, text: string): boolean {
    for (let i = 0; i < text.length; i++) {
      const inValues =
        HMAC_BLOCK + at + i + (HMAC_BLOCK + at + i >= this.unsignedAt ? this.unsignedSize : 0)
      const inBody = frame.bodyStart + inValues - this.valuesEnd
      if (inBody >= frame.end) return false
      const byte = inValues < this.valuesEnd ? this.bytes[inValues] : frame.buffer[inBody]
      if (byte !== text.charCodeAt(i)) return false
    }
    return true
  }

  /** Whether the frame that was read last is signed with this key. */
  isSignedWith(key: SigningKey, frame: Frame): boolean {
    this.unsignedSize = 0
    if (this.valuesEnd + frame.bodySize <= HMAC_INPUT_MAX) this.signSmall(key, frame)
    else this.sign(key, frame)
    if (this.isExpected()) return true
    const unsigned = this.indexes[Field.UNIQUE_KEY_QUERY]!
    if (unsigned < 0 || frame.version > UNSIGNED_QUERY_VERSION_MAX) return false
    this.unsignedAt = this.spans[unsigned * 2]!
    this.unsignedSize = this.spans[unsigned * 2 + 1]! - this.unsignedAt
    this.sign(key, frame)
    return this.isExpected()
  }

  private signSmall(key: SigningKey, frame: Frame): void {
    const { bytes, valuesEnd } = this
    const end = valuesEnd + frame.buffer.copy(bytes, valuesEnd, frame.bodyStart, frame.end)
    this.input.digest(key, end, this.expected)
  }

  private sign(key: SigningKey, frame: Frame): void {
    const { bytes, unsignedSize, valuesEnd } = this
    const gapAt = unsignedSize === 0 ? valuesEnd : this.unsignedAt
    const mac = createHmac('sha1', key.password)
      .update(bytes.subarray(HMAC_BLOCK, gapAt))
      .update(bytes.subarray(gapAt + unsignedSize, valuesEnd))
      .update(frame.body())
      .digest()
    for (let i = 0; i < HMAC_WORDS; i++) this.expected[i] = mac.readInt32BE(i * 4)
  }

  /** Compares in constant time, so that the duration does not reveal how much of a wrong signature is right. */
  private isExpected(): boolean {
    let difference = 0
    for (let i = 0; i < HMAC_WORDS; i++) difference |= this.signature[i]! ^ this.expected[i]!
    return difference === 0 && this.hasSignature
  }

  private reserve(size: number): void {
    if (size <= this.bytes.length) return
    this.input = new HmacInput(Math.max(size, this.bytes.length * 2))
    this.bytes = this.input.bytes
  }
}

/** Reads a signature into the words of a digest. Returns false unless it is the exact base64 of 20 bytes. */
function decodeSignature(bytes: Buffer, at: number, size: number, words: Int32Array): boolean {
  if (size !== SIGNATURE_DIGITS + 1 || bytes[at + SIGNATURE_DIGITS] !== 0x3d) return false
  let word = 0
  let missing = 32
  let done = 0
  for (let i = 0; i < SIGNATURE_DIGITS; i++) {
    const digit = DIGIT_VALUES[bytes[at + i]!]!
    if (digit < 0) return false
    if (missing > 6) {
      word = (word << 6) | digit
      missing -= 6
    } else {
      const spare = 6 - missing
      words[done++] = (word << missing) | (digit >> spare)
      word = digit & ((1 << spare) - 1)
      missing = 32 - spare
    }
  }
  return word === 0
}

/** Copies the value of field `i` without its escapes. Returns its size; −1 for an invalid escape. */
function copyValue(frame: Frame, i: number, to: Buffer, at: number): number {
  const { buffer, fieldSpans } = frame
  const start = fieldSpans[i * 4 + 2]!
  const size = fieldSpans[i * 4 + 3]! - start
  if (frame.fieldEscaped[i] !== 0) return unescapeJson(buffer, start, start + size, to, at)
  return copier.copy(to, at, buffer, start, start + size) - at
}
