import { Breach } from '@apogee/base/testing/breach'
import type { Mastership } from './masterships.ts'
import type { WallClocks } from './wall-clocks.ts'

interface Delivery {
  readonly body: string
  readonly brokerName: string
  readonly reconsumeTimes: number
}

/** A message that a consumer has received by POP, with the facts that the consumer was told. */
export interface Holding extends Delivery {
  readonly sinceMs: number
  /** The earliest time at which another consumer may get the message. */
  untilMs: number
  /** The answer to a change of the invisible time was lost, so the receipt may be an old one. */
  isDoubtful: boolean
  ack: { readonly mastership: Mastership; readonly ranMs: number } | null
}

/**
 * Checks what consumers receive by POP: nobody gets a message that another consumer has, and a message comes again after
 * its acknowledgement only when a crash has taken that back.
 */
export class PopTruth {
  private readonly clocks: WallClocks
  private readonly holdings = new Map<string, Holding>()

  constructor(clocks: WallClocks) {
    this.clocks = clocks
  }

  /**
   * Records a message that arrives. The request was sent at `askedMs`, so the message is invisible from a moment after that
   * on. `mayRepeat`: the broker may have stored the message twice. Returns null for an answer that a later delivery has
   * overtaken: a broker can be paused between the commit of a delivery and its answer, for longer than the invisible time.
   */
  receive(delivery: Delivery, times: Times, mayRepeat: boolean): Holding | null {
    const { body, reconsumeTimes } = delivery
    const { askedMs: sinceMs, invisibleMs } = times
    const untilMs = sinceMs + invisibleMs
    const before = this.holdings.get(body)
    if (before !== undefined && !mayRepeat) {
      if (reconsumeTimes < before.reconsumeTimes && this.clocks.nowMs > untilMs) return null
      this.check(before)
    }
    const holding = { ...delivery, sinceMs, untilMs, isDoubtful: false, ack: null }
    this.holdings.set(body, holding)
    return holding
  }

  /** The consumer keeps the message invisible. `askedMs`: when it has sent the request. */
  recordExtension(holding: Holding, { askedMs, invisibleMs }: Times): void {
    holding.untilMs = Math.max(holding.untilMs, askedMs + invisibleMs)
  }

  /**
   * Records an answered acknowledgement. `before`: who was the master when it was sent. The answer promises nothing when it
   * came after the invisible time, by an old receipt, or while the master changed.
   */
  recordAck(holding: Holding, before: Mastership | null): void {
    const isInTime = this.clocks.nowMs < holding.untilMs && this.clocks.wereRight(holding.sinceMs)
    if (!isInTime || holding.isDoubtful || this.holdings.get(holding.body) !== holding) return
    if (before === null || before.isOver) return
    holding.ack = { mastership: before, ranMs: before.ranMs }
  }

  private check({ ack, body, sinceMs, untilMs }: Holding): void {
    const { nowMs } = this.clocks
    const isEarly = nowMs < untilMs
    // A master that starts computes from its wall clock how long the messages are still invisible.
    if (isEarly && this.clocks.wereRight(sinceMs)) {
      throw new Breach(
        `${body} came again ${untilMs - nowMs} ms before its invisible time was over`,
      )
    }
    if (ack === null) return
    const { mastership, ranMs } = ack
    if (!mastership.isOver || ranMs <= mastership.safeMs) {
      throw new Breach(`${body} came again although it was acknowledged`)
    }
  }
}

export interface Times {
  readonly askedMs: number
  readonly invisibleMs: number
}
