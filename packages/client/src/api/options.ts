import type { Env } from '@apogee/env'
import type { Codec } from './codec.ts'
import type { MessageQueue, ReceivedMessage } from './message.ts'

/**
 * The client's logger interface, compatible with `console`, pino and winston. Each call receives an object of fields,
 * including the stable `event` name, followed by a human-readable message. Errors are in the `err` field and can be
 * serialized with `JSON.stringify`.
 */
export interface ClientLogger {
  /** Logs diagnostic details. */
  debug(fields: object, message?: string): void
  /** Logs ordinary events, such as a changed route. */
  info(fields: object, message?: string): void
  /** Logs a problem that the client handles automatically. */
  warn(fields: object, message?: string): void
  /** Logs a problem that may require intervention. */
  error(fields: object, message?: string): void
}

/** Credentials for signing requests to brokers with access control (RocketMQ ACL 1 and 2). */
export interface Credentials {
  /** Name of the account, sent with every request. */
  accessKey: string
  /** Secret used to sign requests. It is never transmitted. */
  secretKey: string
  /** Token for temporary credentials (STS). */
  securityToken?: string
}

/** TLS settings for NameServers and brokers. Certificates and keys are PEM-encoded. Other options are rejected. */
export interface TlsOptions {
  /** Trusted CA certificates, which replace the Node.js defaults. */
  ca?: string | Uint8Array
  /** Client certificate for mutual TLS. */
  cert?: string | Uint8Array
  /** The private key of `cert`. */
  key?: string | Uint8Array
  /** Certificate and key as PKCS#12, instead of `cert` and `key`. */
  pfx?: Uint8Array
  /** The password of an encrypted `key` or `pfx`. */
  passphrase?: string
  /** Lowest protocol version, such as `TLSv1.3`. Default: as in Node.js. */
  minVersion?: string
  /** Highest protocol version. Default: as in Node.js. */
  maxVersion?: string
  /** Allowed cipher suites, as an OpenSSL cipher list. Default: as in Node.js. */
  ciphers?: string
  /** Certificate revocation list. */
  crl?: string | Uint8Array
  /** Allowed curves, as in Node's `tls.connect`. */
  ecdhCurve?: string
  /** Allowed signature algorithms, as in Node's `tls.connect`. */
  sigalgs?: string
  /** OpenSSL option flags, as in Node's `tls.connect`. */
  secureOptions?: number
  /** Legacy alternative to `minVersion` and `maxVersion`, such as `TLSv1_2_method`. */
  secureProtocol?: string
  /** Replaces the host name check, as in Node's `tls.connect`. Returns an error to refuse the server. */
  checkServerIdentity?(hostname: string, certificate: object): Error | undefined
  /** Name that is sent as SNI and must be in the server's certificate. Default: the target host. */
  servername?: string
  /** Whether to reject a server whose certificate is not trusted. Default true. */
  rejectUnauthorized?: boolean
}

