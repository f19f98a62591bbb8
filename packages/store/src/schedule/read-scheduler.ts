import { Backoff } from '@apogee/base'
import type { Clock, DiskError, DiskFile, ReadLane, Timer } from '@apogee/env'
import { DiskLoad } from './disk-load.ts'
import { HungReads, READ_HANGS } from './hung-reads.ts'
import { LoopShare } from './loop-share.ts'
import { ReadCosts } from './read-costs.ts'
import type { ReadOwner } from './read-owner.ts'
import { OPERATION_BYTES, WaitingTurns } from './waiting-turns.ts'

/** A lane starts no turn while this much is in flight. A sync may have to wait for all of it at the device. */
const READS_MAX = 48
const BYTES_MAX = 512 << 10
/** The limit of the background lane while no sender or urgent reader has recently waited for the disk. */
const QUIET_BYTES_MAX = 2 << 20
/** A single urgent read, as at the start of a consumer, must not slow a whole backlog. */
const QUIET_AFTER_MS = { sync: 10_000, urgentRead: 50 }
/** Background work always gets this much, or fifty operations a second. */
const FLOOR_BYTES_PER_SECOND = 2 << 20
/** Reads that are in flight for half of the time cannot delay the median sync. */
const KEPT_SHARE = 0.5
/** Syncs may take this much longer because of background work. With ASYNC_FLUSH, no sender waits for them. */
const SLACK_MS = { SYNC_FLUSH: 0.5, ASYNC_FLUSH: 100 }
/** Beyond this, a sync counts as slow for the operator. */
const SLOW_SYNC_MS = { SYNC_FLUSH: 50, ASYNC_FLUSH: 2000 }
/** A turn with `onLate` waits this long, and at most LATE_CHECK_MS more. Clients wait 10 s or longer for a pull. */
export const TURN_WAIT_MS = 3000
const LATE_CHECK_MS = 500

export type ReadDone = (error: DiskError | null, bytesRead: number) => void

export interface ReadSchedulerOptions {
  readonly flushDiskType: 'ASYNC_FLUSH' | 'SYNC_FLUSH'
  /** The share of the event loop's time that background reads get at least while producers send, 0 to 1. */
  readonly coldReadShare: number
}

class Lane {
  readonly name: ReadLane
  readonly waiting = new WaitingTurns()
  reads = 0
  bytes = 0
  bytesMax = BYTES_MAX

  constructor(name: ReadLane) {
    this.name = name
  }

  get isFull(): boolean {
    return this.reads >= READS_MAX || this.bytes >= this.bytesMax
  }
}

/**
 * Decides who may read a store's disk. A reader asks for a turn with `run`, and starts a bounded amount of reads in it with
 * `read`. It is charged afterwards, so it need not know the cost in advance.
 *
 * Urgent and background owners have separate lanes, each with a small amount in flight and a fair order. The background
 * lane also backs off when it slows the syncs of the commit log, and has a limited share of the event loop.
 *
 * The waiting turns need no limit of their own: each belongs to a pending request, or to a sequential task.
 */
export class ReadScheduler {
  readonly load: DiskLoad
  readonly loop: LoopShare
  readonly hung: HungReads
  readonly costs: ReadCosts = new ReadCosts()
  private readonly clock: Clock
  private readonly backoff: Backoff
  private readonly urgent = new Lane('urgent')
  private readonly background = new Lane('background')
  private readonly sendersWait: boolean
  private readonly awaitingHung = new Set<ReadDone>()
  private isDraining = false
  private resumeTimer: Timer | null = null
  private lateTimer: Timer | null = null
  /** When the last background read ended. */
  private readEndMs = Number.NEGATIVE_INFINITY
  /** From this time on, the background lane may have QUIET_BYTES_MAX in flight. */
  private quietMs = Number.NEGATIVE_INFINITY

  constructor({ coldReadShare, flushDiskType }: ReadSchedulerOptions, clock: Clock) {
    const slackMs = SLACK_MS[flushDiskType]
    const options = { floorBytesPerSecond: FLOOR_BYTES_PER_SECOND, keptShare: KEPT_SHARE, slackMs }
    this.clock = clock
    this.sendersWait = flushDiskType === 'SYNC_FLUSH'
    this.backoff = new Backoff(options, clock.monotonicMs())
    this.loop = new LoopShare(coldReadShare, clock)
    this.hung = new HungReads(clock)
    this.load = new DiskLoad(clock, this.backoff, SLOW_SYNC_MS[flushDiskType], this.hung)
  }

