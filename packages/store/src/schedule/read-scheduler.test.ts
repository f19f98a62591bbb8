import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { Clock, DiskFile } from '@apogee/env'
import { NodeClock } from '@apogee/env/node'
import { SimClock } from '@apogee/env/sim'
import { ReadFor, type ReadOwner } from './read-owner.ts'
import { ReadScheduler, TURN_WAIT_MS } from './read-scheduler.ts'

/** A scheduler whose clock can be told that work has taken time, and a file whose reads take a millisecond. */
function setUp(coldReadShare = 0.1) {
  const sim = new SimClock()
  const time = { spentMs: 0, idleMs: 0 }
  const clock: Clock = {
    monotonicMs: () => sim.monotonicMs() + time.spentMs,
    idleMs: () => time.idleMs,
    wallMs: () => sim.wallMs(),
    after: (delayMs, task) => sim.after(delayMs, task),
    soon: (task) => sim.soon(task),
    endOfEvent: (task) => sim.endOfEvent(task),
  }
  const reads = new ReadScheduler({ flushDiskType: 'SYNC_FLUSH', coldReadShare }, clock)
  const file: Pick<DiskFile, 'path' | 'read'> = {
    path: 'file',
    read: (_into, _at, length, _position, done) => void sim.after(1, () => done(null, length)),
  }
  return { sim, time, clock, reads, file }
}

const group = (name: string): ReadOwner => ({ purpose: 'consume', name, isUrgent: false })
const LARGE = Buffer.alloc(512 << 10)
const hung: Pick<DiskFile, 'path' | 'read'> = { path: 'hung', read: () => {} }

test('background work takes its share of the event loop while producers send, and all of it afterwards', () => {
  const { clock, reads, sim, time } = setUp()
  reads.loop.lastMessageMs = () => clock.monotonicMs()
  const order: number[] = []
  for (let i = 0; i < 200; i++) {
    reads.run(ReadFor.scrub, () => {
      order.push(i)
      time.spentMs += 0.1
    })
  }
  ok(order.length < 20, `${order.length} tasks ran at once`)
  sim.runFor(50)
  ok(order.length > 40 && order.length < 100, `${order.length} tasks of 0.1 ms ran in 50 ms`)
  reads.loop.lastMessageMs = () => Number.NEGATIVE_INFINITY
  sim.runFor(2)
  deepEqual(
    order,
    Array.from({ length: 200 }, (_, i) => i),
  )
})

test('background work also gets a part of the idle time', () => {
  const { clock, reads, sim, time } = setUp(0)
  reads.loop.lastMessageMs = () => clock.monotonicMs()
  let count = 0
  for (let i = 0; i < 200; i++) {
    reads.run(ReadFor.scrub, () => {
      count++
      time.spentMs += 0.25
    })
  }
  sim.runFor(10)
  equal(count, 4)
  time.idleMs += 1
  sim.runFor(10)
  equal(count, 6)
})

test('background work is charged for the promise reactions that it causes', async () => {
  const { clock, reads, time } = setUp()
  clock.afterReactions = (task) => new NodeClock().afterReactions(task)
  reads.loop.lastMessageMs = () => clock.monotonicMs()
  await reads.turn(ReadFor.keyQuery)
  await Promise.resolve()
  time.spentMs += 5
  await setImmediate()
  time.spentMs += 30
  equal(reads.loop.isFree(clock.monotonicMs()), false)
  time.spentMs += 10
  equal(reads.loop.isFree(clock.monotonicMs()), true)
})

test('purposes share by cost, and so do the groups within one', () => {
  const { file, reads, sim } = setUp()
  const bytes = new Map<string, number>()
  const keepReading = (name: string, owner: ReadOwner, size: number): void =>
    reads.run(owner, () => {
      bytes.set(name, (bytes.get(name) ?? 0) + size)
      reads.read(owner, file, LARGE.subarray(0, size), 0, () => keepReading(name, owner, size))
    })
  for (let i = 0; i < 20; i++) {
    keepReading('large', group('large'), 400 << 10)
    keepReading('small', group('small'), 40 << 10)
    keepReading('replica', ReadFor.replica, 120 << 10)
  }
  sim.runFor(2000)
  const total = [...bytes.values()].reduce((sum, one) => sum + one)
  const shares = [...bytes].map(([name, one]) => [name, Math.round((20 * one) / total) / 20])
  deepEqual(Object.fromEntries(shares), { large: 0.25, small: 0.25, replica: 0.5 })
})

