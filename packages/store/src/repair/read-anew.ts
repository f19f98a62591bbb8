// Checks and repairs the log at an offset where it differs from a replica's log.

import { RECORD_BLANK_MIN_SIZE, RecordView } from '@apogee/protocol'
import { judgeRecord } from '../commit-log/judge-record.ts'
import { RECORD_SIZE_MAX } from '../commit-log/plausible-record.ts'
import { isInQueue, storedRecordAt } from '../read/read-record.ts'
import { ReadFor } from '../schedule/read-owner.ts'
import { keepDamaged } from './keep-damaged.ts'
import type { RepairQueue } from './repair-queue.ts'

const PIECE_BYTES = 1 << 20

/** See MessageStore.readRecordAnew. */
export async function readAnew(
  repairs: RepairQueue,
  replication: { boundaryAtOrBelow(offset: number): Promise<number> },
  offset: number,
  size: number,
): Promise<Buffer | null> {
  const { checked, end, queues, reader } = repairs.deps
  await repairs.repairAt(offset)
  reader.forgetRange(offset, RECORD_SIZE_MAX)
  const isDispatched = offset < end()
  // A queue lacks the records of an earlier topic with the same name. So a trailer is better evidence, and without one the
  // record is only replaced if a replica has other bytes.
  const isPlaced = async (record: Buffer, view: RecordView): Promise<boolean> =>
    !isDispatched ||
    checked.requiresTrailer(offset, record.length) ||
    (await isInQueue(queues, record, view))
  const source = { checked, reader, repairs, owner: ReadFor.handshake }
  const record =
    (await storedRecordAt({ ...source, isPlaced }, offset, 0)) ??
    (await storedRecordAt(source, offset, 0))
  if (record !== null || (await replication.boundaryAtOrBelow(offset)) !== offset) return record
  await repairs.examine(offset)
  await repairs.repairAt(offset)
  return (await clearPadding(repairs, offset)) ?? (await storedRecordAt(source, offset, size))
}

/**
 * Resolves to the end-of-file marker if one is at `offset`, or to null. The padding behind it has no checksum, but it is
 * part of the comparison, and replicas store it as zeros.
 */
async function clearPadding(repairs: RepairQueue, offset: number): Promise<Buffer | null> {
  const { checked, end, files, log, newScan, reader } = repairs.deps
  const fileEnd = files.startOf(offset) + files.fileSize
  const isGone = (): boolean => repairs.isStopped || offset < files.minOffset
  if (fileEnd > end() || isGone()) return null
  const marker = await reader.fetchAlone(offset, RECORD_BLANK_MIN_SIZE)
  if (judgeRecord(checked, offset, new RecordView(), marker) !== 'padding' || isGone()) return null
  const next = await newScan().search(offset, fileEnd, () => Promise.resolve(!isGone()))
  if (next < fileEnd) return null
  for (let at = offset + marker.length; at < fileEnd && !isGone(); at += PIECE_BYTES) {
    const zeros = Buffer.alloc(Math.min(PIECE_BYTES, fileEnd - at))
    const stored = await reader.fetchAlone(at, zeros.length)
    await keepDamaged(repairs.deps, at, stored)
    if (stored.equals(zeros) || isGone()) continue
    await files.overwrite(at, zeros)
    log.warn(
      { event: 'log_padding_cleared', offset: at },
      'The padding at the end of a commit log file was not empty, and was cleared; no message is affected',
    )
  }
  return marker
}
