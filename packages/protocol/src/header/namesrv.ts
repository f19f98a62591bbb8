import type { HeaderOf } from './table.ts'

/** PUT_KV_CONFIG (100). */
export const PutKVConfigRequestHeader = {
  namespace: 'string',
  key: 'string',
  value: 'string',
} as const

/** GET_KV_CONFIG (101). */
export const GetKVConfigRequestHeader = {
  namespace: 'string',
  key: 'string',
} as const

/** Answer to GET_KV_CONFIG (101). */
export const GetKVConfigResponseHeader = {
  value: 'string?',
} as const

/** DELETE_KV_CONFIG (102). */
export const DeleteKVConfigRequestHeader = {
  namespace: 'string',
  key: 'string',
} as const

/** GET_KVLIST_BY_NAMESPACE (219). */
export const GetKVListByNamespaceRequestHeader = {
  namespace: 'string',
} as const

/** REGISTER_BROKER (103). */
export const RegisterBrokerRequestHeader = {
  brokerName: 'string',
  brokerAddr: 'string',
  clusterName: 'string',
  haServerAddr: 'string=',
  brokerId: 'long',
  heartbeatTimeoutMillis: 'long?',
  enableActingMaster: 'boolean?',
  compressed: 'boolean=false',
  bodyCrc32: 'int=0',
} as const
export type RegisterBrokerRequestHeader = HeaderOf<typeof RegisterBrokerRequestHeader>
/** An extra field of REGISTER_BROKER: host:port of the broker for clients outside its network. */
export const EXTERNAL_ADDR = 'externalAddr'
/** An extra field of REGISTER_BROKER: the port that the broker listens on, which may differ from that of `brokerAddr`. */
export const LISTEN_PORT = 'listenPort'
/** Extra fields of REGISTER_BROKER: dLegerClientAddress and dLegerExternalClientAddress. */
export const STABLE_ADDR = 'stableAddr'
export const EXTERNAL_STABLE_ADDR = 'externalStableAddr'
/** An extra field of GET_ROUTEINFO_BY_TOPIC: asks for the route as it is registered, with each leader's own address. */
export const MEMBER_ROUTE = 'withMemberAddresses'
/** An extra field of GET_ROUTEINFO_BY_TOPIC: asks for the route of the default topic even if it has no writable queue. */
export const UNWRITABLE_ROUTE = 'withUnwritable'
/** An extra field of REGISTER_BROKER and GET_ROUTEINFO_BY_TOPIC: the zone of the broker or client. */
export const ZONE_NAME = '__ZONE_NAME'
/** An extra field of GET_ROUTEINFO_BY_TOPIC: with `true`, the client asks only for the brokers of its zone. */
export const ZONE_MODE = '__ZONE_MODE'

/** Answer to REGISTER_BROKER (103). */
export const RegisterBrokerResponseHeader = {
  haServerAddr: 'string?',
  masterAddr: 'string?',
} as const
/**
 * An extra field in the answer to a broker that was refused as master because its name has another one. It holds the
 * state version of that master, whose address is in `masterAddr`. Apache's NameServer ignores an older master without
 * telling it, and Apache's brokers ignore both fields.
 */
export const MASTER_STATE_VERSION = 'masterStateVersion'
/**
 * An extra field in the answer to a broker that was refused its brokerId: the address of the broker that is in its way. The
 * fields of that broker's StoreClaim come with it.
 */
export const HOLDER_ADDR = 'holderAddr'
/** An extra field of GET_BROKER_MEMBER_GROUP, with those of a StoreClaim: the address of a would-be master. */
export const CLAIMANT_ADDR = 'claimantAddr'

/** UNREGISTER_BROKER (104). */
export const UnRegisterBrokerRequestHeader = {
  brokerName: 'string',
  brokerAddr: 'string',
  clusterName: 'string',
  brokerId: 'long=0',
} as const

/** BROKER_HEARTBEAT (904). */
export const BrokerHeartbeatRequestHeader = {
  clusterName: 'string',
  brokerAddr: 'string',
  brokerName: 'string=',
  brokerId: 'long?',
  epoch: 'int?',
  maxOffset: 'long?',
  confirmOffset: 'long?',
  heartbeatTimeoutMills: 'long?',
  electionPriority: 'int?',
} as const

/** QUERY_DATA_VERSION (322). */
export const QueryDataVersionRequestHeader = {
  brokerName: 'string=',
  brokerAddr: 'string',
  clusterName: 'string',
  brokerId: 'long=0',
} as const
export type QueryDataVersionRequestHeader = HeaderOf<typeof QueryDataVersionRequestHeader>

/** Answer to QUERY_DATA_VERSION (322). */
export const QueryDataVersionResponseHeader = {
  changed: 'boolean',
} as const

/** GET_ROUTEINFO_BY_TOPIC (105). */
export const GetRouteInfoRequestHeader = {
  topic: 'string',
  acceptStandardJsonOnly: 'boolean?',
} as const
export type GetRouteInfoRequestHeader = HeaderOf<typeof GetRouteInfoRequestHeader>

/** GET_TOPICS_BY_CLUSTER (224). */
export const GetTopicsByClusterRequestHeader = {
  cluster: 'string',
} as const

/** WIPE_WRITE_PERM_OF_BROKER (205). */
export const WipeWritePermOfBrokerRequestHeader = {
  brokerName: 'string',
} as const

/** Answer to WIPE_WRITE_PERM_OF_BROKER (205). */
export const WipeWritePermOfBrokerResponseHeader = {
  wipeTopicCount: 'int',
} as const

/** ADD_WRITE_PERM_OF_BROKER (327). */
export const AddWritePermOfBrokerRequestHeader = {
  brokerName: 'string',
} as const

/** Answer to ADD_WRITE_PERM_OF_BROKER (327). */
export const AddWritePermOfBrokerResponseHeader = {
  addTopicCount: 'int',
} as const

/** REGISTER_TOPIC_IN_NAMESRV (217). */
export const RegisterTopicRequestHeader = {
  topic: 'string',
} as const
export type RegisterTopicRequestHeader = HeaderOf<typeof RegisterTopicRequestHeader>

/** DELETE_TOPIC_IN_NAMESRV (216). */
export const DeleteTopicFromNamesrvRequestHeader = {
  topic: 'string',
  clusterName: 'string?',
} as const

/** DELETE_BROKER_FROM_ROUTE. Other NameServers would ignore a new field in code 216, and delete the whole route. */
export const DeleteBrokerFromRouteHeader = { topic: 'string', brokerName: 'string' } as const

/** GET_BROKER_MEMBER_GROUP (901). */
export const GetBrokerMemberGroupRequestHeader = {
  clusterName: 'string',
  brokerName: 'string',
} as const
export type GetBrokerMemberGroupRequestHeader = HeaderOf<typeof GetBrokerMemberGroupRequestHeader>
