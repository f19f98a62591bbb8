import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { isMalformed, lazyMap, runSteps, type Steps } from '@apogee/base'
import { fc } from '@apogee/base/testing/fast-check'
import { decodeBodySteps, encodeBodySteps } from './body-steps.ts'
import {
  anyJson,
  type BodyCodec,
  decodeBody,
  encodeBody,
  entriesOf,
  int,
  intMapOf,
  list,
  mapOf,
  nullable,
  record,
  text,
} from './codec.ts'
import { MessageQueue } from './message-queue.ts'
import { ConsumerOffsetSerializeWrapper } from './offset.ts'

const Everything: BodyCodec<object> = record({
  names: list(text()),
  table: mapOf(intMapOf(int())),
  queues: nullable(entriesOf(MessageQueue, list(int()))),
  other: anyJson(),
})

function joined(count: number, entry: (index: number) => string): string {
  return Array.from({ length: count }, (_, index) => entry(index)).join(',')
}

/** Sizes on both sides of the size up to which a value is read in one step. Keys repeat, and some members are null. */
const size = fc.constantFrom(0, 2, 40, 130, 300)
const body = fc.tuple(size, size, size, size).map(([names, groups, queues, pairs]) => {
  const numbers = (count: number): string =>
    joined(count, (i) => `${i % 120}:${i === 7 ? null : i}`)
  const key = (i: number): string => `{"brokerName":"b","queueId":${i % 100},"topic":"t"}`
  const pair = (i: number): string => `${i % 3 === 0 ? JSON.stringify(key(i)) : key(i)}:[${i}]`
  return `{${[
    `"names":[${joined(names, (i) => `"名${i}"`)}]`,
    `"table":{${joined(groups, (i) => `"g${i % 125}":{${numbers(i === 1 ? queues : 1)}}`)}}`,
    `"queues":{${joined(pairs, pair)}}`,
    `"Names":["ignored"]`,
    `"OTHER":{${numbers(names)}}`,
    `"unknown":[${joined(queues, String)}]`,
  ].join(',')}}`
})
const damage = fc.array(
  fc.tuple(fc.nat(), fc.nat(2), fc.constantFrom('', '1', 'x', '"', ',', '[]', '{}', '}', '.5')),
  { maxLength: 2 },
)
const limits = fc.record(
  {
    valuesMax: fc.integer({ min: 0, max: 9000 }),
    depthMax: fc.integer({ min: 2, max: 8 }),
    refusesDuplicates: fc.boolean(),
  },
  { requiredKeys: [] },
)

test('decoding and encoding in steps give the values, errors and bytes of the plain functions', () => {
  fc.assert(
    fc.property(body, damage, limits, (whole, edits, limit) => {
      let json = whole
      for (const [seed, length, inserted] of edits) {
        const at = seed % json.length
        json = json.slice(0, at) + inserted + json.slice(at + length)
      }
      const bytes = Buffer.from(json)
      const expected = decodeBody(Everything, bytes, limit)
      deepEqual(runSteps(decodeBodySteps(Everything, bytes, limit)), expected)
      if (isMalformed(expected)) return
      for (const spelling of ['fastjson', 'standard', 'pretty'] as const) {
        const written: Buffer = runSteps(encodeBodySteps(Everything, expected, spelling))
        ok(written.equals(encodeBody(Everything, expected, spelling)))
      }
    }),
    { numRuns: 150 },
  )
})

test('a large value of the wrong type gives the same error in steps', () => {
  const values = [`[${joined(300, String)}]`, `{${joined(300, (i) => `"k${i}":[]`)}}`]
  for (const value of values) {
    for (const json of [
      value,
      ...['names', 'table', 'queues', 'Names', 'Table'].map((it) => `{"${it}":${value}}`),
    ]) {
      const bytes = Buffer.from(json)
      deepEqual(runSteps(decodeBodySteps(Everything, bytes)), decodeBody(Everything, bytes))
    }
  }
})

/** Returns the result, and the most work that `counter` has counted in one step. */
function largestStep<T>(steps: Steps<T>, counter: { work: number }): [T, number] {
  for (let most = 0; ; ) {
    counter.work = 0
    const step = steps.next()
    most = Math.max(most, counter.work)
    if (step.done === true) return [step.value, most]
  }
}

test('no step handles more than a few entries of a nested table', () => {
  const counter = { work: 0 }
  const count = (value: unknown): number => {
    counter.work++
    return Number(value)
  }
  const counted: BodyCodec<number> = { encode: count, decode: count }
  const codec = list(mapOf(nullable(list(counted))))
  const value = [new Map([['a', Array.from({ length: 10_000 }, (_, index) => index)]])]
  const [bytes, written] = largestStep(encodeBodySteps(codec, value), counter)
  const [decoded, read] = largestStep(decodeBodySteps(codec, bytes), counter)
  equal(String(bytes), JSON.stringify([Object.fromEntries(value[0]!)]))
  deepEqual(decoded, value)
  ok(written <= 32 && read <= 32, `${written} written and ${read} read in one step`)
})

test('a generator can replace a map', () => {
  const offsetTable = lazyMap(['a@g', 'b@g'], (key) => [key, [[0, 7] as const]] as const)
  const steps = encodeBodySteps(ConsumerOffsetSerializeWrapper, { offsetTable, dataVersion: null })
  equal(String(runSteps(steps)), '{"offsetTable":{"a@g":{0:7},"b@g":{0:7}}}')
})