/** Options for a RocketMQ object, which all its producers and consumers share. Times are in ms. */
export interface RocketMQOptions {
  /**
   * NameServer addresses as "host:port". One string may contain several, separated by `;`. The `http://` prefix of
   * Alibaba Cloud endpoints is accepted. Default: the environment variable NAMESRV_ADDR, otherwise 127.0.0.1:9876.
   */
  nameservers?: string | readonly string[]
  /** Account to sign requests with, for clusters with access control. Default none: requests are not signed. */
  credentials?: Credentials
  /**
   * Isolates tenants of a shared cluster by prefixing topic and group names with `<namespace>%`, like the Java client.
   * Default: the instance in the address of an Alibaba Cloud NameServer (`MQ_INST_…`), otherwise none.
   */
  namespace?: string
  /**
   * Logger for all levels, or `false` to disable logging. Default: warnings and errors go to stderr, one line each, with
   * stack traces for application errors.
   */
  logger?: ClientLogger | false
  /** Connects to all servers with TLS. `true` uses the certificates that Node trusts by default. Default: plain TCP. */
  tls?: TlsOptions | true
  /**
   * Part of `clientId`, which identifies a consumer within its group. Clients in the same process and group need
   * different values. Default: the process id and a random number. It is also part of the path of broadcasting offset
   * files, where it defaults to `DEFAULT` so that they are found after a restart.
   */
  instanceName?: string
  /** IP address used in `clientId` and message ids. Default: this machine's first non-loopback address. */
  clientIp?: string
  /**
   * Name of the unit that this client belongs to, in a deployment that is divided into units (Java: unitName). It is
   * part of `clientId`. Default none.
   */
  unitName?: string
  /** Interval between topic route refreshes. A failed broker request triggers an immediate refresh. Default 30,000. */
  pollNameServerIntervalMs?: number
  /**
   * Interval between heartbeats, which register this client's producers and consumers with the brokers. Default 30,000.
   */
  heartbeatBrokerIntervalMs?: number
  /** Time without incoming data after which a connection is pinged. Default 5,000. */
  pingIdleMs?: number
  /** Timeout for a ping, after which the connection is closed. Default 3,000. */
  pingTimeoutMs?: number
  /** Timeout for establishing a connection. Default 3,000. */
  connectTimeoutMs?: number
  /** Timeout for requests that have no specific timeout. Default 3,000. */
  requestTimeoutMs?: number
  /**
   * How long `mq.consumer()` and the other factory methods keep retrying unreachable servers. 0 means a single attempt.
   * Default 30,000.
   */
  startTimeoutMs?: number
  /** Request header encoding: RocketMQ's binary format, or JSON for servers that require it. Default 'binary'. */
  headers?: 'binary' | 'json'
  /** Replaces the clock, random number generator, file system and network, for tests and simulators. */
  env?: Env
}

/** Options that limit how long a new producer or consumer waits for unreachable servers. */
export interface StartOptions {
  /**
   * How long to keep trying to reach the servers, in ms. 0 makes a single attempt. Default: `startTimeoutMs` of the
   * RocketMQ object.
   */
  startTimeoutMs?: number
  /**
   * Cancels startup, which then rejects with RMQ_ABORTED. Has no effect once the producer or consumer has been created.
   */
  signal?: AbortSignal
}

/** Options for a single send. */
export interface SendOptions {
  /** Cancels the send, which then rejects with RMQ_ABORTED. Check the error's `mayBeStored` before resending. */
  signal?: AbortSignal
  /** Total timeout in ms, including retries. Default: the producer's `timeoutMs`. */
  timeoutMs?: number
  /**
   * Messages with the same key go to the same queue, where `runOrdered` processes them in order. Await each send before
   * sending the next with that key. To preserve ordering, the send is never retried on another queue: it fails with
   * RMQ_QUEUE_UNAVAILABLE while the queue's broker is down.
   */
  shardingKey?: string
  /**
   * The target queue, or a selector function. The selector receives the queues used for sharding keys, including those on
   * brokers that are down. The send is not retried on another queue.
   */
  queue?: MessageQueue | ((queues: readonly MessageQueue[]) => MessageQueue)
}

/** Algorithm that compresses message bodies. Consumers older than RocketMQ 5 can read zlib only. */
export type CompressionName = 'zlib' | 'lz4' | 'zstd'

