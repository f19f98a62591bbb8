import { crc32 } from 'node:zlib'
import { assert } from '@apogee/base'
import type { DiskError } from '@apogee/env'
import { TRAILER_SIZE, withoutTrailer } from '@apogee/protocol'
import { isBadPlace } from '../bad-place.ts'
import type { CheckedRanges } from '../commit-log/checked-ranges.ts'
import type { LogFiles } from '../commit-log/log-files.ts'
import { type ConsumeQueue, QueueUnits } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueues } from '../consume-queue/consume-queues.ts'
import { FILLER_SIZE } from '../consume-queue/layout.ts'
import { READ_HANGS } from '../schedule/hung-reads.ts'
import type { ReadPurpose } from '../schedule/read-owner.ts'
import type { ReadScheduler } from '../schedule/read-scheduler.ts'
import type { BadPlaces } from './bad-places.ts'
import { ChosenRecords } from './chosen-records.ts'
import { clientSize, copyForClient } from './client-records.ts'
import type { DamageSink } from './damage-sink.ts'
import { type GetQuery, type GetStatus, NO_QUERY } from './get-query.ts'
import { LOAD_ATTEMPTS_MAX, type LogReader } from './log-reader.ts'
import { RecordCheck } from './record-check.ts'
import { StagedRecords } from './staged-records.ts'

/** The parts of the store that a read uses. */
export interface ReadDeps {
  reader: LogReader
  checked: CheckedRanges
  files: LogFiles
  reads: ReadScheduler
  queues: ConsumeQueues
  minPhysicalOffset: () => number
  /** Runs a task after other work had its turn. */
  soon: (task: () => void) => void
  repairs: DamageSink
  badPlaces: Pick<BadPlaces, 'read'>
  /** Whether the record at an offset needs no check: this process wrote it, and still has it in memory. */
  isTrusted: (physicalOffset: number) => boolean
  /** See MessageStore.isRecent. */
  isRecent: (physicalOffset: number) => boolean
}

/**
 * Units looked at in one read. If a filter lets few messages through, the reader gets an offset further on and asks
 * again.
 */
const UNITS_MAX = 800
/** Records that a filter examines in one turn of the loop. Their blocks stay in memory meanwhile. */
const STEP_COUNT = 32
const STEP_BYTES = 256 * 1024
/** Bytes that a filter examines in one read: a client waits 10 s for its answer. */
const SCANNED_BYTES_MAX = 16 * 1024 * 1024

/**
 * One read of a queue: chooses units, loads their records and hands them to `done`. The object is pooled, so it is valid
 * only during the call of `done`.
 *
 * If the records are in the tail, all of this happens at once; otherwise the read waits for its turn at the disk.
 * A filter that needs the records themselves examines them in steps, and the matching ones are copied.
 */
export class GetResult {
  status: GetStatus = 'NO_MATCHED_LOGIC_QUEUE'
  nextBeginOffset = 0
  minOffset = 0
  maxOffset = 0
  count = 0
  /** Bytes of the chosen records. In the result they have no trailers. */
  bytes = 0
  fromMemory = true
  /** Physical offset behind the last chosen record. */
  endPhysicalOffset = 0
  /** Whether a read hangs for the next record, which ends at `endPhysicalOffset`, or for its queue entry. */
  isHung = false

  private readonly deps: ReadDeps
  private readonly reader: LogReader
  private readonly check: RecordCheck
  private readonly release: (result: GetResult) => void
  private readonly owner = { purpose: 'consume' as ReadPurpose, name: '', isUrgent: false }
  private readonly units = new QueueUnits(UNITS_MAX, this.owner)
  private readonly chosen: ChosenRecords
  private readonly staged: StagedRecords
  /** The units of the current step: [stepStart, stepEnd). */
  private stepStart = 0
  private stepEnd = 0
  /** Copies of the records that matched the filter, and their total size. */
  private readonly matched: Buffer[] = []
  private matchedBytes = 0
  private scannedBytes = 0
  private queue: ConsumeQueue | null = null
  private query: GetQuery = NO_QUERY
  private done: (result: GetResult) => void = ignore
  private loading = 0
  private attempts = 0
  private failure: DiskError | null = null
  /** Whether the units were compared with the log, so that a mismatch is the fault of the record. */
  private areUnitsVerified = false
  private isRepairSlow = false

  constructor(deps: ReadDeps, release: (result: GetResult) => void) {
    this.deps = deps
    this.reader = deps.reader
    this.chosen = new ChosenRecords(this.units, deps.reader)
    this.check = new RecordCheck(deps.checked)
    this.staged = new StagedRecords(this.chosen, this.check, deps.checked)
    this.release = release
  }

