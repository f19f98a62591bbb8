// Counts the successes and failures of each activity in one deployment, and retries failures.
import type { Schedule } from './schedule.ts'

/** The time after which a failing operation ends the run, and an undelivered message counts as missing. */
export const PATIENCE_MS = 300_000
const RETRY_MS = 2000
const PRINTED_FAILURES_MAX = 3
const ERROR_LENGTH_MAX = 400

interface Tally {
  done: number
  failed: number
  lastError: string
}

export class Activities {
  private readonly label: string
  private readonly schedule: Schedule
  private readonly tallies = new Map<string, Tally>()

  constructor(label: string, schedule: Schedule) {
    this.label = label
    this.schedule = schedule
  }

  /** Records successes. Even with a `count` of 0, the run then requires at least one. */
  count(name: string, count = 1): void {
    this.tally(name).done += count
  }

  /** Returns whether the action has succeeded. */
  async attempt(name: string, action: () => Promise<unknown>): Promise<boolean> {
    const tally = this.tally(name)
    try {
      await action()
      tally.done++
      return true
    } catch (error) {
      tally.lastError = String(error).replaceAll(/\s+/g, ' ').slice(0, ERROR_LENGTH_MAX)
      if (++tally.failed <= PRINTED_FAILURES_MAX)
        this.schedule.print(`${this.label}: ${name} failed: ${tally.lastError}`)
      return false
    }
  }

  async retry(name: string, action: () => Promise<unknown>): Promise<void> {
    const deadlineMs = this.schedule.elapsedMs + PATIENCE_MS
    while (!(await this.attempt(name, action))) {
      if (this.schedule.elapsedMs > deadlineMs)
        throw new Error(`${this.label}: ${name} keeps failing: ${this.tally(name).lastError}`)
      await this.schedule.pause(RETRY_MS)
    }
  }

  problems(): string[] {
    return [...this.tallies]
      .filter(([, { done }]) => done === 0)
      .map(([name]) => `${name}: never happened`)
  }

  report(): string[] {
    return [...this.tallies.keys()].toSorted().map((name) => {
      const { done, failed, lastError } = this.tally(name)
      const failures = failed === 0 ? '' : `  (${failed} failed; last: ${lastError})`
      return `${String(done).padStart(8)}  ${name}${failures}`
    })
  }

  private tally(name: string): Tally {
    const tally = this.tallies.get(name) ?? { done: 0, failed: 0, lastError: '' }
    this.tallies.set(name, tally)
    return tally
  }
}
