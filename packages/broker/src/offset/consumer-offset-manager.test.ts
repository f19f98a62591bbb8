import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { runSteps, silentLogger } from '@apogee/base'
import { fc } from '@apogee/base/testing/fast-check'
import { ManualClock } from '@apogee/env/testing'
import { BrokerConfig } from '../config/broker-config.ts'
import type { BrokerConfigValues } from '../config/config-table.ts'
import { ConsumerOffsetManager } from './consumer-offset-manager.ts'
import { QueueOffsets } from './queue-offsets.ts'

function manager(values: Partial<BrokerConfigValues> = {}): ConsumerOffsetManager {
  const deps = { clock: new ManualClock(), log: silentLogger }
  return new ConsumerOffsetManager(BrokerConfig.of(values), deps)
}

test('a committed offset is read again for its group, topic and queue', () => {
  const offsets = manager()
  equal(offsets.queryOffset('g', 't', 0), -1)
  offsets.commitOffset('g', 't', 0, 5)
  offsets.commitOffset('g', 't', 9000, 7)
  equal(offsets.queryOffset('g', 't', 0), 5)
  equal(offsets.queryOffset('g', 't', 9000), 7)
  equal(offsets.queryOffset('h', 't', 0), -1)
  offsets.commitOffset('g', 't', 0, 3)
  equal(offsets.queryOffset('g', 't', 0), 3)
  equal(offsets.size, 2)
  deepEqual(offsets.whichTopicByConsumer('g'), ['t'])
  deepEqual(offsets.whichGroupByTopic('t'), ['g'])
})

test('a reset is seen at once and used up by one pull', () => {
  const offsets = manager()
  offsets.commitOffset('g', 't', 0, 5)
  equal(offsets.assignResetOffset('t', 'g', 0, 1), true)
  equal(offsets.assignResetOffset('t', 'g', -1, 1), false)
  equal(offsets.hasOffsetReset('t', 'g', 0), true)
  equal(offsets.queryOffset('g', 't', 0), 1)
  equal(offsets.queryThenEraseResetOffset('t', 'g', 0), 1)
  equal(offsets.queryThenEraseResetOffset('t', 'g', 0), -1)
  equal(offsets.queryOffset('g', 't', 0), 1)
})

test('the table has a limit, and known queues go on', () => {
  const offsets = manager({ offsetsMax: 2 })
  equal(offsets.commitOffset('g', 't', 0, 1), true)
  equal(offsets.commitOffset('g', 't', 1, 1), true)
  equal(offsets.commitOffset('g', 't', 2, 1), false)
  equal(offsets.commitOffset('g', 't', 1, 2), true)
  offsets.removeOffset('g')
  equal(offsets.size, 0)
  equal(offsets.commitOffset('g', 't', 2, 1), true)
})

test('offsets go with their topic', () => {
  const offsets = manager()
  offsets.commitOffset('g', 't', 0, 5)
  offsets.commitOffset('h', 't', 1, 9)
  offsets.cleanOffsetByTopic('t')
  equal(offsets.size, 0)
  equal(offsets.queryOffset('g', 't', 0), -1)
})

test('the lowest offset of all groups leaves out some groups and what lies before the queue', () => {
  const offsets = manager()
  offsets.commitOffset('a', 't', 0, 5)
  offsets.commitOffset('b', 't', 0, 3)
  offsets.commitOffset('c', 't', 0, 1)
  offsets.commitOffset('c', 't', 1, 1)
  const lowest = runSteps(offsets.queryMinOffsetInAllGroup('t', new Set(['c']), () => 4))
  deepEqual([...lowest], [[0, 5]])
})

test('queue offsets behave like a map whatever the queue ids', () => {
  const ids = fc.oneof(fc.nat(20), fc.integer({ min: 4090, max: 4100 }), fc.nat(1_000_000))
  fc.assert(
    fc.property(fc.array(fc.tuple(ids, fc.nat(5))), (steps) => {
      const offsets = new QueueOffsets()
      const model = new Map<number, number>()
      for (const [queueId, offset] of steps) {
        if (offset === 5) equal(offsets.delete(queueId), model.delete(queueId))
        else {
          equal(offsets.set(queueId, offset), !model.has(queueId))
          model.set(queueId, offset)
        }
        equal(offsets.size, model.size)
        equal(offsets.get(queueId), model.get(queueId) ?? -1)
      }
      deepEqual(new Map(offsets.entries()), model)
    }),
  )
})

test('offsets of pulls have the same limit, and are removed with their topic and their group', () => {
  const offsets = manager({ offsetsMax: 2 })
  for (const queueId of [0, 1, 2]) offsets.commitPullOffset('g', 'orders', queueId, 5)
  equal(offsets.queryPullOffset('g', 'orders', 1), 5)
  equal(offsets.queryPullOffset('g', 'orders', 2), -1)
  offsets.commitPullOffset('g', 'orders', 1, 6)
  equal(offsets.queryPullOffset('g', 'orders', 1), 6)
  offsets.removeOffset('g')
  equal(offsets.queryPullOffset('g', 'orders', 1), -1)
  offsets.commitPullOffset('h', 'orders', 2, 7)
  offsets.cleanOffsetByTopic('orders')
  offsets.commitPullOffset('h', 'other', 0, 8)
  offsets.commitPullOffset('h', 'other', 1, 9)
  equal(offsets.queryPullOffset('h', 'other', 1), 9)
})

test('the topics of each group follow commits, removals and replacements', () => {
  const offsets = manager()
  const index = (): string[] =>
    Array.from(
      offsets.groups(),
      (group) => `${group}: ${offsets.whichTopicByConsumer(group).join()}`,
    )
  for (const [group, topic] of ['at', 'au', 'bt', 'cu']) offsets.commitOffset(group!, topic!, 0, 1)
  deepEqual(index(), ['a: t,u', 'b: t', 'c: u'])
  offsets.cleanOffsetByTopic('t')
  offsets.removeOffset('c')
  deepEqual(index(), ['a: u'])
  offsets.replaceAll([{ topic: 'v', group: 'd', offsets: [[0, 1]] }], null)
  deepEqual(index(), ['d: v'])
})

test('takeRewind reports each lowered or removed offset once, and no raised one', () => {
  const merge = (offsets: ConsumerOffsetManager, offset: number): void =>
    offsets.merge([{ topic: 't', group: 'g', offsets: [[0, offset]] }])
  const changes: [change: (offsets: ConsumerOffsetManager) => unknown, isRewind: boolean][] = [
    [(offsets) => offsets.commitOffset('g', 't', 0, 6), false],
    [(offsets) => merge(offsets, 6), false],
    [(offsets) => offsets.commitOffset('g', 't', 0, 4), true],
    [(offsets) => merge(offsets, 4), true],
    [(offsets) => offsets.removeOffset('g'), true],
    [(offsets) => offsets.replaceAll([], null), true],
  ]
  for (const [change, isRewind] of changes) {
    const offsets = manager()
    offsets.commitOffset('g', 't', 0, 5)
    change(offsets)
    deepEqual([offsets.takeRewind(), offsets.takeRewind()], [isRewind, false], String(change))
  }
})
