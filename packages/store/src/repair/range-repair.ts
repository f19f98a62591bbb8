import { crc32 } from 'node:zlib'
import { assert, readInt32 } from '@apogee/base'
import { inspectRecord, RECORD_BLANK_MIN_SIZE, RECORD_MIN_SIZE, RecordView } from '@apogee/protocol'
import type { CheckedRanges } from '../commit-log/checked-ranges.ts'
import { HEAD_BYTES, holeEndOf } from '../commit-log/hole-record.ts'
import { judgeRecord } from '../commit-log/judge-record.ts'
import type { LogFiles } from '../commit-log/log-files.ts'
import { isTorn } from '../commit-log/plausible-record.ts'
import { hasRecordMagic } from '../commit-log/record-heads.ts'
import type { Tail } from '../commit-log/tail.ts'
import type { DamageReport } from '../damage-report.ts'
import type { RecordDispatcher } from '../dispatch/record-dispatcher.ts'
import type { LogReader } from '../read/log-reader.ts'
import type { LogScan } from '../read/log-scan.ts'
import { judgeWhole } from '../read/record-check.ts'
import { type KeepDamagedDeps, keepDamaged } from './keep-damaged.ts'
import { blankHead, type FetchCopy, NO_BYTES, type NoCopy, readPiece } from './range-copies.ts'
import { type DamagedRange, isConfirmed } from './range-table.ts'

export interface RangeRepairDeps extends KeepDamagedDeps {
  files: LogFiles
  checked: CheckedRanges
  damage: DamageReport
  tail: Tail
  reader: LogReader
  dispatcher: Pick<RecordDispatcher, 'dispatchRepaired'>
  newScan: () => LogScan
  written: () => number
}

interface RepairHost {
  fetch: FetchCopy
  isStopped: () => boolean
  /** The end of the confirmed damage around an offset, which can be larger than a reader's record; 0 without any. */
  damagedTo: (offset: number) => number
  /** Called for each part that is intact on disk and dispatched. */
  repaired: (from: number, to: number) => void
}

/** The intact records at the start of some bytes. */
interface Run {
  records: Buffer[]
  /** These records, and the head of the blank record if they reach the end of their file. */
  bytes: Buffer
  /** The log offset at which the next record begins. */
  end: number
}

/** One attempt to repair one range, piece by piece. It continues behind records of which it gets no copy. */
export class RangeRepair {
  private readonly deps: RangeRepairDeps
  private readonly host: RepairHost
  private readonly range: DamagedRange
  private readonly scan: LogScan
  private readonly view = new RecordView()
  private at: number
  /** Whether a record or the padding of a file is known to begin at `at`. */
  private isBoundary = true
  private isFinal = true
  /** The consecutive records that were repaired and are not logged yet. */
  private unlogged = { offset: 0, size: 0, records: 0, isCopied: false }

  constructor(range: DamagedRange, deps: RangeRepairDeps, host: RepairHost) {
    this.deps = deps
    this.host = host
    this.range = range
    this.scan = deps.newScan()
    this.at = range.from
  }

  /** Resolves to whether no replica has the parts that remain. Rejects with a DiskError or CONSUME_QUEUE_BUSY. */
  async run(): Promise<boolean> {
    try {
      for (;;) {
        this.at = Math.max(this.at, this.deps.files.minOffset)
        if (this.host.isStopped()) return false
        if (this.at >= this.range.to) return this.isFinal
        await this.step()
      }
    } finally {
      this.logRepaired()
    }
  }

  private async step(): Promise<void> {
    const { at, host, range } = this
    // A reader may have repaired the record, and a disk may recover from read errors.
    const ownPiece = await readPiece(this.scan, at, range.to)
    const own = this.runOf(ownPiece.bytes, true)
    if (own.end > at) return this.accept(own, false)
    if (host.isStopped()) return
    const copy = await this.fetch(at, range.to, (bytes) => this.runOf(bytes, false).end > at)
    if (host.isStopped()) return
    const copied = await this.beforeIntact(this.runOf(copy.bytes, false))
    if (host.isStopped()) return
    if (copied.end > at) return await this.write(copied)
    if (!isConfirmed(range)) {
      this.isFinal = copy.isFinal
      this.at = range.to
      return
    }
    const left = this.fileEnd - at
    const isUnexplained = copy.isFinal && copy.from === Number.POSITIVE_INFINITY
    if (await this.isPadding(isUnexplained)) {
      return await this.write(this.runOf(blankHead(left), false))
    }
    this.logRepaired()
    this.isFinal &&= copy.isFinal
    const limit = Math.min(Math.max(copy.from, at + 1), range.to, at + left)
    this.at = ownPiece.from > at ? Math.min(ownPiece.from, limit) : await this.nextOwn(limit)
    this.isBoundary = false
  }

