// Decides, without I/O, whether a store opens and how its files must change before recovery. A log that ends before its
// checkpoint is not always damaged: its volume may not be mounted yet, or an operator may have deleted it or restored
// a backup.

import type { ApogeeCheckpointValues, LogRange } from '../checkpoint/apogee-checkpoint.ts'
import { type ListedFile, logFileName, logFilesRefusal } from '../commit-log/log-files.ts'
import type { LogFileDamage } from './missing-files.ts'
import { restoreRefusal } from './unfinished-restore.ts'

/** A longer gap is a stray file name rather than lost files. */
const FILES_MAX = 100_000

export interface StoreFacts {
  readonly root: string
  /** The folder of the commit log, and the configured size of its files. */
  readonly folder: string
  readonly fileSize: number
  /** Oldest first. `lastRecord` is the log offset of the last record that begins in a short file. */
  readonly files: readonly (ListedFile & { readonly lastRecord?: number })[]
  /** The values of apogee.checkpoint; null if there is none, or if it does not match Apache's checkpoint. */
  readonly own: ApogeeCheckpointValues | null
  /** If `own` is null: the first offset of the log's oldest file in the last run, if config/fileAges.json shows it. */
  readonly formerStart: number | null
  /** A restore or a conversion has not finished. */
  readonly isRestoring: boolean
  /** See AbortFile. */
  readonly crashed: boolean
  readonly isCopy: boolean
  /** An operator has emptied the file `abort`. */
  readonly isLossAccepted: boolean
  readonly hasApacheRun: boolean
  /** The log's files end before the checkpoint, and there are queues. A log without them was deleted on purpose. */
  readonly hasQueuesBeyondLog: boolean
  /** The log and the queues agree with each other, and are older than `own`. */
  readonly isRestored: boolean
}

/**
 * The other brokers that have a copy of the log.
 *
 * - `alone`: none.
 * - `unknown`: a master that cannot tell, because it has no list of its slaves.
 * - `remote`: a standby, or a former replica. It can repair the log, but the start does not ask it for the end of the log.
 * - `replicated`: a slave, or a master that has slaves.
 * - `member`: a member of a Raft group.
 */
export type OpenRole = 'alone' | 'unknown' | 'remote' | 'replicated' | 'member'

export interface OpenRefusal {
  readonly code:
    | 'STORE_CONFIG_MISMATCH'
    | 'STORE_CORRUPT'
    | 'STORE_LOG_MISSING'
    | 'STORE_RESTORE_INCOMPLETE'
  readonly message: string
}

/** The range of a log that has no files, and the path of its first file. */
export type AbsentLog = Pick<LogFileDamage, 'file' | 'from' | 'to'>

export type OpenStep =
  | { readonly kind: 'forget_checkpoint' }
  | { readonly kind: 'report_absent'; readonly absent: AbsentLog }
  | { readonly kind: 'report_damage'; readonly damaged: readonly LogFileDamage[] }
  | { readonly kind: 'save_checkpoint'; readonly values: ApogeeCheckpointValues }
  | { readonly kind: 'begin_file' | 'extend_file' | 'recreate_file'; readonly start: number }

/** A refused store stays unchanged. The steps run in order, and each is durable before the next one begins. */
export type OpenPlan =
  | { readonly refusal: OpenRefusal }
  | { readonly refusal: null; readonly steps: readonly OpenStep[] }

export function planOpen(found: StoreFacts, role: OpenRole): OpenPlan {
  if (found.isRestoring) return { refusal: restoreRefusal(found.root) }
  // Recovery refuses a copy that lacks files, because a better copy can be made.
  if (found.isCopy) return checked(found, [], [])
  const forgets = forgetsCheckpoint(found, role)
  const facts = forgets ? { ...found, own: null } : found
  const damaged = damagedFiles(facts)
  const refusal = role === 'alone' || role === 'remote' ? missingEndRefusal(facts, damaged) : null
  if (refusal !== null) return { refusal }
  // Every other role recreates the files, because another broker may have their records.
  if (role === 'alone' && facts.files.length === 0)
    return { refusal: null, steps: continueAfterAbsentLog(facts) }
  // Without replicas, the operator may have the only copy of such a file.
  const isRefused = !isReplicated(role) && damaged.some((one) => isGapOrTruncated(facts, one))
  const repaired = isRefused ? [] : damaged
  const first: OpenStep[] = forgets ? [{ kind: 'forget_checkpoint' }] : []
  return checked(facts, repaired, [...first, ...recreateFiles(facts, repaired)])
}

