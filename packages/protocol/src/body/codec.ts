import { type Decoded, Malformed, type Steps } from '@apogee/base'
import { saturatedLong } from '../text/ascii.ts'
import { FieldNames } from './field-names.ts'
import { type JsonLimits, type JsonReader, parseFastjson } from './json-reader.ts'
import { JsonMap, type JsonValue } from './json-value.ts'
import {
  JsonItems,
  JsonMembers,
  type JsonOutput,
  JsonPairs,
  type JsonSpelling,
  writeFastjson,
} from './json-writer.ts'

/**
 * Reads and writes one kind of JSON body. Each body is declared once, from the small codecs below. A missing member gets
 * the value with which the Java class initialises the field.
 */
export interface BodyCodec<T> {
  /** Reads a value. `path` is its place in the body, for error messages. */
  decode(value: JsonValue | undefined, path: string): Decoded<T>
  /** Maps and lists in the result still refer to `value`, and are encoded when they are written. */
  encode(value: T): JsonOutput
  /** Reads a large list or object entry by entry, with the result of `decode`. Without it, the JSON tree is built first. */
  readLarge?(reader: JsonReader, path: string): Steps<Decoded<T>>
}

/** Reads the next value of `reader` in steps. */
export function* readValue<T>(
  codec: BodyCodec<T>,
  reader: JsonReader,
  path: string,
): Steps<Decoded<T>> {
  const value = reader.small()
  return value === undefined ? yield* readLarge(codec, reader, path) : codec.decode(value, path)
}

function readLarge<T>(codec: BodyCodec<T>, reader: JsonReader, path: string): Steps<Decoded<T>> {
  return codec.readLarge?.(reader, path) ?? readTree(codec, reader, path)
}

function* readTree<T>(codec: BodyCodec<T>, reader: JsonReader, path: string): Steps<Decoded<T>> {
  return codec.decode(yield* reader.tree(), path)
}

/** Consumes a value of the wrong type, because a syntax error after it takes precedence. */
function* skipWrong(reader: JsonReader, path: string, wanted: string): Steps<Malformed> {
  yield* reader.tree()
  return wrong(path, wanted)
}

/**
 * Reads a body. Errors: BODY_EMPTY, BODY_INVALID (a member of the wrong type), and those of `parseFastjson`.
 *
 * Releases up to 0.8.0 ignored other spellings of field names, so an invalid body is read again without any of them.
 * Dropping only the invalid field could, for example, create an access rule without its restriction.
 */
export function decodeBody<T>(
  codec: BodyCodec<T>,
  bytes: Uint8Array,
  limits?: JsonLimits,
): Decoded<T> {
  if (bytes.length === 0) return new Malformed('BODY_EMPTY', 'a body is required')
  const value = decodeOnce(codec, bytes, limits)
  if (!isInvalidBody(value)) return value
  const exact = decodeOnce(codec, bytes, { ...limits, hasExactKeys: true })
  return exact instanceof Malformed ? value : exact
}

export function isInvalidBody(value: unknown): boolean {
  return value instanceof Malformed && value.code === 'BODY_INVALID'
}

function decodeOnce<T>(codec: BodyCodec<T>, bytes: Uint8Array, limits?: JsonLimits): Decoded<T> {
  const value = parseFastjson(bytes, limits)
  return value instanceof Malformed ? value : codec.decode(value, '$')
}

/** Writes a body. The default spelling is that of fastjson, which every Java peer can read. */
export function encodeBody<T>(
  codec: BodyCodec<T>,
  value: T,
  spelling: JsonSpelling = 'fastjson',
): Buffer {
  return writeFastjson(codec.encode(value), spelling)
}

function wrong(path: string, wanted: string): Malformed {
  return new Malformed('BODY_INVALID', `${path.slice(0, 120)} must be ${wanted}`)
}

function absent(value: JsonValue | undefined): value is null | undefined {
  return value === undefined || value === null
}

/** Like fastjson, every codec but `text` reads an empty string as a missing value. */
function blank(value: JsonValue | undefined): value is null | undefined | '' {
  return absent(value) || value === ''
}

/** A string. Numbers and booleans are accepted as their text, as fastjson does. */
export function text(missing = ''): BodyCodec<string> {
  return {
    decode: (value, path) => {
      if (absent(value)) return missing
      return typeof value === 'object' ? wrong(path, 'text') : String(value)
    },
    encode: (value) => value,
  }
}