  private async fetch(
    from: number,
    to: number,
    isUsable: (bytes: Uint8Array) => boolean,
  ): Promise<NoCopy & { bytes: Uint8Array }> {
    const none = { from: Number.POSITIVE_INFINITY, bytes: NO_BYTES, isFinal: true }
    const answer = await this.host
      .fetch(from, to - from, isUsable)
      .catch(() => ({ isFinal: false }))
    return answer instanceof Uint8Array ? { ...none, from, bytes: answer } : { ...none, ...answer }
  }

  /**
   * Shortens a run of copied records so that it ends before the first intact local record that it would overwrite. Records
   * from a diverged log can have other sizes, and so reach into an intact record.
   */
  private async beforeIntact(run: Run): Promise<Run> {
    const end = this.at + run.bytes.length
    if (end === this.at) return run
    const next = await this.searchBelow(end, this.deps.written())
    return next < end ? this.runOf(run.bytes.subarray(0, next - this.at), false) : run
  }

  /** Whether these bytes can replace the record at `offset`. Hole records and rejected bytes cannot. */
  private isCopy(record: Uint8Array, offset: number): boolean {
    const { deps, range, view } = this
    if (judgeWhole(deps.checked, offset, view, record) !== 'intact' || holeEndOf(record, view) >= 0)
      return false
    return (
      isConfirmed(range) ||
      (offset + record.length === range.to && crc32(record) !== range.read?.rejected)
    )
  }

  private get fileEnd(): number {
    const { files } = this.deps
    return files.startOf(this.at) + files.fileSize
  }

  /** Returns the offset of the next intact record on this disk, or `limit`. */
  private async nextOwn(limit: number): Promise<number> {
    const { at, host, range } = this
    // A lost range has been searched before.
    if (range.state === 'lost' || this.deps.files.isRecreated(at) || host.isStopped()) return limit
    return await this.searchBelow(limit, range.to)
  }

  /** Returns the offset of the next intact record that begins below `limit` and ends within `end`, or `limit`. */
  private async searchBelow(limit: number, end: number): Promise<number> {
    const { at, host } = this
    let searched = 0
    const isWanted = (bytes: number): Promise<boolean> => {
      searched += bytes
      return Promise.resolve(!host.isStopped() && searched / 2 < limit - at)
    }
    return Math.min(limit, await this.scan.search(at, end, isWanted))
  }

  private runOf(source: Uint8Array, isOwn: boolean): Run {
    const { at, fileEnd, range, view } = this
    const { checked, files } = this.deps
    const all = Buffer.from(source.buffer, source.byteOffset, source.length)
    const damagedTo = Math.max(range.to, this.host.damagedTo(at))
    const records: Buffer[] = []
    let size = 0
    while (size + RECORD_BLANK_MIN_SIZE <= all.length) {
      const rest = all.subarray(size)
      const offset = at + size
      const ofHead = judgeRecord(checked, offset, view, rest, 0, RECORD_BLANK_MIN_SIZE)
      if (fileEnd <= range.to && ofHead === 'padding') {
        return { records, bytes: all.subarray(0, size + RECORD_BLANK_MIN_SIZE), end: fileEnd }
      }
      const record = rest.subarray(0, Math.max(0, readInt32(rest, 0)))
      const fits = offset + record.length <= Math.min(range.to, fileEnd)
      if (!fits || !this.isCopy(record, offset)) break
      // Reject a copy that leaves too little room even for a hole record: it comes from a diverged log.
      const left = damagedTo - offset - record.length
      if (!isOwn && damagedTo < fileEnd && left > 0 && left < HEAD_BYTES) break
      // Recovery skips records with zeros in their properties, although their body checksums match.
      const mayBeTorn =
        isOwn && isConfirmed(range) && !checked.requiresTrailer(offset, record.length)
      if (mayBeTorn && isTorn(record, view, offset % files.fileSize)) break
      records.push(record)
      size += record.length
    }
    return { records, bytes: all.subarray(0, size), end: at + size }
  }

