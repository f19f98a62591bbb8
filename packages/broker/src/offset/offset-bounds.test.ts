import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { ManualClock } from '@apogee/env/testing'
import { BrokerConfig } from '../config/broker-config.ts'
import { offsetTable } from '../persist/tables.ts'
import { boundOffsets } from './bound-offsets.ts'
import { ConsumerOffsetManager } from './consumer-offset-manager.ts'

/** A store that knows where its queues ended when it was opened, and where they end at present. */
class FakeStore {
  readonly opened: number[]
  readonly ends: number[]

  get maxPhysicalOffset(): number {
    return 100 * this.ends.reduce((sum, end) => sum + end, 0)
  }

  constructor(...ends: number[]) {
    this.opened = ends
    this.ends = [...ends]
  }

  maxOffset(_topic: string, queueId: number): number {
    return this.ends[queueId] ?? 0
  }

  isOpened(_topic: string, queueId: number): boolean {
    return this.ends[queueId] !== this.opened[queueId]
  }

  openedOffset(_topic: string, queueId: number): number {
    return this.opened[queueId] ?? 0
  }
}

function setUp(saved: readonly number[], ...ends: number[]) {
  const warnings: object[] = []
  const log = { ...silentLogger, warn: (fields: object) => void warnings.push(fields) }
  const offsets = new ConsumerOffsetManager(BrokerConfig.of({}), { clock: new ManualClock(), log })
  offsets.load([{ topic: 'orders', group: 'g', offsets: saved.entries() }], null)
  const store = new FakeStore(...ends)
  boundOffsets(offsets, store)
  const of = (queueId: number): number => offsets.queryOffset('g', 'orders', queueId)
  const commit = (queueId: number, offset: number): number => {
    offsets.commitOffset('g', 'orders', queueId, offset)
    return of(queueId)
  }
  return { commit, of, offsets, store, warnings }
}

test('a start takes back offsets beyond the end of their queue, told once', () => {
  const { of, warnings } = setUp([349, 280, 7, 3], 280, 280, 9, 0)
  deepEqual([0, 1, 2, 3].map(of), [280, 280, 7, 0])
  const queues = [
    { queueId: 0, from: 349, to: 280 },
    { queueId: 3, from: 3, to: 0 },
  ]
  deepEqual(warnings, [{ event: 'offsets_truncated', group: 'g', topic: 'orders', queues }])
})

test('offsets at the end or before it are left as they are, and nothing is told', () => {
  const { of, warnings } = setUp([5, 0], 5, 2)
  deepEqual([of(0), of(1)], [5, 0])
  deepEqual(warnings, [])
})

test('a group whose offsets are looked at late misses nothing that came since the start', () => {
  const saved = Array.from({ length: 1000 }, () => 349)
  const { of, store, warnings } = setUp(saved, ...saved.map(() => 280))
  deepEqual(warnings, [])
  store.ends[7] = 500
  equal(of(7), 280)
  equal(warnings.length, 1)
})

test('a later start misses nothing of a queue that has grown, though its group has not come since', () => {
  const saved = Array.from({ length: 1000 }, () => 349)
  const { offsets, store } = setUp(saved, ...saved.map(() => 280))
  store.ends[7] = 500
  const text = offsetTable(offsets).encode()
  ok(text.includes('\t6:349,'))
  ok(text.includes('\t7:280,'))
})

test('the offsets that a clone reads are fitted, too', () => {
  const saved = Array.from({ length: 1000 }, () => 349)
  const { offsets, store } = setUp(saved, ...saved.map(() => 280))
  store.ends[7] = 500
  equal(offsets.queryOffsets('g', 'orders')?.get(7), 280)
})

test('a client that knows a longer log cannot commit past messages that came since', () => {
  const { commit, store } = setUp([], 280)
  store.ends[0] = 300
  equal(commit(0, 349), 280)
  equal(commit(0, 290), 290)
  // The offset stays at the new messages that the group has already consumed.
  equal(commit(0, 349), 290)
  equal(commit(0, 300), 300)
  equal(commit(0, 10), 10)
})

test('in a new store an offset is taken as it is', () => {
  equal(setUp([]).commit(0, 7), 7)
})
