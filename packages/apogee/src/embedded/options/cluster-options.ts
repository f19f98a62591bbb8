import type { User } from '@apogee/access'
import type { Logger, UserLogger } from '@apogee/base'

/**
 * Settings of a broker: keys of Apache's broker.conf with their values, for example
 * `{ flushDiskType: 'SYNC_FLUSH', enablePropertyFilter: true }`.
 */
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
  /** The value of the attribute `message.type`, for example `'FIFO'`. `type` says the same in small letters. */
  messageType?: string
}

/** An entry of a user's policy, as in RocketMQ's ACL 2.0. */
export interface ClusterRule {
  /** `Topic:orders`, `Group:billing`, `Cluster:DefaultCluster`, a prefix such as `Topic:orders*`, or `*`. */
  resource: string
  /** Some of `Pub`, `Sub`, `Create`, `Update`, `Delete`, `Get` and `List`, or `All`. */
  actions: readonly string[]
  /** Addresses and networks from which the rule holds. Default: all. */
  sourceIps?: readonly string[]
  /** Default `'Allow'`. */
  decision?: 'Allow' | 'Deny'
}

/** A user of a cluster, with the same roles as `apogee access grant` has. A name that ends in `*` is a prefix. */
export interface ClusterUser {
  /** The secret key of the user's clients. Default: a random one, which `cluster.credentials` returns. */
  password?: string
  /** Topics to which the user may send, with transactions and delays too. */
  sendsTo?: readonly string[]
  /** Topics that the user may consume, each as a group. With `deadLetters` it may also read those of the group. */
  reads?: readonly { topic: string; group?: string; deadLetters?: boolean }[]
  /** Whether the user's clients may write message traces. Default false. */
  traces?: boolean
  /** Further rules, for rights that no role gives, and for denials. */
  rules?: readonly ClusterRule[]
  /** Whether the user may do everything. Default false. */
  super?: boolean
}

/**
 * The place where the brokers and NameServers of a cluster keep their data.
 *
 * - `'memory'`: in the memory of this process.
 * - `'temporary'`: in a new folder below the system's folder for temporary files. The cluster deletes it when it
 *   closes.
 * - `{ folder }`: in a folder of yours, given by its absolute path. The folder stays, and a later cluster with the same
 *   folder continues with the messages in it.
 */
export type ClusterStore = 'memory' | 'temporary' | { readonly folder: string }

/**
 * How many brokers hold a message, and when a send is acknowledged.
 *
 * - `'single'`: one master.
 * - `'multi-master'`: several masters without slaves.
 * - `'async-replica'`: masters with slaves. A master acknowledges a message before its slaves have copied it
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
 * Options of `startCluster`. Without options, a cluster has one NameServer and one broker, and keeps its messages in
 * memory.
 */
export interface ClusterOptions {
  /**
   * How many brokers hold a message, and when a send is acknowledged: see ClusterMode. Default: `'async-replica'` with
   * slaves, `'multi-master'` with several masters, else `'single'`.
   */
  mode?: ClusterMode
  /**
   * Number of masters, from 1 to 26. They are named broker-a, broker-b and so on, and every topic has queues on each of
   * them. In mode `'raft'` it is the number of Raft groups. Default 1, in mode `'multi-master'` 2.
   */
  brokers?: number
  /** Another name for `brokers`, the one that `apogee cluster` uses. Give one of the two. */
  masters?: number
  /**
   * Number of slaves of each master, from 0 to 8. Those of broker-a are named broker-a-1, broker-a-2 and so on. Default
   * 1 in the modes `'async-replica'` and `'sync-replica'`, 2 in mode `'raft'`, else 0.
   */
  slaves?: number
  /** Number of NameServers, from 1 to 16. Default 1. */
  nameservers?: number
  /** The place where the nodes keep their data: see ClusterStore. Default `'memory'`. */
  store?: ClusterStore
  /**
   * Configuration of the brokers: an object for all of them, or a function that returns one for each. The function gets
   * the index of the broker's master (0 for broker-a) and the broker's own brokerId (0 for a master).
   *
   * A key that does not exist, or a value that its key does not accept, makes `startCluster` reject with
   * CLUSTER_OPTION_INVALID: with a mistyped key, a test would test nothing. So do the keys that the cluster sets
   * itself: `namesrvAddr`, `storePathRootDir`, `storePathCommitLog`, `brokerRole`, `brokerId`, `enableDLegerCommitLog`,
   * `dLegerPeers` and `dLegerSelfId`.
   */
  config?: BrokerKeys | ((index: number, brokerId: number) => BrokerKeys)
  /**
   * Topics that exist when `startCluster` resolves: an array of names (`['orders']`), or an object that gives each name
   * its number of queues (`{ orders: 4 }`) or its settings (`{ orders: { queues: 4, order: true } }`).
   */
  topics?: readonly string[] | Readonly<Record<string, number | ClusterTopicOptions>>
  /**
   * Turns access control on in all nodes, and gives them these users by name, for example
   * `{ shop: { sendsTo: ['orders'] } }`. Clients then need `cluster.credentials(name)`. The methods of the cluster need
   * nothing. In a folder that is opened again, these users replace those with the same names.
   */
  users?: Readonly<Record<string, ClusterUser>>
  /**
   * Clock of the NameServers and brokers. With `'virtual'` their time passes as it does outside, and
   * `cluster.clock.advance` makes hours pass at once: for delayed messages, transaction checks, retention and expiry.
   * The mode `'raft'` needs `'real'`.
   *
   * Clients live in real time, unless they are made with `cluster.env`, and are silent during an advance. So that
   * brokers do not take them for dead, `channelExpiredTimeout`, `subscriptionExpiredTimeout` and
   * `serverChannelMaxIdleTimeSeconds` are practically infinite with `'virtual'`, unless `config` sets them. Default
   * `'real'`.
   */
  time?: 'real' | 'virtual'
  /**
   * Whether the cluster serves the gRPC clients of RocketMQ 5, too. They connect to the address in `cluster.grpc`, and
   * reach all brokers there. Default false.
   */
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
