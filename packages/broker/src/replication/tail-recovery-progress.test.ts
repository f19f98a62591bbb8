import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import type { LogBreak } from '../position/log-breaks.ts'
import { TimerProgress } from '../timer/core/timer-progress.ts'
import { type Merge, mergeProgress, missedRewind } from './tail-recovery-progress.ts'

type Arguments = Parameters<typeof mergeProgress>

/** Every queue has a message at each multiple of 100 in the log. The slave has delivered eight messages of each queue. */
async function merged(own: number, merge: Merge): Promise<{ level: number; timers: number }> {
  const store = {
    maxPhysicalOffset: 1000,
    minOffset: () => 0,
    maxOffset: () => 10,
    positionOf: (_topic: string, _queueId: number, offset: number) => 100 * offset,
  }
  let levels = new Map([[1, own]])
  const schedule = {
    offsets: () => levels,
    load: (loaded: Map<number, number>): void => {
      levels = loaded
    },
    onChange: () => {},
  }
  const progress = new TimerProgress()
  progress.moveTo(own)
  const timers = { progress, onChange: () => {}, forgetApacheFiles: () => {} }
  const slave = {
    delays: () => Promise.resolve({ table: { offsetTable: new Map([[1, 8]]) } }),
    timers: () => Promise.resolve({ table: { text: '{"from":8}' } }),
  }
  const owners = { schedule, store, timers } as unknown as Arguments[0]
  await mergeProgress(owners, slave as unknown as Arguments[1], merge)
  return { level: levels.get(1)!, timers: progress.from }
}

test('a master adopts the delivery progress of a slave that is ahead', async () => {
  deepEqual(await merged(2, { isReplaced: false, rewoundTo: null }), { level: 8, timers: 8 })
})

test('merging the progress of a slave that has missed a rewind does not undo the rewind', async () => {
  deepEqual(await merged(2, { isReplaced: false, rewoundTo: 300 }), { level: 2, timers: 2 })
  deepEqual(await merged(2, { isReplaced: true, rewoundTo: 300 }), { level: 2, timers: 2 })
})

test('returned messages are redelivered if their delivery was in the discarded part of the log', async () => {
  deepEqual(await merged(9, { isReplaced: true, rewoundTo: 300 }), { level: 3, timers: 3 })
})

test('a divergence or an older fork is not a missed rewind', () => {
  const fork = (position: number, atMs: number): LogBreak => {
    return { id: atMs, position, atMs, kind: 'loss', isFork: true }
  }
  const breaks = [fork(100, 10), fork(300, 20), fork(700, 30)]
  equal(missedRewind(breaks, 15, true), 300)
  equal(missedRewind(breaks, 25, true), null)
})
