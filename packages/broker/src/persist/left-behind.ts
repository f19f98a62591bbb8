// A restore that copies a backup over the store leaves behind the tables that the backup lacks. They describe a later log,
// and would delete restored topics or skip restored messages. A shorter log alone does not show a restore, because a power
// cut and damage shorten it too: other tables must have been replaced as well.
import type { Disk } from '@apogee/env'
import { type ConfigChecksums, readAt } from '@apogee/store'
import type { DeletedTopics } from '../topic/deleted-topics.ts'

interface StorePlace {
  readonly root: string
  readonly commitLogFolder?: string | undefined
  readonly disk: Disk
}

/** Every record has a byte other than zero this close to its start, and to its end. */
const PROBE_BYTES = 16

/** Whether a table, or its copy in apogee.tables, was saved for a longer log than the restored one. */
export function isLeftBehind(path: string, checksums: ConfigChecksums, place: StorePlace): boolean {
  const logEnd = checksums.recordOf(path)?.logEnd
  if (logEnd === undefined) return false
  const isGone = !place.disk.exists(path) && !place.disk.exists(`${path}.bak`)
  const isSuspect =
    isGone || (checksums.wasFolderReplaced(path) && checksums.stateOf(path) === 'intact')
  return isSuspect && isUnwritten(place, logEnd - PROBE_BYTES) && isUnwritten(place, logEnd)
}

/**
 * Drops the deletions that neither a restored topics.json nor the restored log has seen, and returns whether there were
 * any. Must be called before topics.json is loaded, and before recovery applies the deletions.
 */
export function dropLaterDeletions(
  deleted: DeletedTopics,
  checksums: ConfigChecksums,
  place: StorePlace,
): boolean {
  const topics = `${place.root}/config/topics.json`
  if (deleted.size === 0 || !checksums.wasFolderReplaced(topics)) return false
  if (['intact', 'advanced'].includes(checksums.stateOf(topics))) return false
  if (checksums.replaced.has('deletedTopics.json')) return false
  const { size } = deleted
  for (const [topic, end] of [...deleted.entries()].sort((a, b) => b[1] - a[1])) {
    // Apache's broker writes no record for a deletion, so the log may end exactly at its offset.
    const offset = checksums.mayBeApaches(topics) ? Math.max(0, end - PROBE_BYTES) : end
    if (!isUnwritten(place, offset)) break
    deleted.remove(topic)
  }
  return deleted.size < size
}

/** Reads the files, because a checkpoint that was left behind too can make the log seem longer. */
function isUnwritten({ commitLogFolder, disk, root }: StorePlace, offset: number): boolean {
  const folder = commitLogFolder ?? `${root}/commitlog`
  const name = disk.list(folder).findLast((one) => /^\d{20}$/.test(one) && Number(one) <= offset)
  if (name === undefined) return false
  try {
    return !readAt(disk, `${folder}/${name}`, offset - Number(name), PROBE_BYTES).some(Boolean)
  } catch {
    // An unreadable region is damage, which the store reports, and no sign of a restore.
    return false
  }
}
