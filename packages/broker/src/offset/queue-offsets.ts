/**
 * A group's offsets on the queues of a topic. Those of the first queues lie in a dense array, so that a commit allocates
 * nothing; nearly every topic has no others.
 */
export class QueueOffsets {
  /** By queue: the monotonic time of the last commit that changed the offset. */
  movedMs: QueueOffsets | null = null
  /** The text of these offsets in the last save; null if they have changed since. */
  savedText: string | null = null
  private dense: Float64Array = new Float64Array(8).fill(-1)
  private sparse: Map<number, number> | null = null
  private count = 0

  /** Number of queues with an offset. */
  get size(): number {
    return this.count
  }

  /** The offset of a queue; −1 when it has none. */
  get(queueId: number): number {
    if (queueId >= 0 && queueId < this.dense.length) return this.dense[queueId]!
    return this.sparse?.get(queueId) ?? -1
  }

  /** Sets an offset. Returns true when the queue had none before. */
  set(queueId: number, offset: number): boolean {
    if (this.get(queueId) !== offset) this.savedText = null
    if (queueId < 0 || queueId >= DENSE_MAX) return this.setSparse(queueId, offset)
    if (queueId >= this.dense.length) this.grow(queueId)
    const isNew = this.dense[queueId] === -1
    this.dense[queueId] = offset
    if (isNew) this.count++
    return isNew
  }

  delete(queueId: number): boolean {
    if (this.get(queueId) === -1) return false
    this.savedText = null
    if (queueId >= 0 && queueId < this.dense.length) this.dense[queueId] = -1
    else this.sparse?.delete(queueId)
    this.count--
    return true
  }

  /** Queue ids with their offsets, ascending for those below 4,096. */
  entries(): [queueId: number, offset: number][] {
    const entries: [number, number][] = []
    for (let queueId = 0; queueId < this.dense.length; queueId++) {
      const offset = this.dense[queueId]!
      if (offset !== -1) entries.push([queueId, offset])
    }
    if (this.sparse !== null) entries.push(...this.sparse)
    return entries
  }

  private setSparse(queueId: number, offset: number): boolean {
    this.sparse ??= new Map()
    const isNew = !this.sparse.has(queueId)
    this.sparse.set(queueId, offset)
    if (isNew) this.count++
    return isNew
  }

  private grow(queueId: number): void {
    let size = this.dense.length
    while (size <= queueId) size *= 2
    const grown = new Float64Array(size).fill(-1)
    grown.set(this.dense)
    this.dense = grown
  }
}

const DENSE_MAX = 4096
