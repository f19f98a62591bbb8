import type { TableRepairs } from '../persist/table-repairs.ts'
import type { MetadataOwners } from './replica-owners.ts'

type Owners = Pick<MetadataOwners, 'deleted' | 'deletedGroups' | 'offsets'> & {
  repairs: Pick<TableRepairs, 'has'>
}

/**
 * The earlier version that replaces a damaged offset table can predate deletions, and its offsets would skip messages of
 * a recreated topic. Removes the offsets of deleted names that the replica's table, keyed by `topic@group`, lacks.
 */
export function dropRevivedOffsets(
  { deleted, deletedGroups, offsets, repairs }: Owners,
  ofReplica: ReadonlyMap<string, ReadonlyMap<number, number>>,
): void {
  if (!repairs.has('consumerOffset')) return
  const kept = [...offsets.all()].flatMap(({ group, offsets: own, topic }) => {
    const wasDeleted =
      deleted.endOf(topic) !== undefined || deletedGroups.offsetsDeletedMs(group) > 0
    const theirs = ofReplica.get(`${topic}@${group}`)
    const queues = own.entries().filter(([queueId]) => !wasDeleted || theirs?.has(queueId))
    return queues.length === 0 ? [] : [{ group, topic, offsets: queues }]
  })
  offsets.replaceAll(kept, null)
}