/** Options for a producer. Times are in ms, sizes in bytes. */
export interface ProducerOptions extends StartOptions {
  /**
   * Name of the producer group. A RocketMQ object can have only one producer per named group, but any number can share
   * the default group. Default: apogee_producer.
   */
  group?: string
  /**
   * Maximum number of retries within `timeoutMs`. Unless this is 0, a send that needs an unreachable master with replicas
   * is retried until `timeoutMs`, to allow for failover. Default 2.
   */
  retries?: number
  /**
   * Total timeout for a send, including retries. Default 3,000. While a retry on another broker is possible, an attempt
   * gets half of the remaining time. A broker that timed out may have stored the message, so a retry can create a
   * duplicate.
   */
  timeoutMs?: number
  /**
   * Whether to retry on another broker after FLUSH_DISK_TIMEOUT, FLUSH_SLAVE_TIMEOUT or SLAVE_NOT_AVAILABLE. This can
   * create duplicates. Default false.
   */
  retryAnotherBrokerWhenNotStoreOk?: boolean
  /**
   * Compresses bodies of `over` bytes or more with the algorithm `type`, at its compression level `level`. `false`
   * turns compression off. Default { over: 4096, type: 'zlib', level: 5 }.
   */
  compress?: { over?: number; type?: CompressionName; level?: number } | false
  /** Maximum size of a message's uncompressed body and properties. Default 4 MiB. */
  maxMessageSize?: number
  /** Maximum size of a batch request. Larger batches are split. Default: the value of `maxMessageSize`. */
  maxBatchSize?: number
  /**
   * Whether to batch messages sent to one topic in the same event loop turn, up to 64 KiB per request (Java: autoBatch).
   * Each `send` still gets its own result, and there is no linger time. A batch goes to one queue, in call order. If the
   * broker rejects it, the messages are resent individually. A message is not batched if it is sent with options, is
   * delayed or compressed, or has `waitStoreOk: false`. Default false.
   */
  autoBatch?: boolean
  /** Maximum number of sends awaiting a response. Further sends reject with RMQ_TOO_MANY_IN_FLIGHT. Default 10,000. */
  maxInFlight?: number
  /**
   * Whether to avoid slow or failing brokers for up to 30 s (Java: sendLatencyFaultEnable). If false, only a broker that
   * timed out is avoided, for 10 s. Default false.
   */
  latencyFaultTolerance?: boolean
  /**
   * Whether sending to an unknown topic may create it. This requires a broker with automatic topic creation (one that has
   * the topic TBW102). Otherwise the send fails with RMQ_TOPIC_NOT_FOUND. Default true.
   */
  createTopics?: boolean
  /** Number of queues requested for an automatically created topic. Default 4. */
  defaultTopicQueueNums?: number
  /**
   * Topics to preload. `mq.producer()` resolves once it has fetched their routes and started connecting to their brokers.
   * Other topics are looked up on first use. Default none.
   */
  topics?: readonly string[]
  /**
   * Whether to record each send in a message trace, for tools such as `mqadmin queryMsgTraceById`. The records go to
   * RMQ_SYS_TRACE_TOPIC, or to `topic`. Default false.
   */
  trace?: boolean | { topic?: string }
}

/**
 * Outcome of a transaction: 'commit' delivers its message, 'rollback' discards it, 'unknown' makes the broker check back
 * later.
 */
export type TransactionOutcome = 'commit' | 'rollback' | 'unknown'

/** Options for a transactional producer. */
export interface TransactionProducerOptions extends ProducerOptions {
  /**
   * Name of the producer group. The broker may send a transaction check to any producer in the group, so all instances of
   * a service must use the same name.
   */
  group: string
  /**
   * Returns the outcome of an unresolved transaction, for example after a producer crash. It can be called in any process
   * of the group, possibly much later, so look up the outcome in the database of the local transaction. An exception is
   * treated as 'unknown', and the broker checks again.
   */
  check(message: ReceivedMessage): Promise<TransactionOutcome>
  /** Maximum number of concurrent `check` calls. Default 16. */
  checkConcurrency?: number
  /**
   * Maximum number of queued transaction checks. Further checks are dropped, and the broker repeats them. Default 2,000.
   */
  checkQueueMax?: number
}

/**
 * A tag or SQL92 message filter, created by `tags()` or `sql`. A string is also accepted: `'*'` for all messages, or tags
 * separated by `||`.
 */
export interface Subscription {
  /** Language of the expression. */
  readonly type: 'TAG' | 'SQL92'
  /** Tags separated by `||`, `*` for all messages, or an SQL92 condition. */
  readonly expression: string
}

/**
 * Strategy for assigning a topic's queues to the consumers of a group. Names and results match the Java client, so a
 * group can mix both clients. All consumers in a group must use the same strategy.
 *
 * - `AVG`: each consumer gets a contiguous range of queues.
 * - `AVG_BY_CIRCLE`: queues are assigned round-robin.
 * - `CONSISTENT_HASH`: few queues move when a consumer joins or leaves.
 * - `CONFIG`: the consumer gets the queues listed in its options.
 * - `MACHINE_ROOM`: only queues in the given machine rooms (data centers) are assigned.
 * - `MACHINE_ROOM_NEARBY`: consumers prefer queues in their own machine room.
 *
 * The last three require AllocateStrategyOptions.
 */
export type AllocateStrategyName =
  | 'AVG'
  | 'AVG_BY_CIRCLE'
  | 'CONSISTENT_HASH'
  | 'CONFIG'
  | 'MACHINE_ROOM'
  | 'MACHINE_ROOM_NEARBY'

