import { deepEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { CLOSE_KEEP_MS, CloseWatch, MissingMasters, SEARCH_UNTIL_MS } from './urgent-routes.ts'

const BROKERS: Record<string, readonly string[]> = {
  T: ['a', 'b'],
  U: ['a'],
  V: ['b', 'c'],
  W: [],
}
const brokersOf = (topic: string): readonly string[] => BROKERS[topic]!

test('as few topics are asked for as tell of all brokers', () => {
  const watch = new CloseWatch()
  ok(watch.isEmpty)
  for (const topic of ['T', 'U', 'V', 'W']) watch.used(topic, 0)
  deepEqual(watch.due(100, brokersOf), ['T', 'V'])
})

test('a topic that is not used any more is not asked for', () => {
  const watch = new CloseWatch()
  watch.used('T', 0)
  watch.used('U', 0)
  watch.used('U', 3_000)
  deepEqual(watch.due(CLOSE_KEEP_MS - 1, brokersOf), ['T'])
  deepEqual(watch.due(CLOSE_KEEP_MS, brokersOf), ['U'])
  deepEqual(watch.due(3_000 + CLOSE_KEEP_MS, brokersOf), [])
  ok(watch.isEmpty)
})

const all = (): boolean => true
const masters = (...names: string[]): Set<string> => new Set(names)

test('of all topics that lost a master one is asked for, and the others when it is back', () => {
  const missing = new MissingMasters()
  ok(missing.isEmpty)
  for (const topic of ['T', 'U', 'V']) {
    deepEqual(missing.routeChanged(topic, masters('a', 'b'), masters('b'), 0), [])
  }
  deepEqual(missing.due(1_000, all), ['T'])
  deepEqual(missing.due(2_000, all), ['T'])
  deepEqual(missing.routeChanged('T', masters('b'), masters('a', 'b'), 3_000), ['U', 'V'])
  ok(missing.isEmpty)
  deepEqual(missing.due(4_000, all), [])
})

test('each missing master is looked for; a topic that nobody watches is not', () => {
  const missing = new MissingMasters()
  missing.routeChanged('T', masters('a', 'b', 'c'), masters('c'), 0)
  missing.routeChanged('U', masters('b', 'c'), masters(), 0)
  deepEqual(missing.due(0, all), ['T', 'U'])
  deepEqual(
    missing.due(0, (topic) => topic === 'U'),
    ['U'],
  )
  deepEqual(
    missing.due(0, () => false),
    [],
  )
  ok(missing.isEmpty)
})

test('a master that stays away for long is left to the regular poll', () => {
  const missing = new MissingMasters()
  missing.routeChanged('T', masters('a'), masters(), 100)
  missing.routeChanged('U', masters('a'), masters(), 50_000)
  deepEqual(missing.due(SEARCH_UNTIL_MS + 99, all), ['T'])
  deepEqual(missing.due(SEARCH_UNTIL_MS + 100, all), [])
  ok(missing.isEmpty)
})
