import { consistentHash, javaHash } from '@apogee/base'
import { isWriteable } from '@apogee/protocol'
import { BrokerUnavailable, CallError } from '../calls/status.ts'
import { Code } from '../proto/mod.ts'
import type { TopicRoute, WriteQueue } from '../routes/topic-route.ts'

/** How long a broker gets no messages after it has failed to take one, while others take them. */
const AVOID_MS = 3_000

/** Brokers that have failed a moment ago. */
export class FailedBrokers {
  private readonly untilMs = new Map<string, number>()

  failed(brokerName: string, nowMs: number): void {
    this.untilMs.set(brokerName, nowMs + AVOID_MS)
  }

  worked(brokerName: string): void {
    if (this.untilMs.size > 0) this.untilMs.delete(brokerName)
  }

  has(brokerName: string, nowMs: number): boolean {
    if (this.untilMs.size === 0) return false
    return (this.untilMs.get(brokerName) ?? 0) > nowMs
  }
}

/** Takes the queues in turn, but none of a broker that has failed a moment ago, unless all have. */
export function nextQueue(
  queues: readonly WriteQueue[],
  turn: number,
  failed: FailedBrokers,
  nowMs: number,
): WriteQueue | undefined {
  const { length } = queues
  for (let i = 0; i < length; i++) {
    const queue = queues[(turn + i) % length]!
    if (!failed.has(queue.brokerName, nowMs)) return queue
  }
  return queues[turn % length]
}

/**
 * Returns the queue for a message group. It is the one that Apache's proxy chooses, so that the order holds while both
 * serve the same clients. Returns undefined while the master of that queue is down: another queue would break the order.
 */
export function queueOfGroup(
  { keyQueues, writeQueues }: Pick<TopicRoute, 'keyQueues' | 'writeQueues'>,
  group: string,
): WriteQueue | undefined {
  const total = queueCount(keyQueues)
  if (total === 0) return undefined
  let index = consistentHash(javaHash(group), total)
  if (total === writeQueues.length) return writeQueues[index]
  for (const [name, count] of keyQueues) {
    if (index < count) return writeQueues.filter(({ brokerName }) => brokerName === name)[index]
    index -= count
  }
  return undefined
}

/** Returns the broker that stores a message group, even while it is down. */
export function brokerOfGroup({ keyQueues }: TopicRoute, group: string): string | undefined {
  const total = queueCount(keyQueues)
  if (total === 0) return undefined
  let index = consistentHash(javaHash(group), total)
  for (const name of keyQueues.keys()) {
    index -= keyQueues.get(name)!
    if (index < 0) return name
  }
  return undefined
}

function queueCount(keyQueues: TopicRoute['keyQueues']): number {
  let total = 0
  for (const count of keyQueues.values()) total += count
  return total
}

/** Returns the reason why a topic has no queue for a message: its permissions, or masters that are gone. */
export function noQueue({ isStandbySite, queueDatas, topic, writeQueues }: TopicRoute): CallError {
  const site = isStandbySite ? ': this is a standby site; use a proxy of the primary site' : ''
  if (writeQueues.length > 0) {
    const message = `the master that stores this message group of topic ${topic} is down`
    return new BrokerUnavailable(Code.HA_NOT_AVAILABLE, message)
  }
  if (queueDatas.some(({ perm, writeQueueNums }) => isWriteable(perm) && writeQueueNums > 0)) {
    const message = `no broker of topic ${topic} has a master at the moment${site}`
    return new BrokerUnavailable(Code.HA_NOT_AVAILABLE, message)
  }
  return new CallError(Code.FORBIDDEN, `topic ${topic} has no writable queue${site}`)
}
