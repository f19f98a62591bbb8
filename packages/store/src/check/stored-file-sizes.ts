import type { Disk } from '@apogee/env'
import { queueOfName, UNIT_SIZE } from '../consume-queue/layout.ts'
import { topicFolders } from '../consume-queue/topic-names.ts'
import { isIndexName } from '../index-file/file-name.ts'
import { inferFileSize } from './file-sizes.ts'

/** All queues of a store have files of one size, so a sample is enough. */
const TOPICS_MAX = 20

/** Returns the size of each kind of file in a store, which may be in use; null if it has none. Throws a DiskError. */
export function storedFileSizes(
  disk: Disk,
  root: string,
  commitLogFolder: string,
): Record<'commitLog' | 'consumeQueue' | 'index', number | null> {
  const queues = topicFolders(disk, `${root}/consumequeue`)
    .slice(0, TOPICS_MAX)
    .flatMap((topic) => {
      const folder = `${root}/consumequeue/${topic}`
      const ids = disk.list(folder).filter((name) => queueOfName(name) !== -1)
      return ids.map((id) => `${folder}/${id}`)
    })
  const indexSizes = disk
    .list(`${root}/index`)
    .filter(isIndexName)
    .map((name) => disk.stat(`${root}/index/${name}`)?.size ?? 0)
  return {
    commitLog: inferFileSize(disk, [commitLogFolder], 1),
    consumeQueue: inferFileSize(disk, queues, UNIT_SIZE),
    index: Math.max(0, ...indexSizes) || null,
  }
}
