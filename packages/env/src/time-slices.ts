import type { Steps } from '@apogee/base'
import type { Clock } from './ports.ts'

/** A request needs several turns of the event loop, and may wait for one slice in each. */
const SLICE_MS = 2
/** A slice also ends after so many steps, because a simulated clock stands still while code runs. */
const SLICE_STEPS = 1000

/** Cuts a long computation into slices, between which the event loop serves requests. */
export class TimeSlices {
  private readonly clock: Clock
  private startMs: number
  private steps = 0

  constructor(clock: Clock) {
    this.clock = clock
    this.startMs = clock.monotonicMs()
  }

  /** Counts steps, and returns whether the caller must await `next` before another one. */
  isOver(steps = 1): boolean {
    this.steps += steps
    return this.steps >= SLICE_STEPS || this.clock.monotonicMs() - this.startMs >= SLICE_MS
  }

  /** Resolves in a later turn of the event loop. */
  async next(): Promise<void> {
    await new Promise<void>((resolve) => this.clock.soon(resolve))
    this.begin()
  }

  /** Runs one slice of `steps`. Returns null if they are not finished. */
  run<T>(steps: Steps<T>): IteratorReturnResult<T> | null {
    this.begin()
    for (;;) {
      const step = steps.next()
      if (step.done === true) return step
      if (this.isOver()) return null
    }
  }

  private begin(): void {
    this.startMs = this.clock.monotonicMs()
    this.steps = 0
  }
}

/**
 * Runs `steps`, one slice in each turn of the event loop. The first slice runs at once, so short work calls `done` before
 * this function returns. An exception of a step goes to `failed`, which throws it by default.
 */
export function runInSlices<T>(
  clock: Clock,
  steps: Steps<T>,
  done: (value: T) => void,
  failed: (error: unknown) => void = rethrow,
): void {
  const slices = new TimeSlices(clock)
  const slice = (): void => {
    let result: IteratorReturnResult<T> | null
    try {
      result = slices.run(steps)
    } catch (error) {
      failed(error)
      return
    }
    if (result === null) clock.soon(slice)
    else done(result.value)
  }
  slice()
}

/** `runInSlices` for asynchronous callers. */
export function inSlices<T>(clock: Clock, steps: Steps<T>): Promise<T> {
  return new Promise((resolve, reject) => runInSlices(clock, steps, resolve, reject))
}

function rethrow(error: unknown): never {
  throw error
}
