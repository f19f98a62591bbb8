import { assert, type Backoff, type Logger } from '@apogee/base'
import { type DiskError, type Env, isDiskBroken } from '@apogee/env'
import type {
  Addresses,
  Members,
  NodeId,
  RaftAction,
  RaftCore,
  RaftMessage,
  RaftRole,
  Refusal,
  TermStart,
  Wait,
} from '@apogee/raft'
import { isBadPlace, type LogReplication, type RaftLog } from '@apogee/store'
import { linkBackoff } from '../core/link-backoff.ts'
import type { LinkLoad } from '../core/link-meter.ts'
import { type PeerTrust, trustOf } from '../peer-trust.ts'
import { ActionLoop } from './action-loop.ts'
import { Admission } from './admission.ts'
import { DeadlineTimer } from './deadline-timer.ts'
import { Eligibility } from './eligibility.ts'
import { FollowerLog } from './follower-log.ts'
import { greetingOf, type NodeGreeting } from './greeting.ts'
import { LeaderFitness } from './leader-fitness.ts'
import { LeaseWaiters } from './lease-waiters.ts'
import { LogComparison } from './log-comparison.ts'
import { MemberEdits } from './member-edits.ts'
import type { NodeHost } from './node-host.ts'
import type { RaftNodeDeps, RaftNodeOptions } from './node-options.ts'
import type { PeerContact } from './peer-link.ts'
import { type PeerStatus, Peers } from './peers.ts'
import { RaftRecords } from './raft-records.ts'
import { restoreCore } from './restore-core.ts'
import { RoleTracker } from './role-tracker.ts'
import { StateGuard } from './state-guard.ts'
import { TableOrigin } from './table-origin.ts'
import { transfereeOf } from './transferee.ts'

/** When the commit stands still for this long, the quorum may need a member that is catching up. */
const STUCK_MS = 1000

const DOUBTFUL =
  'The commit log may have lost synced records; until this member has caught up, its vote counts only in a unanimous election'

/**
 * A running node of a Raft group: drives the core (RaftCore), which decides. The core's actions go to the log (FollowerLog,
 * RaftRecords) and to the other nodes (Peers). ActionLoop orders them, and RoleTracker applies the changes of role.
 */
export class RaftNode implements NodeHost {
  readonly env: Env
  readonly log: Logger
  readonly replication: LogReplication
  readonly trust: PeerTrust
  readonly backoff: Backoff
  readonly logs: LogComparison
  readonly admission: Admission
  readonly edits: MemberEdits
  readonly tables: TableOrigin
  readonly stateGuard: StateGuard
  /** Whether another node is about to take over from this one, which takes no messages meanwhile. */
  isTransferring = false
  private readonly options: RaftNodeOptions
  private readonly core: RaftCore
  private readonly raftLog: RaftLog
  private readonly others: Peers
  private readonly eligibility: Eligibility
  private readonly fitness: LeaderFitness
  private readonly roles: RoleTracker
  /** End of the log when the store was opened. The queues hold everything below it, committed or not. */
  private readonly openedEnd: number
  private readonly deps: RaftNodeDeps
  private readonly records: RaftRecords
  private readonly copy: FollowerLog
  private readonly loop: ActionLoop
  private readonly timer: DeadlineTimer
  private readonly waiters = new LeaseWaiters()
  private members: Members
  private leaseUntilMs = Number.NEGATIVE_INFINITY
  private wasShort = false
  private wasSettled = false
  private endProgress: () => void = () => {}

