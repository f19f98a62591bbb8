/** A bounded cache that drops the entries which were not used between two calls of `age`, without scanning them. */
export class AgingCache<K, V> {
  private readonly sizeMax: () => number
  private recent = new Map<K, V>()
  private older = new Map<K, V>()

  constructor(sizeMax: () => number) {
    this.sizeMax = sizeMax
  }

  get size(): number {
    return this.recent.size + this.older.size
  }

  /** Does not count as a use. */
  has(key: K): boolean {
    return this.recent.has(key) || this.older.has(key)
  }

  get(key: K): V | undefined {
    const value = this.recent.get(key)
    if (value !== undefined) return value
    const old = this.older.get(key)
    return old === undefined ? undefined : this.set(key, old)
  }

  /** Returns the value. A full cache evicts its oldest entry. */
  set(key: K, value: V): V {
    this.delete(key)
    this.recent.set(key, value)
    if (this.size > this.sizeMax()) {
      const oldest = this.older.size > 0 ? this.older : this.recent
      oldest.delete(oldest.keys().next().value!)
    }
    return value
  }

  delete(key: K): void {
    this.recent.delete(key)
    this.older.delete(key)
  }

  age(): void {
    this.older = this.recent
    this.recent = new Map()
  }
}
