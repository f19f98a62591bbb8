import type { HeaderOf } from './table.ts'

/** HEART_BEAT (34). All data is in the body. */
export const HeartbeatRequestHeader = {} as const

/**
 * HEART_BEAT (34) of a client that is connected to a proxy. Several such clients share the connection of the proxy. Brokers
 * that support this say so in their answers; Apache's keep one client for each connection and group.
 */
export const ProxiedHeartbeatRequestHeader = {
  /** "ip:port" of the client. Without it, the sender is the client. */
  proxiedAddr: 'string?',
} as const
export type ProxiedHeartbeatRequestHeader = HeaderOf<typeof ProxiedHeartbeatRequestHeader>

/** Answer to HEART_BEAT (34). Java has no class for these fields. */
export const HeartbeatResponseHeader = {
  supportProxiedClients: ['boolean?', 'IS_SUPPORT_PROXIED_CLIENTS'],
  supportHeartbeatV2: ['boolean?', 'IS_SUPPORT_HEART_BEAT_V2'],
  subscriptionChanged: ['boolean?', 'IS_SUB_CHANGE'],
} as const

/** UNREGISTER_CLIENT (35). */
export const UnregisterClientRequestHeader = {
  clientID: 'string',
  producerGroup: 'string?',
  consumerGroup: 'string?',
} as const

/** GET_CONSUMER_LIST_BY_GROUP (38). */
export const GetConsumerListByGroupRequestHeader = {
  consumerGroup: 'string',
} as const

/** NOTIFY_CONSUMER_IDS_CHANGED (40). */
export const NotifyConsumerIdsChangedRequestHeader = {
  consumerGroup: 'string',
} as const

/** LOCK_BATCH_MQ (41). */
export const LockBatchMqRequestHeader = {} as const

/** UNLOCK_BATCH_MQ (42). */
export const UnlockBatchMqRequestHeader = {} as const

/** GET_CONSUMER_CONNECTION_LIST (203). */
export const GetConsumerConnectionListRequestHeader = {
  consumerGroup: 'string',
} as const

/** GET_PRODUCER_CONNECTION_LIST (204). */
export const GetProducerConnectionListRequestHeader = {
  producerGroup: 'string',
} as const

/** GET_ALL_PRODUCER_INFO (328). */
export const GetAllProducerInfoRequestHeader = {} as const

/** GET_CONSUMER_RUNNING_INFO (307). */
export const GetConsumerRunningInfoRequestHeader = {
  consumerGroup: 'string',
  clientId: 'string',
  jstackEnable: 'boolean=false',
} as const

/** CONSUME_MESSAGE_DIRECTLY (309). */
export const ConsumeMessageDirectlyResultRequestHeader = {
  consumerGroup: 'string',
  clientId: 'string?',
  msgId: 'string?',
  brokerName: 'string?',
  topic: 'string?',
  topicSysFlag: 'int?',
  groupSysFlag: 'int?',
} as const
export type ConsumeMessageDirectlyResultRequestHeader = HeaderOf<
  typeof ConsumeMessageDirectlyResultRequestHeader
>

/** A field of the response to PROXY_CONNECTION: the broker belongs to a Raft group, so another one will replace it. */
export const RAFT_MEMBER = 'raftMember'
/** A field of a proxy's refusal of a request that it does not serve: the host:port that it advertises in routes. */
export const PROXY_ADDRESS = 'proxyAddress'
