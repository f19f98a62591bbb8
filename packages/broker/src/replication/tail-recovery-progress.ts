// Merges a slave's delivery progress for delay levels and timers into the progress of a starting master.
import { SystemTopic } from '@apogee/protocol'
import type { MessageStore } from '@apogee/store'
import type { LogBreak } from '../position/log-breaks.ts'
import { offsetAt } from '../position/offset-at.ts'
import type { ScheduleMessageService } from '../schedule/schedule-message-service.ts'
import { TimerProgress } from '../timer/core/timer-progress.ts'
import type { TimerMessageService } from '../timer/timer-message-service.ts'
import type { MasterTables } from './slave/master-tables.ts'

interface ProgressOwners {
  store: MessageStore
  schedule: Pick<ScheduleMessageService, 'load' | 'offsets' | 'onChange'>
  timers: Pick<TimerMessageService, 'forgetApacheFiles' | 'onChange' | 'progress'>
}

export interface Merge {
  /** Whether the slave's tables replace the master's. */
  readonly isReplaced: boolean
  /** See missedRewind. */
  readonly rewoundTo: number | null
}

/**
 * Returns the log position of a rewind that the slave has missed, or null. A master rewinds when missing messages return,
 * and records that as a fork. The slave's progress from before the rewind (`slaveMs`) must not undo it. If the slave's log
 * was chosen to resolve a divergence, the newest fork is that divergence and not a rewind.
 */
export function missedRewind(
  breaks: readonly LogBreak[],
  slaveMs: number,
  isReplaced: boolean,
): number | null {
  const forks = breaks.filter(({ isFork }) => isFork)
  const divergedAt = isReplaced ? (forks.at(-1)?.position ?? 0) : Infinity
  const missed = forks.find(({ atMs, position }) => position < divergedAt && atMs > slaveMs)
  return missed?.position ?? null
}

/** Rejects as MasterTables does. */
export async function mergeProgress(
  { schedule, store, timers }: ProgressOwners,
  slave: Pick<MasterTables, 'delays' | 'timers'>,
  { isReplaced, rewoundTo }: Merge,
): Promise<void> {
  if (rewoundTo !== null && !isReplaced) return
  /**
   * Returns the upper limit for the slave's progress in a queue. The master's own progress is not a sufficient limit,
   * because it may count deliveries, made after the rewind, to the discarded part of the log.
   */
  const limit = (topic: string, queueId: number, own: number): number =>
    rewoundTo === null ? Infinity : Math.min(own, offsetAt(store, topic, queueId, rewoundTo))
  const ownLevels = new Map(schedule.offsets())
  const levels = new Map(isReplaced ? [] : ownLevels)
  for (const [level, offset] of (await slave.delays())!.table.offsetTable) {
    const highest = limit(SystemTopic.SCHEDULE, level - 1, ownLevels.get(level) ?? 0)
    levels.set(level, Math.max(Math.min(offset, highest), levels.get(level) ?? 0))
  }
  schedule.load(levels, null)
  schedule.onChange()
  const { text } = (await slave.timers())!.table
  if (text === null) return
  const { progress } = timers
  const highest = limit(SystemTopic.TIMER, 0, progress.from)
  const other = new TimerProgress()
  other.load(text)
  // The changes of the clock come from the side that has delivered more. The statements of both sides are true.
  const statements = isReplaced ? [] : [...progress.delivered, ...other.delivered]
  if (isReplaced || other.from >= progress.from) progress.load(text)
  for (const statement of statements) progress.add(statement)
  if (rewoundTo !== null) progress.truncateTo(highest)
  timers.onChange()
  // The checkpoint for Apache's broker may count messages of the part that the master has given up.
  if (isReplaced) timers.forgetApacheFiles()
}
