import type { Logger } from '@apogee/base'
import type { TableRepairs } from '../persist/table-repairs.ts'
import type { MetadataOwners } from './replica-owners.ts'

type Owners = Pick<MetadataOwners, 'deleted' | 'deletedGroups' | 'offsets'> & {
  log: Logger
  repairs: Pick<TableRepairs, 'has'>
}

/**
 * The earlier version that replaces a damaged offset table can predate deletions, and its offsets would skip messages of
 * a recreated topic. Removes the offsets of deleted names that the replica's table, keyed by `topic@group`, lacks.
 */
export function dropRevivedOffsets(
  { deleted, deletedGroups, log, offsets, repairs }: Owners,
  ofReplica: ReadonlyMap<string, ReadonlyMap<number, number>>,
): void {
  if (!repairs.has('consumerOffset')) return
  const isRevived = (group: string, topic: string, queueId: number): boolean =>
    (deleted.endOf(topic) !== undefined || deletedGroups.offsetsDeletedMs(group) > 0) &&
    ofReplica.get(`${topic}@${group}`)?.has(queueId) !== true
  let count = 0
  const kept = [...offsets.all()].flatMap(({ group, offsets: own, topic }) => {
    const queues = own.entries().filter(([queueId]) => !isRevived(group, topic, queueId))
    count += own.size - queues.length
    return queues.length === 0 ? [] : [{ group, topic, offsets: queues }]
  })
  if (count === 0) return
  offsets.replaceAll(kept, null)
  log.warn(
    { event: 'offsets_predate_deletion', count },
    'While the offset table was repaired, offsets of deleted or recreated topics and groups that the replica lacks were removed',
  )
}
