import { applyNow, type Disk } from '@apogee/env'
import { isBadPlace } from '../bad-place.ts'
import {
  type ApogeeCheckpointValues,
  type LogRange,
  readCheckpoints,
} from '../checkpoint/apogee-checkpoint.ts'
import { hasApacheRun } from '../checkpoint/lock-mark.ts'
import { logFileName, logFileStarts } from '../commit-log/log-files.ts'
import { headsIn } from '../commit-log/record-heads.ts'
import { closing, readAt } from '../file-access.ts'
import { folderSync } from '../folders.ts'
import type { MessageStoreOptions } from '../options.ts'
import type { StoreLogger } from '../store-logger.ts'

/** A longer gap is a stray file name rather than lost files. */
const FILES_MAX = 100_000
/** The search for the last record of a truncated file covers the largest message. */
const SEARCH_BYTES = 17 << 20

/** Begins the name of a commit log file that is not complete yet. */
export const TEMPORARY_PREFIX = 'restoring-'

export interface LossDeps {
  disk: Disk
  log: StoreLogger
  /** Called with the log ranges of missing or outdated files, before any reader skips them. Must not throw. */
  beforeLoss?: (ranges: readonly { from: number; to: number }[]) => void
}

export type LogLayout = Pick<MessageStoreOptions, 'commitLogFileSize' | 'commitLogFolder' | 'root'>

/** A commit log file that is missing or too short. The log lacks the offsets [from, to), which may be none. */
export interface LogFileDamage {
  readonly flaw: 'missing' | 'truncated'
  readonly file: string
  readonly start: number
  readonly from: number
  readonly to: number
}

/**
 * Returns the missing and truncated commit log files of a stopped store, oldest first. Changes nothing. Returns none if the
 * files do not fit the configured size. Files at the start of the log are known to be missing only if this version wrote
 * the checkpoint last. Throws a DiskError.
 */
export function findDamagedLogFiles(disk: Disk, layout: LogLayout): LogFileDamage[] {
  const starts = logFileStarts(disk, folderOfLog(layout))
  return damagedFiles(disk, layout, starts, readCheckpoints(disk, layout.root).own)
}

/**
 * Replaces the missing parts of the log with zeros before the store opens, so that all offsets stay in use, and returns
 * them for repair. Without replicas, a gap or a truncated file is left for LogFiles.load to refuse, because the operator
 * may have the only copy. Throws a DiskError.
 */
export function recreateLogFiles(
  { beforeLoss, disk, log }: LossDeps,
  layout: LogLayout,
  { crashed, hasReplicas }: { crashed: boolean; hasReplicas: boolean },
): LogFileDamage[] {
  const { checkpoint, own, sidecar } = readCheckpoints(disk, layout.root)
  const starts = logFileStarts(disk, folderOfLog(layout))
  const damaged = damagedFiles(disk, layout, starts, own)
  const first = starts[0] ?? Number.POSITIVE_INFINITY
  const last = starts.at(-1) ?? -1
  const isRefused = ({ file, flaw, start }: LogFileDamage): boolean =>
    flaw === 'missing'
      ? first < start && start < last
      : start < last || !(crashed || disk.stat(file)?.size === 0)
  if (damaged.length === 0 || (!hasReplicas && damaged.some(isRefused))) return []
  beforeLoss?.(damaged)
  logDamagedFiles(log, damaged)
  if (own !== null) {
    // The checkpoint comes first, because a recreated file looks intact to the next start.
    const ranges = damaged.map(({ from, to }): LogRange => [from, to])
    const flushedThrough = Math.max(own.flushedThrough, damaged.at(-1)!.to)
    const missing = [...own.missing, ...ranges.filter(([from, to]) => from < to)]
    sidecar.saveNow({ ...own, flushedThrough, missing }, checkpoint)
  }
  // In this order and with a rename, a crash leaves neither a new gap nor a short file.
  const before = damaged.filter(({ start }) => start < first && first <= last)
  const size = layout.commitLogFileSize
  for (const { file, flaw, start } of [...before.toReversed(), ...damaged.slice(before.length)]) {
    if (flaw === 'truncated') closing(disk.open(file, { size }), (extended) => extended.syncNow())
    else {
      const path = `${folderOfLog(layout)}/${TEMPORARY_PREFIX}${start}`
      applyNow(disk, [
        { kind: 'replace', path, chunks: [], size },
        { kind: 'rename', path, to: file },
        folderSync(folderOfLog(layout)),
      ])
    }
  }
  return damaged
}

