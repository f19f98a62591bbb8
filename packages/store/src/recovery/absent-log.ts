// A log that ends before its checkpoint is not always damaged. Its volume may not be mounted yet, or an operator may have
// deleted it or restored a backup.

import { ApogeeError, readInt64 } from '@apogee/base'
import { applyNow, type Disk, type DiskFile } from '@apogee/env'
import { isBadPlace } from '../bad-place.ts'
import { readCheckpoints } from '../checkpoint/apogee-checkpoint.ts'
import { logFileName, logFileStarts } from '../commit-log/log-files.ts'
import { isFileName, isUnit, queueOfName, UNIT_SIZE } from '../consume-queue/layout.ts'
import { topicFolders } from '../consume-queue/topic-names.ts'
import { closing } from '../file-access.ts'
import { folderSync } from '../folders.ts'
import { lacksEnd } from './incomplete-copy.ts'
import {
  findDamagedLogFiles,
  folderOfLog,
  type LogFileDamage,
  type LogLayout,
  type LossDeps,
} from './missing-files.ts'
import { StoppedLog } from './stopped-log.ts'

/** Apache's broker leaves the empty folders of the topics when it starts without a log. */
export function hasQueueFiles(disk: Disk, root: string): boolean {
  const folder = `${root}/consumequeue`
  return topicFolders(disk, folder).some((topic) => disk.list(`${folder}/${topic}`).length > 0)
}

/**
 * After a crash, only the last files of the log know where the queues end. Returns the error with which a broker without
 * replicas refuses to start while they are missing, otherwise null. Changes nothing. Throws a DiskError.
 */
export function missingEndError(disk: Disk, layout: LogLayout): ApogeeError | null {
  const { root } = layout
  const isAccepted = (disk.stat(`${root}/abort`)?.size ?? 0) === 0
  // A log that is gone together with its queues was deleted on purpose.
  if (isAccepted || !hasQueueFiles(disk, root)) return null
  const { own } = readCheckpoints(disk, root)
  const folder = folderOfLog(layout)
  const last = logFileStarts(disk, folder).at(-1)
  const lacksFiles =
    last === undefined
      ? own !== null && own.flushedThrough > (own.files?.start ?? 0)
      : findDamagedLogFiles(disk, layout).some(({ start }) => start > last)
  if (!lacksFiles) return null
  const missing = last === undefined ? 'all its files' : `the files after ${logFileName(last)}`
  return new ApogeeError(
    'STORE_LOG_MISSING',
    `${folder} lacks ${missing}, and the broker has crashed, so new messages could reuse queue offsets: mount their volume or put them back; to start without their messages, empty the file ${root}/abort`,
  )
}

/**
 * Makes a log that has no files continue with the next file. No offset or file name is used twice, so the old files can
 * return at any time. Returns the range that they had. Throws a DiskError.
 */
export function skipAbsentLog(
  { beforeLoss, disk, log }: LossDeps,
  layout: LogLayout,
): Pick<LogFileDamage, 'file' | 'from' | 'to'> | null {
  const [folder, size] = [folderOfLog(layout), layout.commitLogFileSize]
  if (logFileStarts(disk, folder).length > 0) return null
  const { checkpoint, own, sidecar } = readCheckpoints(disk, layout.root)
  if (own === null || own.flushedThrough === 0) return null
  // Versions up to 0.7.0 record neither the files of the log nor the ends of the queues.
  const files = own.files ?? (hasQueueFiles(disk, layout.root) ? { start: 0, size } : null)
  if (files?.size !== size) return null
  const [from, to] = [files.start, Math.ceil(own.flushedThrough / size) * size]
  const absent = { file: `${folder}/${logFileName(from)}`, from, to }
  if (from < to) {
    beforeLoss?.([absent])
    log.error(
      { event: 'log_files_missing', ...absent, files: (to - from) / size },
      'The commit log has no files, and continues after them; unless you have deleted them, stop the broker and mount their volume or put them back',
    )
  }
  const path = `${folder}/${logFileName(to)}`
  applyNow(disk, [{ kind: 'replace', path, chunks: [], size }, folderSync(folder)])
  const ends = { dispatchedThrough: to, flushedThrough: to, missing: [] }
  sidecar.saveNow({ ...own, ...ends, files: { start: to, size } }, checkpoint)
  return from < to ? absent : null
}

/**
 * Whether the log and the consume queues agree with each other, and are older than apogee.checkpoint. Damage does not cause
 * that, but a restore of Apache's directories does. Changes nothing. Throws a DiskError.
 */
export function isRestored(disk: Disk, layout: LogLayout): boolean {
  const { commitLogFileSize: size, root } = layout
  const { own } = readCheckpoints(disk, root)
  const starts = logFileStarts(disk, folderOfLog(layout))
  if (own === null || starts.length === 0 || starts.some((start) => start % size !== 0))
    return false
  const log = new StoppedLog(disk, folderOfLog(layout), size, undefined)
  try {
    if (log.sizeOf(starts.at(-1)!) !== size || !lacksEnd(log, own)) return false
    const places = [...lastPlaces(disk, `${root}/consumequeue`)].filter(
      (one) => one >= log.minOffset,
    )
    return places.length > 0 && places.every((place) => log.recordAt(place) !== null)
  } catch (error) {
    if (isBadPlace(error)) return false
    throw error
  } finally {
    log.close()
  }
}

/** Yields the log offsets with which the last two files of each queue end, because the last one may be empty. */
function* lastPlaces(disk: Disk, folder: string): Generator<number> {
  for (const topic of topicFolders(disk, folder)) {
    for (const id of disk.list(`${folder}/${topic}`).filter((name) => queueOfName(name) >= 0)) {
      const queue = `${folder}/${topic}/${id}`
      for (const name of disk.list(queue).filter(isFileName).slice(-2))
        yield closing(disk.open(`${queue}/${name}`, { readOnly: true }), lastPlaceOf)
    }
  }
}

/** Returns −1 for a file without entries. */
function lastPlaceOf(file: DiskFile): number {
  const unit = Buffer.alloc(UNIT_SIZE)
  let [place, low, high] = [-1, 0, Math.floor(file.size() / UNIT_SIZE)]
  while (low < high) {
    const middle = (low + high) >>> 1
    file.readNow(unit, 0, UNIT_SIZE, middle * UNIT_SIZE)
    if (isUnit(unit, 0)) [place, low] = [readInt64(unit, 0), middle + 1]
    else high = middle
  }
  return place
}
