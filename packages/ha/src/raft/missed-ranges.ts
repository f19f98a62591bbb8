/** When there are more ranges than this, the oldest are dropped. */
const RANGES_MAX = 64

/**
 * The ranges of the log that one member had and another member lacked when the two connected. Such a range may contain the
 * deletion of a topic, and the lagging member may have continued to serve reads from that topic.
 */
export class MissedRanges {
  private ranges: readonly (readonly [from: number, to: number])[] = []

  /** Records the range between the ends of two logs. An empty log is ignored, because its member has served no reads. */
  compared(end: number, otherEnd: number): void {
    const [from, to] = [Math.min(end, otherEnd), Math.max(end, otherEnd)]
    if (from === 0 || from === to) return
    // Drop the ranges that the new one contains, so that a link that reconnects repeatedly does not evict older ranges.
    const others = this.ranges.filter((one) => one[0] < from || one[1] > to)
    this.ranges = [...others, [from, to] as const].slice(-RANGES_MAX)
  }

  /** Whether a member has missed the record that ends at `offset`. */
  includes(offset: number): boolean {
    return this.ranges.some(([from, to]) => from < offset && offset <= to)
  }
}
