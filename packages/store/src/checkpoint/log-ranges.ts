type Range = readonly [from: number, to: number]

/** Returns at most `countMax` ranges that cover all of `ranges`, by joining the closest ones. */
export function coarsened(ranges: readonly Range[], countMax: number): Range[] {
  const result = ranges.toSorted((a, b) => a[0] - b[0])
  while (result.length > countMax) {
    const at = closestPair(result)
    result.splice(at, 2, [result[at]![0], Math.max(result[at]![1], result[at + 1]![1])])
  }
  return result
}

/** Returns the index of the range that is closest to its successor. The ranges must be sorted. */
export function closestPair(ranges: readonly Range[]): number {
  const gaps = ranges.slice(1).map(([from], i) => from - ranges[i]![1])
  return gaps.indexOf(Math.min(...gaps))
}

/** Returns the parts of the ranges that lie below `end`. */
export function below(ranges: readonly Range[], end: number): Range[] {
  return ranges.filter(([from]) => from < end).map(([from, to]) => [from, Math.min(to, end)])
}
