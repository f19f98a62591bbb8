import { insert, LimitedLog, type Logger, type Steps } from '@apogee/base'
import type { Clock } from '@apogee/env'
import { responseCodeName, type SilentFailureSummary } from '@apogee/protocol'
import type { Answer, RefusedRequest } from '@apogee/remoting'
import { silentRefusalOf } from './silent-refusals.ts'

/** The most combinations of group, kind and topic that are kept. The least recent one is evicted. */
export const RECENT_FAILURES_MAX = 2000
/** Names and remarks can come from a client, so they are truncated to this length. */
const TEXT_MAX = 512
const LOG_EVERY_MS = 10_000
/** As long as `apogee group why` shows them. */
const REFUSAL_KEPT_MS = 10 * 60_000
const UNDECODABLE_KEPT_MS = 24 * 3_600_000

/** A failure that the application is not told about. */
interface SilentFailure {
  /** `undecodable`, or the kind of a refused request. `kind` and `reason` are metric labels, from fixed sets. */
  readonly kind: string
  readonly reason: string
  readonly group: string
  readonly topic: string
  readonly detail: string
}

interface RecentFailure extends SilentFailure {
  readonly count: number
  readonly lastMs: number
}

/** Logs and counts silent failures, and keeps the latest ones of each group for `apogee group why`. */
export class SilentFailures {
  /** By `kind reason`. */
  readonly counts: Map<string, number> = new Map()
  private readonly recent = new Map<string, RecentFailure>()
  private readonly logs = new Map<string, LimitedLog>()
  private readonly clock: Clock
  private readonly log: Logger

  constructor({ clock, log }: { clock: Clock; log: Logger }) {
    this.clock = clock
    this.log = log
  }

  undecodable(failure: Omit<SilentFailure, 'kind'>): void {
    this.remember({ ...failure, kind: 'undecodable' })
    const limited = this.count('undecodable', failure.reason)
    limited.warn(
      'message_undecodable',
      failure,
      'A consumer cannot decode a message, so its group skips it',
    )
  }

  refused(request: RefusedRequest, peer: string, answer: Answer): void {
    const refusal = silentRefusalOf(request, answer.code)
    if (refusal === null) return
    const { fields, groups, kind } = refusal
    const reason = responseCodeName(answer.code)
    const failure = { kind, reason, topic: clip(refusal.topic), detail: clip(answer.remark ?? '') }
    for (const group of groups) this.remember({ ...failure, group: clip(group) })
    const limited = this.count(kind, reason)
    if (kind === 'transaction') {
      const group = clip(fields.get('producerGroup') ?? '')
      const physicalOffset = Number(fields.get('commitLogOffset'))
      limited.warn(
        'transaction_decision_rejected',
        { group, physicalOffset, reason: failure.detail },
        'A commit or rollback was rejected and has no effect',
      )
      return
    }
    limited.warn(
      'request_refused',
      { ...failure, group: clip(groups.join()), requestCode: request.code, peer },
      'A request was refused, and its client does not report that to the application',
    )
  }

  ofGroup(group: string): SilentFailureSummary[] {
    const nowMs = this.clock.monotonicMs()
    const failures = [...this.recent.values()].filter((one) => one.group === group)
    return failures.map(({ lastMs, ...rest }) => ({ ...rest, ageMs: Math.round(nowMs - lastMs) }))
  }

  groupsDeleted(groups: readonly string[]): void {
    const deleted = new Set(groups)
    for (const [key, { group }] of this.recent) if (deleted.has(group)) this.recent.delete(key)
  }

  *removeExpired(): Steps {
    const nowMs = this.clock.monotonicMs()
    for (const [key, { kind, lastMs }] of this.recent) {
      const keptMs = kind === 'undecodable' ? UNDECODABLE_KEPT_MS : REFUSAL_KEPT_MS
      if (nowMs - lastMs > keptMs) this.recent.delete(key)
      yield
    }
  }

  private remember(failure: SilentFailure): void {
    const { recent } = this
    const key = `${failure.kind} ${failure.group} ${failure.topic}`
    const count = (recent.get(key)?.count ?? 0) + 1
    recent.delete(key)
    recent.set(key, { ...failure, count, lastMs: this.clock.monotonicMs() })
    if (recent.size > RECENT_FAILURES_MAX) recent.delete(recent.keys().next().value!)
  }

  /** Returns the log of the series. Each has its own rate limit, so that a frequent failure does not hide a rare one. */
  private count(kind: string, reason: string): LimitedLog {
    const series = `${kind} ${reason}`
    this.counts.set(series, (this.counts.get(series) ?? 0) + 1)
    const nowMs = (): number => this.clock.monotonicMs()
    return (
      this.logs.get(series) ??
      insert(this.logs, series, new LimitedLog(this.log, nowMs, LOG_EVERY_MS))
    )
  }
}

/** Copies a long text, because a slice would keep all of it in memory. */
function clip(text: string): string {
  return text.length <= TEXT_MAX ? text : Buffer.from(text.slice(0, TEXT_MAX)).toString()
}
