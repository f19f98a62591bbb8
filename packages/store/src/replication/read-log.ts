import { readInt32 } from '@apogee/base'
import { asPromise } from '@apogee/env'
import {
  RECORD_BLANK_MIN_SIZE,
  RECORD_MAGIC,
  RECORD_MAGIC_BLANK,
  RECORD_MIN_SIZE,
} from '@apogee/protocol'
import { fillWithHole, type Hole } from '../commit-log/hole-record.ts'
import { type LogFiles, notInLog } from '../commit-log/log-files.ts'
import { hasRecordMagic } from '../commit-log/record-heads.ts'
import type { Tail } from '../commit-log/tail.ts'
import { readLogFile } from '../read/log-file-reads.ts'
import { ReadFor, type ReadOwner } from '../schedule/read-owner.ts'
import type { ReadDone, ReadScheduler } from '../schedule/read-scheduler.ts'

/** Bytes of one read while searching a file for record boundaries. */
const WINDOW_SIZE = 1 << 20

/** Access to the log's bytes in [minOffset, written). */
export interface RawLog {
  files: LogFiles
  reads: ReadScheduler
  tail: Tail
  /** See LogHoles. */
  holes?: { next(offset: number): Hole | null; check(offset: number, hasFailed: boolean): void }
  minOffset(): number
  written(): number
}

/** See LogReplication.read. */
export function readLog(
  log: RawLog,
  owner: ReadOwner,
  offset: number,
  into: Buffer,
  at: number,
  length: number,
  done: ReadDone,
): void {
  const { files, tail } = log
  const written = log.written()
  if (offset < log.minOffset() || offset > written) return done(notInLog(offset), 0)
  const hole = log.holes?.next(offset) ?? null
  const isInHole = hole !== null && hole.from <= offset
  const border = hole === null ? written : isInHole ? hole.to : hole.from
  const end = Math.min(offset + length, files.startOf(offset) + files.fileSize, written, border)
  if (end <= offset) return done(null, 0)
  if (isInHole) {
    fillWithHole(hole, files.fileSize, offset, into.subarray(at, at + end - offset))
    return done(null, end - offset)
  }
  if (offset < tail.startOr(Number.POSITIVE_INFINITY)) {
    // No cache is used, because a replica that catches up reads each byte once.
    return readLogFile(
      log,
      owner,
      offset,
      into.subarray(at, at + end - offset),
      (error, bytesRead) => {
        if (error !== null) log.holes?.check(offset, true)
        done(error, bytesRead)
      },
    )
  }
  copyTail(tail, offset, end, into, at)
  done(null, end - offset)
}

/** Copies from the tail. A gap between two chunks is the rest of a blank record and reads as zeros. */
function copyTail(tail: Tail, offset: number, end: number, into: Buffer, at: number): void {
  const shift = at - offset
  for (let from = offset; from < end; ) {
    const chunk = tail.find(from)
    const start = chunk === null ? end : Math.min(Math.max(chunk.start, from), end)
    if (start > from) into.fill(0, from + shift, start + shift)
    from = start
    if (chunk === null || from >= end) continue
    const stop = Math.min(chunk.end, end)
    chunk.buffer.copy(into, from + shift, from - chunk.start, stop - chunk.start)
    from = stop
  }
}

/** See LogReplication.boundaryAtOrBelow. Stops at the first damaged record of the file. */
export async function boundaryAtOrBelow(log: RawLog, offset: number): Promise<number> {
  const written = log.written()
  if (offset >= written) return written
  const { files } = log
  const window = Buffer.allocUnsafeSlow(Math.min(WINDOW_SIZE, files.fileSize))
  let windowStart = 0
  let windowEnd = 0
  for (let at = files.startOf(offset); ; ) {
    if (at < windowStart || at + RECORD_BLANK_MIN_SIZE > windowEnd) {
      windowStart = at
      windowEnd = at + (await readWindow(log, at, window))
    }
    const next = nextRecord(files, window, at, windowStart, windowEnd)
    if (next > offset || next === at) return at
    at = next
  }
}

/** Returns where the record at `at` ends, or `at` itself when there is no record. */
function nextRecord(
  files: LogFiles,
  window: Buffer,
  at: number,
  windowStart: number,
  windowEnd: number,
): number {
  if (at + RECORD_BLANK_MIN_SIZE > windowEnd) return at
  const fileEnd = files.startOf(at) + files.fileSize
  const size = readInt32(window, at - windowStart)
  const magic = readInt32(window, at - windowStart + RECORD_MAGIC)
  if (magic === RECORD_MAGIC_BLANK) return fileEnd
  if (!hasRecordMagic(window, at - windowStart)) return at
  return size < RECORD_MIN_SIZE || at + size > fileEnd ? at : at + size
}

function readWindow(log: RawLog, offset: number, window: Buffer): Promise<number> {
  return asPromise((done) => readLog(log, ReadFor.replica, offset, window, 0, window.length, done))
}
