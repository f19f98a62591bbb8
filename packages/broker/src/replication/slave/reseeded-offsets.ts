import type { TopicStatsTable } from '@apogee/protocol'
import type { MasterTables } from './master-tables.ts'
import type { TableCopyDeps } from './table-copy.ts'

/**
 * Checks the offsets that clients committed to a slave before it discarded its log and tables, which are therefore
 * missing from its table of offsets. The master's topics and groups must have been copied. Rejects as MasterTables does.
 *
 * The group or topic may have been deleted since, or recreated. An offset counts only expired messages, so limiting it
 * to the start of the master's queue loses no progress, and skips no message of a recreated topic.
 */
export async function checkReseededOffsets(
  { committed, groups, offsets, store }: TableCopyDeps,
  master: MasterTables,
): Promise<void> {
  if (store.minPhysicalOffset === 0) return
  const stats = new Map<string, TopicStatsTable | null>()
  for (const one of committed.all()) {
    const { group, offset, queueId, topic } = one
    if (offsets.queryOffset(group, topic, queueId) >= 0) continue
    if (!stats.has(topic)) stats.set(topic, await master.stats(topic))
    const queue = stats.get(topic)?.offsetTable.find(({ key }) => key.queueId === queueId)?.value
    if (queue === undefined || groups.select(group) === undefined) committed.remove(one)
    else if (offset > queue.minOffset) committed.committed(group, topic, queueId, queue.minOffset)
  }
}
