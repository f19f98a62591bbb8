import type { Timer } from '@apogee/env'

/** With a longer delay, setTimeout fires after 1 ms. */
const TIMEOUT_MAX_MS = 2 ** 31 - 1

/** A setTimeout for durations that the user chooses. Unlike the timers of a Clock, it keeps the process alive. */
export function longTimeout(task: () => void, delayMs: number): Timer {
  let handle: NodeJS.Timeout
  const wait = (leftMs: number): void => {
    handle =
      leftMs > TIMEOUT_MAX_MS
        ? setTimeout(wait, TIMEOUT_MAX_MS, leftMs - TIMEOUT_MAX_MS)
        : setTimeout(task, leftMs)
  }
  wait(delayMs)
  return { cancel: () => clearTimeout(handle) }
}
