import type { Clock, Disk, DiskError } from '@apogee/env'
import type { LogFiles } from './log-files.ts'
import type { Tail } from './tail.ts'

const PROBE_MS = 200
/**
 * Longest pause between two attempts to sync. The pause doubles up to this, because a used-up quota can keep syncs
 * failing while the device itself has free space.
 */
const SYNC_AGAIN_MAX_MS = 5000
/** If the device is full again within this time, the pause before the next write doubles. This is also its maximum. */
const RELAPSE_MS = 3000
/** A small device counts as usable when this share of it is free, since it may never have `resumeBytes`. */
const RESUME_SHARE_MAX = 0.1

interface FullDeviceDeps {
  disk: Disk
  clock: Clock
  folder: () => string
  /** Free bytes that the device must have before it counts as usable again. */
  resumeBytes: number
  /** Whether the log is closed or has failed: then there is no need to wait for space. */
  ended: () => boolean
  /** Whether a write or a sync is under way. */
  busy: () => boolean
  /** Writes and syncs again what a full device could not sync. */
  syncAgain: () => void
  /** Called with true when the device becomes full, and with false when it takes writes again. */
  told: (full: boolean) => void
}

/** Waits until a full device has space again. */
export class FullDevice {
  isFull = false
  private readonly deps: FullDeviceDeps
  /** Pause before the next attempt to sync, ms; 0 when no sync has failed. */
  private syncAgainMs = 0
  private pauseMs = PROBE_MS
  private resumedMs = Number.NEGATIVE_INFINITY

  constructor(deps: FullDeviceDeps) {
    this.deps = deps
  }

  /** Whether a sync failed for lack of space: what was written may never reach the disk, and must be written again. */
  get isUnsynced(): boolean {
    return this.syncAgainMs > 0
  }

  becomeFull(): void {
    if (this.isFull) return
    this.isFull = true
    this.deps.told(true)
    // Under a quota the device seems to have space, so only a refused write shows that it is still full.
    const isRelapse = this.deps.clock.monotonicMs() - this.resumedMs < RELAPSE_MS && this.hasSpace()
    this.pauseMs = isRelapse ? Math.min(RELAPSE_MS, this.pauseMs * 2) : PROBE_MS
    this.deps.clock.after(this.pauseMs, this.probe)
  }

  syncFailed(): void {
    const isFirst = this.syncAgainMs === 0
    this.syncAgainMs = isFirst ? PROBE_MS : Math.min(SYNC_AGAIN_MAX_MS, this.syncAgainMs * 2)
    if (this.isFull && !isFirst) this.deps.clock.after(this.syncAgainMs, this.probe)
    this.becomeFull()
  }

  synced(): void {
    this.syncAgainMs = 0
    this.probe()
  }

  private readonly probe = (): void => {
    const { busy, clock, ended, syncAgain, told } = this.deps
    if (ended()) return
    if (busy() || !this.hasSpace()) {
      clock.after(PROBE_MS, this.probe)
      return
    }
    if (this.isUnsynced) return syncAgain()
    this.isFull = false
    this.resumedMs = clock.monotonicMs()
    told(false)
  }

  /** A device that does not tell its space counts as full: the next look may be answered. */
  private hasSpace(): boolean {
    const { disk, folder, resumeBytes } = this.deps
    try {
      const { free, total } = disk.space(folder())
      return free > 0 && free >= Math.min(resumeBytes, total * RESUME_SHARE_MAX)
    } catch {
      return false
    }
  }
}

/**
 * Writes [from, to) again, without a sync. After a failed sync the system may have dropped these bytes, or mark them as
 * clean although the disk never got them. The newest part comes from the tail in memory, the rest from the files as they
 * read now. Throws a DiskError.
 */
export function writeAgain(files: LogFiles, tail: Tail, from: number, to: number): void {
  const inMemory = Math.min(to, Math.max(from, tail.startOr(to)))
  files.rewrite(from, inMemory, false)
  for (let at = inMemory; at < to; ) {
    const chunk = tail.find(at)
    if (chunk === null || chunk.start >= to) return
    at = Math.max(at, chunk.start)
    const end = Math.min(chunk.end, to)
    const bytes = chunk.buffer.subarray(at - chunk.start, end - chunk.start)
    files.readable(at)?.writeNow(bytes, at - files.startOf(at))
    at = end
  }
}

/**
 * Erases what a refused batch may have left on disk from `from` on. It must not become part of the log again, whatever is
 * written there later.
 */
export function eraseRefused(
  files: LogFiles,
  clock: Clock,
  from: number,
  done: (error: DiskError | null) => void,
): void {
  try {
    const file = files.eraseFrom(from)
    if (file !== null) file.sync(done)
    else clock.soon(() => done(null))
  } catch (error) {
    clock.soon(() => done(error as DiskError))
  }
}
