import { readInt32 } from '@apogee/base'
import type { DiskError } from '@apogee/env'
import {
  type LogReplication,
  REPLICA_GAP,
  REPLICA_OK,
  type ReplicaStatus,
  type ReplicaWriter,
} from '@apogee/store'

/** A record is not larger than this. */
const RECORD_MAX = 64 << 20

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
  private readonly onRecord: (record: Buffer) => void
  private bytes: Buffer = Buffer.alloc(0)

  /** `onRecord` is called once, with the record; with an empty one when there is none. */
  constructor(log: LogReplication, end: number, onRecord: (record: Buffer) => void) {
    this.log = log
    this.onRecord = onRecord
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
    const before = this.bytes.length
    this.bytes = Buffer.concat([this.bytes, bytes])
    const { length } = this.bytes
    const size = length < 4 ? RECORD_MAX : readInt32(this.bytes, 0)
    const isRecord = size > 0 && size <= RECORD_MAX
    if (isRecord && length < size) return REPLICA_OK
    const isFirst = before < 4 || before < size
    if (isFirst) this.onRecord(isRecord ? this.bytes.subarray(0, size) : Buffer.alloc(0))
    return REPLICA_OK
  }
}
