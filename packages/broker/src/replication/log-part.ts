import { readInt32, readInt64 } from '@apogee/base'
import {
  type HaLogPart,
  MessageSysFlag,
  RECORD_MAGIC_BLANK,
  RECORD_MIN_SIZE,
  RECORD_SYS_FLAG,
  storeTimestampOffset,
} from '@apogee/protocol'
import { hasRecordMagic, type LogReplication } from '@apogee/store'

const WINDOW_BYTES = 256 * 1024
/** Most windows that one call reads, so that a comparison of long logs neither times out nor occupies the disk. */
const WINDOWS_MAX = 256

type Log = Pick<LogReplication, 'fileSize' | 'minOffset' | 'read' | 'written'>

/** Returns a part in which nothing is counted yet. */
export function uncountedPart(from: number, end: number): HaLogPart {
  return { from, end: Math.max(from, end), messages: 0, countedTo: from, firstMs: 0, lastMs: 0 }
}

/**
 * Counts the messages from `from` to the end of the log. It goes on behind `known`, the result of the last call, if that
 * has the same start. The count stops where the log cannot be read.
 */
export async function countPart(
  log: Log,
  from: number,
  known: HaLogPart | null,
  windowsMax: number = WINDOWS_MAX,
): Promise<HaLogPart> {
  const end = Math.max(from, log.written)
  const part = { ...(known?.from === from ? known : uncountedPart(from, end)), end }
  part.countedTo = Math.max(part.countedTo, log.minOffset)
  const window = Buffer.allocUnsafe(Math.max(0, Math.min(WINDOW_BYTES, end - part.countedTo)))
  for (let i = 0; i < windowsMax && part.countedTo < end; i++) {
    const start = part.countedTo
    const size = await readFully(
      log,
      start,
      window.subarray(0, Math.min(WINDOW_BYTES, end - start)),
    )
    if (size === 0) break
    let at = 0
    while (at + RECORD_MIN_SIZE <= size && isRecord(window, at)) {
      const flags = readInt32(window, at + RECORD_SYS_FLAG)
      const storedMs = readInt64(window, at + storeTimestampOffset(flags))
      at += readInt32(window, at)
      // Raft's control records have this flag, and no consumer reads such a record.
      if ((flags & MessageSysFlag.TRANSACTION_PREPARED) !== 0) continue
      part.lastMs = Number.isSafeInteger(storedMs) ? Math.max(0, storedMs) : 0
      if (part.messages++ === 0) part.firstMs = part.lastMs
    }
    // Without a record here, the rest of the file is blank or damaged.
    const fileEnd = start - (start % log.fileSize) + log.fileSize
    part.countedTo = Math.min(end, at === 0 ? fileEnd : start + at)
  }
  return part
}

/** Whether a record, or the blank end of a file, begins at `offset`. Resolves to true if nothing can be read there. */
export async function isRecordStart(log: Log, offset: number): Promise<boolean> {
  const head = Buffer.alloc(8)
  if ((await readFully(log, offset, head)) < head.length) return true
  return hasRecordMagic(head, 0) || readInt32(head, 4) === RECORD_MAGIC_BLANK
}

function isRecord(bytes: Buffer, at: number): boolean {
  return hasRecordMagic(bytes, at) && readInt32(bytes, at) >= RECORD_MIN_SIZE
}

/** Resolves to the number of bytes read: fewer than `into` holds only at the end of a file, or after an error. */
async function readFully(log: Log, offset: number, into: Buffer): Promise<number> {
  const length = Math.min(into.length, log.fileSize - (offset % log.fileSize))
  let done = 0
  while (done < length) {
    const size = await new Promise<number>((resolve) => {
      log.read(offset + done, into, done, length - done, (error, read) => resolve(error ? 0 : read))
    })
    if (size === 0) break
    done += size
  }
  return done
}
