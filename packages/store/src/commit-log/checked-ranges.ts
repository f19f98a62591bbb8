import { type Disk, type Done, diskErrorKind } from '@apogee/env'
import {
  endsWithTrailer,
  PROPERTIES_MAX_SIZE,
  RECORD_BLANK_MIN_SIZE,
  type RecordView,
  recordCrcHolds,
  TRAILER_SIZE,
  trailerHolds,
  trailerValue,
} from '@apogee/protocol'
import { AbortFile } from '../checkpoint/abort-file.ts'
import { readCheckpoints } from '../checkpoint/apogee-checkpoint.ts'
import { CheckedRangesFile, type SavedRanges } from './checked-ranges-file.ts'
import { holeEndOf } from './hole-record.ts'
import type { LogFiles } from './log-files.ts'
import { RangeSet } from './range-set.ts'

// A record's trailer covers all its bytes. But a broker that does not know trailers writes records without one, and copies
// old trailers into new records. So a wrong or missing trailer is damage only in the checked ranges: the parts of the log
// that are known to have been written with trailers. Elsewhere the body's checksum decides.
//
// Forgetting a range is always safe, and recovery and the scrub learn it again. Claiming too much drops good records, so:
// - The last range has no end, which covers the records that a crash tears. Before a replica writes a record without a
//   matching trailer, it ends that range on the disk.
// - Another broker may have appended to the log, or truncated and rewritten it. Unless the last run is known to be ours,
//   recovery uses no saved range. They apply afterwards, up to the mark, if the log still has the marked record.

/** As many as surely fit into the file. */
const RANGES_MAX = 64
/** A trailer may need a separator in front of it. */
const TRAILER_ROOM = TRAILER_SIZE + 1
const OPEN = Number.POSITIVE_INFINITY

type Files = Pick<LogFiles, 'fileSize' | 'minOffset' | 'readable' | 'startOf'>

/** Decides whether the checksums of a record hold. Every reader of the log asks it. */
export class CheckedRanges {
  /** Whether the ranges must be saved before the log is written again. */
  blocksWrites = false
  /** Whether `load` has found a file without an intact copy of the ranges. */
  wasFileDamaged = false
  readonly fileSize: number
  private readonly root: string
  private readonly disk: Disk
  private readonly files: Files
  private readonly file: CheckedRangesFile
  private readonly set = new RangeSet(RANGES_MAX)
  /** Records up to this size always have room for a trailer. */
  private readonly roomySize: number
  private sequence = 0
  private mark: SavedRanges['mark'] = null
  private closed: SavedRanges['closed'] = null
  /** Saved ranges that apply only if `confirm` finds their mark. */
  private doubted: SavedRanges | null = null
  /** The end of the record that `learn` saw last, if it had a matching trailer; otherwise −1. */
  private learnedEnd = -1
  private isChanged = false
  /** Set while a save is under way: the callers that wait for the next one. */
  private waiting: Done[] | null = null

  /** Reads nothing, and has no ranges until `load`. */
  constructor(root: string, disk: Disk, files: Files) {
    this.root = root
    this.disk = disk
    this.files = files
    this.fileSize = files.fileSize
    this.file = new CheckedRangesFile(root, disk)
    const fileRoom = files.fileSize - RECORD_BLANK_MIN_SIZE
    this.roomySize = Math.min(PROPERTIES_MAX_SIZE, fileRoom) - TRAILER_ROOM
  }

  /** Whether the checksums of a well-formed record hold. The caller checks that it stands at its `physicalOffset`. */
  readonly holds = (view: RecordView, buffer: Uint8Array): boolean => {
    const end = view.propertiesEnd
    if (!this.set.has(view.physicalOffset)) return recordCrcHolds(view, buffer)
    if (trailerHolds(buffer, end - view.totalSize, end)) return true
    const isHole = end === view.propertiesStart && holeEndOf(buffer, view) >= 0
    return (isHole || this.lacksRoom(view, buffer)) && recordCrcHolds(view, buffer)
  }

  /** Like `holds`, for a reader that walks the log in order. It adds the records with matching trailers to the ranges. */
  readonly learn = (view: RecordView, buffer: Uint8Array): boolean => {
    const { files, learnedEnd } = this
    const { physicalOffset: offset, propertiesEnd, totalSize } = view
    this.learnedEnd = -1
    const isKnown = this.set.has(offset)
    const isWhole = trailerHolds(buffer, propertiesEnd - totalSize, propertiesEnd)
    if (!isWhole) return this.holds(view, buffer)
    this.learnedEnd = offset + totalSize
    // The padding at the end of a file does not split a range.
    const isNextFile = learnedEnd >= 0 && offset === files.startOf(learnedEnd) + files.fileSize
    if (isKnown && (!isNextFile || this.set.has(learnedEnd))) return true
    this.set.add(isNextFile ? learnedEnd : offset, this.learnedEnd)
    this.isChanged = true
    return true
  }

  /** Whether the record at `offset` is in a range. */
  has(offset: number): boolean {
    return this.set.has(offset)
  }

  /** Whether the record of `size` bytes at `offset` is certain to have a trailer, unless it is damaged. */
  requiresTrailer(offset: number, size: number): boolean {
    return size <= this.roomySize && this.set.has(offset)
  }

  /**
   * Reads the saved ranges, and changes nothing in the store. Returns false if they do not apply before `confirm`. Throws
   * a DiskError.
   */
  load(): boolean {
    const saved = this.readSaved()
    this.wasFileDamaged = saved === null && (this.disk.stat(this.file.path)?.size ?? 0) > 0
    if (saved === null) return false
    this.sequence = saved.sequence
    if (!this.wasLastToRun(saved)) {
      this.doubted = saved
      return false
    }
    this.adopt(saved, OPEN)
    return true
  }

