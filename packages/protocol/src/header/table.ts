import { type Decoded, Malformed } from '@apogee/base'
import { saturatedLong } from '../text/ascii.ts'

// Each header is declared once, as plain data:
//
//   export const PullMessageRequestHeader = {
//     topic: 'string',              required
//     subscription: 'string?',      may be absent: null
//     committed: 'boolean=true',    absent means the value after '=' (Java's field initialiser)
//     producerGroup: ['string', 'a'],   its name on the wire is 'a'
//   } as const
//
// The TypeScript type, the decoder and the encoder are derived from this table. Field names and types are those of the
// Java class with the same name. In a frame every value is a string, in JSON and binary headers alike.
//
// Apache's servers check no field for presence. So a field of a request is required only if they cannot serve the request
// without it, and a primitive Java field defaults to 0. The request sweep (e2e/sweep) verifies that.

/**
 * The extension fields of a frame by their names in the frame. This is a Map, because a field can have any name, even
 * `__proto__`.
 */
export type ExtFields = Map<string, string>

type FieldKind = 'string' | 'int' | 'long' | 'boolean'
type FieldSpec = FieldKind | `${FieldKind}?` | `${FieldKind}=${string}`
export type HeaderTable = Readonly<Record<string, FieldSpec | readonly [FieldSpec, string]>>

interface KindTypes {
  string: string
  int: number
  long: number
  boolean: boolean
}

type ValueOf<S> = S extends keyof KindTypes
  ? KindTypes[S]
  : S extends `${infer K extends FieldKind}?`
    ? KindTypes[K] | null
    : S extends `${infer K extends FieldKind}=${string}`
      ? KindTypes[K]
      : never

type SpecOf<F> = F extends readonly [infer S, string] ? S : F

/** The values of a decoded header. Fields with `?` are `null` when absent. */
export type HeaderOf<T extends HeaderTable> = { -readonly [K in keyof T]: ValueOf<SpecOf<T[K]>> }

type OptionalKeys<T extends HeaderTable> = {
  [K in keyof T]: SpecOf<T[K]> extends FieldKind ? never : K
}[keyof T]

/** The values for an encoder. Fields with `?` or a default can be left out. */
export type HeaderInput<T extends HeaderTable> = Omit<HeaderOf<T>, OptionalKeys<T>> & {
  [K in OptionalKeys<T>]?: HeaderOf<T>[K] | null
}

type Value = string | number | boolean | null

interface FieldPlan {
  readonly name: string
  readonly wireName: string
  readonly kind: FieldKind
  readonly required: boolean
  readonly absent: Value
}

const plans = new WeakMap<HeaderTable, readonly FieldPlan[]>()

function planOf(table: HeaderTable): readonly FieldPlan[] {
  let plan = plans.get(table)
  if (plan === undefined) {
    plan = Object.entries(table).map(([name, field]) =>
      typeof field === 'string'
        ? planField(name, name, field)
        : planField(name, field[1], field[0] as FieldSpec),
    )
    plans.set(table, plan)
  }
  return plan
}

function planField(name: string, wireName: string, spec: FieldSpec): FieldPlan {
  const mark = spec.search(/[?=]/)
  const kind = (mark < 0 ? spec : spec.slice(0, mark)) as FieldKind
  let absent: Value = null
  if (mark >= 0 && spec[mark] === '=') absent = parseValue(kind, spec.slice(mark + 1)) ?? null
  return { name, wireName, kind, required: mark < 0, absent }
}

/** Returns `undefined` when the text is not a value of this kind. */
function parseValue(kind: FieldKind, text: string): Value | undefined {
  if (kind === 'string') return text
  // The same rule as in parseAsciiBoolean.
  if (kind === 'boolean') return text === '1' || text.toLowerCase() === 'true'
  if (!/^[+-]?[0-9]{1,19}$/.test(text)) return undefined
  const value = Number(text)
  if (kind === 'long') return saturatedLong(value)
  const inRange = value === (value | 0)
  return inRange ? value + 0 : undefined
}

/**
 * Reads a header from the fields of a frame. Fields that are not in the table are ignored. Errors: HEADER_FIELD_MISSING,
 * HEADER_FIELD_INVALID (not a number, an int beyond 32 bits, a long with more than 19 digits). A long beyond ±(2^53−1) is
 * reduced to that limit, because clients send Long.MAX_VALUE for "no limit".
 */
export function decodeHeader<T extends HeaderTable>(
  table: T,
  fields: ExtFields,
): Decoded<HeaderOf<T>> {
  const values: Record<string, Value> = {}
  for (const field of planOf(table)) {
    const text = fields.get(field.wireName)
    // Some clients send an empty text for a number that they have not set.
    const isUnset =
      text === '' && !field.required && (field.kind === 'int' || field.kind === 'long')
    if (text === undefined || isUnset) {
      if (field.required) return new Malformed('HEADER_FIELD_MISSING', field.wireName)
      values[field.name] = field.absent
      continue
    }
    const value = parseValue(field.kind, text)
    if (value === undefined) {
      return new Malformed('HEADER_FIELD_INVALID', `${field.wireName}=${text.slice(0, 40)}`)
    }
    values[field.name] = value
  }
  return values as HeaderOf<T>
}

/** Returns the fields of a header in the order of the table. As in Java, `null` and missing values are left out. */
export function encodeHeader<T extends HeaderTable>(table: T, values: HeaderInput<T>): ExtFields {
  const fields: ExtFields = new Map()
  const source = values as Record<string, Value | undefined>
  for (const { name, wireName } of planOf(table)) {
    const value = source[name]
    if (value !== undefined && value !== null) fields.set(wireName, String(value))
  }
  return fields
}

/**
 * Fields that every request can have in addition to its own (Java: RpcRequestHeader, TopicRequestHeader): `ns` the
 * namespace, `nsd` whether names already include it, `bname` the logical broker, `oway` whether the request is one-way,
 * and `lo` whether the queue is a logical one.
 */
export const RpcRequestHeader = {
  ns: 'string?',
  nsd: 'boolean?',
  bname: 'string?',
  oway: 'boolean?',
  lo: 'boolean?',
} as const
export type RpcRequestHeader = HeaderOf<typeof RpcRequestHeader>
