import { formatPerm } from '@apogee/protocol'
import type { Answers } from '../../operations/answers.ts'
import type { OfBroker } from '../../operations/broker-operations.ts'
import type {
  Column,
  DoneOutput,
  OutputExtras,
  RecordOutput,
  Row,
  TableOutput,
} from '../command.ts'

/** A column of texts. */
export function column(key: string, title: string, more: Partial<Column> = {}): Column {
  return { key, title, ...more }
}

/** A column of numbers. */
export function numbers(key: string, title: string, more: Partial<Column> = {}): Column {
  return { key, title, align: 'right', ...more }
}

/** A column of permissions, shown as `RW-`. JSON has the bits. */
export function permissions(key: string, title: string): Column {
  return {
    key,
    title,
    format: (value) => (typeof value === 'number' ? formatPerm(value) : '-'),
  }
}

/** Columns shown with `-o wide` only. */
export function wide(...columns: readonly Column[]): Column[] {
  return columns.map((one) => ({ ...one, wide: true }))
}

export type Extras = Omit<OutputExtras, 'isNegative'>

export function table(
  columns: readonly Column[],
  rows: readonly Row[],
  extras: Extras = {},
): TableOutput {
  return { kind: 'table', columns, rows, ...extras }
}

export function record(value: Row, extras: Extras = {}): RecordOutput {
  return { kind: 'record', value, ...extras }
}

export function done(message: string, value?: Row, extras: Extras = {}): DoneOutput {
  return { kind: 'done', message, ...(value === undefined ? {} : { value }), ...extras }
}

/** Shows a row for each broker: its address and name, followed by `columns`. */
export function brokerTable<T>(
  { results, problems }: Answers<OfBroker<T>>,
  columns: readonly Column[],
  cellsOf: (value: T) => Row,
  extras: Extras = {},
): TableOutput {
  const rows = results.map(({ broker, value }) => ({
    address: broker.address,
    broker: broker.brokerName,
    ...cellsOf(value),
  }))
  const all = [column('address', 'ADDRESS'), column('broker', 'BROKER'), ...columns]
  return table(all, rows, { ...extras, problems })
}

/** Shows the brokers that have carried out a command, and what it did there. */
export function brokerResults(
  answers: Answers<OfBroker<unknown>>,
  result: string,
  notes: readonly string[] = [],
): TableOutput {
  return brokerTable(answers, [column('result', 'RESULT')], () => ({ result }), { notes })
}

/** `1 message`, `2 messages`. */
export function countOf(count: number, one: string): string {
  return `${count} ${one}${count === 1 ? '' : 's'}`
}
