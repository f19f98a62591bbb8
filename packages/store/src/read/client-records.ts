import { readInt32 } from '@apogee/base'
import { dropTrailer, endsWithTrailer, TRAILER_PROBE_SIZE, TRAILER_SIZE } from '@apogee/protocol'
import type { CheckedRanges } from '../commit-log/checked-ranges.ts'
import type { ChosenRecords } from './chosen-records.ts'

// Copies records from the log as clients receive them: without their trailers. The records must be loaded.

const probe = new Uint8Array(TRAILER_PROBE_SIZE)

/** Returns the size of a stored record without its trailer. */
export function clientSize(
  checked: CheckedRanges,
  chosen: ChosenRecords,
  offset: number,
  size: number,
): number {
  if (size < TRAILER_PROBE_SIZE) return size
  const hasTrailer =
    checked.requiresTrailer(offset, size) ||
    (chosen.copy(offset + size - probe.length, probe.length, probe, 0) &&
      endsWithTrailer(probe, probe.length))
  return hasTrailer ? size - TRAILER_SIZE : size
}

/** Copies a record whose `clientSize` is `size`. Returns false when it is not loaded. */
export function copyForClient(
  chosen: ChosenRecords,
  offset: number,
  size: number,
  into: Uint8Array,
  at: number,
): boolean {
  if (!chosen.copy(offset, size, into, at)) return false
  if (readInt32(into, at) === size + TRAILER_SIZE) dropTrailer(into, at)
  return true
}
