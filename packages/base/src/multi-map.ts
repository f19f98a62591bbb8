/** An index from a key to a set of values. Most keys have one value, which is stored without a Set. */
export class MultiMap<V> {
  private readonly entries = new Map<string, V | Set<V>>()

  /** Returns a copy, in the order of insertion. */
  get(key: string): V[] {
    const known = this.entries.get(key)
    if (known === undefined) return []
    return known instanceof Set ? [...known] : [known]
  }

  has(key: string): boolean {
    return this.entries.has(key)
  }

  add(key: string, value: V): void {
    const known = this.entries.get(key)
    if (known === undefined) this.entries.set(key, value)
    else if (known instanceof Set) known.add(value)
    else if (known !== value) this.entries.set(key, new Set([known, value]))
  }

  delete(key: string, value: V): void {
    const known = this.entries.get(key)
    const isLast = known instanceof Set ? known.delete(value) && known.size === 0 : known === value
    if (isLast) this.entries.delete(key)
  }

  clear(): void {
    this.entries.clear()
  }
}