/** Options for a consumer. Times are in ms, sizes in bytes. */
export interface ConsumerOptions<T = Buffer> extends StartOptions {
  /**
   * Name of the consumer group. Every group receives all messages, and each message goes to one consumer in the group.
   * All consumers in a group must have the same subscriptions. A RocketMQ object can run only one consumer per group.
   */
  group: string
  /**
   * Maps each topic to a filter: `'*'` for all messages, tags such as `'created || paid'`, or the result of `tags()` or
   * `sql`. Example: `{ orders: 'paid', audit: '*' }`.
   */
  subscriptions: Readonly<Record<string, string | Subscription>>
  /**
   * Whether each message goes to one consumer in the group ('clustering') or to all of them ('broadcasting').
   * Broadcasting does not retry failed messages. Default 'clustering'.
   */
  model?: 'clustering' | 'broadcasting'
  /**
   * How messages are load-balanced within the group.
   *
   * With `'pull'`, each queue is assigned to one consumer, so the queue count limits the number of active consumers.
   *
   * With `'pop'`, each message goes to any available consumer and is hidden from the others for `invisibleMs`. Consumers
   * can outnumber queues, and a slow message does not block others. POP requires RocketMQ 5.0 or later, and cannot be
   * combined with `model: 'broadcasting'`, `allocate` or a timestamp in `from`.
   *
   * All consumers in a group must use the same mode. Default 'pull'.
   */
  mode?: 'pull' | 'pop'
  /**
   * With `mode: 'pop'`, how long a message stays hidden from other consumers if this one crashes or disconnects, 5,000 to
   * 43,200,000. Renewed automatically while the handler runs. Default 60,000.
   */
  invisibleMs?: number
  /**
   * Start position if the group has no committed offset: new messages only ('last'), the oldest stored message ('first'),
   * or the first message at or after a timestamp. Otherwise the group resumes from its offset. In a recently created
   * topic, 'last' also starts at the oldest message, so that none is missed. Default 'last'.
   */
  from?: 'last' | 'first' | { timestamp: number | Date }
  /** Maximum number of concurrent handler calls. `runOrdered` runs at most one per queue. Default 20. */
  concurrency?: number
  /**
   * Maximum number of retries before a failed message moves to the group's dead-letter queue. −1 means 16, or unlimited
   * with `runOrdered`. Default −1.
   *
   * With `mode: 'pop'` on Apogee brokers, the group's `retryMaxTimes` also applies, except with `runOrdered`. It is 16
   * unless changed (`apogee group create NAME -r 30`).
   */
  maxRetries?: number
  /**
   * Per-queue limits on buffered messages: their count, their size, and the distance between the lowest and highest
   * offset (`span`, ignored by `runOrdered`). Fetching pauses while a limit is exceeded. `totalBytes` applies across all
   * queues. Default 1,000 messages, 100 MiB, a span of 2,000, and a total of 256 MiB or twice `bytes`, whichever is
   * larger.
   *
   * With `mode: 'pop'`, `messages` and `bytes` apply per topic and broker, and `span` is ignored. `messages` then
   * defaults to `concurrency` + 32, because buffered messages are unavailable to other consumers.
   */
  prefetch?: { messages?: number; bytes?: number; span?: number; totalBytes?: number }
  /**
   * Maximum number of messages per fetch. Default: a quarter of `prefetch.messages`, from 32 to 160. With `mode: 'pop'`,
   * 32 is the default and the maximum.
   */
  pullBatchSize?: number
  /**
   * How long `runOrdered` suspends a queue before retrying a failed message. Clamped to between 10 and 30,000. Default
   * 1,000.
   */
  suspendMs?: number
  /**
   * Timeout for one handler call. When it expires, the handler's `signal` is aborted and the message is sent back for
   * redelivery. `runOrdered` only aborts the `signal`, to preserve ordering. Does not apply to `messages()`. Default
   * 900,000.
   */
  consumeTimeoutMs?: number
  /** Queue allocation strategy. Default 'AVG'. */
  allocate?: AllocateStrategyName | AllocateStrategyOptions
  /** Interval between periodic rebalances. A change to the group or a topic also triggers a rebalance. Default 20,000. */
  rebalanceIntervalMs?: number
  /**
   * Interval between offset commits. After a crash, messages consumed since the last commit are redelivered. Default
   * 5,000.
   */
  persistOffsetsIntervalMs?: number
  /** Directory for a broadcasting consumer's offset files. Default `~/.rocketmq_offsets`, as in the Java client. */
  offsetStore?: string
  /** Codec that decodes message bodies, such as `json<Order>()`. Default: none, and `message.body` is a Buffer. */
  codec?: Codec<T>
  /**
   * Whether to record consumption in the message trace, for tools such as `mqadmin queryMsgTraceById`. The records go to
   * RMQ_SYS_TRACE_TOPIC, or to `topic`. Default false.
   */
  trace?: boolean | { topic?: string }
  /** How long `drain` and `close` wait for running handlers before they abort their `signal`. Default 30,000. */
  drainTimeoutMs?: number
}

