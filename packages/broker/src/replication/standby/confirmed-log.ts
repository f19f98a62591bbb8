import type { Clock, Timer } from '@apogee/env'
import type { LogReplication, MessageStore } from '@apogee/store'

/** Standbys get the writes of this time together, which costs the master little. */
const GATHER_MS = 20

/**
 * A master's log as its standbys see it. It ends at the confirmed offset, so no election takes a record back, and it
 * ignores everything by which a replica affects acknowledgments or retention.
 */
export class ConfirmedLog implements LogReplication {
  readonly fileSize: number
  readonly replica: LogReplication['replica']
  readonly read: LogReplication['read']
  readonly readVerified: LogReplication['read']
  written = 0
  private readonly store: MessageStore
  private readonly clock: Clock
  private readonly isMaster: () => boolean
  private listener: () => void = () => {}
  private timer: Timer | null = null

  constructor(store: MessageStore, clock: Clock, isMaster: () => boolean) {
    const log = store.replication
    this.store = store
    this.clock = clock
    this.isMaster = isMaster
    this.fileSize = log.fileSize
    this.replica = log.replica
    this.read = log.read.bind(log)
    this.readVerified = log.readVerified!.bind(log)
    this.advance()
  }

  get minOffset(): number {
    return Math.min(this.store.replication.minOffset, this.written)
  }

  get appended(): number {
    return this.written
  }

  get flushed(): number {
    return this.written
  }

  get stored(): number {
    return this.written
  }

  /** Publishes the confirmed records now. Those of a later leader are never published. */
  advance(): void {
    if (!this.isMaster()) return
    const { appended, confirmed } = this.store.commitLog
    this.written = confirmed
    this.listener()
    if (confirmed < appended) this.advanceSoon()
  }

  onProgress(listener: () => void): () => void {
    const remove = this.store.replication.onProgress(() => this.advanceSoon())
    this.listener = listener
    this.advance()
    return () => {
      remove()
      this.timer?.cancel()
    }
  }

  boundaryAtOrBelow(offset: number): Promise<number> {
    return this.store.replication.boundaryAtOrBelow(offset)
  }

  isDamaged(from: number, to: number): boolean {
    return this.store.replication.isDamaged!(from, to)
  }

  awaitsRepair(from: number, to: number): boolean {
    return this.store.replication.awaitsRepair!(from, to)
  }

  resumeAt(offset: number): void {
    this.store.replication.resumeAt!(offset)
  }

  requireReplicas(): void {}

  setReplicated(): void {}

  retainFrom(): void {}

  private advanceSoon(): void {
    this.timer ??= this.clock.after(GATHER_MS, this.gathered)
  }

  private readonly gathered = (): void => {
    this.timer = null
    this.advance()
  }
}
