import { readInt32, readInt64 } from '@apogee/base'
import type { DiskError, DiskFile } from '@apogee/env'
import { closing } from '../file-access.ts'
import { otherSize } from './check-file-size.ts'
import { FILLER_SIZE, fileOfName, isFileName, isUnit, UNIT_SIZE } from './layout.ts'
import type { QueueContext } from './queue-context.ts'
import type { QueueSums } from './queue-sums.ts'

/** The range of units that the files of a queue contain. */
export interface QueueRange {
  /** First and last file, −1 when there are none. No file is missing between them. */
  firstFile: number
  lastFile: number
  /** Offset behind the last valid unit. */
  end: number
  /** Whether bytes that are no valid unit follow on disk. */
  junk: boolean
}

const PROBE_UNITS = 200
const probe = Buffer.alloc(PROBE_UNITS * UNIT_SIZE)

/**
 * Finds where a queue begins and ends on disk, with a few small reads.
 *
 * Below the last checkpoint, units are valid and without gaps, so a binary search finds their end. Above it, a crash may
 * have left anything. The last unit found is therefore compared with the log. If its record is there, all units before it
 * are valid as well, because units are added in log order.
 *
 * Throws a DiskError, or an ApogeeError when files do not have the configured size.
 */
export function readRange(context: QueueContext, topic: string, queueId: number): QueueRange {
  const range = listFiles(context, topic, queueId)
  if (range.lastFile === -1) return range
  range.end = range.firstFile * context.unitsPerFile
  for (let file = range.lastFile; file >= range.firstFile; file--) {
    const end = searchFile(context, topic, queueId, file)
    if (end > file * context.unitsPerFile) {
      range.end = end
      break
    }
  }
  if (context.recovering) return range
  const found = range.end
  range.end = verifiedEnd(context, topic, queueId, range)
  range.junk = range.end < found || hasJunk(context, topic, queueId, range)
  return range
}

/**
 * Returns the range that a queue's checksums describe, whatever its files contain. Throws as `readRange` does.
 */
export function rangeOfSums(context: QueueContext, sums: QueueSums): QueueRange {
  const { end, queueId, topic } = sums
  const files = fileNumbers(context, topic, queueId)
  // A crash can follow the deletion of expired files before the checksums are saved.
  for (let file = context.fileOf(sums.start); !files.includes(file); file++) {
    if (sums.isExpired(context.sums, file, context.logMin) !== true) break
    sums.dropBelow(context.sums, (file + 1) * context.unitsPerFile)
  }
  const { start } = sums
  const lastFile = Math.max(files.at(-1) ?? -1, context.fileOf(Math.max(start, end - 1)))
  const range = { firstFile: context.fileOf(start), lastFile, end, junk: false }
  range.junk = files.includes(context.fileOf(end)) && hasJunk(context, topic, queueId, range)
  return range
}

/**
 * Overwrites what follows the last valid unit with zeros, up to the first part that is zero already. Apache's broker
 * would take these bytes for units. Apogee would notice that they are not, so a failure is only logged.
 */
export function clearTail(
  context: QueueContext,
  topic: string,
  queueId: number,
  range: QueueRange,
): void {
  try {
    clearFiles(context, topic, queueId, range)
  } catch (error) {
    context.log.warn(
      { event: 'consume_queue_truncate_failed', topic, queueId, err: error },
      'Stale entries after the end of a consume queue could not be erased from its files; the queue ignores them',
    )
  }
}

function clearFiles(
  context: QueueContext,
  topic: string,
  queueId: number,
  range: QueueRange,
): void {
  for (let file = context.fileOf(range.end); file <= range.lastFile; file++) {
    const start = file * context.unitsPerFile
    const from = Math.max(0, range.end - start) * UNIT_SIZE
    withFile(context, topic, queueId, file, (handle) => {
      let position = from
      while (position < context.options.fileSize) {
        const length = Math.min(probe.length, context.options.fileSize - position)
        const read = context.reads.hung.readNow(handle, probe, length, position)
        if (isZero(probe, 0, read)) break
        handle.writeNow(new Uint8Array(read), position)
        position += read
      }
    })
  }
}

function fileNumbers(context: QueueContext, topic: string, queueId: number): number[] {
  const folder = context.folderOf(topic, queueId)
  const files: number[] = []
  for (const name of context.disk.list(folder)) {
    if (context.removals.pending.has(`${folder}/${name}`)) continue
    const file = fileOfName(name, context.options.fileSize)
    if (file >= 0) files.push(file)
    else if (isFileName(name)) {
      throw otherSize('CONSUME_QUEUE_FILE_SIZE', folder, null, context.options.fileSize)
    } else
      context.log.warn(
        { event: 'consume_queue_stray_file', folder, name },
        'A consume queue directory contains an unknown file, which is ignored',
      )
  }
  return files
}

function listFiles(context: QueueContext, topic: string, queueId: number): QueueRange {
  const range: QueueRange = { firstFile: -1, lastFile: -1, end: 0, junk: false }
  const files = fileNumbers(context, topic, queueId)
  if (files.length === 0) return range
  range.lastFile = files[files.length - 1]!
  range.firstFile = range.lastFile
  for (let i = files.length - 2; i >= 0; i--) {
    if (files[i] !== range.firstFile - 1) {
      const missing = context.pathOf(topic, queueId, range.firstFile - 1)
      context.log.warn(
        { event: 'consume_queue_file_missing', path: missing },
        'A consume queue file is missing; the queue starts after the gap',
      )
      break
    }
    range.firstFile--
  }
  return range
}

