import type { Disk } from '@apogee/env'
import type { StoreLogger } from '../store-logger.ts'

/** Begins the name of a commit log file that is not complete yet. */
export const TEMPORARY_PREFIX = 'restoring-'

export interface LossDeps {
  disk: Disk
  log: StoreLogger
  /**
   * Called with the log ranges that are missing, outdated or damaged, before any reader skips them. `isFinal`: no replica
   * has a copy either. Must not throw.
   */
  beforeLoss?: (ranges: readonly { from: number; to: number }[], isFinal?: boolean) => void
  /** Returns where the log would start if the missing ranges that were passed to `beforeLoss` became available again. */
  formerStart?: (logStart: number) => number
  /** Persists the log offset below which files were reported as missing, so that later starts repeat the report. */
  absence?: { below(): number | undefined; record(logStart: number): void }
  /** Whether to keep requesting the lost range at this offset, because a replica may provide it later. */
  mayReturn?: (offset: number) => boolean
  /** Whether readers may have skipped a part of [from, to) before this start. */
  wasSkipped?: (from: number, to: number) => boolean
  /** Called when records that had no copy are repaired after all. */
  afterReturn?: () => void
}

/** A commit log file that is missing or too short. The log lacks the offsets [from, to), which may be none. */
export interface LogFileDamage {
  readonly flaw: 'missing' | 'truncated'
  readonly file: string
  readonly start: number
  readonly from: number
  readonly to: number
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
