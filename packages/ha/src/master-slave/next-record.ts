import type { DiskError } from '@apogee/env'
import {
  inspectRecord,
  RECORD_BLANK,
  RECORD_BLANK_MIN_SIZE,
  RECORD_OK,
  RECORD_SHORT,
  RecordView,
} from '@apogee/protocol'
import {
  headsIn,
  type LogReplication,
  REPLICA_GAP,
  REPLICA_OK,
  type ReplicaStatus,
  type ReplicaWriter,
} from '@apogee/store'

/** A record is not larger than this. */
const RECORD_MAX = 64 << 20

/** The bytes of the other log at an offset. */
export interface Fetched {
  /** A record, the padding of a file, or damaged bytes up to the next record. Empty if their end was not found. */
  readonly bytes: Buffer
  readonly kind: 'record' | 'padding' | 'damage'
}

interface NextRecordHost {
  /** The end of the other log. */
  otherEnd: () => number
  /** Called once. */
  onFetched: (fetched: Fetched) => void
}

/**
 * Shows an HaSlave only the part of a log up to `end`, so that the HaSlave fetches the record that follows there from the
 * other log. The fetched bytes are kept in memory, and the log itself does not change.
 */
export class NextRecord implements LogReplication {
  readonly fileSize: number
  readonly minOffset: number
  readonly appended: number
  readonly written: number
  readonly flushed: number
  readonly stored: number
  readonly replica: ReplicaWriter
  private readonly log: LogReplication
  private readonly host: NextRecordHost
  private bytes: Buffer = Buffer.alloc(0)
  private isDone = false

  constructor(log: LogReplication, end: number, host: NextRecordHost) {
    this.log = log
    this.host = host
    this.fileSize = log.fileSize
    this.minOffset = log.minOffset
    this.appended = this.written = this.flushed = this.stored = end
    const received = (): number => end + this.bytes.length
    this.replica = {
      get received() {
        return received()
      },
      full: false,
      append: (offset, bytes) => (offset === received() ? this.collect(bytes) : REPLICA_GAP),
      reset: () => {},
      startAt: () => {},
    }
  }

  onProgress(): () => void {
    return () => {}
  }

  read(
    offset: number,
    into: Buffer,
    at: number,
    length: number,
    done: (error: DiskError | null, bytesRead: number) => void,
  ): void {
    this.log.read(offset, into, at, Math.min(length, this.written - offset), done)
  }

  boundaryAtOrBelow(offset: number): Promise<number> {
    return this.log.boundaryAtOrBelow(offset)
  }

  requireReplicas(): void {}

  setReplicated(): void {}

  retainFrom(): void {}

  private collect(bytes: Buffer): ReplicaStatus {
    this.bytes = Buffer.concat([this.bytes, bytes])
    const fetched = this.isDone ? null : this.fetched()
    if (fetched === null) return REPLICA_OK
    this.isDone = true
    this.host.onFetched(fetched)
    return REPLICA_OK
  }

  /** Returns null while more bytes are needed. */
  private fetched(): Fetched | null {
    const { appended: offset, fileSize } = this
    const fileLeft = fileSize - (offset % fileSize)
    const sizeMax = Math.min(fileLeft, RECORD_MAX, this.host.otherEnd() - offset)
    const bytes = this.bytes.subarray(0, sizeMax)
    if (bytes.length < Math.min(RECORD_BLANK_MIN_SIZE, sizeMax)) return null
    const view = new RecordView()
    const status = inspectRecord(bytes, 0, bytes.length, view)
    if (status === RECORD_OK && view.physicalOffset === offset) {
      return { kind: 'record', bytes: bytes.subarray(0, view.totalSize) }
    }
    const hasMore = bytes.length < sizeMax
    if (status === RECORD_SHORT && hasMore && view.totalSize <= sizeMax) return null
    const isPadding = status === RECORD_BLANK && view.totalSize === fileLeft
    const next = isPadding ? undefined : headsIn(bytes, offset).find((head) => head > offset)
    const size = next === undefined ? fileLeft : next - offset
    if (size > bytes.length) return hasMore ? null : { kind: 'damage', bytes: Buffer.alloc(0) }
    return { kind: isPadding ? 'padding' : 'damage', bytes: bytes.subarray(0, size) }
  }
}
