import type { User } from '@apogee/access'
import type { Logger, UserLogger } from '@apogee/base'

/** Broker settings as in broker.conf, for example `{ flushDiskType: 'SYNC_FLUSH', enablePropertyFilter: true }`. */
export type BrokerKeys = Readonly<Record<string, string | number | boolean>>

/** Settings of a topic that the cluster creates. */
export interface ClusterTopicOptions {
  /** Number of queues that the topic has on each master. Default: `defaultTopicQueueNums` of the broker, which is 8. */
  queues?: number
  /** Sets the flag `order` of the topic, which marks it as a topic for ordered messages. Default false. */
  order?: boolean
  /**
   * Kind of messages that gRPC clients may send to the topic, stored as its attribute `message.type`. Other clients can
   * send any message. Default: gRPC clients may send normal messages.
   */
  type?: 'normal' | 'fifo' | 'delay' | 'transaction' | 'priority' | 'lite' | 'mixed'
  /** The value of the attribute `message.type`, for example `'FIFO'`. `type` is the lowercase equivalent. */
  messageType?: string
}

/** An entry of a user's policy, as in RocketMQ's ACL 2.0. */
export interface ClusterRule {
  /** `Topic:orders`, `Group:billing`, `Cluster:DefaultCluster`, a prefix such as `Topic:orders*`, or `*`. */
  resource: string
  /** Some of `Pub`, `Sub`, `Create`, `Update`, `Delete`, `Get` and `List`, or `All`. */
  actions: readonly string[]
  /** Source addresses and networks that the rule applies to. Default: all. */
  sourceIps?: readonly string[]
  /** Whether the rule allows or denies the actions. Default `'Allow'`. */
  decision?: 'Allow' | 'Deny'
}

/** A user of a cluster, with the same roles as `apogee access grant`. A name that ends in `*` is a prefix. */
export interface ClusterUser {
  /** The secret key of the user's clients. Default: a random one, which `cluster.credentials` returns. */
  password?: string
  /** Topics that the user may send to, including transactional and delayed messages. */
  sendsTo?: readonly string[]
  /**
   * Topics that the user may consume, each with a consumer group. `deadLetters` also allows reading the group's dead
   * letters.
   */
  reads?: readonly { topic: string; group?: string; deadLetters?: boolean }[]
  /** Whether the user's clients may write message traces. Default false. */
  traces?: boolean
  /** Additional rules, for denials and for permissions that no role covers. */
  rules?: readonly ClusterRule[]
  /** Whether the user is a Super user, with all permissions. Default false. */
  super?: boolean
}

/**
 * The storage location of a cluster's brokers and NameServers.
 *
 * - `'memory'`: the memory of this process.
 * - `'temporary'`: a new temporary directory, deleted when the cluster closes.
 * - `{ folder }`: the directory at this absolute path. It is kept, so a later cluster can reopen its messages.
 */
export type ClusterStore = 'memory' | 'temporary' | { readonly folder: string }

/**
 * The cluster topology, which determines how messages are replicated and when a send is acknowledged.
 *
 * - `'single'`: one master.
 * - `'multi-master'`: several masters without slaves.
 * - `'async-replica'`: masters with slaves. A master acknowledges a message before its slaves have replicated it
 *   (ASYNC_MASTER).
 * - `'sync-replica'`: masters with slaves. A master acknowledges a message when a slave has it, too (SYNC_MASTER with
 *   `inSyncReplicas` 2).
 * - `'raft'`: Raft groups. The members of a Raft group elect a leader, which acknowledges a message when a quorum has it,
 *   and which clients see as the master.
 * - `'dledger'`: RocketMQ's name for `'raft'`, with the same effect.
 */
export type ClusterMode =
  | 'single'
  | 'multi-master'
  | 'async-replica'
  | 'sync-replica'
  | 'raft'
  | 'dledger'

/**
 * Options for `startCluster`. Without options, a cluster has one NameServer and one broker, and keeps its messages in
 * memory.
 */
