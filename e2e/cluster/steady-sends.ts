// Checks that a cluster accepts messages all the time, for example a Raft group while its followers fail.

import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { assertBound } from '@apogee/base/testing'
import type { BrokerNode } from '../harness/broker-node.ts'
import type { Cluster } from '../harness/cluster.ts'
import type { Load } from '../kill/load.ts'

const PAUSE_MS_MAX = 1000
const POLL_MS = 10

/**
 * Runs `trouble` and returns the longest time without a SEND_OK meanwhile. Returns infinity when the group has another
 * leader afterwards.
 */
export async function longestPauseMs(
  group: Cluster,
  leader: BrokerNode,
  load: Load,
  trouble: () => Promise<void>,
): Promise<number> {
  let [isOver, longestMs, sinceMs] = [false, 0, performance.now()]
  let { acknowledged } = load.counts
  const watch = async (): Promise<void> => {
    while (!isOver) {
      const asleepMs = performance.now()
      await sleep(POLL_MS)
      // While this process got no core, it could neither send nor read answers. That is no pause of the brokers.
      sinceMs += Math.max(0, performance.now() - asleepMs - POLL_MS)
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

/** Checks that the longest pause was short. */
export function assertSteady(t: TestContext, pauseMs: number): void {
  t.diagnostic(`at most ${Math.round(pauseMs)} ms without SEND_OK`)
  assertBound(pauseMs <= PAUSE_MS_MAX, `no SEND_OK for ${Math.round(pauseMs)} ms`)
}
