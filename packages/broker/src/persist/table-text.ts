// Encodes the files of large tables in steps.

import { lazyMap, runSteps, type Steps, weigh } from '@apogee/base'
import {
  type BodyCodec,
  JSON_PIECE_LENGTH,
  JsonMembers,
  type JsonOutput,
  jsonText,
  writeJsonSteps,
} from '@apogee/protocol'
import type { ConfigText } from '@apogee/store'

/** A piece exceeds JSON_PIECE_LENGTH by at most one value. */
const BUFFER_SIZE = JSON_PIECE_LENGTH + 1024
const CHUNK_ROWS_MAX = 128
const ROWS_PER_STEP = 4
const CHARACTERS_PER_STEP = 48
const END_OF_NO_ROWS = '}\n}'
const END_OF_ROWS = '\n\t}\n}'

/** The two ways to get the text of a table's file. Both give the same text. */
export interface TableText {
  encode(): string
  /** A short text is a string. Buffers are valid until the next call. Each row is read when it is encoded. */
  encodeInSteps(): Steps<ConfigText>
}

type Emit = (piece: string) => void

/** For a table whose rows change in place. */
export function streamedText(content: () => JsonOutput): TableText {
  return piecewiseText((emit) => writeJsonSteps(content(), 'pretty', emit))
}

/** Writes encoded rows, separated by commas, in pieces of about JSON_PIECE_LENGTH characters. */
export function* writeRows(
  head: string,
  rows: Iterable<string>,
  tailOf: (isEmpty: boolean) => string,
  emit: Emit,
): Steps {
  let piece = head
  let comma = ''
  for (const row of rows) {
    if (piece.length >= JSON_PIECE_LENGTH) {
      emit(piece)
      piece = ''
    }
    piece += comma + row
    comma = ','
    yield* weigh(row.length / CHARACTERS_PER_STEP)
  }
  emit(piece + tailOf(comma === ''))
}

/** For a text that `write` produces in pieces. It reuses its buffers, because the garbage collector frees buffers late. */
export function piecewiseText(write: (emit: Emit) => Steps): TableText {
  const pool: Buffer[] = []
  const bytesOf = (text: string, index: number): Buffer => {
    if (Buffer.byteLength(text) > BUFFER_SIZE) return Buffer.from(text)
    pool[index] ??= Buffer.allocUnsafeSlow(BUFFER_SIZE)
    const buffer = pool[index]
    return buffer.subarray(0, buffer.write(text))
  }
  return {
    encode() {
      const pieces: string[] = []
      runSteps(write((piece) => pieces.push(piece)))
      return pieces.join('')
    },
    *encodeInSteps() {
      const buffers: Buffer[] = []
      let last = ''
      yield* write((piece) => {
        if (last !== '') buffers.push(bytesOf(last, buffers.length))
        last = piece
      })
      return buffers.length === 0 ? last : [...buffers, bytesOf(last, buffers.length)]
    },
  }
}

/** A table of immutable rows, which are the last member of its file. */
export interface RowTable<Row> {
  /** Returns the content of the file with these rows. */
  readonly content: (rows: Iterable<readonly [string, Row]>) => JsonOutput
  readonly rows: () => Iterable<Row>
  readonly size: () => number
  readonly nameOf: (row: Row) => string
  readonly codec: Pick<BodyCodec<Row>, 'encode'>
}

interface Chunk<Row> {
  readonly rows: readonly Row[]
  /** Begins with a comma. */
  readonly bytes: Buffer
}

/** Keeps the text in chunks of rows, so that a save encodes only the chunks that have changed. */
export function cachedText<Row>(table: RowTable<Row>): TableText {
  const text = new CachedText(table)
  return { encode: () => text.encode(), encodeInSteps: () => text.encodeInSteps() }
}

class CachedText<Row> {
  private readonly table: RowTable<Row>
  /** The chunks of the last text, by their first row. */
  private chunks = new Map<Row, Chunk<Row>>()

  constructor(table: RowTable<Row>) {
    this.table = table
  }

  encode(): string {
    return jsonText(this.whole(), 'pretty')
  }

  *encodeInSteps(): Steps<ConfigText> {
    const { table } = this
    if (table.size() <= CHUNK_ROWS_MAX) {
      this.chunks.clear()
      return yield* streamedText(() => this.whole()).encodeInSteps()
    }
    const empty = yield* bytesOfJson(table.content([]))
    const chunks = new Map<Row, Chunk<Row>>()
    let rows: Row[] = []
    for (const row of table.rows()) {
      // Keeping the old boundaries confines a deletion to its own chunk. Small chunks join the one before them.
      const isBoundary = (this.chunks.get(row)?.rows.length ?? 0) >= CHUNK_ROWS_MAX / 2
      if (rows.length === CHUNK_ROWS_MAX || (isBoundary && rows.length > 0)) {
        chunks.set(rows[0]!, yield* this.chunkOf(rows))
        rows = []
      }
      if (rows.push(row) % ROWS_PER_STEP === 0) yield
    }
    if (rows.length === 0) return [empty]
    chunks.set(rows[0]!, yield* this.chunkOf(rows))
    this.chunks = chunks
    const [first, ...rest] = Array.from(chunks.values(), ({ bytes }) => bytes)
    const head = empty.subarray(0, -END_OF_NO_ROWS.length)
    return [head, first!.subarray(1), ...rest, Buffer.from(END_OF_ROWS)]
  }

  private whole(): JsonOutput {
    return this.table.content(this.named(this.table.rows()))
  }

  private named(rows: Iterable<Row>): Iterable<readonly [string, Row]> {
    return lazyMap(rows, (row) => [this.table.nameOf(row), row] as const)
  }

  private *chunkOf(rows: readonly Row[]): Steps<Chunk<Row>> {
    const known = this.chunks.get(rows[0]!)
    if (known?.rows.length === rows.length && known.rows.every((row, at) => row === rows[at]))
      return known
    // The list gives the rows the indentation that they have in the file.
    const text = yield* bytesOfJson([new JsonMembers(this.named(rows), this.table.codec)])
    const bytes = text.subarray(text.indexOf('{'), -END_OF_ROWS.length)
    bytes.write(',')
    return { rows, bytes }
  }
}

function* bytesOfJson(json: JsonOutput): Steps<Buffer> {
  const pieces: Buffer[] = []
  yield* writeJsonSteps(json, 'pretty', (piece) => pieces.push(Buffer.from(piece)))
  return Buffer.concat(pieces)
}
