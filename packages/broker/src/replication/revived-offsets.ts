import type { Logger } from '@apogee/base'
import { appliedFences, appliedFencesIn } from '../offset/applied-fences.ts'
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
  isSuspect: boolean = repairs.has('consumerOffset'),
): void {
  if (!isSuspect) return
  // A table with all of the replica's deletions cannot revive deleted offsets. The replica may just have been down.
  if (appliedFences(offsets) >= Math.max(0, appliedFencesIn(ofReplica))) return
  const revived = [...offsets.all()].flatMap(({ group, offsets: own, topic }) => {
    if (deleted.endOf(topic) === undefined && deletedGroups.offsetsDeletedMs(group) === 0) return []
    const theirs = ofReplica.get(`${topic}@${group}`)
    const kept = own.entries().filter(([queueId]) => theirs?.has(queueId) === true)
    return kept.length === own.size ? [] : [{ group, topic, kept, count: own.size - kept.length }]
  })
  for (const { count, group, kept, topic } of revived) {
    offsets.removeTable(topic, group)
    if (kept.length > 0) offsets.merge([{ group, topic, offsets: kept }])
    log.warn(
      { event: 'offsets_predate_deletion', group, topic, count },
      'While the offset table was repaired, offsets of a deleted or recreated topic or group that the replica lacks were removed',
    )
  }
}
