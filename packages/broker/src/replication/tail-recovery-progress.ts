// Merges a slave's progress of delay levels and timers into that of a starting master.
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
 * Returns the log position of a rewind for returned messages that is newer than the slave's progress, which must not undo
 * it. A rewind is recorded as a fork. If the slave's side was chosen, the newest fork is the divergence itself.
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
  /** The master's progress after the rewind is no bound by itself: it may count deliveries to the discarded part. */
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
