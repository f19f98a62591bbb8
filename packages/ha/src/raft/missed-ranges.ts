/** The newest ranges are kept. */
const RANGES_MAX = 64

/**
 * The parts of the log that one member had and another lacked when they connected. The lagging member may have served
 * reads meanwhile, from topics that such a part deletes.
 */
export class MissedRanges {
  private ranges: readonly (readonly [from: number, to: number])[] = []

  /** Takes the ends of the two logs. An empty member has served nothing. */
  compared(end: number, otherEnd: number): void {
    const [from, to] = [Math.min(end, otherEnd), Math.max(end, otherEnd)]
    if (from === 0 || from === to) return
    // A link that fails again and again must not evict the older ranges.
    const others = this.ranges.filter((one) => one[0] < from || one[1] > to)
    this.ranges = [...others, [from, to] as const].slice(-RANGES_MAX)
  }

  /** Whether a member has missed the record that ends at `offset`. */
  includes(offset: number): boolean {
    return this.ranges.some(([from, to]) => from < offset && offset <= to)
  }
}
