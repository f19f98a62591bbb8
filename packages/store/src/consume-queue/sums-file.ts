import { asPromise, type Clock, type Disk, type DiskChange, TimeSlices } from '@apogee/env'
import { isBadPlace } from '../bad-place.ts'
import { readAt } from '../file-access.ts'
import { folderOf, folderSync } from '../folders.ts'
import { applyFrame, EntryWriter, framesOf } from './sums-format.ts'
import { SumsTable } from './sums-table.ts'

export const SUMS_FILE = 'apogee.queues'
/** The file is rewritten when its later frames are larger than its first by this much. */
const GROWTH_BYTES = 256 << 10
/** The sequence numbers of two series of frames are at least this far apart. */
const SERIES_GAP = 1000

/**
 * `absent`: the queues have no valid checksums, for example after Apache's broker has used the store. `unrelated`: the
 * checkpoint is from an earlier series, so one of the two files was restored.
 */
export type SumsState = 'absent' | 'loaded' | 'damaged' | 'unrelated'

/** Returns the topics in the file, even if it is no longer valid. Throws a DiskError. */
export function savedTopics(disk: Disk, root: string): string[] {
  return [...savedSums(disk, root).topicNames()]
}

/** Returns the content of the file, even if it is no longer valid. Throws a DiskError. */
export function savedSums(disk: Disk, root: string): SumsTable {
  const frames = framesOf(readSums(disk, `${root}/${SUMS_FILE}`))
  const table = new SumsTable(frames.at(-1)?.unitsPerFile ?? 0)
  for (const frame of frames) applyFrame(frame, table)
  return table
}

/**
 * Saves the checksums of the queues at each checkpoint, in two steps around the flush of the queues: `capture` and `save`.
 * So the file describes only synced units, unless retention cannot wait. It is valid only while apogee.checkpoint names
 * its sequence number, which Apache's broker and earlier versions do not preserve.
 */
export class SumsFile {
  readonly path: string
  /** The sequence number of the last frame that was saved or loaded; 0 when the file is not valid. */
  sequence = 0
  /** The saved checksums include the units of all records below this log offset. */
  savedThrough = 0
  /** False if the next frame begins a new series, because earlier checkpoints may describe other records. */
  continuesSeries = false
  private readonly table: SumsTable
  private readonly deps: { disk: Disk; clock: Clock }
  private captured = new EntryWriter()
  private capturedThrough = 0
  /** Whether `captured` has all entries, and so replaces the file. */
  private isWhole = false
  private needsWhole = true
  private size = 0
  private firstFrameSize = 0

  constructor(root: string, table: SumsTable, deps: SumsFile['deps']) {
    this.path = `${root}/${SUMS_FILE}`
    this.table = table
    this.deps = deps
  }

  get isSaved(): boolean {
    const isMissing = this.needsWhole && this.sequence > 0
    return this.table.changed.length === 0 && this.captured.bytes === 0 && !isMissing
  }

  /** Fills the table. `sequence` is that of apogee.checkpoint. Throws a DiskError. */
  load(sequence: number): SumsState {
    if (sequence === 0) return 'absent'
    const frames = framesOf(readSums(this.deps.disk, this.path))
    const last = frames.at(-1)
    if (last === undefined || last.sequence < sequence) {
      this.sequence = sequence
      return 'damaged'
    }
    if (last.sequence >= sequence + SERIES_GAP) {
      this.sequence = last.sequence
      return 'unrelated'
    }
    if (last.unitsPerFile !== this.table.unitsPerFile) return 'absent'
    for (const frame of frames) applyFrame(frame, this.table)
    this.sequence = last.sequence
    this.size = last.end
    this.firstFrameSize = frames[0]!.end
    this.needsWhole = false
    this.continuesSeries = true
    return 'loaded'
  }

  /** Whether the file on disk is as it was saved. If not, the next checkpoint rewrites it. Rejects with a DiskError. */
  async verify(): Promise<boolean> {
    const { sequence, size } = this
    if (this.needsWhole) return true
    const bytes = Buffer.alloc(size)
    try {
      const file = this.deps.disk.open(this.path, { readOnly: true })
      await asPromise<number>((done) => file.read(bytes, 0, size, 0, done, 'background')).finally(
        () => file.close(),
      )
    } catch (error) {
      if (!isBadPlace(error)) throw error
    }
    // A checkpoint may have replaced the file meanwhile.
    if (this.sequence !== sequence || this.isWhole) return true
    this.needsWhole ||= framesOf(bytes).at(-1)?.sequence !== sequence
    return !this.needsWhole
  }

  /** Takes the changes. `dispatched` returns the log offset below which all records have their units. */
  async capture(dispatched: () => number): Promise<void> {
    const { table } = this
    const isLarge = this.size + this.captured.bytes > 2 * this.firstFrameSize + GROWTH_BYTES
    if (this.needsWhole || isLarge) await this.captureAll()
    for (const sums of table.changed) {
      this.captured.add(sums, sums.savedBelow)
      sums.savedBelow = -1
    }
    table.changed = []
    this.capturedThrough = dispatched()
  }

  /** Writes the captured changes. Call this once their units are synced. Rejects with a DiskError. */
  async save(): Promise<void> {
    const { captured, isWhole } = this
    if (captured.bytes > 0 || (isWhole && this.sequence > 0)) {
      const sequence = this.continuesSeries
        ? this.sequence + 1
        : Math.max(this.sequence + SERIES_GAP, Math.floor(this.deps.clock.wallMs()))
      const chunks = captured.frame(sequence, this.table.unitsPerFile)
      const bytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0)
      this.captured = new EntryWriter()
      try {
        await asPromise((done) => this.deps.disk.apply(this.changesFor(chunks), done))
      } catch (error) {
        // After a failed sync, no part of the file can be trusted.
        this.needsWhole = true
        throw error
      } finally {
        this.isWhole = false
      }
      this.sequence = sequence
      this.continuesSeries = true
      this.size = isWhole ? bytes : this.size + bytes
      if (isWhole) this.firstFrameSize = bytes
    }
    this.savedThrough = this.capturedThrough
  }

  /** Entries may change between the slices. They are then among the changes that follow in the same frame. */
  private async captureAll(): Promise<void> {
    const slices = new TimeSlices(this.deps.clock)
    this.captured = new EntryWriter()
    this.isWhole = true
    this.needsWhole = false
    for (const sums of this.table.all()) {
      if (sums.savedBelow !== 0) this.captured.add(sums, 0)
      if (slices.isOver()) await slices.next()
    }
  }

  private changesFor(chunks: Buffer[]): DiskChange[] {
    const { path } = this
    if (!this.isWhole) return [{ kind: 'replace', path, position: this.size, chunks }]
    const temporary = `${path}.tmp`
    return [
      { kind: 'remove', path: temporary },
      { kind: 'replace', path: temporary, chunks },
      { kind: 'rename', path: temporary, to: path },
      folderSync(folderOf(path)),
    ]
  }
}

function readSums(disk: Disk, path: string): Buffer {
  try {
    return readAt(disk, path, 0)
  } catch (error) {
    if (isBadPlace(error)) return Buffer.alloc(0)
    throw error
  }
}
