/** The time between two samples, and the number of samples in an hour. */
export const SLOT_MS = 10_000
export const SLOTS = 360

/** The last SLOTS samples of a limited number of series. Slots are numbered from 0 on, and stored in a ring. */
export class SeriesTable {
  private readonly rings = new Map<string, Float32Array>()
  private readonly seriesMax: number
  private newest = -1

  constructor(seriesMax: number) {
    this.seriesMax = seriesMax
  }

  /**
   * Stores the samples of a slot. With `isComplete`, the series without an entry are deleted, so that a name which is used
   * again begins anew. Series beyond the limit are not stored: `read` reports them as unknown.
   */
  add(slot: number, samples: ReadonlyMap<string, number | null>, isComplete: boolean): void {
    for (const [name, ring] of this.rings) {
      for (let at = Math.max(this.newest, slot - SLOTS) + 1; at <= slot; at++)
        ring[at % SLOTS] = NaN
      if (!samples.has(name) && (isComplete || ring.every(Number.isNaN))) this.rings.delete(name)
    }
    this.newest = slot
    for (const [name, value] of samples) {
      if (value !== null && !this.rings.has(name) && this.rings.size < this.seriesMax) {
        this.rings.set(name, new Float32Array(SLOTS).fill(NaN))
      }
      const ring = this.rings.get(name)
      if (ring !== undefined) ring[slot % SLOTS] = value ?? NaN
    }
  }

  read(name: string, slots: readonly number[]): (number | null)[] {
    const ring = this.rings.get(name)
    return slots.map((slot) => {
      const value = slot > this.newest || slot <= this.newest - SLOTS ? NaN : ring?.[slot % SLOTS]
      return value === undefined || Number.isNaN(value) ? null : Math.round(value * 1e4) / 1e4
    })
  }

  readAll(slots: readonly number[]): Map<string, (number | null)[]> {
    return new Map(Array.from(this.rings.keys(), (name) => [name, this.read(name, slots)]))
  }
}
