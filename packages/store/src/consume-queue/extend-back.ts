import { ApogeeError, writeInt64 } from '@apogee/base'
import { writeAt } from '../file-access.ts'
import { folderOf } from '../folders.ts'
import type { ConsumeQueue } from './consume-queue.ts'
import { updateDirtyLists } from './flush-run.ts'
import { UNIT_SIZE, writeFiller } from './layout.ts'
import { isBeingWritten } from './queue-recovery.ts'

/**
 * Lowers the minimum of a queue to `offset`, whose record is at `physicalOffset`. A queue whose oldest records were damaged
 * takes them for expired, and starts after them. They become a hole, which repairs can fill:
 *
 *   start of the file … fillers that point to 0 │ offset … fillers that point into the log │ old minimum
 *
 * Throws a DiskError or CONSUME_QUEUE_BUSY, after which the call can be repeated.
 */
export function extendBack(queue: ConsumeQueue, offset: number, physicalOffset: number): void {
  const { context } = queue
  if (isBeingWritten(queue) || hasPendingRemoval(queue)) {
    throw new ApogeeError(
      'CONSUME_QUEUE_BUSY',
      'the files of the queue are being written or removed',
    )
  }
  const end = queue.minOffset()
  const firstFile = context.fileOf(offset)
  const start = firstFile * context.unitsPerFile
  const bytes = Buffer.alloc((end - start) * UNIT_SIZE)
  for (let unit = start; unit < end; unit++) {
    const at = (unit - start) * UNIT_SIZE
    writeFiller(bytes, at)
    if (unit >= offset) writeInt64(bytes, at, physicalOffset)
  }
  writeFiles(queue, firstFile, bytes)
  const cached = Math.max(start, queue.memoryStart)
  queue.buffer?.set(
    bytes.subarray((cached - start) * UNIT_SIZE),
    (cached - queue.memoryStart) * UNIT_SIZE,
  )
  context.forgetBlocks(queue.serial, start)

  if (queue.firstFile === -1 || queue.firstFile > firstFile) queue.firstFile = firstFile
  queue.lastFile = Math.max(queue.lastFile, context.fileOf(end - 1))
  context.dirtyUnits -= queue.unwritten()
  queue.written = Math.max(queue.written, end)
  queue.synced = Math.max(queue.synced, end)
  queue.fillerEnd = 0
  context.dirtyUnits += queue.unwritten()
  updateDirtyLists(context, queue)
  queue.sums?.uncheck(context.sums, Math.min(offset, queue.sums.start), queue.end)
  context.truncations++
  queue.forgetMin()
}

function hasPendingRemoval({ context, queueId, topic }: ConsumeQueue): boolean {
  const folder = context.folderOf(topic, queueId)
  const paths = [...context.removals.pending]
  return context.isStale(topic, queueId) || paths.some((path) => folderOf(path) === folder)
}

/** Writes and syncs units from the start of `firstFile` on. */
function writeFiles(
  { context, queueId, topic }: ConsumeQueue,
  firstFile: number,
  bytes: Buffer,
): void {
  const { disk, options } = context
  const size = options.fileSize
  const folder = context.folderOf(topic, queueId)
  disk.makeFolder(folder)
  for (let at = 0; at < bytes.length; at += size) {
    const path = context.pathOf(topic, queueId, firstFile + at / size)
    writeAt(disk, path, 0, bytes.subarray(at, at + size), { create: true, size })
  }
  for (const path of [folder, folderOf(folder), options.folder, folderOf(options.folder)])
    disk.syncDirectory(path)
}