  private async write(run: Run): Promise<void> {
    const { at } = this
    const { files } = this.deps
    const isGone = (): boolean => at < files.minOffset || this.host.isStopped()
    assert(at + run.bytes.length <= this.range.to, 'a repair must write only its range', at)
    if (isGone()) return
    await keepDamaged(this.deps, at, await this.scan.read(at, run.end, run.bytes.length))
    if (isGone()) return
    await files.overwrite(at, run.bytes)
    this.accept(run, true)
  }

  /** Replaces the records in memory with those that are intact on disk, and dispatches them. */
  private accept({ end, records }: Run, isCopied: boolean): void {
    const { dispatcher, reader, tail } = this.deps
    const { at, host, unlogged, view } = this
    assert(at < end && end <= this.range.to, 'a repair must advance within its range', at, end)
    reader.forgetRange(at, end - at)
    // The store may have closed its queues meanwhile.
    if (host.isStopped()) return
    let offset = at
    for (const record of records) {
      const chunk = tail.holding(offset)
      chunk?.buffer.set(record.subarray(0, chunk.end - offset), offset - chunk.start)
      inspectRecord(record, 0, record.length, view)
      dispatcher.dispatchRepaired(record, view, isConfirmed(this.range) ? this.range : null)
      offset += record.length
    }
    if (unlogged.records === 0) unlogged.offset = at
    unlogged.size = offset - unlogged.offset
    unlogged.records += records.length
    unlogged.isCopied ||= isCopied
    host.repaired(at, end)
    this.at = end
    this.isBoundary = true
  }

  /**
   * Whether only the padding of the file is left. Behind its head a padding has zeros, and a record never has. If the head
   * is zeros too, a record may have been lost. `isUnexplained`: the replicas serve single records only, and have none
   * here. The rest of a recreated file is then padding if the next record would not have fit.
   */
  private async isPadding(isUnexplained: boolean): Promise<boolean> {
    const { at, fileEnd, isBoundary, range } = this
    const { reader } = this.deps
    const left = fileEnd - at
    if (range.to < fileEnd || !isBoundary) return false
    if (left < RECORD_MIN_SIZE) return left >= RECORD_BLANK_MIN_SIZE
    const start = await reader.fetchAlone(at, RECORD_MIN_SIZE).catch(() => null)
    if (start === null || !isZeros(start.subarray(RECORD_BLANK_MIN_SIZE))) return false
    if (!isZeros(start)) return !hasRecordMagic(start, 0)
    const follows = this.unlogged.isCopied || (range.state === 'lost' && !this.hasLostMessages)
    return isUnexplained && follows && left < (await this.sizeAt(fileEnd)) + RECORD_BLANK_MIN_SIZE
  }

  /**
   * Whether the damage report lists messages, identified from the consume queues, for the damaged range that contains `at`.
   */
  private get hasLostMessages(): boolean {
    const { at } = this
    return this.deps.damage.open.some(
      ({ from = 0, kind, messages, to = 0 }) =>
        kind !== 'queue' && from <= at && at < to && messages.length > 0,
    )
  }

  /** Returns the size of the record at the start of a file; 0 if no copy has it. */
  private async sizeAt(offset: number): Promise<number> {
    if (this.host.isStopped()) return 0
    const head = await this.deps.reader.fetchAlone(offset, 4).catch(() => null)
    if (head !== null && readInt32(head, 0) > 0) return readInt32(head, 0)
    const end = offset + this.deps.files.fileSize
    const { bytes } = await this.fetch(offset, end, (copy) => this.isCopy(copy, offset))
    return bytes.length
  }

  private logRepaired(): void {
    const { isCopied, ...place } = this.unlogged
    this.unlogged = { offset: 0, size: 0, records: 0, isCopied: false }
    if (place.records === 0) return
    const { files, log } = this.deps
    log.warn(
      { event: 'record_repaired', ...place, file: files.pathOf(files.startOf(place.offset)) },
      isCopied
        ? 'A damaged record was repaired with a copy from a replica'
        : 'A record that was damaged or unreadable is intact again, and is available to consumers',
    )
  }
}

function isZeros(bytes: Buffer): boolean {
  return bytes.every((byte) => byte === 0)
}
