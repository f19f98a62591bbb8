// Checks that a cluster accepts messages all the time, for example a Raft group while its followers fail.
import { ok } from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Load } from '../kill/load.ts'
import type { RaftGroup, RaftMember } from './raft-group.ts'

const PAUSE_MS_MAX = 1000
/** A busy machine can cause a pause or an election by itself, but hardly so often in a row. */
const TRIES = 3
const LOOK_MS = 10

/**
 * Runs `trouble` and returns the longest time without a SEND_OK meanwhile. Returns infinity when the group has another
 * leader afterwards.
 */
export async function longestPauseMs(
  group: RaftGroup,
  leader: RaftMember,
  load: Load,
  trouble: () => Promise<void>,
): Promise<number> {
  let [isOver, longestMs, sinceMs] = [false, 0, performance.now()]
  let { acknowledged } = load.counts
  const watch = async (): Promise<void> => {
    while (!isOver) {
      await sleep(LOOK_MS)
      longestMs = Math.max(longestMs, performance.now() - sinceMs)
      if (load.counts.acknowledged === acknowledged) continue
      acknowledged = load.counts.acknowledged
      sinceMs = performance.now()
    }
  }
  const watching = watch()
  try {
    await trouble()
  } finally {
    isOver = true
    await watching
  }
  return (await group.leader()) === leader ? longestMs : Number.POSITIVE_INFINITY
}

/** Calls `run`, which returns the longest pause, until this pause is short, or until it was long too often. */
export async function assertSteady(t: TestContext, run: () => Promise<number>): Promise<void> {
  const pausesMs: number[] = []
  do {
    pausesMs.push(Math.round(await run()))
    t.diagnostic(`at most ${pausesMs.at(-1)} ms without SEND_OK`)
  } while (pausesMs.at(-1)! > PAUSE_MS_MAX && pausesMs.length < TRIES)
  ok(pausesMs.at(-1)! <= PAUSE_MS_MAX, `no SEND_OK for ${pausesMs.join(', ')} ms`)
}
