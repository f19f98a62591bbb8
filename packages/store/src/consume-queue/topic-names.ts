import { isLiteQueue } from '@apogee/protocol'

/** The topics that have a folder or a loaded queue. A topic whose folder is empty is among them. */
export class TopicNames {
  readonly all: Set<string> = new Set()
  /** The queue names of lite topics. */
  readonly lite: Set<string> = new Set()

  add(topic: string): void {
    this.all.add(topic)
    if (isLiteQueue(topic)) this.lite.add(topic)
  }

  delete(topic: string): void {
    this.all.delete(topic)
    this.lite.delete(topic)
  }
}
