import { assert } from '@apogee/base'
import type { Clock } from '@apogee/env'
import type { ControlLog, ReplicatedTable } from './control-log.ts'

/** The content of `whole`. */
const SNAPSHOT_HEADER = JSON.stringify({
  keeps: ['locks', 'resets', 'modes-set', 'forbidden', 'offsets'],
})
/** One turn of the event loop writes at most so many batches of rows, and begins none after so many bytes. */
const BATCHES_AT_ONCE = 4
const BYTES_AT_ONCE = 64 * 1024
/** A snapshot that is larger than this share of a log file is not written into each file. */
const FILE_SHARE = 1 / 4

interface SnapshotWriterDeps {
  clock: Clock
  log: ControlLog
  tables: readonly ReplicatedTable[]
  fileSize: number
  /** The end of the last record whose change the master's tables do not have before it is committed. */
  pendingEnd: () => number
  /** Called when the last record of a snapshot has been appended. */
  written: () => void
}

/**
 * Writes snapshots of all tables to the log of a Raft group, between the records `whole` and `whole-end`. A snapshot goes
 * out in parts, each when the one before it is committed, so that large tables neither block the master nor crowd out
 * messages. Changes are written between the parts as usual.
 */
export class SnapshotWriter {
  private readonly deps: SnapshotWriterDeps
  /** The rest of the snapshot under way. */
  private steps: Iterator<void> | null = null
  private isWriting = false
  /** The end of the last record of the snapshot under way. */
  private partEnd = 0
  /** The last snapshot: where it begins and ends in the log, and the size of its records. Null: the log needs one. */
  private last: { from: number; end: number; bytes: number } | null = null
  private bytes = 0

  constructor(deps: SnapshotWriterDeps) {
    this.deps = deps
  }

  /** Must be called for each control record that the master has appended. */
  appended(bytes: number): void {
    if (!this.isWriting) return
    this.bytes += bytes
    this.partEnd = this.deps.log.end()
  }

  /** Must be called for each control record that could not be appended. */
  failed(): void {
    if (this.isWriting) this.invalidate()
  }

  /** Gives up the snapshot under way, and makes a new one due. */
  invalidate(): void {
    this.steps = null
    this.last = null
  }

  /** Makes a new snapshot due, unless one is under way or the last one begins at `offset` or later. */
  renewBelow(offset: number): void {
    if (this.last !== null && this.last.from < offset) this.last = null
  }

  /** Begins a snapshot if one is due. */
  run(): void {
    if (this.steps !== null || !this.isDue()) return
    this.last = null
    this.bytes = 0
    this.partEnd = 0
    this.steps = this.all()
    this.writePart(this.steps)
  }

  /** A large snapshot waits until as many other bytes have followed. It would otherwise begin the next file by itself. */
  private isDue(): boolean {
    const { last } = this
    if (last === null) return true
    const { fileSize, log } = this.deps
    if (Math.floor(log.end() / fileSize) === Math.floor(last.from / fileSize)) return false
    return last.bytes <= fileSize * FILE_SHARE || log.end() - last.end >= last.bytes
  }

  private *all(): Generator<void> {
    const { log, tables, written } = this.deps
    const { steps } = this
    const from = log.end()
    log.writeChange('whole', SNAPSHOT_HEADER)
    // Other nodes delete the entries that were not named before `whole-end`, so no record may be missing.
    for (const table of tables) if (this.steps === steps) yield* table.snapshot()
    if (this.steps === steps) log.writeChange('whole-end', '{}')
    if (this.steps !== steps) return
    assert(this.partEnd === log.end(), 'a snapshot must end with its last record', this.partEnd)
    this.steps = null
    this.last = { from, end: log.end(), bytes: this.bytes }
    written()
  }

  private writePart(steps: Iterator<void>): void {
    const { clock, log, pendingEnd } = this.deps
    const later = (): void => clock.soon(() => this.writePart(steps))
    if (this.steps !== steps) return
    if (!log.isCommitted(Math.max(this.partEnd, pendingEnd()))) {
      log.whenCommitted(Math.max(this.partEnd, pendingEnd()), later)
      return
    }
    this.isWriting = true
    const bytesMax = this.bytes + BYTES_AT_ONCE
    for (let i = 0; i < BATCHES_AT_ONCE && this.steps === steps && this.bytes < bytesMax; i++)
      steps.next()
    this.isWriting = false
    if (this.steps === steps) later()
  }
}
