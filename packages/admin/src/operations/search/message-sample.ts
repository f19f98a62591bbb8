// Follows the end of a topic at a cost that does not depend on its rate.
import { type Answers, inParallel } from '../answers.ts'
import type { FoundMessage } from '../message/found-message.ts'
import {
  type MessageFilter,
  matcherOf,
  newestFirst,
  Positions,
  type QueueEndsDeps,
  type QueuePosition,
  queueEnds,
  readRange,
} from './queue-ends.ts'

export interface SampleQuery extends MessageFilter {
  /** The `next` of the previous call. Without it, the call only finds the end of the topic. */
  readonly cursor?: readonly QueuePosition[] | undefined
  /** Default 50. */
  readonly max?: number | undefined
}

/** Messages that have arrived since the previous call, newest first. */
export interface MessageSample extends Answers<FoundMessage> {
  /** Number of all messages that have arrived, whether or not they match. */
  readonly arrived: number
  /** Number of those that were not read, or that match and are not returned. With 0, nothing is missing. */
  readonly skipped: number
  readonly next: readonly QueuePosition[]
}

/** The limits of one call: messages that are read for a filter, queues that are read, and bytes of each queue. */
const FILTERED_MAX = 2000
const QUEUES_MAX = 64
const QUEUE_BYTES_MAX = 1024 * 1024

export async function messageSample(
  deps: QueueEndsDeps,
  topic: string,
  query: SampleQuery,
): Promise<MessageSample> {
  const { cursor, max = 50, sql, tag, text } = query
  const isMatch = matcherOf(query)
  const { problems, results: queues } = await queueEnds(deps, topic, query)
  const positions = new Positions(cursor)
  const grown = queues
    .map((queue) => {
      const { maxOffset, minOffset } = queue
      const known = cursor === undefined ? maxOffset : (positions.get(queue) ?? minOffset)
      positions.set(queue, maxOffset)
      // A position behind the end belongs to an earlier topic of this name.
      return { queue, count: maxOffset - (known > maxOffset ? minOffset : known) }
    })
    .filter(({ count }) => count > 0)
    .sort((a, b) => b.queue.lastUpdateMs - a.queue.lastUpdateMs)
  const arrived = grown.reduce((sum, { count }) => sum + count, 0)
  const share = Math.min(1, ((tag ?? text ?? sql) === undefined ? max : FILTERED_MAX) / arrived)
  let read = 0
  const matches = await inParallel(grown.slice(0, QUEUES_MAX), async ({ count, queue }) => {
    const range = [queue.maxOffset - Math.ceil(count * share), queue.maxOffset] as const
    const { messages } = await readRange(deps.transport, queue, range, QUEUE_BYTES_MAX)
    read += messages.length
    return messages.filter(isMatch)
  })
  const found = matches.flat().sort(newestFirst)
  const skipped = arrived - read + Math.max(0, found.length - max)
  return { results: found.slice(0, max), problems, arrived, skipped, next: positions.list() }
}
