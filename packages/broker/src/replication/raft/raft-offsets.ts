import type { Steps } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import { ConsumerOffsetSerializeWrapper, isSystemGroup } from '@apogee/protocol'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { ConsumerOffsetManager, LoadedOffsets } from '../../offset/consumer-offset-manager.ts'
import { offsetEntries, putOffset } from '../../persist/tables.ts'
import type { DeletedTopics } from '../../topic/deleted-topics.ts'
import { type MasterOffsets, mergedOffsets, offsetsToReport } from '../slave/core/offset-merge.ts'
import { isProgress } from '../slave/core/progress-offsets.ts'
import type { SlaveOffsets } from '../slave/slave-offsets.ts'
import {
  type ControlLog,
  decode,
  forAll,
  namesOf,
  type ReplicatedTable,
  ROWS_MAX,
  recordsOf,
  textOf,
} from './control-log.ts'
import type { OffsetResets } from './offset-resets.ts'

/** A batch waits at most this long for the one in flight. Otherwise a slow commit would delay its callers twice. */
const BATCH_WAIT_MS = 100

type OffsetRow = readonly [key: string, queueId: number, offset: number]
/** Offsets by `topic@group` and queue id. */
type OffsetRows = Map<string, Map<number, number>>

interface RaftOffsetsDeps {
  clock: Clock
  log: ControlLog
  /** Called when this broker has an offset that it must hand over to the master. */
  onHeld: () => void
}

interface Memory {
  config: BrokerConfig
  deleted: DeletedTopics
  offsets: ConsumerOffsetManager
  offsetResets: OffsetResets
  slaveOffsets: SlaveOffsets
}

/**
 * The consumer offsets of a Raft group. The master writes to the log what consumers have committed.
 *
 * Another broker cannot write to the log. It keeps what consumers commit to it in `slaveOffsets`, as the slave of a master
 * does, until OffsetHandover has given these offsets to a master and they have come back in the log. A broker that loses
 * the lead keeps those of its last commits that the group has not committed. None of these offsets moves a group back.
 *
 * Resets that no consumer has picked up are in the log, too. Otherwise a consumer that still runs would commit its old
 * offset to the next master, and so undo the reset.
 *
 *     offsets         offsets that are new or have a new value, in the form of consumerOffset.json
 *     offsets-back    offsets that are lower than before, at once; they come again in `offsets`
 *     offsets-gone    `topic@group` of removed entries
 *     resets          offsets that were reset; −1 when a consumer has picked up the reset
 */
export class RaftOffsets implements ReplicatedTable {
  readonly kinds: ReplicatedTable['kinds'] = {
    offsets: {
      apply: ({ end, json }) => this.applyOffsets(tableOf(json), end),
      confirm: ({ end, json }) => this.committed(end, json),
    },
    // Commits to this broker do not count in queues whose offsets were moved back at the master later.
    'offsets-back': forAll(({ json }) => this.forget(offsetEntries(tableOf(json)))),
    'offsets-gone': {
      apply: ({ json }) => {
        const table = new Map(namesOf(json).map((key) => [key, new Map<number, number>()]))
        for (const { group, topic } of offsetEntries(table)) this.offsets.removeTable(topic, group)
        // After a crash, the file of the resets can be older than that of the offsets, which lacks these entries already.
        for (const key of table.keys()) this.resets.forget(key)
      },
      confirm: ({ json }) => {
        for (const key of namesOf(json)) this.resets.forget(key)
      },
    },
    resets: forAll(({ json }) => this.resets.apply(tableOf(json))),
  }
  private readonly offsets: ConsumerOffsetManager
  private readonly resets: OffsetResets
  private readonly slaveOffsets: SlaveOffsets
  private readonly config: BrokerConfig
  private readonly deleted: DeletedTopics
  private readonly deps: RaftOffsetsDeps
  // Used by the master only. The first four are changes that the log does not have yet. `back` has the offsets that were
  // lower than those before them. `pending` has resets, and −1 for those that a consumer has picked up.
  private readonly commits: OffsetRows = new Map()
  private readonly back: OffsetRows = new Map()
  private readonly gone = new Set<string>()
  private readonly pending: OffsetRows = new Map()
  /** Commits in the log that the group has not committed yet, and where the last of their records ends. */
  private readonly sent: OffsetRows = new Map()
  private sentEnd = 0
  /** The end of the last record of offsets. */
  private writtenEnd = 0
  /** The callers of `whenCommitted` whose records are unwritten, and the number of earlier batches in flight. */
  private batch: {
    committed: Promise<boolean>
    resolveBatch: (isCommitted: boolean) => void
    timer: Timer | null
  } | null = null
  private inFlight = 0
  /** `topic@group` of the offsets that the snapshot under way has named; null outside of a snapshot. */
  private named: Set<string> | null = null
  private isSweeping = false
  /** Tells which keys, `topic@group`, have offsets. */
  private readonly known = {
    has: (key: string): boolean => {
      const at = key.indexOf('@')
      return this.offsets.queryOffsets(key.slice(at + 1), key.slice(0, at)) !== undefined
    },
  }

