import type { Clock } from './ports.ts'

/** Resolves after `ms` on this clock. It cannot be cancelled, so it is for short pauses only. */
export function sleep(clock: Clock, ms: number): Promise<void> {
  return new Promise((resolve) => clock.after(ms, resolve))
}

/** Resolves as `work` does, or to `otherwise` after `ms`. The work goes on after the timeout, and it must not reject. */
export function within<T>(clock: Clock, ms: number, work: Promise<T>, otherwise: T): Promise<T> {
  return new Promise((resolve) => {
    const timer = clock.after(ms, () => resolve(otherwise))
    void work.then((result) => {
      timer.cancel()
      resolve(result)
    })
  })
}

/** Starts an operation that reports to a callback, and settles with its error or result. */
export function asPromise<T = void>(
  start: (done: (error: Error | null, result: T) => void) => void,
): Promise<T> {
  return new Promise((resolve, reject) => {
    start((error, result) => (error === null ? resolve(result) : reject(error)))
  })
}
