import type { Disk } from '@apogee/env'
import { isBadPlace } from '../bad-place.ts'
import { AbortFile } from '../checkpoint/abort-file.ts'
import { readCheckpoints } from '../checkpoint/apogee-checkpoint.ts'
import { hasApacheRun, isLockMarked } from '../checkpoint/lock-mark.ts'
import { listLogFiles, logFileName } from '../commit-log/log-files.ts'
import { headsIn } from '../commit-log/record-heads.ts'
import { readIfPossible } from '../config-file/read-config.ts'
import { SUMS_FILE } from '../consume-queue/sums-file.ts'
import { readAt } from '../file-access.ts'
import type { MessageStoreOptions } from '../options.ts'
import { AGES_FILE, oldestFileIn } from '../retention/file-ages.ts'
import { hasQueueFiles, isRestored } from './absent-log.ts'
import type { StoreFacts } from './plan-open.ts'
import { RESTORE_FOLDER } from './unfinished-restore.ts'

/** The search for the last record of a truncated file covers the largest message. */
const SEARCH_BYTES = 17 << 20

type LogLayout = Pick<MessageStoreOptions, 'commitLogFileSize' | 'commitLogFolder' | 'root'>

/** Reads the input of `planOpen`, and writes nothing. Looks at no queue of an intact store. Throws a DiskError. */
export function readStoreFacts(disk: Disk, layout: LogLayout): StoreFacts {
  const { commitLogFileSize: fileSize, root } = layout
  const folder = layout.commitLogFolder ?? `${root}/commitlog`
  const { crashed, isCopy } = new AbortFile(disk, root).read()
  const { own } = readCheckpoints(disk, root)
  const listed = listLogFiles(disk, folder)
  // With a wrong setting, every file would look truncated.
  const isSizeUsed = own?.files?.size === fileSize || listed.some(({ size }) => size === fileSize)
  const files = listed.map(({ size, start }) =>
    isSizeUsed && size < fileSize
      ? { size, start, lastRecord: lastRecordOf(disk, folder, start, size) }
      : { size, start },
  )
  const end = (files.at(-1)?.start ?? -fileSize) + fileSize
  const place = { root, folder, fileSize, files, own }
  return {
    ...place,
    formerStart: own === null && files.length > 0 ? formerStartOf(disk, root, fileSize) : null,
    isRestoring: disk.exists(`${root}/${RESTORE_FOLDER}`),
    crashed,
    isCopy,
    isLossAccepted: crashed && disk.stat(`${root}/abort`)?.size === 0,
    hasApacheRun: hasApacheRun(disk, root),
    hasQueuesBeyondLog: end < (own?.flushedThrough ?? 0) && hasQueueFiles(disk, root),
    isRestored: isRestored(disk, place),
  }
}

function formerStartOf(disk: Disk, root: string, fileSize: number): number | null {
  // The saved file ages cannot be trusted in two cases. One is that the log was discarded, which also removes all of the
  // files below. The other is that Apache's broker has run, because its retention does not update the ages.
  const exists = (name: string): boolean => disk.exists(`${root}/${name}`)
  const checkpoints = ['apogee.checkpoint', 'checkpoint']
  if (![...checkpoints, SUMS_FILE].some(exists)) return null
  // If the lock file was deleted, two checkpoints that do not match are the only sign that Apache's broker has run.
  const mayBeApache = hasApacheRun(disk, root) || checkpoints.every(exists)
  if (mayBeApache && !isLockMarked(disk, root)) return null
  const saved = readIfPossible(disk, `${root}/${AGES_FILE}`, { readOnly: true })
  try {
    const start = oldestFileIn(saved?.toString() ?? '{}')
    return start !== null && start % fileSize === 0 ? start : null
  } catch {
    // Maintenance reports the damaged file when it loads the ages.
    return null
  }
}

/** Returns the log offset of the last record that begins in a file of `size` bytes; `start` if none is found. */
function lastRecordOf(disk: Disk, folder: string, start: number, size: number): number {
  const position = Math.max(0, size - SEARCH_BYTES)
  try {
    const bytes = readAt(disk, `${folder}/${logFileName(start)}`, position)
    return headsIn(bytes, start + position).at(-1) ?? start
  } catch (error) {
    if (isBadPlace(error)) return start
    throw error
  }
}
