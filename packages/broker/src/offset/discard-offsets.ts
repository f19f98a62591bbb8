import type { Logger } from '@apogee/base'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import type { ConsumerOffsetManager } from './consumer-offset-manager.ts'

interface Owners {
  log: Logger
  offsets: ConsumerOffsetManager
  topics: TopicConfigManager
}

/**
 * Corrects an offset table that may predate the deletion of a topic. If the topic was recreated, its groups are rewound:
 * without an offset, a group that consumes the new topic could start at its end.
 */
export function discardOffsets(owners: Owners, topic: string): void {
  if (owners.topics.select(topic) === undefined) owners.offsets.cleanOffsetByTopic(topic)
  else rewindGroups(owners, topic)
}

/** Restarts every group of a recreated topic at its first message. */
export function rewindGroups({ log, offsets }: Omit<Owners, 'topics'>, topic: string): void {
  const groups = offsets.whichGroupByTopic(topic)
  for (const entry of groups.flatMap((group) => offsets.entryOf(group, topic))) {
    const { group } = entry
    const before = [...entry.offsets]
    if (before.every(([, offset]) => offset === 0)) continue
    // The removal also drops pending resets, which would restore the old offsets.
    offsets.removeTable(topic, group)
    for (const [queueId] of before) offsets.commitOffset(group, topic, queueId, 0)
    log.warn(
      { event: 'offsets_of_deleted_topic', topic, group, before: Object.fromEntries(before) },
      'The offset table is older than the deletion of a topic that was recreated; a group restarts at its first message',
    )
  }
}
