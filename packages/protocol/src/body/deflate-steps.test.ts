import { deepEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { inflateSync } from 'node:zlib'
import { deflateSteps } from './deflate-steps.ts'

test('input that is compressed in steps inflates to the same bytes', () => {
  for (const size of [0, 32_768, 32_769, 65_536, 300_001]) {
    const bytes = Buffer.from(Array.from({ length: size }, (_, at) => (at * at) % 251))
    const steps = deflateSteps(bytes)
    let count = 0
    let step = steps.next()
    for (; step.done !== true; step = steps.next()) count++
    deepEqual(inflateSync(step.value), bytes)
    ok(size <= 32_768 || count > 0)
  }
})