  constructor(memory: Memory, deps: RaftOffsetsDeps) {
    this.config = memory.config
    this.deleted = memory.deleted
    this.offsets = memory.offsets
    this.resets = memory.offsetResets
    this.slaveOffsets = memory.slaveOffsets
    this.deps = deps
  }

  /** Makes the table of a start contain what consumers had committed to this broker, and follows the log from then on. */
  open(): void {
    this.follow()
    for (const { group, offset, queueId, topic } of this.slaveOffsets.all()) {
      this.offsets.commitOffset(group, topic, queueId, offset)
    }
    if (this.slaveOffsets.size > 0) this.deps.onHeld()
  }

  /** Called when this broker becomes the master. */
  lead(): void {
    const { commits, gone, offsets, pending } = this
    offsets.isForwardOnly = false
    offsets.onCommit = (group, topic, queueId, offset, before) => {
      // Idle consumers repeat their offsets, and each record makes all members sync their log and save the table.
      if (offset === before) return
      const key = `${topic}@${group}`
      putOffset(commits, key, queueId, offset)
      if (offset < before) this.movedBack(key, queueId, offset)
    }
    offsets.onRemove = (group, topic, removed) => {
      this.removed(group, topic, removed.entries())
      const key = `${topic}@${group}`
      for (const changes of [this.sent, commits, this.back, pending]) changes.delete(key)
      if (this.deps.log.isRecording()) gone.add(key)
    }
    offsets.onPending = (group, topic, queueId, offset) => {
      const key = `${topic}@${group}`
      putOffset(pending, key, queueId, offset)
      if (offset !== -1) return
      // The consumer has picked the reset up. What it had committed to followers before does not count any more.
      const start = offsets.queryOffset(group, topic, queueId)
      if (start === -1) return
      putOffset(commits, key, queueId, start)
      this.movedBack(key, queueId, start)
    }
    offsets.whenCommitted = () => this.whenCommitted()
    // A start applies the last records over the file. If the file were newer, they would set back a group's offset, but
    // not the progress of POP, which has passed the group's check points.
    offsets.onSave = () => this.flush()
    this.resetAgain()
  }

  /** A follower that was cut off may hand over an older commit at any moment, and must know of this offset before. */
  private movedBack(key: string, queueId: number, offset: number): void {
    if (this.back.size === 0) this.deps.clock.soon(() => this.drain('offsets-back', this.back))
    putOffset(this.back, key, queueId, offset)
  }

  /** Lets consumers pick up at this broker what was reset at an earlier master. */
  private resetAgain(): void {
    const { useServerSideResetOffset } = this.config.values
    for (const { group, offsets, topic } of offsetEntries([...this.resets.all()])) {
      for (const [queueId, offset] of offsets) {
        if (useServerSideResetOffset) this.offsets.assignResetOffset(topic, group, queueId, offset)
        // Consumers commit to this broker what they like, so the next master must not send them back.
        else putOffset(this.pending, `${topic}@${group}`, queueId, -1)
      }
    }
  }

