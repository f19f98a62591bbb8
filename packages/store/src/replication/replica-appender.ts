import { assert, readInt32 } from '@apogee/base'
import {
  bodyCrc,
  inspectRecord,
  RECORD_BLANK,
  RECORD_BLANK_MIN_SIZE,
  RECORD_MAGIC,
  RECORD_MAGIC_BLANK,
  RECORD_MIN_SIZE,
  RECORD_OK,
  RECORD_SHORT,
  RecordView,
  recordCrcHolds,
  trailerHolds,
} from '@apogee/protocol'
import type { CheckedRanges } from '../commit-log/checked-ranges.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import { ANY_CHECKSUM, judgeInspected } from '../commit-log/judge-record.ts'
import { hasRecordMagic } from '../commit-log/record-heads.ts'
import type { TailChunk } from '../commit-log/tail.ts'
import {
  REPLICA_GAP,
  REPLICA_MALFORMED,
  REPLICA_OK,
  REPLICA_UNAVAILABLE,
  type ReplicaStatus,
  type ReplicaWriter,
} from './log-replication.ts'

interface ReplicaAppenderOptions {
  /** Whether the store takes a master's records now: always on a slave, and at times on a node that can also be master. */
  isReplica: () => boolean
  /** Largest record, bytes. A record that states more is malformed. */
  recordSizeMax: number
  pendingBytesMax: number
}

interface ReplicaAppenderDeps {
  log: CommitLog
  checked: Pick<CheckedRanges, 'appendCopy'>
  /** Whether the queues have too many units that are not written yet. */
  queuesFull: () => boolean
  /** Makes the log and everything derived from it begin at `offset`. */
  startAt: (offset: number) => void
  /** Called when a record was taken although its body is damaged on the master's disk. */
  damaged: (offset: number, size: number) => void
  /** Called when the bytes at `offset` were refused, with the number of refusals there in a row. */
  refused: (offset: number, times: number) => void
}

const MALFORMED = -1

/**
 * Appends a master's records to the tail, byte for byte. Records that arrive whole are copied many at once. A record that
 * arrives in pieces is assembled at its final place in the tail, behind the chunk's `used` bytes, so that it becomes part
 * of the log only when it is complete.
 */
export class ReplicaAppender implements ReplicaWriter {
  private readonly options: ReplicaAppenderOptions
  private readonly deps: ReplicaAppenderDeps
  private readonly log: CommitLog
  private readonly view = new RecordView()
  /** Collects the size and magic of a record that arrives in pieces. */
  private readonly head = Buffer.allocUnsafeSlow(RECORD_BLANK_MIN_SIZE)
  /** Of the record that arrives in pieces: bytes so far, its size, and the chunk in which it is assembled. */
  private part = 0
  private partSize = 0
  private chunk: TailChunk | null = null
  /** Bytes of filler behind a blank record that the master may still send. */
  private restLeft = 0
  /**
   * The place where bytes were refused last, how often in a row, and the checksum of the body there if only that was
   * wrong.
   */
  private refusedAt = -1
  private refusals = 0
  private refusedCrc = -1

  constructor(options: ReplicaAppenderOptions, deps: ReplicaAppenderDeps) {
    this.options = options
    this.deps = deps
    this.log = deps.log
    this.log.onRolledBack(() => this.reset())
  }

  get received(): number {
    return this.log.appended - this.restLeft + this.part
  }

  get full(): boolean {
    const { appended, confirmed, dispatched } = this.log
    const pending = appended - Math.min(confirmed, dispatched)
    return pending > this.options.pendingBytesMax || this.deps.queuesFull()
  }

  append(offset: number, bytes: Buffer, verify: boolean): ReplicaStatus {
    const { log } = this
    if (!this.options.isReplica() || log.ended || log.deviceFull) {
      this.reset()
      return REPLICA_UNAVAILABLE
    }
    if (offset !== this.received) {
      if (this.restLeft === 0 || offset !== log.appended) return REPLICA_GAP
      this.restLeft = 0
    }
    log.beginEvent()
    log.noteMessages()
    const taken = this.appendBytes(bytes, verify)
    log.startIfMuch()
    if (taken) return REPLICA_OK
    this.refuse(log.appended)
    this.reset()
    return REPLICA_MALFORMED
  }

  reset(): void {
    this.part = 0
    this.chunk = null
    this.restLeft = 0
  }

  startAt(offset: number): void {
    assert(this.options.isReplica() && this.received === this.log.appended, 'not an empty slave')
    if (offset !== this.log.appended) this.deps.startAt(offset)
  }

  private refuse(place: number): void {
    this.refusals = place === this.refusedAt ? this.refusals + 1 : 1
    this.refusedAt = place
    this.deps.refused(place, this.refusals)
  }

  /** Returns false at the first malformed record. */
  private appendBytes(bytes: Buffer, verify: boolean): boolean {
    let at = 0
    while (at < bytes.length) {
      if (this.restLeft > 0) {
        const skipped = Math.min(this.restLeft, bytes.length - at)
        this.restLeft -= skipped
        at += skipped
        continue
      }
      const from = at
      if (this.part === 0) at = this.appendCompleteRecords(bytes, at, verify)
      if (at === from) at = this.appendPartialRecord(bytes, at, verify)
      if (at === MALFORMED) return false
    }
    return true
  }

