import type { Clock } from '@apogee/env'
import type { StoreLogger } from '../store-logger.ts'

/** A renewal usually ends within this time, so a file that is referenced for less long is not worth a warning. */
const QUIET_MS = 5000
const WARN_AGAIN_MS = 60_000

/** Describes to an operator the records that keep a part of the log from being deleted. */
export interface LogReference {
  /** The kind of the records, in words, for example `delayed messages`. */
  readonly kind: string
  /** The number of these records; 0 when it is not known. */
  readonly count: number
  /** Wall time at which they stop to be needed if nothing renews them, ms; null when it is not known. */
  readonly untilMs: number | null
}

/** A part of the broker that still needs records of the log after they were dispatched. */
export interface LogUser {
  /**
   * Returns whether the log below `end` may be deleted. If not, the user begins to renew its records at the end of the log
   * where it can, so that a later call returns true. `isNeeded`: the disk is short of space. May throw a DiskError.
   */
  release(end: number, isNeeded: boolean): boolean
  /** Describes why `release(end)` has returned false. May throw a DiskError. */
  reference(end: number): LogReference
}

/** Returns a user that still needs the log below `end`, or null. The arguments are those of LogUser.release. */
export type FindLogUser = (end: number, isNeeded: boolean) => LogUser | null

/** Asks the users of the log before each deletion, and reports the user that holds up a deletion which the disk needs. */
export class LogReferences {
  find: FindLogUser = () => null
  private readonly deps: { clock: Clock; log: StoreLogger }
  private holdup: { readonly end: number; user: LogUser; warnAtMs: number } | null = null

  constructor(deps: { clock: Clock; log: StoreLogger }) {
    this.deps = deps
  }

  /** The cause that holds up a deletion which the disk needs; null when there is none. */
  get cause(): LogReference | null {
    try {
      return this.holdup?.user.reference(this.holdup.end) ?? null
    } catch (err) {
      this.deps.log.warn(
        { event: 'log_references_read_failed', err },
        'The store could not determine what still references the oldest commit log file',
      )
      return { kind: 'records whose queue cannot be read', count: 0, untilMs: null }
    }
  }

  /** Notes that the disk needs the log below `end` to be deleted, and that `user` still needs it. */
  heldUp(end: number, user: LogUser): void {
    const nowMs = this.deps.clock.monotonicMs()
    if (this.holdup?.end !== end) this.holdup = { end, user, warnAtMs: nowMs + QUIET_MS }
    this.holdup.user = user
    if (nowMs < this.holdup.warnAtMs) return
    this.holdup.warnAtMs = nowMs + WARN_AGAIN_MS
    const reference = user.reference(end)
    this.deps.log.warn(
      { event: 'log_file_referenced', code: 'LOG_FILE_REFERENCED', end, ...reference },
      `The disk needs space, but the oldest commit log file is still referenced by ${referenceText(reference)}`,
    )
  }

  /** Notes that no deletion which the disk needs is held up. */
  clear(): void {
    this.holdup = null
  }
}

/** Returns, for example, `delayed messages (3) until 2031-01-01T10:00:00.000Z`. */
export function referenceText({ count, kind, untilMs }: LogReference): string {
  const until = untilMs === null ? null : new Date(untilMs).toJSON()
  return `${kind}${count > 0 ? ` (${count})` : ''}${until === null ? '' : ` until ${until}`}`
}
