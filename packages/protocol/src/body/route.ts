import {
  type BodyCodec,
  bool,
  int,
  intMapOf,
  list,
  long,
  mapOf,
  nullable,
  optional,
  record,
  text,
} from './codec.ts'
import { TopicQueueMappingInfo } from './queue-mapping.ts'

/** Java: QueueData. */
export interface QueueData {
  brokerName: string
  readQueueNums: number
  writeQueueNums: number
  perm: number
  topicSysFlag: number
}
export const QueueData: BodyCodec<QueueData> = record<QueueData>({
  brokerName: text(),
  readQueueNums: int(),
  writeQueueNums: int(),
  perm: int(),
  topicSysFlag: int(),
})

/** Java: BrokerData. */
export interface BrokerData {
  cluster: string
  brokerName: string
  /** Broker id → address; 0 is the master. */
  brokerAddrs: Map<number, string>
  zoneName: string | null
  enableActingMaster: boolean
}
export const BrokerData: BodyCodec<BrokerData> = record<BrokerData>({
  cluster: text(),
  brokerName: text(),
  brokerAddrs: intMapOf(text()),
  zoneName: nullable(text()),
  enableActingMaster: bool(),
})

/** GET_ROUTEINFO_BY_TOPIC (105), REGISTER_TOPIC_IN_NAMESRV (217). */
export interface TopicRouteData {
  orderTopicConf: string | null
  queueDatas: QueueData[]
  brokerDatas: BrokerData[]
  filterServerTable: Map<string, string[]>
  topicQueueMappingByBroker: Map<string, TopicQueueMappingInfo> | null
  /**
   * Apogee only, for a request with `withKeyQueues`: broker name → number of its queues that own sharding keys, also for
   * brokers that are down. The NameServer does not know the number of a broker that it leaves out.
   */
  keyQueues?: Map<string, number> | undefined
}
export const TopicRouteData: BodyCodec<TopicRouteData> = record<TopicRouteData>({
  orderTopicConf: nullable(text()),
  queueDatas: list(QueueData),
  brokerDatas: list(BrokerData),
  filterServerTable: mapOf(list(text())),
  topicQueueMappingByBroker: nullable(mapOf(TopicQueueMappingInfo)),
  keyQueues: optional(mapOf(int())),
})

/** Apogee only: all addresses of one registered broker. */
export interface BrokerAddressInfo {
  brokerName: string
  brokerId: number
  /** The address that the broker advertises inside its network. */
  brokerAddr: string
  externalAddr: string | null
  /** The host from which the broker has registered, with the port that it listens on; null when it tells no port. */
  listenAddr: string | null
  storeId: string | null
}
const BrokerAddressInfo: BodyCodec<BrokerAddressInfo> = record<BrokerAddressInfo>({
  brokerName: text(),
  brokerId: long(),
  brokerAddr: text(),
  externalAddr: nullable(text()),
  listenAddr: nullable(text()),
  storeId: nullable(text()),
})

/** Apogee only: the addresses of all brokers, and which of them a NameServer hands out. */
export interface ClusterAddresses {
  /** Whether the request has come to the NameServer's externalListenPort. */
  isExternal: boolean
  /** -1 when the NameServer has none. */
  externalListenPort: number
  brokers: BrokerAddressInfo[]
}
const ClusterAddresses: BodyCodec<ClusterAddresses> = record<ClusterAddresses>({
  isExternal: bool(),
  externalListenPort: int(),
  brokers: list(BrokerAddressInfo),
})

/** Apogee only: the `topicSysFlag` of SELF_TEST_TOPIC. DRAINING makes routes read-only, and CLOSED also rejects sends. */
export const RetirementStage = { NONE: 0, DRAINING: 0x200, CLOSED: 0x400 } as const

/** Apogee only: what a NameServer remembers about a broker name. */
export interface KnownBroker {
  clusterName: string
  storeId: string | null
  /** The most brokers that were registered under the name at once. */
  replicas: number
  /** The last addresses of these brokers. Earlier versions do not record them. */
  addresses?: string[] | undefined
  isRetired: boolean
}
export const KnownBrokers: BodyCodec<Map<string, KnownBroker>> = mapOf(
  record<KnownBroker>({
    clusterName: text(),
    storeId: nullable(text()),
    replicas: int(),
    addresses: optional(list(text())),
    isRetired: bool(),
  }),
)

/** GET_BROKER_CLUSTER_INFO (106). */
export interface ClusterInfo {
  /** The keys are broker names. */
  brokerAddrTable: Map<string, BrokerData>
  /** Cluster name → broker names. */
  clusterAddrTable: Map<string, string[]>
  /** Apogee only, for a request with `withAbsent`: broker name → cluster, of the names that are missing and not retired. */
  absentBrokers?: Map<string, string> | undefined
  /** Apogee only, for a request with `withAbsent`. */
  knownBrokers?: Map<string, KnownBroker> | undefined
  /** Apogee only, for a request with `withAbsent`: the names of the NameServer's `*.rejected` files, if any. */
  rejectedTables?: string[] | undefined
  /** Apogee only, for a request with `withAddresses`. */
  addresses?: ClusterAddresses | undefined
}
export const ClusterInfo: BodyCodec<ClusterInfo> = record<ClusterInfo>({
  brokerAddrTable: mapOf(BrokerData),
  clusterAddrTable: mapOf(list(text())),
  absentBrokers: optional(mapOf(text())),
  knownBrokers: optional(KnownBrokers),
  rejectedTables: optional(list(text())),
  addresses: optional(ClusterAddresses),
})

/** Apogee only: one of two brokers that want the same place. Facts that the broker does not tell are null. */
export interface ConflictSide {
  clusterName: string
  brokerId: number
  brokerAddr: string
  storeId: string | null
  replicaSetId: string | null
  hasMessages: boolean | null
}
const ConflictSide: BodyCodec<ConflictSide> = record<ConflictSide>({
  clusterName: text(),
  brokerId: long(),
  brokerAddr: text(),
  storeId: nullable(text()),
  replicaSetId: nullable(text()),
  hasMessages: nullable(bool()),
})

/** Apogee only: a running broker that a NameServer refuses, and the registered broker that is in its way. */
export interface BrokerConflict {
  refused: ConflictSide
  holder: ConflictSide
}

/** Java: BrokerMemberGroup. */
export interface BrokerMemberGroup {
  cluster: string
  brokerName: string
  brokerAddrs: Map<number, string>
  /**
   * Apogee only: addresses of brokers that were refused as master of this name, because it has another master. Null when
   * there are none.
   */
  refusedAddrs: string[] | null
  /** Apogee only. Null when there are none, except for a claimant: a list tells it that this NameServer compares claims. */
  conflicts: BrokerConflict[] | null
}
export const BrokerMemberGroup: BodyCodec<BrokerMemberGroup> = record<BrokerMemberGroup>({
  cluster: text(),
  brokerName: text(),
  brokerAddrs: intMapOf(text()),
  refusedAddrs: nullable(list(text())),
  conflicts: nullable(
    list(record<BrokerConflict>({ refused: ConflictSide, holder: ConflictSide })),
  ),
})

/** GET_BROKER_MEMBER_GROUP (901). */
export interface GetBrokerMemberGroupResponseBody {
  brokerMemberGroup: BrokerMemberGroup | null
}
export const GetBrokerMemberGroupResponseBody: BodyCodec<GetBrokerMemberGroupResponseBody> =
  record<GetBrokerMemberGroupResponseBody>({ brokerMemberGroup: nullable(BrokerMemberGroup) })
