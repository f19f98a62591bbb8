import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import type { FoundMessage } from '@apogee/admin'
import { ConsoleWorld } from '../testing/console-world.ts'
import { DECODE_TIME_MAX_MS, MessageViewer } from './message-viewer.ts'
import { type MessageView, PREVIEW_BYTES } from './views.ts'

test('a call truncates long fields, and stops decoding at its time limit', () => {
  let nowMs = 0
  const viewer = new MessageViewer(
    { monotonicMs: () => (nowMs += DECODE_TIME_MAX_MS) },
    { fields: 'a,b' },
  )
  const body = Buffer.from(JSON.stringify({ a: 'x'.repeat(9999), b: 1 }))
  const message = { topic: 'orders', properties: new Map(), body } as unknown as FoundMessage
  deepEqual(
    viewer.view(message).decoded!.fields.map(({ text }) => text),
    [`${'x'.repeat(PREVIEW_BYTES)}…`, '1'],
  )
  equal(viewer.view(message).decoded!.error?.code, 'BODY_TIME_LIMIT')
})

test('searches and the live tail filter by an SQL92 condition', async () => {
  const world = await ConsoleWorld.open(1, false)
  await world.bury(['[1]', '[2]', '[3]'], (text) => ({ n: text[1] }))
  const query = { topic: '%DLQ%billing', sql: 'n < 2', decode: { fields: '[0]' } }
  for (const [name, more, scanned] of [
    ['search.newest', {}, 3],
    ['search.newest', { fromOffset: 0 }, 3],
    ['search.sample', { cursor: [], max: 1 }, undefined],
  ] as const) {
    const { value } = await world.call<{ results: MessageView[]; scanned?: number }>(name, {
      ...query,
      ...more,
    })
    deepEqual(
      value.results.map(({ decoded }) => decoded!.fields[0]!.text),
      ['1'],
    )
    equal(value.scanned, scanned)
    for (const sql of ['n <', 'n = 1 m = 2'])
      match(
        (await world.call(name, { ...query, ...more, sql })).text,
        /ADMIN_USAGE.*invalid SQL92 condition/,
      )
    equal(
      (await world.call(name, { ...query, sql: ' '.repeat(2049) })).code,
      'CONSOLE_INPUT_INVALID',
    )
  }
})
