// With --json-body, any line passes as the header. These checks find the lines that are probably something else.
import { inputError } from './message-members.ts'

/** Includes separators that are not detected, but that tables are saved with. */
const SEPARATORS = [',', ';', '\t', '|', '，']
/** A table below this many lines of titles and notes is not looked for. */
const SAMPLE_LINES = 20
/** A number, date, time, UUID or e-mail address, or the start of JSON or XML. */
const VALUE =
  /^(?:[-+]?\d[\d.,:/T Z+-]*|[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|\S+@\S+\.\w+|[{<].*|\[(?:[{"].*)?)$/i

export interface HeaderSample {
  /** The header and the lines that follow it. */
  readonly text: string
  /** The line number of the header. */
  readonly line: number
  readonly separator: string
  /** Whether an option or a `sep=` line has named the separator. */
  readonly isSeparatorGiven: boolean
}

/** Whether the header has one name, and the text is too short to tell a title from the header of a single column. */
export function needsMoreLines(text: string, separator: string): boolean {
  const lines = unquotedLines(text).filter((line) => line.trim() !== '')
  return lines.length < 4 && namesIn(lines[0] ?? '', separator).length <= 1
}

/** Throws CLI_INPUT_INVALID if the first line is a title or a row of data, or has another separator. */
export function checkHeaderLine({ isSeparatorGiven, line, separator, text }: HeaderSample): void {
  const [header = '', ...rows] = unquotedLines(text)
  const names = namesIn(header, separator)
  if (looksLikeValue(header.split(separator)[0]!.trim())) {
    const hint = 'add a header line, or quote the name of the first column'
    throw inputError(`line ${line}`, 'the first line looks like data, not like a header', hint)
  }
  if (names.length !== 1) return
  for (const other of SEPARATORS) {
    const count = countOf(other, names[0]!)
    if (count === 0 || countOf(other, rows[0] ?? '') !== count) continue
    const shown = JSON.stringify(other)
    const hint = `use --csv-separator ${shown}, or quote the header if it is a single column`
    throw inputError(`line ${line}`, `the columns seem to be separated by ${shown}`, hint)
  }
  for (const other of isSeparatorGiven ? [separator] : SEPARATORS) {
    const at = firstTableRow(rows, other)
    if (at < 0) continue
    throw inputError(
      `line ${line}`,
      `this looks like a title: it has one column, but line ${line + at + 1} begins a table`,
      'remove the lines above the header; if the file has one column, quote its cells or name a separator that they do not contain with --csv-separator',
    )
  }
}

export function looksLikeValue(name: string): boolean {
  return VALUE.test(name)
}

/** Returns the first of two consecutive rows that have the same number of cells, and several values; −1 for none. */
function firstTableRow(rows: readonly string[], separator: string): number {
  return rows.findIndex((row, at) => {
    const next = rows.slice(at + 1).find((one) => one.trim() !== '') ?? ''
    return (
      namesIn(row, separator).length > 1 && countOf(separator, row) === countOf(separator, next)
    )
  })
}

/** Replaces the text in quotes, which may contain separators. Its line breaks remain, so that lines keep their numbers. */
function unquotedLines(text: string): string[] {
  const bare = text.replaceAll(/"[^"]*"/g, (quoted) => `q${quoted.replaceAll(/[^\n]/g, '')}`)
  return bare.split('\n', SAMPLE_LINES)
}

function namesIn(line: string, separator: string): string[] {
  return line.split(separator).filter((cell) => cell.trim() !== '')
}

function countOf(separator: string, line: string): number {
  return line.split(separator).length - 1
}
