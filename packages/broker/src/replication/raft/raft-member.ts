import type { ApogeeError, Logger } from '@apogee/base'
import { type Env, sleep } from '@apogee/env'
import {
  type ConvertedMember,
  type DiskWatch,
  type HaPeerStatus,
  type HaSlaveStatus,
  type Members,
  type PeerStatus,
  type PeerTrust,
  RaftNode,
  type StoreRole,
  type TableDamage,
} from '@apogee/ha'
import type { RemotingClient } from '@apogee/remoting'
import type { MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { followerId, preferredLeaders, raftConfigProblem } from '../../config/raft-group.ts'
import type { ConsumerOffsetManager } from '../../offset/consumer-offset-manager.ts'
import { LatencyHistogram } from '../../stats/latency-histogram.ts'
import type { StoreIdentity } from '../../versions/store-identity.ts'
import { askExpiredBelow } from '../shortening/expired-below.ts'
import type { Shortening } from '../shortening/plan-shortening.ts'
import { nodeOptions } from './node-options.ts'
import { PeerEdits } from './peer-edits.ts'
import { RaftPeers } from './raft-peers.ts'
import type { RaftTables } from './raft-tables.ts'
import { ReadOnlyMember, type ReadOnlyMemberDeps } from './read-only-member.ts'

/** How long a stopping leader waits for another node to take over. */
const TRANSFER_MS = 1000
const TRANSFER_POLL_MS = 5
const COMMIT_POLL_MS = 1
/** How long a save waits for the snapshot that confirms a leader's suspect tables. A snapshot begins within a second. */
const DOUBT_MS = 2000
const DOUBT_POLL_MS = 10
const COMMIT_BOUNDS_MS = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 5000]

export interface RaftMemberDeps {
  env: Env
  log: Logger
  store: MessageStore
  diskWatch: DiskWatch
  tables: RaftTables
  identity: StoreIdentity
  trust: PeerTrust
  offsets: ConsumerOffsetManager
  advertised: { readonly brokerAddr: string }
  /** Number of takeovers that the store has seen: see RaftNodeOptions.firstTerm. */
  firstTerm: number
  storeRole: StoreRole
  converted: ConvertedMember | undefined
  wasStoppedCleanly: boolean
  /** See RecoveryReport.dispatchedThrough. */
  committedAtStart: number
  tableDamage: TableDamage | undefined
  keepConfig: ((changes: ReadonlyMap<string, string>) => Promise<string | null>) | undefined
  replicas: Pick<RemotingClient, 'invoke'>
  sendObstacle: ReadOnlyMemberDeps['sendObstacle']
  restart: (shortening: Shortening) => void
  failed: (error: ApogeeError) => void
}

/**
 * This broker as a member of its Raft group. It has the same properties as ReplicationPair, so that the rest of the broker
 * sees a leader as a master with its slaves, and every other node as a slave.
 */
export class RaftMember {
  readonly node: RaftNode
  /** Called when the role, the leader, or the commit offset has changed. */
  changed: () => void = () => {}
  /** Writes to the log what only this broker knows, before another node takes over. False postpones the transfer. */
  beforeTransfer: () => boolean = () => true
  readonly tables: RaftTables
  readonly peers: RaftPeers
  /** Times from a write on the leader to its commit, ms. */
  readonly commits: LatencyHistogram = new LatencyHistogram(COMMIT_BOUNDS_MS)
  /** How many requests of clients this broker has passed on to the master. */
  forwardedRequests = 0
  /** Monotonic time at which this broker last gave up the leadership. */
  ledUntilMs: number = Number.NEGATIVE_INFINITY
  private readonly config: BrokerConfig
  private readonly deps: RaftMemberDeps
  private readonly edits: PeerEdits
  /** The members, the leader and the role for which the edits of dLegerPeers were checked last. */
  private checked: readonly [Members | null, string | null, boolean] = [null, null, false]
  /** Whether dLegerBootstrap is still set in the configuration file. */
  private bootstraps: boolean
  private isStopped = false
  /** When `beforeTransfer` last postponed a transfer. */
  private postponedMs = 0

