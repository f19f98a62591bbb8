/** Limits of the proxy. The names in brackets are those of Apache's rmq-proxy.json. */
export interface ProxyLimits {
  /** Calls that may wait for an answer, without the long polls of consumers. */
  callsMax: number
  /** Long polls of consumers that may wait at the same time. */
  receivesMax: number
  /** Long polls that one client may have at the same time. */
  receivesPerClientMax: number
  /** Clients whose settings are kept. */
  clientsMax: number
  /** Topics that all clients publish and subscribe to, each counted once for each of its clients. */
  clientTopicsMax: number
  /**
   * A client without a telemetry stream is taken for gone when it has been silent for this long
   * (grpcClientExpiredMillis).
   */
  clientIdleMs: number
  /**
   * Questions of operators that clients have not answered yet. It is far less than the requests of a broker that can wait
   * on one connection, because the messages of all clients take the same one.
   */
  questionsMax: number
  /** Time that a consumer has for a message that an operator gives it. Brokers wait for ten seconds. */
  verifyMs: number
  /** Time that a consumer has to tell what its threads do. */
  stackMs: number
  /** Topics and groups whose routes and configurations are kept (topicRouteServiceCacheMaxNum). */
  topicsMax: number
  /** Routes and configurations that are older than this are asked for again, at the next use. */
  refreshMs: number
  /** Received messages whose invisible time is renewed while their listener works (autoRenew). */
  renewalsMax: number
  /** After this time a listener is taken for hung, and its message goes to another consumer (renewMaxTimeMillis). */
  renewMaxMs: number
  /** Largest body of a message, in bytes (maxMessageSize). */
  bodySizeMax: number
  /** Size of all properties of a message that its sender sets, in bytes (maxUserPropertySize). */
  userPropertiesSizeMax: number
  /** Number of properties that the sender of a message may set (userPropertyMaxNum). */
  userPropertiesMax: number
  /** A message group must be shorter than this, in bytes (maxMessageGroupSize). */
  messageGroupSizeMax: number
  /** Longest time for which a message may be delayed (maxDelayTimeMills). */
  delayMaxMs: number
  /** Longest time that a producer may take before it is asked about a transaction (maxTransactionRecoverySecond). */
  transactionRecoveryMaxMs: number
  /** Shortest invisible time that a consumer may ask for (minInvisibleTimeMillsForRecv). */
  invisibleMinMs: number
  /** Longest invisible time that a consumer may ask for (maxInvisibleTimeMills). */
  invisibleMaxMs: number
  /** Shortest time for which a request waits for messages (grpcClientConsumerMinLongPollingTimeoutMillis). */
  pollingMinMs: number
  /** Longest time for which a request waits for messages (grpcClientConsumerMaxLongPollingTimeoutMillis). */
  pollingMaxMs: number
  /** Rejects a gRPC message whose type differs from its topic's message.type (enableTopicMessageTypeCheck). */
  checksMessageType: boolean
  /** Number of send attempts that the proxy announces to producers (grpcClientProducerMaxAttempts). */
  sendAttemptsMax: number
  /** A producer's first pause after a throttled send (grpcClientProducerBackoffInitialMillis). */
  sendBackoffInitialMs: number
  /** A producer's longest pause after a throttled send (grpcClientProducerBackoffMaxMillis). */
  sendBackoffMaxMs: number
  /** Factor by which a producer's pause grows with each attempt (grpcClientProducerBackoffMultiplier). */
  sendBackoffMultiplier: number
  /** Number of messages that a push consumer requests at a time (grpcClientConsumerLongPollingBatchSize). */
  receiveBatchSize: number
  /** Initial invisible time of a push consumer's messages (defaultInvisibleTimeMills). */
  pushInvisibleMs: number
  /** Keeps a push consumer's message invisible while its listener runs (enableProxyAutoRenew). */
  renewsMessages: boolean
  /** Time that brokers and NameServers have for an answer. */
  timeoutMs: number
}

export const proxyLimitDefaults: ProxyLimits = {
  callsMax: 20_000,
  receivesMax: 50_000,
  receivesPerClientMax: 1_024,
  clientsMax: 50_000,
  clientTopicsMax: 500_000,
  clientIdleMs: 30_000,
  questionsMax: 250,
  verifyMs: 9_000,
  stackMs: 3_000,
  topicsMax: 20_000,
  refreshMs: 20_000,
  renewalsMax: 200_000,
  renewMaxMs: 3 * 3_600_000,
  bodySizeMax: 4 * 1024 * 1024,
  userPropertiesSizeMax: 16 * 1024,
  userPropertiesMax: 128,
  messageGroupSizeMax: 64,
  delayMaxMs: 3 * 86_400_000,
  transactionRecoveryMaxMs: 3_600_000,
  invisibleMinMs: 10_000,
  invisibleMaxMs: 43_200_000,
  pollingMinMs: 5_000,
  pollingMaxMs: 20_000,
  checksMessageType: true,
  sendAttemptsMax: 3,
  sendBackoffInitialMs: 10,
  sendBackoffMaxMs: 1000,
  sendBackoffMultiplier: 2,
  receiveBatchSize: 32,
  pushInvisibleMs: 60_000,
  renewsMessages: true,
  timeoutMs: 3_000,
}

/** The limits for a single request can be getters (see `withDefaults`), so that they change while the proxy runs. */
export interface ProxyOptions extends Partial<ProxyLimits> {
  /** Returns the addresses of the NameServers as "host:port". It is called for each request, so they may change. */
  nameServers: () => readonly string[]
  /** Whether the namespace of a client comes before the names of its topics and groups (enableGrpcNamespace). */
  appliesNamespaces?: boolean
  /** Limits routes to the masters of this zone, unless it is empty (zoneMode). */
  readonly zone?: string
}

/**
 * Returns these options with the defaults of those that are missing. An option that is a getter stays one: it is read at
 * each use.
 */
export function withDefaults<T extends object>(defaults: T, options: Partial<T>): T {
  // V8 reads all properties slowly when a getter replaces the value of an object. So the object gets them all at once.
  const all = {
    ...Object.getOwnPropertyDescriptors(defaults),
    ...Object.getOwnPropertyDescriptors(options),
  }
  return Object.defineProperties({} as T, all)
}
