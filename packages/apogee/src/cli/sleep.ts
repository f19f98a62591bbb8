import { longTimeout } from './long-timeout.ts'

/** Waits for `ms`, or until the signal is aborted. Keeps the process alive meanwhile. Never rejects. */
export function sleep(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) {
      resolve()
      return
    }
    const done = (): void => {
      timer.cancel()
      signal.removeEventListener('abort', done)
      resolve()
    }
    const timer = longTimeout(done, ms)
    signal.addEventListener('abort', done)
  })
}
