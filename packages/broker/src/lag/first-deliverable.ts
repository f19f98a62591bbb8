import { isMalformed } from '@apogee/base'
import { decodeRecords, type MessageExt } from '@apogee/protocol'
import type { ConsumeQueue, MessageFilter, MessageStore } from '@apogee/store'
import type { MessageExpiry } from '../limits/message-expiry.ts'

/** Reads in one search. Each examines up to 800 messages. */
const READS_MAX = 64
const READ_BYTES = 1 << 20
const RETRIES_AT_ONCE = 256

/** A part of a queue: from `offset` to below `maxOffset`. */
interface Range {
  readonly topic: string
  readonly queueId: number
  readonly offset: number
  readonly maxOffset: number
}

/**
 * Finds the first message in a range that a group would receive. A search resolves to `maxOffset` if there is none, and to
 * undefined if it has reached its limit or the queue cannot be read.
 */
export class FirstDeliverable {
  private readonly deps: { store: MessageStore; expiry: MessageExpiry }
  /** The offsets that a filter is known not to match, so that the next search continues where the last one ended. */
  private readonly unmatched = new WeakMap<
    ConsumeQueue,
    WeakMap<MessageFilter, { from: number; to: number }>
  >()

  constructor(deps: FirstDeliverable['deps']) {
    this.deps = deps
  }

  async matching(range: Range, filter: MessageFilter): Promise<number | undefined> {
    const { maxOffset, offset, queueId, topic } = range
    const queue = this.deps.store.consumeQueue(topic, queueId)
    const byFilter = this.unmatched.get(queue) ?? new WeakMap()
    this.unmatched.set(queue, byFilter)
    let known: { from: number; to: number } | undefined = byFilter.get(filter)
    if (known === undefined || offset < known.from || offset > known.to) {
      known = { from: offset, to: offset }
      byFilter.set(filter, known)
    }
    for (let reads = 0; reads < READS_MAX && known.to < maxOffset; reads++) {
      const read = await this.read({ ...range, offset: known.to }, filter, 1)
      if (read === null) return undefined
      if (read.messages.length > 0) return read.messages[0]!.queueOffset
      known.to = Math.max(known.to, read.next)
    }
    return known.to >= maxOffset ? maxOffset : undefined
  }

  /** For a retry topic, whose messages do not expire in order. Nothing is remembered, because a TTL can change. */
  async unexpired(range: Range, group: string): Promise<number | undefined> {
    let { offset } = range
    for (let reads = 0; reads < READS_MAX && offset < range.maxOffset; reads++) {
      const read = await this.read({ ...range, offset }, null, RETRIES_AT_ONCE)
      if (read === null) return undefined
      for (const retry of read.messages) {
        if (!(await this.deps.expiry.isExpired(group, retry))) return retry.queueOffset
      }
      offset = read.next
    }
    return offset >= range.maxOffset ? range.maxOffset : undefined
  }

  /** Resolves to null if the read makes no progress. */
  private read(
    { offset, queueId, topic }: Range,
    filter: MessageFilter | null,
    count: number,
  ): Promise<{ messages: MessageExt[]; next: number } | null> {
    const limits = {
      maxCount: count,
      diskMaxCount: count,
      maxBytes: READ_BYTES,
      diskMaxBytes: READ_BYTES,
    }
    return new Promise((resolve) => {
      this.deps.store.getMessage({ ...limits, topic, queueId, offset, filter }, (result) => {
        const messages = decodeRecords(Buffer.from(result.body ?? []))
        const next = result.nextBeginOffset
        resolve(isMalformed(messages) || next <= offset ? null : { messages, next })
      })
    })
  }
}
