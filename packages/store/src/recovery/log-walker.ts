import { assert } from '@apogee/base'
import type { DiskError } from '@apogee/env'
import {
  endsWithTrailer,
  RECORD_BLANK_MIN_SIZE,
  RecordView,
  recordCrcHolds,
} from '@apogee/protocol'
import type { CheckedRanges } from '../commit-log/checked-ranges.ts'
import { judgeRecord, type RecordRules, type RecordVerdict } from '../commit-log/judge-record.ts'
import type { LogFiles } from '../commit-log/log-files.ts'
import {
  endsInZeros,
  isNoise,
  isTorn,
  lacksSector,
  NOISE_BYTES,
  RECORD_SIZE_MAX,
} from '../commit-log/plausible-record.ts'
import { MAGIC_PREFIX } from '../commit-log/record-heads.ts'
import { UnreadablePieces } from './unreadable-pieces.ts'

/** Bytes read at once. A longer record is read on its own. */
const WINDOW_SIZE = 4 << 20
/** A record begins with size, magic and other fields: its first 64 bytes are never all zeros. */
const HEAD_SIZE = 64

/** How the last run left the end of the log. */
export interface LogEnding {
  /** No crash can have torn anything below this offset. */
  durableThrough: number
  /**
   * Only the process ended, not the machine. The last write may be incomplete, but everything written before it is whole.
   */
  onlyKilled: boolean
  /** Each batch was synced before the next one was written (SYNC_FLUSH). */
  isSynced: boolean
}

/**
 * Reads the log on disk record by record, for recovery. Works synchronously, since nothing else runs yet. Checks each
 * record in full: its shape, that its physicalOffset is where it stands, its checksums, and, if it has no trailer, whether
 * a crash has torn it. A record of which the disk does not give back everything is not valid.
 */
export class LogWalker {
  readonly view: RecordView = new RecordView()
  /** The bytes that `view` refers to. */
  buffer: Buffer
  /** Offset of the next record. */
  at: number
  private readonly files: LogFiles
  private readonly ending: LogEnding
  private readonly checked: CheckedRanges
  private readonly learning: RecordRules
  private readonly bodyOnly: RecordRules
  private readonly unreadable = new UnreadablePieces()
  private windowStart = 0
  private windowLength = 0

  constructor(files: LogFiles, checked: CheckedRanges, from: number, ending: LogEnding) {
    this.checked = checked
    this.learning = { fileSize: files.fileSize, holds: checked.learn }
    this.bodyOnly = { fileSize: files.fileSize, holds: recordCrcHolds }
    this.files = files
    this.buffer = Buffer.allocUnsafeSlow(Math.min(WINDOW_SIZE, files.fileSize))
    this.at = from
    this.ending = ending
  }

  /**
   * Reads the next record into `view` and moves behind it. Returns false at the first place without a valid record; `at`
   * then stays there.
   */
  next(): boolean {
    for (;;) {
      if (this.at >= this.files.endOffset) return false
      const verdict = this.judge(this.at, this.learning)
      const isRecord = verdict === 'intact' && this.isComplete(this.at)
      if (!isRecord && verdict !== 'padding') return false
      this.at += this.view.totalSize
      if (isRecord) return true
    }
  }

  /** Returns the first offset in [from, limit) at which a valid record stands, trying every byte; −1 when there is none. */
  search(from: number, limit: number): number {
    for (let offset = from; offset < limit; ) {
      const index = this.findMagic(offset, limit)
      if (index < 0) return -1
      if (this.judge(index, this.checked) === 'intact' && this.isComplete(index)) return index
      offset = index + 1
    }
    return -1
  }

  /**
   * Returns where the record at `at` ends if its body is intact and the log continues
   * right behind it; −1 otherwise.
   */
  endOfDamaged(): number {
    if (this.judge(this.at) !== 'intact') return -1
    const end = this.at + this.view.totalSize
    return this.goesOnAt(end) ? end : -1
  }

  /** Returns where the invalid record at `at` ends, if its head is valid and nothing follows it; −1 otherwise. */
  endOfLast(): number {
    const { at, files } = this
    if (!['damaged_body', 'damaged_field'].includes(this.judge(at))) return -1
    const end = at + this.view.totalSize
    return end < files.startOf(at) + files.fileSize && this.isBlankSpace(end) ? end : -1
  }

  /**
   * Returns where the record or the blank end of a file at `at` ends, if a replica can copy it; −1 otherwise. A replica
   * notices a damaged body, but takes any other damage for a stale trailer.
   */
  endOfCopyable(): number {
    const verdict = this.judge(this.at, this.checked)
    const end = this.at + this.view.totalSize
    const isCopyable = verdict === 'intact' || verdict === 'padding' || verdict === 'damaged_body'
    return isCopyable && this.unreadable.errorIn(this.at, end) === null ? end : -1
  }

  /**
   * Returns the error of the disk if it does not give back the whole record at `at` and the head of the next one, which
   * decides in doubt whether this one is whole; `null` if it does.
   */
  errorHere(): DiskError | null {
    this.judge(this.at)
    const { totalSize } = this.view
    const size = totalSize > 0 && totalSize <= RECORD_SIZE_MAX ? totalSize : 0
    return this.unreadable.errorIn(this.at, this.at + size + HEAD_SIZE)
  }

