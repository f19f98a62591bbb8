import { assert, Malformed, readInt32, readInt64, writeInt32, writeInt64 } from '@apogee/base'
import { readOffset } from './ha-frame.ts'

// The replication protocol of Apache's brokers (Java: DefaultHAConnection, DefaultHAClient). The slave reports the end of
// its log whenever it has stored more, and every few seconds. The master sends pieces of the log; one without data is a
// heartbeat.
//
// slave → master:                                                    master → slave:
//    0                8                                                 0               8           12
//    | offset         |                                                 | phyOffset     | bodySize  | bytes of the log …
//      i64, end of the log                                                i64            i32

export const APACHE_REPORT_SIZE = 8
export const APACHE_TRANSFER_HEADER_SIZE = 12
/** Most bytes of one transfer that a slave accepts. Java's read buffer for transfers has the same size. */
export const APACHE_TRANSFER_MAX: number = 4 * 1024 * 1024

const EMPTY: Buffer = Buffer.alloc(0)

/** The byte that precedes a transfer from offset 1: the highest of the first record's size, if that is below 16 MiB. */
export const APACHE_FIRST_BYTE: Buffer = Buffer.alloc(1)

/**
 * Returns the first report that requests the log from `offset`. A report of 0 would select the master's last file, so
 * the receiver requests 1 instead, and supplies APACHE_FIRST_BYTE itself.
 */
export function apacheRequestOffset(offset: number): number {
  return Math.max(1, offset)
}

export function writeApacheReport(into: Uint8Array, at: number, offset: number): void {
  writeInt64(into, at, offset)
}

export function writeApacheTransferHeader(
  into: Uint8Array,
  at: number,
  offset: number,
  size: number,
): void {
  writeInt64(into, at, offset)
  writeInt32(into, at + 8, size)
}

/**
 * Reads the reports of a slave, however they are cut into chunks. As in Java, only the last complete report of a chunk
 * counts.
 */
export class ApacheReportReader {
  private readonly partial = Buffer.alloc(APACHE_REPORT_SIZE)
  private partialSize = 0

  /**
   * Returns the last offset that is complete with this chunk, or −1 when none is. Returns Malformed when a report is not
   * a valid offset.
   */
  push(chunk: Uint8Array): number | Malformed {
    let last = -1
    let at = 0
    while (at < chunk.length) {
      const take = Math.min(APACHE_REPORT_SIZE - this.partialSize, chunk.length - at)
      this.partial.set(chunk.subarray(at, at + take), this.partialSize)
      this.partialSize += take
      at += take
      if (this.partialSize < APACHE_REPORT_SIZE) break
      this.partialSize = 0
      last = readOffset(this.partial, 0)
      if (last < 0) return new Malformed('HA_FRAME_MALFORMED', 'the reported offset is invalid')
    }
    return last
  }
}

export const TRANSFER_NONE = 0
/** A header was read: `offset` and `size` describe the data that follows. A size of 0 is a heartbeat. */
export const TRANSFER_HEADER = 1
/** Log data was read: `bytes` belongs at `offset`. */
export const TRANSFER_BYTES = 2
type TransferEvent = 0 | 1 | 2

/**
 * Reads the transfers of an Apache master, however they are cut into chunks. Log data is returned as it arrives, without
 * copying.
 */
export class ApacheTransferReader {
  offset = 0
  size = 0
  /** A view of the chunk, valid until the next call. */
  bytes: Buffer = EMPTY
  private readonly header = Buffer.alloc(APACHE_TRANSFER_HEADER_SIZE)
  private headerSize = 0
  private bodyLeft = 0
  private chunk: Buffer = EMPTY
  private at = 0
  private broken: Malformed | null = null

  /** Bytes of the last chunk that were not read yet. */
  get unread(): number {
    return this.chunk.length - this.at
  }

  /** Adds the next chunk. Call it only after `next` has returned TRANSFER_NONE. */
  push(chunk: Buffer): void {
    assert(this.at === this.chunk.length, 'pushed before all was read', this.unread)
    this.chunk = chunk
    this.at = 0
  }

  next(): TransferEvent | Malformed {
    if (this.broken !== null) return this.broken
    const take = Math.min(
      this.unread,
      this.bodyLeft || APACHE_TRANSFER_HEADER_SIZE - this.headerSize,
    )
    if (take === 0) return TRANSFER_NONE
    const from = this.at
    this.at += take
    if (this.bodyLeft > 0) {
      this.offset += this.bytes.length
      this.bytes = this.chunk.subarray(from, this.at)
      this.bodyLeft -= take
      return TRANSFER_BYTES
    }
    this.chunk.copy(this.header, this.headerSize, from, this.at)
    this.headerSize += take
    if (this.headerSize < APACHE_TRANSFER_HEADER_SIZE) return TRANSFER_NONE
    return this.openHeader()
  }

  private openHeader(): TransferEvent | Malformed {
    this.headerSize = 0
    this.bytes = EMPTY
    this.size = readInt32(this.header, 8)
    this.offset = readOffset(this.header, 0)
    if (this.offset < 0 || this.size < 0 || this.size > APACHE_TRANSFER_MAX) {
      const what = `transfer of ${this.size} bytes at ${readInt64(this.header, 0)}`
      this.broken = new Malformed('HA_FRAME_MALFORMED', what)
      return this.broken
    }
    this.bodyLeft = this.size
    return TRANSFER_HEADER
  }
}
