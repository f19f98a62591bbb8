/**
 * Returns the median: the middle value, or the mean of the two middle ones when their number is even. NaN for no values.
 */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b)
  const middle = Math.floor(sorted.length / 2)
  const upper = sorted[middle] ?? Number.NaN
  if (sorted.length % 2 === 1) return upper
  return ((sorted[middle - 1] ?? Number.NaN) + upper) / 2
}

/** Returns the largest value divided by the smallest: how much a measurement varied between rounds. */
export function spread(values: readonly number[]): number {
  return Math.max(...values) / Math.min(...values)
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
