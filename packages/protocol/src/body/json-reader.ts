import { type Decoded, InternedText, Malformed, type Steps } from '@apogee/base'
import { unescapeJson } from '../text/json-text.ts'
import { JsonMap, type JsonValue } from './json-value.ts'

export interface JsonLimits {
  /** Deepest nesting of objects and arrays. Default 64. */
  readonly depthMax?: number
  /**
   * Most values and keys in the whole text, because a value of a few bytes can take hundreds in memory. Default 50,000.
   * Reading that many takes some 20 ms, in which the process can do nothing else.
   */
  readonly valuesMax?: number
  /** Whether a key that stands twice in an object is the error JSON_DUPLICATE_KEY. By default its last value counts. */
  readonly refusesDuplicates?: boolean
  /** Whether codecs treat other spellings of a field name as unknown keys. By default they accept them. */
  readonly hasExactKeys?: boolean
}

const VALUES_MAX = 50_000
/** `small` reads a list or object only if it has at most this many values and keys. */
const SMALL_VALUES_MAX = 256
const VALUES_PER_STEP = 12
const QUOTE = 0x22
const APOSTROPHE = 0x27
const BACKSLASH = 0x5c
const COMMA = 0x2c
const COLON = 0x3a
const OPEN = 0x7b
const CLOSE = 0x7d
const OPEN_LIST = 0x5b
const CLOSE_LIST = 0x5d

/** The rows of a table repeat their keys, literals and most numbers. Other text, which may be secret, is not kept. */
const WORDS = new InternedText(1024)

/**
 * Reads JSON, and the extensions of fastjson 1.x: unquoted keys (`{0:"a"}`, `{name:"b"}`), objects as keys
 * (`{{"brokerName":"b","queueId":1,"topic":"t"}:{…}}`) and single quotes. Accepts any input. Errors: JSON_INVALID,
 * JSON_TOO_DEEP, JSON_TOO_LARGE.
 */
export function parseFastjson(bytes: Uint8Array, limits: JsonLimits = {}): Decoded<JsonValue> {
  const reader = new JsonReader(bytes, limits)
  const value = reader.value()
  return reader.finish() ?? value
}

/** After a problem, the methods return arbitrary values, and `finish` returns the problem. */
export class JsonReader {
  readonly hasExactKeys: boolean
  private readonly bytes: Buffer
  private readonly depthMax: number
  private readonly refusesDuplicates: boolean
  private valuesLeft: number
  private at = 0
  private depth = 0
  private problem: Malformed | null = null

  constructor(bytes: Uint8Array, limits: JsonLimits) {
    this.bytes = Buffer.isBuffer(bytes)
      ? bytes
      : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    this.depthMax = limits.depthMax ?? 64
    this.valuesLeft = limits.valuesMax ?? VALUES_MAX
    this.refusesDuplicates = limits.refusesDuplicates === true
    this.hasExactKeys = limits.hasExactKeys === true
    if (bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf) this.at = 3
  }

  /** Whether the next value is a list. */
  get isAtList(): boolean {
    return this.space() === OPEN_LIST
  }

  /** Checks that nothing follows, and returns the first problem of the text. */
  finish(): Malformed | null {
    if (this.problem === null && this.space() !== -1) this.fail('JSON_INVALID')
    return this.problem
  }

  /** Reads the next value. If it is a large list or object, consumes nothing and returns undefined. */
  small(): JsonValue | undefined {
    if (this.problem !== null) return null
    const { at, depth, valuesLeft } = this
    if (valuesLeft <= SMALL_VALUES_MAX) return this.value()
    this.valuesLeft = SMALL_VALUES_MAX
    const value = this.value()
    if (this.valuesLeft >= 0) {
      this.valuesLeft += valuesLeft - SMALL_VALUES_MAX
      return value
    }
    this.at = at
    this.depth = depth
    this.valuesLeft = valuesLeft
    this.problem = null
    return undefined
  }

  /** Reads the next value, whatever its size. */
  *tree(): Steps<JsonValue> {
    const value = this.small()
    if (value !== undefined) return value
    if (this.isAtList) {
      const list: JsonValue[] = []
      for (let more = this.begin(); more; more = this.hasMore(CLOSE_LIST)) {
        list.push(yield* this.tree())
        yield
      }
      return list
    }
    const map = new JsonMap(this.hasExactKeys)
    yield* this.members(function* (key, reader) {
      const member = yield* reader.tree()
      if (key instanceof JsonMap) map.addPair(key, member)
      else map.fields.set(key, member)
    })
    return map
  }

  /** Reads a list that `small` has refused. `readItem` must consume one value. */
  *items(readItem: () => Steps): Steps {
    for (let more = this.begin(); more; more = this.hasMore(CLOSE_LIST)) {
      const { valuesLeft } = this
      yield* readItem()
      for (let steps = this.stepsSince(valuesLeft); steps > 0; steps--) yield
    }
  }

  /** Reads an object that `small` has refused. `readMember` must consume one value. */
  *members(readMember: (key: string | JsonMap, reader: JsonReader) => Steps): Steps {
    const keys = new Set<string>()
    for (let more = this.begin(); more; more = this.hasMore(CLOSE)) {
      const key = this.space() === OPEN ? ((yield* this.tree()) as JsonMap) : this.newKey(keys)
      if (!this.colon()) return
      if (this.refusesDuplicates && typeof key === 'string') keys.add(key)
      const { valuesLeft } = this
      yield* readMember(key, this)
      for (let steps = this.stepsSince(valuesLeft); steps > 0; steps--) yield
    }
  }

