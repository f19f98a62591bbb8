import type { RaftLog } from '@apogee/store'
import { DISK_FULL, type DiskWatch } from '../disk-watch.ts'
import { type RaftGroupView, SlowDiskDetector } from './slow-disk-detector.ts'

/**
 * How long a node waits for the others to send it the records that its disk has damaged, ms. It first leaves the
 * leadership to them. If none of them can lead, since their logs are shorter, this node leads, and waits this long once
 * more before it serves clients without these records.
 */
const REPAIR_MS = 15_000
/**
 * A disk that has stored nothing for this long hangs, ms. Sends are given up before that, after slaveTimeout (3 s), so
 * that a leader with such a disk serves nobody.
 */
const HANG_MS = 5000
/** A node that could not read its log for another one leaves the leadership to others for this long, ms. */
const UNREADABLE_MS = 60_000
/** Failed reads that are further apart do not belong together, ms. */
const READ_AGAIN_MS = 2000
/** How long a node that would reject sends waits for another node to be elected, in ms. */
const DEFER_MS = 2000

type JudgedLog = Pick<RaftLog, 'isShortOfRoom' | 'isStuck' | 'lacksRecords' | 'replication'>
type JudgedGroup = RaftGroupView & { readonly members: { readonly voters: readonly string[] } }

/** Whether a node may lead its group, as far as its log and its disk are concerned. */
export class LeaderFitness {
  /** Whether the disk hung at the last call of `problem`. */
  isHung = false
  private readonly log: JudgedLog
  private readonly diskWatch: Pick<DiskWatch, 'problem'>
  private readonly startedMs: number
  /** When this node began to ask the others for the missing records. */
  private askedMs: number | null = null
  private stored = -1
  /** When another node was last known to lead. */
  private followedMs: number
  /** When the disk last stored something, or had nothing to store. */
  private movedMs: number
  private readonly slowDisk: SlowDiskDetector
  /** When reads of the log for other nodes began to fail, and when the last one failed. */
  private failedReads = { sinceMs: 0, lastMs: Number.NEGATIVE_INFINITY }
  /** Until then, this node leaves the leadership to others, because its disk does not give back a part of the log. */
  private defersUntilMs = Number.NEGATIVE_INFINITY

  constructor(log: JudgedLog, diskWatch: Pick<DiskWatch, 'problem'>, nowMs: number) {
    this.log = log
    this.diskWatch = diskWatch
    this.startedMs = nowMs
    this.movedMs = nowMs
    this.followedMs = nowMs
    this.slowDisk = new SlowDiskDetector(nowMs)
  }

  /** The disk has not given back a part of the log that another node needs. Only another leader can send it. */
  readFailed(nowMs: number): void {
    const isNew = nowMs > this.failedReads.lastMs + READ_AGAIN_MS
    this.failedReads = { sinceMs: isNew ? nowMs : this.failedReads.sinceMs, lastMs: nowMs }
    if (nowMs >= this.failedReads.sinceMs + HANG_MS) this.defersUntilMs = nowMs + UNREADABLE_MS
  }

  /**
   * Whether the log has all its records, or the others have had REPAIR_MS to send those that were damaged at the start.
   * `isKnown`: everything that was found at the start is committed. The others are asked only from then on.
   */
  isRepairOver(nowMs: number, isKnown: boolean): boolean {
    if (!this.log.lacksRecords) return true
    if (!isKnown) return false
    this.askedMs ??= nowMs
    return nowMs > this.askedMs + REPAIR_MS
  }

  /** Whether another node leads, or the others still have time to elect one. */
  mayDefer(nowMs: number, { role }: RaftGroupView): boolean {
    return role === 'follower' && nowMs < this.followedMs + DEFER_MS
  }

  /** Returns why another node must lead; null: this one may. Must be called whenever the log moves, and at each tick. */
  problem(nowMs: number, group: JudgedGroup, isIrreplaceable: boolean): string | null {
    const { replication } = this.log
    const { appended, stored } = replication
    this.slowDisk.sample(nowMs, replication, group)
    if (stored !== this.stored || stored >= appended) {
      this.stored = stored
      this.movedMs = nowMs
    }
    if (group.role === 'follower' && group.leader !== null) this.followedMs = nowMs
    const { problem: probed } = this.diskWatch
    const isLogHung = !this.log.isStuck && nowMs > this.movedMs + HANG_MS
    this.isHung = isLogHung || probed?.code === 'REPLICA_DISK_HUNG'
    if (this.log.isStuck) return 'the commit log of this member is not writable'
    if (isLogHung) return 'the disk of this member has stopped completing writes'
    if (nowMs < this.defersUntilMs && !this.slowDisk.isLeaderless(nowMs)) {
      return 'this member cannot read a part of the commit log that another member needs'
    }
    // No other member can replace a founder before its snapshot is committed, or a leader with the only copy.
    if (this.slowDisk.isTooSlow && !isIrreplaceable)
      return 'the disk of this member is much slower than those of the others'
    if (probed !== null && probed !== DISK_FULL && !isIrreplaceable) return probed.message
    // A nearly full leader stays fit, because it still serves consumers. It hands over when a follower has room.
    const isShort = this.log.isShortOfRoom || probed === DISK_FULL
    if (isShort && this.mayDefer(nowMs, group)) return 'the disk of this member is nearly full'
    const hasOthers = group.members.voters.length > 1
    const leavesToOthers = hasOthers && this.log.lacksRecords && nowMs <= this.startedMs + REPAIR_MS
    return leavesToOthers
      ? 'the commit log of this member has damaged records that await repair'
      : null
  }
}