test('more background reads are in flight while no sender waits for a sync', () => {
  const started = (isSyncing: boolean): number => {
    const { file, reads } = setUp()
    let count = 0
    if (isSyncing) reads.synced(1)
    for (let i = 0; i < 10; i++) {
      reads.run(ReadFor.backup, () => {
        count++
        reads.read(ReadFor.backup, file, LARGE.subarray(0, 256 << 10), 0, () => {})
      })
    }
    return count
  }
  deepEqual([started(true), started(false)], [2, 8])
})

test('an urgent owner does not wait for background reads that hang', () => {
  const { reads } = setUp()
  const ran: string[] = []
  reads.synced(1)
  reads.read(ReadFor.backup, hung, LARGE, 0, () => {})
  reads.run(group('lagging'), () => ran.push('lagging'))
  reads.run(ReadFor.write, () => ran.push('write'))
  deepEqual(ran, ['write'])
})

test('a turn that can be dropped is dropped after its wait, or when the store closes', () => {
  const { reads, sim } = setUp()
  const events: string[] = []
  const ask = (name: string): void =>
    reads.run(
      group('g'),
      () => events.push(`${name} ran`),
      () => events.push(`${name} late`),
    )
  reads.synced(1)
  reads.read(ReadFor.backup, hung, LARGE, 0, () => {})
  ask('first')
  sim.runFor(TURN_WAIT_MS - 1)
  ask('second')
  deepEqual(events, [])
  sim.runFor(1000)
  deepEqual(events, ['first late'])
  reads.drain()
  deepEqual(events, ['first late', 'second late'])
})

test('the load counts bytes by purpose, and forgets groups that have stopped reading', () => {
  const { file, reads, sim } = setUp()
  const latencies: number[] = []
  reads.load.onRead = (tookMs) => latencies.push(tookMs)
  reads.read(group('a'), file, LARGE.subarray(0, 100), 0, () => {})
  reads.read(group('b'), file, LARGE.subarray(0, 300), 0, () => {})
  void reads.turn(ReadFor.scrub, 50)
  sim.runFor(10)
  const { readBytes, readCount } = reads.load
  deepEqual(
    [readBytes.consume, readCount.consume, readBytes.scrub, latencies],
    [400, 2, 50, [1, 1]],
  )
  deepEqual(reads.load.topGroups(1), [{ group: 'b', bytesPerSecond: 300 }])
  sim.runFor(61_000)
  deepEqual(reads.load.topGroups(1), [])
})

test('the load reports slow syncs until they are fast again', () => {
  const { reads, sim } = setUp()
  const syncFor = (tookMs: number): void => {
    for (let i = 0; i < 60; i++) {
      sim.runFor(100)
      reads.synced(tookMs)
    }
  }
  syncFor(80)
  deepEqual([reads.load.status().slowsWrites, reads.load.status().syncMs], [true, 80])
  syncFor(2)
  deepEqual([reads.load.status().slowsWrites, reads.load.status().syncMs], [false, 2])
})

test('reading ahead resumes soon after an urgent read, but not after a sync that senders wait for', () => {
  const { file, reads, sim } = setUp()
  const mayReadAheadAfter = (ms: number): boolean => {
    sim.runFor(ms)
    reads.run(group('g'), () => {})
    return reads.hasSpareRoom(group('g'))
  }
  reads.read({ ...group('tail'), isUrgent: true }, file, Buffer.alloc(100), 0, () => {})
  deepEqual([10, 100].map(mayReadAheadAfter), [false, true])
  reads.synced(1)
  deepEqual([1000, 10_000].map(mayReadAheadAfter), [false, true])
})
