import { deepEqual, equal, ok } from 'node:assert/strict'
import { connect } from 'node:net'
import { type TestContext, test } from 'node:test'
import { discardSocket } from '../discard-socket.ts'
import { BATCH_MS_MAX, BATCH_TURNS_MAX, RECENT_MS } from './accepts.ts'
import { NodeClock } from './clock.ts'
import { NodeNet } from './net.ts'

const clock = new NodeClock()
let nowMs = 0

/** Connects clients at once, beside a chain of `soon` tasks. Returns how many were accepted before each task. */
async function acceptBesideTasks(t: TestContext, clients: number, acceptMs = 0): Promise<number[]> {
  nowMs += RECENT_MS
  t.mock.method(performance, 'now', () => nowMs)
  let accepted = 0
  const { promise: listening, resolve } = Promise.withResolvers<number>()
  const listener = new NodeNet().listen(
    { host: '127.0.0.1', port: 0 },
    (socket) => {
      discardSocket(socket)
      accepted++
      nowMs += acceptMs
    },
    (_, port) => resolve(port),
  )
  const port = await listening
  for (let count = 0; count < clients; count++) connect(port, '127.0.0.1').on('error', () => {})
  const batches: number[] = []
  while (accepted < clients) {
    const before = accepted
    await new Promise<void>((done) => clock.soon(done))
    batches.push(accepted - before)
  }
  await new Promise<void>((done) => listener.close(done))
  return batches
}

test('a busy event loop accepts its backlog in batches of bounded size', async (t) => {
  const batches = await acceptBesideTasks(t, 8 * BATCH_TURNS_MAX)
  equal(Math.max(...batches), BATCH_TURNS_MAX)
  ok(batches.filter((size) => size === BATCH_TURNS_MAX).length >= 6, String(batches))
  equal(clock.isAccepting(), true)
  nowMs += RECENT_MS
  equal(clock.isAccepting(), false)
})

test('slow turns end a batch early', async (t) => {
  const batches = await acceptBesideTasks(t, 4 * BATCH_TURNS_MAX, BATCH_MS_MAX / 2)
  equal(Math.max(...batches), 3)
})

test('a single connection is not a backlog', async (t) => {
  await acceptBesideTasks(t, 1)
  equal(clock.isAccepting(), false)
})

test('tasks keep their order when batches begin and end', async (t) => {
  const scheduled: number[] = []
  const ran: number[] = []
  const scheduleInEachTurn = (): void => {
    const index = scheduled.length
    scheduled.push(index)
    clock.soon(() => ran.push(index))
    next = setImmediate(scheduleInEachTurn)
  }
  let next = setImmediate(scheduleInEachTurn)
  await acceptBesideTasks(t, 3 * BATCH_TURNS_MAX)
  clearImmediate(next)
  await new Promise<void>((done) => clock.soon(done))
  deepEqual(ran, scheduled)
})