  /** Throws a DiskError. */
  constructor(options: RaftNodeOptions, deps: RaftNodeDeps) {
    const { env, raftLog, log } = deps
    this.options = options
    this.deps = deps
    this.env = env
    this.log = log
    this.raftLog = raftLog
    this.replication = raftLog.replication
    this.trust = trustOf(options)
    this.openedEnd = raftLog.confirmed
    this.fitness = new LeaderFitness(raftLog, deps.diskWatch, env.clock.monotonicMs())
    this.backoff = linkBackoff(env.clock.monotonicMs())
    const graceMs = (): number =>
      (options.graceMs?.() ?? 0) + (this.core.role === 'leader' ? this.timer.stallMs : 0)
    const { core, persistent } = restoreCore({ ...options, graceMs }, env, raftLog)
    this.core = core
    this.edits = new MemberEdits(core, persistent, options.peers)
    const { appended: end } = this.replication
    if (core.isDoubtful && end > 0) log.warn({ event: 'raft_log_doubtful', end }, DOUBTFUL)
    const failed = this.afterStop(deps.failed)
    const ends = {
      failed,
      diverged: this.afterStop(deps.diverged),
      reseed: this.afterStop(deps.reseed),
    }
    const onSaved = (): void => this.loop.resume()
    const records = new RaftRecords({ core, raftLog, persistent, failed, onSaved })
    this.records = records
    const onTruncated = (): void => this.loop.resume()
    const isCompared = (id: NodeId): boolean => this.others.linkTo(id)?.isCompared === true
    this.copy = new FollowerLog({ core, raftLog, log, records, onTruncated, isCompared, ...ends })
    this.loop = new ActionLoop({
      core,
      copy: this.copy,
      records,
      replication: this.replication,
      perform: (action) => this.perform(action),
      paused: () => this.loopPaused(),
    })
    this.logs = new LogComparison({
      replication: this.replication,
      terms: () => core.terms,
      end: () => core.end,
    })
    this.others = new Peers(options, this)
    const run = (input: () => void): void => this.loop.run(input)
    const parts = { clock: env.clock, core, identity: deps.identity, persistent, log, run }
    const changed = (): void => this.tablesChanged()
    this.tables = new TableOrigin(options, { ...parts, node: this, changed, peers: this.others })
    const { tableDamage, wasStoppedCleanly = false } = options
    if (tableDamage !== undefined && this.tables.distrust(tableDamage)) persistent.save(core)
    this.stateGuard = new StateGuard(persistent.files, log, deps.damage)
    this.stateGuard.started(wasStoppedCleanly)
    this.admission = new Admission(options, { ...parts, peers: this.others, tables: this.tables })
    const { admission, fitness, logs, others: peers, tables } = this
    this.eligibility = new Eligibility({ ...deps, admission, core, fitness, logs, peers, tables })
    const { copy, eligibility } = this
    const driven = { admission, copy, core, eligibility, peers, records }
    this.roles = new RoleTracker({ ...deps, ...driven, id: options.id })
    this.timer = new DeadlineTimer(env.clock, core, () => this.tick())
    this.members = core.members
    this.others.applyMembers(this.members)
  }

  /** Returns a function that stops this node, and then calls `end`. */
  private afterStop<T>(end: (about: T) => void): (about: T) => void {
    return (about) => {
      this.stop()
      end(about)
    }
  }

  /** Joins the group; rejects when the port cannot be listened on. */
  async start(): Promise<void> {
    await this.logs.load()
    await this.others.start()
    this.endProgress = this.replication.onProgress(() => this.progressed())
    this.loop.run(() => {})
  }

  stop(): void {
    this.loop.isStopped = true
    this.roles.isLeading = false
    this.waiters.failAll()
    this.endProgress()
    this.timer.cancel()
    this.others.stop()
  }

  /** Whether this node takes messages. A new leader does so only once its queues hold everything that is committed. */
  get isLeading(): boolean {
    return this.roles.isLeading
  }

  /** How often this node has stood for election. */
  get elections(): number {
    return this.roles.elections
  }

  get leaderChanges(): number {
    return this.roles.leaderChanges
  }

  get term(): number {
    return this.core.term
  }

  /** The term of each part of the log. */
  get terms(): readonly TermStart[] {
    return this.core.terms
  }

  get role(): RaftRole {
    return this.core.role
  }

  /** The leader, as far as this node knows. */
  get leader(): NodeId | null {
    return this.core.leader
  }

  /** host:port where clients find the leader; null while it is not known. */
  get leaderAddress(): string | null {
    const { leader } = this
    if (leader === this.options.id) return this.options.clientAddress
    return leader === null ? null : this.others.clientAddress(leader)
  }

  get commit(): number {
    return this.core.commit
  }

  /** On the leader: how long written records have waited without the commit offset advancing. */
  get commitStuckMs(): number {
    return this.roles.stuckMs(this.nowMs)
  }

  /** Highest commit that a leader has told. This node's log may not reach that far. */
  get heardCommit(): number {
    return this.core.heardCommit
  }

  /** Whether the queues hold exactly what is committed. Until they do, clients must not read from this node. */
  get isSettled(): boolean {
    const isKnown = this.core.commit >= this.openedEnd
    return this.fitness.isRepairOver(this.nowMs, isKnown) && isKnown
  }

