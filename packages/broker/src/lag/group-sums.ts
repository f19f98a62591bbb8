import { dlqTopicOf, type GroupHealth, OffsetRanges, type TopicSums } from '@apogee/protocol'
import type { StatsOfDeps, TopicLag } from './lag-answers.ts'
import type { Resolutions } from './resolutions.ts'

const NEW_DEAD_LETTER_MS = 24 * 3_600_000

export type GroupSumsDeps = StatsOfDeps & { resolutions: Resolutions }

export function sumsOf(
  { stats }: StatsOfDeps,
  group: string,
  { queues, topic }: TopicLag,
): TopicSums {
  const begun = queues.filter(({ unknown }) => unknown !== 'no-offset')
  return {
    topic,
    lag: begun.reduce((sum, { lag }) => sum + lag, 0),
    inflight: begun.reduce((sum, { inflight }) => sum + inflight, 0),
    consumeTps: stats.perSecond(stats.findGroup(topic, group)?.getNums),
    hasOffsets: begun.length > 0,
    // An empty queue has no lag, wherever the group will begin.
    isExact: queues.every(
      ({ lag, unknown }) => unknown === null || (unknown === 'no-offset' && lag === 0),
    ),
  }
}

/** Ages are left unknown after the monotonic time `agesUntilMs`, because each can take a disk read. */
export async function progressOf(
  deps: StatsOfDeps,
  group: string,
  lags: readonly TopicLag[],
  agesUntilMs: number,
): Promise<GroupHealth> {
  const { clock, lag } = deps
  if (!lag.isMaster) return {}
  const nowMs = clock.wallMs()
  let oldestMs = nowMs
  let stuckQueues = 0
  for (const queue of lags.flatMap(({ queues }) => queues).filter((one) => one.lag > 0)) {
    if (await lag.isStuck(group, queue)) stuckQueues++
    const isLate = clock.monotonicMs() > agesUntilMs
    oldestMs = isLate ? -1 : Math.min(oldestMs, await lag.oldestMs(queue))
  }
  return { stuckQueues, oldestAgeMs: oldestMs < 0 ? undefined : nowMs - oldestMs }
}

export async function deadLettersOf(deps: GroupSumsDeps, group: string): Promise<GroupHealth> {
  const { clock, resolutions, store, topics } = deps
  const topic = dlqTopicOf(group)
  const sinceMs = clock.wallMs() - NEW_DEAD_LETTER_MS
  const counts = { deadLetters: 0, newDeadLetters: 0 }
  for (let id = 0; id < (topics.select(topic)?.readQueueNums ?? 0); id++) {
    const { dismissed, resent } = await resolutions.of(group, id)
    const openFrom = (offset: number): number =>
      new OffsetRanges([offset, store.maxOffset(topic, id)]).without(resent).without(dismissed).size
    counts.deadLetters += openFrom(store.minOffset(topic, id))
    counts.newDeadLetters += openFrom(await store.searchOffset(topic, id, sinceMs, 'lower'))
  }
  return counts
}
