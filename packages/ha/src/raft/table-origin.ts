import type { Logger } from '@apogee/base'
import type { NodeId, RaftCore, Refusal } from '@apogee/raft'
import { type ConvertedMember, founderOf } from './converted-members.ts'
import type { NodeGreeting } from './greeting.ts'
import { isBehind, isEmpty, keptOf, lastPlaceOf } from './log-summary.ts'
import { MissedRanges } from './missed-ranges.ts'
import type { PersistentState, TablesAt } from './state-files.ts'

/** A leader with damaged tables waits this long for a member that has complete ones. */
const ACCEPT_MS = 3000

export interface TableDamage {
  /** Whether a table file could not be verified. */
  readonly hasDamagedFile: boolean
  /** The end of the last log range that recovery has skipped, which may hold control records; 0 without one. */
  readonly skippedTo: number
}

interface TableOriginDeps {
  readonly core: RaftCore
  readonly log: Logger
  readonly persistent: PersistentState
  readonly node: { readonly isLeading: boolean; readonly replication: { minOffset: number } }
  readonly peers: { announce(isForced: boolean): void }
  /** Saves `persistent`, and reports the change to the broker. */
  readonly changed: () => void
}

/**
 * Decides whether this node has the tables (topics, groups, offsets, progress) that belong to its log. A part of the log
 * that was written outside the group has no control records. Its tables are only in the store that wrote it, the founder,
 * until a complete snapshot follows in the log.
 */
export class TableOrigin {
  /** On the leader: another node needs a snapshot that begins at this offset or later. */
  wantedFrom = 0
  /** Whether this node has led with tables that it could not verify, because no member had better ones. */
  wasAccepted = false
  private readonly id: NodeId
  private readonly deps: TableOriginDeps
  /** The end of each other member's log at its last greeting. */
  private readonly logEnds = new Map<NodeId, number>()
  private readonly startEnd: number
  private readonly missed = new MissedRanges()
  /** The members with converted stores, including this one. */
  private readonly converted = new Map<NodeId, ConvertedMember>()
  /** The members whose last greeting said that they lack the tables. */
  private readonly lacking = new Set<NodeId>()
  /** The origin that applies again if the skipped records are repaired in time. */
  private beforeSkip: TablesAt | null = null
  /** The time since which this node leads and no member is known to have complete tables. */
  private stuckSinceMs: number | null = null

  constructor({ converted, id }: Pick<NodeGreeting, 'converted' | 'id'>, deps: TableOriginDeps) {
    this.id = id
    this.deps = deps
    this.startEnd = deps.core.end
    if (converted !== undefined) this.converted.set(id, converted)
  }

  get current(): TablesAt {
    const { kept } = this
    const { tables } = this.deps.persistent
    // The former leader's tables also apply to records that it has to copy from another member.
    if (this.isConverted) return { ...tables, at: Math.max(tables.at, kept) }
    return tables.at < kept ? { source: 'none', at: kept } : tables
  }

  /** A slave's copy may be stale, so it counts only when every voter has greeted and none of them is its master. */
  get isComplete(): boolean {
    const { source } = this.current
    if (source !== 'slave') return source !== 'none'
    if (this.unheard.length > 0) return false
    if (!this.isConverted) return ![...this.converted.values()].some(({ wasMaster }) => wasMaster)
    return founderOf(this.converted, this.deps.core.members.voters.length) === this.id
  }

  /** Why a converted store must not begin the first term, which would fork a longer log; otherwise null. */
  get obstacle(): string | null {
    const { end, terms } = this.deps.core
    if (!this.isConverted || terms.length > 0) return null
    const longer = [...this.logEnds].find(([, other]) => other > end)
    const id = longer?.[0] ?? this.unheard[0]
    return id === undefined ? null : `${id} may have messages that this member lacks`
  }

  /**
   * Tells where the members stood relative to the table change whose record ends at `offset`. `behind`: a member has run
   * without the change. `unknown`: the change is older than this process, or a member has not greeted this process yet.
   */
  standingAt(offset: number): 'beyond' | 'behind' | 'unknown' {
    if (this.missed.includes(offset)) return 'behind'
    return offset <= this.startEnd || this.unheard.length > 0 ? 'unknown' : 'beyond'
  }

  get isFounder(): boolean {
    return this.deps.persistent.tables.source !== 'group' && this.isComplete
  }

  /** Why this node does not serve; null when it has the tables, or follows another node. */
  get problem(): Refusal | null {
    const { id } = this
    if (this.isComplete || (this.deps.core.leader ?? id) !== id) return null
    if (this.isConverted && this.unheard.length > 0) {
      const message = `${id} has a store from Apache RocketMQ, and waits for ${this.unheard.join(', ')}, which may have more messages or newer tables. Start all members. If a member has lost its store, start it with an empty one`
      return { code: 'RAFT_MEMBERS_AWAITED', message }
    }
    if (this.isDamaged) {
      const message = `${id} cannot verify its topics, groups and offsets after disk damage, and does not serve as the leader. Start all members. If the others are lost, start ${id} once as a single master to accept its tables`
      return { code: 'RAFT_TABLES_MISSING', message }
    }
    if (this.isConverted && this.deps.core.terms.length === 0) return null
    const message = `${id} lacks the topics, groups and offsets that belong to its commit log, and does not serve as the leader. Start all members, including the one whose store founded the Raft group. If that store is lost, restore a backup, or start ${id} once as a single master to accept its incomplete tables`
    return { code: 'RAFT_TABLES_MISSING', message }
  }

  get greeting(): Partial<NodeGreeting> {
    const store = { tables: this.current, converted: this.converted.get(this.id) }
    return { ...store, ...(this.deps.node.isLeading && { isLeading: true }) }
  }

