// A broker whose log begins behind all records of a queue cannot learn from the log where that queue ends. The snapshots of
// a Raft group tell it (RaftQueues), and a slave asks its master (QueueStarts). This file is the last resort, for a broker
// that has become the master before either has happened, or that has followed an earlier version.

import type { Logger } from '@apogee/base'
import { isReviveTopic, isSystemGroup, SystemTopic } from '@apogee/protocol'
import type { MessageStore } from '@apogee/store'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import type { ScheduleMessageService } from '../schedule/schedule-message-service.ts'
import type { TimerMessageService } from '../timer/timer-message-service.ts'

export interface ProgressOwners {
  offsets: ConsumerOffsetManager
  schedule: ScheduleMessageService
  timers: TimerMessageService
  store: Pick<MessageStore, 'advanceQueue' | 'minPhysicalOffset'>
}

/**
 * Makes each emptied queue of the broker's own services continue behind the progress of its service. A service would
 * otherwise take new records for finished ones. Call this before the services of a master start.
 */
export function advanceToProgress(owners: ProgressOwners, log: Logger): void {
  if (owners.store.minPhysicalOffset === 0) return
  for (const [topic, queueId, offset] of progressOf(owners)) {
    try {
      if (offset > 0) owners.store.advanceQueue(topic, queueId, offset)
    } catch (err) {
      log.error(
        { event: 'queue_advance_failed', topic, queueId, offset, err },
        'An empty consume queue could not be advanced to the saved progress; new messages in it may be skipped',
      )
    }
  }
}

/** Yields the offset behind the last record of each queue that a service has finished. */
function* progressOf({
  offsets,
  schedule,
  timers,
}: ProgressOwners): Generator<readonly [topic: string, queueId: number, offset: number]> {
  for (const [level, offset] of schedule.offsets()) yield [SystemTopic.SCHEDULE, level - 1, offset]
  const { delivered, from } = timers.progress
  yield [SystemTopic.TIMER, 0, Math.max(from, ...delivered.map(({ queueOffset }) => queueOffset))]
  for (const { group, offsets: queues, topic } of offsets.all()) {
    const isOfTransactions = topic === SystemTopic.TRANS_HALF || topic === SystemTopic.TRANS_OP_HALF
    if (!(isOfTransactions || isReviveTopic(topic)) || !isSystemGroup(group)) continue
    // The offset of a revive queue names the last finished record, not the next one.
    const shift = isOfTransactions ? 0 : 1
    for (const [queueId, offset] of queues.entries()) yield [topic, queueId, offset + shift]
  }
}
