import { type OrderLock, POINT_MESSAGES_MAX, type PopQueue } from './check-point.ts'

/** In `OrderLock.times`: the lock only remembers the message, and no consumer has received it with this lock. */
export const NOT_DELIVERED = -1

/** The content of the next lock of a queue that is received in order. */
export interface OrderedBatch {
  /** Queue offsets of the messages that the consumer gets. */
  readonly delivered: readonly number[]
  /** Queue offsets of the messages of the lock: the delivered ones, and those that it remembers from the last lock. */
  readonly offsets: readonly number[]
  /** Bits of the messages that were acknowledged under an earlier lock. */
  readonly done: number
  /** See `OrderLock.times`. */
  readonly times: ReadonlyMap<number, number>
}

/**
 * Decides what a consumer gets of the messages at `read`, which were read from `startOffset` on.
 *
 * The group's offset stays at its first unacknowledged message, so a read also finds messages behind it that are
 * acknowledged. These are not delivered again, and the next lock remembers them until the offset has passed them. It
 * also remembers the messages that a smaller batch leaves behind, because no filter may skip one that has failed.
 *
 * Only the first unacknowledged message counts a failed attempt. A consumer that keeps the order does not begin those
 * behind it, so they must not reach the dead letters together with it.
 */
export function orderedBatch(
  queue: PopQueue,
  startOffset: number,
  read: readonly number[],
  attemptId: string | null,
): OrderedBatch {
  const times = new Map<number, number>()
  const last = queue.order
  if (last === null || !continues(last, startOffset)) {
    return { delivered: read, offsets: read, done: 0, times }
  }
  const acknowledged = last.point.offsetsOf(last.point.done)
  const delivered = read.filter((offset) => !acknowledged.includes(offset))
  const skipped = acknowledged.filter(
    (offset) => offset >= startOffset && offset < read.at(-1)! && !read.includes(offset),
  )
  const behind = last.point.offsets.filter((offset) => offset > read.at(-1)!)
  const remembered = [...skipped, ...behind].slice(0, POINT_MESSAGES_MAX - read.length)
  const offsets = [...read, ...remembered].sort((a, b) => a - b)
  let done = 0
  for (const [index, offset] of offsets.entries()) {
    if (acknowledged.includes(offset)) done |= 1 << index
    else if (offset > read.at(-1)!) times.set(offset, NOT_DELIVERED)
  }
  const failures = failuresOfFirst(last, attemptId)
  if (failures > 0 && delivered.includes(last.nextOffset)) times.set(last.nextOffset, failures)
  return { delivered, offsets, done, times }
}

/**
 * Whether a read goes on with the unacknowledged messages of a lock. It does not after the group was sent back. After a
 * crash, the group's offset can be ahead of the acknowledgements that the lock knows.
 */
function continues({ point }: OrderLock, startOffset: number): boolean {
  if (point.isDone || point.epoch !== point.queue.epoch) return false
  return startOffset >= point.startOffset
}

function failuresOfFirst(last: OrderLock, attemptId: string | null): number {
  const before = last.times.get(last.nextOffset) ?? 0
  if (before === NOT_DELIVERED) return 0
  const isRepeated = last.attemptId !== '' && last.attemptId === attemptId
  return isRepeated || last.point.isSuspended ? before : before + 1
}
