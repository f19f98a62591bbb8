// On a topic with batch queues, Apache's broker stores a whole batch as one record, an inner batch. Its body is the
// batch as the producer sent it, and its entries have consecutive queue offsets, beginning with that of the record.
import { isMalformed, writeInt32, writeInt64 } from '@apogee/base'
import {
  BatchEntryView,
  checkBatch,
  inspectBatchEntry,
  MessageSysFlag,
  plainBody,
  RECORD_FLAG,
  RECORD_QUEUE_OFFSET,
  RECORD_SYS_FLAG,
  type RecordView,
} from '@apogee/protocol'

const WRAPPED = MessageSysFlag.INNER_BATCH | MessageSysFlag.NEED_UNWRAP
const COMPRESSION = MessageSysFlag.COMPRESSED | MessageSysFlag.COMPRESSION_MASK

export function isInnerBatch(sysFlag: number): boolean {
  return (sysFlag & WRAPPED) === WRAPPED
}

/**
 * Returns one ordinary record for each entry of the inner batch at `at`. An entry keeps its own flag, body and
 * properties, and shares all other fields. Returns null for a body that is not a batch of at most `sizeMax` bytes.
 */
export function unwrapBatch(
  bytes: Buffer,
  at: number,
  record: RecordView,
  sizeMax: number,
): Buffer | null {
  const stored = bytes.subarray(record.bodyStart, record.bodyEnd)
  // A compressed flag on a readable batch refers to the bodies of its entries, as it does in an ordinary batch.
  const isReadable = isBatch(stored)
  const batch = isReadable ? stored : plainBody(record.sysFlag, stored, sizeMax)
  if (isMalformed(batch) || !(isReadable || isBatch(batch))) return null
  const sysFlag = record.sysFlag & ~(isReadable ? WRAPPED : WRAPPED | COMPRESSION)
  const head = bytes.subarray(at, record.bodyStart)
  const topic = bytes.subarray(record.bodyEnd, record.topicEnd)
  const records: Buffer[] = []
  const entry = new BatchEntryView()
  for (let start = 0; start < batch.length; start += entry.totalSize) {
    inspectBatchEntry(batch, start, batch.length, entry)
    const body = batch.subarray(entry.bodyStart, entry.bodyEnd)
    const sizedProperties = batch.subarray(entry.bodyEnd, entry.propertiesEnd)
    const unwrapped = Buffer.concat([head, body, topic, sizedProperties])
    writeInt32(unwrapped, 0, unwrapped.length)
    writeInt32(unwrapped, RECORD_FLAG, entry.flag)
    writeInt64(unwrapped, RECORD_QUEUE_OFFSET, record.queueOffset + records.length)
    writeInt32(unwrapped, RECORD_SYS_FLAG, sysFlag)
    writeInt32(unwrapped, head.length - 4, body.length)
    records.push(unwrapped)
  }
  return Buffer.concat(records)
}

function isBatch(bytes: Uint8Array): boolean {
  return !isMalformed(checkBatch(bytes, 0, bytes.length, { maxBodySize: bytes.length }))
}
