import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import type { LogFiles } from '../commit-log/log-files.ts'
import { DamageReport } from '../damage-report.ts'
import { RangeTable } from './range-table.ts'

const READ = { rejected: 1 }

class Table extends RangeTable {
  readonly log: { minOffset: number }
  readonly damage: DamageReport

  constructor() {
    const files = { minOffset: 0, startOf: () => 0, pathOf: () => 'log' }
    const damage = new DamageReport()
    super(files as unknown as LogFiles, damage)
    this.log = files
    this.damage = damage
  }

  get states(): string[] {
    return this.all.map(
      ({ from, read, state, to }) => `${from}-${to} ${state}${read ? ' read' : ''}`,
    )
  }

  /** The numbers of found and repaired records, and the starts of the listed ones. */
  published(): [number, number, (number | undefined)[]] {
    this.publish()
    const { foundByKind, open, repairedByKind } = this.damage
    return [foundByKind.record, repairedByKind.record, open.map(({ from }) => from)]
  }

  read(from: number, to: number): boolean {
    return this.suspect({ from, to, kind: 'record', state: 'suspected', read: READ })
  }
}

test('a scan confirms a suspected or skipped record, and keeps the details that its reader reported', () => {
  const table = new Table()
  deepEqual([table.read(10, 20), table.read(15, 25), table.read(30, 40)], [true, false, true])
  table.markLost(30, 40)
  deepEqual(table.states, ['10-20 suspected read', '30-40 skipped read'])
  deepEqual([table.confirm(10, 20, 'record'), table.confirm(30, 40, 'record')], [true, true])
  deepEqual(table.states, ['10-20 fetching read', '30-40 lost read'])
})

test('a range that differs from the skipped record is requested again', () => {
  for (const [from, to] of [
    [5, 20],
    [10, 25],
  ] as const) {
    const table = new Table()
    table.read(10, 20)
    table.markLost(10, 20)
    table.confirm(from, to, 'record')
    deepEqual(table.states, [`${from}-${to} fetching`])
  }
})

test('adjacent ranges merge, and known or empty ranges change nothing', () => {
  const table = new Table()
  table.confirm(10, 20, 'record')
  table.confirm(30, 40, 'record')
  table.markLost(10, 20)
  const again = [table.confirm(10, 20, 'record'), table.confirm(12, 18, 'record')]
  deepEqual([...again, table.confirm(50, 50, 'record')], [false, false, false])
  deepEqual(table.states, ['10-20 lost', '30-40 fetching'])
  table.confirm(20, 30, 'record')
  deepEqual([table.states, table.all[0]!.kind], [['10-40 fetching'], 'record'])
  table.confirm(40, 50, 'log_file')
  table.confirm(50, 60, 'record')
  deepEqual([table.states, table.all[0]!.kind], [['10-60 fetching'], 'log_file'])
})

test('only ranges that lie within the bounds are marked as lost', () => {
  const table = new Table()
  for (const from of [10, 30, 50]) table.confirm(from, from + 10, 'record')
  table.markLost(11, 59)
  deepEqual(table.states, ['10-20 fetching', '30-40 lost', '50-60 fetching'])
})

test('a removal splits a confirmed range, drops a suspected one, and leaves neighboring ranges unchanged', () => {
  const table = new Table()
  for (const from of [10, 20, 30, 50]) table.read(from, from + 10)
  table.confirm(50, 60, 'record')
  table.remove(20, 30)
  deepEqual(table.states, ['10-20 suspected read', '30-40 suspected read', '50-60 fetching read'])
  table.remove(12, 14)
  table.remove(52, 54)
  deepEqual(table.states, ['30-40 suspected read', '50-52 fetching', '54-60 fetching'])
})

test('a range that grows or shrinks counts as one finding', () => {
  const table = new Table()
  table.confirm(20, 30, 'record')
  table.confirm(70, 80, 'record')
  deepEqual(table.published(), [2, 0, [20, 70]])
  table.confirm(10, 40, 'record')
  table.confirm(90, 95, 'record')
  deepEqual(table.published(), [3, 0, [70, 10, 90]])
  table.remove(10, 15)
  deepEqual(table.published(), [3, 0, [70, 90, 15]])
  table.damage.found({ kind: 'queue', file: 'queue', from: 15 })
  table.remove(15, 16)
  deepEqual(table.published(), [3, 0, [70, 90, 15, 16]])
  table.remove(0, 50)
  deepEqual(table.published(), [3, 1, [70, 90, 15]])
})

test('damage that retention deletes stays in the report, and is not counted as repaired', () => {
  const table = new Table()
  table.confirm(10, 20, 'record')
  table.confirm(30, 50, 'record')
  table.publish()
  for (const start of [20, 40]) {
    table.log.minOffset = start
    table.remove(0, start)
    deepEqual(table.published(), [2, 0, [10, 30]])
  }
})

test('a loss is returned once, with the details that its reader reported', () => {
  const table = new Table()
  table.read(10, 20)
  deepEqual(table.publish(), [])
  table.markLost(10, 20)
  const damage = { kind: 'record', file: 'log', from: 10, to: 20 }
  deepEqual(table.publish(), [{ damage, read: READ }])
  deepEqual(table.publish(), [])
})

test('a full table joins the closest ranges, and splits none', () => {
  const table = new Table()
  for (let i = 0; i < 999; i++) table.confirm(i * 10, i * 10 + 5, 'record')
  table.remove(1, 3)
  table.remove(11, 13)
  deepEqual(table.states.slice(0, 3), ['0-1 fetching', '3-5 fetching', '10-15 fetching'])
  table.confirm(26, 27, 'record')
  deepEqual([table.all.length, table.states[3]], [1000, '20-27 fetching'])
  equal(table.overlapping(5, 10).length, 0)
})
