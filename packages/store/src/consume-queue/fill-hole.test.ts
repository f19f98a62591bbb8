import { deepEqual, equal, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { powerCut } from '@apogee/env/sim'
import type { ConsumeQueues } from './consume-queues.ts'
import { fillHole } from './fill-hole.ts'
import { flush, makeWorld, openQueues, unitsOf, type World } from './queues.fixture.ts'

const LOG_MIN = 2 ** 40
/** The first offset of a queue file. */
const FILE_START = 5_000_000_000
const DAMAGED = 2

const positionOf = (index: number): number => LOG_MIN + index * 100

function openReplica(world: World): ConsumeQueues {
  const queues = openQueues(world, { isReplica: () => true })
  queues.setLogRange(LOG_MIN, positionOf(10))
  return queues
}

function repair(queues: ConsumeQueues, first: number, index: number): void {
  const unit = { physicalOffset: positionOf(index), size: 100, tagsCode: 0 }
  fillHole(queues.queue('T', 0), first + index, { ...unit, damagedFrom: 0, damagedTo: 0 })
}

const BEFORE_REPAIR = {
  'has no units': () => {},
  'was advanced past them': (queues: ConsumeQueues, next: number) =>
    queues.advance('T', 0, next, -1),
  'has started after them': (queues: ConsumeQueues, next: number) =>
    queues.queue('T', 0).put(next, positionOf(DAMAGED), 100, 0),
}

for (const [state, prepare] of Object.entries(BEFORE_REPAIR)) {
  test(`the oldest records of a queue are readable after their repair, if it ${state}`, () => {
    for (let first = FILE_START - 3; first <= FILE_START + 1; first++) {
      for (const sync of [null, false, true]) {
        const world = makeWorld(1)
        const queues = openReplica(world)
        prepare(queues, first + DAMAGED)
        if (sync !== null) equal(flush(world, queues, { sync, all: true }), null)
        for (let index = 0; index < DAMAGED; index++) repair(queues, first, index)
        const queue = queues.queue('T', 0)
        if (queue.maxOffset <= first + DAMAGED)
          queue.put(first + DAMAGED, positionOf(DAMAGED), 100, 0)
        const expected = [0, 1, 2].map((i) => [first + i, positionOf(i), 100, 0])
        deepEqual(unitsOf(world, queues, 'T', 0), expected)
        equal(flush(world, queues), null)
        equal(queue.context.dirtyUnits, 0)
        world.disk = world.disk.crash(powerCut(new Prng(first)), world.clock)
        deepEqual(unitsOf(world, openReplica(world), 'T', 0), expected)
      }
    }
  })
}

test('a repair before the start of a queue waits for the flush that writes its fillers', () => {
  const world = makeWorld(1)
  const queues = openReplica(world)
  queues.advance('T', 0, FILE_START + DAMAGED, -1)
  queues.flush({ sync: true, all: true }, () => {})
  throws(() => repair(queues, FILE_START, 0), { code: 'CONSUME_QUEUE_BUSY' })
  world.clock.runUntil(() => !queues.flushing)
  repair(queues, FILE_START, 0)
  equal(queues.queue('T', 0).minOffset(), FILE_START)
})
