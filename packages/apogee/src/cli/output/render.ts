import {
  type Column,
  type CommandOutput,
  formatCell,
  outputToJson,
  type RecordOutput,
  type Row,
  type TableOutput,
} from '@apogee/admin'
import type { OutputForm } from './output-options.ts'
import { printableLine, printableText } from './printable.ts'
import { type TableLayout, tableText } from './table.ts'

export interface RenderOptions {
  readonly form: OutputForm
  readonly layout: TableLayout
  /** Whether the output is one of several. JSON is then on one line, and YAML begins with `---`. */
  readonly isRepeated: boolean
}

/** Renders an output as text, with a line break at its end unless it is empty. */
export async function renderOutput(output: CommandOutput, options: RenderOptions): Promise<string> {
  switch (options.form) {
    case 'json': {
      const indent = options.isRepeated ? undefined : 2
      return `${JSON.stringify(outputToJson(output), null, indent)}\n`
    }
    case 'yaml': {
      const { stringify } = await import('yaml')
      const text = stringify(outputToJson(output), { aliasDuplicateObjects: false })
      return options.isRepeated ? `---\n${text}` : text
    }
    case 'name':
      return namesText(output)
    default:
      return readableText(output, options)
  }
}

function readableText(output: CommandOutput, { form, layout }: RenderOptions): string {
  switch (output.kind) {
    case 'table':
      return renderTable(output, form === 'wide', layout)
    case 'record':
      return renderRecord(output, form === 'wide', layout)
    case 'done':
      return `${printableText(output.message)}\n`
  }
}

function renderTable(output: TableOutput, isWide: boolean, layout: TableLayout): string {
  const columns = output.columns.filter((column) => isWide || column.wide !== true)
  const rows = output.rows.map((row) =>
    columns.map((column) => cellText(column.shown ? column.shown(row) : row[column.key], column)),
  )
  return tableText(
    columns.map((column) => ({
      title: column.title,
      align: alignOf(column, output.rows),
      wraps: column.wraps === true,
    })),
    rows,
    isWide ? { ...layout, columns: null } : layout,
  )
}

/** Aligns numbers to the right, unless the column says otherwise. */
function alignOf(column: Column, rows: readonly Row[]): 'left' | 'right' {
  if (column.align !== undefined) return column.align
  const values = rows
    .map((row) => row[column.key])
    .filter((value) => value !== null && value !== undefined)
  const isNumeric = values.length > 0 && values.every((value) => typeof value === 'number')
  return isNumeric && !column.key.endsWith('AtMs') ? 'right' : 'left'
}

/** Renders members with plain values in two columns, and members that are lists of objects as tables below them. */
function renderRecord(output: RecordOutput, isWide: boolean, layout: TableLayout): string {
  const entries = Object.entries(output.value).filter(([, value]) => value !== undefined)
  const isNested = (value: unknown): boolean =>
    Array.isArray(value) &&
    value.length > 0 &&
    value.every((one) => !isScalar(one) && !Array.isArray(one))
  const plain = entries.filter(([, value]) => !isNested(value))
  const two = [
    { title: '', align: 'left' },
    { title: '', align: 'left' },
  ] as const
  const head = tableText(
    two,
    plain.flatMap(([key, value]) => memberLines(key, value)),
    { ...layout, hasHeaders: false },
  )
  const tables = entries
    .filter(([, value]) => isNested(value))
    .map(([key, value]) => {
      const [rows, columns] = [value as Row[], output.columns?.[key]]
      const text =
        columns === undefined
          ? nestedTable(rows, layout)
          : renderTable({ kind: 'table', columns, rows }, isWide, layout)
      return `${printableLine(key)}:\n${text}`
    })
  return [head, ...tables].filter((text) => text !== '').join('\n')
}

/** Returns the lines for a member. An object has one for each of its members: `tls.ca  /etc/ca.pem`. */
function memberLines(key: string, value: unknown): string[][] {
  if (isScalar(value) || Array.isArray(value) || value instanceof Uint8Array) {
    return [[printableLine(key), cellText(value, { key })]]
  }
  const members = value instanceof Map ? [...value] : Object.entries(value as object)
  if (members.length === 0) return [[printableLine(key), '-']]
  return members.flatMap(([name, member]) => memberLines(`${key}.${String(name)}`, member))
}

function nestedTable(rows: readonly Row[], layout: TableLayout): string {
  const keys = [...new Set(rows.flatMap((row) => Object.keys(row)))]
  const columns = keys.map((key) => ({ key, title: titleOf(key) }))
  const lines = rows.map((row) => keys.map((key) => cellText(row[key], { key })))
  return tableText(
    columns.map((column) => ({ title: column.title, align: alignOf(column, rows) })),
    lines,
    layout,
  )
}

/** Makes the title of a column: `maxOffset` → `MAX OFFSET`. */
function titleOf(key: string): string {
  return key
    .replace(/AtMs$/, ' at')
    .replace(/([a-z0-9])([A-Z])/g, '$1 $2')
    .toUpperCase()
}

/**
 * Renders only names, for scripts that pass them to another command: the first column of each row, or the first member
 * of an object.
 */
function namesText(output: CommandOutput): string {
  const rows =
    output.kind === 'table' ? output.rows : output.value === undefined ? [] : [output.value]
  const key = output.kind === 'table' ? output.columns[0]?.key : undefined
  const names = rows.map((row) =>
    cellText(key === undefined ? Object.values(row)[0] : row[key], { key: key ?? '' }),
  )
  return [...new Set(names)].map((name) => `${name}\n`).join('')
}

/** Formats a value as a cell of a table, which always has one line. */
function cellText(value: unknown, column: Pick<Column, 'key' | 'format'>): string {
  return printableLine(formatCell({ title: '', ...column }, value))
}

function isScalar(value: unknown): boolean {
  return value === null || typeof value !== 'object'
}
