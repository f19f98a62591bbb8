import { writeInt32, writeInt64 } from '@apogee/base'
import type { Disk, DiskFile } from '@apogee/env'
import { TIMER_RECALLS } from '@apogee/store'
import { decodeCheckpoint, type TimerCheckpoint } from './timer-checkpoint.ts'

// Apache's broker keeps these files about timer messages, beside the queue of the timer topic:
//
//   config/timercheck         see timer-checkpoint.ts
//   timerlog/<20 digits>      waiting messages, in units of 52 bytes; the units of an interval are a list, the last first
//   timerwheel                the last unit of each interval; Apache's broker makes it again from the timer log
//   timerwheel.<offset>       with timerWheelSnapshotFlush, snapshots of the wheel, which take precedence over it
//
// A unit (Java: TimerLog):
//
//    0  size, 52                 24  time after writeTimeMs, ms, 4 bytes    44  hash of the topic, for statistics
//    4  place of the previous    28  place of the record in the log         48  0, 8 bytes
//   12  magic: 1, and flags      36  size of the record
//   16  writeTimeMs              (place, writeTimeMs: 8 bytes; size, magic: 4)

const UNIT_SIZE = 52
/** Size of the mark at the end of a file that has no room for another unit. */
const BLANK_SIZE = 16
const BLANK_MAGIC = (0xbbccddee ^ (1_880_681_586 + 8)) | 0
const MAGIC_DEFAULT = 1
const MAGIC_ROLL = 2
const MAGIC_DELETE = 4
/** Apache's broker writes a message anew when it has waited for so many intervals. */
const WINDOW = 2 * 24 * 3600
const PAST_MS = 60_000
const CHECKPOINT_SIZE = 56
/**
 * This broker writes a copy of each checkpoint here, and Apache's broker does not. So the copy shows which of them has
 * written the checkpoint.
 */
const COPY_AT = 64
const WHEEL_NAME = /^timerwheel(\.\d+(\.tmp)?)?$/
const CHUNK_UNITS = 16_384

export interface TimerLogOptions {
  /** mappedFileSizeTimerLog, bytes. */
  readonly fileSize: number
  /** timerPrecisionMs: the length of an interval. */
  readonly precisionMs: number
  readonly nowMs: number
}

/** Calls `each` for every waiting message, in any order. `dueMs` is the time of the record itself. */
export type EachWaiting = (
  each: (dueMs: number, flags: number, position: number, size: number) => void,
) => void

/** Reads and writes the timer files of Apache's broker, so that a store can move to that broker and back. */
export class ApacheTimers {
  private readonly root: string
  private readonly disk: Disk

  constructor(root: string, disk: Disk) {
    this.root = root
    this.disk = disk
  }

  private get checkPath(): string {
    return `${this.root}/config/timercheck`
  }

  /** Returns the checkpoint that Apache's broker has written; null when there is none. Throws a DiskError. */
  checkpoint(): TimerCheckpoint | null {
    if (!this.disk.exists(this.checkPath)) return null
    const bytes = Buffer.alloc(COPY_AT + CHECKPOINT_SIZE)
    const file = this.disk.open(this.checkPath)
    try {
      const size = Math.min(CHECKPOINT_SIZE, file.readNow(bytes, 0, bytes.length, 0))
      const isApogee = bytes.compare(bytes, COPY_AT, COPY_AT + size, 0, size) === 0
      return isApogee ? null : decodeCheckpoint(bytes.subarray(0, size))
    } finally {
      file.close()
    }
  }

  /**
   * Makes Apache's broker read everything from the checkpoint on from the queue. Its own files say what waited when they
   * were written, which does not hold any more. Throws a DiskError.
   */
  forget(checkpoint: Uint8Array): void {
    const { disk, root } = this
    const folder = `${root}/timerlog`
    const files = disk.list(folder)
    const wheels = disk.list(root).filter((name) => WHEEL_NAME.test(name))
    // Without a checkpoint, Apache's broker reads the whole queue. There are files without one after a stop that a full
    // disk has ended early, and then this broker must start although the disk takes no new file.
    if (disk.exists(this.checkPath)) this.write(checkpoint)
    else if (files.length === 0 && wheels.length === 0) return
    for (const name of wheels) disk.remove(`${root}/${name}`)
    for (const name of files) disk.remove(`${folder}/${name}`)
    disk.syncDirectory(root)
  }

