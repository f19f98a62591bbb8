import { RECORD_MAGIC_BLANK, RECORD_MAGIC_V1, type RecordView } from '@apogee/protocol'

// A record without a trailer has a checksum only for its body. A crash can still be seen in its topic and properties:
// a sector that never reached the disk reads as zeros, because recovery and cuts erase everything behind the log's end.

/** A larger size is garbage, not a record: memory must not be allocated for it. */
export const RECORD_SIZE_MAX: number = 128 << 20

const SECTOR = 512
/** Longest name of a folder in common file systems: each topic gets a folder. */
const TOPIC_SIZE_MAX = 255
/** This many zeros at the edge of a sector count as a lost write. Fewer may be part of the text. */
const ZEROS_MIN = 8
const DOT = 0x2e
/** For the first three bytes of a magic: the value in a record, and in the blank end of a file. */
const MAGIC_BYTES = [24, 16, 8].map((shift) =>
  [RECORD_MAGIC_V1, RECORD_MAGIC_BLANK].map((magic) => (magic >>> shift) & 0xff),
)
const MAGIC_AT = 4
export const NOISE_BYTES: number = MAGIC_AT + MAGIC_BYTES.length

/**
 * Whether topic, queue, offset and times can be those of a message. Recovery creates folders and files from them, and the
 * index stores the time.
 */
export function hasPlace(buffer: Uint8Array, view: RecordView): boolean {
  const { bornTimestamp, queueId, queueOffset, storeTimestamp, topicEnd, topicStart } = view
  const size = topicEnd - topicStart
  if (queueId < 0 || queueOffset < 0 || !Number.isSafeInteger(queueOffset)) return false
  if (!Number.isSafeInteger(storeTimestamp) || !Number.isSafeInteger(bornTimestamp)) return false
  if (size === 0 || size > TOPIC_SIZE_MAX) return false
  let dots = 0
  for (let i = topicStart; i < topicEnd; i++) {
    const byte = buffer[i]!
    if (byte <= 0x20 || byte === 0x7f || byte === 0x2f || byte === 0x5c) return false
    if (byte === DOT) dots++
  }
  return dots < size || size > 2
}

/**
 * Whether a write may have stopped inside the record. Properties written by any broker end with a separator or a
 * character, never with a zero.
 */
export function endsInZeros(buffer: Uint8Array, view: RecordView): boolean {
  return buffer[textEnd(view) - 1] === 0
}

/**
 * Whether a sector under the topic or the properties seems to be lost or torn. Properties that are padded with zeros look
 * the same. `position` is the record's place in its file.
 */
export function isTorn(buffer: Uint8Array, view: RecordView, position: number): boolean {
  const end = textEnd(view)
  if (endsInZeros(buffer, view)) return true
  const shift = sectorShift(view, position)
  let edge = Math.ceil((view.topicStart + shift) / SECTOR) * SECTOR - shift
  if (edge > view.topicStart && isZeroBefore(buffer, view.topicStart, Math.min(edge, end))) {
    return true
  }
  for (; edge < end; edge += SECTOR) {
    const stop = Math.min(edge + SECTOR, end)
    if (isZeroAfter(buffer, edge, stop) || isZeroBefore(buffer, edge, stop)) return true
  }
  return false
}

/**
 * Whether a whole sector of the properties reads as zeros. Then it never reached the disk, unless a client pads
 * properties with 512 zeros or more.
 */
export function lacksSector(buffer: Uint8Array, view: RecordView, position: number): boolean {
  const shift = sectorShift(view, position)
  let edge = Math.ceil((view.propertiesStart + shift) / SECTOR) * SECTOR - shift
  for (; edge + SECTOR <= view.propertiesEnd; edge += SECTOR) {
    if (buffer.subarray(edge, edge + SECTOR).every((byte) => byte === 0)) return true
  }
  return false
}

/**
 * Whether the bytes behind a record share its last sector, and cannot come from a whole, torn or lost write of the next
 * record. `position` is their place in the file.
 */
export function isNoise(behind: Uint8Array, position: number): boolean {
  const inSector = position % SECTOR
  if (inSector === 0 || inSector + NOISE_BYTES > SECTOR) return false
  const magic = behind.subarray(MAGIC_AT, NOISE_BYTES)
  return magic.some((byte, index) => byte !== 0 && !MAGIC_BYTES[index]!.includes(byte))
}

/** Returns where the record's text ends. Empty properties are left out, because their length field is two zeros. */
function textEnd(view: RecordView): number {
  return view.propertiesStart === view.propertiesEnd ? view.topicEnd : view.propertiesEnd
}

/**
 * Returns the difference between a position in the file and one in the buffer. Sectors are counted from the start of the
 * file.
 */
function sectorShift(view: RecordView, position: number): number {
  return position - (view.propertiesEnd - view.totalSize)
}

/** Whether [from, to) ends with ZEROS_MIN zeros, or consists of zeros if it is shorter. */
function isZeroBefore(buffer: Uint8Array, from: number, to: number): boolean {
  const first = Math.max(from, to - ZEROS_MIN)
  for (let i = first; i < to; i++) if (buffer[i] !== 0) return false
  return to > first
}

function isZeroAfter(buffer: Uint8Array, from: number, to: number): boolean {
  const last = Math.min(to, from + ZEROS_MIN)
  for (let i = from; i < last; i++) if (buffer[i] !== 0) return false
  return last > from
}
