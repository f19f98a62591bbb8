import { assert } from '@apogee/base'
import { closestPair } from '../checkpoint/log-ranges.ts'
import type { LogFiles } from '../commit-log/log-files.ts'
import type { Damage, DamageReport } from '../damage-report.ts'
import type { FailedRead } from '../read/damage-sink.ts'

/** Beyond this number, the closest ranges are joined, including the intact records between them. */
const RANGES_MAX = 1000

export type RangeKind = 'record' | 'log_file'
export type LogDamage = Required<Damage>

/**
 *                              a replica may have a copy    all have answered without one
 *   rejected by a reader            suspected ───────────────────► skipped
 *                                       ▼                             ▼
 *   confirmed by a scan             fetching ────────────────────►  lost
 *
 * A range in any state is requested until it is repaired or leaves the log. Only confirmed ranges survive a restart and
 * delay comparisons of logs, because a reader may have been given a wrong offset.
 */
type RangeState = 'suspected' | 'skipped' | 'fetching' | 'lost'

export interface DamagedRange {
  readonly from: number
  readonly to: number
  readonly kind: RangeKind
  readonly state: RangeState
  /** Set while the range is exactly the record that a reader has reported. */
  readonly read?: FailedRead | undefined
}

export function isConfirmed({ state }: DamagedRange): boolean {
  return state === 'fetching' || state === 'lost'
}

/** The ranges of the log that lack intact records. The damage report and the metrics derive from it. */
export class RangeTable {
  private ranges: readonly DamagedRange[] = []
  /** The entries of the damage report, by the end of their range. */
  private reported = new Map<number, { damage: LogDamage; isLost: boolean }>()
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

  /** Adds a reader's record. Returns false if the damage was known. */
  suspect(record: DamagedRange): boolean {
    assert(record.state === 'suspected', 'only a scan confirms damage', record.from)
    const isNew = this.overlapping(record.from, record.to).length === 0
    if (isNew) this.replace([], record)
    return isNew
  }

  /** Returns false if it was confirmed before. Touching ranges merge, because a record may lie across their border. */
  confirm(from: number, to: number, kind: RangeKind): boolean {
    const near = this.ranges.filter((one) => isConfirmed(one) && one.from <= to && from <= one.to)
    if (from >= to || near.some((one) => one.from <= from && to <= one.to)) return false
    const added = near.reduce(joined, { from, to, kind, state: 'fetching' })
    const covered = this.overlapping(added.from, added.to)
    const same = covered.find((one) => one.from === added.from && one.to === added.to)
    const state = same?.state === 'skipped' ? 'lost' : 'fetching'
    this.replace(covered, { ...added, state, read: same?.read })
    return true
  }

  /** Removes a part that is intact or no longer in the log. A full table does not split a range. */
  remove(from: number, to: number): void {
    const left = this.ranges.flatMap((one) => {
      if (one.to <= from || to <= one.from) return [one]
      const sides = [
        { ...one, read: undefined, to: from },
        { ...one, read: undefined, from: to },
      ]
      return sides.filter((side) => isConfirmed(one) && side.from < side.to)
    })
    if (left.length <= RANGES_MAX) this.set(left)
  }

  /** No replica has a copy of the ranges that lie within [from, to). */
  markLost(from: number, to: number): void {
    const lost = (one: DamagedRange): DamagedRange => ({
      ...one,
      state: isConfirmed(one) ? 'lost' : 'skipped',
    })
    this.set(this.ranges.map((one) => (from <= one.from && one.to <= to ? lost(one) : one)))
  }

  damageOf({ from, kind, to }: DamagedRange): LogDamage {
    return { kind, file: this.files.pathOf(this.files.startOf(from)), from, to }
  }

  /** Updates the damage report. Returns the ranges that it did not list as lost before. */
  publish(): { damage: LogDamage; read: FailedRead | undefined }[] {
    const { files, report, reported } = this
    const starts = new Map(this.ranges.map(({ from, to }) => [to, from]))
    // A range that has only grown or shrunk is not a new finding.
    let resized = 0
    for (const [to, { damage }] of reported) {
      if (starts.get(to) === Math.max(damage.from, files.minOffset)) continue
      reported.delete(to)
      // Damage below the start of the log stays in the report until retention forgets it.
      if (to <= files.minOffset) continue
      if (this.overlapping(damage.from, to).length === 0) report.repaired(damage)
      else {
        report.forget(({ from, kind }) => kind === damage.kind && from === damage.from)
        resized++
      }
    }
    const losses = this.ranges.flatMap((range) => {
      const before = reported.get(range.to)
      const damage = before?.damage ?? this.damageOf(range)
      const isLost = range.state === 'lost' || range.state === 'skipped'
      reported.set(range.to, { damage, isLost })
      if (before === undefined) report.found(damage, resized-- <= 0)
      if (!isLost || before?.isLost) return []
      report.lost(damage)
      return [{ damage, read: range.read }]
    })
    assert(reported.size === this.ranges.length, 'the report must have one entry for each range')
    return losses
  }

  private replace(removed: readonly DamagedRange[], added: DamagedRange): void {
    const ranges = [...this.ranges.filter((one) => !removed.includes(one)), added]
    ranges.sort((a, b) => a.from - b.from)
    if (ranges.length > RANGES_MAX) {
      const at = closestPair(ranges.map((one) => [one.from, one.to]))
      ranges.splice(at, 2, joined(ranges[at]!, ranges[at + 1]!))
    }
    this.set(ranges)
  }

  private set(ranges: readonly DamagedRange[]): void {
    assert(ranges.length <= RANGES_MAX, 'too many damaged ranges', ranges.length)
    let end = Number.NEGATIVE_INFINITY
    for (const one of ranges) {
      assert(
        end <= one.from && one.from < one.to,
        'damaged ranges must be sorted and disjoint',
        one.from,
      )
      assert(isConfirmed(one) || one.read !== undefined, 'a suspicion without a reader', one.from)
      end = one.to
    }
    this.ranges = ranges
  }
}

function joined(a: DamagedRange, b: DamagedRange): DamagedRange {
  const kind = a.kind === b.kind ? a.kind : 'log_file'
  return { from: Math.min(a.from, b.from), to: Math.max(a.to, b.to), kind, state: 'fetching' }
}
