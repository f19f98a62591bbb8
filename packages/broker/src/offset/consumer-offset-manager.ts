import { GroupTable, insert, type Logger, type Steps } from '@apogee/base'
import type { Clock } from '@apogee/env'
import type { ExtFields } from '@apogee/protocol'
import type { Answer } from '@apogee/remoting'
import type { BrokerConfig } from '../config/broker-config.ts'
import { DataVersion, type DataVersionFields } from '../versions/data-version.ts'
import { DeliveryHistory } from './delivery-history.ts'
import type { OffsetBounds } from './offset-bounds.ts'
import { QueueOffsets } from './queue-offsets.ts'

/** Offsets by topic, group and queue. */
type OffsetTable = Map<string, Map<string, QueueOffsets>>

/** The offsets of a group on a topic. */
export interface GroupTopicOffsets {
  readonly topic: string
  readonly group: string
  readonly offsets: QueueOffsets
}

/** The offsets of a group on a topic, as a file or a master has them. */
export interface LoadedOffsets {
  readonly topic: string
  readonly group: string
  readonly offsets: Iterable<readonly [queueId: number, offset: number]>
}

/** `before` is the offset that the group had in the queue; −1 when it had none. */
export type CommitListener = (
  group: string,
  topic: string,
  queueId: number,
  offset: number,
  before: number,
) => void

/** The other brokers on which the answer to a commit or a query depends. `fields` are those of the request. */
export interface OffsetReplicas {
  /** Whether this broker's own table decides. */
  readonly isLeader: boolean
  /** Whether it may also answer from that table at once. */
  readonly hasLease: boolean
  /**
   * Resolves to the answer to a commit that this broker has just stored in memory. `again` repeats the commit, but lowers
   * no offset; it is called when this broker has become the leader in the meantime.
   */
  commit(fields: ExtFields, isLowered: boolean, again: () => void): Promise<Answer>
  /** Resolves to the answer to a query. `local` gives the answer of this broker's own table. */
  query(fields: ExtFields, local: () => Answer | Promise<Answer>): Promise<Answer>
}

/**
 * How far each group has consumed each queue. A commit is in memory at once and on disk within `offsetSaveDelayMs`;
 * a clean stop writes all offsets. Offsets may go back, since clients reset them. Limit: offsetsMax. Java:
 * ConsumerOffsetManager.
 */
export class ConsumerOffsetManager {
  readonly dataVersion: DataVersion
  readonly history: DeliveryHistory = new DeliveryHistory()
  /** Called after every change: consumerOffset.json must be written. */
  onChange: () => void = () => {}
  /** Called before consumerOffset.json is written. Set on the master of a Raft group. */
  onSave: (() => void) | null = null
  /** Called for every accepted commit. Set on a slave, and in a Raft group. */
  onCommit: CommitListener | null = null
  /** Called when the offsets of a group on a topic have been removed. Set in a Raft group. */
  onRemove: ((group: string, topic: string, removed: QueueOffsets) => void) | null = null
  /** Called before the offsets of a group on a topic change. Set while unread messages are counted. */
  beforeCommit: ((offsets: QueueOffsets) => void) | null = null
  /** Whether an operator wrote the loaded table. Earlier resets and deletions must not change such a table. */
  isHandWritten = false
  /** Whether a commit below the known offset has no effect. Set on the followers of a Raft group. */
  isForwardOnly = false
  /**
   * Called when an operator has reset an offset, or a client has lowered it. Set while the broker delivers messages by
   * POP.
   */
  onReset: ((group: string, topic: string, queueId: number, offset: number) => void) | null = null
  /** Called when a consumer has picked up a reset. Set on a master outside of a Raft group. */
  onPickedUp: ((group: string, topic: string, queueId: number) => void) | null = null
  /**
   * Called when an offset has been reset, and with −1 when a consumer has picked it up. Set on the master of a Raft group.
   */
  onPending: ((group: string, topic: string, queueId: number, offset: number) => void) | null = null
  /**
   * Resolves to true once every later master has all offsets and resets; to false when that is not certain. Set on the
   * master of a Raft group.
   */
  whenCommitted: (() => Promise<boolean>) | null = null
  /** Set in a Raft group. */
  replicas: OffsetReplicas | null = null
  /** Called when offsets are deleted, even if there were none. Null stands for all topics or all groups. */
  readonly deletionListeners: ((topic: string | null, group: string | null) => void)[] = []
  private readonly config: BrokerConfig
  private readonly log: Logger
  private readonly clock: Clock
  private readonly committed: OffsetTable = new Map()
  /** The keys of `committed`, by group. */
  private readonly topicsByGroup = new Map<string, Set<string>>()
  /**
   * On a master: bounds offsets by the ends of its queues. Null on a slave, which may hear of offsets before it has copied
   * their messages, and in a Raft group.
   */
  private bounds: OffsetBounds | null = null
  /** Offsets from before the start that were not compared with the ends of their queues yet. */
  private readonly unfitted = new Set<QueueOffsets>()
  /** The offset after the last pull of each queue. In memory only; for figures of lag. */
  private readonly pulled = new GroupTable<QueueOffsets>()
  private pulledCount = 0
  /** Offsets that were reset and that no consumer has picked up yet. */
  private readonly reset = new GroupTable<QueueOffsets>()
  private count = 0
  private changes = 0
  private isRewound = false
  private readonly createdMs: number

