/** A message of the timer topic, or a recall, as it was first stored. Renewals of its record do not change this. */
export interface TimerOrigin {
  /** Topic and unique key of the message. */
  readonly key: string
  /** The first TIMER_OUT_MS, which the recall handle names; ANY_TIME when it is not known. */
  readonly outMs: number
  /** Position of the first record in the log; −1 when it is not known. */
  readonly position: number
}

export const ANY_TIME = -1

/**
 * The recalls that wait. A unique key alone does not identify a message, because Java's client keeps the key when a message
 * is sent again. So a recall covers only messages that wait for its time, and that were stored before it.
 */
export class Recalls {
  private readonly byKey = new Map<string, TimerOrigin[]>()

  get isEmpty(): boolean {
    return this.byKey.size === 0
  }

  /** Calls `each` once for each message that is recalled by its handle, however often that was done. */
  forEachRecalled(each: (key: string, outMs: number) => void): void {
    for (const [key, recalls] of this.byKey) {
      for (const [index, { outMs }] of recalls.entries()) {
        const isRepeated = index > 0 && recalls.findIndex((one) => one.outMs === outMs) < index
        if (outMs !== ANY_TIME && !isRepeated) each(key, outMs)
      }
    }
  }

  add(recall: TimerOrigin): void {
    this.byKey.set(recall.key, [...this.others(recall), recall])
  }

  delete(recall: TimerOrigin): void {
    const others = this.others(recall)
    if (others.length === 0) this.byKey.delete(recall.key)
    else this.byKey.set(recall.key, others)
  }

  covers(message: TimerOrigin): boolean {
    return (this.byKey.get(message.key) ?? []).some(({ outMs, position }) => {
      const isSameTime = outMs === message.outMs || outMs === ANY_TIME || message.outMs === ANY_TIME
      return isSameTime && message.position < position
    })
  }

  private others({ key, position }: TimerOrigin): TimerOrigin[] {
    return (this.byKey.get(key) ?? []).filter((other) => other.position !== position)
  }
}
