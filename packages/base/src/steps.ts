/**
 * A long computation that yields wherever it may be interrupted, usually after each entry of a table. `inSlices` of
 * `@apogee/env` runs it between turns of the event loop, so any state that it reads can change at each `yield`.
 */
export type Steps<T = void> = Generator<void, T, void>

/** Runs all steps without interruption. For small inputs, and for processes that serve no requests meanwhile. */
export function runSteps<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
  }
}

/** Converts each item when it is read, so that a table need not be copied before it is encoded in steps. */
export function* lazyMap<T, U>(items: Iterable<T>, convert: (item: T) => U): Generator<U> {
  for (const item of items) yield convert(item)
}
