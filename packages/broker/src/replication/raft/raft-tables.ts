import { assert, type Logger, runSteps, type Steps, weigh } from '@apogee/base'
import { type Clock, runInSlices, type Timer } from '@apogee/env'
import type { RaftNode } from '@apogee/ha'
import type { MessageStore } from '@apogee/store'
import type { RebalanceLockManager } from '../../clients/rebalance-lock-manager.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { ConsumerOffsetManager } from '../../offset/consumer-offset-manager.ts'
import { offsetSaveDelayMs } from '../../offset/save-delay.ts'
import type { MissingLog } from '../../persist/missing-log.ts'
import type { LogBreaks } from '../../position/log-breaks.ts'
import type { ScheduleMessageService } from '../../schedule/schedule-message-service.ts'
import type { MessageRequestModes } from '../../subscription/message-request-modes.ts'
import type { SubscriptionGroupManager } from '../../subscription/subscription-group-manager.ts'
import type { TimerMessageService } from '../../timer/timer-message-service.ts'
import type { TopicRemoval } from '../../topic/remove-topics.ts'
import type { SlaveOffsets } from '../slave/slave-offsets.ts'
import type { ControlLog, RecordKind, ReplicatedTable } from './control-log.ts'
import type { LockOwners } from './lock-owners.ts'
import type { OffsetHandover } from './offset-handover.ts'
import type { OffsetQuorum } from './offset-quorum.ts'
import type { OffsetResets } from './offset-resets.ts'
import { PreRaftDeletions } from './pre-raft-deletions.ts'
import { raftBreaks } from './raft-breaks.ts'
import { RaftLocks } from './raft-locks.ts'
import { RaftModes } from './raft-modes.ts'
import { RaftOffsets } from './raft-offsets.ts'
import { raftProgress } from './raft-progress.ts'
import { RaftQueues } from './raft-queues.ts'
import { RaftSubscriptions } from './raft-subscriptions.ts'
import { RaftTopics } from './raft-topics.ts'
import { SnapshotWriter } from './snapshot-writer.ts'

/** How often consumers' commits and the progress of delayed messages are written to the log. */
const PROGRESS_MS = 1000

/** Bytes of JSON in one control record, at most, and the share of a log file that such a record may take. */
const RECORD_BYTES_MAX = 256 * 1024
const RECORD_FILE_SHARE = 1 / 4
/** Room that a record needs in its file besides its body, and the largest body that every version accepts, bytes. */
const RECORD_OVERHEAD = 256
const BODY_BYTES_MAX = 16 << 20

/** The weight of a recovered record in a time slice. */
const BYTES_PER_STEP = 32
const DEFERRED_STEPS = 100

/** The tables in memory that the group replicates. */
interface Memory extends Omit<TopicRemoval, 'store'> {
  config: BrokerConfig
  groups: SubscriptionGroupManager
  modes: MessageRequestModes
  offsets: ConsumerOffsetManager
  slaveOffsets: SlaveOffsets
  locks: RebalanceLockManager
  lockOwners: LockOwners
  logBreaks: LogBreaks
  offsetResets: OffsetResets
}

export interface RaftTablesDeps {
  store: MessageStore
  missingLog: MissingLog
  schedule: ScheduleMessageService
  timers: TimerMessageService
  origin: RaftNode['tables']
  /** Appends a control record to the log. False: this is not possible at the moment. */
  append: (body: Buffer) => boolean
  /** See ControlLog. */
  hasLegacyMember: () => boolean
  leader: Pick<RaftNode, 'confirmLease' | 'refusal'>
  handover: Pick<OffsetHandover, 'scheduleHandover' | 'stop'>
  quorum: OffsetQuorum
  /** Writes all tables to their files. */
  save: () => Promise<void>
}

interface Control {
  readonly kind: string
  readonly json: Buffer
  readonly from: number
  readonly end: number
}

