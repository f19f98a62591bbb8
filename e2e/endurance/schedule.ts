// The clock of a run, and the loops that repeat until it ends.
import { setMaxListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'

export class Schedule {
  readonly durationMs: number
  private readonly startMs = performance.now()
  private readonly aborter = new AbortController()

  constructor(durationMs: number) {
    this.durationMs = durationMs
    setMaxListeners(0, this.aborter.signal)
  }

  get elapsedMs(): number {
    return performance.now() - this.startMs
  }

  /** Rejects after `abort`. */
  async pause(ms: number): Promise<void> {
    await sleep(Math.max(0, ms), undefined, { signal: this.aborter.signal })
  }

  /** Runs `step` once per interval until the duration has passed, and at least `roundsMin` times even on a slow machine. */
  async repeat(
    intervalMs: number,
    step: (round: number) => Promise<unknown>,
    roundsMin = 1,
  ): Promise<void> {
    for (let round = 0; ; round++) {
      const nextMs = this.elapsedMs + intervalMs
      await step(round)
      if (round + 1 >= roundsMin && Math.max(nextMs, this.elapsedMs) > this.durationMs) return
      await this.pause(nextMs - this.elapsedMs)
    }
  }

  abort(): void {
    this.aborter.abort()
  }

  print(line: string): void {
    console.log(`${(this.elapsedMs / 1000).toFixed(0).padStart(5)}s  ${line}`)
  }
}
