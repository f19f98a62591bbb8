import type { Logger } from '@apogee/base'
import type { Clock } from '@apogee/env'
import {
  ConsumerOffsetSerializeWrapper,
  DelayOffsetSerializeWrapper,
  isReviveTopic,
  SystemTopic,
} from '@apogee/protocol'
import type { BaseServices } from './broker-store.ts'
import type { LogRange, SavedProgress } from './persist/missing-log.ts'
import { decodeTable } from './persist/tables.ts'
import type { RaftMember } from './replication/raft/raft-member.ts'
import { entriesBelow } from './schedule/entries-below.ts'
import { TimerProgress } from './timer/core/timer-progress.ts'

const NO_OFFSETS = '{"offsetTable":{}}'

/**
 * Rewinds everything that has skipped messages of a log range while it was missing, and saves the tables. Later messages of
 * the same queues are redelivered. Call it before the master's services start. Rejects if a table cannot be read or saved.
 */
export async function rewindProgress(
  { files, logBreaks, offsets, schedule, store, timers, topics }: BaseServices,
  range: LogRange,
  saved: SavedProgress & { readonly unknownStart?: number },
  log: Logger,
): Promise<void> {
  const { consumerOffset = NO_OFFSETS, delayOffset = NO_OFFSETS, timerProgress = '{}' } = saved
  /** Returns the first queue offset at or after `start` whose record is in the range, or Infinity. */
  const firstSkipped = (topic: string, queueId: number, start: number): number => {
    const from = Math.max(start, store.minOffset(topic, queueId))
    const first = from + entriesBelow(store, { topic, queueId, from }, range.from)
    return store.positionOf(topic, queueId, first) < range.to ? first : Number.POSITIVE_INFINITY
  }

  const committed = decodeTable(ConsumerOffsetSerializeWrapper, consumerOffset).offsetTable
  const pulledFrom = new Map(
    saved.broadcasts.map(([topic, queueId, offset]) => [`${queueId} ${topic}`, offset]),
  )
  for (const { group, offsets: queues, topic } of offsets.all()) {
    const isSystem = topics.isSystemTopic(topic)
    // The offset of a revive queue is that of its last finished record.
    const lag = isReviveTopic(topic) ? 1 : 0
    for (const [queueId, now] of Array.from(queues.entries())) {
      // A group without an offset may have chosen to start at the end, unless one is known to have pulled earlier.
      const pulled = saved.unknownStart ?? pulledFrom.get(`${queueId} ${topic}`)
      const start = isSystem ? -lag : (pulled ?? now)
      const then = committed.get(`${topic}@${group}`)?.get(queueId) ?? start
      const first = firstSkipped(topic, queueId, Math.min(then, now) + lag) - lag
      if (!Number.isFinite(first)) continue
      // A consumer may have skipped messages beyond its committed offset, so reset it even if that offset is unchanged.
      if (!isSystem) offsets.assignResetOffset(topic, group, queueId, Math.min(first, now))
      else if (first < 0) queues.delete(queueId)
      else if (first < now) offsets.commitOffset(group, topic, queueId, first)
      // Also record the rewind in a log break, because a pending reset does not survive a restart of the master.
      if (!isSystem && first < now) logBreaks.rewindTo(store.positionOf(topic, queueId, first))
    }
  }

  for (const [topic, queueId, offset] of saved.broadcasts) {
    const first = firstSkipped(topic, queueId, offset)
    if (Number.isFinite(first)) logBreaks.rewindTo(store.positionOf(topic, queueId, first))
  }

  const delays = decodeTable(DelayOffsetSerializeWrapper, delayOffset).offsetTable
  const levels = Array.from(schedule.offsets(), ([level, now]) => {
    const first = firstSkipped(SystemTopic.SCHEDULE, level - 1, delays.get(level) ?? 0)
    return [level, Math.min(now, first)] as const
  })
  schedule.load(levels, null)

  const before = new TimerProgress()
  before.load(timerProgress)
  if (Number.isFinite(firstSkipped(SystemTopic.TIMER, 0, before.from)))
    timers.progress.load(timerProgress)

  offsets.dataVersion.next()
  for (const file of [files.offsets, files.schedule, files.timers, files.logBreaks]) {
    file.changed()
    const error = await file.saveSoon()
    if (error !== null) throw error
  }
  log.warn(
    { event: 'log_files_returned', ...range },
    'A missing part of the commit log has returned; consumer groups, timers and delay levels that skipped its messages are rewound',
  )
}

interface LeaderDeps {
  clock: Clock
  log: Logger
  member: Pick<RaftMember, 'tables'>
  isOver: () => boolean
}

/**
 * Runs `rewindProgress` on a Raft leader whose services are stopped. It always records a log break, because an earlier
 * leader may have served consumers that keep their own offsets. For the same reason, it rewinds groups that had no offset
 * before the loss. If the rewind is not committed, the range stays in `missingLog` for the next term.
 */
export function rewindAsLeader(
  base: BaseServices,
  { clock, isOver, log, member }: LeaderDeps,
): Promise<void> {
  const { files, logBreaks, missingLog, store } = base
  const requireLead = (): void => {
    if (isOver()) throw new Error('this member lost the leadership during the rewind')
  }
  return missingLog.takeReturned(store, async (range, saved) => {
    requireLead()
    await rewindProgress(base, range, { ...saved, unknownStart: 0 }, log)
    requireLead()
    // Record the break last, because the other members remove the range from their `missingLog` when they receive it.
    logBreaks.addFork(range.from, clock.wallMs())
    member.tables.restartSnapshot()
    const error = await files.logBreaks.saveSoon()
    if (error !== null) throw error
  })
}
