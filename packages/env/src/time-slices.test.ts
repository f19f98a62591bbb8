import { deepEqual, equal, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import type { Steps } from '@apogee/base'
import type { Clock } from './ports.ts'
import { inSlices, runInSlices } from './time-slices.ts'

function fakeClock(): Clock & { nowMs: number; tasks: (() => void)[] } {
  return {
    nowMs: 0,
    tasks: [],
    monotonicMs() {
      return this.nowMs
    },
    soon(task) {
      this.tasks.push(task)
    },
    wallMs: () => 0,
    after: () => ({ cancel: () => undefined }),
    endOfEvent: (task) => task(),
  }
}

function* repeat(count: number, work: (index: number) => void): Steps<number> {
  for (let index = 0; index < count; index++) {
    work(index)
    yield
  }
  return count
}

/** Returns the number of steps in each turn of the event loop. */
function stepsPerTurn(count: number, stepMs: number): number[] {
  const clock = fakeClock()
  const turns = [0]
  const steps = repeat(count, () => {
    turns[turns.length - 1]!++
    clock.nowMs += stepMs
  })
  let result = 0
  runInSlices(clock, steps, (value) => {
    result = value
  })
  for (const task of clock.tasks) {
    turns.push(0)
    task()
  }
  equal(result, count)
  return turns
}

test('short work finishes at once, and a slice ends after 2 ms or 1,000 steps', () => {
  deepEqual(stepsPerTurn(10, 0), [10])
  deepEqual(stepsPerTurn(9, 0.5), [4, 4, 1])
  deepEqual(stepsPerTurn(2500, 0), [1000, 1000, 500])
})

test('an exception in a later slice rejects the promise', async () => {
  const clock = fakeClock()
  const steps = repeat(2000, (index) => {
    if (index === 1500) throw new Error('step failed')
  })
  const result = inSlices(clock, steps)
  for (const task of clock.tasks) task()
  await rejects(result, /step failed/)
})
