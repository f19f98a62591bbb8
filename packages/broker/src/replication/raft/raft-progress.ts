import { DelayOffsetSerializeWrapper } from '@apogee/protocol'
import type { ScheduleMessageService } from '../../schedule/schedule-message-service.ts'
import type { TimerMessageService } from '../../timer/timer-message-service.ts'
import { type ControlLog, decode, type ReplicatedTable, textOf } from './control-log.ts'

/**
 * The progress of delayed messages in a Raft group. Each record replaces the one before it; its size does not depend on the
 * number of messages that wait.
 *
 *     delays    the offset of each delay level, in the form of delayOffset.json
 *     timers    the progress of timer messages, see TimerProgress
 */
export function raftProgress(
  { schedule, timers }: { schedule: ScheduleMessageService; timers: TimerMessageService },
  log: ControlLog,
): ReplicatedTable {
  /** The JSON that the master has written last, by kind. */
  const written = new Map<string, string>()
  const write = (kind: string, json: string): void => {
    if (written.get(kind) !== json && log.write(kind, json)) written.set(kind, json)
  }
  const flush = (): void => {
    write('timers', timers.progress.text)
    const body = { offsetTable: schedule.offsets(), dataVersion: null }
    write('delays', textOf(DelayOffsetSerializeWrapper, body))
  }
  return {
    kinds: {
      delays: {
        apply: ({ json }) => {
          schedule.load(decode(DelayOffsetSerializeWrapper, json).offsetTable, null)
          schedule.onChange()
        },
      },
      timers: {
        apply: ({ json }) => {
          timers.progress.load(json.toString())
          timers.onChange()
        },
      },
    },
    flush,
    snapshot: () => {
      written.clear()
      flush()
      return []
    },
  }
}
