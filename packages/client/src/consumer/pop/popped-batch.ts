import type { PopPoint, Popped, SharedReceipt } from './pop-answer.ts'

/**
 * An inner batch that was popped. The broker knows it as one message with one receipt, so it is acknowledged when all its
 * entries are, and a change of the invisible time applies to all of them.
 */
export class PoppedBatch implements SharedReceipt {
  readonly queueOffset: number
  readonly batch = null
  point: PopPoint
  hiddenUntilMs: number
  private readonly unacknowledged = new Set<Popped>()
  /** The last change that is under way. Each change replaces the receipt, so they are sent one at a time. */
  private pending: { readonly invisibleMs: number; readonly done: Promise<void> } | null = null

  constructor({ hiddenUntilMs, point, queueOffset }: Popped) {
    this.queueOffset = queueOffset
    this.point = point
    this.hiddenUntilMs = hiddenUntilMs
  }

  add(entry: Popped): void {
    this.unacknowledged.add(entry)
  }

  async acknowledge(entry: Popped): Promise<boolean> {
    this.unacknowledged.delete(entry)
    if (this.unacknowledged.size > 0) return false
    await this.changesEnded()
    return true
  }

  change(invisibleMs: number, send: () => Promise<void>): Promise<void> {
    if (this.pending?.invisibleMs === invisibleMs) return this.pending.done
    const done = this.sendAfter(this.changesEnded(), send).finally(() => {
      if (this.pending?.done === done) this.pending = null
    })
    this.pending = { invisibleMs, done }
    return done
  }

  private async sendAfter(earlier: Promise<unknown>, send: () => Promise<void>): Promise<void> {
    await earlier
    await send()
    for (const entry of this.unacknowledged) entry.hiddenUntilMs = this.hiddenUntilMs
  }

  /** Never rejects: the failure of a change goes to those who asked for it. */
  private changesEnded(): Promise<unknown> {
    return Promise.allSettled(this.pending === null ? [] : [this.pending.done])
  }
}
