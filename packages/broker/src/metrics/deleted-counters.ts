import type { BrokerStats } from '../stats/broker-stats.ts'
import type { SilentFailures } from '../stats/silent-failures.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import type { TransactionCounters } from '../transaction/transaction-counters.ts'

/** Listens to the tables, so that slaves and followers also drop the counters of what their master deletes. */
export function forgetCountersOnDeletion(
  owners: {
    groups: SubscriptionGroupManager
    stats: BrokerStats
    silentFailures: SilentFailures
    topics: TopicConfigManager
  },
  transactions: TransactionCounters,
): void {
  owners.groups.onChange(({ deleted = [] }) => {
    for (const group of deleted) owners.stats.groupDeleted(group)
    if (deleted.length > 0) owners.silentFailures.groupsDeleted(deleted)
  })
  owners.topics.onChange(({ deleted }) => {
    for (const topic of deleted) transactions.topics.delete(topic)
  })
}
