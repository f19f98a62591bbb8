import type { MessageStore } from '@apogee/store'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import type { MissingLog } from '../persist/missing-log.ts'
import type { LogBreaks } from '../position/log-breaks.ts'
import type { DeletedGroups } from '../subscription/deleted-groups.ts'
import type { MessageRequestModes } from '../subscription/message-request-modes.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import type { DeletedTopics } from '../topic/deleted-topics.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import type { StoreIdentity } from '../versions/store-identity.ts'
import type { ReplicaState } from './replica-state.ts'
import type { SlaveOffsets } from './slave/slave-offsets.ts'

/** The metadata that a broker saves, replicates and backs up. */
export interface MetadataOwners {
  topics: TopicConfigManager
  deleted: DeletedTopics
  groups: SubscriptionGroupManager
  deletedGroups: DeletedGroups
  modes: MessageRequestModes
  offsets: ConsumerOffsetManager
}

/** The store, and the tables that change with its log when a master and a slave bring their logs together. */
export interface ReplicaOwners extends MetadataOwners {
  store: MessageStore
  identity: StoreIdentity
  logBreaks: LogBreaks
  missingLog: MissingLog
  replicaState: ReplicaState
  slaveOffsets: SlaveOffsets
}