  constructor(config: BrokerConfig, deps: { clock: Clock; log: Logger }) {
    this.config = config
    this.log = deps.log
    this.clock = deps.clock
    this.dataVersion = new DataVersion(deps.clock)
    this.createdMs = deps.clock.wallMs()
    this.deletionListeners.push((topic, group) => this.history.forget(topic, group))
  }

  /**
   * A text that differs after each change. `dataVersion` does not: it moves only every consumerOffsetUpdateVersionStep
   * changes.
   */
  get contentVersion(): string {
    return `${this.createdMs}.${this.changes}`
  }

  /** Number of queues with a committed offset, over all groups. */
  get size(): number {
    return this.count
  }

  /**
   * Commits an offset. Returns false when the table is full (offsetsMax) and has no offset for the queue yet. An offset
   * beyond the end of its queue is lowered: see OffsetBounds.
   */
  commitOffset(group: string, topic: string, queueId: number, asked: number): boolean {
    const known = this.queryOffsets(group, topic)
    if (this.count >= this.config.values.offsetsMax && (known?.get(queueId) ?? -1) === -1) {
      this.log.warn(
        { event: 'offsets_full', topic, group, queueId },
        'A consumer offset was not stored, because the broker has reached offsetsMax',
      )
      return false
    }
    const offsets = known ?? this.committedOf(topic, group)
    const before = offsets.get(queueId)
    if (this.isForwardOnly && asked <= before) return true
    const offset = this.bounded(topic, queueId, asked, before)
    if (offset < before) {
      this.isRewound = true
      this.log.warn(
        { event: 'offset_goes_back', topic, group, queueId, from: before, to: offset },
        'A consumer group committed a lower offset than before, and may receive messages again',
      )
    }
    this.beforeCommit?.(offsets)
    if (offsets.set(queueId, offset)) this.count++
    offsets.movedMs ??= new QueueOffsets()
    // Idle consumers repeat their offsets with every pull, which must not cause a save of the whole table.
    if (offset !== before) {
      offsets.movedMs.set(queueId, this.clock.monotonicMs())
      this.changed()
    }
    this.onCommit?.(group, topic, queueId, offset, before)
    return true
  }

  /** Returns whether an offset may have been lowered or removed since the last call. */
  takeRewind(): boolean {
    const { isRewound } = this
    this.isRewound = false
    return isRewound
  }

  /** Bounds all offsets from now on. Called when a master starts. */
  bound(bounds: OffsetBounds): void {
    this.bounds = bounds
    for (const { offsets } of this.all()) this.unfitted.add(offsets)
  }

