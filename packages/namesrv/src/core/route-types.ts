import type { DataVersion, StoreClaim, TopicConfig, TopicQueueMappingInfo } from '@apogee/protocol'

// The inputs and the decisions of the route table. The objects that the table holds and returns have RocketMQ's own types
// (QueueData, BrokerData, TopicRouteData, …), which belong to @apogee/protocol. The table never changes them.

/** The broker id of a master; slaves count from 1. */
export const MASTER_ID = 0

/** Bits of a queue's `perm` (Java: PermName). */
export const PERM_READ = 4
export const PERM_WRITE = 2

/** Bits of a topic's `topicSysFlag` (Java: TopicSysFlag). */
export const TOPIC_FLAG_UNIT = 1
export const TOPIC_FLAG_UNIT_SUB = 2

/** Prefix of the topics whose routes never contain an acting master (Java: TopicValidator). */
export const SYNC_BROKER_MEMBER_PREFIX = 'rmq_sys_SYNC_BROKER_MEMBER_'

/** How long a broker may be silent unless it registered another time (Java: DEFAULT_BROKER_CHANNEL_EXPIRED_TIME). */
export const DEFAULT_HEARTBEAT_TIMEOUT_MS = 120_000

export function sameDataVersion(a: DataVersion, b: DataVersion): boolean {
  return a.stateVersion === b.stateVersion && a.timestamp === b.timestamp && a.counter === b.counter
}

/** The fields of a topic's configuration that routes need. */
export type TopicEntry = Readonly<
  Pick<TopicConfig, 'topicName' | 'readQueueNums' | 'writeQueueNums' | 'perm' | 'topicSysFlag'>
>

/** The contents of a REGISTER_BROKER request (103). */
export interface BrokerRegistration {
  readonly clusterName: string
  readonly brokerName: string
  readonly brokerAddr: string
  /** The address for clients outside the broker's network. Missing = the broker has none. */
  readonly externalAddr?: string | null
  /** The stable addresses of the broker's Raft group, inside and outside its network. */
  readonly stableAddr?: string | null
  readonly externalStableAddr?: string | null
  /** The host that the registration came from, with the port that the broker listens on. Missing = it does not tell. */
  readonly listenAddr?: string | null
  /** 0 = master. */
  readonly brokerId: number
  readonly haServerAddr: string | null
  readonly zoneName: string | null
  /** `null` = 120 s. */
  readonly heartbeatTimeoutMs: number | null
  /** `null` = the broker is too old to know acting masters. The topics of such a slave are never taken. */
  readonly enableActingMaster: boolean | null
  readonly dataVersion: DataVersion
  readonly topics: readonly TopicEntry[]
  /** Set if `topics` are only some of the broker's topics. Lists those that it has deleted. */
  readonly deletedTopics?: readonly string[] | null
  readonly topicQueueMappings: readonly TopicQueueMappingInfo[]
  /** `null` = the registration does not mention filter servers; empty = the broker has none. */
  readonly filterServers: readonly string[] | null
  /** The connection that the registration came over. When it closes, the broker is removed. */
  readonly connectionId: number
  /** Missing = the broker does not tell which store it has. */
  readonly claim?: StoreClaim
}

/** The result of a REGISTER_BROKER. */
export type RegisterOutcome =
  | {
      readonly kind: 'registered'
      /** Null for a master, and for a slave whose master is not registered. */
      readonly masterAddr: string | null
      readonly haServerAddr: string | null
      /** Whether the NameServer takes the topics of this broker. */
      readonly takesTopics: boolean
    }
  /** Another address has the better claim to this broker id. The answer is a success all the same, as with Apache. */
  | { readonly kind: 'ignored' }
  | { readonly kind: 'refused'; readonly reason: string }

/** Switches and limits of the table. They are read at each use, so that a change takes effect at once. */
export interface RouteTableOptions {
  /** Show the slave with the lowest id as master 0 while the master is gone. */
  supportActingMaster: boolean
  /** Tell the brokers of a replica set when its lowest id changes (NOTIFY_MIN_BROKER_ID_CHANGE, 905). */
  notifyMinBrokerIdChanged: boolean
  /** Delete the topics of a broker that its next registration does not contain. */
  deleteTopicWithBrokerRegistration: boolean
  /** Largest number of broker addresses. */
  brokersMax: number
  /** Largest number of topics. */
  topicsMax: number
}

/** An action that the driver has to take, or an event to log, after an input. */
export type RouteDecision =
  /** NOTIFY_MIN_BROKER_ID_CHANGE (905), one way, to each address of `to`. */
  | {
      readonly kind: 'notify-min-broker-id'
      readonly to: readonly string[]
      readonly minBrokerId: number
      readonly minBrokerAddr: string
      readonly offlineBrokerAddr: string | null
      readonly haBrokerAddr: string | null
    }
  | { readonly kind: 'close-connection'; readonly connectionId: number }
  | {
      readonly kind: 'report'
      readonly event: RouteEvent
      readonly brokerName: string
      readonly brokerId: number
      readonly brokerAddr: string
    }

export type RouteEvent =
  | 'broker_registered'
  | 'broker_unregistered'
  | 'broker_connection_lost'
  | 'broker_expired'
  | 'broker_address_replaced'
  | 'broker_register_conflict'