/**
 * Replicates the tables of a Raft group, which `open` lists. The master writes each change to the log as a control record.
 * The other nodes apply it when it is committed, so that a table never refers to messages that are not in the log.
 *
 * When the log has begun a new file, the master writes a snapshot of all tables (SnapshotWriter). A node that copies the
 * log from that file on then needs no earlier one, and retention may delete those.
 *
 * A control record is the name of its kind, a line feed, and JSON. Each table describes its kinds. These belong to none:
 *
 *     members             about the Raft group, from its node: nothing to apply here
 *     whole, whole-end    the beginning and the end of a snapshot
 *
 * A broker ignores kinds that it does not know. So `whole` names those kinds of which earlier versions write nothing. When
 * one is missing there, the other nodes forget what they know of it, because that master may have changed it since.
 */
export class RaftTables {
  private readonly memory: Memory
  private readonly clock: Clock
  private readonly log: Logger
  private deps: RaftTablesDeps | null = null
  private tables: readonly ReplicatedTable[] = []
  private readonly kinds = new Map<string, RecordKind>([
    ['whole', { apply: ({ json }) => this.snapshotBegan(json) }],
    ['whole-end', { apply: () => this.snapshotEnded() }],
  ])
  private topics: RaftTopics | null = null
  private earlier: PreRaftDeletions | null = null
  private snapshots: SnapshotWriter | null = null
  /**
   * Control records found in the log at the start. It is not known yet whether they are committed; null once they are
   * applied.
   */
  private held: Control[] | null = []
  /** The rest of the work on `held`; null until it begins. */
  private recovery: Steps | null = null
  private isLeading = false
  private isApplying = false
  /** Whether this node has applied `whole`, and not yet its `whole-end`. */
  private isInSnapshot = false
  /** The rest of the removal of entries that the last snapshot has not named. */
  private sweep: Steps | null = null
  /** The offset of the last committed `whole`, until its `whole-end` is committed; otherwise Infinity. */
  private snapshotFrom = Number.POSITIVE_INFINITY
  private timer: Timer | null = null
  private saveTimer: Timer | null = null
  /** Callbacks that wait until the record that ends there is committed, in the order of the log. */
  private readonly waiting: {
    readonly end: number
    readonly done: (isCommitted: boolean) => void
  }[] = []
  /**
   * Whether the next master may lack a change of topics, groups or modes that was made here: the record was not written, or
   * was not committed when the term of this broker ended. A snapshot in the log, written here or by the next master, ends
   * this doubt.
   */
  isDoubtful: boolean = false
  /** The ends of the last record of such a change, and of the last record that was applied. */
  private changesEnd = 0
  private appliedEnd = 0
  /**
   * Log offset of the first control record that is not in the table files: `savingFrom` for the records that the save under
   * way writes, `unsavedFrom` for those that came after it began. Infinity: there is none.
   */
  private savingFrom = Number.POSITIVE_INFINITY
  private unsavedFrom = Number.POSITIVE_INFINITY
  private skippedFrom = Number.POSITIVE_INFINITY

  constructor(memory: Memory, { clock, log }: { clock: Clock; log: Logger }) {
    this.memory = memory
    this.clock = clock
    this.log = log
  }

  /** The number of topics and groups. */
  get rowCount(): number {
    return this.memory.topics.size + this.memory.groups.size
  }

  /** Called when the store is open and the table files are loaded. */
  open(deps: RaftTablesDeps): void {
    const { clock, memory } = this
    const { handover, leader, store } = deps
    this.deps = deps
    const log = this.controlLog(store)
    const earlier = new PreRaftDeletions({ ...memory, ...deps, clock, log: this.log }, log)
    const topics = new RaftTopics({ ...memory, earlier, store }, log)
    const offsets = new RaftOffsets(memory, {
      clock,
      log,
      onHeld: () => handover.scheduleHandover(),
    })
    // All replicated tables, in the order of a snapshot.
    const tables = [
      raftProgress(deps, log),
      raftBreaks({ ...memory, missingLog: deps.missingLog, store }, log),
      topics,
      earlier,
      new RaftSubscriptions(memory.groups, log),
      new RaftModes(memory.modes, log),
      new RaftLocks(memory, { log, leader }),
      offsets,
      new RaftQueues({ ...memory, store }, log, this.log),
    ]
    this.tables = tables
    this.topics = topics
    this.earlier = earlier
    for (const { kinds } of tables) {
      for (const [name, kind] of Object.entries(kinds)) this.kinds.set(name, kind)
    }
    this.snapshots = new SnapshotWriter({
      clock,
      log,
      tables,
      fileSize: store.replication.fileSize,
      pendingEnd: () => topics.deletionsEnd,
      written: () => {
        this.isDoubtful = false
      },
    })
    offsets.open()
    memory.offsets.replicas = deps.quorum
  }

