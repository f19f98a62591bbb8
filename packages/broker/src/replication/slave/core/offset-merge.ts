/** The offset of a consumer group in one queue. */
export interface QueueOffset {
  readonly group: string
  readonly topic: string
  readonly queueId: number
  readonly offset: number
}

/** The master's offsets, as request code 43 returns them: `topic@group` → queue → offset. */
export type MasterOffsets = ReadonlyMap<string, ReadonlyMap<number, number>>

/**
 * Sorts the offsets that clients committed to the slave: `higher` must be sent to the master, `settled` need not. Without
 * I/O.
 *
 * The master's offset counts, even if it is lower than the one that the slave copied before, because an operator may have
 * reset it. An offset that clients committed to the slave counts when it is higher than the master's; otherwise messages
 * would be consumed twice only because the master was away. So nothing that clients commit to a slave moves an offset back.
 */
export function offsetsToReport(
  master: MasterOffsets,
  committed: Iterable<QueueOffset>,
): { higher: QueueOffset[]; settled: QueueOffset[] } {
  const higher: QueueOffset[] = []
  const settled: QueueOffset[] = []
  for (const one of committed) {
    const offset = master.get(`${one.topic}@${one.group}`)?.get(one.queueId) ?? -1
    if (one.offset > offset) higher.push(one)
    else settled.push(one)
  }
  return { higher, settled }
}

/** Returns the table for the slave: the master's offsets, raised to those in `higher`. */
export function mergedOffsets(
  master: MasterOffsets,
  higher: Iterable<QueueOffset>,
): Map<string, ReadonlyMap<number, number>> {
  const merged = new Map(master)
  for (const { group, topic, queueId, offset } of higher) {
    const key = `${topic}@${group}`
    const queues = new Map(merged.get(key))
    queues.set(queueId, Math.max(offset, queues.get(queueId) ?? -1))
    merged.set(key, queues)
  }
  return merged
}