  /** Whether this node's store may lack what the group has committed, as an empty or a restored one does. */
  get isDoubtful(): boolean {
    return this.core.isDoubtful
  }

  /** Why the disk or the log of this node keeps it from leading; null if neither does. */
  get unfitness(): string | null {
    return this.eligibility.unfitness
  }

  /** Whether another node may be taking messages that this one cannot store, because its disk hangs or is full. */
  get isStranded(): boolean {
    const { leader, members, role } = this.core
    if (role === 'leader' || members.voters.length === 1) return false
    // A node with a hung disk cannot save the next term, and so never learns who leads.
    return this.fitness.isHung || (leader !== null && this.raftLog.isStuck)
  }

  /** Whether this node has left the group, according to the others. What it shows then is out of date. */
  get hasLeft(): boolean {
    return this.core.leader === null && this.others.isRefused
  }

  /** The other data members. */
  get peers(): PeerStatus[] {
    return this.others
      .status(this.core.matches)
      .filter(({ id }) => !this.admission.witnesses.has(id))
  }

  /** The witnesses, whose `stored` is their mark. */
  get witnesses(): PeerStatus[] {
    return this.others
      .status(this.core.matches)
      .filter(({ id }) => this.admission.witnesses.has(id))
  }

  lastContact(id: NodeId): PeerContact | null {
    return this.others.lastContact(id)
  }

  /** The members of the group, and those that it is to have. */
  get membership(): Members {
    return this.core.members
  }

  /** Whether the record that names the current members is committed, so that no crash can undo the change. */
  get isMembershipCommitted(): boolean {
    return this.core.isMembershipCommitted
  }

  /** Whether a node with this IP address may be a member of the group. */
  isAllowed(address: string): boolean {
    return this.others.isAllowed(address)
  }

  get isSaving(): boolean {
    return this.loop.isWaiting
  }

  get logVersion(): number {
    return this.copy.version
  }

  /** On the leader: lets nodes join and leave, one at a time, until the members are those of `goal`. */
  reconfigure(goal: Addresses): Refusal | null {
    let refusal: Refusal | null = null
    this.loop.run(() => {
      refusal = this.core.reconfigure(goal, this.nowMs)
    })
    return refusal
  }

  /**
   * Returns why this node cannot act as the leader, or null. A leader that hears a quorum refuses nothing, even if its
   * lease has lapsed. The caller must therefore wait for a commit, or for `confirmLease`, before it responds.
   */
  refusal(isSend = false): string | null {
    if (!this.isLeading) return 'this broker is not the leader of its Raft group'
    if (this.core.isTransferring) return 'a leadership transfer is in progress'
    const { nowMs } = this
    if (nowMs < this.leaseUntilMs) return null
    const graceMs = this.timer.stallMs + (isSend ? (this.options.graceMs?.() ?? 0) : 0)
    const isHeard = nowMs < this.core.expectsLeaseUntilMs + graceMs
    return isHeard ? null : 'a quorum of the Raft group is unreachable'
  }

  get hasLease(): boolean {
    return this.isLeading && this.nowMs < this.leaseUntilMs
  }

  /** Returns null if this node holds the lease. Otherwise resolves to whether it proves to be the only leader now. */
  confirmLease(): Promise<boolean> | null {
    if (this.hasLease) return null
    return this.isLeading ? this.waiters.wait(this.nowMs) : Promise.resolve(false)
  }

  /** On the leader: the load of the link to one of `peers`. */
  loadOf(id: NodeId): LinkLoad {
    return this.others.linkTo(id)!.load
  }

  /** On the leader: appends a control record. Returns false when the log takes none at the moment. */
  append(body: Buffer): boolean {
    const isTaken =
      this.core.role === 'leader' &&
      !this.core.isTransferring &&
      (this.isLeading || !this.loop.isWaiting)
    return isTaken && this.raftLog.append(body)
  }

  /** See RaftNodeOptions.preferredLeaders. */
  prefer(ids: readonly NodeId[]): void {
    this.loop.run(() => this.core.prefer(ids))
  }

  /**
   * Hands over to the node that has most of the log. False: there is none, or this node does not lead. To be called again
   * until another node leads, because a node that does not have the whole log in time is given up.
   */
  transferLeadership(): boolean {
    const { core } = this
    const to = transfereeOf(this.peers.filter(({ id }) => core.isPeerFit(id)))
    if (to === null) return false
    if (!core.isTransferring && this.deps.beforeTransfer())
      this.loop.run(() => core.transferTo(to, this.nowMs))
    return true
  }

