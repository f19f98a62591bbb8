import { crc32 } from 'node:zlib'
import { readInt64, writeInt32, writeInt64 } from '@apogee/base'

// Replication between an Apogee master and its slaves. The slave opens the connection with eight magic bytes and the
// master answers with its own eight. After that both sides send frames:
//
//    0      1        4          8                     16         20
//    | type | 0 0 0  | size     | offset              | crc32    | payload …
//      u8              u32        i64                   u32        `size` bytes
//
// Integers are big-endian. The checksum covers the first sixteen bytes and the payload.
//
//   slave                                      master
//   HA_SLAVE_MAGIC                         →
//                                          ←   HA_MASTER_MAGIC
//   HELLO     who I am, my log, my nonce   →
//                                          ←   STORE     my store and my replica set
//                                          ←   WELCOME   who I am, my log, my nonce, my proof
//   PROOF     my proof                     →
//   STORE     my store and my replica set  →
//   CHECK     a range of the log           →                                              (any number of times)
//                                          ←   CHECKED   its SHA-256 here
//   FOLLOW    send from here               →
//                                          ←   DATA      where it begins, the log's end, bytes of the log
//   ACK       stored up to here            →                                              (also the sign of life)
//   RECEIPT   received up to here, one byte: 1 if all complete records are stored →
//                                          ←   HEARTBEAT the log's end
//                                          ←   REFUSED   in place of any of these: why, and the end
//
// A slave whose log is no prefix of the master's sends a VERDICT in place of FOLLOW, and the master answers with its own.
// Earlier versions know neither STORE nor VERDICT: the master sends them only after a HELLO with HA_WITH_NOTES or more,
// and the slave only after the master's STORE. A RECEIPT requires a WELCOME with the offset HA_WITH_RECEIPTS.
//
// The nodes of a Raft group use the same frames without the magic bytes, on one connection for each direction.
// NODE_HELLO, NODE_WELCOME and NODE_PROOF identify and authenticate the two nodes; then any number of NODE_MESSAGEs
// follow. The receiver sends a HEARTBEAT from time to time, because the sender could not tell otherwise whether the other
// end is still there. A follower that lacks a connection sends NODE_LINKS to its leader, if that version accepts it.
//
// An Apache master reads every eight bytes that it receives as an offset, and it acknowledges messages to producers up to
// the highest offset reported. The slave's magic therefore has its high bit set, which makes it a negative offset for
// such a master, and the slave sends nothing more until an Apogee master has answered.
//
// A master that starts may lack the end of its log. It answers HA_SLAVE_MAGIC with HA_LOST_TAIL_MAGIC,
// and the two sides swap their roles on the same connection: the master sends what a slave sends, beginning with
// HA_SLAVE_MAGIC, and copies the missing end from its slave.

export const HA_MAGIC_SIZE = 8
/** The first eight bytes that a slave sends: "APOGEEHA" with the high bit of the first letter set. */
export const HA_SLAVE_MAGIC: Buffer = Buffer.from('\xc1POGEEHA', 'latin1')
/** A standby sends this instead. The rest of the protocol is the same. */
export const HA_STANDBY_MAGIC: Buffer = Buffer.from('\xc1POGEESB', 'latin1')
/**
 * The first eight bytes that a master sends. An Apache master answers with the slave's own eight bytes instead, as the
 * offset of its heartbeats.
 */
export const HA_MASTER_MAGIC: Buffer = Buffer.from('\xc1POGEEHM', 'latin1')

/** The first eight bytes of a master that wants to copy the lost end of its log from the slave. */
export const HA_LOST_TAIL_MAGIC: Buffer = Buffer.from('\xc1POGEEHT', 'latin1')

/** Version in HELLO and WELCOME. Both sides must have the same one. */
export const HA_VERSION = 1

/** The offset in the HELLO and WELCOME of versions that know RECEIPT. It includes HA_WITH_NOTES. */
export const HA_WITH_RECEIPTS = 2

export const HA_HEADER_SIZE = 20
/** Position of the checksum in the header. */
const CRC_AT = 16
/** Size of the log's end offset, which comes before the log data in a DATA frame. */
export const HA_DATA_HEAD_SIZE = 8
/** Position of the log data in a DATA frame, after the header and the log's end offset. */
export const HA_DATA_AT: number = HA_HEADER_SIZE + HA_DATA_HEAD_SIZE
/** Most bytes of log data in one DATA frame. */
export const HA_DATA_MAX: number = 1024 * 1024
/** Most bytes of a NODE_MESSAGE apart from the log data in it. */
export const NODE_MESSAGE_HEAD_MAX: number = 64 * 1024
/** Most bytes of the log that one CHECK can cover. */
export const HA_CHECK_MAX: number = 1024 * 1024
export const HA_NONCE_SIZE = 32
/** HMAC-SHA256. */
export const HA_PROOF_SIZE = 32
/** SHA-256. */
export const HA_HASH_SIZE = 32

export const HaFrameType = {
  HELLO: 1,
  WELCOME: 2,
  PROOF: 3,
  CHECK: 4,
  CHECKED: 5,
  FOLLOW: 6,
  DATA: 7,
  ACK: 8,
  HEARTBEAT: 9,
  REFUSED: 10,
  STORE: 11,
  VERDICT: 12,
  RECEIPT: 13,
  NODE_HELLO: 16,
  NODE_WELCOME: 17,
  NODE_PROOF: 18,
  NODE_MESSAGE: 19,
  /** JSON: the members to which, and from which, the sender has no connection. */
  NODE_LINKS: 20,
} as const
export type HaFrameType = (typeof HaFrameType)[keyof typeof HaFrameType]

/** Returns a whole frame. The meaning of `offset` depends on the type; for most types it is 0. */
export function encodeHaFrame(type: HaFrameType, offset: number, payload?: Uint8Array): Buffer {
  const size = payload?.length ?? 0
  const frame = Buffer.allocUnsafe(HA_HEADER_SIZE + size)
  if (payload !== undefined) frame.set(payload, HA_HEADER_SIZE)
  sealHaFrame(frame, type, offset, size)
  return frame
}

/** Writes the header of a frame whose payload of `size` bytes is already in place behind it. */
export function sealHaFrame(into: Buffer, type: HaFrameType, offset: number, size: number): void {
  writeInt32(into, 0, type << 24)
  writeInt32(into, 4, size)
  writeInt64(into, 8, offset)
  writeInt32(into, CRC_AT, frameCrc(into, 0, size))
}

/** Completes a DATA frame around `size` bytes of log data that are already at HA_DATA_AT; returns the size of the frame. */
export function sealHaData(into: Buffer, offset: number, logEnd: number, size: number): number {
  writeInt64(into, HA_HEADER_SIZE, logEnd)
  sealHaFrame(into, HaFrameType.DATA, offset, HA_DATA_HEAD_SIZE + size)
  return HA_DATA_AT + size
}

/** Returns the checksum of the frame at `at`, as an int32. `size` is the size of its payload. */
export function frameCrc(bytes: Buffer, at: number, size: number): number {
  const head = crc32(bytes.subarray(at, at + CRC_AT))
  if (size === 0) return head | 0
  return crc32(bytes.subarray(at + HA_HEADER_SIZE, at + HA_HEADER_SIZE + size), head) | 0
}

/** Reads an offset; returns −1 when it is negative or beyond 2^53. */
export function readOffset(bytes: Uint8Array, at: number): number {
  const offset = readInt64(bytes, at)
  return Number.isSafeInteger(offset) && offset >= 0 ? offset : -1
}
