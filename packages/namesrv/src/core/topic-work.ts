import { RingQueue, type Steps } from '@apogee/base'

/** Steps that a change may run before it returns. */
const STEPS_AT_ONCE = 1000
/** Changes that may wait. None can be dropped, so one more makes `add` finish the oldest without interruption. */
export const JOBS_MAX = 10_000

/**
 * Applies changes of the topic table in their order. A small change is complete when `add` returns, unless a large one is
 * ahead of it. The driver runs the rest in slices, during which routes show some topics before the change and some after.
 */
export class TopicWork {
  private readonly jobs = new RingQueue<Steps>()
  private current: Steps | null = null

  get isIdle(): boolean {
    return this.current === null
  }

  add(job: Steps): void {
    if (this.current !== null) {
      this.jobs.push(job)
      while (this.jobs.size > JOBS_MAX) this.step()
      return
    }
    this.current = job
    for (let steps = 0; steps < STEPS_AT_ONCE && !this.isIdle; steps++) this.step()
  }

  /** Calls `change` after all earlier jobs. */
  after(change: () => void): void {
    this.add(stepOf(change))
  }

  *finish(): Steps {
    while (!this.isIdle) {
      this.step()
      yield
    }
  }

  private step(): void {
    if (this.current!.next().done === true) this.current = this.jobs.shift() ?? null
  }
}

function* stepOf(change: () => void): Steps {
  change()
  yield
}
