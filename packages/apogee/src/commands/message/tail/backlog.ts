import type { ShownMessage } from '../message-view.ts'
import type { TailTrouble } from './live-tail.ts'
import type { QueueTail } from './queue-tail.ts'

/** A queue and the offset at which its stored messages end. */
export interface BacklogQueue {
  readonly tail: QueueTail
  readonly endOffset: number
}

interface Head {
  readonly source: BacklogQueue
  buffer: ShownMessage[]
  place: number
}

/**
 * Yields the stored messages of several queues, merged by the time at which they were stored. Each queue keeps its
 * order. A queue that cannot be read is reported to `trouble`, and the others continue.
 */
export async function* mergedBacklog(
  sources: readonly BacklogQueue[],
  signal: AbortSignal,
  trouble: TailTrouble,
): AsyncGenerator<ShownMessage> {
  let heads: Head[] = sources.map((source) => ({ source, buffer: [], place: 0 }))
  while (!signal.aborted) {
    const fillOrTell = (head: Head): Promise<void> =>
      fill(head, signal).catch((error: unknown) => trouble(head.source.tail.queue, error))
    await Promise.all(heads.map(fillOrTell))
    heads = heads.filter(({ buffer, place }) => place < buffer.length)
    if (heads.length === 0) return
    // Stop when a buffer is empty: the next message of its queue may be the earliest of all, so the buffer must be
    // filled first.
    while (heads.every(({ buffer, place }) => place < buffer.length)) {
      const first = earliest(heads)
      yield first.buffer[first.place]!
      first.place += 1
    }
  }
}

/** Reads until the buffer has a message, or the queue has no more. */
async function fill(head: Head, signal: AbortSignal): Promise<void> {
  const { tail, endOffset } = head.source
  while (head.place >= head.buffer.length && tail.nextOffset < endOffset && !signal.aborted) {
    const before = tail.nextOffset
    const messages = await tail.read(false)
    head.buffer = messages.filter(({ queueOffset }) => queueOffset < endOffset)
    head.place = 0
    if (messages.length > head.buffer.length) tail.nextOffset = endOffset
    // When the broker returns neither messages nor a new offset, there is nothing more.
    if (tail.nextOffset <= before && head.buffer.length === 0) return
  }
}

function earliest(heads: readonly Head[]): Head {
  let first = heads[0]!
  for (const head of heads) {
    const time = head.buffer[head.place]!.storeTimestamp
    if (time < first.buffer[first.place]!.storeTimestamp) first = head
  }
  return first
}
