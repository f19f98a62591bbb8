import { inBatches } from '@apogee/base'
import type { MissingLog } from '../../persist/missing-log.ts'
import type { LogBreak, LogBreaks, ReaderRow } from '../../position/log-breaks.ts'
import { type LostOffsetsDeps, lowerLostOffsets } from '../../position/lost-offsets.ts'
import {
  type ControlLog,
  forAll,
  type ReplicatedTable,
  ROWS_MAX,
  recordsOf,
} from './control-log.ts'

interface TermRecord {
  readonly lossAtMs?: number
  readonly startAtMs?: number
}

const isLoss = ({ kind }: LogBreak): boolean => kind === 'loss'

/**
 * Replicates the log breaks of a Raft group, so that every member can check positions: see PositionGuard.
 *
 *     term             from the Raft node; a break if it has `lossAtMs` (committed messages may be lost) or
 *                      `startAtMs` (the whole group may have restarted)
 *     breaks           the leader's breaks, in the form of logBreaks.json
 *     breaks-passed    readers that were at a valid position after a break, and that the next leader must not rewind
 */
export function raftBreaks(
  deps: LostOffsetsDeps & { logBreaks: LogBreaks; missingLog: Pick<MissingLog, 'rewoundTo'> },
  log: ControlLog,
): ReplicatedTable {
  const { logBreaks: breaks, missingLog, slaveOffsets } = deps
  const unwritten: ReaderRow[] = []
  breaks.onPass = (row) => {
    if (log.isRecording()) unwritten.push(row)
  }
  const write = (rows: ReaderRow[]): void => {
    for (const { json } of recordsOf(log, rows, JSON.stringify)) log.write('breaks-passed', json)
  }
  // A restored member also reads the records from before its own break.
  const isCurrent = (end: number): boolean => end > (breaks.all.at(-1)?.position ?? 0)
  return {
    kinds: {
      term: forAll(({ end, json }) => {
        const { lossAtMs, startAtMs } = JSON.parse(json.toString()) as TermRecord
        const atMs = lossAtMs ?? startAtMs
        if (atMs === undefined || !isCurrent(end)) return
        lowerLostOffsets(deps, [...slaveOffsets.all()], end)
        if (lossAtMs === undefined) breaks.addGroupStart(end, atMs)
        else breaks.addLoss(end, atMs)
      }),
      breaks: {
        apply: ({ end, json }) => {
          if (!isCurrent(end)) return
          const all = JSON.parse(json.toString()) as LogBreak[]
          const losses = all.filter(isLoss)
          const last = losses.at(-1)
          // The offsets of the leader's snapshot follow this record, and raise those that are lowered too far.
          if (last !== undefined && last.atMs !== breaks.all.findLast(isLoss)?.atMs)
            lowerLostOffsets(deps, [...slaveOffsets.all()], last.position)
          // Report each new loss to `missingLog`, or this member would repeat the leader's rewind when it becomes leader.
          for (const { atMs, position } of losses)
            if (!breaks.all.some((known) => known.atMs === atMs))
              missingLog.rewoundTo(position, deps.store)
          breaks.replace(all)
        },
      },
      'breaks-passed': {
        apply: ({ end, json }) => {
          if (!isCurrent(end) || breaks.all.length === 0) return
          breaks.loadReaders(JSON.parse(json.toString()) as ReaderRow[])
          breaks.onChange()
        },
      },
    },
    *snapshot() {
      unwritten.length = 0
      const shared = breaks.all.filter((one) => isLoss(one) || one.isGroupStart === true)
      log.write('breaks', JSON.stringify(shared))
      if (shared.length > 0) yield* inBatches(breaks.readerRows(), ROWS_MAX, write)
    },
    flush: () => write(unwritten.splice(0)),
  }
}
