import { readInt32, readInt64, writeInt32, writeInt64 } from '@apogee/base'
import { apacheLiteEntry, isLiteQueue, type RecordView, SystemTopic } from '@apogee/protocol'
import type { LogRange } from '../checkpoint/apogee-checkpoint.ts'
import type { BlockPlace } from '../consume-queue/block-cache.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import { FILLER_SIZE, hasQueue, isUnit, UNIT_SIZE, writeFiller } from '../consume-queue/layout.ts'
import type { LogScan } from '../read/log-scan.ts'

export interface BlockSources {
  scan: LogScan
  /** The end of the records that are on disk and dispatched. */
  logEnd: () => number
  /** Returns the last field of a record's unit. */
  codeOf: (topic: string, buffer: Buffer, view: RecordView) => number
  isStopped: () => boolean
}

/** Whether Apache's broker, or one with other settings, may have derived another code from the same record. */
export function hasOwnCodes(topic: string): boolean {
  return topic === SystemTopic.SCHEDULE || topic === SystemTopic.TIMER
}

/**
 * Derives one block of a queue from the commit log. The old units serve as hints, so a flipped bit costs one small read for
 * each unit. Only the log between two confirmed units is searched.
 */
export class BlockRebuild {
  readonly bytes: Buffer
  /** Damaged ranges of the log in which records of the block may be. */
  readonly damagedLog: LogRange[] = []
  /** Whether an old unit was wrong about a record that is in the log. */
  hasChanged = false
  private readonly queue: ConsumeQueue
  private readonly place: BlockPlace
  private readonly old: Buffer
  private readonly sources: BlockSources
  private readonly topicBytes: Buffer
  private readonly isFound: Uint8Array

  /** `old` has the bytes of the block on disk. */
  constructor(queue: ConsumeQueue, place: BlockPlace, old: Buffer, sources: BlockSources) {
    this.queue = queue
    this.place = place
    this.old = old
    this.sources = sources
    this.topicBytes = Buffer.from(queue.topic)
    this.bytes = Buffer.alloc(place.length)
    this.isFound = new Uint8Array(place.units)
  }

  /** Rejects with a DiskError when the log cannot be read for the moment. */
  async run(): Promise<void> {
    const { fillersBelow, start, units } = this.place
    const first = Math.min(Math.max(0, fillersBelow - start), units)
    const bounds = this.bounds()
    for (let unit = 0; unit < first; unit++) writeFiller(this.bytes, unit * UNIT_SIZE)
    for (let unit = first; unit < units && !this.sources.isStopped(); unit++) {
      await this.followHint(unit, bounds)
    }
    for (const [from, to] of this.gaps(first)) await this.search(from, to, first, bounds)
    for (const [from, to] of this.gaps(first)) this.fill(from, to, first, bounds)
  }

  /** Returns the lowest and highest log offset at which a record of the block can begin. */
  private bounds(): LogRange {
    const { place, queue } = this
    const { context } = queue
    const sums = queue.sums!
    const last = place.start + place.units - 1
    const hasChecked = sums.end > sums.checkedFrom
    if (last >= sums.checkedFrom && place.start > sums.checkedFrom) {
      const high = sums.lastPlaceAt(context.sums, last)
      return [sums.lastPlaceAt(context.sums, place.start - 1), high]
    }
    const low = sums.checkedFrom <= Math.max(place.start, sums.start) ? sums.firstPlace : 0
    if (last >= sums.checkedFrom) return [low, sums.lastPlaceAt(context.sums, last)]
    return [0, hasChecked && sums.firstPlace > 0 ? sums.firstPlace : this.sources.logEnd()]
  }

  private async followHint(unit: number, [low, high]: LogRange): Promise<void> {
    const from = readInt64(this.old, unit * UNIT_SIZE)
    const to = from + readInt32(this.old, unit * UNIT_SIZE + 8)
    const isInLog = from >= Math.max(low, this.queue.context.logMin) && from <= high
    if (!isInLog || to <= from || to > this.sources.logEnd()) return
    await this.sources.scan.step(from, to, (buffer, view) =>
      this.take(buffer, view, unit, unit + 1),
    )
  }

  /** Returns the ranges of units that have no record yet. */
  private gaps(first: number): LogRange[] {
    const gaps: LogRange[] = []
    for (let from = this.isFound.indexOf(0, first); from !== -1; ) {
      const next = this.isFound.indexOf(1, from)
      const to = next === -1 ? this.place.units : next
      gaps.push([from, to])
      from = this.isFound.indexOf(0, to)
    }
    return gaps
  }

