import { inspectRecord, RECORD_OK, RecordView } from '@apogee/protocol'
import { type MessageStore, unitAt } from '@apogee/store'
import type { CheckPoint } from './core/check-point.ts'

/**
 * Returns the record of a message in flight, from its queue or from its copy in the revive topic; null when it is gone or
 * damaged. Rejects when it cannot be read at the moment.
 */
export async function recordInFlight(
  store: Pick<MessageStore, 'consumeQueue' | 'readRecord'>,
  { copies, queue }: CheckPoint,
  queueOffset: number,
): Promise<Buffer | null> {
  const position = copies?.get(queueOffset)
  if (position === undefined) {
    const unit = await unitAt(store.consumeQueue(queue.topic, queue.queueId), queueOffset)
    return unit === null ? null : store.readRecord(unit.physicalOffset, unit.size)
  }
  const copy = await store.readRecord(position)
  const view = new RecordView()
  if (copy === null || inspectRecord(copy, 0, copy.length, view) !== RECORD_OK) return null
  const record = copy.subarray(view.bodyStart, view.bodyEnd)
  const isRecord = inspectRecord(record, 0, record.length, view) === RECORD_OK
  return isRecord && view.queueOffset === queueOffset ? record : null
}
