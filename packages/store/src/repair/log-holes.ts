import { insertBounded } from '@apogee/base'
import type { Clock } from '@apogee/env'
import { RECORD_BLANK_MIN_SIZE, RECORD_MIN_SIZE, RecordView } from '@apogee/protocol'
import type { CheckedRanges } from '../commit-log/checked-ranges.ts'
import { HEAD_BYTES, type Hole } from '../commit-log/hole-record.ts'
import { judgeRecord } from '../commit-log/judge-record.ts'
import type { LogFiles } from '../commit-log/log-files.ts'
import type { Tail } from '../commit-log/tail.ts'
import type { ConfigFile } from '../config-file/config-file.ts'
import type { LogProbe } from '../read/log-probe.ts'
import type { LogReader } from '../read/log-reader.ts'
import type { StoreLogger } from '../store-logger.ts'
import { type FoundHole, findHoles } from './find-holes.ts'
import type { RepairQueue } from './repair-queue.ts'

/** How long the repair from another copy is tried before replicas get hole records. A disk may also recover by itself. */
const REPAIR_MS = 2000
const RECOVER_MS = 15_000
/** Pause before a file without new holes is searched again. */
const SEARCH_AGAIN_MS = 60_000

const RESUMES_MAX = 16

const SKIPPED =
  'No broker has an intact copy of a damaged part of the commit log; replicas skip it, and its messages are lost unless a copy returns'

interface LogHolesDeps {
  clock: Clock
  log: StoreLogger
  files: LogFiles
  checked: CheckedRanges
  tail: Tail
  reader: LogReader
  probe: Pick<LogProbe, 'isReadable'>
  repairs: RepairQueue
  /** config/logHoles.json: `[{"from":0,"to":512,"storeMs":1700000000000}]`. */
  file: ConfigFile
  written: () => number
}

/**
 * The parts of the log that replicas get as hole records, because they are damaged or unreadable and no other copy has
 * them. The log itself stays as it is, and RepairQueue goes on asking for a copy. The list is saved, because later
 * comparisons with a replica must see the same bytes.
 */
export class LogHoles {
  private readonly deps: LogHolesDeps
  private holes: Hole[]
  /** The end of the first hole in the file, which can also list repaired ones. */
  private firstSavedEnd: number
  private expiring: Promise<void> = Promise.resolve()
  /** For each log file, by its first offset: when its holes were first found, and when it may be searched again. */
  private readonly searches = new Map<number, { foundMs: number; againMs: number }>()
  private isChecking = false
  /** The offset of a read that has failed during the check under way; −1 without one. */
  private failedAt = -1
  /** The offsets at which replicas have last resumed. A hole record must begin there. */
  private resumes: number[] = []
  private isStopped = false

  /** Throws what ConfigFile.load throws. */
  constructor(deps: LogHolesDeps) {
    this.deps = deps
    const saved = deps.file.load((text) => [...(JSON.parse(text) as Hole[])]) ?? []
    this.firstSavedEnd = saved[0]?.to ?? Infinity
    this.holes = saved.filter((hole) => this.unrepaired(hole) !== null)
  }

  /** The end of the last hole; 0 without one. */
  get end(): number {
    return this.holes.at(-1)?.to ?? 0
  }

  /** The parts of the holes that are not repaired yet, oldest first. */
  get all(): Hole[] {
    return this.holes.flatMap((hole) => this.unrepaired(hole) ?? [])
  }

  /** See LogReplication.adoptHoles. Adopted holes are not saved, because the master sends them on each connection. */
  adopt(offered: readonly Hole[]): void {
    const { files, repairs } = this.deps
    for (const hole of offered) {
      const { from, to } = hole
      const isEncodable =
        files.startOf(to - 1) === files.startOf(from) &&
        to - from >= (to % files.fileSize === 0 ? RECORD_BLANK_MIN_SIZE : HEAD_BYTES)
      if (!isEncodable || !repairs.missing.some((one) => one[0] <= from && to <= one[1])) continue
      const others = this.holes.filter((one) => one.to <= from || to <= one.from)
      this.holes = [...others, hole].sort((a, b) => a.from - b.from)
    }
  }

  /** Resolves when the file is no longer being written. */
  stop(): Promise<void> {
    this.isStopped = true
    return this.expiring
  }

  /** Drops the holes that retention has deleted. */
  expire(logStart: number): void {
    const { file } = this.deps
    // A search may be saving a longer list.
    if (this.isChecking || this.isStopped || this.firstSavedEnd > logStart) return
    this.holes = this.holes.filter(({ to }) => to > logStart)
    this.firstSavedEnd = this.holes[0]?.to ?? Infinity
    this.expiring = new Promise((resolve) => file.save(JSON.stringify(this.holes), () => resolve()))
  }

  /** Returns the first hole that ends above `offset`; null when there is none. */
  next(offset: number): Hole | null {
    for (const hole of this.holes) {
      const left = hole.to > offset ? this.unrepaired(hole) : null
      if (left !== null) return left
    }
    return null
  }

