import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { runSteps } from '@apogee/base'
import type { ConsoleRequest } from './exchange.ts'
import { jsonResponse, listResponse } from './responses.ts'

const results = Array.from({ length: 2500 }, (_, n) => ({ name: `é${n}`, of: new Map([['n', n]]) }))

for (const encoding of ['gzip', 'identity']) {
  test(`a long list is written in steps, with the headers and text of a short one (${encoding})`, () => {
    const request = { headers: { 'accept-encoding': encoding } } as unknown as ConsoleRequest
    const textOf = (body: unknown): string =>
      String(encoding === 'gzip' ? gunzipSync(body as Buffer) : body)
    for (const value of [{ results }, { results, problems: [] }]) {
      ok([...listResponse(request, value, {})].length >= 3)
      const stepwise = runSteps(listResponse(request, value, { 'apogee-partial': 'a' }))
      const whole = jsonResponse(request, value, { 'apogee-partial': 'a' })
      deepEqual(stepwise.headers, whole.headers)
      equal(textOf(stepwise.body), textOf(whole.body))
    }
  })
}
