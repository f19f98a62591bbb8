import { assert } from '@apogee/base'

/** Progress that a master reported, and the end of the master's log at that moment. */
export interface Progress {
  readonly logEnd: number
  readonly apply: () => void
}

/**
 * Holds back the progress of delayed messages, or of transactions, until the slave's log has caught up with it.
 *
 * This progress says which messages the master has copied to their topics. A slave that took it over too early, and then
 * became the master, would take a message for delivered although the copy is not in its log.
 *
 * While the log is behind, both the oldest and the newest progress wait. If each new progress replaced the one that waits,
 * a log that is always a little behind would never catch up with any.
 */
export class HeldProgress {
  private readonly logEnd: () => number
  private first: Progress | null = null
  private last: Progress | null = null

  constructor(logEnd: () => number) {
    this.logEnd = logEnd
  }

  get isWaiting(): boolean {
    return this.first !== null
  }

  offer(progress: Progress): void {
    // The master's log ends earlier than before, so it has lost its end, and older progress may refer to lost messages.
    if (this.first === null || progress.logEnd < this.first.logEnd) {
      this.first = progress
      this.last = null
    } else this.last = progress
    this.applyCaughtUp()
  }

  /** Takes over the progress that the log has caught up with. */
  applyCaughtUp(): void {
    while (this.first !== null && this.first.logEnd <= this.logEnd()) {
      const { apply } = this.first
      this.first = this.last
      this.last = null
      apply()
    }
    assert(this.first !== null || this.last === null, 'held progress must stay in order')
  }
}