/**
 * A queue allocation strategy and its settings.
 *
 * - `CONFIG`: the consumer reads `queues`, regardless of other consumers.
 * - `MACHINE_ROOM`: assigns the queues of the brokers in `rooms`. Brokers must be named `room@name`.
 * - `MACHINE_ROOM_NEARBY`: assigns each room's queues to the consumers in that room, or to all consumers if it has none.
 * - `CONSISTENT_HASH`: `virtualNodes` is the number of points per consumer on the hash ring, 1 to 10,000 (default 10).
 */
export type AllocateStrategyOptions =
  | { strategy: 'CONFIG'; queues: readonly MessageQueue[] }
  | { strategy: 'MACHINE_ROOM'; rooms: readonly string[] }
  | {
      strategy: 'MACHINE_ROOM_NEARBY'
      /** Returns the machine room of a broker. */
      brokerRoom(brokerName: string): string
      /** Returns the machine room of a member, by its client id. */
      clientRoom(clientId: string): string
    }
  | { strategy: 'CONSISTENT_HASH'; virtualNodes?: number }

/** Options for a simple consumer. */
export interface SimpleConsumerOptions<T = Buffer> extends StartOptions {
  /**
   * Name of the consumer group, which may also contain consumers with `mode: 'pop'`. Load is balanced per message. A
   * RocketMQ object can run only one consumer per group.
   */
  group: string
  /** Topics and their filters, as in ConsumerOptions. */
  subscriptions: Readonly<Record<string, string | Subscription>>
  /** Start position if the group has no committed offset, as in ConsumerOptions. Default 'last'. */
  from?: 'last' | 'first'
  /**
   * Maximum number of redeliveries before an unacknowledged message moves to the group's dead-letter queue. −1 means 16.
   * Default −1. The group's limit also applies, as in ConsumerOptions.
   */
  maxRetries?: number
  /** Codec that decodes message bodies, such as `json<Order>()`. Default: none, and `message.body` is a Buffer. */
  codec?: Codec<T>
}

/** Options for a pull consumer, which has either `assign` or `subscriptions`. Times are in ms, sizes in bytes. */
export interface PullConsumerOptions<T = Buffer> extends StartOptions {
  /** Name of the consumer group that the offsets are stored for. */
  group: string
  /** Manually assigned queues. A topic name selects all of its queues. They are read regardless of other consumers. */
  assign?: readonly (string | MessageQueue)[]
  /** Topics whose queues are balanced across the group, with filters as in ConsumerOptions. */
  subscriptions?: Readonly<Record<string, string | Subscription>>
  /** Start position if the group has no committed offset, as in ConsumerOptions. Default 'last'. */
  from?: ConsumerOptions['from']
  /**
   * Per-queue limits on buffered messages: their count, their size, and the distance between the lowest and highest
   * offset (`span`). Fetching pauses while a limit is exceeded. `totalBytes` applies across all queues. Default: as in
   * ConsumerOptions.
   */
  prefetch?: ConsumerOptions['prefetch']
  /** Maximum number of messages per fetch. Default: a quarter of `prefetch.messages`, from 32 to 160. */
  pullBatchSize?: number
  /** Queue allocation strategy for `subscriptions`. Default 'AVG'. */
  allocate?: ConsumerOptions['allocate']
  /** Codec that decodes message bodies, such as `json<Order>()`. Default: none, and `message.body` is a Buffer. */
  codec?: Codec<T>
  /**
   * Interval for automatically committing the messages returned by `poll`. If `false`, only `commit()` stores offsets.
   * Default false.
   */
  autoCommitIntervalMs?: number | false
}