  /**
   * Writes what waits, and then the checkpoint. Call `forget` before. `last`: the last record of the queue, from which
   * Apache's broker learns where to go on reading. Throws a DiskError.
   */
  save(
    eachWaiting: EachWaiting,
    last: { position: number; size: number },
    options: TimerLogOptions,
    checkpoint: Uint8Array,
  ): void {
    const log = new TimerLog(this.disk, `${this.root}/timerlog`, options)
    try {
      eachWaiting((dueMs, flags, position, size) => log.add(dueMs, flags, position, size))
      // Nobody reads an interval that has passed.
      log.add(options.nowMs - PAST_MS, 0, last.position, last.size)
    } finally {
      log.close()
    }
    this.disk.syncDirectory(`${this.root}/timerlog`)
    this.write(checkpoint)
  }

  private write(checkpoint: Uint8Array): void {
    const file = this.disk.open(this.checkPath, { create: true })
    try {
      file.writeNow(checkpoint, 0)
      file.writeNow(checkpoint, COPY_AT)
      file.syncNow()
    } finally {
      file.close()
    }
    this.disk.syncDirectory(`${this.root}/config`)
  }
}

/** Writes the files of a new timer log. */
class TimerLog {
  /** Place of the next unit. */
  private end = 0
  private readonly disk: Disk
  private readonly folder: string
  private readonly fileSize: number
  private readonly precisionMs: number
  private readonly nowMs: number
  /** The last unit of each interval. */
  private readonly last = new Map<number, number>()
  private readonly chunk = Buffer.alloc(CHUNK_UNITS * UNIT_SIZE)
  private used = 0
  private file: DiskFile | null = null

  constructor(disk: Disk, folder: string, { fileSize, nowMs, precisionMs }: TimerLogOptions) {
    this.disk = disk
    this.folder = folder
    this.fileSize = fileSize
    this.precisionMs = precisionMs
    this.nowMs = this.floor(nowMs)
  }

  add(dueMs: number, flags: number, position: number, size: number): void {
    if ((this.end % this.fileSize) + UNIT_SIZE + BLANK_SIZE > this.fileSize) this.nextFile()
    const { chunk, nowMs } = this
    const interval = this.intervalOf(dueMs)
    const isRolled = this.floor(dueMs - 1) !== interval
    const isRecall = (flags & TIMER_RECALLS) !== 0
    const at = this.used
    writeInt32(chunk, at, UNIT_SIZE)
    writeInt64(chunk, at + 4, this.last.get(interval) ?? -1)
    const magic = MAGIC_DEFAULT | (isRolled ? MAGIC_ROLL : 0) | (isRecall ? MAGIC_DELETE : 0)
    writeInt32(chunk, at + 12, magic)
    writeInt64(chunk, at + 16, nowMs)
    writeInt32(chunk, at + 24, interval - nowMs)
    writeInt64(chunk, at + 28, position)
    writeInt32(chunk, at + 36, size)
    chunk.fill(0, at + 40, at + UNIT_SIZE)
    this.last.set(interval, this.end)
    this.end += UNIT_SIZE
    this.used += UNIT_SIZE
    if (this.used === chunk.length) this.flush()
  }

  close(): void {
    this.flush()
    this.file?.syncNow()
    this.file?.close()
    this.file = null
  }

  /** Returns the interval whose list gets the message. Apache's broker delivers it when that interval is over. */
  private intervalOf(dueMs: number): number {
    const { nowMs, precisionMs } = this
    const windowMs = WINDOW * precisionMs
    const leftMs = this.floor(dueMs - 1) - nowMs
    if (leftMs < windowMs) return nowMs + leftMs
    return nowMs + (leftMs - windowMs < windowMs / 3 ? windowMs / 2 : windowMs)
  }

  private floor(ms: number): number {
    return Math.floor(ms / this.precisionMs) * this.precisionMs
  }

  private nextFile(): void {
    const blank = this.fileSize - (this.end % this.fileSize)
    this.flush()
    const mark = Buffer.alloc(BLANK_SIZE)
    writeInt32(mark, 0, blank)
    writeInt32(mark, 12, BLANK_MAGIC)
    this.file!.writeNow(mark, this.end % this.fileSize)
    this.close()
    this.end += blank
  }

  private flush(): void {
    if (this.used === 0) return
    const start = this.end - this.used
    const inFile = start % this.fileSize
    if (this.file === null) {
      const name = String(start - inFile).padStart(20, '0')
      this.file = this.disk.open(`${this.folder}/${name}`, { create: true, size: this.fileSize })
    }
    this.file.writeNow(this.chunk.subarray(0, this.used), inFile)
    this.used = 0
  }
}