  /** Called when this broker is not the master any more. */
  follow(): void {
    const { back, commits, gone, offsets, pending, sent } = this
    const unsure = [...sent, ...commits]
    for (const changes of [sent, commits, back, gone, pending]) changes.clear()
    this.writtenEnd = 0
    this.batch?.timer?.cancel()
    this.batch?.resolveBatch(false)
    this.batch = null
    // Consumers pick up a reset at the next master. `resets` follows that.
    offsets.forgetResets()
    offsets.onPending = null
    offsets.whenCommitted = null
    offsets.onSave = null
    offsets.isForwardOnly = true
    offsets.onCommit = (group, topic, queueId, offset) =>
      this.holdForLeader(group, topic, queueId, offset)
    offsets.onRemove = (group, topic, removed) => this.removed(group, topic, removed.entries())
    for (const { group, offsets: queues, topic } of offsetEntries(unsure)) {
      // The log may lack the records that this broker was done with, so their progress goes on where the log says.
      if (isProgress({ group, topic }, this.known)) continue
      for (const [queueId, offset] of queues) this.holdForLeader(group, topic, queueId, offset)
    }
  }

  *snapshot(): Generator<void> {
    const { offsets, pending } = this
    for (const { group, offsets: queues, topic } of offsets.allResets()) {
      for (const [queueId, offset] of queues.entries()) {
        putOffset(pending, `${topic}@${group}`, queueId, offset)
      }
    }
    let rows: OffsetRow[] = []
    this.flush()
    for (const { group, offsets: queues, topic } of offsets.all()) {
      const key = `${topic}@${group}`
      for (const [queueId, offset] of queues.entries()) rows.push([key, queueId, offset])
      if (rows.length < ROWS_MAX) continue
      this.write('offsets', rows)
      rows = []
      yield
    }
    this.write('offsets', rows)
  }

  /** Writes to the log what has changed since the last call. */
  flush(): void {
    const { back, commits, deps, gone, pending } = this
    for (const { json, rows } of recordsOf(deps.log, [...gone], JSON.stringify)) {
      if (!this.writeRecord('offsets-gone', json)) return
      for (const key of rows) gone.delete(key)
    }
    this.drain('offsets-back', back)
    this.drain('resets', pending)
    if (commits.size === 0) return
    for (const row of rowsOf(commits)) putOffset(this.sent, ...row)
    this.drain('offsets', commits)
    this.sentEnd = deps.log.end()
  }

  /** Group commit: all callers of one turn, or of the time while a batch is in flight, share the records of one batch. */
  private whenCommitted(): Promise<boolean> {
    if (this.batch === null) {
      let resolveBatch: (isCommitted: boolean) => void = () => {}
      const committed = new Promise<boolean>((resolve) => {
        resolveBatch = resolve
      })
      const { clock } = this.deps
      const write = (): void => this.writeBatch()
      const timer = this.inFlight > 0 ? clock.after(BATCH_WAIT_MS, write) : null
      this.batch = { committed, resolveBatch, timer }
      if (timer === null) clock.soon(write)
    }
    return this.batch.committed
  }

  private writeBatch(): void {
    const { back, batch, commits, deps, gone, pending } = this
    if (batch === null) return
    batch.timer?.cancel()
    this.batch = null
    this.flush()
    const isWritten = [back, commits, gone, pending].every(({ size }) => size === 0)
    if (!isWritten || deps.log.isCommitted(this.writtenEnd)) {
      batch.resolveBatch(isWritten)
      return
    }
    this.inFlight++
    deps.log.whenCommitted(this.writtenEnd, (isCommitted) => {
      this.inFlight--
      batch.resolveBatch(isCommitted)
      if (this.batch !== null) deps.clock.soon(() => this.writeBatch())
    })
  }

  /** Under a master that writes no resets to the log, consumers may pick up those that are known here. */
  snapshotBegan(keeps: readonly string[]): void {
    if (!keeps.includes('resets')) this.resets.clear()
    // Earlier versions may write their offsets after the end of the snapshot.
    this.named = keeps.includes('offsets') ? new Set() : null
  }

  *snapshotEnded(): Steps {
    if (this.named === null) return
    this.isSweeping = true
    for (const { group, topic } of this.offsets.all()) {
      this.removeUnnamed(group, topic)
      yield
    }
    this.isSweeping = false
    this.named = null
  }

  private removeUnnamed(group: string, topic: string): void {
    const key = `${topic}@${group}`
    if (this.named!.has(key) || this.slaveOffsets.byTopicAndGroup().has(key)) return
    this.offsets.removeTable(topic, group)
  }

