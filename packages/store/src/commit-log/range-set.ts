export interface Range {
  from: number
  to: number
}

/** A bounded set of log offsets. Beyond its bound it forgets its shortest range. */
export class RangeSet {
  /** Ascending, and apart from each other. */
  ranges: Range[] = []
  private readonly countMax: number
  /** The range of the last hit, because consecutive lookups mostly lie in one. */
  private recent: Range = { from: 0, to: 0 }

  constructor(countMax: number) {
    this.countMax = countMax
  }

  get last(): Range | undefined {
    return this.ranges[this.ranges.length - 1]
  }

  has(offset: number): boolean {
    if (offset >= this.recent.from && offset < this.recent.to) return true
    const range = this.ranges[this.indexReaching(offset + 1)]
    if (range === undefined || range.from > offset) return false
    this.recent = range
    return true
  }

  add(from: number, to: number): void {
    const { ranges } = this
    const index = this.indexReaching(from)
    const range = ranges[index]
    if (range === undefined || range.from > to) return this.insert(index, { from, to })
    range.from = Math.min(range.from, from)
    range.to = Math.max(range.to, to)
    while (index + 1 < ranges.length && ranges[index + 1]!.from <= range.to) {
      range.to = Math.max(range.to, ranges.splice(index + 1, 1)[0]!.to)
    }
  }

  /** Removes everything outside of [from, to). */
  clamp(from: number, to: number): void {
    this.ranges = this.ranges
      .map((range) => ({ from: Math.max(range.from, from), to: Math.min(range.to, to) }))
      .filter((range) => range.from < range.to)
    this.recent = { from: 0, to: 0 }
  }

  private insert(index: number, added: Range): void {
    const { ranges } = this
    const isFull = ranges.length >= this.countMax
    // The new range stays, because it is about to grow.
    const shortest = isFull
      ? ranges.reduce((a, b) => (a.to - a.from <= b.to - b.from ? a : b))
      : null
    ranges.splice(index, 0, added)
    if (shortest !== null) ranges.splice(ranges.indexOf(shortest), 1)
    this.recent = added
  }

  /** Returns the index of the first range that ends at or above `offset`. */
  private indexReaching(offset: number): number {
    let index = this.ranges.length
    while (index > 0 && this.ranges[index - 1]!.to >= offset) index--
    return index
  }
}
