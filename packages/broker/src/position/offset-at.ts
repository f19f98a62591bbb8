import type { MessageStore } from '@apogee/store'

/** Returns the offset of a queue's first message at or after a log position, or the queue's end. Throws a DiskError. */
export function offsetAt(
  store: MessageStore,
  topic: string,
  queueId: number,
  position: number,
): number {
  let low = store.minOffset(topic, queueId)
  let high = position === 0 ? low : store.maxOffset(topic, queueId)
  // Return without reading the queue, because reads fail while a queue is being rebuilt.
  if (position >= store.maxPhysicalOffset) return high
  // The first probe is the newest message, which usually decides.
  for (let at = high - 1; low < high; at = Math.floor((low + high) / 2)) {
    if (store.positionOf(topic, queueId, at) < position) low = at + 1
    else high = at
  }
  return low
}
