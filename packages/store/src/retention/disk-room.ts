import type { Disk } from '@apogee/env'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { MessageStoreOptions } from '../options.ts'
import type { StoreLogger } from '../store-logger.ts'
import { logRefusal } from './retention.ts'

// The device that holds the log, and the appends that may fill each part of it (see AppendRoom):
//
//   0 %                                     fullRatio                               100 %
//   ├──────────── ROOM_MESSAGES ────────────────┼───────── ROOM_RESERVE ────┼─ ROOM_FLOOR ─┤
//                                               └─────────────── the reserve ──────────────┘

/** The floor is this share of the reserve. */
const FLOOR_SHARE = 0.1
/** On a very small device, the floor is still this large, up to half of the reserve: tables and queues need blocks, too. */
const FLOOR_BYTES_MIN = 32 * 1024

interface DiskRoomDeps {
  options: MessageStoreOptions
  disk: Disk
  log: StoreLogger
  commitLog: Pick<CommitLog, 'appended' | 'refusing' | 'reserveEnd' | 'written'>
  files: { readonly folder: string }
  /** Called when producers' messages begin or cease to be refused. */
  progress: () => void
}

/** Measures the device, and tells the log which appends it has room for. */
export class DiskRoom {
  /** Whether the device is above `fullRatio`, or below it by less than the size of the floor. */
  isShort = false
  private readonly deps: DiskRoomDeps
  /** The last figures that the device has told, bytes. */
  private space = { total: 0, free: 0 }
  /** The device is measured ahead of time when the log grows beyond this offset. */
  private checkAbove: number = Number.POSITIVE_INFINITY

  constructor(deps: DiskRoomDeps) {
    this.deps = deps
  }

  /** Free bytes at the last measurement. */
  get freeBytes(): number {
    return this.space.free
  }

  /** Returns the used share of the device, 0 to 1: the last known one while the device does not tell. */
  usedRatio(): number {
    const { disk, files, log } = this.deps
    try {
      this.space = disk.space(files.folder)
    } catch (err) {
      log.error(
        { event: 'disk_space_read_failed', err },
        'The free space of the disk could not be read; the last known value is used',
      )
    }
    const { free, total } = this.space
    return total === 0 ? 0 : (total - free) / total
  }

  /** Measures the device, and sets the limits of the log. Returns the used share of the device. */
  check(): number {
    const { commitLog, log, options, progress } = this.deps
    const { fullRatio } = options.retention
    const usedRatio = this.usedRatio()
    const { free, total } = this.space
    const reserve = total * Math.max(0, 1 - fullRatio)
    const floor = Math.max(reserve * FLOOR_SHARE, Math.min(reserve / 2, FLOOR_BYTES_MIN))
    const refusing = usedRatio > fullRatio
    const wasRefusing = commitLog.refusing
    commitLog.refusing = refusing
    commitLog.reserveEnd = refusing ? commitLog.written + free - floor : Number.POSITIVE_INFINITY
    this.isShort = refusing || (reserve > 0 && free < reserve + floor)
    const untilLimit = free - (refusing ? floor : reserve)
    this.checkAbove = reserve === 0 ? Number.POSITIVE_INFINITY : commitLog.appended + untilLimit / 2
    this.checkAbove = Math.max(this.checkAbove, commitLog.appended)
    if (refusing !== wasRefusing) logRefusal(log, refusing, usedRatio)
    if (refusing !== wasRefusing) progress()
    return usedRatio
  }

  /**
   * Measures the device when the log has grown half of the way to the next limit. Fast producers would otherwise fill the
   * reserve between two regular measurements.
   */
  checkIfGrown(): void {
    if (this.deps.commitLog.appended > this.checkAbove) this.check()
  }
}
