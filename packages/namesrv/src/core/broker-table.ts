import { assert } from '@apogee/base'
import type { BrokerData, DataVersion, StoreClaim } from '@apogee/protocol'
import { MASTER_ID } from './route-types.ts'

/** One live broker process: an address under one id of a broker name. */
export interface BrokerMember {
  readonly clusterName: string
  readonly brokerName: string
  readonly brokerId: number
  readonly brokerAddr: string
  readonly externalAddr: string | null
  readonly stableAddr: string | null
  readonly externalStableAddr: string | null
  /** See BrokerRegistration. */
  readonly listenAddr: string | null
  readonly haServerAddr: string | null
  readonly heartbeatTimeoutMs: number
  readonly dataVersion: DataVersion
  readonly filterServers: readonly string[]
  readonly connectionId: number
  readonly claim: StoreClaim
  /** When this store got its id, as far as the NameServer or the broker knows. */
  readonly heldSinceMs: number
  lastSeenMs: number
}

/** Returns the claim of a member as of now. */
export function claimOf({ claim, heldSinceMs }: BrokerMember, nowMs: number): StoreClaim {
  return { ...claim, servingMs: Math.round(nowMs - heldSinceMs) }
}

/** All processes of one broker name. */
export interface ReplicaSet {
  readonly brokerName: string
  zoneName: string | null
  enableActingMaster: boolean
  /** The current master, or the last one. */
  lastMaster: BrokerMember | null
  /** The members by broker id. Never empty while the replica set is in the table. No two members have the same address. */
  readonly members: Map<number, BrokerMember>
}

/**
 * The registered brokers. The address of a broker and the time of its last heartbeat are one record, so that neither can
 * outlive the other. Invariants: a broker name is in a cluster exactly as long as one of its members is registered for that
 * cluster; every member is in the set of its connection.
 */
export class BrokerTable {
  private readonly replicaSets = new Map<string, ReplicaSet>()
  private readonly clusters = new Map<string, Set<string>>()
  private readonly byConnection = new Map<number, Set<BrokerMember>>()
  private count = 0

  /** Number of broker addresses in the table. */
  get size(): number {
    return this.count
  }

  replicaSet(brokerName: string): ReplicaSet | null {
    return this.replicaSets.get(brokerName) ?? null
  }

  allReplicaSets(): IterableIterator<ReplicaSet> {
    return this.replicaSets.values()
  }

  allClusters(): ReadonlyMap<string, ReadonlySet<string>> {
    return this.clusters
  }

  /** Like `member`, for heartbeats. Apache's NameServer ignores their broker name, so it can be empty. */
  sender(brokerName: string, brokerAddr: string): BrokerMember | null {
    if (brokerName !== '') return this.member(brokerName, brokerAddr)
    for (const replicaSet of this.replicaSets.values()) {
      const member = memberAt(replicaSet, brokerAddr)
      if (member !== null) return member
    }
    return null
  }

  /** Returns the member of this broker name that has this address. */
  member(brokerName: string, brokerAddr: string): BrokerMember | null {
    const replicaSet = this.replicaSets.get(brokerName)
    return replicaSet === undefined ? null : memberAt(replicaSet, brokerAddr)
  }

  ofConnection(connectionId: number): readonly BrokerMember[] {
    const members = this.byConnection.get(connectionId)
    return members === undefined ? [] : [...members]
  }

  /** Returns the replica set of a broker name, and creates it if need be. The caller must then `put` a member. */
  join(brokerName: string): ReplicaSet {
    let replicaSet = this.replicaSets.get(brokerName)
    if (replicaSet === undefined) {
      replicaSet = {
        brokerName,
        zoneName: null,
        enableActingMaster: false,
        lastMaster: null,
        members: new Map(),
      }
      this.replicaSets.set(brokerName, replicaSet)
    }
    return replicaSet
  }

