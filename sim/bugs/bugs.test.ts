import { equal, ok } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { BUGS } from './catalogue.ts'

test('every planted bug has its place in the source', () => {
  ok(BUGS.length >= 24)
  equal(new Set(BUGS.map(({ name }) => name)).size, BUGS.length)
  for (const { file, find, name } of BUGS) {
    const source = readFileSync(new URL(`../../${file}`, import.meta.url), 'utf8')
    equal(source.split(find).length, 2, `${name}: ${find}`)
  }
})