  /**
   * Returns the offset at which the group goes on: one that was reset and that no consumer has picked up yet, else the
   * committed offset; −1 without either.
   */
  queryOffset(group: string, topic: string, queueId: number): number {
    if (this.reset.size > 0 && this.config.values.useServerSideResetOffset) {
      const offset = this.reset.get(topic, group)?.get(queueId) ?? -1
      if (offset !== -1) return offset
    }
    return this.queryOffsets(group, topic)?.get(queueId) ?? -1
  }

  /** The committed offsets of a group on a topic. Those from before the start are fitted to their queues first. */
  queryOffsets(group: string, topic: string): QueueOffsets | undefined {
    const offsets = find(this.committed, topic, group)
    const isUnfitted = this.unfitted.size > 0 && offsets !== undefined
    if (isUnfitted && this.unfitted.delete(offsets)) this.fitLoaded(group, topic, offsets)
    return offsets
  }

  /** Notes where the last pull of a queue has ended. Beyond offsetsMax queues nothing more is noted. */
  commitPullOffset(group: string, topic: string, queueId: number, offset: number): void {
    let offsets = this.pulled.get(topic, group)
    if (this.pulledCount >= this.config.values.offsetsMax && (offsets?.get(queueId) ?? -1) === -1) {
      return
    }
    offsets ??= this.pulled.set(topic, group, new QueueOffsets())
    if (offsets.set(queueId, offset)) this.pulledCount++
  }

  /** By topic and group. */
  get allPulled(): ReadonlyMap<string, ReadonlyMap<string, unknown>> {
    return this.pulled.topics
  }

  /** Drops what the broker remembers about the reads of a group that has no offsets on the topic. */
  forgetPulls(topic: string, group: string): void {
    this.removePulled(topic, group)
    for (const listener of this.deletionListeners) listener(topic, group)
  }

  /** The offset after the last pull of the queue, else `queryOffset`. */
  queryPullOffset(group: string, topic: string, queueId: number): number {
    const offset = this.pulled.get(topic, group)?.get(queueId) ?? -1
    return offset === -1 ? this.queryOffset(group, topic, queueId) : offset
  }

  /**
   * Resets an offset: the group's next pull of the queue is sent there, and UPDATE_CONSUMER_OFFSET has no effect until
   * then. Returns false for a negative number, or when `commitOffset` does.
   */
  assignResetOffset(topic: string, group: string, queueId: number, offset: number): boolean {
    if (queueId < 0 || offset < 0) return false
    if (!this.commitOffset(group, topic, queueId, offset)) return false
    const resets = this.reset.get(topic, group) ?? this.reset.set(topic, group, new QueueOffsets())
    resets.set(queueId, offset)
    this.onReset?.(group, topic, queueId, offset)
    this.onPending?.(group, topic, queueId, offset)
    return true
  }

  hasOffsetReset(topic: string, group: string, queueId: number): boolean {
    if (this.reset.size === 0) return false
    return (this.reset.get(topic, group)?.get(queueId) ?? -1) !== -1
  }

  /** Returns the offset that the group's next pull must be sent to, and forgets it; −1 when there is none. */
  queryThenEraseResetOffset(topic: string, group: string, queueId: number): number {
    if (this.reset.size === 0) return -1
    const offsets = this.reset.get(topic, group)
    const offset = offsets?.get(queueId) ?? -1
    if (offset === -1) return -1
    offsets?.delete(queueId)
    if (offsets?.size === 0) this.reset.delete(topic, group)
    this.onPending?.(group, topic, queueId, -1)
    this.onPickedUp?.(group, topic, queueId)
    return offset
  }

  /** The offsets that were reset and that no consumer has picked up. */
  *allResets(): Generator<GroupTopicOffsets> {
    yield* entriesOf(this.reset.topics)
  }

  /** Forgets all resets that no consumer has picked up. Their offsets stay committed. */
  forgetResets(): void {
    this.reset.delete(null, null)
  }

  whichGroupByTopic(topic: string): string[] {
    return [...this.groupsOf(topic)]
  }

