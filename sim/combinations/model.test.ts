import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { type Case, DELAY_MS } from './dimensions.ts'
import { type Delivery, type History, messagesOf, violationsOf } from './model.ts'

const CASE: Case = {
  kind: 'timer-time',
  handling: 'forward',
  topic: 'plain',
  producer: 'java',
  client: 'java',
  consumer: 'push',
  filter: 'tag',
  start: 'timestamp-now',
  text: 'chinese',
  size: 'small',
  interruption: 'none',
}
const content = messagesOf(CASE).at(-1)!
const { name } = content
const first = { name, stage: 0, topic: 'a', reconsumeTimes: 0, atMs: DELAY_MS, content }
const forwarded = { ...first, stage: 1, topic: 'b' }
const retry = { ...forwarded, reconsumeTimes: 1, atMs: 20_000 }
const HISTORY: History = {
  topics: ['a', 'b'],
  sends: [
    { name, stage: 0, startMs: 0, endMs: 0, content },
    { name, stage: 1, startMs: DELAY_MS, endMs: DELAY_MS, content },
  ],
  deliveries: [first, forwarded, retry],
  readyMs: [0, 0],
  allowsDuplicates: false,
  slackMs: 1000,
  checkBackMs: 0,
}

function rulesOf(changes: Partial<History>, names: Case = CASE): string[] {
  return violationsOf(names, { ...HISTORY, ...changes }).map((text) => text.split(':')[0]!)
}

test('a correct history has no violations', () => {
  deepEqual(rulesOf({}), [])
})

const WRONG: Record<string, Delivery[]> = {
  lost: [first, forwarded],
  repeated: [first, first, forwarded, retry],
  unexpected: [{ ...first, name: 'old-0' }, first, forwarded, retry],
  count: [first, { ...forwarded, reconsumeTimes: 1 }, retry],
  content: [first, forwarded, { ...retry, topic: 'a' }],
  early: [{ ...first, atMs: 10 }, forwarded, retry],
  late: [first, { ...forwarded, atMs: 2 * DELAY_MS }, retry],
}
for (const [rule, deliveries] of Object.entries(WRONG)) {
  test(`the rule "${rule}" detects a wrong history`, () => {
    deepEqual(rulesOf({ deliveries }), [rule])
  })
}

test('only a message at the size limit may be refused when it is forwarded', () => {
  const sends = HISTORY.sends.with(1, { ...HISTORY.sends[1]!, refusal: 'too large' })
  const refused = { sends, deliveries: [first] }
  deepEqual(rulesOf(refused), ['refused'])
  deepEqual(rulesOf(refused, { ...CASE, size: 'properties-limit' }), [])
})

test('only a retry with full properties may skip its backoff', () => {
  const hurried = { backoffMs: 1000, deliveries: [first, forwarded, { ...retry, atMs: DELAY_MS }] }
  deepEqual(rulesOf(hurried), ['early'])
  deepEqual(rulesOf(hurried, { ...CASE, size: 'properties-limit' }), [])
})

test('a retry must not be delivered after the TTL has passed', () => {
  const names: Case = { ...CASE, handling: 'fail', topic: 'ttl-before-retry' }
  const deliveries = [first, { ...retry, stage: 0, topic: 'a' }]
  deepEqual(rulesOf({ shortTtlMs: DELAY_MS, deliveries }, names), ['repeated'])
  deepEqual(rulesOf({ shortTtlMs: DELAY_MS, deliveries: [first] }, names), [])
})

test('a duplicate of the first delivery does not keep a retry with full properties from expiring', () => {
  const names: Case = {
    ...CASE,
    handling: 'dead-letter-then-forward',
    topic: 'ttl-before-retry',
    size: 'properties-limit',
  }
  const history = { topics: ['a', 'b', 'c'], shortTtlMs: DELAY_MS, allowsDuplicates: true }
  const retried = [first, { ...first, reconsumeTimes: 1 }]
  deepEqual(rulesOf({ ...history, deliveries: [first, first] }, names), [])
  deepEqual(rulesOf({ ...history, deliveries: retried }, names), ['lost', 'lost'])
})

test("only a duplicate of a dead letter may have a higher count and keep the dead letter's topic", () => {
  const names: Case = { ...CASE, handling: 'dead-letter' }
  const topics = ['a', '%DLQ%g']
  const dead = { ...first, stage: 1, topic: '%DLQ%g', reconsumeTimes: 2 }
  const hasWrongContent = (topic: string, allowsDuplicates: boolean): boolean => {
    const deliveries = [first, dead, { ...dead, topic, reconsumeTimes: 3 }]
    return rulesOf({ topics, deliveries, allowsDuplicates }, names).includes('content')
  }
  const seen = ['a', '%DLQ%g', 'other']
  deepEqual(
    seen.map((topic) => hasWrongContent(topic, false)),
    [false, true, true],
  )
  deepEqual(
    seen.map((topic) => hasWrongContent(topic, true)),
    [false, false, true],
  )
})