export function logDamagedFiles(log: StoreLogger, damaged: readonly LogFileDamage[]): void {
  const missing = damaged.filter(({ flaw }) => flaw === 'missing')
  if (missing.length > 0) {
    const { file, from } = missing[0]!
    log.error(
      { event: 'log_files_missing', file, files: missing.length, from, to: missing.at(-1)!.to },
      'Commit log files are missing that retention has not deleted; their messages are unavailable until they are put back or a replica provides a copy',
    )
  }
  for (const { file, flaw, from, to } of damaged) {
    if (flaw !== 'truncated') continue
    log.error(
      { event: 'log_file_truncated', file, from, to },
      'A commit log file has lost its end; the messages there are unavailable until a replica provides a copy',
    )
  }
}

export function folderOfLog({ commitLogFolder, root }: LogLayout): string {
  return commitLogFolder ?? `${root}/commitlog`
}

function damagedFiles(
  disk: Disk,
  layout: LogLayout,
  starts: readonly number[],
  own: ApogeeCheckpointValues | null,
): LogFileDamage[] {
  const { commitLogFileSize: fileSize } = layout
  const pathOf = (start: number): string => `${folderOfLog(layout)}/${logFileName(start)}`
  const sizes = new Map(starts.map((start) => [start, disk.stat(pathOf(start))?.size ?? 0]))
  const isSizeRight =
    (own?.files === undefined
      ? [...sizes.values()].includes(fileSize)
      : own.files.size === fileSize) &&
    starts.every((start) => start % fileSize === 0 && sizes.get(start)! <= fileSize)
  if (!isSizeRight) return []
  const synced = own?.flushedThrough ?? 0
  // An empty log may have moved its start since the checkpoint.
  const recorded = own?.files !== undefined && own.files.start < synced ? own.files.start : null
  const isFirstKnown =
    recorded !== null && (starts.includes(recorded) || !hasApacheRun(disk, layout.root))
  const first = Math.min(starts[0] ?? Infinity, isFirstKnown ? recorded : Infinity)
  // Records are known to exist below this offset.
  const end = Math.max(
    starts.at(-1) ?? 0,
    own?.files === undefined || recorded !== null ? synced : 0,
  )
  if ((end - first) / fileSize > starts.length + FILES_MAX) return []
  const damaged: LogFileDamage[] = []
  for (let start = first; start < end; start += fileSize) {
    const size = sizes.get(start)
    const place = { file: pathOf(start), start, to: Math.min(start + fileSize, end) }
    if (size === undefined) damaged.push({ ...place, flaw: 'missing', from: start })
    else if (size < fileSize && (start + size < place.to || own?.logEnd != null)) {
      const from = start + size < place.to ? lastRecordOf(disk, place.file, start, size) : place.to
      damaged.push({ ...place, flaw: 'truncated', from })
    }
  }
  // Without a checkpoint, nothing says where the last file's records have ended.
  const lastSize = own === null ? (sizes.get(end) ?? 0) : 0
  if (lastSize > 0 && lastSize < fileSize) {
    const to = end + lastSize
    damaged.push({ flaw: 'truncated', file: pathOf(end), start: end, from: to, to })
  }
  return damaged
}

/** Returns the log offset of the last record that begins in a file of `size` bytes; `start` if none is found. */
function lastRecordOf(disk: Disk, path: string, start: number, size: number): number {
  const position = Math.max(0, size - SEARCH_BYTES)
  try {
    return headsIn(readAt(disk, path, position), start + position).at(-1) ?? start
  } catch (error) {
    if (isBadPlace(error)) return start
    throw error
  }
}