  whichTopicByConsumer(group: string): string[] {
    return [...this.topicsOf(group)]
  }

  /** The groups that have offsets. Like the next two, this is a live view, which can be read in slices. */
  groups(): Iterable<string> {
    return this.topicsByGroup.keys()
  }

  groupsOf(topic: string): Iterable<string> {
    return this.committed.get(topic)?.keys() ?? []
  }

  topicsOf(group: string): Iterable<string> {
    return this.topicsByGroup.get(group) ?? []
  }

  /** The highest committed offset of a queue over all groups; 0 when there is none. */
  highestOffset(topic: string, queueId: number): number {
    let highest = 0
    for (const offsets of this.committed.get(topic)?.values() ?? []) {
      highest = Math.max(highest, offsets.get(queueId))
    }
    return highest
  }

  /** The lowest offset of each queue over all groups but `withoutGroups`. Offsets below `minOffset` are left out. */
  *queryMinOffsetInAllGroup(
    topic: string,
    withoutGroups: ReadonlySet<string>,
    minOffset: (queueId: number) => number,
  ): Steps<Map<number, number>> {
    const lowest = new Map<number, number>()
    for (const [group, offsets] of this.committed.get(topic) ?? []) {
      if (withoutGroups.has(group)) continue
      for (const [queueId, offset] of offsets.entries()) {
        yield
        if (offset < minOffset(queueId)) continue
        lowest.set(queueId, Math.min(offset, lowest.get(queueId) ?? offset))
      }
    }
    return lowest
  }

  cleanOffsetByTopic(topic: string): void {
    for (const group of this.committed.get(topic)?.keys() ?? []) this.removeTable(topic, group)
    for (const group of this.pulled.topics.get(topic)?.keys() ?? []) this.removePulled(topic, group)
    this.reset.delete(topic, null)
    for (const listener of this.deletionListeners) listener(topic, null)
  }

  removeOffset(group: string): void {
    for (const topic of this.topicsOf(group)) this.removeTable(topic, group)
    for (const topic of this.pulled.topicsOf(group)) this.removePulled(topic, group)
    this.reset.delete(null, group)
    for (const listener of this.deletionListeners) listener(null, group)
  }

  /** The offsets of every group on every topic. */
  *all(): Generator<GroupTopicOffsets> {
    yield* entriesOf(this.committed)
  }

  /** The offsets of a group on one topic, in a list; an empty list when it has none. */
  entryOf(group: string, topic: string): LoadedOffsets[] {
    const offsets = find(this.committed, topic, group)
    return offsets === undefined ? [] : [{ topic, group, offsets: [...offsets.entries()] }]
  }

  /** Takes over some entries of a master's table as they are. */
  merge(entries: Iterable<LoadedOffsets>): void {
    if (!this.put(entries)) return
    this.changes++
    this.onChange()
  }

  /** Takes over a master's whole table as it is, with its version. Offsets that the master does not have are removed. */
  replaceAll(entries: Iterable<LoadedOffsets>, version: DataVersionFields | null): void {
    this.committed.clear()
    this.topicsByGroup.clear()
    this.count = 0
    this.isRewound = true
    this.load(entries, version)
    this.changes++
    this.onChange()
  }

  /** Adds the entries of a file, and takes over its version. */
  load(entries: Iterable<LoadedOffsets>, version: DataVersionFields | null): void {
    this.put(entries)
    if (version !== null) this.dataVersion.assign(version)
  }

  /** Returns whether the table has changed. */
  private put(entries: Iterable<LoadedOffsets>): boolean {
    let isChanged = false
    for (const { topic, group, offsets } of entries) {
      const known = find(this.committed, topic, group)
      const table = known ?? this.committedOf(topic, group)
      isChanged ||= known === undefined
      for (const [queueId, offset] of offsets) {
        isChanged ||= table.get(queueId) !== offset
        this.isRewound ||= table.get(queueId) > offset
        if (table.set(queueId, offset)) this.count++
      }
    }
    return isChanged
  }

