// The interfaces through which producers and consumers use the connections, routes and heartbeats of their RocketMQ
// object (Java: MQClientInstance). Everything here is internal to the package.
import type { ApogeeError } from '@apogee/base'
import type { Env } from '@apogee/env'
import type {
  ConsumeMessageDirectlyResult,
  ConsumerData,
  ExtFields,
  JsonMap,
  MessageExt,
  MessageQueue,
  SendSigner,
  UniqKeySource,
} from '@apogee/protocol'
import type { ClientRequest, Connection, Response } from '@apogee/remoting'
import type { RocketMQError } from '../api/errors.ts'
import type { ClientLogger } from '../api/options.ts'
import type { TopicRoute } from '../core/topic-route.ts'
import type { StatusSink } from '../observe/status-hub.ts'

/** The part of a client that all producers and consumers of one RocketMQ object share. */
export interface Client {
  /** Id of the client: `ip@instance[@unit]`. */
  readonly clientId: string
  readonly env: Env
  readonly log: ClientLogger
  /** Namespace that is put before the names of topics and groups, followed by `%`. Null for none. */
  readonly namespace: string | null
  readonly unitName: string | null
  readonly requestTimeoutMs: number
  /** How long new producers and consumers try to reach servers, unless their own options say it. */
  readonly startTimeoutMs: number
  readonly routes: Routes
  readonly remote: Remote
  readonly members: Members
  /** Addresses of the NameServers, each "host:port". `current` is asked first. */
  readonly nameServers: { readonly addresses: readonly string[]; readonly current: string }
  readonly status: StatusSink
  /** Makes the ids (UNIQ_KEY) of the messages that this client sends. */
  readonly uniqKeys: UniqKeySource
  /** Home folder of the user (`~`). The default folder of local offsets is in it, as in Java. */
  readonly homeFolder: string
  /**
   * Id of the client without the parts that change with each process (Java: the id of a broadcasting member). The
   * folder of local offsets is named after it.
   */
  readonly localName: string
  /** Folders of local offsets that consumers in this process are writing to. */
  readonly offsetFolders: Set<string>
  /** Whether `close` was called. */
  readonly isClosing: boolean
}

/** Sends requests to servers. Signs them if there are credentials, and reports failures as RocketMQError. */
export interface Remote {
  /**
   * Sends a request to a server and resolves to its response, no matter which response code it has. `timeoutMs`
   * includes the time to connect. Rejects with RMQ_BROKER_UNREACHABLE, RMQ_TIMEOUT, RMQ_CLOSED and RMQ_PROTOCOL.
   */
  invoke(address: string, request: ClientRequest, timeoutMs: number): Promise<Response>
  /** Does the same, but rejects when the response code is not SUCCESS, with the error of `errorOfResponse`. */
  call(address: string, request: ClientRequest, timeoutMs: number): Promise<Response>
  /**
   * Sends a request without waiting for a response. Returns 'full' when too much waits for the socket (the request is
   * sent all the same), and 'dropped' when the server cannot be reached.
   */
  oneway(address: string, request: ClientRequest): OnewayOutcome
  /**
   * Returns the connection to a server, for callers that write frames directly into it. Begins to connect if there is
   * no connection. Returns an error when none can be made at the moment.
   */
  open(address: string): Connection | RocketMQError
  /** Whether requests have binary headers, so that callers may write them directly. */
  readonly writesBinary: boolean
  /** Callers that write requests directly sign them with this. Null without credentials. */
  readonly signer: SendSigner | null
  /** Returns the fields to send, including those of the signature if there are credentials. */
  fieldsOf(fields: ExtFields | null, body: Uint8Array | null): ExtFields | null
  /** Converts the failure of a request on a connection from `open` into the error for the user. */
  failureOf(requestCode: number, error: ApogeeError, address: string): RocketMQError
  /** Whether the connection to the server was lost, or the last attempt to connect has failed. */
  isDown(address: string): boolean
  /** Returns the time at which the present connection to the server was established, or Infinity when there is none. */
  connectedSinceMs(address: string): number
  /** Resolves when the socket has taken everything that waited for it. Rejects when the connection is lost before that. */
  flushed(address: string): Promise<void>
}
export type OnewayOutcome = 'sent' | 'full' | 'dropped'