  private controlLog({ replication }: MessageStore): ControlLog {
    const { waiting } = this
    return {
      isRecording: () => this.isLeading && !this.isApplying,
      write: (kind, json) => this.write(kind, json),
      writeChange: (kind, json) => this.writeChange(kind, json),
      hasLegacyMember: () => this.deps!.hasLegacyMember(),
      writeLegacy: (kind, json) => {
        if (this.fits(Buffer.byteLength(json))) this.writeChange(kind, json)
        else
          this.log.error(
            { event: 'raft_table_too_large', kind },
            'A table is too large to replicate to members that run an earlier version; upgrade them before one of them becomes the leader',
          )
      },
      bytesMax: () => Math.min(RECORD_BYTES_MAX, replication.fileSize * RECORD_FILE_SHARE),
      end: () => replication.appended,
      isCommitted: (end) => end <= this.appliedEnd,
      whenCommitted: (end, done) => {
        waiting.splice(waiting.findLastIndex((one) => one.end <= end) + 1, 0, { end, done })
      },
    }
  }

  /** Gets each control record of the log: see ControlListener. */
  readonly onControlRecord = (body: Buffer, from: number, end: number): void => {
    const line = body.indexOf(10)
    const control = {
      kind: body.toString('latin1', 0, line),
      json: body.subarray(line + 1),
      from,
      end,
    }
    this.unsavedFrom = Math.min(this.unsavedFrom, from)
    this.saveLater()
    if (this.held !== null) this.held.push(control)
    else this.apply(control, true)
  }

  /** Gets a control record that recovery has skipped, once it is repaired. */
  onRepairedRecord(body: Buffer, from: number, end: number): void {
    // An older record is in the files. A late one would undo later changes, so the tables wait for a snapshot instead.
    if (from < this.skippedFrom || this.recovery !== null) return
    this.onControlRecord(body, from, end)
    this.held!.sort((a, b) => a.from - b.from)
  }

  /** See TableOrigin.passedHole. */
  passedHole(to: number): void {
    this.deps?.origin.passedHole(to)
  }

  /** Must be called at the start if recovery has skipped damaged records from this log offset on. */
  skipped(from: number): void {
    this.skippedFrom = from
    this.unsavedFrom = Math.min(this.unsavedFrom, from)
    this.saveLater()
  }

  /**
   * The table files contain all control records below this log offset; the next start reads the rest from the log again.
   */
  readonly savedBelow = (): number => {
    const saved = Math.min(this.savingFrom, this.unsavedFrom)
    // A member that restarts in the middle of its first snapshot must read the beginning again.
    return this.deps?.origin.current.source === 'group' ? saved : Math.min(saved, this.snapshotFrom)
  }

  /**
   * Begins to apply the control records found at the start, which are committed by now. Returns whether that is done.
   * Otherwise, the `done` of the first call is called later.
   */
  recover(done: () => void): boolean {
    if (this.recovery === null) {
      let isLate = false
      this.recovery = this.applyHeld()
      runInSlices(this.clock, this.recovery, () => {
        if (isLate) done()
      })
      isLate = true
    }
    return this.held === null
  }

  /** Like `recover`, in one turn. */
  applyRecoveredRecords(): void {
    this.recovery ??= this.applyHeld()
    runSteps(this.recovery)
  }

