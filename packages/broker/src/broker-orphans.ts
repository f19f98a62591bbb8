// A deletion removes all state of a topic or group, but a heartbeat or a suspended pull can add some again afterward.
// Clients can also subscribe to topics that never exist. No later deletion would remove that state, so this sweep does.

import type { Steps } from '@apogee/base'
import { isSystemGroup, topicOfLiteQueue } from '@apogee/protocol'
import type { BaseServices } from './broker-store.ts'
import type { GroupStarts } from './position/group-starts.ts'

export interface OrphanDeps
  extends Pick<BaseServices, 'consumers' | 'groups' | 'offsets' | 'stats' | 'topics'> {
  groupStarts: GroupStarts
}

export function* dropOrphans(deps: OrphanDeps, logStart: number): Steps {
  const { groupStarts, offsets, stats } = deps
  for (const table of [groupStarts.all, offsets.allPulled, stats.allGroups()]) {
    for (const [topic, groups] of table) {
      for (const group of groups.keys()) {
        if (!isInUse(deps, topic, group) && !groupStarts.hasStartedSince(group, topic, logStart)) {
          offsets.forgetPulls(topic, group)
          stats.forgetGroupOnTopic(topic, group)
        }
        yield
      }
    }
  }
}

function isInUse(deps: OrphanDeps, topic: string, group: string): boolean {
  const { consumers, groups, offsets, topics } = deps
  if (isSystemGroup(group) || topics.isSystemTopic(topic)) return true
  if (offsets.queryOffsets(group, topic) !== undefined) return true
  if (consumers.get(group)?.subscriptions.has(topic) === true) return true
  return topics.select(topicOfLiteQueue(topic)) !== undefined && groups.select(group) !== undefined
}