function number(
  missing: number,
  wanted: string,
  fits: (value: number) => boolean,
): BodyCodec<number> {
  return {
    decode: (value, path) => {
      if (blank(value)) return missing
      const spelled = typeof value === 'string' && /^-?[0-9.eE+-]{1,24}$/.test(value)
      const read = spelled ? Number(value) : value
      return typeof read === 'number' && fits(read) ? read : wrong(path, wanted)
    },
    encode: (value) => value,
  }
}

export function int(missing = 0): BodyCodec<number> {
  return number(missing, 'an int', (value) => value === (value | 0))
}

/**
 * An int64. Values that a double cannot hold exactly become ±(2^53−1). They do occur: Go clients send nanoseconds as
 * subVersion.
 */
export function long(missing = 0): BodyCodec<number> {
  const plain = number(missing, 'a long', isWhole)
  return {
    decode: (value, path) => {
      const read = plain.decode(value, path)
      return typeof read === 'number' ? (saturatedLong(read) ?? wrong(path, 'a long')) : read
    },
    encode: (value) => value,
  }
}

function isWhole(value: number): boolean {
  return Number.isInteger(value) && saturatedLong(value) !== undefined
}

export function double(missing = 0): BodyCodec<number> {
  return number(missing, 'a number', Number.isFinite)
}

export function bool(missing = false): BodyCodec<boolean> {
  return {
    decode: (value, path) => {
      if (blank(value)) return missing
      if (typeof value === 'boolean') return value
      const word = typeof value === 'object' ? '' : String(value).toLowerCase()
      if (word === 'true' || word === '1') return true
      return word === 'false' || word === '0' ? false : wrong(path, 'a boolean')
    },
    encode: (value) => value,
  }
}

/** A name from a Java enum, in any case. `names` must be in the enum's order, because C++ clients send the ordinal. */
export function name<T extends string>(names: readonly T[], missing: T): BodyCodec<T> {
  const spellings = new Map<string, T>()
  for (const [ordinal, one] of names.entries())
    spellings.set(one.toUpperCase(), one).set(String(ordinal), one)
  return {
    decode: (value, path) => {
      if (blank(value)) return missing
      const found =
        typeof value === 'object' ? undefined : spellings.get(String(value).toUpperCase())
      return found ?? wrong(path, `one of ${names.join(', ')}`)
    },
    encode: (value) => value,
  }
}

/** A member that can be null or missing. */
export function nullable<T>(codec: BodyCodec<T>): BodyCodec<T | null> {
  return {
    decode: (value, path) => (absent(value) ? null : codec.decode(value, path)),
    encode: (value) => (value === null ? null : codec.encode(value)),
    readLarge: (reader, path) => readLarge(codec, reader, path),
  }
}

/** A member that only Apogee's programs know. It is left out when it is missing, in both directions. */
export function optional<T>(codec: BodyCodec<T>): BodyCodec<T | undefined> {
  return {
    decode: (value, path) => (absent(value) ? undefined : codec.decode(value, path)),
    encode: (value) => (value === undefined ? null : codec.encode(value)),
    readLarge: (reader, path) => readLarge(codec, reader, path),
  }
}

/** A Java list or set. Empty when missing. */
export function list<T>(codec: BodyCodec<T>): BodyCodec<T[]> {
  return {
    decode: (value, path) => {
      if (blank(value)) return []
      if (!Array.isArray(value)) return wrong(path, 'a list')
      const items: T[] = []
      for (const item of value) {
        const read = codec.decode(item, `${path}[]`)
        if (read instanceof Malformed) return read
        items.push(read)
      }
      return items
    },
    encode: (value) => new JsonItems(value, codec),
    *readLarge(reader, path) {
      if (!reader.isAtList) return yield* skipWrong(reader, path, 'a list')
      const items: T[] = []
      let problem: Malformed | undefined
      yield* reader.items(function* () {
        const read = yield* readValue(codec, reader, `${path}[]`)
        if (read instanceof Malformed) problem ??= read
        else items.push(read)
      })
      return problem ?? items
    },
  }
}

/** A Java map with string keys. Empty when missing. Entries whose value is null are left out. */
export function mapOf<T>(codec: BodyCodec<T>): BodyCodec<Map<string, T>> {
  return keyedMap(codec, (key) => key)
}

