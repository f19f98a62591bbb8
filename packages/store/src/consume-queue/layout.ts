import { ApogeeError, readInt32, writeInt32 } from '@apogee/base'
import { MessageSysFlag } from '@apogee/protocol'

// consumequeue/<topic>/<queueId>/<file>: files of fixed size with units of 20 bytes. The name of a file is the byte
// offset of its first unit, as 20 digits (ConsumeQueue.java). Unit n of a queue stands at byte n × 20 of all its files in
// a row.
//
//   0        8      12        20
//   ┌────────┬──────┬─────────┐
//   │physical│ size │ tagsCode│   int64, int32, int64
//   │ Offset │      │         │
//   └────────┴──────┴─────────┘
//
// A unit with size ≤ 0 was never written: the queue ends there. A queue that does not start at 0, because its older
// records had left the log, begins inside a file. The units before it are fillers (0, 0x7FFFFFFF, 0), since Apache's
// broker would take zeros for the end of the queue.

export const UNIT_SIZE = 20
/** Units in one block, which is read, cached and checksummed as a whole. A file of Apache's default size has 375 blocks. */
export const BLOCK_UNITS = 800
/** Size field of a filler, a unit that refers to no record. */
export const FILLER_SIZE = 0x7fffffff

const { TRANSACTION_MASK, TRANSACTION_PREPARED, TRANSACTION_ROLLBACK } = MessageSysFlag

const FILE_NAME = /^\d{20}$/
const QUEUE_ID = /^(0|[1-9]\d{0,9})$/

/** Whether a record has a unit in a consume queue. Half messages and rollbacks are only in the log. */
export function hasQueue(sysFlag: number): boolean {
  const transaction = sysFlag & TRANSACTION_MASK
  return transaction !== TRANSACTION_PREPARED && transaction !== TRANSACTION_ROLLBACK
}

export function writeFiller(bytes: Uint8Array, at: number): void {
  bytes.fill(0, at, at + UNIT_SIZE)
  writeInt32(bytes, at + 8, FILLER_SIZE)
}

/** Whether a unit was written at `at`. The offset must not be negative: the top bit of its first byte is the sign. */
export function isUnit(bytes: Uint8Array, at: number): boolean {
  return readInt32(bytes, at + 8) > 0 && bytes[at]! < 0x80
}

export function fileName(file: number, fileSize: number): string {
  return String(file * fileSize).padStart(20, '0')
}

export function isFileName(name: string): boolean {
  return FILE_NAME.test(name)
}

/** Returns the number of the file in its queue, or −1 when the name does not belong to a file of this size. */
export function fileOfName(name: string, fileSize: number): number {
  if (!FILE_NAME.test(name)) return -1
  const file = Number(name) / fileSize
  return Number.isSafeInteger(file) ? file : -1
}

/** Returns the queue id that a folder name stands for, or −1. */
export function queueOfName(name: string): number {
  if (!QUEUE_ID.test(name)) return -1
  const queueId = Number(name)
  return queueId <= 0x7fffffff ? queueId : -1
}

/**
 * Throws when a topic cannot be the name of a folder. The broker checks topics too, but here a bad one could lead out of
 * the store.
 */
export function checkTopic(topic: string): void {
  const bad = topic === '' || topic === '.' || topic === '..' || /[/\\\0]/.test(topic)
  if (bad) throw new ApogeeError('TOPIC_NOT_A_FOLDER_NAME', `topic ${JSON.stringify(topic)}`)
}
