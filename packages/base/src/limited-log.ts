import type { Logger } from './logger.ts'

/**
 * Limits warnings to one per second and event, so that a flood of bad peers cannot fill the log. Each warning tells how
 * many were suppressed before it.
 */
export class LimitedLog {
  private readonly log: Pick<Logger, 'warn'>
  private readonly nowMs: () => number
  private readonly everyMs: number
  private readonly events = new Map<string, { loggedAtMs: number; suppressed: number }>()

  /** `nowMs` must be monotonic. */
  constructor(log: Pick<Logger, 'warn'>, nowMs: () => number, everyMs = 1_000) {
    this.log = log
    this.nowMs = nowMs
    this.everyMs = everyMs
  }

  /** Logs a warning. `event` must come from a fixed set and never from a peer, because each event stays in memory. */
  warn(event: string, fields: object, sentence: string): void {
    const nowMs = this.nowMs()
    const last = this.events.get(event)
    if (last !== undefined && nowMs - last.loggedAtMs < this.everyMs) {
      last.suppressed++
      return
    }
    this.events.set(event, { loggedAtMs: nowMs, suppressed: 0 })
    const suppressed = last?.suppressed ?? 0
    this.log.warn(
      suppressed === 0 ? { event, ...fields } : { event, ...fields, suppressed },
      sentence,
    )
  }
}