  /** On the master: the group has committed a record of offsets that ends there. */
  private committed(end: number, json: Buffer): void {
    if (end >= this.sentEnd) this.sent.clear()
    if (this.slaveOffsets.size > 0) this.removeReplicated(tableOf(json))
  }

  /** On the other brokers: takes over offsets of the log, but none below what a consumer has committed here. */
  private applyOffsets(all: MasterOffsets, end: number): void {
    // A record may have only some queues of an entry that the snapshot has not named.
    for (const { group, topic } of this.isSweeping ? offsetEntries(all) : [])
      this.removeUnnamed(group, topic)
    for (const key of all.keys()) this.named?.add(key)
    const table = end < this.deleted.lastEnd ? this.withoutDeletedTopics(all, end) : all
    this.offsets.merge(offsetEntries(mergedOffsets(table, this.removeReplicated(table))))
  }

  /**
   * Omits the topics that were deleted after the log offset `end`. At startup, a member can replay an offsets record from
   * before a deletion, and cannot replay the deletion itself if that record is damaged.
   */
  private withoutDeletedTopics(table: MasterOffsets, end: number): MasterOffsets {
    const isCurrent = (key: string): boolean =>
      (this.deleted.endOf(key.slice(0, key.indexOf('@'))) ?? 0) <= end
    return new Map([...table].filter(([key]) => isCurrent(key)))
  }

  private forget(entries: readonly LoadedOffsets[]): void {
    const { slaveOffsets } = this
    for (const one of slaveOffsets.among(entries)) slaveOffsets.remove(one)
  }

  private removed(group: string, topic: string, offsets: LoadedOffsets['offsets']): void {
    this.forget([{ group, topic, offsets }])
    this.resets.forget(`${topic}@${group}`)
  }

  /** Forgets the offsets kept here that the log has. Returns those that are higher than in `table`. */
  private removeReplicated(table: MasterOffsets): ReturnType<typeof offsetsToReport>['higher'] {
    const { slaveOffsets } = this
    if (slaveOffsets.size === 0) return []
    const { higher, settled } = offsetsToReport(table, slaveOffsets.among(offsetEntries(table)))
    for (const one of settled) slaveOffsets.remove(one)
    return higher
  }

  private holdForLeader(group: string, topic: string, queueId: number, offset: number): void {
    // A service that is still stopping may commit its progress. The next master's service goes on where the log says.
    if (isSystemGroup(group)) return
    this.slaveOffsets.committed(group, topic, queueId, offset)
    this.deps.onHeld()
  }

  /** Writes the changes, and leaves those in `changes` that could not be written. */
  private drain(kind: string, changes: OffsetRows): void {
    const rows = rowsOf(changes)
    changes.clear()
    for (const row of this.write(kind, rows)) putOffset(changes, ...row)
  }

  /** Returns the rows that could not be written. */
  private write(kind: string, all: readonly OffsetRow[]): OffsetRow[] {
    // Behind the record that deletes its topic, an offset would count for a later topic of this name.
    const live = all.filter(([key]) => !this.deleted.isPending(key.slice(0, key.indexOf('@'))))
    const records = [...recordsOf(this.deps.log, live, encodeRows)]
    return records.flatMap(({ json, rows }) => (this.writeRecord(kind, json) ? [] : rows))
  }

  private writeRecord(kind: string, json: string): boolean {
    const { log } = this.deps
    const isWritten = log.write(kind, json)
    if (isWritten) this.writtenEnd = log.end()
    return isWritten
  }
}

function rowsOf(table: OffsetRows): OffsetRow[] {
  return [...table].flatMap(([key, queues]) => [...queues].map((one): OffsetRow => [key, ...one]))
}

function encodeRows(rows: readonly OffsetRow[]): string {
  const offsetTable: OffsetRows = new Map()
  for (const row of rows) putOffset(offsetTable, ...row)
  return textOf(ConsumerOffsetSerializeWrapper, { offsetTable, dataVersion: null })
}

function tableOf(json: Buffer): MasterOffsets {
  return decode(ConsumerOffsetSerializeWrapper, json).offsetTable
}