  /** Must be called with the duration of each sync of the commit log. */
  readonly synced = (tookMs: number): void => {
    const nowMs = this.clock.monotonicMs()
    if (this.sendersWait) this.quietMs = nowMs + QUIET_AFTER_MS.sync
    this.backoff.observe(tookMs, nowMs)
    this.load.noteSync(tookMs, nowMs)
  }

  /** Runs `task` at once, or when it is the owner's turn. After TURN_WAIT_MS, `onLate` runs instead, if there is one. */
  run(owner: ReadOwner, task: () => void, onLate: (() => void) | null = null): void {
    const lane = this.laneOf(owner)
    const askedMs = this.clock.monotonicMs()
    if (lane.waiting.size === 0 && this.mayStart(lane, askedMs)) {
      this.perform(lane, task, askedMs, askedMs)
      return
    }
    lane.waiting.push(owner, { task, onLate, askedMs })
    if (onLate !== null) this.lateTimer ??= this.clock.after(LATE_CHECK_MS, this.dropLate)
    if (!owner.isUrgent) this.resumeLater(askedMs)
  }

  /** Like `run`, for a task that needs no disk, and therefore waits only when the event loop is busy. */
  runCached(owner: ReadOwner, task: () => void, onLate: (() => void) | null): void {
    const nowMs = this.clock.monotonicMs()
    if (owner.isUrgent) task()
    else if (this.loop.isFree(nowMs)) this.loop.run(task, nowMs)
    else this.run(owner, task, onLate)
  }

  /** Resolves when it is the owner's turn, and accounts for `bytes` that it has read by itself on the background lane. */
  turn(owner: ReadOwner, bytes = 0): Promise<void> {
    if (bytes > 0) this.countRead(owner, bytes, this.clock.monotonicMs())
    return new Promise((resolve) => this.run(owner, resolve))
  }

  /** Whether the owner may read ahead without delaying anybody who is waiting for the disk. */
  hasSpareRoom(owner: ReadOwner): boolean {
    const lane = this.laneOf(owner)
    return lane.bytesMax === QUIET_BYTES_MAX && !lane.isFull
  }

  /** Charges an owner for work at the disk that costs as much as reading `bytes`. */
  charge(owner: ReadOwner, bytes: number, nowMs: number = this.clock.monotonicMs()): void {
    const cost = Math.max(bytes, OPERATION_BYTES)
    this.laneOf(owner).waiting.charge(owner, cost)
    if (!owner.isUrgent) this.backoff.spend(cost, nowMs)
  }

  /**
   * Starts a read at once, like DiskFile.read. The caller should be in a turn of `owner`. A read that hangs leaves its lane
   * and calls `onHung`; it still writes to `into` and calls `done` when it returns. It ends early with READ_HANGS instead
   * when the store closes, or if it is a query's and has no `onHung`. The caller must then not use `into` again.
   */
  read(
    owner: ReadOwner,
    file: Pick<DiskFile, 'path' | 'read'>,
    into: Uint8Array,
    position: number,
    done: ReadDone,
    onHung?: () => void,
  ): void {
    const lane = this.laneOf(owner)
    const { length } = into
    const startMs = this.clock.monotonicMs()
    let isInLane = true
    const leaveLane = (): void => {
      if (!isInLane) return
      isInLane = false
      lane.reads--
      lane.bytes -= length
    }
    const end = this.endOnce(done)
    const isImpatient = owner.purpose === 'query' && onHung === undefined
    const waitOrGiveUp = (): void => {
      if (isImpatient || this.isDraining) this.clock.soon(() => end(READ_HANGS, 0))
      else this.awaitingHung.add(end)
    }
    const hangs = (): void => {
      leaveLane()
      waitOrGiveUp()
      onHung?.()
      this.serve(lane)
    }
    const watched = { path: file.path, position, length, ticks: 0, onHung: hangs }
    if (onHung === undefined && this.hung.wouldHang(watched)) {
      waitOrGiveUp()
      // This read only waits for the hung read of the same range, and puts no load on the disk.
      if (this.awaitingHung.has(end)) file.read(into, 0, length, position, end, lane.name)
      return
    }
    const ended = (error: DiskError | null, bytesRead: number, costMs?: number): void => {
      const nowMs = this.clock.monotonicMs()
      leaveLane()
      this.hung.ended(watched)
      const busyMs = owner.isUrgent ? 0 : nowMs - Math.max(startMs, this.readEndMs)
      this.load.noteLatency(nowMs - startMs, busyMs, nowMs)
      if (owner.isUrgent) {
        this.quietMs = Math.max(this.quietMs, nowMs + QUIET_AFTER_MS.urgentRead)
        end(error, bytesRead)
      } else {
        this.readEndMs = nowMs
        // A read that has hung says nothing about the rest of the disk.
        if (error === null && watched.ticks < 2) this.costs.note(owner, length, costMs ?? busyMs)
        this.backoff.finished(startMs, busyMs, nowMs)
        this.loop.run(() => end(error, bytesRead), nowMs)
      }
      this.serve(lane)
    }
    file.read(into, 0, length, position, ended, lane.name)
    this.hung.started(watched)
    lane.reads++
    lane.bytes += length
    this.countRead(owner, length, startMs)
  }

