import { assert, type Steps } from '@apogee/base'
import type { DataVersion, QueueData } from '@apogee/protocol'
import { BrokerRoster } from './broker-roster.ts'
import { type BrokerMember, BrokerTable, hasMaster, memberAt, minBrokerId } from './broker-table.ts'
import { KeyQueues } from './key-queues.ts'
import {
  type RouteDecision,
  type RouteEvent,
  type RouteTableOptions,
  sameDataVersion,
} from './route-types.ts'
import { TopicTable } from './topic-table.ts'
import { TopicWork } from './topic-work.ts'

/**
 * The routes of all clusters (Java: RouteInfoManager), as a synchronous state machine. Each input carries the time, in ms
 * of one clock that never goes back. The table does nothing outside itself: it collects decisions, which the driver fetches
 * with `takeDecisions` after every input and carries out.
 *
 * Brokers join and leave at once. Every change of `topics` and `keyQueues` goes through `work`, which may finish later.
 */
export class RouteTable {
  readonly brokers: BrokerTable = new BrokerTable()
  readonly topics: TopicTable = new TopicTable()
  readonly work: TopicWork = new TopicWork()
  readonly roster: BrokerRoster = new BrokerRoster(this.brokers)
  readonly keyQueues: KeyQueues = new KeyQueues(this.brokers, this.topics, this.work)
  readonly options: RouteTableOptions
  private decisions: RouteDecision[] = []

  /** Keeps `options` itself, not a copy, so that a change of its values takes effect at once. */
  constructor(options: RouteTableOptions) {
    this.options = options
  }

  /** Returns the decisions made since the last call, in order. */
  takeDecisions(): readonly RouteDecision[] {
    const taken = this.decisions
    this.decisions = []
    return taken
  }

  /** Adds a decision. For the functions of this folder that change the table. */
  decide(decision: RouteDecision): void {
    this.decisions.push(decision)
  }

  report(
    event: RouteEvent,
    member: Pick<BrokerMember, 'brokerName' | 'brokerId' | 'brokerAddr'>,
  ): void {
    const { brokerName, brokerId, brokerAddr } = member
    this.decisions.push({ kind: 'report', event, brokerName, brokerId, brokerAddr })
  }

  /** Handles UNREGISTER_BROKER (104). Nothing changes if the broker name does not have this address. */
  unregister(brokerName: string, brokerAddr: string): void {
    const member = this.brokers.member(brokerName, brokerAddr)
    if (member !== null) this.leave([member], 'broker_unregistered')
  }

  /** Removes the brokers that registered over a connection. To be called when it closes: they get no time to come back. */
  connectionLost(connectionId: number): void {
    this.leave(this.brokers.ofConnection(connectionId), 'broker_connection_lost')
  }

  /** Removes the brokers of all names that were registered at this address with another store. */
  addressTaken(brokerAddr: string, storeId: string | null): void {
    const stale = [...this.brokers.allReplicaSets()]
      .flatMap((replicaSet) => memberAt(replicaSet, brokerAddr) ?? [])
      .filter(({ claim }) => claim.storeId !== storeId)
    this.leave(stale, 'broker_address_replaced')
  }

  /** Removes every broker that has been silent for longer than its own timeout, and closes its connection. */
  expire(nowMs: number): void {
    const expired: BrokerMember[] = []
    for (const replicaSet of this.brokers.allReplicaSets()) {
      for (const member of replicaSet.members.values()) {
        if (member.lastSeenMs + member.heartbeatTimeoutMs < nowMs) expired.push(member)
      }
    }
    for (const { connectionId } of expired) this.decide({ kind: 'close-connection', connectionId })
    this.leave(expired, 'broker_expired')
  }

  /** Handles BROKER_HEARTBEAT (904): notes that the broker is alive. Returns false when the broker is not registered. */
  heartbeat(brokerName: string, brokerAddr: string, nowMs: number): boolean {
    const member = this.brokers.sender(brokerName, brokerAddr)
    if (member === null) return false
    assert(nowMs >= member.lastSeenMs, 'time went back', nowMs, member.lastSeenMs)
    member.lastSeenMs = nowMs
    return true
  }

  /** Handles QUERY_DATA_VERSION (322): tells a broker whether it has to register again. This counts as a heartbeat. */
  queryDataVersion(
    brokerName: string,
    brokerAddr: string,
    dataVersion: DataVersion | null,
    nowMs: number,
  ): { changed: boolean; known: DataVersion | null } {
    this.heartbeat(brokerName, brokerAddr, nowMs)
    const known = this.brokers.sender(brokerName, brokerAddr)?.dataVersion ?? null
    const same = known !== null && dataVersion !== null && sameDataVersion(known, dataVersion)
    return { changed: !same, known }
  }