  /** Starts the read. `query` must stay unchanged until `done` returns. */
  run(query: GetQuery, done: (result: GetResult) => void): void {
    this.query = query
    this.done = done
    this.count = this.bytes = this.endPhysicalOffset = 0
    this.stepStart = this.stepEnd = this.matchedBytes = this.scannedBytes = 0
    this.fromMemory = true
    this.isHung = false
    const queue = this.deps.queues.find(query.topic, query.queueId)
    this.queue = queue
    this.minOffset = queue === null ? 0 : queue.minOffset()
    this.maxOffset = queue === null ? 0 : queue.maxOffset
    const status = this.position(queue, query.offset)
    if (status !== null) return this.finish(status)
    const { owner } = this
    owner.purpose = query.group === undefined ? 'internal' : 'consume'
    owner.name = query.group ?? query.topic
    const reachesEnd = this.maxOffset - query.offset <= query.maxCount
    owner.isUrgent = reachesEnd && this.deps.isRecent(queue!.lastPosition)
    // A read of units cannot be dropped once it waits, so an overloaded disk must turn the request away before.
    if (query.group === undefined || queue!.isCached(query.offset)) this.readUnits()
    else this.deps.reads.run(owner, this.readUnits, this.retryLater)
  }

  private readonly readUnits = (): void => {
    const { filter, maxCount, offset } = this.query
    const wanted = filter === null ? Math.min(maxCount, UNITS_MAX) : UNITS_MAX
    this.queue!.read(offset, Math.min(wanted, this.maxOffset - offset), this.units, this.unitsRead)
  }

  /** Ends the read before the current step. The reader asks again from there. */
  private readonly retryLater = (): void => {
    this.nextBeginOffset = this.query.offset + this.stepStart
    this.finishMatched('NO_MATCHED_MESSAGE')
  }

  /** A buffer whose first `bytes` bytes are the chosen records, if the read has assembled them. It may be changed. */
  get stagedBody(): Buffer | null {
    return this.staged.buffer
  }

  /** Copies the chosen records to `into` at `at`, one after the other. There must be room for `bytes` bytes. */
  copyBody(into: Uint8Array, at: number): void {
    let p = at
    for (const record of this.matched) {
      into.set(record, p)
      p += record.length
    }
    const { stagedBody } = this
    stagedBody?.copy(into, at, 0, this.bytes)
    if (this.matched.length > 0 || stagedBody !== null) return
    for (let i = 0; i < this.count; i++) {
      const offset = this.chosen.offsetOf(i)
      const size = this.clientSizeOf(i)
      const whole = copyForClient(this.chosen, offset, size, into, p)
      assert(whole, 'a chosen record is gone', offset)
      p += size
    }
  }

  /** Returns the chosen records in a new buffer, or `null` when there are none. */
  get body(): Buffer | null {
    if (this.count === 0) return null
    const body = Buffer.allocUnsafe(this.bytes)
    this.copyBody(body, 0)
    return body
  }

  /**
   * Returns the status if the requested offset alone decides it, otherwise null. Sets nextBeginOffset as
   * DefaultMessageStore does, except for an offset beyond the end of the queue.
   */
  private position(queue: ConsumeQueue | null, offset: number): GetStatus | null {
    this.nextBeginOffset = 0
    if (queue === null) return 'NO_MATCHED_LOGIC_QUEUE'
    if (offset > this.maxOffset && offset <= queue.nextOffset) {
      // The messages before this offset are in the log, but not visible here yet. Another broker has them too, and may
      // have shown them to this reader already: a follower, while the leader's own disk is slow.
      this.nextBeginOffset = offset
      return 'OFFSET_OVERFLOW_ONE'
    }
    if (this.maxOffset === 0) return 'NO_MESSAGE_IN_QUEUE'
    if (offset < this.minOffset) {
      this.nextBeginOffset = this.minOffset
      return 'OFFSET_TOO_SMALL'
    }
    this.nextBeginOffset = this.maxOffset
    if (offset === this.maxOffset) return 'OFFSET_OVERFLOW_ONE'
    if (offset < this.maxOffset) return null
    // The offset is from a time when the log was longer, before it lost its end. All messages that were added since the
    // queue was opened are new to this reader.
    this.nextBeginOffset = Math.max(this.minOffset, queue.openedEnd)
    return 'OFFSET_OVERFLOW_BADLY'
  }

