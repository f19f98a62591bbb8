import type { Steps } from '@apogee/base'
import {
  inspectRecord,
  MessageConst,
  PropertyBytesLookup,
  popNormalTopicOf,
  RECORD_OK,
  RecordView,
  receivedTopicOf,
  retryTopicOf,
} from '@apogee/protocol'
import type { MessageFilter } from '@apogee/store'
import type { DeletedTopics } from '../topic/deleted-topics.ts'
import { dropFencesBelow, type GroupFences, indexFence, type QueueReset } from './fence-index.ts'
import type { Fence } from './fence-record.ts'

interface Properties {
  get(name: string): string | null | undefined
}

/**
 * The place of a retry's original. Both numbers are −1 when a client, Apache's broker or an earlier version made the
 * retry.
 */
export interface Origin {
  readonly topic: string
  readonly queueId: number
  readonly queueOffset: number
}

const view = new RecordView()
const lookup = new PropertyBytesLookup()

/**
 * The places in the log at which groups were reset, cloned into, or deleted. The check points and retries of a group that
 * lie before such a fence are void. Every service that copies one of them asks here first, so that no copy gets behind
 * the fence. A fence is therefore needed exactly as long as the log has it. FenceLog fills this table.
 */
export class Fences {
  private readonly deleted: DeletedTopics
  private readonly logged = new Map<string, GroupFences>()
  /** The fences that this master has appended, and that the log may still lose. They are in force already. */
  private readonly appended = new Map<string, GroupFences>()

  constructor(deleted: DeletedTopics) {
    this.deleted = deleted
  }

  /** Adds the next fence of the log. */
  add(fence: Fence, position: number): void {
    indexFence(this.logged, fence, position)
  }

  /** Replaces the fences that are appended but not read from the log yet. */
  setAppended(fences: Iterable<{ readonly fence: Fence; readonly position: number }>): void {
    this.appended.clear()
    for (const { fence, position } of fences) indexFence(this.appended, fence, position)
  }

  dropBelow(logStart: number): Steps {
    return dropFencesBelow(this.logged, logStart)
  }

  /** Whether any fence or deleted topic can make a record of the group at this log offset void. */
  concerns(group: string, position: number): boolean {
    return position < this.lastOf(group)
  }

  /** Returns the log offset of the newest fence or topic deletion that can concern the group. */
  lastOf(group: string): number {
    return Math.max(this.deleted.lastEnd, this.newest(group, 'last'))
  }

  /** Returns the log offset of the group's last deletion; −1 for none. */
  deletedAt(group: string): number {
    return this.newest(group, 'deleted')
  }

  /**
   * Returns the log offset below which check points say nothing about the group's offset in a queue. A group that is
   * deleted without its offsets stays behind the messages that it has received.
   */
  offsetEndOf(group: string, topic: string, queueId: number): number {
    return Math.max(
      this.deleted.voidsBelow(topic),
      this.newest(group, 'offsetsDeleted'),
      this.logged.get(group)?.resetAt(topic, queueId) ?? -1,
      this.appended.get(group)?.resetAt(topic, queueId) ?? -1,
    )
  }

  /**
   * Returns the log offset below which the group's check points and retries of a queue are void. With a `queueId` of −1,
   * only fences for all queues count.
   */
  endOf(group: string, topic: string, queueId: number): number {
    return Math.max(this.offsetEndOf(group, topic, queueId), this.deletedAt(group))
  }

  /** Like `endOf`, for check points. Those of a retry topic also end with a fence for all queues of its origin. */
  pointsEndOf(group: string, topic: string, queueId: number): number {
    const ofOrigin = this.endOf(group, popNormalTopicOf(topic, group), -1)
    return Math.max(this.endOf(group, topic, queueId), ofOrigin)
  }

  /** Whether a record in a retry topic of the group, or one that waits for that topic, is void. */
  isVoidRetry(
    group: string,
    retryTopic: string,
    position: number,
    properties: Properties,
  ): boolean {
    if (!this.concerns(group, position)) return false
    const { queueId, topic } = originOfRetry(group, retryTopic, properties)
    return position < this.endOf(group, topic, queueId)
  }

  /** Returns a filter that skips the void records of one of the group's retry topics; null when there can be none. */
  filterOf(retryTopic: string, group: string): MessageFilter | null {
    if (!this.concerns(group, 0)) return null
    const isOwn =
      retryTopic === retryTopicOf(group) || popNormalTopicOf(retryTopic, group) !== retryTopic
    if (!isOwn) return null
    return {
      needsRecord: true,
      matchesTags: () => true,
      matchesRecord: (buffer, at, size) => {
        if (inspectRecord(buffer, at, at + size, view) !== RECORD_OK) return true
        lookup.reset(buffer, view.propertiesStart, view.propertiesEnd)
        return !this.isVoidRetry(group, retryTopic, view.physicalOffset, lookup)
      },
    }
  }

  /** Returns the last reset of the group in a queue, unless the topic was deleted since. */
  resetOf(group: string, topic: string, queueId: number): QueueReset | undefined {
    const find = (groups: ReadonlyMap<string, GroupFences>): QueueReset | undefined =>
      groups.get(group)?.topics.get(topic)?.queues.get(queueId)
    const reset = find(this.appended) ?? find(this.logged)
    return reset && reset.position >= this.offsetEndOf(group, topic, queueId) ? reset : undefined
  }

  /** Yields the resets in the log that no consumer has picked up. */
  *openResets(): Generator<{ group: string; topic: string; queueId: number; offset: number }> {
    for (const [group, { topics }] of this.logged) {
      for (const [topic, { queues }] of topics) {
        for (const queueId of queues.keys()) {
          const reset = this.resetOf(group, topic, queueId)
          if (reset?.isPickedUp === false) yield { group, topic, queueId, offset: reset.offset }
        }
      }
    }
  }

  private newest(group: string, kind: 'last' | 'deleted' | 'offsetsDeleted'): number {
    return Math.max(this.logged.get(group)?.[kind] ?? -1, this.appended.get(group)?.[kind] ?? -1)
  }
}

/** Returns the origin of a record in a retry topic of the group, or of one that waits for that topic. */
export function originOfRetry(group: string, retryTopic: string, properties: Properties): Origin {
  const topic =
    retryTopic === retryTopicOf(group)
      ? receivedTopicOf(properties)
      : popNormalTopicOf(retryTopic, group)
  const place = /^(\d+):(\d+)$/.exec(properties.get(MessageConst.ORIGIN_QUEUE) ?? '')
  return { topic, queueId: Number(place?.[1] ?? -1), queueOffset: Number(place?.[2] ?? -1) }
}