  /** Records that are committed between the steps are appended to `held`. */
  private *applyHeld(): Steps {
    const held = this.held!
    const { origin, store } = this.deps!
    if (Number.isFinite(this.skippedFrom)) origin.endSkip(!store.lacksRecords)
    // The tables of a former master are more recent than the control records from before it joined.
    const { at, source } = origin.current
    const first = source === 'master' ? at : 0
    for (let next = 0; ; ) {
      if (next < held.length) {
        const control = held[next++]!
        if (control.from >= first) this.apply(control, false)
        yield* weigh(control.json.length / BYTES_PER_STEP)
      } else if (this.tables.some((table) => table.applyDeferred?.())) yield* weigh(DEFERRED_STEPS)
      else break
    }
    this.held = null
  }

  /** Must be run right before `beginTerm`. */
  *prepareTerm(): Steps {
    for (const table of this.tables) yield* table.prepareLead?.() ?? []
  }

  /**
   * Called when this broker becomes the master. Writes a snapshot, because an earlier master may have left other entries on
   * the other nodes.
   */
  beginTerm(): void {
    const { groups, topics } = this.memory
    assert(this.held === null, 'a term begins only after the recovered records are applied')
    this.finishSweep()
    this.isLeading = true
    this.isInSnapshot = false
    for (const table of this.tables) table.lead?.()
    this.snapshots!.run()
    this.log.debug(
      { event: 'raft_tables_term_started', topics: topics.size, groups: groups.size },
      'This member is the leader, and writes a snapshot of its tables to begin the term',
    )
    this.scheduleProgress()
  }

  endTerm(): void {
    if (this.isLeading && this.appliedEnd < this.changesEnd) this.isDoubtful = true
    this.isLeading = false
    this.timer?.cancel()
    this.snapshots?.invalidate()
    for (const table of this.tables) table.follow?.()
    for (const { done } of this.waiting.splice(0)) done(false)
  }

  /**
   * Writes to the log what consumers have committed and which delayed messages were delivered, and a snapshot when the log
   * has begun a new file or lacks a change.
   */
  appendProgress(): void {
    if (!this.isLeading) return
    const { origin, store } = this.deps!
    // The control records in a hole or in a deleted file do not reach a node that copies the log.
    const readableFrom = Math.max(store.holesEnd, store.replication.minOffset)
    this.snapshots!.renewBelow(Math.max(readableFrom, origin.wantedFrom))
    this.snapshots!.run()
    for (const table of this.tables) table.flush?.()
  }

  /** On the master: writes a new snapshot soon if the last one begins below `offset`, where the log is to be deleted. */
  renewSnapshotBelow(offset: number): void {
    if (this.isLeading) this.snapshots!.renewBelow(offset)
  }

  /** On the master: begins a snapshot at once. Only a snapshot replicates a log break that is added during a term. */
  restartSnapshot(): void {
    this.snapshots!.invalidate()
    this.appendProgress()
  }

  /** Must be called when the leader of the group may have changed. */
  leaderChanged(): void {
    this.deps?.quorum.leaderChanged()
  }

  /**
   * Deletes topics on all nodes; only the master can. Resolves to false when this broker is not the master any more: then
   * it is unknown whether the topics will be deleted.
   */
  deleteTopics(topics: readonly string[]): Promise<boolean> {
    return this.isLeading ? this.topics!.delete(topics) : Promise.resolve(false)
  }

  /** Called when the broker stops, before the tables are written to their files. */
  leave(): void {
    this.recovery?.return()
    this.finishSweep()
    this.endTerm()
    this.earlier?.stop()
    this.deps?.handover.stop()
    this.deps?.quorum.stop()
  }

  /** Ends all work on the tables. Called when the broker stops and the tables are in their files. */
  stop(): void {
    this.leave()
    this.saveTimer?.cancel()
    // Records from the start that were never applied are in no file. `savedBelow` must go on naming their offset, so that
    // the next start reads them from the log again.
    if (this.held === null) this.savingFrom = this.unsavedFrom = Number.POSITIVE_INFINITY
  }

  private scheduleProgress(): void {
    this.timer?.cancel()
    this.timer = this.clock.after(PROGRESS_MS, () => {
      this.appendProgress()
      this.scheduleProgress()
    })
  }

