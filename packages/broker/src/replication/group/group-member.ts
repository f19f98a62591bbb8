import type { ApogeeError } from '@apogee/base'
import type { Clock, Env } from '@apogee/env'
import { type HaPeerStatus, type HaSlaveStatus, type PeerStatus, RaftNode } from '@apogee/ha'
import { hostAndPort, type Logger } from '@apogee/remoting'
import type { MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { allowedNetworks } from '../../config/contradictions.ts'
import {
  followerId,
  groupPeers,
  groupProblem,
  peerAddresses,
  preferredLeaders,
  raftFolder,
} from '../../config/raft-group.ts'
import { LatencyHistogram } from '../../stats/latency-histogram.ts'
import type { LogCut } from '../mend-log.ts'
import { GroupPeers } from './group-peers.ts'
import type { GroupTables } from './group-tables.ts'

/** How long a stopping leader waits for another node to take over. */
const HAND_OVER_MS = 1000
const LOOK_MS = 5
const COMMIT_LOOK_MS = 1
const COMMIT_BOUNDS_MS = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 5000]

export interface GroupMemberDeps {
  env: Env
  log: Logger
  store: MessageStore
  tables: GroupTables
  /** The main port in use, also when listenPort is 0. */
  port: number
  /** Number of takeovers that the store has seen: see RaftNodeOptions.firstTerm. */
  firstTerm: number
  keepConfig: ((changes: ReadonlyMap<string, string>) => Promise<string | null>) | undefined
  diverged: (cut: LogCut) => void
  failed: (error: ApogeeError) => void
}

/**
 * This broker as a member of its Raft group. It has the same properties as ReplicationPair, so that the rest of the broker
 * sees a leader as a master with its slaves, and every other node as a slave.
 */
export class GroupMember {
  readonly node: RaftNode
  /** Called when the role, the leader, or the commit offset has changed. */
  changed: () => void = () => {}
  /** Called before another node takes over, to write to the log what only this broker knows. */
  leaves: () => void = () => {}
  readonly tables: GroupTables
  readonly peers: GroupPeers
  /** Times from a write on the leader to its commit, ms. */
  readonly commits: LatencyHistogram = new LatencyHistogram(COMMIT_BOUNDS_MS)
  /** How many requests of clients this broker has passed on to the master. */
  forwardedRequests = 0
  private readonly config: BrokerConfig
  private readonly deps: GroupMemberDeps
  private isStopped = false

  /** Throws a DiskError. */
  constructor(config: BrokerConfig, deps: GroupMemberDeps) {
    const { env, keepConfig, log, port, store } = deps
    const { values } = config
    this.config = config
    this.deps = deps
    this.tables = deps.tables
    const { brokerIP1, brokerName, dLegerGroup, dLegerSelfId, preferredLeaderId } = values
    this.node = new RaftNode(
      {
        group: dLegerGroup || brokerName,
        id: dLegerSelfId,
        peers: peerAddresses(values.dLegerPeers)!,
        preferredLeaders: preferredLeaders(preferredLeaderId),
        bindAddress: values.bindAddress,
        port: groupPeers(values.dLegerPeers)!.get(dLegerSelfId)!.port,
        allowed: allowedNetworks(values),
        sharedSecret: values.haSharedSecret,
        folder: raftFolder(values.storePathRootDir),
        firstTerm: deps.firstTerm,
        clientAddress: hostAndPort(brokerIP1, port),
      },
      {
        env,
        log,
        groupLog: store.joinGroup(values.slaveTimeout),
        changed: () => {
          this.peers.look()
          this.changed()
        },
        diverged: deps.diverged,
        failed: deps.failed,
        handsOver: () => this.tellAll(),
        committedIn: (tookMs) => this.commits.add(tookMs),
      },
    )
    this.peers = new GroupPeers(config, {
      clock: env.clock,
      log,
      node: this.node,
      keep: keepConfig,
    })
    config.onChange((keys) => {
      if (!keys.includes('preferredLeaderId')) return
      const problem = groupProblem(values)
      if (problem !== null) log.warn({ event: 'raft_preference_unclear', ...problem })
      this.node.prefer(preferredLeaders(values.preferredLeaderId))
    })
  }

  get group(): this {
    return this
  }

  /**
   * Calls back with true once the group has committed everything that this broker has appended as the master; at once when
   * it is a follower. Calls back with false when it has lost its role before that, or could not write a change of the
   * tables: whether the group keeps those changes is unknown.
   */
  whenCommitted(done: (isCommitted: boolean) => void): void {
    const { deps, node, tables } = this
    if (tables.isDoubtful && !this.isStopped) return done(false)
    const target = node.isLeading ? deps.store.replication.appended : 0
    const look = (): void => {
      // A broker that stops saves its tables as they are. The next master's tables say which changes hold.
      const isCommitted = node.commit >= target || this.isStopped
      if (isCommitted || !node.isLeading) done(isCommitted)
      else deps.env.clock.after(COMMIT_LOOK_MS, look)
    }
    look()
  }

  /** Why this broker takes no messages at the moment; null when it takes them. */
  refusal(): string | null {
    return this.node.refusal()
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
    const reason = node.hasLeft ? NOT_MEMBER : NO_LEADER
    const problem = node.leader === null ? reason : null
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
    this.isStopped = true
    this.node.stop()
    this.tables.leave()
  }

  /** Lets another node take over from a leader, if one is connected. */
  async handOver(): Promise<void> {
    const { clock } = this.deps.env
    const endMs = clock.monotonicMs() + HAND_OVER_MS
    this.tellAll()
    while (this.node.handOver() && clock.monotonicMs() < endMs) await later(clock)
  }

  /** Called when the broker is about to stop. */
  async retire(): Promise<void> {
    this.node.retire()
    await this.handOver()
  }

  private tellAll(): void {
    this.leaves()
    this.tables.tell()
  }

  private peerStatus({ address, id, isConnected, stored }: PeerStatus): HaPeerStatus {
    const { brokerClusterName: clusterName, brokerName, haMaxGapNotInSync } = this.config.values
    const gap = Math.max(0, this.deps.store.replication.written - stored)
    return {
      address,
      protocol: 'apogee',
      identity: { clusterName, brokerName, brokerId: followerId(id) },
      storeId: null,
      ackOffset: stored,
      sentOffset: stored,
      gap,
      inSync: isConnected && gap <= haMaxGapNotInSync,
      bytesPerSecond: 0,
      lastReadMs: 0,
    }
  }
}

const NO_LEADER = {
  code: 'RAFT_NO_LEADER',
  message: 'the group has no leader, or this node does not hear it',
}

const NOT_MEMBER = {
  code: 'RAFT_NOT_MEMBER',
  message: 'the group does not have this broker as a member: add it, or stop it',
}

function later(clock: Clock): Promise<void> {
  return new Promise((resolve) => clock.after(LOOK_MS, resolve))
}
