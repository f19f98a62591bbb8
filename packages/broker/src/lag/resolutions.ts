import { ApogeeError, isMalformed } from '@apogee/base'
import {
  decodeBody,
  decodeRecords,
  dlqTopicOf,
  encodeBody,
  OffsetRanges,
  RESOLUTION_QUEUE_ID,
  ResolutionRecord,
  TOOLS_GROUP,
} from '@apogee/protocol'
import type { ConsumeQueue, MessageStore } from '@apogee/store'
import { draftNew } from '../redelivery/message-drafts.ts'
import type { TopicConfig } from '../topic/topic-config.ts'

const READ = {
  maxCount: 1024,
  maxBytes: 1 << 20,
  diskMaxCount: 1024,
  diskMaxBytes: 1 << 20,
  filter: null,
}
const NO_PROPERTIES = new Uint8Array(0)
const NO_HOST = { address: new Uint8Array(4), port: 0 }

/** The resolved dead letters of one queue. */
export interface Resolved {
  readonly resent: OffsetRanges
  readonly dismissed: OffsetRanges
}

/** The content of the records of resolutions that were read so far. */
interface Loaded extends Resolved {
  /** The place in the log of the queue's oldest dead letter. When it changes, the records are read anew. */
  readonly firstPosition: number
  /** The queue offset of the next record. */
  next: number
  /** The last result of `since`, which the next page of the same run reuses. */
  recent?: Loaded & { readonly version: number }
}

interface ResolutionsDeps {
  store: MessageStore
  offsets: { queryOffset(group: string, topic: string, queueId: number): number }
}

/**
 * Knows which dead letters are resolved. Each resolution is a record in a hidden queue of the dead-letter topic itself. So
 * it is replicated like a message, is deleted with the topic, and expires no earlier than the dead letters that it names.
 */
export class Resolutions {
  private readonly deps: ResolutionsDeps
  private readonly loaded = new WeakMap<ConsumeQueue, Loaded>()

  constructor(deps: ResolutionsDeps) {
    this.deps = deps
  }

  /** Returns the resolved dead letters of a queue. Rejects when the disk cannot be read. */
  async of(group: string, queueId: number): Promise<Loaded> {
    const { offsets, store } = this.deps
    const topic = dlqTopicOf(group)
    const firstPosition = store.positionOf(topic, queueId, 0)
    const loaded = emptyAt(firstPosition, 0)
    if (firstPosition === Number.POSITIVE_INFINITY) return loaded
    const queue = store.consumeQueue(topic, queueId)
    if (this.loaded.get(queue)?.firstPosition !== firstPosition) this.loaded.set(queue, loaded)
    const known = this.loaded.get(queue)!
    while (known.next < store.maxOffset(topic, RESOLUTION_QUEUE_ID))
      await this.readOn(known, topic, queueId)
    known.dismissed.add(0, offsets.queryOffset(TOOLS_GROUP, topic, queueId))
    return known
  }

  /** Returns the dead letters that were resolved since `of` returned this `next`; none for −1. */
  async since(group: string, queueId: number, version: number): Promise<Resolved> {
    const all = await this.of(group, queueId)
    if (all.recent?.version !== version)
      all.recent = { ...emptyAt(all.firstPosition, version), version }
    while (version >= 0 && all.recent.next < all.next)
      await this.readOn(all.recent, dlqTopicOf(group), queueId)
    return all.recent
  }

  /** Whether a resolution of the group is in the log that `of` cannot read yet. */
  isPending(group: string): boolean {
    const { store } = this.deps
    const topic = dlqTopicOf(group)
    if (!store.isOpened(topic, RESOLUTION_QUEUE_ID)) return false
    const { maxOffset, nextOffset } = store.consumeQueue(topic, RESOLUTION_QUEUE_ID)
    return nextOffset > maxOffset
  }

  /** Fills the store's draft with a resolution. */
  draft(topic: TopicConfig, resolution: ResolutionRecord, nowMs: number): void {
    const { draft } = this.deps.store
    draftNew(draft, encodeBody(ResolutionRecord, resolution), NO_PROPERTIES, NO_HOST, nowMs)
    draft.topic = topic.topicName
    draft.topicBytes = topic.topicBytes
    draft.queueId = RESOLUTION_QUEUE_ID
  }

  private async readOn(loaded: Loaded, topic: string, queueId: number): Promise<void> {
    const { store } = this.deps
    const offset = Math.max(loaded.next, store.minOffset(topic, RESOLUTION_QUEUE_ID))
    const { body, next } = await new Promise<{ body: Buffer; next: number }>((resolve) => {
      store.getMessage({ ...READ, topic, queueId: RESOLUTION_QUEUE_ID, offset }, (result) => {
        resolve({ body: Buffer.from(result.body ?? NO_PROPERTIES), next: result.nextBeginOffset })
      })
    })
    const records = decodeRecords(body)
    if (isMalformed(records) || next <= loaded.next) {
      // Another request may have read the same records meanwhile.
      if (loaded.next > offset) return
      throw new ApogeeError(
        'DLQ_RESOLUTIONS_READ_FAILED',
        `the resolutions in ${topic} cannot be read`,
      )
    }
    for (const record of records) {
      const one = decodeBody(ResolutionRecord, Buffer.from(record.body))
      // The queue offsets of expired dead letters can be in use again, if their queue was removed when it was empty.
      if (
        isMalformed(one) ||
        one.queueId !== queueId ||
        one.lastPhysicalOffset < loaded.firstPosition
      )
        continue
      const ranges = one.isResent ? loaded.resent : loaded.dismissed
      for (const [from, to] of new OffsetRanges(one.offsets)) ranges.add(from, to)
    }
    loaded.next = next
  }
}

function emptyAt(firstPosition: number, next: number): Loaded {
  return { firstPosition, next, resent: new OffsetRanges(), dismissed: new OffsetRanges() }
}