  /** Takes the records that are complete, up to the end of the file. Returns where they end, or MALFORMED. */
  private appendCompleteRecords(bytes: Buffer, from: number, verify: boolean): number {
    const { log, view } = this
    let chunk: TailChunk | null = null
    let run = from
    let count = 0
    let at = from
    let status = inspectRecord(bytes, at, bytes.length, view)
    while (status === RECORD_OK) {
      const size = view.totalSize
      if (!this.isValid(bytes, view, log.appended + at - run, log.left - (at - run), verify)) {
        status = MALFORMED
        break
      }
      if (chunk === null || at + size - run > chunk.buffer.length - chunk.used) {
        this.put(bytes, run, at, chunk, count)
        run = at
        count = 0
        chunk = log.room(size)
      }
      count++
      at += size
      status = inspectRecord(bytes, at, bytes.length, view)
    }
    this.put(bytes, run, at, chunk, count)
    if (status === RECORD_SHORT) return at
    if (status !== RECORD_BLANK || !this.appendBlank(view.totalSize)) return MALFORMED
    return at + RECORD_BLANK_MIN_SIZE
  }

  private put(
    bytes: Buffer,
    from: number,
    to: number,
    chunk: TailChunk | null,
    count: number,
  ): void {
    if (chunk === null || from === to) return
    bytes.copy(chunk.buffer, chunk.used, from, to)
    chunk.used += to - from
    this.log.growBy(to - from, count)
  }

  /** Takes bytes of a record that is incomplete in `bytes`. Returns where they end, or MALFORMED. */
  private appendPartialRecord(bytes: Buffer, from: number, verify: boolean): number {
    let at = from
    if (this.part < this.head.length) {
      at += bytes.copy(this.head, this.part, at, at + this.head.length - this.part)
      this.part += at - from
      if (this.part < this.head.length) return at
      if (!this.beginPart()) return MALFORMED
    }
    // Null: it was a blank record, which is complete with its head.
    if (this.chunk === null) return at
    const { buffer, used } = this.chunk
    const copied = bytes.copy(buffer, used + this.part, at, at + this.partSize - this.part)
    this.part += copied
    if (this.part === this.partSize && !this.endPart(this.chunk, verify)) return MALFORMED
    return at + copied
  }

  /** Called when size and magic have arrived. Checks that they are possible before memory is reserved for the record. */
  private beginPart(): boolean {
    const { head, log } = this
    const size = readInt32(head, 0)
    const magic = readInt32(head, RECORD_MAGIC)
    if (magic === RECORD_MAGIC_BLANK) {
      this.part = 0
      return this.appendBlank(size)
    }
    if (!hasRecordMagic(head, 0)) return false
    if (size < RECORD_MIN_SIZE || !this.fits(size, log.left)) return false
    this.partSize = size
    this.chunk = log.room(size)
    head.copy(this.chunk.buffer, this.chunk.used)
    return true
  }

  private endPart(chunk: TailChunk, verify: boolean): boolean {
    const { log, partSize, view } = this
    const { buffer, used } = chunk
    if (inspectRecord(buffer, used, used + partSize, view) !== RECORD_OK) return false
    if (!this.isValid(buffer, view, log.appended, log.left, verify)) return false
    chunk.used += partSize
    log.growBy(partSize, 1)
    this.part = 0
    this.chunk = null
    return true
  }

  private isValid(
    buffer: Buffer,
    view: RecordView,
    place: number,
    left: number,
    verify: boolean,
  ): boolean {
    if (!this.fits(view.totalSize, left)) return false
    // A trailer that does not match may be stale. The master knows, and sends no record whose trailer is damaged.
    const isWhole = trailerHolds(buffer, view.propertiesEnd - view.totalSize, view.propertiesEnd)
    const holds = isWhole || !verify ? ANY_CHECKSUM : recordCrcHolds
    const verdict = judgeInspected(holds, place, view, buffer)
    const isTaken =
      verdict === 'intact' ||
      (verdict === 'damaged_body' && this.isDamagedThere(buffer, view, place))
    if (isTaken) this.deps.checked.appendCopy(view, buffer, isWhole)
    return isTaken
  }

  /**
   * If the same wrong body arrives again, it was not damaged on the way: the master's disk has it like that. The record
   * is then taken as it is, since nothing behind it could follow otherwise. Readers skip it.
   */
  private isDamagedThere(buffer: Buffer, view: RecordView, place: number): boolean {
    const crc = bodyCrc(buffer, view.bodyStart, view.bodyEnd)
    const isSame = place === this.refusedAt && crc === this.refusedCrc
    this.refusedCrc = crc
    if (isSame) this.deps.damaged(place, view.totalSize)
    return isSame
  }

  /** Whether the record leaves room for the blank record that ends the file, as every writer does. */
  private fits(size: number, left: number): boolean {
    return size <= this.options.recordSizeMax && size + RECORD_BLANK_MIN_SIZE <= left
  }

  private appendBlank(size: number): boolean {
    if (size !== this.log.left) return false
    this.restLeft = size - RECORD_BLANK_MIN_SIZE
    this.log.roll()
    return true
  }
}
