// Polls a condition with a timeout.
import { setTimeout as sleep } from 'node:timers/promises'

export interface UntilOptions {
  /** The pause between two checks. The default is 100 ms. */
  readonly pollMs?: number
  /** Rejects as soon as the condition throws. By default it is retried, and the timeout error quotes its last error. */
  readonly failFast?: boolean
  /** Describes the current state for the timeout error. */
  readonly state?: () => string
}

/**
 * Waits until the condition is true, and returns the time in ms before the successful check began. `what` describes the
 * condition for the timeout error.
 */
export async function until(
  what: string,
  timeoutMs: number,
  condition: () => Promise<boolean> | boolean,
  { pollMs = 100, failFast = false, state }: UntilOptions = {},
): Promise<number> {
  const startedMs = performance.now()
  for (;;) {
    const passedMs = performance.now() - startedMs
    let problem = ''
    try {
      if (await condition()) return passedMs
    } catch (error) {
      if (failFast) throw error
      problem = ` (${(error as Error).message})`
    }
    if (passedMs > timeoutMs) {
      const details = state === undefined ? '' : `; ${state()}`
      throw new Error(`${what}: not in ${timeoutMs} ms${problem}${details}`)
    }
    await sleep(pollMs)
  }
}