export interface Routes {
  /**
   * Returns the known route, or asks a NameServer for it. Rejects with RMQ_TOPIC_NOT_FOUND and
   * RMQ_NAMESERVER_UNREACHABLE. Only topics that are watched are polled afterwards.
   */
  get(topic: string): Promise<TopicRoute>
  /** Returns the known route, or null. Does not ask for it. */
  peek(topic: string): TopicRoute | null
  /**
   * Asks a NameServer for the route now, because a failure suggests that it is outdated. Concurrent calls share one
   * request. Between two requests for one topic there are 20 ms at first, and 200 ms when many follow each other.
   * Resolves to the route that is known then, or to null. Never rejects.
   */
  refresh(topic: string): Promise<TopicRoute | null>
  /** Keeps the route up to date for some seconds, because sharding keys depend on it (CloseWatch). */
  watchClosely(topic: string): void
  /**
   * Has the route polled every `pollNameServerIntervalMs` and calls the listener after each change. Returns a function
   * that ends this.
   */
  watch(topic: string, listener: (route: TopicRoute | null) => void): () => void
  /**
   * Returns the address of a replica by the name of its broker and its id (0 = master), or null when no known route has
   * it.
   */
  brokerAddress(brokerName: string, brokerId: number): string | null
  /** Returns a replica of the broker to read from: the one with the wanted id, else another one, preferably the master. */
  readAddress(brokerName: string, wantedId: number): { address: string; brokerId: number } | null
  /**
   * Returns the addresses of all replicas of a broker by their ids. The map is empty when no known route names the
   * broker.
   */
  replicas(brokerName: string): ReadonlyMap<number, string>
  /** Returns the addresses of the masters of all topics in use, with `withSlaves` also those of the slaves. */
  addresses(withSlaves: boolean): string[]
  /** Returns the name of the broker at this address, or null. */
  brokerNameOf(address: string): string | null
}

/** The part of a consumer that answers servers. */
export interface ConsumerMember {
  readonly group: string
  /** Returns the description of the consumer for heartbeats (34). */
  heartbeat(): ConsumerData
  /** Called when a broker has answered a heartbeat. `refusal` is null unless access control has refused this consumer. */
  heartbeatAnswered(address: string, refusal: RocketMQError | null): void
  /** Called when the members of the group have changed (NOTIFY_CONSUMER_IDS_CHANGED, 40), to rebalance now. */
  membersChanged(): void
  /** Moves the consumer to other offsets (RESET_CONSUMER_CLIENT_OFFSET, 220). */
  resetOffsets(topic: string, offsets: readonly (readonly [MessageQueue, number])[]): void
  /** Returns the consumed offsets of a topic (GET_CONSUMER_STATUS_FROM_CLIENT, 221). */
  consumerStatus(topic: string): readonly (readonly [MessageQueue, number])[]
  /** Describes the running consumer for tools (GET_CONSUMER_RUNNING_INFO, 307). */
  runningInfo(): JsonMap
  /** Runs one message through the handler (CONSUME_MESSAGE_DIRECTLY, 309). */
  consumeDirectly(message: MessageExt, brokerName: string): Promise<ConsumeMessageDirectlyResult>
}

/** The decoded question of a broker for the outcome of a transaction (CHECK_TRANSACTION_STATE, 39). */
export interface TransactionCheck {
  readonly brokerAddress: string
  /** Name of the broker. Null when it is older than version 5.0, which does not send it. */
  readonly brokerName: string | null
  readonly message: MessageExt
  readonly transactionId: string
  readonly tranStateTableOffset: number
  readonly commitLogOffset: number
}
export interface ProducerMember {
  readonly group: string
  /** Whether other producers of this client may be in the same group. All of them must say so. */
  readonly isShared?: boolean
  checkTransaction?(check: TransactionCheck): void
}
export type ReceiveReply = (message: MessageExt | null) => void

/**
 * The producers and consumers of a client. Heartbeats list them, and requests of servers are passed to them (Java:
 * producerTable, consumerTable).
 */
export interface Members {
  /**
   * Adds a producer and soon sends heartbeats. Throws RMQ_INVALID_ARGUMENT when this client has a producer of the same
   * group already and they do not share it.
   */
  addProducer(member: ProducerMember): void
  /**
   * Adds a consumer and soon sends heartbeats. Throws RMQ_INVALID_ARGUMENT when this client has a consumer of the same
   * group already.
   */
  addConsumer(member: ConsumerMember): void
  /**
   * Removes a producer and tells all known brokers (UNREGISTER_CLIENT, 35), waiting for their answers for 1 s at most.
   * While other producers share the group, brokers are not told.
   */
  removeProducer(member: ProducerMember): Promise<void>
  /** Removes a consumer and tells all known brokers in the same way. */
  removeConsumer(member: ConsumerMember): Promise<void>
  /** Sends heartbeats to all brokers now, because subscriptions have changed. Never rejects. */
  heartbeatNow(): Promise<void>
  /**
   * Calls `receive` with the reply to a request (PUSH_REPLY_MESSAGE_TO_CLIENT, 326), which has the same CORRELATION_ID,
   * or with null when the client is closed before. Returns a function that stops waiting for it.
   */
  expectReply(correlationId: string, receive: ReceiveReply): () => void
}
