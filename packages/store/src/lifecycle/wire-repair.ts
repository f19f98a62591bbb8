import type { CommitLog } from '../commit-log/commit-log.ts'
import type { Tail } from '../commit-log/tail.ts'
import type { IndexCatchUp } from '../dispatch/index-catch-up.ts'
import type { RecordDispatcher } from '../dispatch/record-dispatcher.ts'
import { IndexCheck } from '../integrity/index-check.ts'
import { LogFileCheck } from '../integrity/log-file-check.ts'
import type { Scrub } from '../integrity/scrub.ts'
import type { LogReader } from '../read/log-reader.ts'
import { LogScan } from '../read/log-scan.ts'
import { RepairQueue } from '../repair/repair-queue.ts'
import { ReadFor } from '../schedule/read-owner.ts'
import type { Checkpointing } from './checkpointing.ts'
import type { Maintenance } from './maintenance.ts'
import type { Recovered } from './recover-store.ts'
import type { StoredParts } from './store-parts.ts'

interface RepairParts {
  tail: Tail
  log: CommitLog
  reader: LogReader
  dispatcher: RecordDispatcher
}

export function wireRepairQueue(
  { checked, damage, deps, files, options, queues, reads }: StoredParts,
  { log: commitLog, ...parts }: RepairParts,
  { missing, ofFiles }: Pick<Recovered, 'missing' | 'ofFiles'>,
  repaired: () => void,
): RepairQueue {
  const newScan = (): LogScan =>
    new LogScan({ files, holds: checked.holds, turns: { reads, owner: ReadFor.repair } })
  const end = (): number => Math.min(commitLog.dispatched, commitLog.written)
  const written = (): number => commitLog.written
  const others = { checked, damage, files, queues, newScan, end, written, repaired }
  return new RepairQueue(missing, ofFiles, { ...deps, ...parts, ...others, root: options.root })
}

interface FileCheckParts {
  log: CommitLog
  reader: LogReader
  repairs: RepairQueue
  maintenance: Maintenance
  scrub: Scrub
  catchUp: IndexCatchUp
  checkpointing: Checkpointing
}

/** Creates the checks of the log's files and of the index, which run periodically and in each pass of the scrub. */
export function wireFileChecks(
  stored: StoredParts,
  parts: FileCheckParts,
): { fileCheck: LogFileCheck; indexCheck: IndexCheck } {
  return { fileCheck: wireFileCheck(stored, parts), indexCheck: wireIndexCheck(stored, parts) }
}

function wireIndexCheck(stored: StoredParts, parts: FileCheckParts): IndexCheck {
  const { damage, deps, index, options } = stored
  const { catchUp, checkpointing, maintenance, scrub, repairs } = parts
  const saveCheckpoint = (): Promise<boolean> => checkpointing.saveSoon()
  const check = new IndexCheck({ ...deps, damage, index, catchUp, repairs, saveCheckpoint })
  if (options.indexEnabled) {
    maintenance.fileChecks.push(() => check.checkQuickly())
    scrub.addCheck((pace) => check.checkAll(pace))
  } else damage.forget(({ kind }) => kind === 'index')
  return check
}

function wireFileCheck(stored: StoredParts, parts: FileCheckParts): LogFileCheck {
  const { damage, deps, files, options } = stored
  const { log: commitLog, maintenance, reader, scrub, repairs } = parts
  const dropBelow = (offset: number): void => maintenance.dropLost(offset)
  const others = { options, damage, files, reader, repairs, commitLog, dropBelow }
  const check = new LogFileCheck({ ...deps, checked: stored.checked, ...others })
  maintenance.fileChecks.push(() => check.checkSome())
  maintenance.watch.passListeners.push((logStart) => check.expire(logStart))
  scrub.addCheck(() => check.checkAll())
  return check
}