  /** Applies the ranges that `load` has doubted, if the log has their mark. Recovery has found it intact up to `end`. */
  confirm(end: number): void {
    const { doubted } = this
    this.doubted = null
    const [markEnd, value] = doubted?.mark ?? [OPEN, 0]
    if (markEnd <= end && this.trailerBefore(markEnd) === value) this.adopt(doubted!, markEnd)
  }

  /** The number of the last save, or attempt to save; see AbortFile.vouchFor. */
  get version(): number {
    return this.sequence
  }

  /** Saves the ranges of a recovered log that ends at `end`, with an open range from there on. Throws a DiskError. */
  openAt(end: number): void {
    this.endAt(end)
    this.set.add(end, OPEN)
    const saved = this.snapshot()
    this.isChanged = true
    this.file.saveNow(saved)
    this.isChanged = false
  }

  /** Saves the ranges of a closed log. `storeMs` is the store time of its last record. */
  closeAt(end: number, storeMs: number, done: Done): void {
    this.endAt(end)
    this.closed = [end, storeMs]
    this.isChanged = true
    this.save(done)
  }

  /** Notes that a record which this broker has encoded is appended at `offset`, or behind the padding there. */
  appendChecked(offset: number): void {
    const { last } = this.set
    if (last !== undefined && last.to === OPEN && last.from <= offset) return
    this.set.add(offset, OPEN)
    this.isChanged = this.blocksWrites = true
  }

  /** Notes that a master's record is appended. `isWhole`: it has a matching trailer. */
  appendCopy(view: RecordView, buffer: Uint8Array, isWhole: boolean): void {
    const offset = view.physicalOffset
    if (isWhole) return this.appendChecked(offset)
    const { last } = this.set
    if (last === undefined || last.to <= offset || this.lacksRoom(view, buffer)) return
    this.set.clamp(0, offset)
    this.isChanged = this.blocksWrites = true
  }

  /** Writes and syncs the ranges if they have changed, without blocking the loop. */
  save(done: Done): void {
    if (this.waiting !== null) return void this.waiting.push(done)
    if (!this.isChanged) return done(null)
    const waiting: Done[] = []
    this.waiting = waiting
    this.isChanged = false
    this.file.save(this.snapshot(), (error) => {
      this.waiting = null
      if (error !== null) this.isChanged = true
      if (!this.isChanged) this.blocksWrites = false
      done(error)
      for (const next of waiting) this.save(next)
    })
  }

  /** Whether the record has no trailer because none would have fitted. */
  private lacksRoom(view: RecordView, buffer: Uint8Array): boolean {
    const { propertiesEnd, propertiesStart, totalSize } = view
    const isFull =
      propertiesEnd - propertiesStart + TRAILER_ROOM > PROPERTIES_MAX_SIZE ||
      totalSize + TRAILER_ROOM + RECORD_BLANK_MIN_SIZE > this.files.fileSize
    return isFull && !endsWithTrailer(buffer, propertiesEnd)
  }

  private readSaved(): SavedRanges | null {
    try {
      return this.file.load()
    } catch (error) {
      if (diskErrorKind(error) === 'failing') return null
      throw error
    }
  }

  private wasLastToRun({ closed, sequence }: SavedRanges): boolean {
    const { disk, root } = this
    const abort = new AbortFile(disk, root)
    if (abort.read().crashed) return abort.vouchedSequence() <= sequence
    const { checkpoint, own } = readCheckpoints(disk, root)
    return (
      closed !== null && own?.logEnd === closed[0] && checkpoint.physicMsgTimestamp === closed[1]
    )
  }

  private adopt({ mark, ranges }: SavedRanges, end: number): void {
    this.mark = mark
    for (const [from, to] of ranges) if (from < end) this.set.add(from, Math.min(to ?? OPEN, end))
  }

  /** Ends the ranges with the log, and marks their last record. */
  private endAt(end: number): void {
    this.set.clamp(0, end)
    const to = this.set.last?.to ?? 0
    const value = this.trailerBefore(to)
    if (value >= 0) this.mark = [to, value]
  }

  /** Returns the value of the trailer that ends at `end`; −1 if there is none, or it cannot be read. */
  private trailerBefore(end: number): number {
    const { files } = this
    const position = end - files.startOf(end) - TRAILER_SIZE
    if (position < 0) return -1
    const bytes = Buffer.alloc(TRAILER_SIZE)
    try {
      files.readable(end)?.readNow(bytes, 0, TRAILER_SIZE, position)
    } catch {
      return -1
    }
    return trailerValue(bytes, 0)
  }

  private snapshot(): SavedRanges {
    this.set.clamp(this.files.minOffset, OPEN)
    const ranges = this.set.ranges.map(({ from, to }) => [from, to === OPEN ? null : to] as const)
    return { sequence: ++this.sequence, ranges, mark: this.mark, closed: this.closed }
  }
}

/**
 * Returns the checked ranges of a stopped store, which may be Apache's, and changes nothing in it. Throws a DiskError.
 */
export function readCheckedRanges(root: string, disk: Disk, files: Files): CheckedRanges {
  const checked = new CheckedRanges(root, disk, files)
  if (checked.load()) return checked
  // Apache's broker leaves truncated records in the file, so the mark proves nothing unless an Apogee has closed the store.
  const { own } = readCheckpoints(disk, root)
  checked.confirm(new AbortFile(disk, root).read().crashed ? 0 : (own?.logEnd ?? 0))
  return checked
}