  private readonly unitsRead = (error: DiskError | null): void => {
    if (error !== null || this.units.count === 0) {
      // Let the reader try again from the same offset. Apache's broker continues at the next queue file, which skips
      // messages.
      this.nextBeginOffset = Math.max(this.query.offset, this.queue!.minOffset())
      this.isHung = error === READ_HANGS
      return this.finish('OFFSET_FOUND_NULL')
    }
    if (this.query.offset >= this.queue!.checkedFrom || !this.suspectsUnplaced()) this.step()
  }

  /** Looks for a unit without a checksum that points to no place in the log. */
  private suspectsUnplaced(): boolean {
    const { deps, reader, units } = this
    for (let i = 0; i < units.count; i++) {
      const offset = units.physicalOffset[i]!
      const isPlaced = offset >= deps.minPhysicalOffset() && reader.hasPlace(offset, units.size[i]!)
      if (units.hasRecord(i) && !isPlaced) return this.suspects(i)
    }
    return false
  }

  /** Returns true when the unit may be damaged: the read then starts over after it was compared with the log. */
  private suspects(unit: number): boolean {
    const offset = this.units.firstOffset + unit
    const comparing = this.areUnitsVerified ? null : this.queue!.suspect(offset)
    void comparing?.then((isRewritten) => {
      this.areUnitsVerified = !isRewritten
      this.chosen.unpin()
      this.matched.length = 0
      this.run(this.query, this.done)
    })
    return comparing !== null
  }

  private readonly step = (): void => {
    const skipped = this.choose()
    if (this.count === 0) return this.finishMatched(skipped)
    if (this.query.admits?.(this.matchedBytes + this.bytes) === false) return this.retryLater()
    this.attempts = 0
    this.loadChosen()
  }

  /** Chooses units by tag and limits, starting behind the last step. Returns the status to report if none was chosen. */
  private choose(): GetStatus {
    const { units, query } = this
    const minPhysical = this.deps.minPhysicalOffset()
    const tailStart = this.reader.tailStart()
    const needsRecord = query.filter?.needsRecord === true
    let status: GetStatus = 'NO_MATCHED_MESSAGE'
    this.stepStart = this.stepEnd
    let i = this.stepStart
    for (; i < units.count; i++) {
      const physicalOffset = units.physicalOffset[i]!
      if (physicalOffset < minPhysical) {
        status = 'MESSAGE_WAS_REMOVING'
        continue
      }
      const size = units.size[i]!
      if (size === FILLER_SIZE) continue
      if (!this.reader.hasPlace(physicalOffset, size)) {
        const { queueId, topic } = query
        this.deps.repairs.reportUnit({ topic, queueId, queueOffset: units.firstOffset + i })
        continue
      }
      const sent = this.deps.checked.requiresTrailer(physicalOffset, size)
        ? size - TRAILER_SIZE
        : size
      const isRoom = needsRecord
        ? fits(this.count, this.bytes, sent, STEP_COUNT, STEP_BYTES)
        : this.answerFits(this.count, this.bytes, sent, physicalOffset < tailStart)
      if (!isRoom) break
      if (query.filter !== null && !query.filter.matchesTags(units.tagsCode[i]!)) continue
      this.chosen.indexes[this.count++] = i
      this.bytes += sent
      this.endPhysicalOffset = physicalOffset + size
    }
    this.stepEnd = i
    this.nextBeginOffset = units.firstOffset + i
    return status
  }

  private answerFits(count: number, bytes: number, size: number, far: boolean): boolean {
    const { diskMaxBytes, diskMaxCount, maxBytes, maxCount } = this.query
    return far
      ? fits(count, bytes, size, diskMaxCount, diskMaxBytes)
      : fits(count, bytes, size, maxCount, maxBytes)
  }

  private loadChosen(): void {
    const { chosen, deps, owner, query } = this
    chosen.count = this.count
    if (chosen.areLoaded()) return this.examine()
    if (++this.attempts > LOAD_ATTEMPTS_MAX) return this.unreadable(null)
    this.fromMemory = false
    const onLate = query.group === undefined ? null : this.retryLater
    if (chosen.areCached()) deps.reads.runCached(owner, this.load, onLate)
    else deps.reads.run(owner, this.load, onLate)
  }

  private readonly load = (): void => {
    const { chosen } = this
    if (this.owner.purpose === 'consume' && chosen.startsAtHungPlace())
      return this.deps.reads.hung.pause(this.finishHung)
    this.loading = 1
    const count = chosen.load(this.owner, this.started, this.loaded)
    if (count < this.count) this.endStepBefore(count)
    this.loaded(null)
  }

