import { readInt32, readInt64 } from '@apogee/base'
import { type DiskError, DiskFailure } from '@apogee/env'
import { isBadPlace } from '../bad-place.ts'
import { READ_HANGS } from '../schedule/hung-reads.ts'
import { FILLER_SIZE, isUnit, UNIT_SIZE } from './layout.ts'
import { sumOf } from './queue-sums.ts'

/** The code of a read that has met a damaged block. The block is being rebuilt, so the read can be repeated. */
const QUEUE_REBUILDING = 'EAGAIN'

/** The expected content of the written units [start, start + units) of a block. See QueueSums. */
export interface BlockExpectation {
  readonly start: number
  readonly units: number
  readonly fillersBelow: number
  readonly checkedFrom: number
  /** The checksum of the units from `checkedFrom` on. */
  readonly sum: number
}

/** Returns the checksum of those units of a block that have one. */
export function sumOfBlock(
  { checkedFrom, start, units }: BlockExpectation,
  bytes: Uint8Array,
): number {
  const from = Math.max(start, checkedFrom)
  return sumOf(bytes, (from - start) * UNIT_SIZE, from, start + units)
}

export function isBlockIntact(expected: BlockExpectation, bytes: Uint8Array): boolean {
  const { checkedFrom, fillersBelow, start, units } = expected
  for (let offset = start; offset < Math.min(checkedFrom, start + units); offset++) {
    const at = (offset - start) * UNIT_SIZE
    const isFiller = readInt32(bytes, at + 8) === FILLER_SIZE && readInt64(bytes, at) === 0
    if (offset < fillersBelow ? !isFiller : !isUnit(bytes, at)) return false
  }
  return sumOfBlock(expected, bytes) === expected.sum
}

export function rebuilding(path: string): DiskError {
  return new DiskFailure(QUEUE_REBUILDING, 'rebuilding the damaged consume queue file', path)
}

export function isRebuilding(error: unknown): boolean {
  return (error as DiskError).code === QUEUE_REBUILDING
}

/** Whether a block is damaged, missing or unreadable. */
export function needsRebuild(error: unknown): boolean {
  return error !== READ_HANGS && (isRebuilding(error) || isBadPlace(error))
}