  /** Handles WIPE_WRITE_PERM_OF_BROKER (205). Returns the number of topics of that broker name. */
  wipeWritePerm(brokerName: string): number {
    this.work.add(this.topics.wipeWritePerm(brokerName))
    return this.topics.ofBroker(brokerName).size
  }

  /** Handles ADD_WRITE_PERM_OF_BROKER (327). Returns the number of topics of that broker name. */
  addWritePerm(brokerName: string): number {
    this.work.add(this.topics.addWritePerm(brokerName))
    return this.topics.ofBroker(brokerName).size
  }

  /** Handles REGISTER_TOPIC_IN_NAMESRV (217). Changes nothing when one of the brokers is unknown or the table is full. */
  registerTopic(
    topic: string,
    queueDatas: readonly QueueData[],
  ): 'done' | 'unknown-broker' | 'full' {
    if (queueDatas.length === 0) return 'done'
    for (const queueData of queueDatas) {
      if (this.brokers.replicaSet(queueData.brokerName) === null) return 'unknown-broker'
    }
    const isNew = this.topics.queuesOf(topic) === null
    if (isNew && this.topics.size >= this.options.topicsMax) return 'full'
    this.work.after(() => {
      for (const queueData of queueDatas) this.topics.putQueues(topic, queueData)
    })
    return 'done'
  }

  /** Handles DELETE_TOPIC_IN_NAMESRV (216): deletes a topic from all brokers, or from those of one cluster. */
  deleteTopic(topic: string, clusterName: string | null): void {
    const names =
      clusterName === null ? null : [...(this.brokers.allClusters().get(clusterName) ?? [])]
    this.work.after(() => {
      this.keyQueues.deleteTopic(topic, clusterName)
      if (names === null) this.topics.removeTopic(topic)
      else for (const brokerName of names) this.topics.remove(topic, brokerName)
    })
  }

  deleteTopicOfBroker(topic: string, brokerName: string): void {
    this.work.after(() => {
      this.keyQueues.deleteTopicOfBroker(topic, brokerName)
      this.topics.remove(topic, brokerName)
    })
  }

  /**
   * Removes members, and with them what depends on them: empty replica sets, their topics, and the write permission of a
   * replica set without a master. Decides which notices to send.
   */
  leave(members: readonly BrokerMember[], event: RouteEvent): void {
    const offline = new Map<string, string>()
    for (const member of members) {
      const { brokerName, brokerAddr } = member
      const replicaSet = this.brokers.replicaSet(brokerName)
      assert(
        replicaSet !== null && memberAt(replicaSet, brokerAddr) === member,
        'left twice',
        brokerAddr,
      )
      if (minBrokerId(replicaSet) === member.brokerId) offline.set(brokerName, brokerAddr)
      this.keyQueues.remember(brokerName)
      this.brokers.removeMember(member)
      this.report(event, member)
      if (this.brokers.dropIfEmpty(brokerName)) this.work.add(this.removeTopics(brokerName))
      else if (replicaSet.enableActingMaster && !hasMaster(replicaSet))
        this.wipeWritePerm(brokerName)
    }
    for (const [brokerName, brokerAddr] of offline) this.notifyLoss(brokerName, brokerAddr)
  }

  private *removeTopics(brokerName: string): Steps {
    this.roster.lastTopics.delete(brokerName)
    const topics = yield* this.topics.removeBroker(brokerName)
    if (this.roster.known.has(brokerName)) this.roster.lastTopics.set(brokerName, topics)
  }

  /** Notifies the remaining members of a replica set that has lost its lowest id, if the set uses acting masters. */
  private notifyLoss(brokerName: string, offlineBrokerAddr: string): void {
    const replicaSet = this.brokers.replicaSet(brokerName)
    if (replicaSet?.enableActingMaster === true)
      this.notifyMinBrokerId(brokerName, offlineBrokerAddr, null)
  }

  /**
   * Decides to send NOTIFY_MIN_BROKER_ID_CHANGE. After a loss, all members get it. After a join, all get it but the new
   * lowest member itself, unless that is the only one: then it has just changed its own id.
   */
  notifyMinBrokerId(brokerName: string, offline: string | null, haBrokerAddr: string | null): void {
    const replicaSet = this.brokers.replicaSet(brokerName)
    if (!this.options.notifyMinBrokerIdChanged || replicaSet === null) return
    const lowest = minBrokerId(replicaSet)
    const member = lowest === null ? undefined : replicaSet.members.get(lowest)
    assert(lowest !== null && member !== undefined, 'replica set without members', brokerName)
    const to: string[] = []
    for (const other of replicaSet.members.values()) {
      if (offline !== null || replicaSet.members.size === 1 || other !== member)
        to.push(other.brokerAddr)
    }
    this.decide({
      kind: 'notify-min-broker-id',
      to,
      minBrokerId: lowest,
      minBrokerAddr: member.brokerAddr,
      offlineBrokerAddr: offline,
      haBrokerAddr,
    })
  }
}