/** A Java map with integer keys, which fastjson writes without quotes. Empty when missing. */
export function intMapOf<T>(codec: BodyCodec<T>): BodyCodec<Map<number, T>> {
  return keyedMap(codec, (key, path) => {
    const value = Number(key)
    return /^-?[0-9]{1,16}$/.test(key) && Number.isSafeInteger(value)
      ? value
      : wrong(path, 'keyed by integers')
  })
}

function keyedMap<K extends string | number, T>(
  codec: BodyCodec<T>,
  keyOf: (key: string, path: string) => Decoded<K>,
): BodyCodec<Map<K, T>> {
  return {
    decode: (value, path) => {
      const map = new Map<K, T>()
      if (blank(value)) return map
      if (!(value instanceof JsonMap)) return wrong(path, 'an object')
      for (const [text, member] of value.fields) {
        if (member === null) continue
        const key = keyOf(text, path)
        if (key instanceof Malformed) return key
        const read = codec.decode(member, `${path}.${text}`)
        if (read instanceof Malformed) return read
        map.set(key, read)
      }
      return map
    },
    encode: (value) => new JsonMembers(value, codec),
    *readLarge(reader, path) {
      if (reader.isAtList) return yield* skipWrong(reader, path, 'an object')
      const map = new Map<K, T>()
      for (const [text, read] of yield* readFields(codec, reader, path)) {
        yield
        if (read === NULL_MEMBER) continue
        const key = keyOf(text, path)
        if (key instanceof Malformed) return key
        if (read instanceof Malformed) return read
        map.set(key, read)
      }
      return map
    },
  }
}

const NULL_MEMBER: unique symbol = Symbol('null')

/** Decodes the fields of a large object. Errors are kept as values, because a repeated key replaces its first value. */
function* readFields<T>(
  codec: BodyCodec<T>,
  reader: JsonReader,
  path: string,
): Steps<Map<string, Decoded<T> | typeof NULL_MEMBER>> {
  const fields = new Map<string, Decoded<T> | typeof NULL_MEMBER>()
  yield* reader.members(function* (key) {
    if (typeof key !== 'string') {
      yield* reader.tree()
      return
    }
    const value = reader.small()
    if (value === null) fields.set(key, NULL_MEMBER)
    else if (value === undefined) fields.set(key, yield* readLarge(codec, reader, `${path}.${key}`))
    else fields.set(key, codec.decode(value, `${path}.${key}`))
  })
  return fields
}

/** An entry of a map whose keys are objects. */
export interface BodyEntry<K, V> {
  readonly key: K
  readonly value: V
}

/**
 * A Java map whose keys are objects. fastjson writes such a key as an object, standard JSON as a string with the JSON
 * text of that object.
 */
export function entriesOf<K, V>(
  keyCodec: BodyCodec<K>,
  codec: BodyCodec<V>,
): BodyCodec<BodyEntry<K, V>[]> {
  const add = (
    into: BodyEntry<K, V>[],
    key: Decoded<JsonValue>,
    value: JsonValue,
    path: string,
  ): Malformed | null => {
    if (key instanceof Malformed) return key
    const readKey = keyCodec.decode(key, `${path} key`)
    if (readKey instanceof Malformed) return readKey
    const read = codec.decode(value, `${path} value`)
    if (read instanceof Malformed) return read
    into.push({ key: readKey, value: read })
    return null
  }
  return {
    decode: (value, path) => {
      const entries: BodyEntry<K, V>[] = []
      if (blank(value)) return entries
      if (!(value instanceof JsonMap)) return wrong(path, 'an object')
      for (const [text, member] of value.fields) {
        const key = parseFastjson(Buffer.from(text), { hasExactKeys: value.hasExactKeys })
        const problem = add(entries, key, member, path)
        if (problem !== null) return problem
      }
      for (const pair of value.pairs) {
        const problem = add(entries, pair.key, pair.value, path)
        if (problem !== null) return problem
      }
      return entries
    },
    encode: (value) => new JsonPairs(encodePairs(keyCodec, codec, value)),
    readLarge: (reader, path) => readPairs(keyCodec, codec, reader, path),
  }
}

