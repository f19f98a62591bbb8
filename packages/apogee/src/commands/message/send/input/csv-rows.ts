import { Readable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { type CsvError, type Info, type Parser, parse } from 'csv-parse'
import { CliError, CliErrorCode, usageError } from '../../../../cli/cli-error.ts'
import { checkHeaderLine, needsMoreLines } from './csv-header.ts'
import { inputError } from './message-members.ts'
import { type BlankLines, type InputPart, startingWith } from './text-lines.ts'

export interface CsvTable {
  /** The names of the columns, without spaces around them; '' where a column has none. */
  readonly columns: readonly string[]
  /** Rows. The function of each row returns as many cells as there are columns, or throws CLI_INPUT_INVALID. */
  readonly rows: AsyncGenerator<InputPart<() => readonly string[]>>
}

const SEPARATORS = [',', ';', '\t'] as const
const SEPARATOR_NAMES: Readonly<Record<string, string>> = { '\t': 'tab', tab: '\t', '\\t': '\t' }
/** First line of some files from Excel, which names the separator: `sep=;`. */
const SEPARATOR_LINE = /^"?sep=(.)"?[^\S\n]*\n/i
const ROW_BYTES_MAX = 64 * 1024 * 1024
const LOOKAHEAD_MAX = 64 * 1024

/**
 * Reads the header of a table, then its rows. The separator is the one in `asked`, else the one that a line `sep=`
 * names, else the one for which `isHeader` accepts the header. Throws CLI_INPUT_INVALID with the number of the line.
 */
export async function readCsv(
  texts: AsyncIterable<string>,
  asked: string | undefined,
  isHeader: (columns: readonly string[]) => boolean,
  blank: BlankLines,
  warn: (text: string) => void,
): Promise<CsvTable | null> {
  const start = await startOf(withLineFeeds(texts), 0)
  if (start === null) return null
  const { before, named, rest } = start
  let { first } = start
  const header = first.split('\n', 1)[0]!
  const given = separator(asked) ?? named
  const delimiter = given ?? foundSeparator(header, isHeader, before + 1)
  // If no column is required, its name cannot prove that this line is the header.
  if (isHeader([])) {
    while (first.length < LOOKAHEAD_MAX && needsMoreLines(first, delimiter)) {
      const next = await rest.next()
      if (next.done === true) break
      first += next.value
    }
    const isSeparatorGiven = given !== null
    checkHeaderLine({ text: first, line: before + 1, separator: delimiter, isSeparatorGiven })
  }
  const progress = { lines: 0 }
  const parser = parse({
    delimiter,
    record_delimiter: '\n',
    info: true,
    raw: true,
    relax_column_count: true,
    // Accept quotes inside of cells, such as {"a":1}. `checkQuotes` finds the cells in which quotes are wrong.
    relax_quotes: true,
    ltrim: hasSpaceBehind(delimiter, header),
    max_record_size: ROW_BYTES_MAX,
    on_record: (record: string[], { lines }) => {
      progress.lines = lines
      return record
    },
  })
  const reader = new RowReader(parser, startingWith(first, rest), before, progress, blank)
  const columns = await reader.header()
  return columns === null ? null : { columns, rows: reader.rows(columns, warn) }
}

/** Reads `--csv-separator`: a character, or `tab`. Throws CLI_USAGE. */
function separator(asked: string | undefined): string | undefined {
  if (asked === undefined) return undefined
  const character = asked.length === 1 ? asked : SEPARATOR_NAMES[asked]
  if (character !== undefined && !/["\r\n]/.test(character)) return character
  throw usageError(
    `--csv-separator: ${JSON.stringify(asked)} is not a valid separator`,
    'use a single character, or tab',
  )
}

/**
 * Converts all line breaks to LF, also those within cells. The same table then gives the same messages, no matter where
 * it was saved.
 */
async function* withLineFeeds(texts: AsyncIterable<string>): AsyncGenerator<string> {
  for await (const text of texts) yield text.includes('\r') ? text.replace(/\r\n?/g, '\n') : text
}

interface Start {
  /** Text that begins with the header. */
  readonly first: string
  readonly rest: AsyncGenerator<string>
  /** Lines before the header. */
  readonly before: number
  /** The separator that a line `sep=` names. */
  readonly named: string | null
}

async function startOf(texts: AsyncGenerator<string>, linesBefore: number): Promise<Start | null> {
  let before = linesBefore
  for (let next = await texts.next(); next.done !== true; next = await texts.next()) {
    const blank = /^(?:[^\S\n]*\n)*/.exec(next.value)![0]
    before += blank.split('\n').length - 1
    const first = next.value.slice(blank.length)
    if (first.trim() === '') continue
    const line = SEPARATOR_LINE.exec(first)
    if (line === null) return { first, rest: texts, before, named: null }
    const behind = startingWith(first.slice(line[0].length), texts)
    const start = await startOf(behind, before + 1)
    return start === null ? null : { ...start, named: line[1]! }
  }
  return null
}

/**
 * Finds the separator in the header: the only one that occurs, or the only one for which `isHeader` accepts the header.
 */
function foundSeparator(
  header: string,
  isHeader: (columns: readonly string[]) => boolean,
  line: number,
): string {
  const bare = header.replace(/"[^"]*"/g, '')
  const found = SEPARATORS.filter((one) => bare.includes(one))
  if (found.length <= 1) return found[0] ?? ','
  const fitting = found.filter((one) => isHeader(header.split(one).map(plainName)))
  if (fitting.length === 1) return fitting[0]!
  const names = found.map((one) => SEPARATOR_NAMES[one] ?? one).join(' and ')
  throw new CliError(
    CliErrorCode.INPUT_INVALID,
    `line ${line}: ambiguous separator: the header has ${names}`,
    { hint: "specify it with --csv-separator ';' (or , or tab)" },
  )
}

function plainName(cell: string): string {
  return cell
    .trim()
    .replace(/^"(.*)"$/, '$1')
    .trim()
}

/**
 * Whether each separator in the header is followed by a space, as in `key, tag, body`. These spaces do not belong to
 * the cells.
 */
function hasSpaceBehind(delimiter: string, header: string): boolean {
  const [, ...later] = header.split(delimiter)
  return later.length > 0 && later.every((cell) => /^ \S/.test(cell))
}

/** Result of the parser with the options `info` and `raw`. */
interface ParsedRow {
  readonly record: readonly string[]
  readonly raw: string
  readonly info: Info
}

class RowReader {
  private readonly parsed: AsyncIterator<ParsedRow>
  /** Lines before the header. */
  private readonly before: number
  /** Lines that the parser has read. It may be ahead of the rows that were returned. */
  private readonly progress: { readonly lines: number }
  private readonly blank: BlankLines
  /** Line at which the next row begins. */
  private line: number

  constructor(
    parser: Parser,
    texts: AsyncGenerator<string>,
    before: number,
    progress: { readonly lines: number },
    blank: BlankLines,
  ) {
    const source = Readable.from(texts)
    // Pass an error of the source on to the reader of the rows, and end the source when the parser fails.
    source.once('error', (error) => parser.destroy(error))
    finished(parser).catch(() => source.destroy())
    source.pipe(parser)
    this.parsed = parser[Symbol.asyncIterator]() as AsyncIterator<ParsedRow>
    this.before = before
    this.progress = progress
    this.line = before + 1
    this.blank = blank
  }

  async header(): Promise<readonly string[] | null> {
    const first = await this.next()
    if (first === null) return null
    checkQuotes(first.label, first.value)
    return first.value.record.map((name) => name.trim())
  }

  async *rows(
    columns: readonly string[],
    warn: (text: string) => void,
  ): AsyncGenerator<InputPart<() => readonly string[]>> {
    let hasWarned = false
    for (let row = await this.next(); row !== null; row = await this.next()) {
      const { label, number, value } = row
      if (value.record.every((cell) => cell.trim() === '')) this.blank.passed(number)
      else if (isRepeatedHeader(value.record, columns)) {
        if (!hasWarned) warn(`${label} repeats the header; such lines are not sent`)
        hasWarned = true
      } else {
        this.blank.followed()
        yield { label, number, value: () => checkedCells(label, value, columns) }
      }
    }
  }

  private async next(): Promise<InputPart<ParsedRow> | null> {
    try {
      const next = await this.parsed.next()
      if (next.done === true) return null
      const number = this.line
      this.line = this.before + next.value.info.lines + 1
      return { number, label: `line ${number}`, value: next.value }
    } catch (error) {
      throw rowError(`line ${this.before + this.progress.lines + 1}`, error)
    }
  }
}

/** Concatenated files repeat their header. In a single column, its name could be a value. */
function isRepeatedHeader(cells: readonly string[], columns: readonly string[]): boolean {
  const isSame = columns.every((name, place) => plainName(cells[place] ?? '') === name)
  return isSame && columns.filter((name) => name !== '').length > 1
}

function rowError(label: string, error: unknown): unknown {
  const { code } = error as CsvError
  if (code === 'CSV_QUOTE_NOT_CLOSED' || code === 'CSV_MAX_RECORD_SIZE') {
    return inputError(label, 'a quote is opened in this row and never closed')
  }
  return typeof code === 'string' && code.startsWith('CSV_')
    ? inputError(label, (error as Error).message)
    : error
}

/** Checks that each cell which begins with a quote is in quotes as a whole. Otherwise nobody can tell what it means. */
function checkQuotes(label: string, { raw, record }: ParsedRow): void {
  for (const cell of record) {
    if (!/^\s*"/.test(cell) || raw.includes(`"${cell.replaceAll('"', '""')}"`)) continue
    const start = JSON.stringify(cell.slice(0, 20))
    throw inputError(
      label,
      `mismatched quotes in the cell that starts with ${start}`,
      'quote the whole cell and double each quote inside it: "a ""b"" c"',
    )
  }
}

function checkedCells(
  label: string,
  row: ParsedRow,
  columns: readonly string[],
): readonly string[] {
  checkQuotes(label, row)
  const value = row.record
  if (value.length < columns.length) {
    throw inputError(label, `${value.length} cells, but the header has ${columns.length} columns`)
  }
  const place = value.findIndex((cell, at) => (columns[at] ?? '') === '' && cell.trim() !== '')
  if (place < 0) return value.slice(0, columns.length)
  throw inputError(
    label,
    `cell ${place + 1} (${JSON.stringify(value[place]!.slice(0, 20))}) has no column in the header`,
    'quote cells that contain a separator or a line break',
  )
}
