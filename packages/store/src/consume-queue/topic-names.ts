import { MultiMap } from '@apogee/base'
import type { Disk } from '@apogee/env'
import { isLiteQueue, topicOfLiteQueue } from '@apogee/protocol'

/** With rocksdbCQDoubleWriteEnable, Apache keeps files such as CURRENT and 000004.log beside the topics. */
const MAY_BE_FILE = /^[A-Z]+(-\d+)?$|\./

/** Lists the topics in consumequeue/. Throws a DiskError. */
export function topicFolders(disk: Disk, folder: string): string[] {
  return disk
    .list(folder)
    .filter((name) => !MAY_BE_FILE.test(name) || disk.stat(`${folder}/${name}`)?.isFolder === true)
}

/** The topics that have a folder or a loaded queue. A topic whose folder is empty is among them. */
export class TopicNames {
  readonly all: Set<string> = new Set()
  /** The queue names of lite topics. */
  readonly lite: Set<string> = new Set()
  readonly liteByTopic: MultiMap<string> = new MultiMap()

  add(topic: string): void {
    this.all.add(topic)
    if (!isLiteQueue(topic)) return
    this.lite.add(topic)
    this.liteByTopic.add(topicOfLiteQueue(topic), topic)
  }

  delete(topic: string): void {
    this.all.delete(topic)
    if (this.lite.delete(topic)) this.liteByTopic.delete(topicOfLiteQueue(topic), topic)
  }
}
