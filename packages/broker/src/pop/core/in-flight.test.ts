import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { fc } from '@apogee/base/testing/fast-check'
import { CheckPoint, OrderLock } from './check-point.ts'
import { InFlight } from './in-flight.ts'
import { ackText, checkPointText, readReviveRecord } from './revive-records.ts'

const REVIVE_QUEUES = 2

interface Step {
  readonly kind: 'add' | 'done' | 'finish' | 'rewrite'
  readonly which: number
  readonly value: number
}

const steps: fc.Arbitrary<Step[]> = fc.array(
  fc.record({
    kind: fc.constantFrom('add', 'add', 'done', 'done', 'finish', 'rewrite'),
    which: fc.nat(50),
    value: fc.nat(1000),
  }),
  { maxLength: 80 },
)

/** Adds a check point with three messages from one of four queues. */
function added(
  inFlight: InFlight,
  { value, which }: Step,
  popTime: number,
  end: number[],
): CheckPoint {
  const queue = inFlight.queue('orders', 'g', which % 4)
  const start = which % 5
  const times = { popTime, invisibleMs: 10, dueMs: value }
  const point = new CheckPoint(queue, start, [start, start + 1, start + 4], times)
  point.reviveQueueId = which % REVIVE_QUEUES
  point.reviveOffset = end[point.reviveQueueId]!++
  inFlight.wrote(point.reviveQueueId, point.reviveOffset)
  inFlight.add(point)
  inFlight.markStored(point)
  return point
}

function step(
  inFlight: InFlight,
  live: CheckPoint[],
  one: Step,
  number: number,
  end: number[],
): void {
  const point = live[one.which % Math.max(1, live.length)]
  if (one.kind === 'add' || point === undefined) {
    live.push(added(inFlight, one, number, end))
    return
  }
  if (one.kind === 'done') inFlight.done(point, one.value & 7)
  else if (one.kind === 'finish') inFlight.finish(point)
  else {
    const offset = end[point.reviveQueueId]!++
    inFlight.wrote(point.reviveQueueId, offset)
    inFlight.moved(point, offset)
  }
  if (!point.isIn) live.splice(live.indexOf(point), 1)
}

function check(inFlight: InFlight, live: readonly CheckPoint[], end: readonly number[]): void {
  equal(inFlight.size, live.length)
  const due = live.map(({ dueMs }) => dueMs)
  equal(inFlight.due.first?.dueMs ?? -1, due.length === 0 ? -1 : Math.min(...due))
  for (const point of live) equal(point.queue.find(point.startOffset, point.popTime), point)
  for (let id = 0; id < REVIVE_QUEUES; id++) {
    const offsets = live.filter((one) => one.reviveQueueId === id).map((one) => one.reviveOffset)
    equal(inFlight.neededFrom(id), Math.min(end[id]!, ...offsets))
  }
  for (let id = 0; id < 4; id++) {
    const queue = inFlight.queue('orders', 'g', id)
    const left = live.filter((one) => one.queue === queue).reduce((sum, one) => sum + one.left, 0)
    equal(queue.messages, left)
  }
}

test('messages in flight are found by their receipt, their time and their place in the log', () => {
  fc.assert(
    fc.property(steps, (all) => {
      const inFlight = new InFlight()
      const live: CheckPoint[] = []
      const end = [0, 0]
      for (const [number, one] of all.entries()) {
        step(inFlight, live, one, number, end)
        check(inFlight, live, end)
      }
      inFlight.forget('orders')
      equal(inFlight.size, 0)
      equal(inFlight.due.size, 0)
    }),
  )
})

test('a check point that is stored after its topic was deleted changes nothing', () => {
  const inFlight = new InFlight()
  const queue = inFlight.queue('orders', 'g', 2)
  const point = new CheckPoint(queue, 0, [0], { popTime: 1, invisibleMs: 10, dueMs: 0 })
  inFlight.add(point)
  inFlight.forget('orders')
  inFlight.markStored(point)
  deepEqual([inFlight.size, inFlight.due.size], [0, 0])
  // The group's offset moves only for check points of the queue's epoch.
  equal(point.epoch === queue.epoch, false)
})

test('a queue that was read in order is forgotten once all messages are acknowledged', () => {
  const inFlight = new InFlight()
  const queue = inFlight.queue('orders', 'g', 0)
  const point = new CheckPoint(queue, 0, [0], { popTime: 1, invisibleMs: 10, dueMs: 0 })
  queue.order = new OrderLock(point, '', new Map())
  inFlight.add(point)
  inFlight.markStored(point)
  inFlight.forgetIdle()
  equal(inFlight.findQueue('orders', 'g', 0), queue)
  inFlight.done(point, 1)
  inFlight.forgetIdle()
  equal(inFlight.findQueue('orders', 'g', 0), undefined)
})

test('records of others between our own are noticed', () => {
  const inFlight = new InFlight()
  inFlight.wrote(0, 0)
  inFlight.wrote(0, 3)
  equal(inFlight.knownEnd(0), 1)
  inFlight.known(0, 2)
  equal(inFlight.knownEnd(0), 2)
  inFlight.known(0, 3)
  equal(inFlight.knownEnd(0), 4)
})

test('records of the revive topic are those of Apache', () => {
  const queue = new InFlight().queue('orders', 'g', 1)
  const times = { popTime: 1_700_000_000_000, invisibleMs: 60_000, dueMs: 0 }
  const point = new CheckPoint(queue, 7, [7, 9], times)
  const text =
    '{"bm":0,"bn":"b","c":"g","d":[0,2],"it":60000,"n":2,"pt":1700000000000,"q":1,"ro":0,"so":7,"t":"orders"}'
  equal(checkPointText(point, 'b'), text)
  const place = { topic: 'orders', group: 'g', queueId: 1, startOffset: 7, popTime: times.popTime }
  const read = {
    kind: 'point',
    ...place,
    invisibleMs: 60_000,
    offsets: [7, 9],
    done: 0,
    isSuspended: false,
    order: null,
  }
  deepEqual(readReviveRecord(text), read)
  // Records of old brokers have no list: their messages follow each other.
  deepEqual(readReviveRecord(text.replace('"d":[0,2],', '')), { ...read, offsets: [7, 8] })
  deepEqual(readReviveRecord(ackText(point, [9], 'b')), { kind: 'ack', ...place, offsets: [9] })
  deepEqual(readReviveRecord(ackText(point, [7, 9], 'b')), {
    kind: 'ack',
    ...place,
    offsets: [7, 9],
  })
  for (const other of ['', '{}', 'null', '[]', '{"t":"orders"}', text.replace('60000', '-1')]) {
    equal(readReviveRecord(other), null, other)
  }
})
