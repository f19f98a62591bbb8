import Table from 'cli-table3'

export interface TableColumn {
  readonly title: string
  readonly align: 'left' | 'right'
  /** Whether long texts are wrapped. Columns without it are cut off. */
  readonly wraps?: boolean
}

export interface TableLayout {
  readonly hasHeaders: boolean
  /** Width of the terminal, to which lines are shortened; null when lines may have any length. */
  readonly columns: number | null
  /** Formats the line with the titles. */
  readonly styleHeader: (text: string) => string
}

const GAP = 2
/** Smallest width to which a column is shortened. */
const WIDTH_MIN = 8
/** Text in which each character takes one terminal column. */
const NARROW = /^[ -~]*$/
const NO_BORDERS = {
  top: '',
  'top-mid': '',
  'top-left': '',
  'top-right': '',
  bottom: '',
  'bottom-mid': '',
  'bottom-left': '',
  'bottom-right': '',
  left: '',
  'left-mid': '',
  mid: '',
  'mid-mid': '',
  right: '',
  'right-mid': '',
  middle: '',
} as const

/**
 * Formats a table without borders, with two spaces between columns. Wide characters count as two. When the table is too
 * wide for the terminal, the widest columns become narrower.
 */
export function tableText(
  columns: readonly TableColumn[],
  rows: readonly (readonly string[])[],
  layout: TableLayout,
): string {
  const lines = layout.hasHeaders ? [columns.map(({ title }) => title), ...rows] : [...rows]
  if (lines.length === 0) return ''
  const natural = columns.map((_, place) =>
    lines.reduce((widest, line) => Math.max(widest, widthOf(line[place] ?? '') + GAP), GAP),
  )
  const widths = layout.columns === null ? natural : narrowed(natural, layout.columns)
  const texts = lines.flatMap((line) => rowText(columns, line, widths).split('\n'))
  const trimmed = texts.map((text) => text.trimEnd())
  if (layout.hasHeaders) trimmed[0] = layout.styleHeader(trimmed[0]!)
  return `${trimmed.join('\n')}\n`
}

function widthOf(text: string): number {
  return NARROW.test(text) ? text.length : lay([], [text], []).widths[0]! - GAP
}

function rowText(
  columns: readonly TableColumn[],
  row: readonly string[],
  widths: readonly number[],
): string {
  let text = ''
  for (const [place, { align, wraps }] of columns.entries()) {
    const cell = row[place] ?? ''
    const width = widths[place]! - GAP
    const isTooLong = cell.length > width
    if (!NARROW.test(cell) || (isTooLong && wraps === true)) return lay(columns, row, widths).text
    const shown = isTooLong ? `${cell.slice(0, width - 1)}…` : cell
    text += (align === 'right' ? shown.padStart(width) : shown).padEnd(width + GAP)
  }
  return text
}

/** Lays out wide characters and wrapped text. The library gets only one row, because its time is quadratic in the rows. */
function lay(
  columns: readonly TableColumn[],
  row: readonly string[],
  widths: readonly number[],
): { text: string; widths: number[] } {
  const table = new Table({
    chars: NO_BORDERS,
    style: { 'padding-left': 0, 'padding-right': GAP, head: [], border: [], compact: true },
    colAligns: columns.map(({ align }) => align),
    colWidths: [...widths],
  })
  table.push(row.map((content, place) => ({ content, wordWrap: columns[place]?.wraps === true })))
  const text = table.toString()
  return { text, widths: table.options.colWidths as number[] }
}

/** Reduces widths until the table fits. Always shortens the widest column, down to WIDTH_MIN. */
function narrowed(widths: readonly number[], columns: number): number[] {
  const result = [...widths]
  let excess = result.reduce((sum, width) => sum + width, 0) - GAP - columns
  while (excess > 0) {
    const widest = result.indexOf(Math.max(...result))
    if (result[widest]! <= WIDTH_MIN + GAP) break
    const second = Math.max(WIDTH_MIN + GAP, ...result.filter((_, place) => place !== widest))
    const loss = Math.min(excess, Math.max(1, result[widest]! - second))
    result[widest]! -= loss
    excess -= loss
  }
  return result
}
