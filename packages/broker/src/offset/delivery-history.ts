import { GroupTable } from '@apogee/base'
import {
  type MessageExt,
  type MessageFate,
  matchesSubscription,
  type SubscriptionData,
  TOOLS_GROUP,
} from '@apogee/protocol'

/** Ranges kept for a group in one queue. The oldest is dropped first. */
export const RANGES_MAX = 64
/** The history is cleared when its estimated size exceeds this. */
const BYTES_MAX = 16 * 1024 * 1024

type Queue = Pick<MessageExt, 'topic' | 'queueId'>

interface Range {
  readonly from: number
  to: number
  /** The subscription with which the range was read; null if it was skipped. */
  readonly filter: SubscriptionData | 'expired' | null
}

/**
 * The offset ranges that each group has read or skipped since this broker became the master. A committed offset alone does
 * not distinguish the two. Kept in memory; a group that reads sequentially needs one range per queue.
 */
export class DeliveryHistory {
  private readonly table = new GroupTable<Map<number, Range[]>>()
  private bytes = 0

  /** Records that the offsets from `from` to below `to` were read with `filter`, or skipped if it is null. */
  add(group: string, queue: Queue, from: number, to: number, filter: Range['filter']): void {
    if (to <= from || group === TOOLS_GROUP) return
    if (this.bytes > BYTES_MAX) this.forget(null, null)
    const queues = this.table.get(queue.topic, group) ?? new Map<number, Range[]>()
    const ranges = queues.get(queue.queueId) ?? []
    const last = ranges.at(-1)
    if (last === undefined) this.table.set(queue.topic, group, queues.set(queue.queueId, ranges))
    else if (keyOf(last.filter) === keyOf(filter) && from >= last.from && from <= last.to) {
      last.to = Math.max(last.to, to)
      return
    }
    this.bytes += sizeOf(filter)
    if (ranges.push({ from, to, filter }) > RANGES_MAX) this.bytes -= sizeOf(ranges.shift()!.filter)
  }

  /** Null stands for all topics or all groups. */
  forget(topic: string | null, group: string | null): void {
    this.table.delete(topic, group)
    if (this.table.size === 0) this.bytes = 0
  }

  /** Returns how a group last passed a message that it has finished. */
  outcomeOf(group: string, message: MessageExt): MessageFate['outcome'] {
    const { properties, queueId, queueOffset, topic } = message
    const ranges = this.table.get(topic, group)?.get(queueId) ?? []
    const passes = ranges.filter(({ from, to }) => from <= queueOffset && queueOffset < to)
    const last = passes.at(-1)
    const delivery = passes.findLast(
      ({ filter }) => filter && filter !== 'expired' && matchesSubscription(filter, properties),
    )
    if (last === undefined) return 'unknown'
    if (last.filter === 'expired') return 'expired'
    if (last.filter === null) return delivery === undefined ? 'skipped' : 'abandoned'
    if (delivery === undefined) return 'filtered-out'
    return delivery === last ? 'consumed' : 'unknown'
  }
}

const keyOf = (filter: Range['filter']) => (filter === 'expired' ? null : filter?.subString)

function sizeOf(filter: Range['filter']): number {
  return 128 + 8 * (keyOf(filter)?.length ?? 0)
}
