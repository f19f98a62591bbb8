import { readInt32 } from '@apogee/base'
import { dropTrailer, endsWithTrailer, TRAILER_PROBE_SIZE, TRAILER_SIZE } from '@apogee/protocol'
import type { CheckedRanges } from '../commit-log/checked-ranges.ts'
import type { LogBlock, LogReader } from './log-reader.ts'

// Copies records from the log as clients receive them: without their trailers. The records must be loaded into `pins`.

const probe = new Uint8Array(TRAILER_PROBE_SIZE)

/** Returns the size of a stored record without its trailer. */
export function clientSize(
  { checked, reader }: { checked: CheckedRanges; reader: LogReader },
  offset: number,
  size: number,
  pins: LogBlock[],
): number {
  if (size < TRAILER_PROBE_SIZE) return size
  const hasTrailer =
    checked.requiresTrailer(offset, size) ||
    (reader.copy(offset + size - probe.length, probe.length, probe, 0, pins) &&
      endsWithTrailer(probe, probe.length))
  return hasTrailer ? size - TRAILER_SIZE : size
}

/** Copies a record whose `clientSize` is `size`. Returns false when it is not loaded. */
export function copyForClient(
  reader: LogReader,
  offset: number,
  size: number,
  into: Uint8Array,
  at: number,
  pins: LogBlock[],
): boolean {
  if (!reader.copy(offset, size, into, at, pins)) return false
  if (readInt32(into, at) === size + TRAILER_SIZE) dropTrailer(into, at)
  return true
}