  /** Throws a DiskError. */
  constructor(config: BrokerConfig, deps: RaftMemberDeps) {
    const { env, identity, keepConfig, log, store } = deps
    const { values } = config
    this.config = config
    this.deps = deps
    this.tables = deps.tables
    this.bootstraps = values.dLegerBootstrap
    const readOnly = new ReadOnlyMember({ ...deps, clock: env.clock })
    this.node = new RaftNode(nodeOptions(values, deps), {
      env,
      log,
      raftLog: store.joinRaftGroup(values.slaveTimeout),
      diskWatch: deps.diskWatch,
      damage: store.damageReport,
      identity,
      changed: () => {
        this.followConfig()
        this.tables.leaderChanged()
        this.changed()
      },
      // A group that has accepted a loss lacks committed records too.
      diverged: ({ at }) =>
        deps.restart({
          cause:
            at < Math.max(deps.committedAtStart, this.node.commit) ? 'diverged' : 'uncommitted',
          at,
        }),
      reseed: (isApart) => void this.reseedBehind(isApart),
      failed: deps.failed,
      defers: () => readOnly.deferral(this.node.leaderAddress),
      beforeTransfer: () => this.flushBeforeTransfer(),
      committedIn: (tookMs) => this.commits.add(tookMs),
    })
    store.scrub.addCheck(async () => this.verifyState())
    this.edits = new PeerEdits(config, { log, node: this.node })
    this.peers = new RaftPeers(config, {
      edits: { isOpen: () => this.edits.isOpen, written: (all) => this.node.edits.written(all) },
      clock: env.clock,
      log,
      node: this.node,
      isWitness: (id) => this.node.admission.witnesses.has(id),
      saveConfig: keepConfig,
    })
    config.onChange((keys) => {
      if (!keys.includes('preferredLeaderId')) return
      const problem = raftConfigProblem(values)
      if (problem?.key === 'preferredLeaderId')
        log.warn(
          { event: 'raft_preferred_leader_unknown', ...problem },
          'preferredLeaderId lists a broker that is not a data member in dLegerPeers; that id is ignored',
        )
      this.node.prefer(preferredLeaders(values.preferredLeaderId))
    })
  }

  get raft(): this {
    return this
  }

  /** host:port for clients of this broker and of the members that it has greeted, also when their logs differ. */
  get clientAddresses(): Record<string, string> {
    const { admission, peers } = this.node
    const { dLegerSelfId } = this.config.values
    const connected = peers.filter(({ isConnected }) => isConnected)
    return {
      ...admission.problems.diverged,
      ...Object.fromEntries(connected.map(({ address, id }) => [id, address])),
      [dLegerSelfId]: this.deps.advertised.brokerAddr,
    }
  }

  /** Whether an edit of dLegerPeers, or a divergence or stale log that has left no leader, waits for the operator. */
  get needsOperator(): boolean {
    const { problems, witnesses } = this.node.admission
    return this.edits.isRefused || problems.isSplit || witnesses.isStale
  }

  /** The reasons why the group is not whole, as far as this broker knows them. Each says what the operator can do. */
  get problems(): { readonly code: string; readonly message: string }[] {
    const { problem } = this.edits
    return [...(problem === null ? [] : [problem]), ...this.node.admission.problems.all]
  }

