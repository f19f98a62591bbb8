import { readInt64 } from '@apogee/base'
import { needsRebuild } from './block-check.ts'
import { UNIT_SIZE } from './layout.ts'
import type { QueueContext } from './queue-context.ts'
import type { QueueSums } from './queue-sums.ts'

/**
 * Removes the units of all records from `from` on from the checksums, because recovery dispatches them again or finds that
 * the log has lost them. Returns the path of a file that is needed for this and is damaged, otherwise null. Throws a
 * DiskError.
 */
export function rewindSums(context: QueueContext, from: number): string | null {
  const table = context.sums
  for (const sums of table.all()) {
    if (sums.placeMax < from) continue
    // The files decide where such a queue ends, until recovery has dispatched its first record.
    if (sums.firstPlace >= from || from <= context.logMin) table.remove(sums)
    else if (!rewind(context, sums, from)) {
      return context.pathOf(sums.topic, sums.queueId, context.fileOf(sums.end - 1))
    }
  }
  return null
}

function rewind(context: QueueContext, sums: QueueSums, from: number): boolean {
  const table = context.sums
  let start = context.blockStart(sums.end - 1)
  while (start > sums.checkedFrom && sums.lastPlaceAt(table, start - 1) >= from) {
    start = context.blockStart(start - 1)
  }
  let end = Math.min(context.blockEnd(start), sums.end)
  const place = context.placeOf(sums.topic, sums.queueId, sums, start, end)
  try {
    const { bytes } = context.blocks.readNow(place)
    context.blocks.forget(place.serial, 0)
    while (end > start && readInt64(bytes, (end - 1 - start) * UNIT_SIZE) >= from) end--
    sums.truncate(table, end, bytes, start)
    return true
  } catch (error) {
    if (needsRebuild(error)) return false
    throw error
  }
}