  private saveLater(): void {
    if (this.saveTimer !== null) return
    const delayMs = offsetSaveDelayMs(this.memory.config.values, this.memory.offsets.size)
    this.saveTimer = this.clock.after(delayMs, () => void this.save())
  }

  private async save(): Promise<void> {
    // It is not known yet whether the records from the start are committed: save nothing before that.
    if (this.deps !== null && this.held === null && this.sweep === null) {
      assert(this.savingFrom === Number.POSITIVE_INFINITY, 'saves must not overlap')
      this.savingFrom = this.unsavedFrom
      this.unsavedFrom = Number.POSITIVE_INFINITY
      try {
        await this.deps.save()
      } catch (error) {
        this.unsavedFrom = this.savingFrom
        this.log.warn(
          { event: 'raft_tables_save_failed', err: error },
          'The replicated tables could not be saved to config/; their changes stay in the commit log, and the member retries',
        )
      }
      this.savingFrom = Number.POSITIVE_INFINITY
    }
    this.saveTimer = null
    if (this.unsavedFrom !== Number.POSITIVE_INFINITY) this.saveLater()
  }

  private writeChange(kind: string, json: string): void {
    if (this.write(kind, json)) this.changesEnd = this.deps!.store.replication.appended
    else {
      this.isDoubtful = true
      this.snapshots!.invalidate()
    }
  }

  private fits(bytes: number): boolean {
    return (
      bytes + RECORD_OVERHEAD <= Math.min(BODY_BYTES_MAX, this.deps!.store.replication.fileSize)
    )
  }

  private write(kind: string, json: string): boolean {
    const body = Buffer.from(`${kind}\n${json}`)
    const isWritten = this.fits(Buffer.byteLength(json)) && this.deps!.append(body)
    if (isWritten) this.snapshots!.appended(body.length)
    else {
      this.snapshots!.failed()
      this.log.error(
        { event: 'raft_table_append_failed', kind },
        'A change of a replicated table could not be appended to the commit log; the other members do not have it yet',
      )
    }
    return isWritten
  }

  private apply({ end, from, json, kind: name }: Control, isLive: boolean): void {
    this.isApplying = true
    this.appliedEnd = end
    try {
      const kind = this.kinds.get(name)
      const apply = this.isLeading ? kind?.confirm : kind?.apply
      apply?.({ end, json, isLive })
      if (name === 'whole') this.snapshotFrom = from
      else if (name === 'whole-end' && this.snapshotFrom < from) {
        this.deps!.origin.snapshotApplied(this.snapshotFrom)
        this.snapshotFrom = Number.POSITIVE_INFINITY
      }
      const { waiting } = this
      while (waiting.length > 0 && waiting[0]!.end <= end) waiting.shift()!.done(true)
    } catch (error) {
      this.applyFailed(name, error)
    } finally {
      this.isApplying = false
    }
  }

  private applyFailed(kind: string, error: unknown): void {
    this.log.error(
      { event: 'raft_table_apply_failed', kind, err: error },
      'A committed change of a replicated table could not be applied and is skipped; the table may differ from that of the leader until the next snapshot',
    )
  }

  private snapshotBegan(json: Buffer): void {
    const { keeps = [] } = JSON.parse(json.toString()) as { keeps?: readonly string[] }
    this.finishSweep()
    this.isInSnapshot = true
    for (const table of this.tables) table.snapshotBegan?.(keeps)
  }

  private snapshotEnded(): void {
    if (!this.isInSnapshot) return
    this.isInSnapshot = false
    this.isDoubtful = false
    this.sweep = this.sweepTables()
    runInSlices(this.clock, this.sweep, () => {})
  }

  private *sweepTables(): Steps {
    try {
      for (const table of this.tables) yield* table.snapshotEnded?.() ?? []
    } catch (error) {
      this.applyFailed('whole-end', error)
    }
    this.sweep = null
  }

  /** Must be run before this broker adds entries itself, because the sweep would remove them. */
  *awaitSweep(): Steps {
    while (this.sweep?.next().done === false) yield
  }

  private finishSweep(): void {
    if (this.sweep !== null) runSteps(this.sweep)
  }
}
