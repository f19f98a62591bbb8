// Probes of the consume queues, which tell why a log ends before its checkpoint.

import { readInt64 } from '@apogee/base'
import type { Disk, DiskFile } from '@apogee/env'
import { isBadPlace } from '../bad-place.ts'
import { isFileName, isUnit, queueOfName, UNIT_SIZE } from '../consume-queue/layout.ts'
import { topicFolders } from '../consume-queue/topic-names.ts'
import { closing } from '../file-access.ts'
import { lacksEnd } from './incomplete-copy.ts'
import type { StoreFacts } from './plan-open.ts'
import { StoppedLog } from './stopped-log.ts'

/** Apache's broker leaves the empty folders of the topics when it starts without a log. */
export function hasQueueFiles(disk: Disk, root: string): boolean {
  const folder = `${root}/consumequeue`
  return topicFolders(disk, folder).some((topic) => disk.list(`${folder}/${topic}`).length > 0)
}

/**
 * Whether the log and the consume queues agree with each other, and are older than apogee.checkpoint. Damage does not cause
 * that, but a restore of Apache's directories does. Changes nothing. Throws a DiskError.
 */
export function isRestored(
  disk: Disk,
  facts: Pick<StoreFacts, 'files' | 'fileSize' | 'folder' | 'own' | 'root'>,
): boolean {
  const { files, fileSize, folder, own, root } = facts
  if (own === null || files.at(-1)?.size !== fileSize) return false
  if (files.some(({ start }) => start % fileSize !== 0)) return false
  const log = new StoppedLog(disk, folder, fileSize, undefined)
  try {
    if (!lacksEnd(log, own)) return false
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