  /** Puts a member under its id, in place of the member that had it. The replica set must exist. */
  put(member: BrokerMember): void {
    const replicaSet = this.replicaSets.get(member.brokerName)
    assert(replicaSet !== undefined, 'member without a replica set', member.brokerName)
    const previous = replicaSet.members.get(member.brokerId)
    if (previous !== undefined) this.unbind(previous)
    assert(
      memberAt(replicaSet, member.brokerAddr) === null ||
        previous?.brokerAddr === member.brokerAddr,
      'an address under two ids',
      member.brokerAddr,
    )
    replicaSet.members.set(member.brokerId, member)
    if (member.brokerId === MASTER_ID) replicaSet.lastMaster = member
    const names = this.clusters.get(member.clusterName)
    if (names === undefined) this.clusters.set(member.clusterName, new Set([member.brokerName]))
    else names.add(member.brokerName)
    if (previous !== undefined) this.leaveCluster(previous, replicaSet)
    const bound = this.byConnection.get(member.connectionId)
    if (bound === undefined) this.byConnection.set(member.connectionId, new Set([member]))
    else bound.add(member)
    this.count++
  }

  /** Removes a member but keeps its replica set, even an empty one. The caller must `put` another or call `dropIfEmpty`. */
  removeMember(member: BrokerMember): void {
    const replicaSet = this.replicaSets.get(member.brokerName)
    assert(replicaSet?.members.get(member.brokerId) === member, 'not a member', member.brokerAddr)
    replicaSet.members.delete(member.brokerId)
    this.leaveCluster(member, replicaSet)
    this.unbind(member)
  }

  /** Removes a replica set that has no members. Returns whether it did. */
  dropIfEmpty(brokerName: string): boolean {
    const replicaSet = this.replicaSets.get(brokerName)
    if (replicaSet === undefined || replicaSet.members.size > 0) return false
    this.replicaSets.delete(brokerName)
    return true
  }

  /** Takes the name of a member that has left out of its cluster, unless other members are registered for that cluster. */
  private leaveCluster({ brokerName, clusterName }: BrokerMember, replicaSet: ReplicaSet): void {
    for (const member of replicaSet.members.values()) if (member.clusterName === clusterName) return
    const names = this.clusters.get(clusterName)
    names?.delete(brokerName)
    if (names?.size === 0) this.clusters.delete(clusterName)
  }

  private unbind(member: BrokerMember): void {
    const bound = this.byConnection.get(member.connectionId)
    assert(bound?.delete(member) === true, 'member not bound to its connection', member.brokerAddr)
    if (bound?.size === 0) this.byConnection.delete(member.connectionId)
    this.count--
  }
}

export function memberAt(replicaSet: ReplicaSet, brokerAddr: string): BrokerMember | null {
  for (const member of replicaSet.members.values()) {
    if (member.brokerAddr === brokerAddr) return member
  }
  return null
}

/** The lowest broker id of a replica set; `null` when it has no member. */
export function minBrokerId(replicaSet: ReplicaSet): number | null {
  let min: number | null = null
  for (const brokerId of replicaSet.members.keys()) {
    if (min === null || brokerId < min) min = brokerId
  }
  return min
}

/**
 * Returns the leader whose stable address clients get; null when there is none. The address outlasts its leader by the
 * heartbeat timeout, which covers an election. After that the quorum is lost, and consumers must turn to the followers.
 */
export function stableLeader(replicaSet: ReplicaSet | null, nowMs: number): BrokerMember | null {
  const leader = replicaSet?.lastMaster
  if (!leader || (leader.stableAddr ?? leader.externalStableAddr) === null) return null
  const isRecent = nowMs <= leader.lastSeenMs + leader.heartbeatTimeoutMs
  return isRecent || hasMaster(replicaSet) ? leader : null
}

export function hasMaster(replicaSet: ReplicaSet): boolean {
  return replicaSet.members.has(MASTER_ID)
}

/**
 * Returns a copy of the replica set in the form of the wire protocol, with ascending ids. While members are registered for
 * different clusters, that of the lowest id counts.
 */
export function brokerDataOf(replicaSet: ReplicaSet): BrokerData {
  const brokerAddrs = new Map<number, string>()
  const members = [...replicaSet.members.values()].sort((a, b) => a.brokerId - b.brokerId)
  for (const member of members) brokerAddrs.set(member.brokerId, member.brokerAddr)
  return {
    cluster: members[0]?.clusterName ?? '',
    brokerName: replicaSet.brokerName,
    brokerAddrs,
    zoneName: replicaSet.zoneName,
    enableActingMaster: replicaSet.enableActingMaster,
  }
}
