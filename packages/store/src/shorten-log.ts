// The only code that removes records from the files of the commit log, as scripts/log-shortening.test.ts checks. Callers
// state the cause. The bytes are saved unless they have expired, are already lost, or were never acknowledged.
import { assert, unreachable } from '@apogee/base'
import type { Clock, Disk } from '@apogee/env'
import type { CommitLog } from './commit-log/commit-log.ts'
import type { LogFiles } from './commit-log/log-files.ts'
import type { RecoveredLog } from './recovery/recover-log.ts'
import { setAside } from './recovery/set-aside.ts'
import { storeTimeNow } from './recovery/verify-record.ts'
import type { Removals } from './removals.ts'
import { keepTornTail } from './repair/keep-damaged.ts'
import type { StoreLogger } from './store-logger.ts'

export interface ShortenedLog {
  readonly files: LogFiles
  readonly options: { readonly root: string }
  readonly deps: { readonly clock: Clock; readonly disk: Disk; readonly log: StoreLogger }
}

export type Cut =
  /** Retention deletes the oldest file. */
  | { readonly cause: 'expired'; readonly removals: Removals }
  /** The oldest file was missing and has been recreated, and no copy of its records exists. */
  | { readonly cause: 'lost'; readonly removals: Removals }
  /** Recovery has found the end of the log. `mayHaveRest`: valid records after it may have been acknowledged. */
  | {
      readonly cause: 'recovered'
      readonly recovered: Pick<RecoveredLog, 'end' | 'endDoubtful'>
      readonly crashed: boolean
      readonly mayHaveRest: boolean
      /** The checkpoint says that the log was closed at this end, so that zeros follow. */
      readonly isKnownEnd: boolean
      readonly sync: boolean
    }
  /** The Raft group has not committed the records from `at` on. */
  | {
      readonly cause: 'uncommitted'
      readonly log: CommitLog
      readonly at: number
      readonly done: () => void
    }
  /** The store is closed, and its owner has saved what it must keep. With null, all files are removed. */
  | { readonly cause: 'given_up'; readonly at: number | null }

/** Returns whether it has changed the files, and whether it has saved records. Throws STORE_CORRUPT or a DiskError. */
export function shortenLog(log: ShortenedLog, cut: Cut): { isChanged: boolean; hasSaved: boolean } {
  const { deps, files } = log
  switch (cut.cause) {
    case 'expired':
      files.isExpiring = true
      cut.removals.pending.add(files.dropFirst())
      files.expiredBelow = files.minOffset
      break
    case 'lost':
      assert(files.isRecreated(files.minOffset), 'a file that is not lost', files.minOffset)
      cut.removals.pending.add(files.dropFirst())
      break
    case 'recovered': {
      const hasSaved = cut.mayHaveRest && keepRest(log, cut.recovered)
      const isChanged = cut.crashed || hasSaved || !cut.isKnownEnd
      if (cut.crashed) keepTornTail({ ...deps, root: log.options.root }, files, cut.recovered)
      if (isChanged) files.truncateAt(cut.recovered.end, cut.sync)
      return { isChanged, hasSaved }
    }
    case 'uncommitted':
      cut.log.truncate(cut.at, cut.done)
      break
    case 'given_up':
      if (cut.at === null) files.removeAll()
      else files.truncateAt(cut.at, true)
      break
    default:
      unreachable(cut)
  }
  return { isChanged: true, hasSaved: false }
}

/** Saves the files that have records behind the end of the log. Returns whether there are any. */
function keepRest(
  log: ShortenedLog,
  { end, endDoubtful }: Pick<RecoveredLog, 'end' | 'endDoubtful'>,
): boolean {
  const { deps, files } = log
  const hasRecords = (start: number): boolean =>
    start > end ? storeTimeNow(files, start) >= 0 : endDoubtful && start === files.startOf(end)
  const starts = files.fileStarts().filter(hasRecords)
  if (starts.length > 0) setAside(log, deps, starts)
  return starts.length > 0
}