  private readonly finishHung = (): void => {
    this.isHung = this.stepStart === 0
    if (this.isHung) this.endPhysicalOffset = this.chosen.offsetOf(0) + this.chosen.sizeOf(0)
    this.unreadable(null)
  }

  /** Leaves the chosen records from `count` on to the next step or read. */
  private endStepBefore(count: number): void {
    const { chosen } = this
    this.count = chosen.count = count
    this.stepEnd = chosen.indexes[count]!
    this.nextBeginOffset = this.units.firstOffset + this.stepEnd
    this.endPhysicalOffset = chosen.offsetOf(count - 1) + chosen.sizeOf(count - 1)
    this.bytes = 0
    for (let i = 0; i < count; i++) this.bytes += chosen.sizeOf(i)
  }

  private readonly started = (): void => {
    this.loading++
  }

  private readonly loaded = (error: DiskError | null): void => {
    // The next attempt avoids the range that hangs.
    if (error !== READ_HANGS) this.failure ??= error
    if (--this.loading > 0) return
    if (this.failure !== null) this.unreadable(this.failure)
    else this.loadChosen()
  }

  private examine(): void {
    const needsRecord = this.query.filter?.needsRecord === true
    if (!this.areTrusted()) {
      this.check.expect(this.query.topic, this.query.queueId)
      if (!needsRecord && this.staged.stage()) {
        this.bytes = this.staged.bytes
        return this.finish('FOUND')
      }
      if (!this.leaveOutDamaged()) return
    }
    if (!needsRecord) return this.finishChosen()
    const isFull = this.filterRecords()
    this.scannedBytes += this.bytes
    if (isFull || this.stepEnd >= this.units.count || this.scannedBytes >= SCANNED_BYTES_MAX) {
      return this.finishMatched('NO_MATCHED_MESSAGE')
    }
    this.chosen.unpin()
    this.count = this.bytes = 0
    this.deps.soon(this.step)
  }

  /**
   * Ends the read when the records of this step cannot be loaded, because their file was removed or cannot be opened. The
   * reader may try again from where the step began.
   */
  private unreadable(failure: DiskError | null): void {
    const isThere = this.chosen.offsetOf(0) >= this.deps.minPhysicalOffset()
    if (failure !== null && isThere && isBadPlace(failure)) return void this.readSingly()
    if (this.stepStart > 0) return this.retryLater()
    this.count = this.bytes = 0
    this.nextBeginOffset = Math.max(this.query.offset, this.queue!.minOffset())
    this.finish('MESSAGE_WAS_REMOVING')
  }

  /**
   * Reads the chosen records one by one, because a block that holds some of them could not be read. Ends the read before a
   * record that may be readable later.
   */
  private async readSingly(): Promise<void> {
    const { check, deps, query, units } = this
    this.chosen.unpin()
    for (let i = 0; i < this.count; i++) {
      const unit = this.chosen.indexes[i]!
      const offset = units.physicalOffset[unit]!
      const size = units.size[unit]!
      const queueOffset = units.firstOffset + unit
      const record = await deps.badPlaces.read(offset, size, (bytes) => {
        check.expect(query.topic, query.queueId)
        return check.holds(bytes, 0, size, offset, queueOffset)
      })
      if (record === undefined) {
        this.nextBeginOffset = queueOffset
        return this.finishMatched('OFFSET_FOUND_NULL')
      }
      const isFull = record !== null && this.addIfMatching(record, unit)
      if (isFull) break
    }
    this.finishMatched('NO_MATCHED_MESSAGE')
  }

  /** Whether no chosen record needs a check. The first one is the oldest, so it decides for all. */
  private areTrusted(): boolean {
    return this.count === 0 || this.isTrusted(this.chosen.offsetOf(0))
  }

  /** A unit without a checksum may point to the wrong record. */
  private isTrusted(offset: number): boolean {
    return this.query.offset >= this.queue!.checkedFrom && this.deps.isTrusted(offset)
  }

