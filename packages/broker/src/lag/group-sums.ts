import { TimeSlices } from '@apogee/env'
import { encodeBody, GroupSums, type TopicSums } from '@apogee/protocol'
import { lagOfTopics, type StatsOfDeps, type TopicLag } from './lag-answers.ts'

/** A group with the topics that count for its lag. */
export interface GroupReading {
  readonly group: string
  readonly members: number
  readonly topics: readonly string[]
}

/** Returns the body of the answer to GET_GROUP_SUMS. It is encoded in time slices, and reads no message from the disk. */
export async function groupSumsBody(
  deps: StatsOfDeps,
  groups: Iterable<GroupReading>,
): Promise<Buffer> {
  const slices = new TimeSlices(deps.clock)
  const parts: string[] = []
  for (const { group, members, topics } of groups) {
    const sums = lagOfTopics(deps, group, topics).map((lag) => sumsOf(deps, group, lag))
    parts.push(encodeBody(GroupSums, { group, members, topics: sums }).toString())
    if (slices.isOver()) await slices.next()
  }
  return Buffer.from(`[${parts.join(',')}]`)
}

function sumsOf({ stats }: StatsOfDeps, group: string, { queues, topic }: TopicLag): TopicSums {
  const begun = queues.filter(({ unknown }) => unknown !== 'no-offset')
  return {
    topic,
    lag: begun.reduce((sum, { lag }) => sum + lag, 0),
    inflight: begun.reduce((sum, { inflight }) => sum + inflight, 0),
    consumeTps: stats.findGroup(topic, group)?.getNums.tps(stats.tick) ?? 0,
    hasOffsets: begun.length > 0,
    // An empty queue has no lag, wherever the group will begin.
    isExact: queues.every(
      ({ lag, unknown }) => unknown === null || (unknown === 'no-offset' && lag === 0),
    ),
  }
}