export function isReplicated(role: OpenRole): boolean {
  return role !== 'alone' && role !== 'unknown'
}

/** A log that is gone together with its queues was deleted on purpose. */
export function isEmptied({ files, hasQueuesBeyondLog }: StoreFacts): boolean {
  return files.length === 0 && !hasQueuesBeyondLog
}

/** Returns the first offsets of the files that an interrupted start created in place of a log deleted on purpose. */
export function emptiedFiles({ crashed, files, own }: StoreFacts): number[] {
  const end = crashed ? (own?.files?.emptiedBelow ?? 0) : 0
  const isMissing = (start: number): boolean =>
    start < end && own!.missing.some(([from, to]) => from <= start && start < to)
  return files.map(({ start }) => start).filter(isMissing)
}

/** A Raft member must not forget how far it has acknowledged the log. */
export function forgetsCheckpoint({ isCopy, isRestored }: StoreFacts, role: OpenRole): boolean {
  return isRestored && !isCopy && role !== 'member'
}

/** Returns the steps, unless the files would still not form a log after the repairs. */
function checked(
  facts: StoreFacts,
  repaired: readonly LogFileDamage[],
  steps: readonly OpenStep[],
): OpenPlan {
  const sizes = new Map(facts.files.map(({ size, start }) => [start, size]))
  for (const { start } of repaired) sizes.set(start, facts.fileSize)
  const files = [...sizes].map(([start, size]) => ({ size, start }))
  files.sort((a, b) => a.start - b.start)
  const refusal = logFilesRefusal(facts, files, facts.crashed)
  return refusal === null ? { refusal, steps } : { refusal }
}

/** After a crash, only the last files of the log show where the queues end. */
function missingEndRefusal(
  { crashed, files, folder, hasQueuesBeyondLog, isLossAccepted, own, root }: StoreFacts,
  damaged: readonly LogFileDamage[],
): OpenRefusal | null {
  if (!crashed || isLossAccepted || !hasQueuesBeyondLog || own === null) return null
  const last = files.at(-1)?.start
  const lacksFiles =
    last === undefined
      ? own.flushedThrough > (own.files?.start ?? 0)
      : damaged.some(({ start }) => start > last)
  if (!lacksFiles) return null
  const missing = last === undefined ? 'all its files' : `the files after ${logFileName(last)}`
  return {
    code: 'STORE_LOG_MISSING',
    message: `${folder} lacks ${missing}, and the broker has crashed, so new messages could reuse queue offsets: mount their volume or put them back; to start without their messages, empty the file ${root}/abort`,
  }
}

/**
 * Makes a log that has no files continue with the next file. No offset or file name is used twice, so the old files can
 * return at any time. The checkpoint comes last, because it removes the evidence of the old files.
 */
function continueAfterAbsentLog(facts: StoreFacts): OpenStep[] {
  const { fileSize: size, folder, own } = facts
  if (own === null || own.flushedThrough === 0) return []
  // Versions up to 0.7.0 record neither the files of the log nor the ends of the queues.
  const files = own.files ?? (facts.hasQueuesBeyondLog ? { start: 0, size } : null)
  if (files?.size !== size) return []
  const [from, to] = [files.start, Math.ceil(own.flushedThrough / size) * size]
  const absent = { file: `${folder}/${logFileName(from)}`, from, to }
  const ends = { dispatchedThrough: to, flushedThrough: to, missing: [] }
  return [
    ...(from < to ? [{ kind: 'report_absent', absent } as const] : []),
    { kind: 'begin_file', start: to },
    { kind: 'save_checkpoint', values: { ...own, ...ends, files: { start: to, size } } },
  ]
}

