import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import Table from 'cli-table3'
import { type TableLayout, tableText } from './table.ts'

const COLUMNS = [
  { title: 'NAME', align: 'left' },
  { title: 'COUNT', align: 'right' },
  { title: 'WHAT', align: 'left' },
] as const
const LAYOUT: TableLayout = { hasHeaders: true, columns: null, styleHeader: (text) => text }

test('columns stand two apart without borders or blanks at the end; numbers stand right', () => {
  const text = tableText(
    COLUMNS,
    [
      ['a', '5', 'x'],
      ['longer', '123456', ''],
    ],
    LAYOUT,
  )
  equal(text, 'NAME     COUNT  WHAT\na            5  x\nlonger  123456\n')
})

test('wide characters take two columns', () => {
  const lines = tableText(
    COLUMNS,
    [
      ['世界', '1', 'x'],
      ['abcd', '2', 'y'],
    ],
    LAYOUT,
  ).split('\n')
  deepEqual(lines.slice(1, 3), ['世界      1  x', 'abcd      2  y'])
})

test('without headers there are only rows, and without rows nothing', () => {
  equal(tableText(COLUMNS, [['a', '1', 'x']], { ...LAYOUT, hasHeaders: false }), 'a  1  x\n')
  equal(tableText(COLUMNS, [], { ...LAYOUT, hasHeaders: false }), '')
  equal(tableText(COLUMNS, [], LAYOUT), 'NAME  COUNT  WHAT\n')
})

test('on a terminal lines fit: the widest column gives way, the others stay whole', () => {
  const rows = [['topic-1', '17', 'w'.repeat(200)]]
  const lines = tableText(COLUMNS, rows, { ...LAYOUT, columns: 60 })
    .trimEnd()
    .split('\n')
  for (const line of lines) ok(line.length <= 60, `${line.length}: ${line}`)
  ok(lines[1]!.startsWith('topic-1     17  www'))
  ok(lines[1]!.endsWith('…'))
})

test('a terminal too narrow for anything still shows something of every column', () => {
  const rows = [['n'.repeat(30), '1', 'w'.repeat(30)]]
  const [, line] = tableText(COLUMNS, rows, { ...LAYOUT, columns: 5 }).split('\n')
  ok(line!.includes('n…') && line!.includes('w…'), line!)
})

test('wrapped text continues in its column, and wide characters are truncated to fit', () => {
  const columns = [COLUMNS[0], { ...COLUMNS[2], wraps: true }]
  const rows = [
    ['世界世界世界世界', 'short'],
    ['a', 'one two three four'],
  ]
  const text = tableText(columns, rows, { ...LAYOUT, columns: 22 })
  equal(text, 'NAME        WHAT\n世界世界…   short\na           one two\n            three four\n')
})

test('the library, whose time is quadratic, never gets more than one row of a long table', (t) => {
  const laidOut = t.mock.method(Table.prototype, 'toString').mock
  const rows = Array.from({ length: 20_000 }, (_, n) => [n < 9 ? '世界' : `t${n}`, `${n}`, 'x'])
  const lines = tableText(COLUMNS, rows, LAYOUT).split('\n')
  deepEqual([lines[1], lines[20_000]], ['世界        0  x', 't19999  19999  x'])
  deepEqual(new Set(laidOut.calls.map((call) => (call.this as unknown[]).length)), new Set([1]))
})
