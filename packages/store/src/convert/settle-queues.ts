// Compares the new queues with the old ones, and applies the facts that only the old ones have.
import { StartOver } from './conversion.ts'
import type { PartialStore } from './partial-store.ts'
import { lackOfMessages } from './source-files.ts'
import type { SourceQueues } from './source-queues.ts'

const LIGHT_QUEUE_PREFIX = '%LMQ%'

/** Throws CONVERT_SOURCE_DAMAGED if an old queue ends below the old log offset `end`, with a message that is missing. */
export function checkQueues({ mover, state }: PartialStore, old: SourceQueues, end: number): void {
  const min = state.min - state.shift
  for (const [topic, queues] of old.topics) {
    for (const [queueId, queue] of queues) {
      if (queue.last < min || (queue.last >= end && !topic.startsWith(LIGHT_QUEUE_PREFIX))) continue
      const { end: next = 0, last = -1 } = mover.find(topic, queueId) ?? {}
      // A follower appends message 0 of a recreated topic to the queue of the deleted one.
      const isShort = last === queue.last && next > 1 && next < queue.end
      if (last < queue.last || isShort) throw lackOfMessages(topic, queueId)
    }
  }
  const lost = state.queues.find((known) => known.lostThrough >= min && !old.isDeleted(known))
  if (lost !== undefined) throw new StartOver(`the target has lost a queue of ${lost.topic}`)
}

/** Removes the queues of deleted topics, and gives expired queues their old ends. */
export function settleQueues({ mover, parts, state }: PartialStore, old: SourceQueues): void {
  for (const known of state.queues) {
    if (known.position < state.min || old.isDeleted(known)) mover.discard(known)
  }
  const unused = new Set(state.queues.map(({ topic }) => topic))
  for (const { end, topic } of state.queues) if (end > 0) unused.delete(topic)
  for (const topic of unused) if (!old.topics.has(topic)) parts.queues.deleteTopic(topic)
  for (const [topic, queues] of old.topics) {
    for (const [queueId, { end, last }] of queues) {
      const isExpired = last < state.min - state.shift && !mover.find(topic, queueId)?.end
      if (isExpired) parts.queues.advance(topic, queueId, end, state.end)
    }
  }
}

/**
 * Returns the number of messages that a crash took from the end of the old log. A seeded member copies them from the
 * others. Otherwise their queue offsets are skipped, because consumers may have passed them.
 */
export function settleLosses({ parts, state }: PartialStore, old: SourceQueues): number {
  let lost = 0
  for (const [topic, queues] of old.topics) {
    for (const [queueId, { end, last }] of queues) {
      if (last < state.cursor.offset) continue
      lost += Math.max(1, end - parts.queues.queue(topic, queueId).end)
      if (state.isMemberSpecific) parts.queues.advance(topic, queueId, end, state.end)
      else if (!state.isResumable) throw new StartOver('the log has lost its end', true)
    }
  }
  return lost
}

/** Returns the new log offset below which each topic's records are deleted, unless a queue contradicts it. */
export function deletionsOf({ parts: { queues }, state }: PartialStore): [string, number][] {
  const beginsAfter = (topic: string, queueId: number, offset: number): boolean => {
    const queue = queues.queue(topic, queueId)
    if (queue.end === 0) return true
    return queue.unitNow(queue.minOffset()) && queues.unit.physicalOffset >= offset
  }
  return state.skipped
    .map(({ deletedEnd, topic }): [string, number] => [topic, deletedEnd])
    .filter(([, end]) => end > state.min)
    .filter(([topic, end]) => queues.queuesOf(topic).every((id) => beginsAfter(topic, id, end)))
}

export function countMessages({ parts, state }: PartialStore): number {
  let count = 0
  for (const { position, queueId, topic } of state.queues) {
    if (position < state.min) continue
    const queue = parts.queues.queue(topic, queueId)
    count += queue.end - queue.minOffset()
  }
  return count
}