  /**
   * Called when the broker is about to stop. Once another node leads, this one says that it cannot lead: otherwise a
   * preferred leader would get the lead back. Until then, it tries a leadership transfer again with each heartbeat.
   */
  retire(): void {
    this.eligibility.isRetiring = true
    this.loop.run(() => this.eligibility.check(this.nowMs))
  }

  /** Tells the other nodes that `clientAddress` has changed: they connect anew, and get it with the greeting. */
  clientAddressChanged(): void {
    this.others.dropIncoming()
  }

  greeting(): NodeGreeting {
    const own = greetingOf(this, this.options, this.core.members)
    return { ...own, fileSize: this.replication.fileSize, ...this.logs.greeting }
  }

  connected(id: NodeId, greeting: NodeGreeting): void {
    const { clientAddress } = greeting
    this.others.connected(id, greeting)
    this.admission.welcomed(greeting)
    this.log.info(
      { event: 'raft_peer_reached', peer: id, clientAddress },
      'This member has connected to another member of the Raft group',
    )
    this.loop.run(() => this.eligibility.check(this.nowMs))
    this.deps.changed()
  }

  peerConnected(id: NodeId): void {
    this.others.wake(id)
  }

  refusedBy(id: NodeId): void {
    this.others.refused(id)
    this.deps.changed()
  }

  disconnected(id: NodeId): void {
    this.others.disconnected(id)
    this.loop.run(() => this.core.disconnected(id))
  }

  receive(from: NodeId, message: RaftMessage, bytes: Buffer): void {
    if (!this.others.isCurrent(from) || this.loop.isFull) return
    // This message can discard the log, so this node must have admitted its sender, too. The leader repeats it.
    if (message.kind === 'restart' && this.others.clientAddress(from) === null) return
    // The caller reuses the memory of `bytes`: an input that has to wait needs a copy.
    const held = this.loop.isBusy ? Buffer.from(bytes) : bytes
    this.loop.run(() => {
      this.copy.hold(message, held)
      this.core.receive(from, message, this.nowMs)
    })
    if (message.kind === 'append-answer') this.others.linkTo(from)?.answered(message)
  }

  receiving(from: NodeId): void {
    this.core.receiving(from, this.nowMs)
  }

  followerWaits(from: NodeId, wait: Wait): void {
    this.core.followerWaits(from, wait, this.nowMs)
  }

  isAwaited(id: NodeId): boolean {
    const { nowMs } = this
    return this.core.isAwaited(id, nowMs) || this.roles.stuckMs(nowMs) >= STUCK_MS
  }

  readFailed(id: NodeId, offset: number, error: DiskError): void {
    this.log.warn(
      { event: 'raft_log_read_failed', peer: id, offset, err: error },
      'The commit log could not be read for another member, which falls behind until the read succeeds',
    )
    // With ENOENT, retention has deleted the file just now.
    if (isDiskBroken(error) || (error.code !== 'ENOENT' && isBadPlace(error)))
      this.fitness.readFailed(this.nowMs)
  }

  private get nowMs(): number {
    return this.env.clock.monotonicMs()
  }

  private loopPaused(): void {
    this.leaseUntilMs = this.core.leaseUntilMs
    if (!this.waiters.isEmpty) this.waiters.settle(this.leaseUntilMs, this.nowMs)
    this.followMembers()
    this.armTimer()
    // From now on the broker refuses sends. Those in flight must not be acknowledged with too few copies either.
    const { wasShort } = this
    this.wasShort = this.admission.witnesses.reducedCopies < this.options.copiesMin
    if (this.wasShort && !wasShort) this.raftLog.abandonSenders()
    const { isTransferring } = this.core
    if (isTransferring === this.isTransferring) return
    this.isTransferring = isTransferring
    this.deps.changed()
  }

  private followMembers(): void {
    const { members } = this.core
    if (members === this.members) return
    this.members = members
    const { learners, voters } = members
    this.log.info(
      { event: 'raft_members', voters, learners },
      'The members of the Raft group have changed',
    )
    // A node that copies an old part of the log finds old members there, among which its leader may not be.
    const { end, heardCommit, leader } = this.core
    this.others.applyMembers(members, heardCommit > end ? leader : null)
    this.deps.changed()
  }

