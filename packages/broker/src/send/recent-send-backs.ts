import { type Clock, IdleCache } from '@apogee/env'
import { MessageConst, type MessageExt, offsetMsgIdOf, RESOLUTION_QUEUE_ID } from '@apogee/protocol'
import { type MessageStore, ReadFor } from '@apogee/store'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import type { CopyPlace } from '../redelivery/failed-copy.ts'
import { holdsCopies } from '../rights/source-topics.ts'
import type { Fences } from '../subscription/fences.ts'

const MESSAGES_MAX = 50_000
/** Enough for a message and its 16 default retries, twice. */
const RECORDS_PER_MESSAGE_MAX = 34
/** Longer than the five minutes that Kubernetes waits in a crash loop. */
const IDLE_MS = 330_000
/** Producers can set ORIGIN_MESSAGE_ID to any text. */
const ID_LENGTH_MAX = 64

interface RecentSendBacksDeps {
  readonly clock: Clock
  readonly fences: Fences
  readonly offsets: ConsumerOffsetManager
  readonly store: MessageStore
}

interface SendBackOf {
  readonly group: string
  readonly message: MessageExt
  readonly to: CopyPlace & { readonly isDead: boolean }
}

interface StoredCopy {
  readonly physicalOffset: number
  /** The earliest store time that the copy can have in its queue. */
  readonly dueMs: number
}

/** The newest retry or dead letter of a message. */
interface Entry extends StoredCopy {
  readonly queueId: number
  /** The log offsets of the message and its retries that have been sent back. */
  readonly records: readonly number[]
  /** The number of resolutions of the group's dead letters before this one. */
  readonly resolutions: number
}

/**
 * Detects a repeated send-back. A consumer that restarts before it commits sends the same record back again, and a copy
 * for each request would double the retries with each restart. A request counts as repeated only while the group still has
 * a copy ahead of it. The table is in memory, so a missing entry costs a duplicate and never a message.
 */
export class RecentSendBacks {
  private readonly deps: RecentSendBacksDeps
  private readonly entries: IdleCache<string, Entry>
  private readonly running = new Map<string, Promise<unknown>>()

  constructor(deps: RecentSendBacksDeps, messagesMax: number = MESSAGES_MAX) {
    this.deps = deps
    this.entries = new IdleCache(deps.clock, () => messagesMax, IDLE_MS)
  }

  /** Runs the requests for one message one at a time, because each needs the outcome of the previous one. */
  async inTurn<T>(request: SendBackOf, work: () => Promise<T>): Promise<T> {
    const key = keyOf(request)
    const result = this.running.get(key)?.then(work, work) ?? work()
    this.running.set(key, result)
    try {
      return await result
    } finally {
      if (this.running.get(key) === result) this.running.delete(key)
    }
  }

  async isRepeated(request: SendBackOf): Promise<boolean> {
    const { group, message, to } = request
    const entry = this.entries.get(keyOf(request))
    if (entry === undefined || !entry.records.includes(message.physicalOffset)) return false
    const isOpen = to.isDead
      ? entry.resolutions === this.resolutionsOf(request)
      : await this.isUnconsumed(entry, request)
    return isOpen && !this.deps.fences.concerns(group, entry.physicalOffset)
  }

  stored(request: SendBackOf, { dueMs, physicalOffset }: StoredCopy): void {
    const key = keyOf(request)
    const earlier = this.entries.get(key)?.records ?? []
    const records = [...earlier, request.message.physicalOffset].slice(-RECORDS_PER_MESSAGE_MAX)
    const resolutions = this.resolutionsOf(request)
    this.entries.set(key, {
      dueMs,
      physicalOffset,
      queueId: request.to.queueId,
      records,
      resolutions,
    })
  }

  private resolutionsOf({ to }: SendBackOf): number {
    return to.isDead ? this.deps.store.maxOffset(to.topic.topicName, RESOLUTION_QUEUE_ID) : 0
  }

  /** A retry gets its queue offset only when it is due, so it is compared with the last consumed one by time. */
  private async isUnconsumed(
    { dueMs, queueId }: Entry,
    { group, to }: SendBackOf,
  ): Promise<boolean> {
    const { offsets, store } = this.deps
    const { readQueueNums, topicName } = to.topic
    if (queueId >= readQueueNums) return false
    const committed = offsets.queryOffset(group, topicName, queueId)
    if (committed <= store.minOffset(topicName, queueId)) return true
    const consumedMs = await store.storeTime(topicName, queueId, committed - 1, ReadFor.write)
    return consumedMs >= 0 && consumedMs < dueMs
  }
}

/** A message and its retries share a key. `join` makes a flat string, which does not retain the message's properties. */
function keyOf({ message, to }: SendBackOf): string {
  const origin =
    holdsCopies(message.topic) && message.properties.get(MessageConst.ORIGIN_MESSAGE_ID)
  return [to.topic.topicName, (origin || offsetMsgIdOf(message)).slice(0, ID_LENGTH_MAX)].join(' ')
}