  /** See LogReplication.resumeAt. `hasFailed`: a read at `offset` has failed, so the hole may be further on. */
  check(offset: number, hasFailed: boolean): void {
    const { clock, files, log, tail, written } = this.deps
    const isOnDisk =
      offset >= files.minOffset && offset < Math.min(written(), tail.startOr(Infinity))
    if (!hasFailed && !this.resumes.includes(offset))
      this.resumes = [...this.resumes, offset].slice(-RESUMES_MAX)
    if (this.isChecking && hasFailed) this.failedAt = offset
    if (this.isChecking || this.isStopped || !isOnDisk) return
    const start = files.startOf(offset)
    if (clock.monotonicMs() < (this.searches.get(start)?.againMs ?? 0)) return
    this.isChecking = true
    void this.isSuspect(offset, hasFailed)
      .then((isSuspect) => (isSuspect ? this.search(start) : undefined))
      .catch((err: unknown) =>
        log.warn(
          { event: 'log_hole_search_failed', offset: start, err },
          'A commit log file could not be searched for damaged ranges; a replica that needs it may stay behind',
        ),
      )
      .finally(() => {
        const { failedAt } = this
        this.isChecking = false
        this.failedAt = -1
        if (failedAt >= 0) this.check(failedAt, true)
      })
  }

  /** Returns the part of a hole that is not repaired yet. */
  private unrepaired(hole: Hole): Hole | null {
    const range = this.deps.repairs.missing.find(([from, to]) => from < hole.to && hole.from < to)
    return range === undefined ? null : { ...hole, from: Math.max(hole.from, range[0]) }
  }

  /**
   * Returns the part of a hole that follows the part already published. The published part must not change, because
   * replicas have copied it.
   */
  private unpublished(hole: FoundHole): FoundHole[] {
    let { from } = hole
    for (let known = this.next(from); known !== null && known.from <= from; known = this.next(from))
      from = known.to
    return from < hole.to ? [{ ...hole, from }] : []
  }

  private async isSuspect(offset: number, hasFailed: boolean): Promise<boolean> {
    const { checked, probe, reader } = this.deps
    if (hasFailed) return await probe.isReadable()
    if ((this.next(offset)?.from ?? Infinity) <= offset) return false
    const head = await reader.fetchAlone(offset, 8).catch(() => null)
    if (head === null) return await probe.isReadable()
    const view = new RecordView()
    const ofHead = judgeRecord(checked, offset, view, head)
    if (ofHead !== 'short' || this.isStopped) return ofHead !== 'padding'
    const record = await reader.fetchAlone(offset, view.totalSize).catch(() => head)
    const verdict = judgeRecord(checked, offset, view, record)
    return verdict !== 'intact' && verdict !== 'damaged_body'
  }

  /** Searches a file. A hole is first given to RepairQueue, and is published when a later search still finds it. */
  private async search(start: number): Promise<void> {
    const { clock, files, repairs, written } = this.deps
    if (this.isStopped) return
    const end = Math.min(start + files.fileSize, written())
    const before = this.searches.get(start)
    const state = { foundMs: Infinity, againMs: clock.monotonicMs() + SEARCH_AGAIN_MS }
    this.searches.delete(start)
    insertBounded(this.searches, start, state, RESUMES_MAX)
    const all = await findHoles({ ...this.deps, isStopped: () => this.isStopped }, start, end)
    const found = all.flatMap((hole) => this.unpublished(hole))
    if (found.length === 0 || this.isStopped) return
    for (const { from, to } of found) repairs.report(from, to)
    const nowMs = clock.monotonicMs()
    const foundMs = Math.min(nowMs, before?.foundMs ?? nowMs)
    const dueMs = foundMs + (found.some((one) => one.isUnreadable) ? RECOVER_MS : REPAIR_MS)
    if (nowMs < dueMs) Object.assign(state, { foundMs, againMs: dueMs })
    else {
      state.againMs = nowMs + REPAIR_MS
      await this.publish(found)
    }
  }

  private async publish(found: readonly FoundHole[]): Promise<void> {
    const { file, log } = this.deps
    const isApart = (hole: Hole): boolean =>
      this.unrepaired(hole) !== null &&
      !found.some(({ from, to }) => from < hole.to && hole.from < to)
    const added = found.flatMap(({ from, storeMs, to }) => {
      const inside: number[] = []
      for (const one of this.resumes.toSorted((a, b) => a - b))
        if (Math.min(one - (inside.at(-1) ?? from), to - one) >= RECORD_MIN_SIZE) inside.push(one)
      return [from, ...inside].map((one, i) => ({ from: one, to: inside[i] ?? to, storeMs }))
    })
    const holes = [...this.holes.filter(isApart), ...added].sort((a, b) => a.from - b.from)
    // A failing disk may not take the list, which `file` logs. The replica needs the log all the more then.
    await new Promise((resolve) => file.save(JSON.stringify(holes), resolve))
    this.holes = holes
    this.firstSavedEnd = holes[0]!.to
    for (const { from, to } of added)
      log.error({ event: 'log_hole', code: 'LOG_HOLE', from, to }, SKIPPED)
  }
}
