import { DISK_FULL, type DiskProblem, type DiskWatch } from '@apogee/ha'
import type { MessageStore } from '@apogee/store'
import type { HaServices } from './ha-services.ts'

export interface ReplicaDiskDeps {
  diskWatch: Pick<DiskWatch, 'problem'>
  ha: HaServices
  store: MessageStore
}

/**
 * Returns why the disk of a slave or follower keeps it from taking over; null if nothing does. A master or leader has no
 * such problem: it still serves its consumers.
 */
export function replicaDiskProblem({ diskWatch, ha, store }: ReplicaDiskDeps): DiskProblem | null {
  if (ha.slave === null) return null
  if (diskWatch.problem !== null) return diskWatch.problem
  return store.commitLog.full ? DISK_FULL : null
}
