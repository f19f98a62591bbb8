import { deepEqual } from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { chinese } from './chinese.ts'

test('each translation has the values of its English text', () => {
  const valuesOf = (text: string): string[] => [...new Set(text.match(/\{\w+\}/g))].sort()
  for (const [english, translated] of Object.entries(chinese))
    deepEqual(valuesOf(translated), valuesOf(english), english)
})

test('the pages use each text', () => {
  const files = globSync(join(import.meta.dirname, '../**/*.{ts,tsx}')).filter(
    (path) => !path.includes('chinese'),
  )
  const code = files.map((path) => readFileSync(path, 'utf8')).join('')
  deepEqual(
    Object.keys(chinese).filter(
      (text) => !code.includes(`'${text}'`) && !code.includes(`"${text}"`),
    ),
    [],
  )
})