  /**
   * The same as `all`, for a file or another broker. Offsets from before the start are fitted first to those queues that
   * may have grown: whoever loads the table could not see any more that an offset was beyond the end.
   */
  *allToKeep(): Generator<GroupTopicOffsets> {
    for (const entry of this.all()) {
      const { group, offsets, topic } = entry
      if (this.unfitted.has(offsets)) {
        this.fitLoaded(group, topic, offsets, (queueId) =>
          this.bounds!.mayHaveGrown(topic, queueId),
        )
      }
      yield entry
    }
  }

  private committedOf(topic: string, group: string): QueueOffsets {
    const topics = this.topicsByGroup.get(group) ?? insert(this.topicsByGroup, group, new Set())
    topics.add(topic)
    return findOrCreate(this.committed, topic, group)
  }

  private fitLoaded(
    group: string,
    topic: string,
    offsets: QueueOffsets,
    isMeant: (queueId: number) => boolean = () => true,
  ): void {
    const beyond: { queueId: number; from: number; to: number }[] = []
    for (const [queueId, from] of offsets.entries()) {
      if (!isMeant(queueId)) continue
      try {
        const to = this.bounds!.fitLoaded(topic, queueId, from)
        if (to !== from) beyond.push({ queueId, from, to })
      } catch (err) {
        // The offset stays as it is; the group's next commit is compared with the queue again.
        this.log.warn(
          { event: 'offset_check_failed', group, topic, queueId, err },
          'A saved consumer offset could not be compared with the end of its queue, and is left unchanged',
        )
      }
    }
    if (beyond.length === 0) return
    for (const { queueId, to } of beyond) offsets.set(queueId, to)
    this.isRewound = true
    this.changed()
    this.log.warn(
      { event: 'offsets_truncated', group, topic, queues: beyond },
      'Saved consumer offsets were beyond the end of their queues; the group continues from the latest offsets',
    )
  }

  private bounded(topic: string, queueId: number, offset: number, before: number): number {
    // Most commits repeat a known offset: there is no need to look at the queue for these.
    if (this.bounds === null || offset <= Math.max(0, before)) return offset
    const fitting = this.bounds.fit(topic, queueId, offset)
    return fitting === offset ? offset : Math.max(before, fitting)
  }

  /** Removes the offsets of a group on a topic, with its resets. */
  removeTable(topic: string, group: string): void {
    const offsets = find(this.committed, topic, group)
    if (offsets === undefined) return
    this.count -= offsets.size
    this.isRewound = true
    this.unfitted.delete(offsets)
    remove(this.committed, topic, group)
    const topics = this.topicsByGroup.get(group)!
    topics.delete(topic)
    if (topics.size === 0) this.topicsByGroup.delete(group)
    this.reset.delete(topic, group)
    this.changed()
    this.onRemove?.(group, topic, offsets)
    for (const listener of this.deletionListeners) listener(topic, group)
  }

  private removePulled(topic: string, group: string): void {
    this.pulledCount -= this.pulled.get(topic, group)?.size ?? 0
    this.pulled.delete(topic, group)
  }

  private changed(): void {
    this.onChange()
    if (++this.changes % this.config.values.consumerOffsetUpdateVersionStep === 0) {
      this.dataVersion.next()
    }
  }
}

function* entriesOf(table: GroupTable<QueueOffsets>['topics']): Generator<GroupTopicOffsets> {
  for (const [topic, groups] of table) {
    for (const [group, offsets] of groups) yield { topic, group, offsets }
  }
}

function find(table: OffsetTable, topic: string, group: string): QueueOffsets | undefined {
  return table.get(topic)?.get(group)
}

function findOrCreate(table: OffsetTable, topic: string, group: string): QueueOffsets {
  const groups = table.get(topic) ?? insert(table, topic, new Map())
  return groups.get(group) ?? insert(groups, group, new QueueOffsets())
}

function remove(table: OffsetTable, topic: string, group: string): void {
  const groups = table.get(topic)
  if (groups?.delete(group) && groups.size === 0) table.delete(topic)
}
