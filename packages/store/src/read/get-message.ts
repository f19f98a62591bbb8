import { assert } from '@apogee/base'
import type { DiskError } from '@apogee/env'
import { TRAILER_SIZE, withoutTrailer } from '@apogee/protocol'
import { isBadPlace } from '../bad-place.ts'
import type { CheckedRanges } from '../commit-log/checked-ranges.ts'
import { type ConsumeQueue, QueueUnits } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueues } from '../consume-queue/consume-queues.ts'
import { FILLER_SIZE } from '../consume-queue/layout.ts'
import type { BadPlaces } from './bad-places.ts'
import { clientSize, copyForClient } from './client-records.ts'
import type { ColdReads } from './cold-reads.ts'
import type { DamagedRecords } from './damaged-records.ts'
import { type GetQuery, type GetStatus, NO_QUERY } from './get-query.ts'
import { LOAD_ATTEMPTS_MAX, type LogBlock, type LogReader } from './log-reader.ts'
import { RecordCheck } from './record-check.ts'

/** The parts of the store that a read uses. */
export interface ReadDeps {
  reader: LogReader
  checked: CheckedRanges
  coldReads: ColdReads
  queues: ConsumeQueues
  minPhysicalOffset: () => number
  /** Runs a task after other work had its turn. */
  soon: (task: () => void) => void
  damaged: DamagedRecords
  badPlaces: Pick<BadPlaces, 'read'>
  /** Whether the record at an offset needs no check: this process wrote it, and still has it in memory. */
  isTrusted: (physicalOffset: number) => boolean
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
 * If the records are in the tail, all of this happens at once; otherwise their blocks are read without blocking the loop.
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

  private readonly deps: ReadDeps
  private readonly reader: LogReader
  private readonly check: RecordCheck
  private readonly release: (result: GetResult) => void
  private readonly units = new QueueUnits(UNITS_MAX)
  private readonly chosen = new Int32Array(UNITS_MAX)
  /** The sizes of the chosen records without their trailers. */
  private readonly clientSizes = new Int32Array(UNITS_MAX)
  private readonly pins: LogBlock[] = []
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
  /** Whether ColdReads has let this read go on. */
  private granted = false
  /** Whether the units were compared with the log, so that a mismatch is the fault of the record. */
  private areUnitsVerified = false

  constructor(deps: ReadDeps, release: (result: GetResult) => void) {
    this.deps = deps
    this.reader = deps.reader
    this.check = new RecordCheck(deps.checked)
    this.release = release
  }

  /** Starts the read. `query` must stay unchanged until `done` returns. */
  run(query: GetQuery, done: (result: GetResult) => void): void {
    this.query = query
    this.done = done
    this.count = this.bytes = this.endPhysicalOffset = 0
    this.stepEnd = this.matchedBytes = this.scannedBytes = 0
    this.fromMemory = true
    const queue = this.deps.queues.find(query.topic, query.queueId)
    this.queue = queue
    this.minOffset = queue === null ? 0 : queue.minOffset()
    this.maxOffset = queue === null ? 0 : queue.maxOffset
    const status = this.position(queue, query.offset)
    if (status !== null) return this.finish(status)
    const wanted = query.filter === null ? Math.min(query.maxCount, UNITS_MAX) : UNITS_MAX
    const count = Math.min(wanted, this.maxOffset - query.offset)
    queue!.read(query.offset, count, this.units, this.unitsRead)
  }

