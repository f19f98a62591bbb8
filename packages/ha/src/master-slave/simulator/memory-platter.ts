import { crc32 } from 'node:zlib'
import { type Prng, readInt32, readInt64, writeInt32, writeInt64 } from '@apogee/base'
import {
  RECORD_BLANK_MIN_SIZE,
  RECORD_BODY_CRC,
  RECORD_MAGIC,
  RECORD_MAGIC_BLANK,
  RECORD_MAGIC_V1,
  RECORD_PHYSICAL_OFFSET,
  RECORD_TOTAL_SIZE,
} from '@apogee/protocol'

// The records of a log in memory. Size, magic, CRC and own offset are where Apache's records have them. The rest is
// filler that tells one record from every other.
//
//   0 totalSize i32   4 magic i32   8 crc of 36… i32   28 physicalOffset i64   36 id i32   40 filler

const ID = 36
/** The smallest record. */
export const MEMORY_RECORD_MIN = 44
export const BLANK_MIN: number = RECORD_BLANK_MIN_SIZE

/**
 * The part of a node's log that is on its disk, over the life of many processes. Offsets are positions in `bytes`. The
 * running process appends into the same bytes; `written`, `flushed` and `writing` tell how many of them a crash leaves.
 */
export class MemoryPlatter {
  readonly fileSize: number
  bytes: Buffer = Buffer.alloc(16 * 1024)
  /** First offset that is stored. */
  start = 0
  /** End of what the page cache has: it survives the end of the process. */
  written = 0
  /** End of what is synced: it survives a power cut. */
  flushed = 0
  /** End of the write in progress, of which a crash leaves any part. */
  writing = 0
  /** The device has no space left. */
  full = false
  /** How many times longer than usual disk calls take. */
  slowness = 1

  constructor(fileSize: number) {
    this.fileSize = fileSize
  }

  /** Makes room for bytes up to `end`. */
  reserve(end: number): void {
    if (end <= this.bytes.length) return
    const bytes = Buffer.alloc(Math.max(end, this.bytes.length * 2))
    this.bytes.copy(bytes, 0, 0, this.bytes.length)
    this.bytes = bytes
  }

  fileEnd(offset: number): number {
    return (Math.floor(offset / this.fileSize) + 1) * this.fileSize
  }

  /** Leaves what is left when the process ends. With `power`, a part of what was not synced is lost. */
  crash(prng: Prng, power: boolean): void {
    const low = power ? this.flushed : this.written
    const high = Math.max(this.written, this.writing)
    const kept = prng.below(3)
    const end = kept === 0 ? low : kept === 1 ? high : low + prng.below(high - low + 1)
    this.settle(end)
    // After a power cut, everything that is left is durable. After a kill, the next process must sync what it finds.
    if (power) this.flushed = this.written
  }

  /** Recovers the log: it ends behind its last whole record at or below `end`. */
  settle(end: number): void {
    let at = this.start
    while (at < end) {
      const size = recordSize(this.bytes, at, end - at, this.fileEnd(at), true)
      if (size <= 0) break
      at += size
    }
    this.bytes.fill(0, at)
    this.written = this.writing = at
    this.flushed = Math.min(this.flushed, at)
  }

  /** Replaces the disk by an empty one. */
  wipe(): void {
    this.bytes.fill(0)
    this.start = this.written = this.flushed = this.writing = 0
    this.full = false
  }
}

export function writeRecord(into: Buffer, at: number, size: number, id: number): void {
  into.fill(0, at, at + ID)
  writeInt32(into, at + RECORD_TOTAL_SIZE, size)
  writeInt32(into, at + RECORD_MAGIC, RECORD_MAGIC_V1)
  writeInt64(into, at + RECORD_PHYSICAL_OFFSET, at)
  writeInt32(into, at + ID, id)
  into.fill((id * 31 + 7) & 0xff, at + ID + 4, at + size)
  writeInt32(into, at + RECORD_BODY_CRC, crcOf(into, at, size))
}

export function writeBlank(into: Buffer, at: number, left: number): void {
  into.fill(0, at, at + left)
  writeInt32(into, at + RECORD_TOTAL_SIZE, left)
  writeInt32(into, at + RECORD_MAGIC, RECORD_MAGIC_BLANK)
}

export const isBlank = (bytes: Buffer, at: number): boolean =>
  readInt32(bytes, at + RECORD_MAGIC) === RECORD_MAGIC_BLANK

/**
 * Returns the size of the record at `at`. 0: too few bytes are there to tell. −1: this is no record.
 * `available` is how many bytes are there, and `fileEnd` where the record must end at the latest.
 * With `verify` its checksum must be right, too.
 */
export function recordSize(
  bytes: Buffer,
  at: number,
  available: number,
  fileEnd: number,
  verify: boolean,
): number {
  if (available < BLANK_MIN) return 0
  const size = readInt32(bytes, at + RECORD_TOTAL_SIZE)
  if (isBlank(bytes, at)) return size === fileEnd - at ? size : -1
  if (readInt32(bytes, at + RECORD_MAGIC) !== RECORD_MAGIC_V1) return -1
  if (size < MEMORY_RECORD_MIN || at + size + BLANK_MIN > fileEnd) return -1
  if (available < size) return 0
  if (readInt64(bytes, at + RECORD_PHYSICAL_OFFSET) !== at) return -1
  if (verify && readInt32(bytes, at + RECORD_BODY_CRC) !== crcOf(bytes, at, size)) return -1
  return size
}

/** Returns the number that `writeRecord` gave the record at `at`. */
export const recordId = (bytes: Buffer, at: number): number => readInt32(bytes, at + ID)

function crcOf(bytes: Buffer, at: number, size: number): number {
  return crc32(bytes.subarray(at + ID, at + size)) | 0
}