  /**
   * Calls back with true once the group has committed everything that this broker has appended as the master; at once when
   * it is a follower. Calls back with false when it has lost its role before that, or could not write a change of the
   * tables: whether the group keeps those changes is unknown.
   */
  whenCommitted(done: (isCommitted: boolean) => void, waitMs: number = DOUBT_MS): void {
    const { deps, node, tables } = this
    if (tables.isDoubtful && !this.isStopped) {
      if (!node.isLeading || waitMs <= 0) return done(false)
      deps.env.clock.after(DOUBT_POLL_MS, () => this.whenCommitted(done, waitMs - DOUBT_POLL_MS))
      return
    }
    const target = node.isLeading ? deps.store.replication.appended : 0
    const pollCommit = (): void => {
      // A broker that stops saves its tables as they are. The next master's tables say which changes hold.
      const isCommitted = node.commit >= target || this.isStopped
      if (isCommitted || !node.isLeading) done(isCommitted)
      else deps.env.clock.after(COMMIT_POLL_MS, pollCommit)
    }
    pollCommit()
  }

  /** Why this broker takes no messages at the moment; null when it takes them. */
  refusal(): string | null {
    return this.node.refusal()
  }

  /** Whether this broker takes messages, and its lease proves that no other member leads. */
  get isSoleLeader(): boolean {
    return this.node.hasLease && !this.node.isTransferring
  }

  /** On the leader: the other nodes, described as a master describes its slaves. Null on the others. */
  get master(): {
    readonly peers: HaPeerStatus[]
    readonly connected: number
    readonly inSyncReplicas: number
    readonly replicatedOffset: number
  } | null {
    const { node } = this
    if (!node.isLeading) return null
    const peers = node.peers.map((peer) => this.peerStatus(peer))
    return {
      peers,
      connected: node.peers.filter(({ isConnected }) => isConnected).length,
      inSyncReplicas: 1 + peers.filter(({ inSync }) => inSync).length,
      replicatedOffset: node.commit,
    }
  }

  /** On a node that does not lead: how it follows the leader. Null on the leader. */
  get slave(): { readonly status: HaSlaveStatus } | null {
    const { node } = this
    if (node.isLeading) return null
    const { appended } = this.deps.store.replication
    const problem = node.leader === null ? this.leaderlessReason : null
    return {
      status: {
        state: problem === null ? 'following' : 'connecting',
        masterAddress: node.leaderAddress ?? '',
        protocol: 'apogee',
        masterStoreId: null,
        masterOffset: Math.max(appended, node.commit),
        maxOffset: appended,
        bytesPerSecond: 0,
        lastReadTimestamp: 0,
        lastWriteTimestamp: 0,
        problem,
      },
    }
  }

  /** Ends this node's part in the group: it takes no messages, copies no log, and takes part in no election. */
  stop(): void {
    this.verifyState()
    this.isStopped = true
    this.node.stop()
    this.tables.leave()
  }

  /** Lets another node take over from a leader, if one is connected. */
  async transferLeadership(): Promise<void> {
    const { clock } = this.deps.env
    const beganMs = clock.monotonicMs()
    const isLate = (): boolean =>
      clock.monotonicMs() >= Math.max(beganMs, this.postponedMs) + TRANSFER_MS
    while (this.node.transferLeadership() && !isLate()) await sleep(clock, TRANSFER_POLL_MS)
  }

  /** Called when the broker is about to stop. Without a successor it stops anyway, because a supervisor would kill it. */
  async retire(): Promise<void> {
    const { node } = this
    node.retire()
    await this.transferLeadership()
    if (node.role !== 'leader' || node.peers.length === 0) return
    const members = node.peers.map(({ id, isConnected }) =>
      isConnected ? `${id} is not ready` : `${id} is unreachable`,
    )
    this.deps.log.warn(
      { event: 'raft_stop_without_successor', reason: members.join(', ') },
      'No other member can take over from this leader, which stops anyway; sends fail until it restarts or another member can lead',
    )
  }

  /**
   * Moves the log of this broker to diverged/, because the operator keeps that of the member with this brokerId. Returns
   * null, or the reason why nothing was done.
   */
  discardLogFor(brokerId: number): string | null {
    const ids = Object.keys(this.node.admission.problems.diverged)
    if (!ids.some((id) => followerId(id) === brokerId)) {
      return `no divergence is known between the commit logs of this broker and n${brokerId - 1}. If that member still reports one, stop this broker, move its store aside, and start it with an empty one`
    }
    // Other members that give up their logs must not copy this one meanwhile.
    this.node.stop()
    this.reseed({ cause: 'chosen', at: 0 })
    return null
  }

