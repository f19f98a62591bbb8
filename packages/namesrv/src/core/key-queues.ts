import type { Steps } from '@apogee/base'
import { keyQueueCount } from '@apogee/protocol'
import { ABSENT_MAX } from './broker-roster.ts'
import { type BrokerMember, type BrokerTable, hasMaster } from './broker-table.ts'
import type { TopicTable } from './topic-table.ts'
import type { TopicWork } from './topic-work.ts'

interface Remembered {
  readonly clusterName: string | null
  readonly storeId: string | null
  /** Number of queues by topic. */
  readonly counts: Map<string, number>
  /** Whether an operator has drained the broker, so that topics without a count have no queues. */
  readonly isDrained: boolean
}

/**
 * Remembers the queues that own sharding keys while their master is down, so that a producer that starts then maps keys
 * as the others do. Beyond ABSENT_MAX broker names, the oldest is forgotten.
 */
export class KeyQueues {
  private readonly brokers: BrokerTable
  private readonly topics: TopicTable
  private readonly work: TopicWork
  private readonly byBroker = new Map<string, Remembered>()

  constructor(brokers: BrokerTable, topics: TopicTable, work: TopicWork) {
    this.work = work
    this.brokers = brokers
    this.topics = topics
  }

  /** Returns `keyQueues` for the route of a topic. */
  of(topic: string): Map<string, number> {
    const registered = [...this.brokers.allReplicaSets()].map(({ brokerName }) => brokerName)
    const counts = new Map<string, number>()
    for (const name of new Set([...registered, ...this.byBroker.keys()].sort())) {
      const count = this.count(topic, name, this.isMasterUp(name))
      if (count !== undefined) counts.set(name, count)
    }
    return counts
  }

  /** Call it before a member leaves, or registers its topics with writes paused. `only` names the topics of a part. */
  remember(brokerName: string, only: Iterable<string> | null = null): void {
    const [member] = this.brokers.replicaSet(brokerName)?.members.values() ?? []
    if (member === undefined) return
    this.work.add(this.rememberCounts(member, this.isMasterUp(brokerName), only))
  }

  private *rememberCounts(
    { brokerName, claim, clusterName }: BrokerMember,
    isMasterUp: boolean,
    only: Iterable<string> | null,
  ): Steps {
    const kept = only === null ? undefined : this.byBroker.get(brokerName)
    const counts = kept?.counts ?? new Map<string, number>()
    for (const topic of only ?? this.topics.ofBroker(brokerName)) {
      const count = this.count(topic, brokerName, isMasterUp)
      if (count !== undefined && this.topics.has(topic, brokerName)) counts.set(topic, count)
      yield
    }
    this.put(brokerName, {
      clusterName,
      storeId: claim.storeId,
      counts,
      isDrained: kept?.isDrained === true,
    })
  }

  /** Frees the keys of a broker, which need not be registered. Returns the number of its remembered topics. */
  drain(brokerName: string): number {
    const topics = this.byBroker.get(brokerName)?.counts.size ?? 0
    this.work.after(() => this.putDrained(brokerName))
    return topics
  }

  /** Frees the keys of the names that this store had before it was renamed. */
  drainFormerNames(brokerName: string, storeId: string | null): void {
    this.work.after(() => {
      for (const [name, known] of this.byBroker) {
        if (storeId !== null && known.storeId === storeId && name !== brokerName)
          this.putDrained(name)
      }
    })
  }

  deleteTopic(topic: string, cluster: string | null): void {
    for (const { clusterName, counts } of this.byBroker.values()) {
      if (counts.has(topic) && (cluster === null || cluster === clusterName)) counts.set(topic, 0)
    }
  }

  deleteTopicOfBroker(topic: string, brokerName: string): void {
    const counts = this.byBroker.get(brokerName)?.counts
    if (counts?.has(topic)) counts.set(topic, 0)
  }

  private isMasterUp(brokerName: string): boolean {
    const replicaSet = this.brokers.replicaSet(brokerName)
    return replicaSet !== null && hasMaster(replicaSet)
  }

  private putDrained(brokerName: string): void {
    this.put(brokerName, { clusterName: null, storeId: null, counts: new Map(), isDrained: true })
  }

  private count(topic: string, brokerName: string, isMasterUp: boolean): number | undefined {
    const remembered = this.byBroker.get(brokerName)
    let known = remembered?.counts.get(topic)
    if (remembered?.isDrained === true) known ??= 0
    const queues = this.topics.queuesOf(topic)?.get(brokerName)
    if (queues !== undefined) return keyQueueCount(queues, isMasterUp, known)
    return isMasterUp ? 0 : known
  }

  private put(brokerName: string, remembered: Remembered): void {
    this.byBroker.delete(brokerName)
    if (this.byBroker.size >= ABSENT_MAX) this.byBroker.delete(this.byBroker.keys().next().value!)
    this.byBroker.set(brokerName, remembered)
  }
}
