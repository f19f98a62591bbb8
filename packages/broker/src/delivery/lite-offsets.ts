import { writeInt32, writeInt64 } from '@apogee/base'
import {
  apacheLiteEntry,
  inspectRecord,
  RECORD_OK,
  RECORD_QUEUE_ID,
  RECORD_QUEUE_OFFSET,
  RecordView,
} from '@apogee/protocol'

const view = new RecordView()

/** Gives Apache's records, read from a lite queue, their positions in that queue instead of those in the parent topic. */
export function setLiteOffsets(records: Buffer, end: number): void {
  for (
    let at = 0;
    at < end && inspectRecord(records, at, end, view) === RECORD_OK;
    at += view.totalSize
  ) {
    const entry = apacheLiteEntry(records, view)
    if (entry === null) continue
    writeInt32(records, at + RECORD_QUEUE_ID, 0)
    writeInt64(records, at + RECORD_QUEUE_OFFSET, entry.queueOffset)
  }
}
