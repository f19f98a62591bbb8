// Each message is declared once, as plain data, from which decode.ts and encode.ts work:
//
//   new ProtoTable<Digest>('Digest', { type: [1, 'int32'], checksum: [2, 'string'] })
//
// The compiler checks a table against the interface of its message: every field has an entry, whose kind fits its type.
//
// | kind        | type in the .proto    |
// |-------------|-----------------------|
// | `int32`     | int32 and enums       |
// | `timestamp` | Timestamp             |
// | `duration`  | Duration              |
// | `map`       | map<string, string>   |
// | a table     | a sub-message         |
// | `[table]`   | repeated sub-messages |
// | `string?`   | optional string       |
// | `string[]`  | repeated string       |

type NumberKind = 'int32' | 'int64' | 'float'
type ScalarKind = NumberKind | 'bool' | 'string' | 'bytes' | 'timestamp' | 'duration'
type SpecKind = ScalarKind | 'map' | `${ScalarKind}?` | `${ScalarKind}[]`

type RequiredSpec<T> = [T] extends [boolean]
  ? 'bool'
  : [T] extends [number]
    ? NumberKind
    : [T] extends [string]
      ? 'string'
      : [T] extends [Buffer]
        ? 'bytes'
        : [T] extends [ReadonlyMap<string, string>]
          ? 'map'
          : [T] extends [readonly (infer E)[]]
            ? RepeatedSpec<E>
            : never

type RepeatedSpec<E> = [E] extends [string]
  ? 'string[]'
  : [E] extends [number]
    ? 'int32[]' | 'duration[]'
    : readonly [ProtoTable<E>]

type OptionalSpec<T> = [T] extends [boolean]
  ? 'bool?'
  : [T] extends [number]
    ? `${NumberKind}?` | 'timestamp?' | 'duration?'
    : [T] extends [string]
      ? 'string?'
      : ProtoTable<T>

type SpecOf<T> = undefined extends T ? OptionalSpec<Exclude<T, undefined>> : RequiredSpec<T>

type FieldSpecs<T> = { readonly [K in keyof T]-?: readonly [number, SpecOf<T[K]>] }

type FieldKind = ScalarKind | 'map' | 'message'

/** How often a field may occur, and whether its default value is written. */
type Presence = 'required' | 'optional' | 'repeated'

export interface FieldPlan {
  readonly name: string
  readonly number: number
  readonly kind: FieldKind
  readonly presence: Presence
  /** The table of a sub-message. */
  readonly table: ProtoTable<unknown> | null
  /** The other fields of the same oneof, which lose their value when this one comes. */
  readonly rivals: readonly string[]
}

const NO_ITEMS: readonly never[] = []
const NO_ENTRIES: ReadonlyMap<string, string> = new Map()
const NO_BYTES = Buffer.alloc(0)

export class ProtoTable<T> {
  readonly name: string
  /** The fields in the order of their numbers. */
  readonly fields: readonly FieldPlan[]
  /** The fields at the places of their numbers. */
  readonly byNumber: readonly (FieldPlan | undefined)[]
  /** A message without any field. Copies of it have all fields in the same order, which keeps their readers fast. */
  readonly empty: T

  /** `oneofs` lists the groups of fields of which a message has at most one. */
  constructor(name: string, specs: FieldSpecs<T>, ...oneofs: readonly (keyof T & string)[][]) {
    this.name = name
    const entries = Object.entries(specs) as [string, readonly [number, PlainSpec]][]
    this.fields = entries
      .map(([field, [number, spec]]) => planOf(field, number, spec, oneofs))
      .sort((one, other) => one.number - other.number)
    const byNumber = new Array<FieldPlan | undefined>(this.fields.at(-1)!.number + 1)
    byNumber.fill(undefined)
    for (const field of this.fields) byNumber[field.number] = field
    this.byNumber = byNumber
    this.empty = Object.fromEntries(
      this.fields.map((field) => [field.name, absentValue(field)]),
    ) as T
  }
}

type PlainSpec = SpecKind | ProtoTable<unknown> | readonly [ProtoTable<unknown>]

function planOf(
  name: string,
  number: number,
  spec: PlainSpec,
  oneofs: readonly (readonly string[])[],
): FieldPlan {
  const rivals = (oneofs.find((names) => names.includes(name)) ?? []).filter((it) => it !== name)
  if (typeof spec !== 'string') {
    const isRepeated = !(spec instanceof ProtoTable)
    const table = isRepeated ? spec[0] : spec
    const presence = isRepeated ? 'repeated' : 'optional'
    return { name, number, kind: 'message', presence, table, rivals }
  }
  const presence = spec.endsWith('?') ? 'optional' : spec.endsWith('[]') ? 'repeated' : 'required'
  const kind = spec.replace(/\?|\[\]/, '') as FieldKind
  return { name, number, kind, presence, table: null, rivals }
}

function absentValue({ kind, presence }: FieldPlan): unknown {
  if (presence === 'optional') return undefined
  if (presence === 'repeated') return NO_ITEMS
  if (kind === 'string') return ''
  if (kind === 'bool') return false
  if (kind === 'bytes') return NO_BYTES
  return kind === 'map' ? NO_ENTRIES : 0
}