  /** Returns the bounds for the units [from, to), as narrow as their neighbors allow. */
  private between(from: number, to: number, first: number, [low, high]: LogRange): LogRange {
    const { bytes, place } = this
    return [
      from > first ? readInt64(bytes, (from - 1) * UNIT_SIZE) : low,
      to < place.units ? readInt64(bytes, to * UNIT_SIZE) : high,
    ]
  }

  /** Reads the whole range, because an earlier topic of the same name may have had records with the same offsets. */
  private async search(from: number, to: number, first: number, bounds: LogRange): Promise<void> {
    const { isStopped, logEnd, scan } = this.sources
    const [low, high] = this.between(from, to, first, bounds)
    const damaged: LogRange[] = []
    const visit = (buffer: Buffer, view: RecordView): void => {
      if (view.physicalOffset <= high) this.take(buffer, view, from, to)
    }
    for (let at = low; !isStopped(); ) {
      at = Math.max(at, this.queue.context.logMin)
      if (at > high || at >= logEnd()) break
      let next = await scan.step(at, logEnd(), visit)
      if (next === at) {
        next = await scan.search(at, logEnd(), () => Promise.resolve(!isStopped()))
        // A filler can point to the last byte of a record.
        if (next > at + 1) damaged.push([at, next])
      }
      at = next
    }
    if (this.isFound.subarray(from, to).includes(0)) this.damagedLog.push(...damaged)
  }

  /** Returns the offset of a record in this queue, or −1 if it is not in it. */
  private queueOffsetOf(buffer: Buffer, view: RecordView): number {
    const { queue, topicBytes } = this
    const entry = isLiteQueue(queue.topic) ? apacheLiteEntry(buffer, view) : null
    if (entry?.queueName === queue.topic) return entry.queueOffset
    const isOwn =
      view.queueId === queue.queueId &&
      topicBytes.compare(buffer, view.topicStart, view.topicEnd) === 0
    return isOwn ? view.queueOffset : -1
  }

  private take(buffer: Buffer, view: RecordView, from: number, to: number): void {
    const { bytes, old, place, queue } = this
    const unit = this.queueOffsetOf(buffer, view) - place.start
    if (unit < from || unit >= to) return
    if (!hasQueue(view.sysFlag) || view.physicalOffset < queue.recordsFrom) return
    const at = unit * UNIT_SIZE
    writeInt64(bytes, at, view.physicalOffset)
    writeInt32(bytes, at + 8, view.totalSize)
    const isForeign = view.queueOffset < place.checkedFrom && hasOwnCodes(queue.topic)
    if (isForeign && bytes.compare(old, at, at + 12, at, at + 12) === 0) {
      old.copy(bytes, at + 12, at + 12, at + UNIT_SIZE)
    } else writeInt64(bytes, at + 12, this.sources.codeOf(queue.topic, buffer, view))
    this.isFound[unit] = 1
    this.hasChanged ||= bytes.compare(old, at, at + UNIT_SIZE, at, at + UNIT_SIZE) !== 0
  }

  /** Writes the units whose records have expired, are damaged, or were missing from the beginning. */
  private fill(from: number, to: number, first: number, bounds: LogRange): void {
    const { bytes, old } = this
    const { logMin } = this.queue.context
    const [low, high] = this.between(from, to, first, bounds)
    const damaged = this.damagedLog.filter((range) => range[1] > low && range[0] <= high)
    for (let at = from * UNIT_SIZE; at < to * UNIT_SIZE; at += UNIT_SIZE) {
      const hint = readInt64(old, at)
      const isKept =
        isUnit(old, at) &&
        (hint < logMin
          ? low < logMin
          : damaged.some((range) => range[0] <= hint && hint < range[1]))
      if (isKept) {
        old.copy(bytes, at, at, at + UNIT_SIZE)
        continue
      }
      writeFiller(bytes, at)
      const isExpired = damaged.length === 0 && (low < logMin || (low === 0 && from === first))
      if (!isExpired) writeInt64(bytes, at, high)
      this.hasChanged ||= hint >= logMin && readInt32(old, at + 8) !== FILLER_SIZE && !isExpired
    }
  }
}
