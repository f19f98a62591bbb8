// An offset table counts the fences applied to it: see FenceLog. Of two tables, the one with the higher count is newer.
import { SystemTopic } from '@apogee/protocol'
import type { ConsumerOffsetManager } from './consumer-offset-manager.ts'

/** The group whose consumer offsets say which records of the revive queues and of the fence log are finished. */
export const REVIVE_GROUP = 'CID_RMQ_SYS_REVIVE_GROUP'

/** Returns −1 if the table lacks the count. */
export function appliedFences(offsets: Pick<ConsumerOffsetManager, 'queryOffset'>): number {
  return offsets.queryOffset(REVIVE_GROUP, SystemTopic.GROUP_FENCE, 0)
}

/** Like `appliedFences`, for a table with the keys `topic@group`. */
export function appliedFencesIn(table: ReadonlyMap<string, ReadonlyMap<number, number>>): number {
  return table.get(`${SystemTopic.GROUP_FENCE}@${REVIVE_GROUP}`)?.get(0) ?? -1
}