export interface ClusterOptions {
  /**
   * The cluster topology; see ClusterMode. Default: `'async-replica'` with slaves, `'multi-master'` with several masters,
   * otherwise `'single'`.
   */
  mode?: ClusterMode
  /**
   * Number of masters, from 1 to 26. They are named broker-a, broker-b and so on, and every topic has queues on each of
   * them. In mode `'raft'` it is the number of Raft groups. Default 1, in mode `'multi-master'` 2.
   */
  brokers?: number
  /** Alias of `brokers`, as used by `apogee cluster`. Set only one of the two. */
  masters?: number
  /**
   * Number of slaves of each master, from 0 to 8. Those of broker-a are named broker-a-1, broker-a-2 and so on. Default 1
   * in the modes `'async-replica'` and `'sync-replica'`, 2 in mode `'raft'`, otherwise 0.
   */
  slaves?: number
  /** In mode `'raft'`, adds a witness to each group, which votes but stores no messages. `slaves` then defaults to 1. */
  witness?: boolean
  /**
   * In mode `'raft'`, puts a load balancer in front of each group and makes it the group's `dLegerClientAddress`. Java and
   * Go clients then follow an election at once, instead of at their next route refresh. Default false.
   */
  stableAddress?: boolean
  /** Adds a second site, `cluster.standby`, with one NameServer and a standby of each master. Requires real time. */
  standby?: boolean
  /** Number of NameServers, from 1 to 16. Default 1. */
  nameservers?: number
  /** Storage location of the nodes; see ClusterStore. Default `'memory'`. */
  store?: ClusterStore
  /**
   * Configuration of the brokers: an object for all of them, or a function that returns one for each. The function gets
   * the index of the broker's master (0 for broker-a) and the broker's own brokerId (0 for a master).
   *
   * An unknown setting or invalid value makes `startCluster` reject with CLUSTER_OPTION_INVALID, so that typos do not go
   * unnoticed. The settings managed by the cluster are also rejected: `namesrvAddr`, `storePathRootDir`,
   * `storePathCommitLog`, `brokerRole`, `brokerId`, `enableDLegerCommitLog`, `dLegerPeers` and `dLegerSelfId`.
   */
  config?: BrokerKeys | ((index: number, brokerId: number) => BrokerKeys)
  /**
   * Topics that exist when `startCluster` resolves: an array of names (`['orders']`), or an object that maps each name to
   * its number of queues (`{ orders: 4 }`) or its settings (`{ orders: { queues: 4, order: true } }`).
   */
  topics?: readonly string[] | Readonly<Record<string, number | ClusterTopicOptions>>
  /**
   * Creates a topic when a client looks up its route, so that Java and Go consumers need not wait for a route refresh to
   * find a new topic or their retry topic. Such a topic has the type `'mixed'`. With `autoCreateTopicEnable: false` in
   * `config`, only retry and dead-letter topics are created. Default false.
   */
  lookupCreatesTopics?: boolean
  /**
   * Enables access control on all nodes and creates these users, for example `{ shop: { sendsTo: ['orders'] } }`. Clients
   * then need `cluster.credentials(name)`; the cluster's own methods do not. In a reopened store, these users replace
   * those with the same names.
   */
  users?: Readonly<Record<string, ClusterUser>>
  /**
   * Clock of the NameServers and brokers. A `'virtual'` clock runs at normal speed, but `cluster.clock.advance` can move
   * it forward to test delayed messages, transaction checks, retention and expiry. Mode `'raft'` requires `'real'`.
   *
   * Clients created without `cluster.env` use the real clock and appear idle during an advance. To keep them from
   * expiring, `'virtual'` effectively disables `channelExpiredTimeout`, `subscriptionExpiredTimeout` and
   * `serverChannelMaxIdleTimeSeconds`, unless `config` sets them. Default `'real'`.
   */
  time?: 'real' | 'virtual'
  /** Whether to serve RocketMQ 5 gRPC clients, which reach all brokers through `cluster.grpc`. Default false. */
  grpc?: boolean
  /**
   * Receives the log lines of all nodes, each with the name of its node in the field `node`. Has the methods `debug`,
   * `info`, `warn` and `error` of a pino logger. Default: nothing is logged.
   */
  logger?: UserLogger
}

/** Options of `startCluster` after they were checked, with all defaults filled in. */
export interface ClusterSettings {
  readonly mode: Exclude<ClusterMode, 'dledger'>
  readonly masters: number
  /** Slaves of each master. */
  readonly slaves: number
  readonly witness: boolean
  readonly stableAddress: boolean
  readonly lookupCreatesTopics: boolean
  readonly standby: boolean
  /** At the second site: returns the NameServers of the first. */
  readonly standbyOf?: () => readonly string[]
  readonly nameservers: number
  readonly store: ClusterStore
  readonly config: (index: number, brokerId: number) => BrokerKeys
  readonly topics: readonly (readonly [name: string, options: ClusterTopicOptions])[]
  /** With the administrator. Empty without the option `users`. */
  readonly users: readonly User[]
  /** The credentials with which the nodes sign, unless `config` has others. */
  readonly innerCredentials: string
  readonly time: 'real' | 'virtual'
  readonly grpc: boolean
  readonly logger: Logger | null
}

/** Place of a broker in its cluster. */
export interface BrokerPlace {
  /** Index of the broker's master: 0 for broker-a. */
  readonly index: number
  /** 0 for the master itself. */
  readonly brokerId: number
}