/** Returns the offset behind the last unit of the unbroken run at the start of `file`. */
function searchFile(context: QueueContext, topic: string, queueId: number, file: number): number {
  const start = file * context.unitsPerFile
  return withFile(context, topic, queueId, file, (handle) => {
    const size = handle.size()
    if (size > context.options.fileSize) {
      const { fileSize } = context.options
      throw otherSize('CONSUME_QUEUE_FILE_SIZE', handle.path, size, fileSize)
    }
    const reader = new UnitReader(handle, context)
    // Double the range first: most queues are short, and their end is in the first block.
    let low = 0
    let high = Math.min(PROBE_UNITS, context.unitsPerFile)
    while (reader.valid(high - 1)) {
      low = high
      if (high === context.unitsPerFile) return start + high
      high = Math.min(high * 2, context.unitsPerFile)
    }
    // All units below `low` are valid, and the one at `high - 1` is not.
    high--
    while (low < high) {
      const middle = (low + high) >>> 1
      if (reader.valid(middle)) low = middle + 1
      else high = middle
    }
    return start + low
  })
}

/**
 * Returns the end of the queue after comparing its last unit with the log. If that unit is wrong, a binary search finds
 * the last right one; see `readRange`.
 */
function verifiedEnd(
  context: QueueContext,
  topic: string,
  queueId: number,
  range: QueueRange,
): number {
  const begin = range.firstFile * context.unitsPerFile
  if (context.verify === undefined || range.end === begin) return range.end
  if (inLog(context, topic, queueId, range.end - 1)) return range.end
  let low = begin
  let high = range.end - 1
  while (low < high) {
    // Queue offsets can exceed 32 bits, so `>>>` cannot halve them.
    const middle = Math.floor((low + high) / 2)
    if (inLog(context, topic, queueId, middle)) low = middle + 1
    else high = middle
  }
  const fields = { topic, queueId, maxOffset: low, dropped: range.end - low }
  context.log.warn(
    { event: 'consume_queue_truncated', ...fields },
    'A consume queue was truncated, because its last entries point to records that the commit log does not have',
  )
  return low
}

/**
 * Whether the log has the unit's record. Fillers, and units below the log, cannot be checked; they were synced long ago
 * and count as valid.
 */
function inLog(context: QueueContext, topic: string, queueId: number, offset: number): boolean {
  readUnit(context, topic, queueId, offset)
  const physicalOffset = readInt64(probe, 0)
  const size = readInt32(probe, 8)
  if (!isUnit(probe, 0)) return false
  if (size === FILLER_SIZE || physicalOffset < context.logMin) return true
  if (physicalOffset + size > context.loadEnd) return false
  return context.verify?.(physicalOffset, size, topic, queueId, offset) ?? true
}

function hasJunk(
  context: QueueContext,
  topic: string,
  queueId: number,
  range: QueueRange,
): boolean {
  if (context.fileOf(range.end) > range.lastFile) return false
  const read = readUnit(context, topic, queueId, range.end)
  return !isZero(probe, 0, read)
}

function readUnit(context: QueueContext, topic: string, queueId: number, offset: number): number {
  const file = context.fileOf(offset)
  const position = (offset - file * context.unitsPerFile) * UNIT_SIZE
  probe.fill(0, 0, UNIT_SIZE)
  return withFile(context, topic, queueId, file, (handle) =>
    context.reads.hung.readNow(handle, probe, UNIT_SIZE, position),
  )
}

function withFile<T>(
  context: QueueContext,
  topic: string,
  queueId: number,
  file: number,
  use: (handle: DiskFile) => T,
): T {
  return closing(context.disk.open(context.pathOf(topic, queueId, file)), use)
}

function isZero(bytes: Uint8Array, from: number, to: number): boolean {
  for (let i = from; i < to; i++) {
    if (bytes[i] !== 0) return false
  }
  return true
}

/** Checks units of one file, reading 200 at a time. */
class UnitReader {
  private readonly handle: DiskFile
  private readonly context: QueueContext
  private first = -1

  constructor(handle: DiskFile, context: QueueContext) {
    this.handle = handle
    this.context = context
  }

  valid(unit: number): boolean {
    const { loadEnd, reads, unitsPerFile } = this.context
    const first = unit - (unit % PROBE_UNITS)
    if (first !== this.first) {
      const length = Math.min(PROBE_UNITS, unitsPerFile - first) * UNIT_SIZE
      const read = reads.hung.readNow(this.handle, probe, length, first * UNIT_SIZE)
      probe.fill(0, read, length)
      this.first = first
    }
    const at = (unit - first) * UNIT_SIZE
    return isUnit(probe, at) && readInt64(probe, at) < loadEnd
  }
}

/**
 * Returns the physical offset that the files have for the unit at `offset`, which can be anything; −1 when they have no
 * such unit. Throws a DiskError.
 */
export function placeOnDisk(
  context: QueueContext,
  topic: string,
  queueId: number,
  offset: number,
): number {
  const path = context.pathOf(topic, queueId, context.fileOf(offset))
  if (offset < 0 || !context.disk.exists(path)) return -1
  readUnit(context, topic, queueId, offset)
  return isUnit(probe, 0) ? readInt64(probe, 0) : -1
}

/** Returns the physical offset in the last unit of a full file. Throws a DiskError. */
export function lastOffsetOfFile(
  context: QueueContext,
  topic: string,
  queueId: number,
  file: number,
): number {
  readUnit(context, topic, queueId, (file + 1) * context.unitsPerFile - 1)
  return readInt64(probe, 0)
}

export function isMissing(error: unknown): boolean {
  return error instanceof Error && (error as DiskError).code === 'ENOENT'
}
