import type { MessageStore } from '@apogee/store'
import type { ConsumerOffsetManager } from './consumer-offset-manager.ts'
import { type BoundingStore, OffsetBounds } from './offset-bounds.ts'

/** Number of queues whose offsets a start compares with their ends; this takes some 20 ms. */
const QUEUES_AT_START = 200

/**
 * Bounds the offsets that a starting master has loaded, and all that are committed later. Comparing one with its queue
 * takes a moment, so only those of the first queues are compared here, and the others when their groups need them, or when
 * they are saved and their queues have grown. With a new store nothing is bounded, as in Apache's broker: no log has
 * existed before from which an offset could come. Returns whether it has lowered an offset.
 */
export function boundOffsets(
  offsets: ConsumerOffsetManager,
  store: BoundingStore & Pick<MessageStore, 'maxPhysicalOffset'>,
): boolean {
  if (offsets.size === 0 && store.maxPhysicalOffset === 0) return false
  offsets.bound(new OffsetBounds(store))
  let queuesLeft = QUEUES_AT_START
  let hasLowered = false
  for (const { group, offsets: queues, topic } of offsets.all()) {
    queuesLeft -= queues.size
    if (queuesLeft < 0) break
    const loaded = [...queues.entries()]
    offsets.queryOffsets(group, topic)
    hasLowered ||= loaded.some(([queueId, offset]) => queues.get(queueId) !== offset)
  }
  return hasLowered
}

/** Lowers all offsets to the ends of their queues once, on a broker that does not bound them. Throws a DiskError. */
export function lowerOffsets(offsets: ConsumerOffsetManager, store: BoundingStore): void {
  for (const { group, offsets: queues, topic } of offsets.all()) {
    for (const [queueId, offset] of queues.entries()) {
      const end = store.maxOffset(topic, queueId)
      if (offset > end) offsets.commitOffset(group, topic, queueId, end)
    }
  }
}