function* encodePairs<K, V>(
  keyCodec: BodyCodec<K>,
  codec: BodyCodec<V>,
  entries: Iterable<BodyEntry<K, V>>,
): Generator<BodyEntry<JsonOutput, JsonOutput>> {
  for (const { key, value } of entries) {
    yield { key: keyCodec.encode(key), value: codec.encode(value) }
  }
}

function* readPairs<K, V>(
  keyCodec: BodyCodec<K>,
  codec: BodyCodec<V>,
  reader: JsonReader,
  path: string,
): Steps<Decoded<BodyEntry<K, V>[]>> {
  if (reader.isAtList) return yield* skipWrong(reader, path, 'an object')
  // As in `decode`, the entries with quoted keys come first.
  const quoted = new Map<string, Decoded<BodyEntry<K, V>>>()
  const bare: Decoded<BodyEntry<K, V>>[] = []
  yield* reader.members(function* (key, { hasExactKeys }) {
    const json = typeof key === 'string' ? parseFastjson(Buffer.from(key), { hasExactKeys }) : key
    const readKey = json instanceof Malformed ? json : keyCodec.decode(json, `${path} key`)
    const entry = entryOf(readKey, yield* readValue(codec, reader, `${path} value`))
    if (typeof key === 'string') quoted.set(key, entry)
    else bare.push(entry)
  })
  const entries: BodyEntry<K, V>[] = []
  for (const part of [quoted.values(), bare]) {
    for (const entry of part) {
      if (entry instanceof Malformed) return entry
      entries.push(entry)
      yield
    }
  }
  return entries
}

function entryOf<K, V>(key: Decoded<K>, value: Decoded<V>): Decoded<BodyEntry<K, V>> {
  if (key instanceof Malformed) return key
  return value instanceof Malformed ? value : { key, value }
}

/** An object with the given members. As in fastjson, they are written in the order of their names. */
export function record<T extends object>(
  members: {
    [K in keyof T]-?: BodyCodec<T[K]>
  },
): BodyCodec<T> {
  const codecs = Object.entries(members) as [string, BodyCodec<unknown>][]
  const names = new FieldNames(Object.keys(members))
  const sorted = codecs.toSorted(([a], [b]) => (a < b ? -1 : 1))
  return {
    decode: (value, path) => {
      if (!(value instanceof JsonMap)) {
        if (!blank(value)) return wrong(path, 'an object')
      }
      const fields = blank(value)
        ? undefined
        : value.hasExactKeys
          ? value.fields
          : names.resolve(value.fields)
      const result: Record<string, unknown> = {}
      for (const [member, codec] of codecs) {
        const read = codec.decode(fields?.get(member), `${path}.${member}`)
        if (read instanceof Malformed) return read
        if (read !== undefined) result[member] = read
      }
      return result as T
    },
    encode: (value) => {
      const map = new Map<string, JsonOutput>()
      const source = value as Record<string, unknown>
      for (const [member, codec] of sorted) map.set(member, codec.encode(source[member]))
      return map
    },
    readLarge: (reader, path) =>
      readRecord(new Map(codecs), names, reader, path) as Steps<Decoded<T>>,
  }
}

function* readRecord(
  codecs: ReadonlyMap<string, BodyCodec<unknown>>,
  names: FieldNames,
  reader: JsonReader,
  path: string,
): Steps<Decoded<object>> {
  if (reader.isAtList) return yield* skipWrong(reader, path, 'an object')
  const byKey = new Map<string, unknown>()
  yield* reader.members(function* (key) {
    const member = typeof key === 'string' ? names.nameOf(key) : undefined
    if (typeof key !== 'string' || member === undefined) yield* reader.tree()
    else byKey.set(key, yield* readValue(codecs.get(member)!, reader, `${path}.${member}`))
  })
  const found = reader.hasExactKeys ? byKey : names.resolve(byKey)
  const result: Record<string, unknown> = {}
  for (const [member, codec] of codecs) {
    const read = found.has(member)
      ? found.get(member)
      : codec.decode(undefined, `${path}.${member}`)
    if (read instanceof Malformed) return read
    if (read !== undefined) result[member] = read
  }
  return result
}

/** Any JSON value, unchanged. For bodies that are only passed on. */
export function anyJson(): BodyCodec<JsonValue> {
  return { decode: (value) => value ?? null, encode: (value) => value }
}
