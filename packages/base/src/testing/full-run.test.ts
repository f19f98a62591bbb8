import { doesNotThrow, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { assertBound, isFullRun } from './full-run.ts'

test('an exceeded bound fails only the timing run', (t) => {
  const env: Record<string, string> = {}
  t.mock.property(process, 'env', env)
  doesNotThrow(() => assertBound(false, 'took 3 s'))
  env['APOGEE_FULL'] = '1'
  doesNotThrow(() => assertBound(false, 'took 3 s'))
  env['APOGEE_TIMING'] = '1'
  throws(() => assertBound(false, 'took 3 s'), { message: 'took 3 s' })
  doesNotThrow(() => assertBound(true, 'took 1 s'))
})

test('APOGEE_FULL rejects values other than 1', (t) => {
  t.mock.property(process, 'env', { APOGEE_FULL: 'true' })
  throws(isFullRun, /APOGEE_FULL must be 1 or unset, but is "true"/)
})
