import { assert, insert, type Steps } from '@apogee/base'
import type { QueueData, TopicQueueMappingInfo } from '@apogee/protocol'
import { PERM_READ, PERM_WRITE, type TopicEntry } from './route-types.ts'

/**
 * Maps each topic to its queues on each broker name. An index in the other direction gives the topics of a broker, so that
 * the loss of a broker costs only as much as it has topics. Invariants: no topic without queues; `topicsOfBroker` is
 * exactly the reverse of `queues`; a mapping only for a topic that exists.
 */
export class TopicTable {
  private readonly queues = new Map<string, Map<string, QueueData>>()
  private readonly topicsOfBroker = new Map<string, Set<string>>()
  private readonly mappings = new Map<string, Map<string, TopicQueueMappingInfo>>()
  /** For each broker name with topics: the value of `removals` when it got its first topic or last lost one. */
  private readonly states = new Map<string, number>()
  private removals = 0

  get size(): number {
    return this.queues.size
  }

  names(): IterableIterator<string> {
    return this.queues.keys()
  }

  queuesOf(topic: string): ReadonlyMap<string, QueueData> | null {
    return this.queues.get(topic) ?? null
  }

  mappingsOf(topic: string): ReadonlyMap<string, TopicQueueMappingInfo> | null {
    return this.mappings.get(topic) ?? null
  }

  /** Returns the topics that have queues on this broker name. */
  ofBroker(brokerName: string): ReadonlySet<string> {
    return this.topicsOfBroker.get(brokerName) ?? noTopics
  }

  /** Returns a number that changes whenever this broker name loses a topic. */
  stateOf(brokerName: string): number {
    return this.states.get(brokerName) ?? this.removals
  }

  has(topic: string, brokerName: string): boolean {
    return this.queues.get(topic)?.has(brokerName) ?? false
  }

  /** How many of `topics` would be new names. */
  countNew(topics: readonly { readonly topicName: string }[]): number {
    let count = 0
    for (const topic of topics) if (!this.queues.has(topic.topicName)) count++
    return count
  }

  /** Sets the queues of one topic on one broker, with the given permission. */
  put(brokerName: string, topic: TopicEntry, perm: number): void {
    this.putQueues(topic.topicName, {
      brokerName,
      readQueueNums: topic.readQueueNums,
      writeQueueNums: topic.writeQueueNums,
      perm,
      topicSysFlag: topic.topicSysFlag,
    })
  }

  putQueues(topic: string, queueData: QueueData): void {
    const byBroker = this.queues.get(topic) ?? insert(this.queues, topic, new Map())
    byBroker.set(queueData.brokerName, queueData)
    const topics =
      this.topicsOfBroker.get(queueData.brokerName) ??
      insert(this.topicsOfBroker, queueData.brokerName, new Set())
    if (topics.size === 0) this.states.set(queueData.brokerName, this.removals)
    topics.add(topic)
  }

  /** Stores the queue mapping of a static topic. Has no effect when the topic has no queues. */
  putMapping(mapping: TopicQueueMappingInfo): void {
    if (!this.queues.has(mapping.topic)) return
    const byBroker =
      this.mappings.get(mapping.topic) ?? insert(this.mappings, mapping.topic, new Map())
    byBroker.set(mapping.bname, mapping)
  }

  hasMapping(mapping: TopicQueueMappingInfo): boolean {
    return this.mappings.get(mapping.topic)?.has(mapping.bname) ?? false
  }

  /** Removes a topic from one broker, and altogether if no other broker has it. False: the broker did not have it. */
  remove(topic: string, brokerName: string): boolean {
    const byBroker = this.queues.get(topic)
    if (byBroker === undefined || !byBroker.delete(brokerName)) return false
    const topics = this.topicsOfBroker.get(brokerName)
    assert(topics?.delete(topic) === true, 'topic missing from the index of its broker', topic)
    this.states.set(brokerName, ++this.removals)
    if (topics?.size === 0)
      for (const map of [this.topicsOfBroker, this.states]) map.delete(brokerName)
    const mappings = this.mappings.get(topic)
    mappings?.delete(brokerName)
    if (byBroker.size === 0) this.queues.delete(topic)
    if (byBroker.size === 0 || mappings?.size === 0) this.mappings.delete(topic)
    return true
  }

  removeTopic(topic: string): void {
    for (const brokerName of this.queues.get(topic)?.keys() ?? []) {
      this.remove(topic, brokerName)
    }
  }

  /** Removes all topics of a broker, and returns their names. */
  *removeBroker(brokerName: string): Steps<Set<string>> {
    const removed = new Set<string>()
    for (const topic of this.ofBroker(brokerName)) {
      this.remove(topic, brokerName)
      removed.add(topic)
      yield
    }
    return removed
  }

  /** Takes the write permission from all topics of a broker. */
  wipeWritePerm(brokerName: string): Steps {
    return this.changePerm(brokerName, (perm) => perm & ~PERM_WRITE)
  }

  /** Sets the permission of all topics of a broker to exactly read and write. Other bits are dropped, as Apache does. */
  addWritePerm(brokerName: string): Steps {
    return this.changePerm(brokerName, () => PERM_READ | PERM_WRITE)
  }

  private *changePerm(brokerName: string, change: (perm: number) => number): Steps {
    for (const topic of this.ofBroker(brokerName)) {
      const byBroker = this.queues.get(topic)
      const queueData = byBroker?.get(brokerName)
      assert(byBroker !== undefined && queueData !== undefined, 'index without queues', topic)
      byBroker.set(brokerName, { ...queueData, perm: change(queueData.perm) })
      yield
    }
  }
}

const noTopics: ReadonlySet<string> = new Set()
