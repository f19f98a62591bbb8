import type { Logger } from '@apogee/base'
import type { Clock } from '@apogee/env'
import { ConsumeInitMode, isLiteQueue, isRetryTopic } from '@apogee/protocol'
import type { MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { ConsumerOffsetManager } from '../../offset/consumer-offset-manager.ts'
import type { GroupStarts } from '../../position/group-starts.ts'
import type { RetryOwners } from '../../topic/retry-owners.ts'
import type { PopQueue } from '../core/check-point.ts'

/** While queues cannot be loaded, one of them is logged in this time. */
const QUIET_MS = 1000

export interface PopOffsetsDeps {
  store: MessageStore
  clock: Clock
  log: Logger
  offsets: ConsumerOffsetManager
  retryOwners: RetryOwners
  groupStarts: GroupStarts
}

/**
 * The offsets at which groups read on by POP. They are the committed offsets, as for pulls, so that a group can change
 * between POP and pulls.
 */
export class PopOffsets {
  private readonly config: BrokerConfig
  private readonly deps: PopOffsetsDeps
  /** Monotonic time before which no further queue is logged that cannot be loaded. */
  private quietUntilMs = 0

  constructor(config: BrokerConfig, deps: PopOffsetsDeps) {
    this.config = config
    this.deps = deps
  }

  /** Returns the offset of the next read, or −1 for a queue that the group has not read yet. */
  next(queue: PopQueue): number {
    if (queue.storing > 0) return queue.next
    const { offsets, store } = this.deps
    const { group, queueId, topic } = queue
    const offset = offsets.queryOffset(group, topic, queueId)
    if (offset <= store.maxOffset(topic, queueId)) return offset
    // The offset is from a longer queue when it is beyond all messages, also those that are not visible yet. The group goes
    // on where a pull would send it. It would otherwise get no message until the queue is as long again.
    const { nextOffset, openedEnd } = store.consumeQueue(topic, queueId)
    return offset <= nextOffset ? offset : openedEnd
  }

  /**
   * Like `remainingCount`, but returns −1 when the queue cannot be loaded from disk, as happens at its first use. Other
   * queues can be read all the same.
   */
  restIfLoaded(queue: PopQueue): number {
    try {
      return this.remainingCount(queue)
    } catch (err) {
      const { clock, log } = this.deps
      const { queueId, topic } = queue
      const nowMs = clock.monotonicMs()
      if (nowMs >= this.quietUntilMs) {
        log.error(
          { event: 'pop_queue_load_failed', topic, queueId, err },
          'A consume queue could not be loaded; POP requests skip it until it loads',
        )
        this.quietUntilMs = nowMs + QUIET_MS
      }
      return -1
    }
  }

  /** Number of messages that the group has not received from the queue yet. Throws when the queue cannot be loaded. */
  remainingCount(queue: PopQueue): number {
    const { store } = this.deps
    const max = store.maxOffset(queue.topic, queue.queueId)
    if (max === 0) return 0
    const next = this.next(queue)
    return Math.max(0, max - (next < 0 ? store.minOffset(queue.topic, queue.queueId) : next))
  }

  /**
   * Returns the offset of the next read. Takes an offset to which an operator has reset the group, and gives a new group
   * its first offset. Returns −1 when the group can have no more offsets (offsetsMax).
   */
  begin(queue: PopQueue, initMode: number): number {
    const { offsets } = this.deps
    const { group, queueId, topic } = queue
    const reset = offsets.queryThenEraseResetOffset(topic, group, queueId)
    if (reset >= 0) {
      queue.epoch++
      queue.next = reset
      return reset
    }
    if (!queue.isMarked) {
      queue.isMarked = true
      this.mark(queue)
    }
    const next = this.next(queue)
    if (next >= 0) return next
    if (offsets.queryOffsets(group, topic) === undefined && !isRetryTopic(topic))
      this.deps.groupStarts.warnOfTimestamp(group, topic)
    const first = this.first(queue, queueId, initMode)
    if (!offsets.commitOffset(group, topic, queueId, first)) return -1
    offsets.history.add(group, queue, 0, first, null)
    this.deps.groupStarts.commit(group, topic, (id) => this.first(queue, id, initMode))
    return first
  }

  get history(): ConsumerOffsetManager['history'] {
    return this.deps.offsets.history
  }

  /** See GroupStarts.confirm. */
  confirmStart(group: string, topic: string): Promise<void> | null {
    this.deps.groupStarts.subscribed(group, topic)
    return this.deps.groupStarts.confirm(group, topic)
  }

  /** Gives a new group its offset in an empty queue, so that its start is stored before any message arrives. */
  beginEmpty(queue: PopQueue, initMode: number): void {
    if (this.next(queue) < 0 && !isRetryTopic(queue.topic)) this.begin(queue, initMode)
  }

  /** Gives the group an offset in its retry topic. Slaves know by it that the group receives by POP: see `isProgress`. */
  mark({ group, topic }: PopQueue): void {
    const { offsets, retryOwners } = this.deps
    // The messages of lite topics come again in their own queue.
    if (isRetryTopic(topic) || isLiteQueue(topic)) return
    const retryTopic = retryOwners.popNameOf(group, topic)
    if (offsets.queryOffset(group, retryTopic, 0) < 0) offsets.commitOffset(group, retryTopic, 0, 0)
  }

  /** The messages before `offset` were received, and their check point is stored. */
  commit(queue: PopQueue, offset: number): void {
    const { group, queueId, topic } = queue
    const next = queue.storing === 0 ? queue.next : offset
    this.deps.offsets.commitOffset(group, topic, queueId, next)
  }

  /** The group's offset moves to `offset`, as nothing before it is left to read. */
  advance(queue: PopQueue, offset: number): void {
    queue.next = offset
    // While check points are being stored, the committed offset must not pass them.
    if (queue.storing > 0) return
    this.deps.offsets.commitOffset(queue.group, queue.topic, queue.queueId, offset)
  }

  /**
   * As on Apache's broker, a new group that wants only new messages begins with the newest one before its start, or with
   * the first one of a young topic. A group with a timestamp gets nothing from before its start.
   */
  private first({ group, topic }: PopQueue, queueId: number, initMode: number): number {
    const { groupStarts, store } = this.deps
    const min = store.minOffset(topic, queueId)
    if (initMode === ConsumeInitMode.MIN || isRetryTopic(topic)) return min
    const readsYoung =
      this.config.values.initPopOffsetByCheckMsgInMem && !groupStarts.isFromTimestamp(group)
    try {
      const latest = groupStarts.latest(group, topic, queueId, readsYoung)
      // Without a recorded start, as in a lite topic, the newest message may be the one that the request has waited for.
      const isExact = groupStarts.covers(group, topic) && groupStarts.isFromTimestamp(group)
      return isExact ? latest : Math.max(min, latest - 1)
    } catch {
      // The queue cannot be read at the moment. Its first offset skips nothing.
      return min
    }
  }
}
