import { isMalformed, type Malformed } from '@apogee/base'
import { isTagType, normalizeSubscription } from '@apogee/protocol'
import type { MessageFilter } from '@apogee/store'
import type { GroupCounters } from '../stats/topic-counters.ts'
import type { FilterCompiler, SubscriptionFields } from './filter-compiler.ts'

/**
 * A group's subscription to a topic. Its filter is compiled once, when the subscription arrives, and then used by every
 * pull. Java: SubscriptionData and ConsumerFilterData.
 */
export class Subscription {
  /** Derived from the expression. With a `problem`, it can be as the client sent it. */
  readonly data: SubscriptionFields
  /** `null`: every message passes. Meaningless while there is a `problem`. */
  readonly filter: MessageFilter | null
  /** Why the expression cannot be used: pulls are refused then. Null when it can. */
  readonly problem: Malformed | null
  /** Whether the filter needs the message's properties; pulls are then refused without enablePropertyFilter. */
  readonly byProperties: boolean
  private current: GroupCounters
  private readonly countersOf: () => GroupCounters
  /** Monotonic time of the last pull that contained this subscription. Only for subscriptions that come with pulls. */
  usedMs = 0

  /** `countersOf` returns the counters of the group on the topic. */
  constructor(sent: SubscriptionFields, compiler: FilterCompiler, countersOf: () => GroupCounters) {
    const data = normalizeSubscription(sent)
    const filter = isMalformed(data) ? data : compiler.filterOf(data)
    this.data = isMalformed(data) ? sent : data
    this.filter = isMalformed(filter) ? null : filter
    this.problem = isMalformed(filter) ? filter : null
    this.byProperties = !isTagType(sent.expressionType)
    this.countersOf = countersOf
    this.current = countersOf()
  }

  /**
   * Shared by the successive subscriptions of a group to a topic. A consumer can go on after its group or topic was deleted
   * and created again, and is then counted anew.
   */
  get counters(): GroupCounters {
    if (this.current.isForgotten) this.current = this.countersOf()
    return this.current
  }
}