function isGapOrTruncated({ crashed, files }: StoreFacts, { flaw, start }: LogFileDamage): boolean {
  const last = files.at(-1)
  if (last === undefined) return false
  if (flaw === 'missing') return files[0]!.start < start && start < last.start
  return start < last.start || !(crashed || last.size === 0)
}

/** Replaces the missing parts of the log with zeros, so that all offsets stay in use until they are repaired. */
function recreateFiles(facts: StoreFacts, damaged: readonly LogFileDamage[]): OpenStep[] {
  const { files, own } = facts
  if (damaged.length === 0) return []
  const steps: OpenStep[] = [{ kind: 'report_damage', damaged }]
  if (own !== null) {
    // The checkpoint comes first, because a recreated file looks intact to the next start.
    const ranges = damaged.map(({ from, to }): LogRange => [from, to])
    const flushedThrough = Math.max(own.flushedThrough, damaged.at(-1)!.to)
    const missing = [...own.missing, ...ranges.filter(([from, to]) => from < to)]
    const emptied = isEmptied(facts) &&
      own.files && { files: { ...own.files, emptiedBelow: damaged.at(-1)!.to } }
    steps.push({ kind: 'save_checkpoint', values: { ...own, ...emptied, flushedThrough, missing } })
  }
  // The log grows outward from its existing files, so that a crash leaves no new gap.
  const before = damaged.filter(({ start }) => start < (files[0]?.start ?? 0))
  for (const { flaw, start } of [...before.toReversed(), ...damaged.slice(before.length)])
    steps.push({ kind: flaw === 'missing' ? 'recreate_file' : 'extend_file', start })
  return steps
}

/**
 * Returns the missing and truncated commit log files, oldest first; none if the files do not fit the configured size.
 * Files at the start of the log are known to be missing only if Apogee has used the store last.
 */
export function damagedFiles(facts: StoreFacts): LogFileDamage[] {
  const { files, fileSize, folder, own } = facts
  const pathOf = (start: number): string => `${folder}/${logFileName(start)}`
  const byStart = new Map(files.map((file) => [file.start, file]))
  const isSizeRight =
    (own?.files === undefined
      ? files.some(({ size }) => size === fileSize)
      : own.files.size === fileSize) &&
    files.every(({ size, start }) => start % fileSize === 0 && size <= fileSize)
  if (!isSizeRight) return []
  const synced = own?.flushedThrough ?? 0
  // An empty log may have moved its start since the checkpoint.
  const recorded = own?.files !== undefined && own.files.start < synced ? own.files.start : null
  const expected = (facts.hasApacheRun ? null : recorded) ?? facts.formerStart
  const first = Math.min(files[0]?.start ?? Infinity, expected ?? Infinity)
  // Records are known to exist below this offset.
  const end = Math.max(
    files.at(-1)?.start ?? 0,
    own?.files === undefined || recorded !== null ? synced : 0,
  )
  if ((end - first) / fileSize > files.length + FILES_MAX) return []
  const damaged: LogFileDamage[] = []
  for (let start = first; start < end; start += fileSize) {
    const found = byStart.get(start)
    const place = { file: pathOf(start), start, to: Math.min(start + fileSize, end) }
    if (found === undefined) damaged.push({ ...place, flaw: 'missing', from: start })
    else if (start + found.size < place.to)
      damaged.push({ ...place, flaw: 'truncated', from: found.lastRecord ?? start })
    else if (found.size < fileSize && own?.logEnd != null)
      damaged.push({ ...place, flaw: 'truncated', from: place.to })
  }
  // Without a checkpoint, nothing says where the last file's records have ended.
  const lastSize = own === null ? files.at(-1)!.size : 0
  if (lastSize > 0 && lastSize < fileSize) {
    const to = end + lastSize
    damaged.push({ flaw: 'truncated', file: pathOf(end), start: end, from: to, to })
  }
  return damaged
}
