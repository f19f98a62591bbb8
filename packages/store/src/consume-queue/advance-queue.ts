import type { ConsumeQueue } from './consume-queue.ts'
import { FILLER_SIZE } from './layout.ts'
import { beginAnew, isBeingWritten } from './queue-recovery.ts'

/**
 * Makes a queue that has no record in the log continue at `offset`, if that is above its end. The new end is stored as
 * fillers, so that it survives a restart and Apache's broker reads it, too. Returns false when a flush is writing the
 * queue: the next record gets its offset already, but the call must be repeated after the flush. Throws a DiskError.
 */
export function advanceQueue(queue: ConsumeQueue, offset: number): boolean {
  if (queue.deleted || offset <= queue.end || queue.minOffset() < queue.end) return true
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
