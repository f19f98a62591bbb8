// Converts Protobuf to JSON values. Fields that the message type does not describe are keyed by their number.
import { isUtf8 } from 'node:buffer'
import { ApogeeError } from '@apogee/base'
import { type DescField, type DescMessage, ScalarType } from '@bufbuild/protobuf'
import { BinaryReader, WireType } from '@bufbuild/protobuf/wire'
import { exactNumber, isJsonObject } from './exact-json.ts'
import { checkLimits } from './limits.ts'

type Values = Record<string, unknown>
type Scalar = readonly [WireType, (reader: BinaryReader) => unknown]

const { Bit32, Bit64, EndGroup, LengthDelimited, StartGroup, Varint } = WireType

const SCALARS: Readonly<Record<ScalarType, Scalar>> = {
  [ScalarType.BOOL]: [Varint, (reader) => reader.bool()],
  [ScalarType.INT32]: [Varint, (reader) => reader.int32()],
  [ScalarType.UINT32]: [Varint, (reader) => reader.uint32()],
  [ScalarType.SINT32]: [Varint, (reader) => reader.sint32()],
  [ScalarType.INT64]: [Varint, (reader) => exactNumber(reader.int64())],
  [ScalarType.UINT64]: [Varint, (reader) => exactNumber(reader.uint64())],
  [ScalarType.SINT64]: [Varint, (reader) => exactNumber(reader.sint64())],
  [ScalarType.FIXED32]: [Bit32, (reader) => reader.fixed32()],
  [ScalarType.SFIXED32]: [Bit32, (reader) => reader.sfixed32()],
  [ScalarType.FLOAT]: [Bit32, (reader) => jsonFloat(shortestFloat(reader.float()))],
  [ScalarType.FIXED64]: [Bit64, (reader) => exactNumber(reader.fixed64())],
  [ScalarType.SFIXED64]: [Bit64, (reader) => exactNumber(reader.sfixed64())],
  [ScalarType.DOUBLE]: [Bit64, (reader) => jsonFloat(reader.double())],
  [ScalarType.STRING]: [LengthDelimited, (reader) => reader.string()],
  [ScalarType.BYTES]: [LengthDelimited, (reader) => bufferOf(reader.bytes()).toString('base64')],
}

/** Names are repeated for every value, so long ones would multiply the size of the output. */
const NAME_LENGTH_MAX = 128

/** The part of a field's descriptor that decoding needs. */
interface Field {
  readonly name: string
  readonly kind: DescField['fieldKind']
  readonly oneof?: string | undefined
  readonly scalar?: ScalarType | undefined
  readonly enum?: DescField['enum']
  /** Present for a nested message or a map entry. */
  readonly schema?: (() => Schema) | undefined
}
type Schema = ReadonlyMap<number, Field>

const NO_SCHEMA: Schema = new Map()
const schemas = new WeakMap<DescMessage, Schema>()

/** Returns undefined if the bytes are not a valid message. Throws like `checkLimits`. */
export function decodeProtobuf(bytes: Uint8Array, type: DescMessage | null): unknown {
  return new Decoder().tryMessage(bytes, type === null ? NO_SCHEMA : schemaOf(type), 1)
}

/** Short strings are often valid messages too. A leading line feed is more likely the tag of field 1. */
export function looksLikeText(bytes: Uint8Array): boolean {
  const isControl = (byte: number): boolean => byte < 32 && byte !== 9 && byte !== 10 && byte !== 13
  return bytes[0] !== 10 && isUtf8(bytes) && !bytes.some(isControl)
}

function schemaOf(type: DescMessage): Schema {
  if (!schemas.has(type))
    schemas.set(type, new Map(type.fields.map((field) => [field.number, fieldOf(field)])))
  return schemas.get(type)!
}

function fieldOf(field: DescField): Field {
  const { message, scalar } = field
  const name = field.name.slice(0, NAME_LENGTH_MAX)
  const value = { scalar, enum: field.enum, schema: message && (() => schemaOf(message)) }
  if (field.fieldKind !== 'map')
    return { ...value, name, kind: field.fieldKind, oneof: field.oneof?.name }
  const entry = new Map<number, Field>([
    [1, { name: 'key', kind: 'scalar', scalar: field.mapKey }],
    [2, { ...value, name: 'value', kind: 'scalar' }],
  ])
  return { name, kind: 'map', schema: () => entry }
}

class Decoder {
  /** Includes the values of failed attempts to read a string as a message. */
  private count = 0

  tryMessage(bytes: Uint8Array, schema: Schema, depth: number): Values | undefined {
    try {
      return this.message(new BinaryReader(bytes), schema, depth)
    } catch (error) {
      if (error instanceof ApogeeError) throw error
      return undefined
    }
  }

