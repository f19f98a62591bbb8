import type { Credentials } from '@apogee/client'
import type { Env } from '@apogee/env'
import type { ClusterFaults } from './faults/cluster-faults.ts'
import type { MessagesQuery, StoredMessage } from './inspect/messages.ts'
import type { GroupClient, GroupLag, QueueProgress } from './inspect/progress.ts'
import type { Replication } from './inspect/replication.ts'
import type { ClusterClock } from './machine/cluster-machine.ts'
import type { ClusterBroker } from './nodes/broker-node.ts'
import type { ClusterNode } from './nodes/node.ts'
import type { ClusterTopicOptions } from './options/cluster-options.ts'
import type { WaitOptions } from './wait-for.ts'

/** Creates topics in a running cluster. */
export interface ClusterTopics {
  /**
   * Creates or updates a topic on every master. Resolves when the NameServers have its route and replicating slaves have
   * the topic. A stopped broker gets the topic when it restarts. Rejects with CLUSTER_TOPIC_REFUSED when the name or a
   * setting is not allowed, with CLUSTER_NOT_REPLICATED when a slave does not get the topic within 15 s, and with
   * CLUSTER_CLOSED after `close`.
   */
  create(name: string, options?: ClusterTopicOptions): Promise<void>
}

/**
 * An in-process RocketMQ cluster, created by `startCluster`. Its NameServers and brokers have the same features as
 * standalone ones. They listen on 127.0.0.1, so clients in any language can connect. Clusters are isolated and can run
 * concurrently. `close` releases all timers, sockets and files.
 */
export interface Cluster {
  /** NameServer addresses for clients, each as `host:port`. */
  readonly nameservers: readonly string[]
  /** Endpoint for RocketMQ 5 gRPC clients, as `host:port`. Null unless the `grpc` option is set. */
  readonly grpc: string | null
  /** All brokers: each master, followed by its slaves. For example broker-a, broker-a-1, broker-b, broker-b-1. */
  readonly brokers: readonly ClusterBroker[]
  /** The brokers that are masters. In mode `'raft'` elections change them, and a group without a majority has none. */
  readonly masters: readonly ClusterBroker[]
  /** The brokers that are slaves. In mode `'raft'` elections change them. */
  readonly slaves: readonly ClusterBroker[]
  /** With the `witness` option, the witness of each Raft group. Witnesses are not among `brokers`. */
  readonly witnesses: readonly ClusterNode[]
  /** The NameServers as nodes, which a test can kill, stop, pause and restart. */
  readonly nameserverNodes: readonly ClusterNode[]
  /**
   * With the `standby` option, the second site, also after `admin.standby.switch()` has made it the primary. It has its own
   * nodes and faults, and closes with this cluster.
   */
  readonly standby: Cluster | null
  /** Creates topics while the cluster runs. */
  readonly topics: ClusterTopics
  /** Injects faults: dropped, delayed and rejected requests, disconnects, partitions and replication lag. */
  readonly faults: ClusterFaults
  /** The nodes' clock, which a test can advance if `time` is `'virtual'`. */
  readonly clock: ClusterClock
  /**
   * The cluster's clock, network, disk and random number generator. A client created with `env: cluster.env` uses the
   * cluster's clock, so `clock.advance` also drives its heartbeats, timeouts and retries. Close such clients before the
   * cluster.
   */
  readonly env: Env
  /**
   * Returns the credentials of one of the `users`, for `RocketMQ` or `connectAdmin`. Without a name, returns those of an
   * administrator with all permissions. Throws CLUSTER_USER_UNKNOWN.
   */
  credentials(user?: string): Credentials
  /**
   * Reads a topic's messages from the broker stores, sorted by broker, queue and offset. Reads all running masters unless
   * `query` selects slaves, one broker or one queue. Masters and slaves are never read together. The result includes
   * everything acknowledged before the call, up to `query.limit`. Injected faults do not affect this call.
   */
  messages(topic: string, query?: MessagesQuery): Promise<StoredMessage[]>
  /**
   * Returns a consumer group's lag in a topic. Queries each master, or a slave if the master is down. In a queue without
   * a committed offset, all messages count as lag.
   */
  lag(group: string, topic: string): Promise<GroupLag>
  /**
   * Returns the offsets that a consumer group has committed, for each topic and queue. Queries the same brokers as `lag`.
   */
  offsets(group: string): Promise<QueueProgress[]>
  /** Returns the connected clients of a consumer group or producer group. Queries the same brokers as `lag`. */
  clients(group: string): GroupClient[]
  /** Returns the replication progress and in-sync status of each master's slaves. */
  replication(): Replication[]
  /**
   * Waits until every slave is in sync and has all messages and topics of its master. Does not wait for a slave that is
   * down, or whose master is down. Consumer offsets are replicated separately and can lag by 100 ms, or 1 s of the
   * cluster's time with `time: 'virtual'`. Also waits for running standbys at the other site. Rejects with
   * CLUSTER_WAIT_TIMEOUT.
   */
  inSync(options?: WaitOptions): Promise<void>
  /**
   * Polls `predicate` every few ms and resolves to its first result other than false, null or undefined. A predicate that
   * throws is retried. Rejects with CLUSTER_WAIT_TIMEOUT, by default after 5 s; if the last call threw, that error is the
   * `cause`.
   */
  waitFor<T>(predicate: () => T | Promise<T>, options?: WaitOptions): Promise<NonNullable<T>>
  /** Kills all NameServers, brokers and witnesses at once, like the loss of a site. `standby` keeps running. */
  kill(): Promise<void>
  /** Starts the nodes that are down, with their ports and data. Rejects with the same codes as `startCluster`. */
  revive(): Promise<void>
  /**
   * Closes all connections, stops brokers and NameServers, and closes their stores. A second call waits for the first.
   * Rejects with BROKER_STOP_INCOMPLETE when a broker could not flush all data; the cluster is still closed.
   */
  close(): Promise<void>
  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>
}