  /** An entry with many values counts as several steps, because slices also end by their number of steps. */
  private stepsSince(valuesLeft: number): number {
    return Math.ceil(Math.min(valuesLeft - this.valuesLeft, SMALL_VALUES_MAX) / VALUES_PER_STEP)
  }

  private begin(): boolean {
    this.valuesLeft--
    return this.enter()
  }

  /** Consumes the comma or the closing bracket after an entry. */
  private hasMore(close: number): boolean {
    if (this.problem !== null) return false
    const byte = this.space()
    if (byte === close) return this.leave(false)
    if (byte === COMMA) this.at++
    else this.fail('JSON_INVALID')
    return byte === COMMA
  }

  /** Records the first problem. All callers then return early. */
  private fail(code: string): null {
    this.problem ??= new Malformed(code, `at byte ${this.at} of ${this.bytes.length}`)
    return null
  }

  /** Skips white space and returns the next byte without consuming it; −1 at the end. */
  private space(): number {
    const bytes = this.bytes
    while (this.at < bytes.length) {
      const byte = bytes[this.at]!
      if (byte > 0x20) return byte
      if (byte !== 0x20 && byte !== 0x0a && byte !== 0x0d && byte !== 0x09) return byte
      this.at++
    }
    return -1
  }

  value(): JsonValue {
    if (--this.valuesLeft < 0) return this.fail('JSON_TOO_LARGE')
    const byte = this.space()
    if (byte === OPEN) return this.map()
    if (byte === OPEN_LIST) return this.list()
    if (byte === QUOTE || byte === APOSTROPHE) return this.string(byte)
    return this.bare()
  }

  private map(): JsonMap | null {
    if (!this.enter()) return null
    const map = new JsonMap(this.hasExactKeys)
    if (this.space() === CLOSE) return this.leave(map)
    while (this.problem === null) {
      if (this.space() === OPEN) {
        if (--this.valuesLeft < 0) return this.fail('JSON_TOO_LARGE')
        const key = this.map()
        const value = this.member()
        if (key === null || this.problem !== null) return null
        map.addPair(key, value)
      } else {
        const key = this.newKey(map.fields)
        const value = this.member()
        if (this.problem !== null) return null
        map.fields.set(key, value)
      }
      const byte = this.space()
      if (byte === CLOSE) return this.leave(map)
      if (byte !== COMMA) return this.fail('JSON_INVALID')
      this.at++
    }
    return null
  }

  private list(): JsonValue[] | null {
    if (!this.enter()) return null
    const list: JsonValue[] = []
    if (this.space() === CLOSE_LIST) return this.leave(list)
    while (this.problem === null) {
      list.push(this.value())
      const byte = this.space()
      if (byte === CLOSE_LIST) return this.leave(list)
      if (byte !== COMMA) return this.fail('JSON_INVALID')
      this.at++
    }
    return null
  }

  private enter(): boolean {
    this.at++
    if (++this.depth > this.depthMax) this.fail('JSON_TOO_DEEP')
    return this.problem === null
  }

  private leave<T>(value: T): T {
    this.at++
    this.depth--
    return value
  }

  private member(): JsonValue {
    return this.colon() ? this.value() : null
  }

  private colon(): boolean {
    if (this.problem !== null) return false
    if (this.space() === COLON) this.at++
    else this.fail('JSON_INVALID')
    return this.problem === null
  }

  private newKey(keys: { has(key: string): boolean }): string {
    const key = this.key()
    if (this.refusesDuplicates && keys.has(key)) this.fail('JSON_DUPLICATE_KEY')
    return key
  }

  private key(): string {
    if (--this.valuesLeft < 0) return this.fail('JSON_TOO_LARGE') ?? ''
    const byte = this.space()
    if (byte === QUOTE || byte === APOSTROPHE) return this.string(byte, true) ?? ''
    const word = this.word()
    if (word === '') this.fail('JSON_INVALID')
    return word
  }

  private string(quote: number, isKey = false): string | null {
    const bytes = this.bytes
    const start = this.at + 1
    let escaped = false
    let end = start
    while (end < bytes.length && bytes[end] !== quote) {
      if (bytes[end] === BACKSLASH) {
        escaped = true
        end++
      }
      end++
    }
    if (end >= bytes.length) return this.fail('JSON_INVALID')
    this.at = end + 1
    if (!escaped) return isKey ? WORDS.at(bytes, start, end) : bytes.toString('utf8', start, end)
    const text = Buffer.allocUnsafe(end - start)
    const size = unescapeJson(bytes, start, end, text, 0)
    return size < 0 ? this.fail('JSON_INVALID') : text.toString('utf8', 0, size)
  }

  /** Reads a run of letters, digits and `+ - . _ $`: a number, a literal such as `true`, or an unquoted key. */
  private word(): string {
    const bytes = this.bytes
    const start = this.at
    while (this.at < bytes.length) {
      const byte = bytes[this.at]!
      const letter = (byte | 0x20) >= 0x61 && (byte | 0x20) <= 0x7a
      const digit = byte >= 0x30 && byte <= 0x39
      const sign = byte === 0x2b || byte === 0x2d || byte === 0x2e || byte === 0x5f || byte === 0x24
      if (!letter && !digit && !sign) break
      this.at++
    }
    return WORDS.at(bytes, start, this.at)
  }

  private bare(): JsonValue {
    const word = this.word()
    if (word === 'null') return null
    if (word === 'true') return true
    if (word === 'false') return false
    if (/^-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?$/.test(word)) {
      const value = Number(word)
      if (Number.isFinite(value)) return value
    }
    return this.fail('JSON_INVALID')
  }
}
