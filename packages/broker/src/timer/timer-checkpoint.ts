import { readInt64, writeInt64 } from '@apogee/base'
import type { DataVersionFields } from '../versions/data-version.ts'
import type { Delivered } from './core/timer-progress.ts'

// The progress of the timer as Apache's brokers know it: config/timercheck, and the body of GET_TIMER_CHECK_POINT (60).
// Seven 64-bit numbers (Java: TimerCheckpoint):
//
//    0  lastReadTimeMs           messages that are due before this time are delivered
//    8  lastTimerLogFlushPos     end of the files in timerlog/
//   16  lastTimerQueueOffset     messages of the queue below this offset are in the timer wheel, or delivered
//   24  masterTimerQueueOffset   the same at the master
//   32  stateVersion, timestamp, counter of the data version

const SIZE = 56
/** A checkpoint from before the data version. */
const OLD_SIZE = 32
/** Apache's broker reads its wheel in steps of this length or shorter ones. */
const STEP_MS = 1000

export interface TimerCheckpoint extends Delivered {
  readonly logEnd: number
}

export function encodeCheckpoint(
  { dueMs, logEnd, queueOffset }: TimerCheckpoint,
  version: DataVersionFields,
  precisionMs: number = STEP_MS,
): Buffer {
  // Apache's broker advances this time by whole intervals. One inside an interval would later claim undelivered messages.
  const numbers = [
    Math.floor((dueMs - (dueMs % STEP_MS)) / precisionMs) * precisionMs,
    logEnd,
    queueOffset,
    queueOffset,
    version.stateVersion,
    version.timestamp,
    version.counter,
  ]
  const bytes = Buffer.alloc(SIZE)
  for (const [i, number] of numbers.entries()) writeInt64(bytes, i * 8, number)
  return bytes
}

/** Returns null when there are too few bytes. */
export function decodeCheckpoint(bytes: Uint8Array): TimerCheckpoint | null {
  if (bytes.length < OLD_SIZE) return null
  const dueMs = readInt64(bytes, 0)
  // A message counts as in the wheel only if both brokers have it there.
  const queueOffset = Math.min(readInt64(bytes, 16), readInt64(bytes, 24))
  return { dueMs, queueOffset, logEnd: readInt64(bytes, 8) }
}
