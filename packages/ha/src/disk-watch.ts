import type { Logger } from '@apogee/base'
import { type Done, type Env, isDiskBroken, isNoSpace, type Timer } from '@apogee/env'
import type { LogReplication } from '@apogee/store'

const CHECK_MS = 1000
/** A disk hangs if it completes no write during this many checks. Checks do not add up while the process is paused. */
const WRITE_CHECKS_MAX = 5
/** The same for syncs while writes complete. With ASYNC_FLUSH, a busy disk can have seconds of writes to sync. */
const SYNC_CHECKS_MAX = 15
const FREE_BYTES_MIN = 64 * 1024
const PROBE = [Buffer.from('Rewritten to check that the disk completes writes.\n')]

export interface DiskProblem {
  readonly code: 'REPLICA_DISK_HUNG' | 'REPLICA_DISK_FAILING' | 'REPLICA_DISK_FULL'
  readonly message: string
}

const HUNG: DiskProblem = {
  code: 'REPLICA_DISK_HUNG',
  message: 'its disk has stopped completing writes',
}
const FAILING: DiskProblem = { code: 'REPLICA_DISK_FAILING', message: 'its disk rejects writes' }
export const DISK_FULL: DiskProblem = { code: 'REPLICA_DISK_FULL', message: 'its disk is full' }

/** Other errors, such as too many open files, say nothing about the disk. */
function problemOf(error: unknown): DiskProblem | null {
  if (isNoSpace(error)) return DISK_FULL
  return isDiskBroken(error) ? FAILING : null
}

type Watermarks = Pick<LogReplication, 'appended' | 'flushed' | 'stored'>

const NO_LOG: Watermarks = { appended: 0, flushed: 0, stored: 0 }

/**
 * Detects that the disk of a replica or witness hangs, fails or is full, with or without traffic. A commit log that is
 * being synced shows that the disk works. Otherwise, each check rewrites and syncs a small probe file.
 */
export class DiskWatch {
  problem: DiskProblem | null = null
  private readonly path: string
  private readonly deps: { env: Pick<Env, 'clock' | 'disk'>; log: Logger }
  private readonly commitLog: Watermarks
  private last: Watermarks = NO_LOG
  private timer: Timer | null = null
  private isProbing = false
  /** The result of the last probe. */
  private failure: DiskProblem | null = null
  private checksWithoutWrite = 0
  private checksWithoutSync = 0

  constructor(path: string, deps: DiskWatch['deps'], commitLog: Watermarks = NO_LOG) {
    this.path = path
    this.deps = deps
    this.commitLog = commitLog
  }

  start(): void {
    this.timer = this.deps.env.clock.after(CHECK_MS, () => {
      this.check()
      this.start()
    })
  }

  stop(): void {
    this.timer?.cancel()
  }

  private check(): void {
    const { appended, flushed, stored } = this.commitLog
    const hasWritten = stored !== this.last.stored
    const hasSynced = flushed !== this.last.flushed
    const isWaiting = this.isProbing || (appended > stored && this.last.appended > stored)
    this.last = { appended, flushed, stored }
    this.checksWithoutWrite = isWaiting && !hasWritten ? this.checksWithoutWrite + 1 : 0
    this.checksWithoutSync = isWaiting && !hasSynced ? this.checksWithoutSync + 1 : 0
    if (hasSynced) this.failure = null
    else if (!this.isProbing) this.probe()
    const isHung =
      this.checksWithoutWrite >= WRITE_CHECKS_MAX || this.checksWithoutSync >= SYNC_CHECKS_MAX
    this.report(isHung ? HUNG : this.failure)
  }

  /** The probe is not urgent, so that a hung one does not take the thread that reads need. */
  private probe(): void {
    this.isProbing = true
    this.deps.env.disk.apply([{ kind: 'replace', path: this.path, chunks: PROBE }], this.probed)
  }

  private readonly probed: Done = (error) => {
    this.isProbing = false
    try {
      if (error !== null) throw error
      // Overwriting a file succeeds on a full disk.
      this.failure = this.deps.env.disk.space(this.path).free < FREE_BYTES_MIN ? DISK_FULL : null
    } catch (err) {
      this.failure = problemOf(err)
      this.deps.log.debug({ event: 'disk_probe_failed', err }, 'The disk probe has failed')
    }
  }

  private report(problem: DiskProblem | null): void {
    if (problem === this.problem) return
    this.problem = problem
    const { log } = this.deps
    if (problem === null) {
      log.info({ event: 'replica_disk_recovered' }, 'The disk completes writes again')
      return
    }
    log.warn(
      { event: 'replica_disk_unusable', code: problem.code, path: this.path },
      'The disk hangs, fails or is full; this member cannot take over until it recovers',
    )
  }
}
