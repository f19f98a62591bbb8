import { ApogeeError } from '@apogee/base'
import type { Disk } from '@apogee/env'
import { isFileName, queueOfName } from './layout.ts'
import { topicFolders } from './topic-names.ts'

/** Number of topics that are looked at. All queues of a store have files of one size. */
const TOPICS_MAX = 20
/** A crash can leave a file shorter, but then it ends with a page. */
const PAGE_SIZE = 4096

/**
 * Throws STORE_CONFIG_MISMATCH when the queues have files of another size than configured. Apache's broker refuses such a
 * store, too. If the size were accepted, messages would seem to be missing, because the names of the files say where in the
 * queue they stand.
 */
export function checkFileSize(disk: Disk, folder: string, fileSize: number): void {
  const sizes = new Set<number>()
  for (const topic of topicFolders(disk, folder).slice(0, TOPICS_MAX)) {
    const path = firstFile(disk, `${folder}/${topic}`)
    if (path !== null) sizes.add(disk.stat(path)?.size ?? 0)
  }
  const [size = 0] = sizes
  const isOther = sizes.size === 1 && size !== fileSize && size % PAGE_SIZE !== 0
  if (isOther) throw otherSize('STORE_CONFIG_MISMATCH', folder, size, fileSize)
}

/** Returns the error for files of `size` bytes, or of an unknown size. It says what to do. */
export function otherSize(
  code: 'STORE_CONFIG_MISMATCH' | 'CONSUME_QUEUE_FILE_SIZE',
  path: string,
  size: number | null,
  configured: number,
): ApogeeError {
  const found = size === null ? 'files of a different size' : `files of ${size} bytes`
  const text =
    `${path} has ${found}, but mappedFileSizeConsumeQueue is ${configured}: set it to the size of the files, ` +
    'or remove the consumequeue directory to rebuild it from the commit log'
  return new ApogeeError(code, text)
}

function firstFile(disk: Disk, topicFolder: string): string | null {
  if (disk.stat(topicFolder)?.isFolder !== true) return null
  for (const queue of disk.list(topicFolder)) {
    if (queueOfName(queue) === -1) continue
    const file = disk.list(`${topicFolder}/${queue}`).find(isFileName)
    if (file !== undefined) return `${topicFolder}/${queue}/${file}`
  }
  return null
}
