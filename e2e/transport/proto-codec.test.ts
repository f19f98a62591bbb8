// Compares the proxy's codec with protobufjs on random messages, made from the SDK's .proto files and not from our
// tables.
import { deepEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { seeds } from '@apogee/base/testing'
import { decodeMessage, encodeMessage } from '@apogee/proxy/testing'
import { type Definition, definitions, type ProtoField, tables } from './sdk-definitions.ts'

const SEEDS = seeds({ quick: 200 })
const CHARACTERS = ['a', 'Z', '0', ' ', '_', '\0', '\x7f', 'ä', 'ß', '中', '\ufffd', '😀']
/** Fields with the number 127, which no message has: a number, bytes, fixed numbers, and a group within a group. */
const UNKNOWN_FIELDS = [
  'f807ff01',
  'fa0702aabb',
  'f9070102030405060708',
  'fd0701020304',
  'fb0708011314fc07',
]

type Values = Record<string, unknown>

/** Returns a whole number of up to `bits` bits with a sign. Numbers of each length are equally likely. */
function integer(random: Prng, bits: number): number {
  const size = 2 ** random.below(bits + 1)
  const value = random.chance(0.3)
    ? size - 1
    : (random.below(2 ** 21) * 2 ** 32 + random.next()) % size
  return random.chance(0.3) ? 0 - value : value
}

function text(random: Prng): string {
  const length = random.below(random.chance(0.005) ? 20_000 : random.chance(0.3) ? 140 : 6)
  const kinds = random.chance(0.5) ? 5 : CHARACTERS.length
  return Array.from({ length }, () => CHARACTERS[random.below(kinds)]).join('')
}

/** The times are multiples of 1/8 ms, which a number of milliseconds holds exactly. */
function time(random: Prng, isTimestamp: boolean): Values {
  const seconds = integer(random, 35)
  const nanos = random.below(8000) * 125_000
  return { seconds, nanos: seconds < 0 && !isTimestamp ? 0 - nanos : nanos }
}

function randomValue(random: Prng, { resolvedType, type }: ProtoField): unknown {
  if (type.startsWith('google.protobuf.')) return time(random, type.endsWith('Timestamp'))
  if (resolvedType?.fieldsArray !== undefined) return randomMessage(random, resolvedType)
  if (type === 'string') return text(random)
  if (type === 'bytes') return Buffer.from(text(random), 'utf16le')
  if (type === 'bool') return random.chance(0.5)
  if (type === 'float') return Math.fround(integer(random, 30) / 7)
  return integer(random, type === 'int64' ? 53 : 31)
}

/** Returns a message in the form that protobufjs encodes. */
function randomMessage(random: Prng, definition: Definition): Values {
  const values: Values = {}
  for (const field of definition.fieldsArray!) {
    const rivals = field.partOf?.oneof ?? []
    if (rivals.some((name) => name in values) || random.chance(rivals.length > 1 ? 0.7 : 0.25))
      continue
    const several = (): unknown[] =>
      Array.from({ length: random.below(4) }, () => randomValue(random, field))
    if (field.keyType !== undefined) {
      values[field.name] = Object.fromEntries(several().map((value) => [text(random), value]))
    } else values[field.name] = field.repeated ? several() : randomValue(random, field)
  }
  return values
}

/** Converts a message that protobufjs has decoded to the form of the proxy: see packages/proxy/src/proto/mod.ts. */
function converted(definition: Definition, message: Values): Values {
  const values = { ...(tables.find(({ name }) => name === definition.name)!.empty as Values) }
  for (const field of definition.fieldsArray!) {
    if (!Object.hasOwn(message, field.name)) continue
    const value = message[field.name]
    if (field.keyType !== undefined) values[field.name] = new Map(Object.entries(value as Values))
    else if (field.repeated)
      values[field.name] = (value as unknown[]).map((one) => convertedValue(field, one))
    else values[field.name] = convertedValue(field, value)
  }
  return values
}

function convertedValue({ resolvedType, type }: ProtoField, value: unknown): unknown {
  if (type.startsWith('google.protobuf.')) {
    const { nanos, seconds } = value as { nanos: number; seconds: unknown }
    ok(Math.abs(nanos) < 1e9)
    ok(
      type.endsWith('Timestamp') ? nanos >= 0 : nanos * Number(seconds) >= 0,
      `the sign of ${type}`,
    )
    return Number(seconds) * 1000 + nanos / 1e6
  }
  if (resolvedType?.fieldsArray !== undefined) return converted(resolvedType, value as Values)
  return type === 'int64' ? Number(value) : value
}

for (const table of tables) {
  test(`${table.name} is read and written as protobufjs does it`, () => {
    const definition = definitions.get(table.name)!
    const read = (bytes: Buffer): Values =>
      converted(definition, definition.decode(bytes) as Values)
    for (const seed of SEEDS) {
      const random = new Prng(seed)
      const unknown = (): Buffer => Buffer.from(UNKNOWN_FIELDS[random.below(10)] ?? '', 'hex')
      const known = definition.encode(randomMessage(random, definition)).finish()
      const bytes = Buffer.concat([unknown(), known, unknown()])
      const expected = read(bytes)
      try {
        deepEqual(decodeMessage(table, bytes), expected)
        deepEqual(read(Buffer.concat(encodeMessage(table, expected))), expected)
      } catch (cause) {
        throw new Error(`APOGEE_SEED=${seed}`, { cause })
      }
    }
  })
}
