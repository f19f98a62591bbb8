import type { Logger } from '@apogee/base'
import type { Clock } from '@apogee/env'
import type { MessageStore } from '@apogee/store'
import type { BrokerStats } from '../stats/broker-stats.ts'
import type { DeletedTopics } from '../topic/deleted-topics.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'

/** The members that append a copy and determine whether it was stored. */
type CopyMembers = 'append' | 'appendAgain' | 'draft' | 'readRecord' | 'watermarks'

export type RedeliveryStore<More extends keyof MessageStore> = Pick<
  MessageStore,
  CopyMembers | More
>

/** The dependencies of every service that delivers a message by appending a copy. */
export interface RedeliveryDeps {
  clock: Clock
  log: Logger
  stats: BrokerStats
  topics: TopicConfigManager
  deleted: DeletedTopics
}
