// Apache's broker records no deletion of a topic, and leaves its messages in the log. The only trace is that the queues are
// gone: RocketMQ 5 removes the topic's folder, and RocketMQ 4 leaves it empty. But a start without the log also leaves
// empty folders, for all topics.

import type { Disk } from '@apogee/env'
import { readCheckpoints } from '../checkpoint/apogee-checkpoint.ts'
import { hasApacheRun } from '../checkpoint/lock-mark.ts'
import { savedTopics } from './sums-file.ts'
import { topicDisk } from './topic-disk.ts'
import { topicFolders } from './topic-names.ts'

/** The consume queues as Apache's broker has left them. */
export interface ApacheQueues {
  /** The topics that had queues before its run, or have a folder now. Recovery may find others. */
  readonly topics: readonly string[]
  lacksQueues(topic: string): boolean
  /** Whether the topic's missing queues can only be due to a deletion. RocketMQ 5 also deletes its consumer offsets. */
  wasDeleted(topic: string, hasOffsets: boolean): boolean
}

/** Returns null unless Apache's broker has run since this one. Call it before the store opens. Throws a DiskError. */
export function readApacheQueues(disk: Disk, root: string): ApacheQueues | null {
  if (!hasApacheRun(disk, root) || disk.exists(`${root}/consumequeue_rocksdb`)) return null
  const folder = `${root}/consumequeue`
  const topics = topicDisk(disk, root)
  const folders = new Set(topicFolders(topics, folder))
  const kept = new Set([...folders].filter((topic) => topics.list(`${folder}/${topic}`).length > 0))
  // After a crash, the first messages of a topic may not have reached their queues.
  const isComplete = kept.size > 0 && !disk.exists(`${root}/abort`)
  // New queues need new messages, which change the checkpoint. If it is unchanged, kept queues prove the log existed.
  const hadLog = readCheckpoints(disk, root).own !== null
  return {
    topics: [...folders, ...savedTopics(disk, root)],
    lacksQueues: (topic) => !kept.has(topic),
    wasDeleted: (topic, hasOffsets) =>
      isComplete && !kept.has(topic) && (folders.has(topic) ? hadLog : !hasOffsets),
  }
}
