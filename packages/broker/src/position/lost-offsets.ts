import { isSystemGroup } from '@apogee/protocol'
import type { MessageStore } from '@apogee/store'
import type { ConsumerOffsetManager, LoadedOffsets } from '../offset/consumer-offset-manager.ts'
import { offsetAt } from './offset-at.ts'

export interface LostOffsetsDeps {
  store: MessageStore
  offsets: ConsumerOffsetManager
  /** The offsets that this member holds for a leader. */
  slaveOffsets: {
    all(): Iterable<QueueOffset>
    among(entries: LoadedOffsets[]): QueueOffset[]
    committed(group: string, topic: string, queueId: number, offset: number): void
  }
}

interface QueueOffset {
  readonly group: string
  readonly topic: string
  readonly queueId: number
  readonly offset: number
}

/**
 * Lowers the offsets that a Raft member accepted before it knew that the log after `position` is lost. They may count
 * messages that no longer exist, and PositionGuard trusts every stored offset. Throws a DiskError.
 */
export function lowerLostOffsets(
  { offsets, slaveOffsets, store }: LostOffsetsDeps,
  accepted: readonly QueueOffset[],
  position: number,
): void {
  for (const { group, offset, queueId, topic } of accepted) {
    if (isSystemGroup(group)) continue
    const end = offsetAt(store, topic, queueId, position)
    if (offset <= end) continue
    const entries = [{ group, topic, offsets: [[queueId, end] as const] }]
    offsets.merge(entries)
    if (slaveOffsets.among(entries).length > 0) slaveOffsets.committed(group, topic, queueId, end)
  }
}

export function committedOffsets({ offsets }: Pick<LostOffsetsDeps, 'offsets'>): QueueOffset[] {
  return [...offsets.all()].flatMap(({ group, offsets: queues, topic }) =>
    [...queues.entries()].map(([queueId, offset]) => ({ group, topic, queueId, offset })),
  )
}
