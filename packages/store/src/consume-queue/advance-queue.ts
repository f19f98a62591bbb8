import type { ConsumeQueue } from './consume-queue.ts'
import { FILLER_SIZE } from './layout.ts'
import { beginAnew, bridge, isBeingWritten } from './queue-recovery.ts'

/**
 * Makes a queue continue at `offset`, if that is above its end: see MessageStore.advanceQueue. The new end is stored as
 * fillers, so that it survives a restart and Apache's broker reads it, too. Returns false when a flush is writing the
 * queue: the next record gets its offset already, but the call must be repeated after the flush. Throws a DiskError.
 */
export function advanceQueue(queue: ConsumeQueue, offset: number, logOffset = -1): boolean {
  if (queue.deleted || offset <= queue.end) return true
  const start = queue.context.savedStarts?.startOf(queue, offset) ?? offset
  const isEmpty = queue.minOffset() === queue.end
  if (isEmpty && queue.end < start && start < offset) beginAnew(queue, start)
  if (!isEmpty || start < offset) {
    const isHole = logOffset >= 0 && offset - queue.end <= queue.context.options.holeUnitsMax
    if (isHole) {
      bridge(queue, offset, logOffset - 1)
      // Consumers may have committed these offsets before the damage.
      queue.openedEnd = queue.end
    }
    queue.nextOffset = Math.max(queue.nextOffset, queue.end)
    return true
  }
  const nextOffset = Math.max(queue.nextOffset, offset)
  queue.nextOffset = nextOffset
  if (isBeingWritten(queue)) return false
  // The last filler is a unit of its own, because a queue that ends at the start of a file would have no file otherwise.
  beginAnew(queue, offset - 1)
  queue.append(0, FILLER_SIZE, 0)
  queue.expireAll()
  queue.nextOffset = nextOffset
  return true
}
