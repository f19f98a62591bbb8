import type { MessageStore } from '@apogee/store'

/**
 * Counts the entries of a queue, from the queue offset `from` on, whose records lie in the log below `end`. Throws a
 * DiskError.
 */
export function entriesBelow(
  store: Pick<MessageStore, 'maxOffset' | 'minOffset' | 'positionOf'>,
  { from, queueId, topic }: { topic: string; queueId: number; from: number },
  end: number,
): number {
  const first = Math.max(from, store.minOffset(topic, queueId))
  let low = first
  let high = store.maxOffset(topic, queueId)
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    if (store.positionOf(topic, queueId, middle) < end) low = middle + 1
    else high = middle
  }
  return low - first
}
