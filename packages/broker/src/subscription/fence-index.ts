import type { Steps } from '@apogee/base'
import type { Fence } from './fence-record.ts'

/** The last reset of a group in one queue. */
export interface QueueReset {
  /** Log offset of the fence. */
  readonly position: number
  /** Log offset of the last reset that dropped the queue's retries; −1 for none. */
  readonly voidsBelow: number
  readonly offset: number
  isPickedUp: boolean
}

interface TopicFences {
  /** Log offset of the last reset of all queues; −1 for none. */
  position: number
  readonly queues: Map<number, QueueReset>
}

/** The log offsets of the last fences of a group; −1 for none. */
export class GroupFences {
  /** The last fence of any kind. */
  last = -1
  deleted = -1
  /** The last deletion that has removed the offsets, too. */
  offsetsDeleted = -1
  readonly topics: Map<string, TopicFences> = new Map()

  /** Returns the last reset that concerns a queue. With a `queueId` of −1, only resets of all queues count. */
  resetAt(topic: string, queueId: number): number {
    const fences = this.topics.get(topic)
    if (fences === undefined) return -1
    return Math.max(fences.position, fences.queues.get(queueId)?.voidsBelow ?? -1)
  }
}

/** Adds a fence to the fences by group. Fences must be added in the order of the log. */
export function indexFence(groups: Map<string, GroupFences>, fence: Fence, position: number): void {
  if (fence.kind === 'delete-topics') return
  if (fence.kind === 'picked-up') {
    const reset = groups.get(fence.group)?.topics.get(fence.topic)?.queues.get(fence.queueId)
    if (reset !== undefined) reset.isPickedUp = true
    return
  }
  const group = groups.get(fence.group) ?? new GroupFences()
  groups.set(fence.group, group)
  group.last = position
  if (fence.kind === 'delete') {
    group.deleted = position
    if (!fence.withOffsets) return
    group.offsetsDeleted = position
    group.topics.clear()
    return
  }
  const isPartial = fence.scope === 'queues' || fence.scope === 'message'
  const known = isPartial ? group.topics.get(fence.topic) : undefined
  const topic = known ?? { position: isPartial ? -1 : position, queues: new Map() }
  group.topics.set(fence.topic, topic)
  for (const [queueId, offset] of fence.offsets) {
    const voidsBelow = fence.scope === 'message' ? group.resetAt(fence.topic, queueId) : position
    topic.queues.set(queueId, { position, voidsBelow, offset, isPickedUp: false })
  }
}

/** Removes the fences below `logStart`. The log has no record left that they concern. */
export function* dropFencesBelow(groups: Map<string, GroupFences>, logStart: number): Steps {
  for (const [name, { last, topics }] of groups) {
    if (last < logStart) groups.delete(name)
    for (const [topic, { position, queues }] of topics) {
      for (const [queueId, reset] of queues) if (reset.position < logStart) queues.delete(queueId)
      if (queues.size === 0 && position < logStart) topics.delete(topic)
    }
    yield
  }
}
