import { isRetryTopic } from '@apogee/protocol'
import { ErrorCode, RocketMQError } from '../../api/errors.ts'
import type { MessageQueue } from '../../api/message.ts'
import { MASTER_ID } from '../../core/pull-source.ts'
import type { Client } from '../../remote/contract.ts'
import { errorOf } from '../../remote/errors.ts'
import { BrokerRequests } from '../broker-requests.ts'
import { askReplicas, replicasOf } from '../replicas.ts'
import {
  type OffsetOf,
  type OffsetStore,
  OffsetsNotStored,
  type StoredOffset,
} from './offset-store.ts'

/**
 * Number of requests that `persistNow` sends at the same time, so that a member with many queues does not flood a
 * broker.
 */
const CONFIRMED_AT_ONCE = 16

interface BrokerOffsetOptions {
  /** See BrokerRequests.storedOffset. */
  readonly isExact: boolean
  /**
   * Whether to believe a slave that says that the group has no offset. The slave may be behind its master and not know
   * the offset yet. A group that then starts at the end of the queue skips messages that it has not consumed.
   */
  readonly trustsSlaves: boolean
}

/**
 * Stores the offsets of a clustering group on the master of each queue's broker. While the master is away, a slave
 * keeps them and gives them to the master when it returns (Java: RemoteBrokerOffsetStore).
 */
export class BrokerOffsetStore implements OffsetStore {
  private readonly client: Client
  private readonly group: string
  private readonly requests: BrokerRequests
  private readonly options: BrokerOffsetOptions
  /** Brokers and topics for which the last `persistNow` has sent an offset. */
  private begun = new Set<string>()

  constructor(client: Client, group: string, options: BrokerOffsetOptions) {
    this.client = client
    this.group = group
    this.requests = new BrokerRequests(client)
    this.options = options
  }

  read(queue: MessageQueue): Promise<StoredOffset> {
    const { isExact, trustsSlaves } = this.options
    // A retry topic is read from its beginning when the group has no offset in it, so that no failed message is
    // skipped. So a broker may answer 0, and a slave may say that there is no offset.
    const isRetry = isRetryTopic(queue.topic)
    return askReplicas(this.client, queue, async ({ address, brokerId }) => {
      const { requests, group } = this
      const stored = await requests.storedOffset(address, group, queue, isExact && !isRetry)
      if (stored === null && brokerId !== MASTER_ID && !trustsSlaves && !isRetry) {
        throw unknownAtSlave(queue.brokerName)
      }
      return stored
    })
  }

  /**
   * Sends the offsets and returns those that went to a master. Those that went to a slave stay pending, so that the
   * master gets them as soon as it is back.
   */
  persist(offsets: readonly OffsetOf[]): readonly OffsetOf[] {
    return offsets.filter(({ queue, offset }) => {
      const [to] = replicasOf(this.client, queue.brokerName)
      if (to === undefined) return false
      const outcome = this.requests.storeOffsetOneway(to.address, this.group, queue, offset)
      return outcome !== 'dropped' && to.brokerId === MASTER_ID
    })
  }

  async persistNow(offsets: readonly OffsetOf[]): Promise<void> {
    const lost: OffsetOf[] = []
    let failure: unknown = null
    const { first, rest } = this.byBeginning(offsets)
    const batches = [first]
    for (let start = 0; start < rest.length; start += CONFIRMED_AT_ONCE) {
      batches.push(rest.slice(start, start + CONFIRMED_AT_ONCE))
    }
    for (const some of batches) {
      const results = await Promise.allSettled(some.map((one) => this.persistOne(one)))
      for (const [i, result] of results.entries()) {
        if (result.status === 'fulfilled') continue
        failure ??= result.reason
        lost.push(some[i]!)
      }
    }
    if (lost.length === 0) return
    const reason = errorOf(failure).message
    const subject =
      lost.length === 1 ? 'the offset of 1 queue is' : `offsets of ${lost.length} queues are`
    const text = `${subject} not stored, so messages may be redelivered: ${reason}`
    throw new OffsetsNotStored(lost, text, failure)
  }

  /**
   * Separates the first offset of each topic on each broker from the others. Apache's broker loses one of two offsets that
   * come at the same moment, when it has none of the group and the topic yet.
   */
  private byBeginning(offsets: readonly OffsetOf[]): { first: OffsetOf[]; rest: OffsetOf[] } {
    const first: OffsetOf[] = []
    const rest: OffsetOf[] = []
    const earlier = this.begun
    this.begun = new Set()
    for (const one of offsets) {
      const key = `${one.queue.brokerName} ${one.queue.topic}`
      if (earlier.has(key) || this.begun.has(key)) rest.push(one)
      else first.push(one)
      this.begun.add(key)
    }
    return { first, rest }
  }

  private persistOne({ queue, offset }: OffsetOf): Promise<void> {
    return askReplicas(this.client, queue, ({ address }) =>
      this.requests.storeOffset(address, this.group, queue, offset),
    )
  }
}

function unknownAtSlave(broker: string): RocketMQError {
  const text = `the master of ${broker} is unreachable, and its slave has no offset for the group`
  return new RocketMQError(ErrorCode.BROKER_UNREACHABLE, text, { broker, retriable: true })
}
