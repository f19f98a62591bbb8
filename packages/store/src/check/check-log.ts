import type { RecordView } from '@apogee/protocol'
import type { CheckedRanges } from '../commit-log/checked-ranges.ts'
import { holeEndOf } from '../commit-log/hole-record.ts'
import { LogScan } from '../read/log-scan.ts'
import { isSeam } from '../recovery/incomplete-copy.ts'
import type { StoppedLog } from '../recovery/stopped-log.ts'
import type { DamagedRanges } from './damaged-ranges.ts'
import type { LastRun } from './last-run.ts'
import type { QueueCheck } from './queue-check.ts'

/** How far behind an invalid record the log of a killed process is searched, as in recovery. */
const SEARCH_BYTES = 64 << 20

interface LogCheckDeps {
  readonly log: StoppedLog
  readonly last: LastRun
  readonly ranges: DamagedRanges
  readonly queues: QueueCheck
  readonly checked: Pick<CheckedRanges, 'has' | 'holds'>
  /** Called regularly with the offset that was reached. It throws to cancel the check. */
  readonly reached: (offset: number) => void
}

/** Reads every record of a stopped log once, and tells damage from the end of the log. */
export class LogCheck {
  records = 0
  bodyOnlyRecords = 0
  private readonly deps: LogCheckDeps
  private readonly scan: LogScan
  private lastStoreMs = 0

  constructor(deps: LogCheckDeps) {
    this.deps = deps
    this.scan = new LogScan({
      files: deps.log,
      holds: deps.checked.holds,
      turns: null,
    })
  }

  /** Resolves to the end of the log. Rejects with a DiskError. */
  async run(from: number): Promise<number> {
    const { log, ranges, reached } = this.deps
    for (let at = from; ; ) {
      reached(at)
      let next = at < log.endOffset ? await this.scan.step(at, log.endOffset, this.visit) : at
      if (next === at) {
        next = await this.endOfDamage(at)
        if (next === at) return at
        const seam = this.deps.last.own?.files?.start ?? 0
        if (next >= seam && isSeam(log, at, seam)) next = seam
        else if (next <= (this.deps.last.own?.files?.emptiedBelow ?? 0)) ranges.addHole(at, next)
        else ranges.add(at, next)
      }
      at = next
    }
  }

  private readonly visit = (buffer: Buffer, view: RecordView): void => {
    this.records++
    if (!this.deps.checked.has(view.physicalOffset)) this.bodyOnlyRecords++
    this.lastStoreMs = view.storeTimestamp
    const holeEnd = holeEndOf(buffer, view)
    if (holeEnd > view.physicalOffset) this.deps.ranges.addHole(view.physicalOffset, holeEnd)
    this.deps.queues.visit(buffer, view)
  }

  /** Returns where the log continues behind a place without an intact record; `at` if the log ends there. */
  private async endOfDamage(at: number): Promise<number> {
    const { last, log, queues } = this.deps
    const { checkpoint, crashed, onlyKilled, own } = last
    if (own !== null && at < own.flushedThrough) return await this.search(at, own.flushedThrough)
    if (at < log.endOffset && log.sizeOf(at) < 0) return log.startOf(at) + log.fileSize
    // After a power failure, any part of the unsynced end may be missing.
    if (own !== null && !onlyKilled) return at
    const limit = own === null ? log.endOffset : Math.min(log.endOffset, at + SEARCH_BYTES)
    const next = await this.search(at, limit)
    if (next < limit) {
      // Apache's recovery leaves older records behind the end of a log that it has truncated.
      const storeMs = log.recordAt(next)?.view.storeTimestamp ?? this.lastStoreMs
      const isSynced = !crashed || storeMs <= checkpoint.physicMsgTimestamp
      if (own !== null || (isSynced && storeMs >= this.lastStoreMs)) return next
    }
    return own === null && !crashed ? queues.endOfEntriesFrom(at) : at
  }

  /** Returns the offset of the first intact record behind `from`, or `limit`. */
  private async search(from: number, limit: number): Promise<number> {
    const { log, reached } = this.deps
    const isWanted = (): Promise<boolean> => Promise.resolve(reached(from)).then(() => true)
    for (let at = from; at < Math.min(limit, log.endOffset); at = log.startOf(at) + log.fileSize) {
      const end = Math.min(limit, log.startOf(at) + Math.min(log.sizeOf(at), log.fileSize))
      if (end <= at) continue
      if (at > from && (await this.scan.step(at, end, () => {})) > at) return at
      const found = await this.scan.search(at, end, isWanted)
      if (found < end) return found
    }
    return limit
  }
}
