import { type Clock, IdleCache } from '@apogee/env'
import {
  MessageConst,
  type MessageExt,
  offsetMsgIdOf,
  RESOLUTION_QUEUE_ID,
  TOOLS_GROUP,
} from '@apogee/protocol'
import type { MessageStore } from '@apogee/store'
import type { ConsumerManager } from '../clients/consumer-manager.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import type { CopyPlace } from '../redelivery/failed-copy.ts'
import { holdsCopies } from '../rights/source-topics.ts'
import type { Fences } from '../subscription/fences.ts'

const MESSAGES_MAX = 50_000
/** Enough for the retries of a message whose consumer restarts 16 times without a commit. */
const RECORDS_PER_MESSAGE_MAX = 137
/** Longer than the five minutes that Kubernetes waits in a crash loop. */
const IDLE_MS = 330_000
/** Producers can set ORIGIN_MESSAGE_ID to any text. */
const ID_LENGTH_MAX = 64

interface RecentSendBacksDeps {
  readonly clock: Clock
  readonly consumers: ConsumerManager
  readonly fences: Fences
  readonly offsets: ConsumerOffsetManager
  readonly store: MessageStore
}

interface SendBackOf {
  readonly group: string
  readonly message: MessageExt
  /** The requested delay level. With 0, the broker chooses the delay. */
  readonly delayLevel: number
  readonly to: CopyPlace & { readonly isDead: boolean }
}

interface StoredCopy {
  readonly physicalOffset: number
  /** The wall time before which the copy is not delivered. */
  readonly dueMs: number
}

/** The newest retry or dead letter of a message. */
interface Entry extends StoredCopy {
  /** `dueMs` on the monotonic clock, because the wall clock can be set back after the delivery. */
  readonly dueMonotonicMs: number
  /** The log offsets of the message and its retries that have been sent back. */
  readonly records: readonly number[]
  /** The number of resolutions of the group's dead letters before this one. */
  readonly resolutions: number
}

/**
 * Detects a repeated send-back. A consumer that restarts before it commits sends the same record back again, and a copy
 * for each request would double the retries with each restart. A request counts as repeated only while nobody can have
 * read the last copy. Committed offsets do not show that, because a consumer may keep its own.
 * The table is in memory, so a missing entry costs a duplicate and never a message.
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

  isRepeated(request: SendBackOf): boolean {
    const { clock, consumers, fences } = this.deps
    const { group, message, to } = request
    // The application of a pull consumer requests each retry itself.
    if (consumers.get(group)?.mode.consumeType === 'CONSUME_ACTIVELY') return false
    const entry = this.entries.get(keyOf(request))
    if (entry === undefined || !entry.records.includes(message.physicalOffset)) return false
    const isUnread = to.isDead
      ? entry.resolutions === this.resolutionsOf(request) && !this.hasReaders(to.topic.topicName)
      : clock.wallMs() < entry.dueMs && clock.monotonicMs() < entry.dueMonotonicMs
    return isUnread && !fences.concerns(group, entry.physicalOffset)
  }

  stored(request: SendBackOf, { dueMs, physicalOffset }: StoredCopy): void {
    const key = keyOf(request)
    const earlier = this.entries.get(key)?.records ?? []
    const records = [...earlier, request.message.physicalOffset].slice(-RECORDS_PER_MESSAGE_MAX)
    const resolutions = this.resolutionsOf(request)
    const { clock } = this.deps
    const dueMonotonicMs = clock.monotonicMs() + dueMs - clock.wallMs()
    this.entries.set(key, { dueMs, dueMonotonicMs, physicalOffset, records, resolutions })
  }

  private resolutionsOf({ to }: SendBackOf): number {
    return to.isDead ? this.deps.store.maxOffset(to.topic.topicName, RESOLUTION_QUEUE_ID) : 0
  }

  private hasReaders(topic: string): boolean {
    const { offsets } = this.deps
    const groups = [...offsets.groupsOf(topic), ...(offsets.allPulled.get(topic)?.keys() ?? [])]
    return groups.some((group) => group !== TOOLS_GROUP)
  }
}

/** A message and its retries share a key. `join` makes a flat string, which does not retain the message's properties. */
function keyOf({ delayLevel, message, to }: SendBackOf): string {
  const origin =
    holdsCopies(message.topic) && message.properties.get(MessageConst.ORIGIN_MESSAGE_ID)
  const id = (origin || offsetMsgIdOf(message)).slice(0, ID_LENGTH_MAX)
  return [to.topic.topicName, to.isDead ? -1 : delayLevel, id].join(' ')
}
