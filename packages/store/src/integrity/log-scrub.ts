import { holeEndOf } from '../commit-log/hole-record.ts'
import type { LogFiles } from '../commit-log/log-files.ts'
import type { LogScan } from '../read/log-scan.ts'
import type { RepairQueue } from '../repair/repair-queue.ts'
import type { StoreLogger } from '../store-logger.ts'
import type { Pace, ScrubbedLog } from './scrub.ts'
import type { UnitAudit } from './unit-audit.ts'

interface LogScrubDeps {
  files: LogFiles
  scan: LogScan
  audit: UnitAudit
  repairs: RepairQueue
  log: StoreLogger
  /** The end of the records that are on disk and dispatched. No Raft group truncates them. */
  end: () => number
}

/** Checks the records of the commit log, and hands damaged ranges to the repair. */
export class LogScrub implements ScrubbedLog {
  private readonly deps: LogScrubDeps
  /** The result of the last step, which is known to be a record boundary. */
  private reached = -1

  constructor(deps: LogScrubDeps) {
    this.deps = deps
  }

  range(): { from: number; to: number } {
    const { end, files } = this.deps
    const to = end()
    return { from: files.empty ? to : files.minOffset, to }
  }

  async step(from: number, to: number, pace: Pace): Promise<number> {
    const { audit, repairs, scan } = this.deps
    const intactEnd = await scan.step(from, to, (buffer, view) => {
      audit.visit(buffer, view)
      // Report a hole record that is not known as damage. An older copy of a log file that was put back can contain a hole
      // record in a range that had been repaired since the copy was made.
      const holeEnd = holeEndOf(buffer, view)
      if (holeEnd >= 0 && !repairs.overlaps(view.physicalOffset, holeEnd))
        repairs.report(view.physicalOffset, holeEnd)
    })
    const next = intactEnd > from ? intactEnd : await this.skipDamage(from, to, pace)
    await audit.compare(next >= to)
    this.reached = next
    return next
  }

  private async skipDamage(from: number, to: number, pace: Pace): Promise<number> {
    const { files, log, scan, repairs } = this.deps
    const known = repairs.missing.find((range) => range[0] <= from && from < range[1])
    if (known !== undefined) return known[1]
    // The log may have been truncated and rewritten since the position was saved.
    if (from !== this.reached && from > files.startOf(from)) return files.startOf(from)
    const end = await scan.search(from, to, pace)
    if (from < files.minOffset || !(await pace(0))) return from
    if (!repairs.knows(from, end)) {
      log.error(
        { event: 'log_damaged', from, to: end },
        'The commit log has a damaged range; its messages are unavailable until a replica provides a copy',
      )
    }
    repairs.report(from, end)
    return end
  }
}
