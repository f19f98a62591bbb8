import type { RecordView } from '@apogee/protocol'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { Hole } from '../commit-log/hole-record.ts'
import type { LogHoles } from '../repair/log-holes.ts'
import { ReadFor, type ReadOwner } from '../schedule/read-owner.ts'
import type { ReadDone } from '../schedule/read-scheduler.ts'
import type { CopyPurpose, LogReplication, ReplicaWriter } from './log-replication.ts'
import { boundaryAtOrBelow, readLog } from './read-log.ts'
import { VerifiedReads, type VerifiedReadsDeps } from './verified-reads.ts'

/** Replicas that catch up may read this multiple of the log's growth without yielding. */
const GROWTH_FACTOR = 1.25
const CREDIT_BYTES_MAX = 4 << 20

/** Those who wait for the log to make progress; see LogReplication.onProgress. */
export class ProgressListeners {
  private listeners: readonly (() => void)[] = []

  /** Returns a function that removes the listener. */
  add(listener: () => void): () => void {
    const own = (): void => listener()
    this.listeners = [...this.listeners, own]
    return () => {
      this.listeners = this.listeners.filter((it) => it !== own)
    }
  }

  readonly callAll = (): void => {
    for (const listener of this.listeners) listener()
  }
}

interface StoreReplicationDeps extends VerifiedReadsDeps {
  log: CommitLog
  holes: LogHoles
  replica: ReplicaWriter
  listeners: ProgressListeners
  /** Keeps retention from deleting the log from `offset` on. */
  retainFrom: (offset: number) => void
}

/** Implements LogReplication on the store's log. */
export class StoreReplication implements LogReplication {
  readonly fileSize: number
  readonly replica: ReplicaWriter
  private readonly deps: StoreReplicationDeps
  private readonly log: CommitLog
  private readonly verified: VerifiedReads
  private creditBytes = 0
  private creditedTo: number

  constructor(deps: StoreReplicationDeps) {
    this.deps = deps
    this.log = deps.log
    this.creditedTo = deps.log.written
    this.verified = new VerifiedReads(deps)
    this.replica = deps.replica
    this.fileSize = deps.files.fileSize
  }

  get minOffset(): number {
    return this.deps.minOffset()
  }

  get appended(): number {
    return this.log.appended
  }

  get written(): number {
    return this.log.written
  }

  get flushed(): number {
    return this.log.flushed
  }

  get stored(): number {
    return this.log.stored
  }

  onProgress(listener: () => void): () => void {
    return this.deps.listeners.add(listener)
  }

  read(offset: number, into: Buffer, at: number, length: number, done: ReadDone): void {
    readLog(this.deps, ReadFor.handshake, offset, into, at, length, done)
  }

  readVerified(
    offset: number,
    into: Buffer,
    at: number,
    length: number,
    done: ReadDone,
    purpose: CopyPurpose = 'replica',
  ): void {
    const owner = purpose === 'backup' ? ReadFor.backup : this.replicaOwner(offset, length)
    this.verified.read(owner, offset, into, at, length, done)
  }

  /** A replica must gain on the log however busy the disk is, so reads within the log's growth do not wait. */
  private replicaOwner(offset: number, length: number): ReadOwner {
    const { written } = this.log
    if (offset >= this.deps.tail.startOr(Number.POSITIVE_INFINITY)) return ReadFor.replica
    const earned = (written - this.creditedTo) * GROWTH_FACTOR
    this.creditBytes = Math.min(CREDIT_BYTES_MAX, this.creditBytes + earned)
    this.creditedTo = written
    if (this.creditBytes <= 0) return ReadFor.replica
    this.creditBytes -= length
    return ReadFor.replicaGrowth
  }

  holds(view: RecordView, buffer: Uint8Array): boolean {
    return this.deps.checked.holds(view, buffer)
  }

  isDamaged(from: number, to: number): boolean {
    return this.deps.repairs.overlaps(from, to)
  }

  awaitsRepair(from: number, to: number): boolean {
    return this.deps.repairs.awaitRepair(from, to)
  }

  get repairedBytes(): number {
    return this.deps.repairs.repairedBytes
  }

  get holes(): readonly Hole[] {
    return this.deps.holes.all
  }

  adoptHoles(holes: readonly Hole[]): void {
    this.deps.holes.adopt(holes)
  }

  resumeAt(offset: number): void {
    this.deps.holes.check(offset, false)
  }

  boundaryAtOrBelow(offset: number): Promise<number> {
    return boundaryAtOrBelow(this.deps, offset)
  }

  requireReplicas(timeoutMs: number): void {
    this.log.gate.requireReplicas(timeoutMs)
  }

  setReplicated(offset: number, available: boolean): void {
    this.log.setReplicated(offset, available)
  }

  retainFrom(offset: number): void {
    this.deps.retainFrom(offset)
  }
}