  /** Whether nothing was ever written at `at`. */
  isBlankSpace(at: number = this.at): boolean {
    const fileEnd = this.files.startOf(at) + this.files.fileSize
    this.window(at, Math.min(HEAD_SIZE, fileEnd - at))
    const start = at - this.windowStart
    const head = this.buffer.subarray(start, Math.min(start + HEAD_SIZE, this.windowLength))
    return head.every((byte) => byte === 0)
  }

  /** Whether no crash has torn the record in `view`, whose checksums match. */
  private isComplete(offset: number): boolean {
    const { buffer, checked, ending, view } = this
    const isCovered = checked.has(offset) && endsWithTrailer(buffer, view.propertiesEnd)
    return isCovered || offset < ending.durableThrough || this.isIntact(offset)
  }

  /**
   * Whether the topic and properties of a record without a trailer, which no checksum covers, have survived the crash.
   *
   * Zeros in them suggest a sector that never reached the disk, but a message may contain zeros too. A valid record right
   * behind this one decides: its head lies in the same sector as the end of this one, and was written later. If the machine
   * went down and batches were not synced one by one, that proves nothing about earlier sectors: a whole sector of zeros
   * then always counts as lost.
   */
  private isIntact(offset: number): boolean {
    if (!this.ending.onlyKilled && this.endsGarbled(offset)) return false
    const { buffer, ending, view } = this
    const position = offset % this.files.fileSize
    const { onlyKilled, isSynced } = ending
    if (!(onlyKilled ? endsInZeros(buffer, view) : isTorn(buffer, view, position))) return true
    if (!onlyKilled && !isSynced && lacksSector(buffer, view, position)) return false
    const goesOn = this.goesOnAt(offset + view.totalSize)
    this.judge(offset)
    return goesOn
  }

  /**
   * Whether the write of the next record has garbled the last sector of this one's properties. Invalid UTF-8 alone does
   * not prove that, because a client may have sent it.
   */
  private endsGarbled(offset: number): boolean {
    const { files, view } = this
    const properties = this.buffer.toString('utf8', view.propertiesStart, view.propertiesEnd)
    if (!properties.includes('\ufffd')) return false
    const end = offset + view.totalSize
    const position = end - files.startOf(offset)
    if (position + NOISE_BYTES > files.fileSize) return false
    this.window(end, NOISE_BYTES)
    const behind = this.buffer.subarray(end - this.windowStart, this.windowLength)
    const isGarbled = isNoise(behind, position)
    this.judge(offset)
    return isGarbled
  }

  /** Whether a valid record, or the blank end of the file, stands at `offset`. Changes `view`. */
  private goesOnAt(offset: number): boolean {
    if (offset >= this.files.endOffset || offset % this.files.fileSize === 0) return false
    const verdict = this.judge(offset)
    return verdict === 'intact' || verdict === 'padding'
  }

  /** Judges the record at `offset`, and reads more of the file when the record exceeds the window. */
  private judge(
    offset: number,
    rules = this.bodyOnly,
    size = RECORD_BLANK_MIN_SIZE,
  ): RecordVerdict {
    const { files, unreadable, view } = this
    this.window(offset, Math.min(size, files.startOf(offset) + files.fileSize - offset))
    const at = offset - this.windowStart
    const verdict = judgeRecord(rules, offset, view, this.buffer, at, this.windowLength)
    const { totalSize } = view
    if (verdict === 'short' && totalSize > size) return this.judge(offset, rules, totalSize)
    const isUnread = verdict === 'intact' && unreadable.errorIn(offset, offset + totalSize) !== null
    return isUnread ? 'no_record' : verdict
  }

  /** Makes [offset, offset + size) available in `buffer`. The window never crosses the end of a file. */
  private window(offset: number, size: number): void {
    if (offset >= this.windowStart && offset + size <= this.windowStart + this.windowLength) return
    if (size > this.buffer.length) this.buffer = Buffer.allocUnsafeSlow(size)
    const file = this.files.readable(offset)
    assert(file !== null, 'walks outside the log', offset)
    const fileStart = this.files.startOf(offset)
    const length = Math.min(this.buffer.length, fileStart + this.files.fileSize - offset)
    this.windowStart = offset
    this.windowLength = this.unreadable.read(file, this.buffer, length, offset - fileStart, offset)
  }

  /**
   * Returns the next offset at which a record may begin: a magic stands four bytes behind it. The search compares the
   * first three bytes only, since magics differ in their last byte.
   */
  private findMagic(from: number, limit: number): number {
    for (let offset = from; offset < limit; ) {
      this.window(offset, 1)
      if (this.windowLength === 0) return -1
      const start = offset - this.windowStart
      const found = this.buffer.subarray(0, this.windowLength).indexOf(MAGIC_PREFIX, start + 4)
      if (found >= 0) {
        const at = this.windowStart + found - 4
        return at < limit ? at : -1
      }
      // The next window repeats the last 7 bytes of this one, so that a magic on the border is found. No record crosses
      // the end of a file, so there the search continues without overlap.
      const end = this.windowStart + this.windowLength
      offset = end % this.files.fileSize === 0 ? end : Math.max(offset + 1, end - 7)
    }
    return -1
  }
}