  private verifyState(): void {
    if (!this.isStopped) this.node.stateGuard.verify()
  }

  private get leaderlessReason(): HaSlaveStatus['problem'] {
    return this.node.hasLeft ? NOT_MEMBER : (this.problems[0] ?? NO_LEADER)
  }

  /**
   * Keeps the configuration and the group in step. Called on every commit, so it must be cheap when nothing has changed.
   */
  private followConfig(): void {
    const { checked, node } = this
    const { isLeading, leader, membership } = node
    if (membership !== checked[0] || leader !== checked[1] || isLeading !== checked[2]) {
      if (checked[2] && !isLeading) this.ledUntilMs = this.deps.env.clock.monotonicMs()
      this.checked = [membership, leader, isLeading]
      this.edits.check()
    }
    this.peers.syncConfig()
    if (this.bootstraps && node.commit > 0) void this.endBootstrap()
  }

  /** Turns dLegerBootstrap off, because it would let a majority of lost disks found an empty group later. */
  private async endBootstrap(): Promise<void> {
    const { keepConfig, log } = this.deps
    this.bootstraps = false
    const changes = new Map([['dLegerBootstrap', 'false']])
    const reason =
      keepConfig === undefined ? 'the broker has no configuration file' : await keepConfig(changes)
    if (reason === null) return
    log.warn(
      { event: 'raft_bootstrap_left_on', reason },
      'dLegerBootstrap could not be disabled in the configuration file; remove it, or members that lose their disks could bootstrap an empty Raft group',
    )
  }

  private async reseedBehind(isApart: boolean): Promise<void> {
    const expiredBelow = await askExpiredBelow(this.deps.replicas, this.node.leaderAddress)
    this.reseed({ cause: 'behind', expiredBelow, isCopy: !isApart })
  }

  /** Discards the log. The consumer offsets go with it, because no snapshot names those that were deleted meanwhile. */
  private reseed(shortening: Shortening): void {
    const { offsets, restart } = this.deps
    // The control records that were found at the start would bring offsets back if they were applied later.
    this.tables.applyRecoveredRecords()
    for (const { group, topic } of offsets.all()) offsets.removeTable(topic, group)
    restart(shortening)
  }

  private flushBeforeTransfer(): boolean {
    if (!this.beforeTransfer()) {
      this.postponedMs = this.deps.env.clock.monotonicMs()
      return false
    }
    this.tables.appendProgress()
    return true
  }

  private peerStatus({ address, id, isConnected, stored }: PeerStatus): HaPeerStatus {
    const { brokerClusterName: clusterName, brokerName, haMaxGapNotInSync } = this.config.values
    const { admission, terms } = this.node
    // A new member cannot help in an election before it has a record of this term.
    const isLeftOut = admission.witnesses.reducedCopies === 1 || stored <= terms.at(-1)!.from
    const gap = Math.max(0, this.deps.store.replication.written - stored)
    const load = this.node.loadOf(id)
    return {
      address,
      protocol: 'apogee',
      identity: { clusterName, brokerName, brokerId: followerId(id) },
      storeId: null,
      ackOffset: stored,
      sentOffset: stored,
      gap,
      inSync: isConnected && !isLeftOut && gap <= haMaxGapNotInSync,
      bytesPerSecond: load.bytesPerSecond,
      lastReadMs: 0,
      load,
    }
  }
}

const NO_LEADER = {
  code: 'RAFT_NO_LEADER',
  message: 'the Raft group has no leader, or this member cannot reach it',
}

const NOT_MEMBER = {
  code: 'RAFT_NOT_MEMBER',
  message:
    'this broker is not a member of the Raft group: add it with `apogee broker add-member`, or stop it',
}
