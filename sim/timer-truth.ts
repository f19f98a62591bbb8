import { Breach } from '@apogee/base/testing/breach'
import type { Masterships } from './masterships.ts'
import type { WallClocks } from './wall-clocks.ts'

/** When a message shall be delivered: after a delay, or when the clock of its broker shows a time. */
export type Due = { readonly delayMs: number } | { readonly deliverAt: number }

interface Timed {
  readonly due: Due
  readonly sentMs: number
  isRecalled: boolean
}

/** A delivery or a recall, until the next look. */
interface Claim {
  readonly body: string
  readonly timed: Timed
  /** Whether the message could be due at that moment, if its broker had been the master since it was sent. */
  readonly isDue: boolean
  /** The group that got the message; null: the message was recalled. */
  readonly group: string | null
}

/**
 * Checks that messages with a time of delivery do not arrive before it, and never after a successful recall. A change of
 * the master is only noticed at the next look, so that this judges then.
 */
export class TimerTruth {
  private readonly clocks: WallClocks
  private readonly masterships: Masterships
  private readonly timed = new Map<string, Timed>()
  private claims: Claim[] = []

  constructor(clocks: WallClocks, masterships: Masterships) {
    this.clocks = clocks
    this.masterships = masterships
  }

  recordSend(body: string, due: Due): void {
    this.timed.set(body, { due, sentMs: this.clocks.nowMs, isRecalled: false })
  }

  recordRecall(body: string): void {
    this.claim(null, body)
  }

  recordDelivery(group: string, body: string): void {
    if (this.timed.has(body)) this.claim(group, body)
  }

  /** To be called after `masterships` has looked. */
  observe(): void {
    const { claims } = this
    this.claims = []
    for (const { body, group, isDue, timed } of claims) {
      const mayBeDue = isDue || this.hasChangedMaster(timed)
      // A recall that is answered after its message was due may have come too late.
      if (group === null) timed.isRecalled = !mayBeDue
      else if (timed.isRecalled) throw new Breach(`${group} got ${body}, which was recalled`)
      else if (!mayBeDue) {
        throw new Breach(`${group} got ${body} before its time: ${JSON.stringify(timed)}`)
      }
    }
  }

  private claim(group: string | null, body: string): void {
    const timed = this.timed.get(body)!
    this.claims.push({ group, body, timed, isDue: this.isDue(timed) })
  }

  private isDue({ due, sentMs }: Timed): boolean {
    const { clocks } = this
    if ('deliverAt' in due) return clocks.haveShown(due.deliverAt, sentMs)
    // Brokers count from the whole ms in which the message arrives.
    return clocks.nowMs >= Math.floor(sentMs) + due.delayMs
  }

  /** A delay is time that really passes. Only a broker that becomes the master cannot know that a clock was set. */
  private hasChangedMaster({ due, sentMs }: Timed): boolean {
    const { clocks, masterships } = this
    return 'delayMs' in due && !clocks.wereRight(sentMs) && masterships.changedMs >= sentMs
  }
}
