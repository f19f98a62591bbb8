import { ApogeeError, type Logger } from '@apogee/base'
import type { Env } from '@apogee/env'
import {
  discardClosedLog,
  type LogReplication,
  type MessageStore,
  truncateClosedLog,
} from '@apogee/store'
import { followFileSize } from '../persist/file-sizes.ts'

/** The part of a slave's log that differs from its master's: it begins at `at`, and the log ends at `end`. */
export interface LogTruncation {
  readonly at: number
  readonly end: number
  /** The whole log goes, with its queues and its index: the broker then copies the other log from its start. */
  readonly isReseed?: boolean
  /**
   * How the part is kept in diverged/. Without this member, it stays until newer parts exceed the limits below. `nothing`
   * is for a reseed, and for `restartOf`. `control` is like the default, for a part that is known to have no messages.
   */
  readonly keeps?: 'nothing' | 'control' | 'for-good'
  /** For the reseed of an empty log: the size of its files from now on. */
  readonly fileSize?: number
}

/** Returns the truncation that empties a log. `keeps`: `nothing` when the log is known to have no message of its own. */
export function reseedOf(
  { appended, minOffset }: Pick<LogReplication, 'appended' | 'minOffset'>,
  keeps: 'nothing' | 'for-good',
): LogTruncation {
  return { at: minOffset, end: appended, isReseed: true, keeps }
}

/** Returns a truncation that removes nothing, for a broker that only has to restart in place. */
export function restartOf({ appended }: Pick<LogReplication, 'appended'>): LogTruncation {
  return { at: appended, end: appended, keeps: 'nothing' }
}

/** Parts that were cut off are kept for operators who look for a message, up to so many files and so many bytes in all. */
const DIVERGED_FILES_MAX = 16
const DIVERGED_BYTES_MAX = 2 ** 31

/** Returns the path of the file in which a broker keeps what is cut off its log. */
export function divergedTailPath(
  root: string,
  { at, keeps }: LogTruncation,
  wallMs: number,
): string {
  return `${folderOf(root)}/${at}-${wallMs}${keeps === 'for-good' ? '-kept' : ''}.log`
}

/** Tells the operator which part of the log goes, and where it is kept. */
export function logTruncation(log: Logger, truncation: LogTruncation, keep: string): void {
  const { at, end, keeps } = truncation
  const fields = { at, end, bytes: end - at }
  if (keeps === 'control') return
  if (keeps === 'nothing') {
    if (!truncation.isReseed || truncation.fileSize !== undefined) return
    log.warn(
      { event: 'log_reseed', ...fields },
      'The next part of the commit log has expired at the master; this broker discards its commit log and copies that of the master',
    )
    return
  }
  log.error(
    { event: 'diverged_log_truncated', ...fields, keep },
    'The commit log has diverged from that of another replica; this broker truncates it, and saves the removed part in diverged/',
  )
}

const folderOf = (root: string): string => `${root}/diverged`

/** Removes the oldest files beyond the limits above, but never `keep` or the newest ones. Throws a DiskError. */
export function pruneDivergedTails(
  root: string,
  { disk, log }: Pick<Env, 'disk'> & { log: Logger },
  keep?: string,
): void {
  const kept = disk
    .list(folderOf(root))
    .map((name) => ({
      path: `${folderOf(root)}/${name}`,
      atMs: Number(/-(\d+)\.log$/.exec(name)?.[1]),
    }))
    .filter(({ atMs }) => Number.isFinite(atMs))
    .sort((a, b) => b.atMs - a.atMs)
  let bytes = 0
  for (const [place, { atMs, path }] of kept.entries()) {
    bytes += disk.stat(path)?.size ?? 0
    const isNewest = path === keep || atMs === kept[0]!.atMs
    if (isNewest || (place < DIVERGED_FILES_MAX && bytes <= DIVERGED_BYTES_MAX)) continue
    disk.remove(path)
    log.warn(
      { event: 'diverged_tail_removed', path },
      'The diverged/ directory exceeds its limit; an old truncated part of the commit log was deleted',
    )
  }
}

/**
 * Truncates the log of a store that was just closed to the part that the master has, and saves the rest in the file `keep`.
 * Rejects with HA_LOG_NOT_CUT. The store can be opened after that too: its log ends where it did, or at the cut, or in
 * between.
 */
export async function truncateDivergedLog(
  store: MessageStore,
  { env, log }: { env: Env; log: Logger },
  truncation: LogTruncation,
  keep: string,
): Promise<void> {
  if (truncation.keeps === 'nothing' && !truncation.isReseed) return
  const { fileSize } = truncation
  // A record that arrived while the broker stopped may have been acknowledged, so the log keeps its size.
  if (fileSize !== undefined && store.maxPhysicalOffset > 0) return
  try {
    const deps = { disk: env.disk, clock: env.clock, log }
    // A master may have appended more while it stopped.
    const kept = { at: truncation.at, end: Math.max(truncation.end, store.maxPhysicalOffset), keep }
    if (!truncation.isReseed) await truncateClosedLog(store.options, deps, kept)
    else await discardClosedLog(store.options, deps, truncation.keeps === 'nothing' ? null : kept)
    if (truncation.keeps === undefined) pruneDivergedTails(store.options.root, deps, keep)
    if (fileSize !== undefined) await followFileSize(store.options.root, fileSize, deps)
  } catch (cause) {
    const reason = (cause as Error).message
    const message = `the commit log could not be truncated to match the other broker: ${reason}`
    throw new ApogeeError('HA_LOG_NOT_CUT', message, { cause })
  }
}
