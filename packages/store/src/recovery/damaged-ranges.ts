import { closestPair } from '../checkpoint/log-ranges.ts'
import type { LogFiles } from '../commit-log/log-files.ts'
import type { Damage, DamageReport } from '../damage-report.ts'

/** Beyond this number, the closest ranges are joined, including the intact records between them. */
const RANGES_MAX = 512

export type RangeKind = 'record' | 'log_file'

export interface DamagedRange {
  readonly from: number
  readonly to: number
  readonly kind: RangeKind
  /** Whether every replica has answered that it has no copy. */
  readonly isLost: boolean
}

export type LogDamage = Required<Damage>

/** The sorted, disjoint ranges of the log that lack intact records, and their entries in the damage report. */
export class DamagedRanges {
  private ranges: readonly DamagedRange[] = []
  private reported: { damage: LogDamage; isLost: boolean }[] = []
  private readonly files: LogFiles
  private readonly report: DamageReport

  constructor(files: LogFiles, report: DamageReport) {
    this.files = files
    this.report = report
  }

  get all(): readonly DamagedRange[] {
    return this.ranges
  }

  overlapping(from: number, to: number): DamagedRange[] {
    return this.ranges.filter((one) => one.from < to && from < one.to)
  }

  /** Ranges that touch become one, because a record may lie across their border. Returns false if the range was known. */
  add(from: number, to: number, kind: RangeKind): boolean {
    const near = this.ranges.filter((one) => one.from <= to && from <= one.to)
    if (from >= to || near.some((one) => one.from <= from && to <= one.to)) return false
    const added = near.reduce(joined, { from, to, kind, isLost: false })
    const others = this.ranges.filter((one) => !near.includes(one))
    const ranges = [...others, added].sort((a, b) => a.from - b.from)
    if (ranges.length > RANGES_MAX) {
      const at = closestPair(ranges.map((one) => [one.from, one.to]))
      ranges.splice(at, 2, joined(ranges[at]!, ranges[at + 1]!))
    }
    this.ranges = ranges
    return true
  }

  /** Removes a part that is intact or no longer in the log. A full list does not split a range. */
  remove(from: number, to: number): void {
    const left = this.ranges.flatMap((one) => {
      if (one.to <= from || to <= one.from) return [one]
      const sides = [
        { ...one, to: from },
        { ...one, from: to },
      ]
      return sides.filter((side) => side.from < side.to)
    })
    if (left.length <= RANGES_MAX) this.ranges = left
  }

  /** Marks the ranges that lie within [from, to). */
  markLost(from: number, to: number): void {
    this.ranges = this.ranges.map((one) =>
      from <= one.from && one.to <= to ? { ...one, isLost: true } : one,
    )
  }

  /** Updates the damage report. Returns the ranges that it did not list as lost before. */
  publish(): LogDamage[] {
    const { files, report } = this
    const before = new Map(this.reported.map((one) => [one.damage.to, one]))
    const reported = this.ranges.map(({ from, isLost, kind, to }) => {
      const known = before.get(to)
      if (known === undefined || Math.max(known.damage.from, files.minOffset) !== from) {
        return {
          damage: { kind, file: files.pathOf(files.startOf(from)), from, to },
          isLost: false,
        }
      }
      before.delete(to)
      return { damage: known.damage, isLost: known.isLost && isLost }
    })
    for (const { damage } of before.values()) this.close(damage)
    const lost: LogDamage[] = []
    for (const [i, one] of reported.entries()) {
      report.found(one.damage)
      if (one.isLost || !this.ranges[i]!.isLost) continue
      one.isLost = true
      report.lost(one.damage)
      lost.push(one.damage)
    }
    this.reported = reported
    return lost
  }

  /** Damage below the start of the log stays in the report until retention forgets it. */
  private close(damage: LogDamage): void {
    const { from, kind, to } = damage
    if (to <= this.files.minOffset) return
    if (this.overlapping(from, to).length === 0) this.report.repaired(damage)
    else this.report.forget((open) => open.kind === kind && open.from === from)
  }
}

function joined(a: DamagedRange, b: DamagedRange): DamagedRange {
  const kind = a.kind === b.kind ? a.kind : 'log_file'
  return { from: Math.min(a.from, b.from), to: Math.max(a.to, b.to), kind, isLost: false }
}
