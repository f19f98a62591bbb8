import { assert, readInt64, writeInt64 } from '@apogee/base'
import type { Disk, Done } from '@apogee/env'
import { SmallFile } from './small-file.ts'

// The file `checkpoint`, 4096 bytes (StoreCheckpoint.java). Only the first five numbers are used.
//
//   0         8          16        24            32          40
//   ┌─────────┬──────────┬─────────┬─────────────┬───────────┬──────
//   │ physic  │ logics   │ index   │ master      │ confirm   │ zero
//   │ MsgTime │ MsgTime  │ MsgTime │ FlushedOff. │ PhyOffset │
//   └─────────┴──────────┴─────────┴─────────────┴───────────┴──────

const FILE_SIZE = 4096
const VALUES_SIZE = 40

/**
 * Apache's checkpoint. Its times are the store times, ms, of the newest message that is certain to be on disk in the log
 * (physic), in the queues (logics) and in the index.
 */
export class Checkpoint {
  physicMsgTimestamp = 0
  logicsMsgTimestamp = 0
  indexMsgTimestamp = 0
  masterFlushedOffset = 0
  confirmPhyOffset = 0
  private readonly file: SmallFile
  private readonly bytes = Buffer.alloc(VALUES_SIZE)
  private saving = false

  constructor(path: string, disk: Disk) {
    this.file = new SmallFile(path, FILE_SIZE, disk)
  }

  get exists(): boolean {
    return this.file.exists
  }

  /** Reads the file. A missing file, and any impossible value, counts as zero: recovery then starts earlier. */
  load(): void {
    const bytes = this.file.read(VALUES_SIZE)
    this.physicMsgTimestamp = valueAt(bytes, 0)
    this.logicsMsgTimestamp = valueAt(bytes, 8)
    this.indexMsgTimestamp = valueAt(bytes, 16)
    this.masterFlushedOffset = valueAt(bytes, 24)
    this.confirmPhyOffset = valueAt(bytes, 32)
  }

  /**
   * Writes and syncs the current values without blocking the loop; one call at a time. The 40 bytes lie in one sector, so
   * a crash leaves either all old or all new values.
   */
  save(done: Done): void {
    assert(!this.saving, 'checkpoint saved twice at once')
    this.encode()
    this.saving = true
    this.file.write(this.bytes, 0, (error) => {
      this.saving = false
      done(error)
    })
  }

  /** Like `save`, but blocks, for recovery. The file must exist. Throws a DiskError. */
  saveNow(): void {
    this.encode()
    this.file.writeNow(this.bytes, 0)
  }

  private encode(): void {
    writeInt64(this.bytes, 0, this.physicMsgTimestamp)
    writeInt64(this.bytes, 8, this.logicsMsgTimestamp)
    writeInt64(this.bytes, 16, this.indexMsgTimestamp)
    writeInt64(this.bytes, 24, this.masterFlushedOffset)
    writeInt64(this.bytes, 32, this.confirmPhyOffset)
  }
}

function valueAt(bytes: Uint8Array, at: number): number {
  const value = readInt64(bytes, at)
  return Number.isSafeInteger(value) && value >= 0 ? value : 0
}