  /** Reads to the end of the reader, or of the group with that field number. A repeated message is merged into `values`. */
  private message(
    reader: BinaryReader,
    schema: Schema,
    depth: number,
    group = 0,
    values = newValues(),
  ): Values {
    const chosen = new Map<string, string>()
    while (group !== 0 || reader.pos < reader.len) {
      checkLimits(depth, ++this.count)
      const [number, wireType] = reader.tag()
      if (wireType === EndGroup) {
        if (number === group) break
        throw new Error('unmatched end of a group')
      }
      const field = schema.get(number)
      if (field === undefined || !accepts(field, wireType)) {
        const value = this.unknown(reader, number, wireType, depth)
        if (number in values) append(values, String(number), value)
        else values[number] = value
        continue
      }
      const { name, oneof } = field
      if (oneof !== undefined) {
        if ((chosen.get(oneof) ?? name) !== name) delete values[chosen.get(oneof)!]
        chosen.set(oneof, name)
      }
      if (field.schema === undefined) this.scalars(reader, field, wireType, values)
      else this.nested(reader, field, depth + 1, wireType === StartGroup ? number : 0, values)
    }
    return values
  }

  private nested(
    reader: BinaryReader,
    field: Field,
    depth: number,
    group: number,
    values: Values,
  ): void {
    const inner = group === 0 ? new BinaryReader(reader.bytes()) : reader
    const previous = values[field.name]
    const into = field.kind === 'message' && isJsonObject(previous) ? previous : undefined
    store(values, field, this.message(inner, field.schema!(), depth, group, into))
  }

  private scalars(reader: BinaryReader, field: Field, wireType: WireType, values: Values): void {
    if (wireType === scalarOf(field)[0]) return store(values, field, readScalar(reader, field))
    for (const packed = new BinaryReader(reader.bytes()); packed.pos < packed.len; ) {
      checkLimits(0, ++this.count)
      store(values, field, readScalar(packed, field))
    }
  }

  /** Fixed-width values are shown in hex, because they can be integers or floating-point numbers. */
  private unknown(
    reader: BinaryReader,
    number: number,
    wireType: WireType,
    depth: number,
  ): unknown {
    if (wireType === Varint) return exactNumber(reader.uint64())
    if (wireType === Bit32) return `0x${reader.fixed32().toString(16).padStart(8, '0')}`
    if (wireType === Bit64) return `0x${BigInt(reader.fixed64()).toString(16).padStart(16, '0')}`
    if (wireType === StartGroup) return this.message(reader, NO_SCHEMA, depth + 1, number)
    const bytes = bufferOf(reader.bytes())
    const message = looksLikeText(bytes) ? undefined : this.tryMessage(bytes, NO_SCHEMA, depth + 1)
    return message ?? bytes.toString(isUtf8(bytes) ? 'utf8' : 'base64')
  }
}

function scalarOf({ scalar = ScalarType.INT32 }: Field): Scalar {
  return SCALARS[scalar]
}

function accepts(field: Field, wireType: WireType): boolean {
  if (field.schema !== undefined) return wireType === LengthDelimited || wireType === StartGroup
  return wireType === scalarOf(field)[0] || (field.kind === 'list' && wireType === LengthDelimited)
}

function readScalar(reader: BinaryReader, field: Field): unknown {
  const value = scalarOf(field)[1](reader)
  return field.enum?.value[value as number]?.name.slice(0, NAME_LENGTH_MAX) ?? value
}

function store(values: Values, field: Field, value: unknown): void {
  const { kind, name } = field
  if (kind === 'list') append(values, name, value)
  else if (kind !== 'map') values[name] = value
  else {
    const entry = value as Values
    for (const part of field.schema!().values()) entry[part.name] ??= defaultOf(part)
    const { key } = entry
    values[name] ??= newValues()
    ;(values[name] as Values)[typeof key === 'string' ? key : JSON.stringify(key)] = entry['value']
  }
}

/** Zero bytes encode the default of every scalar type. */
function defaultOf(field: Field): unknown {
  return field.schema ? newValues() : readScalar(new BinaryReader(new Uint8Array(8)), field)
}

function append(values: Values, name: string, value: unknown): void {
  const previous = values[name]
  if (Array.isArray(previous)) previous.push(value)
  else values[name] = previous === undefined ? [value] : [previous, value]
}

/** Has no prototype, because a map key can be `__proto__`. */
function newValues(): Values {
  return Object.create(null) as Values
}

function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}

/** JSON has no literals for NaN and the infinities. */
function jsonFloat(value: number): number | string {
  return Number.isFinite(value) ? value : String(value)
}

/** Returns 0.1 instead of 0.10000000149011612. */
function shortestFloat(value: number): number {
  const candidates = [6, 7, 8, 9].map((digits) => Number(value.toPrecision(digits)))
  return candidates.find((one) => Math.fround(one) === value) ?? value
}
