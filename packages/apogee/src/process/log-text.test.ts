import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { textOf } from './log-text.ts'

const COMMON = { level: 'warn', time: '2030-01-02T03:04:05.006Z', hostname: 'h', node: 'b/n2' }

/** Returns the lines of the text, without the time. */
function linesOf(fields: object): string[] {
  const text = textOf({ ...COMMON, event: 'e', msg: 'It', ...fields }, { style: (_, one) => one })
  match(text, /^\d\d:\d\d:05\.006 /)
  return text.slice('03:04:05.006 '.length).trimEnd().split('\n')
}

test('a line of text has level, node, sentence and fields, and no JSON', () => {
  const fields = { n: 1, why: 'a b', ids: ['x', 'y'], changes: { key: null }, none: {}, err: 'no' }
  deepEqual(linesOf(fields), [
    'WARN  b/n2 It  event=e n=1 why="a b" ids=x,y changes.key=null none="" err=no',
  ])
})

test('an error shows its message and code, and its stack only when it is a bug', () => {
  const stack = 'Error: x\n    at here'
  const shown = (err: object): string[] => linesOf({ err: { message: 'x', stack, ...err } })
  deepEqual(shown({ code: 'STORE_FULL' }), ['WARN  b/n2 It: x [STORE_FULL]  event=e'])
  deepEqual(shown({ code: 'EIO', message: 'EIO: write' }), ['WARN  b/n2 It: EIO: write  event=e'])
  deepEqual(shown({}), ['WARN  b/n2 It: x  event=e', '    Error: x', '        at here'])
  equal(shown({ code: 'ERR_OUT_OF_RANGE' }).length, 3)
})

test('text from a peer cannot begin a line or reach the terminal as an escape sequence', () => {
  const bad = 'a\n03:04:05.006 ERROR b\r\x1b[2J\x9b\u202e'
  const err = { message: bad, stack: bad }
  const [first = '', ...stack] = linesOf({ msg: bad, group: bad, [bad]: [bad], err })
  for (const line of stack) match(line, /^ {4}/)
  doesNotMatch([first, ...stack].join(''), /[\p{Cc}\u202e]/u)
})