  /** Copies the chosen records to `into` at `at`, one after the other. There must be room for `bytes` bytes. */
  copyBody(into: Uint8Array, at: number): void {
    let p = at
    for (const record of this.matched) {
      into.set(record, p)
      p += record.length
    }
    if (this.matched.length > 0) return
    for (let i = 0; i < this.count; i++) {
      const offset = this.units.physicalOffset[this.chosen[i]!]!
      const size = this.clientSizes[i]!
      const whole = copyForClient(this.reader, offset, size, into, p, this.pins)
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
      this.reader.unpin(this.pins)
      this.matched.length = 0
      this.granted = false
      this.run(this.query, this.done)
    })
    return comparing !== null
  }

  private readonly step = (): void => {
    const skipped = this.choose()
    if (this.count === 0) return this.finishMatched(skipped)
    if (this.query.admits?.(this.matchedBytes + this.bytes) === false) {
      this.nextBeginOffset = this.units.firstOffset + this.stepStart
      return this.finishMatched('NO_MATCHED_MESSAGE')
    }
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
        this.deps.damaged.reportUnit({ topic, queueId, queueOffset: units.firstOffset + i })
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
      this.chosen[this.count++] = i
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
    const { pins, reader } = this
    this.loading = 1
    this.attempts++
    for (let i = 0; i < this.count; i++) {
      const unit = this.chosen[i]!
      const offset = this.units.physicalOffset[unit]!
      const size = this.units.size[unit]!
      if (reader.awaits(offset, size, pins) || reader.holds(offset, size, pins)) continue
      this.fromMemory = false
      this.loading++
      reader.load(offset, size, pins, this.loaded)
    }
    this.loaded(null)
  }

  private readonly loaded = (error: DiskError | null): void => {
    this.failure ??= error
    if (--this.loading > 0) return
    if (this.failure !== null) return this.unreadable(this.failure)
    if (!this.fromMemory && !this.granted) return this.deps.coldReads.run(this.grant)
    if (!this.holdsAll())
      return this.attempts < LOAD_ATTEMPTS_MAX ? this.loadChosen() : this.unreadable(null)
    if (!this.areTrusted() && !this.leaveOutDamaged()) return
    if (this.query.filter?.needsRecord !== true) return this.finishChosen()
    const isFull = this.filterRecords()
    this.scannedBytes += this.bytes
    if (isFull || this.stepEnd >= this.units.count || this.scannedBytes >= SCANNED_BYTES_MAX) {
      return this.finishMatched('NO_MATCHED_MESSAGE')
    }
    this.reader.unpin(this.pins)
    this.count = this.bytes = 0
    this.granted = false
    this.deps.soon(this.step)
  }

  private readonly grant = (): void => {
    this.granted = true
    this.loading = 1
    this.loaded(null)
  }

  private holdsAll(): boolean {
    for (let i = 0; i < this.count; i++) {
      const unit = this.chosen[i]!
      const offset = this.units.physicalOffset[unit]!
      if (!this.reader.holds(offset, this.units.size[unit]!, this.pins)) return false
    }
    return true
  }

  /**
   * Ends the read when the records of this step cannot be loaded, because their file was removed or cannot be opened. The
   * reader may try again from where the step began.
   */
  private unreadable(failure: DiskError | null): void {
    const isThere = this.units.physicalOffset[this.chosen[0]!]! >= this.deps.minPhysicalOffset()
    if (failure !== null && isThere && isBadPlace(failure)) return void this.readSingly()
    if (this.stepStart > 0) {
      this.nextBeginOffset = this.units.firstOffset + this.stepStart
      return this.finishMatched('NO_MATCHED_MESSAGE')
    }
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
    this.reader.unpin(this.pins)
    for (let i = 0; i < this.count; i++) {
      const unit = this.chosen[i]!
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
    return this.count === 0 || this.isTrusted(this.units.physicalOffset[this.chosen[0]!]!)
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
    const { check, deps, query, units } = this
    const { queueId, topic } = query
    let kept = 0
    check.expect(topic, queueId)
    for (let i = 0; i < this.count; i++) {
      const unit = this.chosen[i]!
      if (this.isIntact(unit)) {
        this.chosen[kept++] = unit
        continue
      }
      if (this.suspects(unit)) return false
      const about = { topic, queueId, queueOffset: units.firstOffset + unit }
      const size = units.size[unit]!
      const repairing = deps.damaged.report(units.physicalOffset[unit]!, size, about)
      if (repairing !== null) {
        void repairing.then(this.chooseAgain)
        return false
      }
    }
    this.count = kept
    return true
  }

  private readonly chooseAgain = (): void => {
    this.reader.unpin(this.pins)
    this.count = this.bytes = 0
    this.stepEnd = this.stepStart
    this.step()
  }

  private isIntact(unit: number): boolean {
    const { check, pins, reader, units } = this
    const offset = units.physicalOffset[unit]!
    if (this.isTrusted(offset)) return true
    const size = units.size[unit]!
    const queueOffset = units.firstOffset + unit
    const block = reader.blockOf(offset, size, pins)
    if (block !== null) {
      return check.holds(block.buffer, offset - block.start, size, offset, queueOffset)
    }
    const record = Buffer.allocUnsafe(size)
    const copied = reader.copy(offset, size, record, 0, pins)
    return copied && check.holds(record, 0, size, offset, queueOffset)
  }

  /** Copies the records that match the filter. Returns true when the answer is full. */
  private filterRecords(): boolean {
    const { reader, units } = this
    for (let i = 0; i < this.count; i++) {
      const unit = this.chosen[i]!
      const size = units.size[unit]!
      const record = Buffer.allocUnsafe(size)
      if (!reader.copy(units.physicalOffset[unit]!, size, record, 0, this.pins)) continue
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
    const { chosen, clientSizes, deps, pins, units } = this
    this.bytes = 0
    for (let i = 0; i < this.count; i++) {
      const unit = chosen[i]!
      clientSizes[i] = clientSize(deps, units.physicalOffset[unit]!, units.size[unit]!, pins)
      this.bytes += clientSizes[i]!
    }
    this.finish(this.count === 0 ? 'NO_MATCHED_MESSAGE' : 'FOUND')
  }

  private finishMatched(skipped: GetStatus): void {
    this.count = this.matched.length
    this.bytes = this.matchedBytes
    this.finish(this.count === 0 ? skipped : 'FOUND')
  }

  private finish(status: GetStatus): void {
    this.status = status
    const { done } = this
    done(this)
    this.reader.unpin(this.pins)
    this.matched.length = 0
    this.queue = null
    this.query = NO_QUERY
    this.done = ignore
    this.failure = null
    this.granted = this.areUnitsVerified = false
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
