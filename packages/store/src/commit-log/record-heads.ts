// Searches damaged parts of the log for the head of a record: a magic, and a physical offset that matches its position.
import { readInt32, readInt64 } from '@apogee/base'
import {
  RECORD_MAGIC,
  RECORD_MAGIC_V1,
  RECORD_MAGIC_V2,
  RECORD_PHYSICAL_OFFSET,
} from '@apogee/protocol'

/** The bytes at the start of a record that include its physical offset. */
export const HEAD_SIZE: number = RECORD_PHYSICAL_OFFSET + 8
/** The magics of the record versions differ only in their last byte. */
export const MAGIC_PREFIX: Buffer = Buffer.from([0xda, 0xa3, 0x20])

/** Whether the record that begins at `at` has the magic number of any record version. */
export function hasRecordMagic(bytes: Uint8Array, at: number): boolean {
  const magic = readInt32(bytes, at + RECORD_MAGIC)
  return magic === RECORD_MAGIC_V1 || magic === RECORD_MAGIC_V2
}

/** Whether the HEAD_SIZE bytes at `at` are the head of the record at `offset`. Only `judgeRecord` checks integrity. */
export function isHead(bytes: Uint8Array, at: number, offset: number): boolean {
  return hasRecordMagic(bytes, at) && readInt64(bytes, at + RECORD_PHYSICAL_OFFSET) === offset
}

/** Returns the position of the last head up to `atMax` in `bytes`, which begin at the offset `start`, or −1. */
export function lastHead(bytes: Buffer, start: number, atMax: number): number {
  for (let at = atMax; at >= 0; at--) {
    at = bytes.lastIndexOf(MAGIC_PREFIX, at + RECORD_MAGIC) - RECORD_MAGIC
    if (at >= 0 && isHead(bytes, at, start + at)) return at
  }
  return -1
}

/**
 * Returns the first log offset from `from` on at which a record may begin, or the end of `bytes`, which begin at the
 * offset `start`. If fewer than HEAD_SIZE bytes follow the result, only its magic was checked.
 */
export function nextHead(bytes: Buffer, start: number, from: number): number {
  for (let at = from - start; ; at++) {
    at = bytes.indexOf(MAGIC_PREFIX, at + RECORD_MAGIC) - RECORD_MAGIC
    if (at < 0) return start + bytes.length
    const isCut = at + HEAD_SIZE > bytes.length
    if (isCut || readInt64(bytes, at + RECORD_PHYSICAL_OFFSET) === start + at) return start + at
  }
}

/** Returns the log offsets of the complete heads in `bytes`, which begin at the offset `start`. */
export function headsIn(bytes: Buffer, start: number): number[] {
  const heads: number[] = []
  let head = nextHead(bytes, start, start)
  while (head + HEAD_SIZE <= start + bytes.length) {
    heads.push(head)
    head = nextHead(bytes, start, head + 1)
  }
  return heads
}