  greeted(other: NodeGreeting): void {
    const { core, node } = this.deps
    const { id, tables } = other
    this.logEnds.set(id, other.log?.end ?? 0)
    this.missed.compared(core.end, other.log?.end ?? 0)
    if (other.converted === undefined) this.converted.delete(id)
    else this.converted.set(id, other.converted)
    if (tables?.source === 'none') this.lacking.add(id)
    else this.lacking.delete(id)
    if (tables === undefined) return
    if (node.isLeading) {
      if (tables.source !== 'group') this.wantedFrom = core.end
    } else if (this.isSupersededBy(other, tables)) {
      this.invalidate(tables.at)
      this.deps.changed()
    }
  }

  /** The tables are incomplete until a snapshot that begins at `at` or later, or in the current term, is applied. */
  invalidate(at: number): void {
    const { persistent } = this.deps
    this.beforeSkip = null
    persistent.tables = { source: 'none', at: Math.max(at, persistent.tables.at) }
  }

  /**
   * Called at the start. The tables are incomplete until a snapshot is applied that begins after all skipped records, from
   * the own log or from the leader. A founder keeps its tables, because no other copy exists. Returns whether `persistent`
   * has changed.
   */
  distrust({ hasDamagedFile, skippedTo }: TableDamage): boolean {
    const { persistent } = this.deps
    const { tables } = persistent
    if (this.current.source !== 'group' && tables.isDamaged !== true) return false
    this.beforeSkip = hasDamagedFile ? { source: 'none', at: tables.at, isDamaged: true } : tables
    persistent.tables = { source: 'none', at: Math.max(skippedTo, tables.at), isDamaged: true }
    return true
  }

  /**
   * Called when this node has copied a hole that ends at `to`, and so may have missed control records. This node's tables
   * must not replace the tables of a member that has applied those records. The node sends a new greeting, which makes the
   * leader write a snapshot.
   */
  passedHole(to: number): void {
    const { changed, node, peers } = this.deps
    if (node.isLeading || !this.distrust({ hasDamagedFile: true, skippedTo: to })) return
    changed()
    peers.announce(true)
  }

  /** Must be called before the control records of the start are applied. `areRepaired`: none is missing any more. */
  endSkip(areRepaired: boolean): void {
    const { beforeSkip, deps } = this
    this.beforeSkip = null
    if (beforeSkip === null || !areRepaired) return
    deps.persistent.tables = beforeSkip
    deps.changed()
  }

  /** Must be called regularly. A leader accepts its damaged tables if all other data members run and lack theirs too. */
  acceptIfBest(
    peers: readonly { id: NodeId; isConnected: boolean }[],
    isSettled: boolean,
    nowMs: number,
  ): void {
    const { changed, core, log, persistent } = this.deps
    const lacks = ({ id, isConnected }: (typeof peers)[number]): boolean =>
      isConnected && this.lacking.has(id) && !core.isPeerFit(id)
    const voters = peers.filter(({ id }) => core.members.voters.includes(id))
    const isStuck = isSettled && core.role === 'leader' && voters.every(lacks)
    this.stuckSinceMs = isStuck ? (this.stuckSinceMs ?? nowMs) : null
    if (this.stuckSinceMs === null || nowMs < this.stuckSinceMs + ACCEPT_MS) return
    log.error(
      { event: 'raft_tables_unverified' },
      'No member can verify its topics, groups and offsets, and the commit log has no intact snapshot of them; the Raft group continues with the tables of this leader, which may lack recent changes',
    )
    this.wasAccepted = true
    this.stuckSinceMs = null
    persistent.tables = { source: 'group', at: Math.max(persistent.tables.at, this.kept) }
    changed()
  }

  /** Whether the tables are complete, or will be once the skipped records are repaired. A leader then keeps its role. */
  get isSufficient(): boolean {
    return this.isComplete || this.beforeSkip?.source === 'group'
  }

  get isDamaged(): boolean {
    return this.deps.persistent.tables.isDamaged === true
  }

  /** The group has committed a complete snapshot that begins at `from`, and the tables contain it. */
  snapshotApplied(from: number): void {
    const { changed, core, persistent } = this.deps
    const { at, source } = this.current
    const last = core.terms.at(-1)
    const isOfThisTerm = last?.term === core.term && from >= last.from && !this.isDamaged
    if (from < this.kept || (from < at && !isOfThisTerm)) return
    this.beforeSkip = null
    persistent.tables = { source: 'group', at: from }
    if (source !== 'group') changed()
  }

  /** Whether the tables are still those of an Apache broker. */
  private get isConverted(): boolean {
    return this.converted.has(this.id) && this.deps.persistent.tables.source === 'slave'
  }

  private get unheard(): NodeId[] {
    return this.deps.core.members.voters.filter((id) => id !== this.id && !this.logEnds.has(id))
  }

  /** See LogSummary.kept. */
  get kept(): number {
    const { core, node } = this.deps
    return keptOf(core.terms, node.replication.minOffset, core.end)
  }

  /** Tables can change outside the group while the log does not, so equal logs do not imply equal tables. */
  private isSupersededBy({ id, isLeading, log }: NodeGreeting, theirs: TablesAt): boolean {
    const { end, leader, terms } = this.deps.core
    const { at, source } = this.current
    if (log === undefined || source === 'none') return false
    const isAhead = isBehind(lastPlaceOf(log), { term: terms.at(-1)?.term ?? 0, end })
    if (source !== 'group' && isLeading === true) return !isAhead
    if (source === 'master') return false
    const isFounder = theirs.source === 'master' && theirs.at >= at
    if (source === 'slave') return isFounder
    if (end > 0) return isFounder && !isAhead && (leader ?? id) === id
    return theirs.source === 'none' ? !isEmpty(log) : theirs.source !== 'group'
  }
}
