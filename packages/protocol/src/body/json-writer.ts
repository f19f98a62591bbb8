import type { Steps } from '@apogee/base'
import { JsonMap } from './json-value.ts'

interface Pair {
  readonly key: JsonOutput
  readonly value: JsonOutput
}

/** Converts an entry to JSON at the moment when it is written. */
interface Encoder {
  encode(value: unknown): JsonOutput
}

/** The entries of a Java map whose keys are objects, such as MessageQueue. */
export class JsonPairs {
  readonly entries: Iterable<Pair>

  constructor(entries: Iterable<Pair>) {
    this.entries = entries
  }
}

/** A list whose items are read and encoded while it is written. */
export class JsonItems {
  readonly items: Iterable<unknown>
  readonly encoder: Encoder

  constructor(items: Iterable<unknown>, encoder: Encoder = UNCHANGED) {
    this.items = items
    this.encoder = encoder
  }
}

/** An object whose members are read and encoded while it is written. */
export class JsonMembers {
  readonly members: Iterable<readonly [string | number, unknown]>
  readonly encoder: Encoder

  constructor(
    members: Iterable<readonly [string | number, unknown]>,
    encoder: Encoder = UNCHANGED,
  ) {
    this.members = members
    this.encoder = encoder
  }
}

/** A value to write. A number as key of a Map stands for an integer key in Java, which fastjson writes without quotes. */
export type JsonOutput =
  | null
  | boolean
  | number
  | string
  | readonly JsonOutput[]
  | ReadonlyMap<string | number, JsonOutput>
  | JsonItems
  | JsonMembers
  | JsonPairs
  | JsonMap

/**
 * `fastjson` is the form that fastjson 1.x writes and every Java client can read: `{0:"a"}`, `{{"queueId":0}:1}`.
 * `standard` is JSON for all other readers: every key is quoted, an object as key becomes its JSON text, and everything
 * is ASCII. `pretty` is `fastjson` as Apache 5.5 formats config/*.json: tabs, no space after a colon, and each member and
 * list item on its own line.
 */
export type JsonSpelling = 'fastjson' | 'standard' | 'pretty'

const UNCHANGED: Encoder = { encode: (value) => value as JsonOutput }
const VALUES_PER_STEP = 4
/** The text is handed out once it has this many characters. Longer strings would be costly to flatten and to collect. */
export const JSON_PIECE_LENGTH: number = 32 * 1024

/**
 * Writes JSON in UTF-8. Members that are null are left out, as in fastjson. Nulls in lists are kept, and so are those in
 * a JsonMap, which is passed on unchanged.
 */
export function writeFastjson(value: JsonOutput, spelling: JsonSpelling = 'fastjson'): Buffer {
  return Buffer.from(jsonText(value, spelling))
}

/** Returns the text that `writeFastjson` writes. */
export function jsonText(value: JsonOutput, spelling: JsonSpelling): string {
  const writer = new JsonWriter(value, spelling)
  while (!writer.isDone) writer.advance()
  return writer.text
}

/** Passes the same text to `emit` in pieces of about JSON_PIECE_LENGTH characters. Only the last one is shorter. */
export function* writeJsonSteps(
  value: JsonOutput,
  spelling: JsonSpelling,
  emit: (piece: string) => void,
): Steps {
  const writer = new JsonWriter(value, spelling)
  for (let count = 1; !writer.isDone; count++) {
    if (writer.text.length >= JSON_PIECE_LENGTH) {
      emit(writer.text)
      writer.text = ''
    }
    if (count % VALUES_PER_STEP === 0) yield
    writer.advance()
  }
  emit(writer.text)
}

/** A list or object that has been opened and not yet closed. */
interface Open {
  readonly kind: 'items' | 'members' | 'pairs'
  readonly entries: Iterator<unknown>
  readonly encoder: Encoder
  /** Set for a JsonMap, which keeps its nulls and has pairs after its fields. */
  readonly source: JsonMap | null
  /** In pretty JSON, the line break and indentation before each entry. */
  readonly indent: string
  isEmpty: boolean
}

/** Keeps its own stack, so that it can stop after any value. */
class JsonWriter {
  text = ''
  private readonly stack: Open[] = []
  private readonly isStandard: boolean
  private indent: string

  constructor(value: JsonOutput, spelling: JsonSpelling) {
    this.isStandard = spelling === 'standard'
    this.indent = spelling === 'pretty' ? '\n' : ''
    this.value(value)
  }

  get isDone(): boolean {
    return this.stack.length === 0
  }

  /** Writes the next entry of the innermost list or object, or closes it. */
  advance(): void {
    const open = this.stack[this.stack.length - 1]!
    const next = open.entries.next()
    if (next.done === true) this.close(open)
    else if (open.kind === 'members') this.member(open, next.value as [string | number, unknown])
    else if (open.kind === 'pairs') this.pair(open, next.value as Pair)
    else this.entry(open, '', open.encoder.encode(next.value))
  }

  private member(open: Open, member: readonly [string | number, unknown]): void {
    const value = open.encoder.encode(member[1])
    if (value === null && open.source === null) return
    const key = member[0]
    const isBare = typeof key === 'number' && !this.isStandard
    this.entry(open, `${isBare ? key : quoted(String(key), this.isStandard)}:`, value)
  }

  private pair(open: Open, { key, value }: Pair): void {
    if (value === null) return
    const text = jsonText(key, this.isStandard ? 'standard' : 'fastjson')
    this.entry(open, `${this.isStandard ? quoted(text, true) : text}:`, value)
  }

  private entry(open: Open, key: string, value: JsonOutput): void {
    this.text += open.isEmpty ? open.indent + key : `,${open.indent}${key}`
    open.isEmpty = false
    this.value(value)
  }

  private value(value: JsonOutput): void {
    if (typeof value === 'number') this.text += Number.isFinite(value) ? String(value) : 'null'
    else if (typeof value === 'string') this.text += quoted(value, this.isStandard)
    else if (value === null || typeof value === 'boolean') this.text += String(value)
    else if (value instanceof Map) this.open('members', value, UNCHANGED, null)
    else if (value instanceof JsonMembers) this.open('members', value.members, value.encoder, null)
    else if (value instanceof JsonItems) this.open('items', value.items, value.encoder, null)
    else if (value instanceof JsonPairs) this.open('pairs', value.entries, UNCHANGED, null)
    else if (value instanceof JsonMap) this.open('members', value.fields, UNCHANGED, value)
    else this.open('items', value, UNCHANGED, null)
  }

  private open(
    kind: Open['kind'],
    iterable: Iterable<unknown>,
    encoder: Encoder,
    source: JsonMap | null,
  ): void {
    if (this.indent !== '') this.indent += '\t'
    const entries = iterable[Symbol.iterator]()
    this.stack.push({ kind, entries, encoder, source, indent: this.indent, isEmpty: true })
    this.text += kind === 'items' ? '[' : '{'
  }

  private close(open: Open): void {
    this.stack.pop()
    if (open.source !== null) {
      const entries = open.source.pairs.values()
      this.stack.push({ ...open, kind: 'pairs', entries, source: null })
      return
    }
    this.indent = this.indent.slice(0, -1)
    if (!open.isEmpty) this.text += this.indent
    this.text += open.kind === 'items' ? ']' : '}'
  }
}

function quoted(text: string, ascii: boolean): string {
  const plain = JSON.stringify(text)
  if (!ascii) return plain
  return plain.replace(
    /[^ -~]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}
