import type { ApogeeCheckpointValues } from '../checkpoint/apogee-checkpoint.ts'
import { hasApacheRun } from '../checkpoint/lock-mark.ts'
import { checkFileSize } from '../consume-queue/check-file-size.ts'
import type { QueueSums } from '../consume-queue/queue-sums.ts'
import { type SavedStart, SavedStarts, savedStartOf } from '../consume-queue/saved-starts.ts'
import { savedSums } from '../consume-queue/sums-file.ts'
import { removeTree } from '../folders.ts'
import type { RecoveryPlan } from '../recovery/plan-recovery.ts'
import type { RecoveredLog } from '../recovery/recover-log.ts'
import { endsDifferently, hasReturnedFiles } from './stale-files.ts'
import { hasReplicas, type StoredParts } from './store-parts.ts'

interface QueueEnd extends Pick<QueueSums, 'end' | 'lastPlace'>, SavedStart {
  /** The queue's files were deleted and its records have expired, so it restarts at its end offset. */
  readonly isGone: boolean
}

interface LoadedSums {
  /** The given plan, or one that rebuilds all queues. */
  plan: RecoveryPlan
  /** Whether the derived files and the known damage describe another state of the log. */
  isStale: boolean
  /** The saved ends of the queues. */
  ends: QueueEnd[]
  /** False if the checksums are missing or unusable. */
  areLoaded: boolean
}

/** Loads the checksums of the queues as they were at the start of the plan. Throws STORE_CONFIG_MISMATCH or a DiskError. */
export function loadSums(
  parts: StoredParts,
  own: ApogeeCheckpointValues | null,
  planned: RecoveryPlan,
): LoadedSums {
  const { damage, deps, files, options, queues, sumsFile } = parts
  const folder = `${options.root}/consumequeue`
  const state = sumsFile.load(own?.queueSums ?? 0)
  // The checksums record the size of the files, so with them a file of another size is damaged.
  if (state === 'absent') checkFileSize(deps.disk, folder, options.consumeQueueFileSize)
  // Apache's broker records no deletion of a topic. RocketMQ 4 leaves its empty folder.
  const isAfterApache = hasApacheRun(deps.disk, options.root)
  const hasNoFiles = ({ topic }: QueueSums): boolean =>
    deps.disk.list(`${folder}/${topic}`).length === 0
  const isExpired = ({ placeMax }: QueueSums): boolean => placeMax < files.minOffset
  for (const sums of isAfterApache ? queues.sums.all() : []) {
    if ((!planned.whole || isExpired(sums)) && hasNoFiles(sums)) queues.sums.remove(sums)
  }
  const ends = Array.from(queues.sums.all(), (sums) => {
    const { end, lastPlace, queueId, topic } = sums
    const start = savedStartOf(queues.sums, sums, files.minOffset)
    const isGone = planned.whole && isExpired(sums) && hasNoFiles(sums)
    const first = sums.checkedFrom === 0 && { firstPlace: sums.firstPlace }
    return { end, isGone, lastPlace, queueId, start, topic, ...first }
  })
  for (const { isGone, queueId, topic } of ends)
    if (isGone) queues.sums.remove(queues.sums.get(topic, queueId)!)
  if (hasReplicas(options, deps)) queues.setSavedStarts(new SavedStarts(ends))
  // Without a checkpoint the saved checksums are invalid. They are still the only source for the end offsets of queues that
  // have no records left in the log.
  const needsEnds = own === null && planned.whole && !isAfterApache
  for (const sums of needsEnds ? savedSums(deps.disk, options.root).all() : []) {
    const { end, lastPlace, queueId, topic } = sums
    if (isExpired(sums) && hasNoFiles(sums))
      ends.push({ end, isGone: true, lastPlace, queueId, start: end, topic })
  }
  const isStale =
    state === 'unrelated' ||
    hasReturnedFiles(parts, own, hasReplicas(options, deps)) ||
    (own !== null && endsDifferently(parts, own))
  const file = state === 'damaged' ? sumsFile.path : queues.rewindSums(planned.from)
  const isWhole = isStale || file !== null
  const plan = isWhole ? { ...planned, from: files.minOffset, whole: true } : planned
  if (isWhole) queues.rewindSums(plan.from)
  sumsFile.savedThrough = plan.from
  if (isStale) {
    deps.log.warn(
      { event: 'queues_rebuilt' },
      'Files of the store were restored or have returned; recovery rebuilds the consume queues and the key index from the whole commit log',
    )
  } else if (file !== null) {
    deps.log.error(
      { event: 'queue_checksums_damaged', file },
      'The end of a consume queue cannot be verified; recovery rebuilds the queues from the whole commit log',
    )
    damage.found({ kind: 'queue', file })
    damage.repaired({ kind: 'queue', file })
  }
  return { plan, isStale, ends, areLoaded: state === 'loaded' }
}

/** Keeps the offsets in use that recovery has not found, because their records are damaged. Throws a DiskError. */
export function keepEnds(
  { queues, sumsFile }: StoredParts,
  ends: readonly QueueEnd[],
  recovered: RecoveredLog,
): void {
  for (const { end, isGone, lastPlace, queueId, topic } of ends) {
    if (lastPlace >= recovered.end) sumsFile.continuesSeries = false
    const isDamaged = recovered.damaged.some(({ from, to }) => from <= lastPlace && lastPlace < to)
    if ((isDamaged || isGone) && queues.queueOfRecord(topic, queueId, lastPlace) !== null)
      queues.advance(topic, queueId, end, lastPlace + 1)
  }
  queues.setSavedStarts(null)
}

/**
 * Restored queue files may belong to a deleted topic, and recovery replaces only the queues for which it finds records. The
 * log still has all records of the recreated topic. Throws a DiskError.
 */
export function removeQueuesOfRecreated({ deps, files, options }: StoredParts): void {
  const folder = `${options.root}/consumequeue`
  for (const topic of deps.disk.list(folder)) {
    if ((deps.deletedEnd?.(topic) ?? 0) > files.minOffset)
      removeTree(deps.disk, `${folder}/${topic}`)
  }
}