  /**
   * Removes damaged records from the chosen ones. Returns false when a good copy of one is being fetched: this step then
   * starts over when the copy has arrived.
   */
  private leaveOutDamaged(): boolean {
    const { deps, query, units } = this
    const { queueId, topic } = query
    let kept = 0
    for (let i = 0; i < this.count; i++) {
      const unit = this.chosen.indexes[i]!
      if (this.isIntact(unit)) {
        this.chosen.indexes[kept++] = unit
        continue
      }
      if (this.suspects(unit)) return false
      const message = { topic, queueId, queueOffset: units.firstOffset + unit }
      const offset = units.physicalOffset[unit]!
      const bytes = Buffer.alloc(units.size[unit]!)
      this.reader.copy(offset, bytes.length, bytes, 0, this.chosen.pins)
      const read = { message, rejected: crc32(bytes) }
      const repairing = deps.repairs.report(offset, offset + bytes.length, read)
      if (repairing !== null && kept > 0 && this.isRepairSlow) {
        this.chosen.indexes[kept] = unit
        this.endStepBefore(kept)
        return true
      }
      if (repairing !== null) {
        void this.awaitRepair(repairing, kept > 0)
        return false
      }
    }
    this.count = kept
    return true
  }

  /** While a replica is down, the records before the damaged one are served, and the consumer is told to retry. */
  private async awaitRepair(repairing: Promise<void>, hasEarlier: boolean): Promise<void> {
    if (hasEarlier || this.query.group !== undefined)
      this.isRepairSlow = !(await this.deps.repairs.endsSoon(repairing))
    else await repairing
    if (this.isRepairSlow && !hasEarlier && this.query.group !== undefined) return this.retryLater()
    this.chosen.unpin()
    this.count = this.bytes = 0
    this.stepEnd = this.stepStart
    this.step()
  }

  private isIntact(unit: number): boolean {
    const { check, chosen, units } = this
    const offset = units.physicalOffset[unit]!
    if (this.isTrusted(offset)) return true
    const size = units.size[unit]!
    const queueOffset = units.firstOffset + unit
    const block = chosen.blockOf(offset, size)
    if (block !== null) {
      return check.holds(block.buffer, offset - block.start, size, offset, queueOffset)
    }
    const record = Buffer.allocUnsafe(size)
    const copied = chosen.copy(offset, size, record, 0)
    return copied && check.holds(record, 0, size, offset, queueOffset)
  }

  /** Copies the records that match the filter. Returns true when the answer is full. */
  private filterRecords(): boolean {
    const { reader, units } = this
    for (let i = 0; i < this.count; i++) {
      const unit = this.chosen.indexes[i]!
      const size = units.size[unit]!
      const record = Buffer.allocUnsafe(size)
      if (!reader.copy(units.physicalOffset[unit]!, size, record, 0, this.chosen.pins)) continue
      if (this.addIfMatching(withoutTrailer(record), unit)) return true
    }
    return false
  }

  /**
   * Adds a record to the answer if it matches the filter. Returns true when the answer is full; the next read then begins
   * behind its last record.
   */
  private addIfMatching(record: Buffer, unit: number): boolean {
    const { matched, query, units } = this
    const size = record.length
    if (query.filter?.needsRecord === true && !query.filter.matchesRecord(record, 0, size)) {
      return false
    }
    const isFar = units.physicalOffset[unit]! < this.reader.tailStart()
    const isRoom = this.answerFits(matched.length, this.matchedBytes, size, isFar)
    if (isRoom) {
      matched.push(record)
      this.matchedBytes += size
    }
    if (isRoom && matched.length < query.maxCount) return false
    this.nextBeginOffset = units.firstOffset + unit + (isRoom ? 1 : 0)
    return true
  }

  private finishChosen(): void {
    this.bytes = 0
    for (let i = 0; i < this.count; i++) this.bytes += this.clientSizeOf(i)
    this.finish(this.count === 0 ? 'NO_MATCHED_MESSAGE' : 'FOUND')
  }

  private clientSizeOf(i: number): number {
    const { chosen } = this
    return clientSize(this.deps.checked, chosen, chosen.offsetOf(i), chosen.sizeOf(i))
  }

  private finishMatched(skipped: GetStatus): void {
    this.count = this.matched.length
    this.bytes = this.matchedBytes
    this.finish(this.count === 0 ? skipped : 'FOUND')
  }

  private finish(status: GetStatus): void {
    this.status = status
    const { done } = this
    try {
      done(this)
    } finally {
      this.staged.release()
    }
    this.chosen.unpin()
    this.matched.length = 0
    this.queue = null
    this.query = NO_QUERY
    this.done = ignore
    this.failure = null
    this.areUnitsVerified = false
    this.isRepairSlow = false
    this.release(this)
  }
}

/** Whether another record fits into the limits. The first record always does. */
function fits(
  count: number,
  bytes: number,
  size: number,
  countMax: number,
  bytesMax: number,
): boolean {
  return count < countMax && (count === 0 || bytes + size <= bytesMax)
}

function ignore(): void {}
