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

/** Items that are sorted or merged in one step. */
const SORT_RUN = 16

/** Returns the items in the order of `toSorted`, by a merge sort. */
export function* sortSteps<T>(items: readonly T[], compare: (a: T, b: T) => number): Steps<T[]> {
  let runs: T[][] = []
  for (let at = 0; at < items.length; at += SORT_RUN) {
    runs.push(items.slice(at, at + SORT_RUN).sort(compare))
    yield
  }
  while (runs.length > 1) {
    const longer: T[][] = []
    for (let at = 0; at < runs.length; at += 2) {
      longer.push(yield* mergeSteps(runs[at]!, runs[at + 1] ?? [], compare))
    }
    runs = longer
  }
  return runs[0] ?? []
}

function* mergeSteps<T>(left: T[], right: T[], compare: (a: T, b: T) => number): Steps<T[]> {
  const merged: T[] = []
  let l = 0
  let r = 0
  while (l < left.length || r < right.length) {
    const isLeft = r === right.length || (l < left.length && compare(left[l]!, right[r]!) <= 0)
    if (merged.push(isLeft ? left[l++]! : right[r++]!) % SORT_RUN === 0) yield
  }
  return merged
}

/** Calls `visit` for each item, one in each step. */
export function* forEachSteps<T>(items: Iterable<T>, visit: (item: T) => void): Steps {
  for (const item of items) {
    visit(item)
    yield
  }
}

/** Converts each item, one in each step. */
export function* mapSteps<T, U>(items: Iterable<T>, convert: (item: T) => U): Steps<U[]> {
  const converted: U[] = []
  yield* forEachSteps(items, (item) => converted.push(convert(item)))
  return converted
}

/** Counts work that cannot be interrupted as `steps` steps, so that a slice holds less of it. */
export function* weigh(steps: number): Steps {
  for (let step = 0; step < steps; step++) yield
}

/** Yields the items in lists of at most `size`. No item is read before the previous list has been used. */
export function* batches<T>(items: Iterable<T>, size: number): Generator<T[]> {
  let batch: T[] = []
  for (const item of items) {
    if (batch.push(item) < size) continue
    yield batch
    batch = []
  }
  if (batch.length > 0) yield batch
}

/** Passes the items to `take` in lists of at most `size`. Each full list counts as `steps` steps. */
export function* inBatches<T>(
  items: Iterable<T>,
  size: number,
  take: (batch: T[]) => void,
  steps = 1,
): Steps {
  for (const batch of batches(items, size)) {
    take(batch)
    if (batch.length === size) yield* weigh(steps)
  }
}