  private perform(action: RaftAction): void {
    switch (action.kind) {
      case 'save':
        this.records.startSave({
          ...action,
          isDoubtful: this.core.isDoubtful,
          isNew: this.core.isNew,
        })
        break
      case 'send':
        this.others.send(action.to, action.message)
        break
      case 'truncate':
        assert(!this.isLeading, 'a serving leader truncates its log', action.to)
        this.copy.truncate(action.to)
        break
      case 'append':
        assert(!this.isLeading, 'a serving leader copies another log', action.offset)
        this.copy.append(action.offset, action.skip, this.nowMs)
        break
      case 'restart':
        this.tables.invalidate(action.offset)
        if (this.records.save(this.core)) this.copy.startAt(action.offset)
        this.tablesChanged()
        break
      case 'lead': {
        const { hasAcceptedLoss } = this.admission.witnesses
        this.roles.beginTerm(action.term, this.nowMs, this.env.clock.wallMs(), hasAcceptedLoss)
        break
      }
      case 'change':
        this.records.appendMembers(action.members)
        break
      case 'refuse':
        this.admission.problems.refuse(action.peer, action)
        this.others.refuse(action.peer, action)
        break
      case 'committed':
        this.raftLog.commit(action.offset)
        this.roles.committed(action.offset, this.nowMs)
        this.deps.changed()
        break
      case 'role':
        this.waiters.failAll()
        this.roles.change(action, this.nowMs)
        this.deps.changed()
    }
  }

  /** Called when the log has grown, was synced, or has lost its first files. */
  private progressed(): void {
    this.loop.run(() => {
      const { core, nowMs, replication } = this
      const { minOffset, replica, stored } = replication
      if (core.role === 'leader') this.roles.reportWritten(this.nowMs)
      else if (replica.received < core.end) core.dropped(replication.appended)
      core.stored(stored, nowMs)
      core.maybeCompact(minOffset)
      this.others.grown(core.end)
      this.eligibility.check(this.nowMs)
    })
    if (this.core.role === 'leader' && !this.isLeading) this.lead()
    this.notifySettled()
  }

  private notifySettled(): void {
    if (this.isSettled === this.wasSettled) return
    this.wasSettled = this.isSettled
    this.deps.changed()
  }

  private tablesChanged(): void {
    if (this.loop.isStopped) return
    this.records.startSave(this.core)
    this.core.setHasTables(this.tables.isSufficient)
    // The broker may be applying a control record, and must not change its role in the middle of it.
    this.env.clock.soon(() => this.loop.isStopped || this.deps.changed())
  }

  private lead(): void {
    if (!this.tables.isComplete) return
    if (!this.core.mayServe(this.nowMs) || !this.isSettled || !this.raftLog.lead()) return
    this.roles.isLeading = true
    this.deps.changed()
  }

  /** Makes retention keep the files that a connected node still has to copy. */
  private retainLogForPeers(): void {
    const isLeader = this.core.role === 'leader'
    const stored = isLeader
      ? this.peers.filter((one) => one.isConnected).map((one) => one.stored)
      : []
    this.replication.retainFrom(Math.min(...stored))
  }

  private armTimer(): void {
    // During a truncation or a save, everything that is due waits; loopPaused() calls armTimer() again afterwards.
    if (this.loop.isStopped || this.loop.isWaiting) return
    // The leader of a single-member group sends no heartbeats, but needs a tick to accept its damaged tables.
    const latestMs = this.tables.isDamaged ? this.nowMs + 1000 : Infinity
    this.timer.arm(Math.min(this.core.nextDeadlineMs, latestMs))
  }

  private tick(): void {
    const mayTransfer = !this.core.willTransfer(this.nowMs) || this.deps.beforeTransfer()
    this.loop.run(() => {
      this.eligibility.check(this.nowMs)
      this.core.tick(this.nowMs, mayTransfer)
      // Later writes were not reported while another node was to take over. It may have failed to do so.
      if (this.core.role !== 'leader') return
      this.roles.reportWritten(this.nowMs)
      this.core.stored(this.replication.stored, this.nowMs)
    })
    if (this.eligibility.isRetiring && this.isLeading) this.transferLeadership()
    this.notifySettled()
    if (this.tables.isDamaged) this.tables.acceptIfBest(this.peers, this.isSettled, this.nowMs)
    this.retainLogForPeers()
    this.armTimer()
    if (this.core.role === 'leader' && !this.isLeading) this.lead()
    if (this.admission.witnesses.isStale || this.isStranded) this.deps.changed()
  }
}
