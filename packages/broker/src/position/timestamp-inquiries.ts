import { insert } from '@apogee/base'
import type { Clock } from '@apogee/env'
import type { ClientConnection } from '../clients/client-channel.ts'
import type { ConsumerManager } from '../clients/consumer-manager.ts'
import { describe } from '../clients/returning-consumers.ts'
import type { StartQuery } from './first-pulls.ts'

/** An answer is reused while a consumer queries its queues. The application may then replace the consumer. */
const REUSE_MS = 1000
/** Inquiries for one connection, and held queries for one inquiry. */
const ENTRIES_MAX = 1024

interface Inquiry {
  /** Null until the client has answered. */
  mayUseTimestamp: boolean | null
  /** The queries that wait for the answer, by queue. */
  readonly held: Map<string, (mayUseTimestamp: boolean) => void>
}

/**
 * Asks a consumer whether it starts at a timestamp. Java's two pull consumers send the same offset queries,
 * but need different answers for a new queue: the application of a DefaultMQPullConsumer pulls from the offset that it is
 * given, and a lite pull consumer applies its timestamp only if there is none.
 */
export class TimestampInquiries {
  private readonly clock: Clock
  private readonly consumers: ConsumerManager
  private readonly inquiries = new WeakMap<ClientConnection, Map<string, Inquiry>>()

  constructor(clock: Clock, consumers: ConsumerManager) {
    this.consumers = consumers
    this.clock = clock
  }

  /** Never rejects. A client that does not answer is treated as Apache's broker treats all: as having no timestamp. */
  async mayUseTimestamp({
    connection,
    group,
    queueId,
    topic,
    traits,
  }: StartQuery): Promise<boolean> {
    if (traits.stallsOnEarlyDescription) {
      // A subscription of a lite pull consumer has a version, unlike a topic that a DefaultMQPullConsumer registers.
      return (this.consumers.findSubscription(group, topic)?.data.subVersion ?? 0) > 0
    }
    const inquiry = this.inquiryOf(connection, group)
    if (inquiry === null) return false
    const { held, mayUseTimestamp } = inquiry
    if (mayUseTimestamp !== null) return mayUseTimestamp
    const queue = `${topic}@${queueId}`
    // A lite pull consumer of Java 5 queries its offsets to describe itself, so it cannot answer while they are held.
    if (!held.has(queue) && held.size < ENTRIES_MAX)
      return await new Promise((resolve) => held.set(queue, resolve))
    settle(inquiry, true)
    return true
  }

  private inquiryOf(connection: ClientConnection, group: string): Inquiry | null {
    const groups = this.inquiries.get(connection) ?? new Map<string, Inquiry>()
    this.inquiries.set(connection, groups)
    const known = groups.get(group)
    if (known !== undefined || groups.size >= ENTRIES_MAX) return known ?? null
    const inquiry = insert(groups, group, { mayUseTimestamp: null, held: new Map() })
    void describe(connection, group).then((description) => {
      // Several queries without an answer come from the threads of a lite pull consumer.
      if (description === null) settle(inquiry, inquiry.mayUseTimestamp ?? inquiry.held.size > 1)
      else settle(inquiry, description.properties.consumeFromWhere === 'CONSUME_FROM_TIMESTAMP')
      if (connection.open) this.clock.after(REUSE_MS, () => groups.delete(group))
    })
    return inquiry
  }
}

function settle(inquiry: Inquiry, mayUseTimestamp: boolean): void {
  inquiry.mayUseTimestamp = mayUseTimestamp
  for (const release of inquiry.held.values()) release(mayUseTimestamp)
  inquiry.held.clear()
}
