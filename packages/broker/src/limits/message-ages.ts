import type { Clock } from '@apogee/env'
import type { MessageStore } from '@apogee/store'
import { ClockJumpDetector } from '../redelivery/clock-jump-detector.ts'

const STEPS_MAX = 64
/** A message whose store time cannot be read gets the age of a later one, at most this far away. */
const PROBES_MAX = 8

/** The wall clock was set while the log grew from `sureEnd` to `end`. This was detected at `wallMs`. */
type Step = Readonly<{ byMs: number; wallMs: number; sureEnd: number; end: number }>

/** Computes the ages of messages, corrected for the steps of the wall clock that this process has observed. */
export class MessageAges {
  private readonly store: MessageStore
  private readonly clock: Clock
  private readonly jumps: ClockJumpDetector
  private readonly steps: Step[] = []
  private logEnd: number

  constructor(store: MessageStore, clock: Clock) {
    this.store = store
    this.clock = clock
    this.jumps = new ClockJumpDetector(clock)
    this.logEnd = store.commitLog.appended
  }

  detectStep(): void {
    const byMs = this.jumps.detectJump()
    const end = this.store.commitLog.appended
    if (byMs !== 0)
      this.steps.push({ byMs, wallMs: this.clock.wallMs(), sureEnd: this.logEnd, end })
    if (this.steps.length > STEPS_MAX) this.steps.shift()
    this.logEnd = end
  }

  /** Returns a lower bound of a message's age in milliseconds, also if the message is deleted or unreadable. */
  async ageAt(topic: string, queueId: number, queueOffset: number): Promise<number> {
    const { store } = this
    try {
      const from = Math.max(queueOffset, store.minOffset(topic, queueId))
      for (let offset = from; offset < from + PROBES_MAX; offset++) {
        const storeMs = await store.storeTime(topic, queueId, offset)
        if (storeMs < 0) continue
        this.detectStep()
        const position = this.steps.length === 0 ? 0 : store.positionOf(topic, queueId, offset)
        return this.ageOf(storeMs, position)
      }
    } catch {
      // The queue cannot be read, so nothing in it counts as expired. The consumer's own read reports the failure.
    }
    return 0
  }

  /** A record that may have been stored on either side of a step gets the younger age. */
  private ageOf(storeMs: number, position: number): number {
    let correctedMs = storeMs
    for (const { byMs, end, sureEnd, wallMs } of this.steps) {
      const seemsEarlier = byMs > 0 ? correctedMs + byMs <= wallMs + 1 : correctedMs > wallMs
      if (position < sureEnd || (position < end && seemsEarlier)) correctedMs += byMs
    }
    return this.clock.wallMs() - correctedMs
  }
}