  /** For a closing store: drops the turns that can be dropped, ends the hung reads and stops limiting the others. */
  drain(): void {
    this.isDraining = true
    this.dropAskedBefore(Number.POSITIVE_INFINITY)
    for (const end of this.awaitingHung) end(READ_HANGS, 0)
    this.serve(this.background)
  }

  private endOnce(done: ReadDone): ReadDone {
    let hasEnded = false
    const end: ReadDone = (error, bytesRead) => {
      if (hasEnded) return
      hasEnded = true
      this.awaitingHung.delete(end)
      done(error, bytesRead)
    }
    return end
  }

  private laneOf(owner: ReadOwner): Lane {
    return owner.isUrgent ? this.urgent : this.background
  }

  private countRead(owner: ReadOwner, bytes: number, nowMs: number): void {
    this.charge(owner, bytes, nowMs)
    this.load.noteRead(owner, bytes, nowMs)
  }

  private mayStart(lane: Lane, nowMs: number): boolean {
    if (lane === this.urgent) return !lane.isFull
    lane.bytesMax = nowMs >= this.quietMs ? QUIET_BYTES_MAX : BYTES_MAX
    if (lane.isFull) return false
    if (this.isDraining) return true
    return this.backoff.waitMs(nowMs) === 0 && this.loop.isFree(nowMs)
  }

  private perform(lane: Lane, task: () => void, askedMs: number, nowMs: number): void {
    if (lane === this.urgent) return task()
    this.load.noteTurn(nowMs - askedMs, nowMs)
    this.loop.run(task, nowMs)
  }

  private serve(lane: Lane): void {
    while (lane.waiting.size > 0) {
      const nowMs = this.clock.monotonicMs()
      if (!this.mayStart(lane, nowMs)) return this.resumeLater(nowMs)
      const { askedMs, task } = lane.waiting.shift()!
      this.perform(lane, task, askedMs, nowMs)
    }
  }

  /** A full lane needs no timer, because the end of a read resumes it. */
  private resumeLater(nowMs: number): void {
    const { background } = this
    if (this.resumeTimer !== null || background.isFull || background.waiting.size === 0) return
    const waitMs = this.backoff.waitMs(nowMs)
    if (background.reads === 0) this.load.noteQueued(waitMs, nowMs)
    this.resumeTimer = this.clock.after(Math.max(1, waitMs), this.resume)
  }

  private readonly resume = (): void => {
    this.resumeTimer = null
    this.serve(this.background)
  }

  private readonly dropLate = (): void => {
    this.dropAskedBefore(this.clock.monotonicMs() - TURN_WAIT_MS)
  }

  private dropAskedBefore(beforeMs: number): void {
    this.lateTimer?.cancel()
    const lanes = [this.urgent.waiting, this.background.waiting]
    const late = lanes.flatMap((waiting) => waiting.dropLate(beforeMs))
    const isNeeded = lanes.some((waiting) => waiting.hasDroppable)
    this.lateTimer = isNeeded ? this.clock.after(LATE_CHECK_MS, this.dropLate) : null
    for (const { onLate } of late) onLate!()
  }
}
