import { MultiMap } from '@apogee/base'
import { isRetryTopic, RETRY_GROUP_TOPIC_PREFIX } from '@apogee/protocol'

/** Returns each pair of group and topic whose POP retry topic could have this name. */
export function popReadersFitting(name: string): { group: string; topic: string }[] {
  if (!isRetryTopic(name)) return []
  const text = name.slice(RETRY_GROUP_TOPIC_PREFIX.length)
  const separators = text.matchAll(text.includes('+') ? /\+/g : /_/g)
  return Array.from(separators, ({ index }) => ({
    group: text.slice(0, index),
    topic: text.slice(index + 1),
  }))
}

/** Indexes the names of the existing topics by `popReadersFitting`. RetryOwners decides who owns them. */
export class RetryNames {
  readonly byGroup: MultiMap<string> = new MultiMap()
  readonly byTopic: MultiMap<string> = new MultiMap()

  add(name: string): void {
    for (const { group, topic } of popReadersFitting(name)) {
      this.byGroup.add(group, name)
      this.byTopic.add(topic, name)
    }
  }

  delete(name: string): void {
    for (const { group, topic } of popReadersFitting(name)) {
      this.byGroup.delete(group, name)
      this.byTopic.delete(topic, name)
    }
  }
}
