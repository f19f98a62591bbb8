import type { ApogeeCheckpointValues } from '../checkpoint/apogee-checkpoint.ts'
import { checkFileSize } from '../consume-queue/check-file-size.ts'
import type { RecoveryPlan } from '../recovery/plan-recovery.ts'
import type { StoredParts } from './store-parts.ts'

/**
 * Loads the checksums of the queues as they were at the start of `plan`. Returns the plan, or one that rebuilds all queues
 * if damage has made their ends uncertain. Throws STORE_CONFIG_MISMATCH or a DiskError.
 */
export function loadSums(
  { damage, deps, files, options, queues, sumsFile }: StoredParts,
  own: ApogeeCheckpointValues | null,
  plan: RecoveryPlan,
): RecoveryPlan {
  const state = sumsFile.load(own?.queueSums ?? 0)
  // The checksums record the size of the files, so with them a file of another size is damaged.
  if (state === 'absent')
    checkFileSize(deps.disk, `${options.root}/consumequeue`, options.consumeQueueFileSize)
  const file = state === 'damaged' ? sumsFile.path : queues.rewindSums(plan.from)
  sumsFile.savedThrough = file === null ? plan.from : files.minOffset
  if (file === null) return plan
  deps.log.error(
    { event: 'queue_checksums_damaged', file },
    'The end of a consume queue cannot be verified; recovery rebuilds the queues from the whole commit log',
  )
  damage.found({ kind: 'queue', file })
  damage.repaired({ kind: 'queue', file })
  queues.rewindSums(files.minOffset)
  return { ...plan, from: files.minOffset, whole: true }
}
