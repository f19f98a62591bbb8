import { serverLimitKeys } from '@apogee/remoting'

/** A proxy reads its configuration only when it starts. */
export function atStart<T extends { reloadable?: true }>(row: T): Omit<T, 'reloadable'> {
  const copy = { ...row }
  delete copy.reloadable
  return copy
}

type AtStart = {
  [K in keyof typeof serverLimitKeys]: Omit<(typeof serverLimitKeys)[K], 'reloadable'>
}

/** Keys that limit what the connections of clients may take. Brokers have the same. */
export const connectionKeys: AtStart = {
  connectionsMax: atStart(serverLimitKeys.connectionsMax),
  connectionsPerAddressMax: atStart(serverLimitKeys.connectionsPerAddressMax),
  connectionMemoryMax: atStart(serverLimitKeys.connectionMemoryMax),
}

/** Keys about where the proxy listens, and what it is in front of. */
export const addressKeys = {
  namesrvAddr: {
    type: 'string',
    form: 'addresses',
    default: '',
    help: 'NameServers used to discover brokers, as a semicolon-separated list of host:port, or the URL of an address server that returns such a list. Can also be set with the environment variable NAMESRV_ADDR.',
  },
  namesrvDomain: {
    type: 'string',
    default: '',
    help: "Host or host:port of an address server; the default port is 8080. If namesrvAddr is empty, a proxy in cluster mode fetches the NameServers from http://namesrvDomain/rocketmq/namesrvDomainSubgroup. In local mode, the broker's settings apply.",
  },
  namesrvDomainSubgroup: {
    type: 'string',
    default: '',
    help: "Last segment of the address server's URL. If empty, it is nsaddr.",
  },
  proxyMode: {
    type: 'enum',
    default: 'CLUSTER',
    choices: ['CLUSTER', 'LOCAL', 'cluster', 'local'],
    help: "CLUSTER: the proxy fronts the brokers registered with its NameServers. LOCAL: it runs an embedded broker configured by brokerConfigPath; maxMessageSize and maxDelayTimeMills can then only lower that broker's limits, and access control enabled in either file applies to both protocols.",
  },
  brokerConfigPath: {
    type: 'string',
    form: 'path',
    default: '',
    apache: '$RMQ_PROXY_HOME/conf/broker.conf',
    why: 'Apogee has no home directory.',
    help: 'Configuration file of the embedded broker when proxyMode=LOCAL.',
  },
  grpcServerPort: {
    type: 'int',
    default: 8081,
    max: 65_535,
    help: 'Port for RocketMQ 5 gRPC clients. 0 selects a free port.',
  },
  remotingListenPort: {
    type: 'int',
    default: -1,
    min: -1,
    max: 65_535,
    apache: 8080,
    why: "Applications often use 8080, so only the image's `mqproxy` and `mqbroker --enable-proxy` open it by default.",
    help: 'Port for both remoting and gRPC clients. Remoting clients use it as their NameServer address. It may equal grpcServerPort. 0 selects a free port, and -1 disables it.',
  },
  remotingAccessAddr: {
    type: 'string',
    form: 'endpoint',
    default: '',
    help: 'The host or host:port at which clients reach remotingListenPort. Its routes give this address for every broker. If empty, they give the address at which the connection arrived, which is wrong behind a port mapping or load balancer.',
  },
  remotingUnorderedTopics: {
    type: 'string',
    default: '',
    own: true,
    why: 'A send does not tell a proxy whether the application chose its queue.',
    help: 'Comma-separated topics whose producers do not rely on message order. On remotingListenPort, their sends go to another master while the chosen one is down, which keeps asynchronous and one-way sends working.',
  },
  enableGrpcNamespace: {
    type: 'bool',
    default: false,
    own: true,
    why: "Apache's proxy ignores the namespace of a client.",
    help: "Prefixes topic and group names with the gRPC client's namespace, as remoting clients do: topic `orders` in namespace `live` becomes `live%orders`. If false, all namespaces share topics and groups, and a warning is logged when a client sets a namespace.",
  },
  proxyProtocolAllowedPeers: {
    type: 'string',
    form: 'networks',
    default: '',
    own: true,
    why: "Apache's proxy accepts the header from any peer, which lets a client forge its address.",
    help: 'Comma-separated addresses, networks and host names of load balancers that may send a PROXY protocol header to grpcServerPort or remotingListenPort. Any other peer that sends one is disconnected, and the log mentions this setting.',
  },
  bindAddress: {
    type: 'string',
    form: 'host',
    default: '127.0.0.1',
    own: true,
    why: 'A proxy without access control should be reachable from other machines only by explicit choice.',
    help: 'Address to listen on. 0.0.0.0 means all interfaces.',
  },
  tlsTestModeEnable: {
    type: 'bool',
    default: true,
    help: 'Generates a self-signed certificate, which clients cannot verify. If false, tlsCertPath and tlsKeyPath are required. If unset, they are used when present.',
  },
  tlsCertPath: {
    type: 'string',
    form: 'path',
    default: '',
    apache: '$RMQ_PROXY_HOME/conf/tls/rocketmq.crt',
    why: 'Apogee has no home directory.',
    help: "PEM file with the proxy's certificate.",
  },
  tlsKeyPath: {
    type: 'string',
    form: 'path',
    default: '',
    apache: '$RMQ_PROXY_HOME/conf/tls/rocketmq.key',
    why: 'Apogee has no home directory.',
    help: "PEM file with the certificate's private key.",
  },
} as const

/** Keys that limit what clients may ask for. */
export const limitKeys = {
  grpcMaxInboundMessageSize: {
    type: 'int',
    default: 16_777_216,
    min: 1,
    unit: 'bytes',
    apache: 136_314_880,
    why: 'No client sends more than one message of 4 MiB at a time.',
    help: 'Maximum size of a gRPC request.',
  },
  maxMessageSize: {
    type: 'int',
    default: 4_194_304,
    min: -2_147_483_648,
    unit: 'bytes',
    help: "Maximum size of a message body. If 0 or less, only the broker's limit applies.",
  },
  maxUserPropertySize: {
    type: 'int',
    default: 16_384,
    min: -2_147_483_648,
    unit: 'bytes',
    help: "Maximum total size of a message's user properties. If 0 or less, only the broker's limit applies.",
  },
  userPropertyMaxNum: {
    type: 'int',
    default: 128,
    min: -2_147_483_648,
    help: 'Maximum number of user properties per message. 0 or less means no limit.',
  },
  maxMessageGroupSize: {
    type: 'int',
    default: 64,
    min: -2_147_483_648,
    unit: 'bytes',
    help: 'A message group name must be shorter than this. 0 or less means no limit.',
  },
  minInvisibleTimeMillsForRecv: {
    type: 'long',
    default: 10_000,
    unit: 'ms',
    help: 'Minimum invisible time that a consumer can request when receiving messages.',
  },
  maxInvisibleTimeMills: {
    type: 'long',
    default: 43_200_000,
    unit: 'ms',
    help: 'Maximum invisible time that a consumer can request.',
  },
  maxDelayTimeMills: {
    type: 'long',
    default: 259_200_000,
    unit: 'ms',
    apache: 86_400_000,
    why: 'This matches the maximum delay that brokers accept.',
    help: 'Maximum delay of a message.',
  },
  maxTransactionRecoverySecond: {
    type: 'long',
    default: 3600,
    unit: 's',
    help: 'Maximum delay that a producer can request before an open transaction is checked.',
  },
  grpcClientConsumerMinLongPollingTimeoutMillis: {
    type: 'long',
    default: 5000,
    unit: 'ms',
    help: 'Minimum long-polling timeout for consumers.',
  },
  grpcClientConsumerMaxLongPollingTimeoutMillis: {
    type: 'long',
    default: 20_000,
    unit: 'ms',
    help: 'Maximum long-polling timeout for consumers.',
  },
  enableTopicMessageTypeCheck: {
    type: 'bool',
    default: true,
    lenient: true,
    help: "Rejects a gRPC message whose type differs from its topic's message.type. If false, a topic accepts every type.",
  },
  grpcMaxConcurrentCallsPerConnection: {
    type: 'int',
    default: 2048,
    min: 1,
    lenient: true,
    apache: 2_147_483_647,
    why: 'Every open call uses memory.',
    help: 'Maximum number of open calls on one gRPC connection. Clients queue further calls. Values above 2048 count as 2048.',
  },
  grpcClientProducerMaxAttempts: {
    type: 'int',
    default: 3,
    min: 1,
    lenient: true,
    help: 'Number of send attempts that the proxy announces to producers. An SDK may keep its own.',
  },
  grpcClientProducerBackoffInitialMillis: {
    type: 'long',
    default: 10,
    unit: 'ms',
    lenient: true,
    help: "A producer's first pause after a throttled send.",
  },
  grpcClientProducerBackoffMaxMillis: {
    type: 'long',
    default: 1000,
    unit: 'ms',
    lenient: true,
    help: "A producer's longest pause after a throttled send.",
  },
  grpcClientProducerBackoffMultiplier: {
    type: 'int',
    default: 2,
    min: 1,
    lenient: true,
    help: "Factor by which a producer's pause grows with each attempt.",
  },
  grpcClientConsumerLongPollingBatchSize: {
    type: 'int',
    default: 32,
    min: 1,
    max: 32,
    lenient: true,
    help: 'Number of messages that a push consumer requests at a time.',
  },
  defaultInvisibleTimeMills: {
    type: 'long',
    default: 60_000,
    min: 5000,
    max: 43_200_000,
    unit: 'ms',
    lenient: true,
    help: "Initial invisible time of a push consumer's messages.",
  },
  enableProxyAutoRenew: {
    type: 'bool',
    default: true,
    lenient: true,
    help: "Keeps a push consumer's message invisible while its listener runs. If false, it is redelivered after its initial invisible time.",
  },
  renewMaxTimeMillis: {
    type: 'long',
    default: 10_800_000,
    min: 1,
    unit: 'ms',
    lenient: true,
    help: "Time after which a push consumer's message is no longer kept invisible, and is redelivered.",
  },
  grpcClientExpiredMillis: {
    type: 'long',
    default: 30_000,
    min: 1_000,
    unit: 'ms',
    own: true,
    why: 'The proxy reports its consumers to the brokers, so that they keep their messages when they move to another proxy.',
    help: "Time without a call after which a client is considered disconnected; four times as long while its telemetry stream is open. A push consumer's messages are then redelivered to other consumers. Most SDKs send a heartbeat every 10 s.",
  },
  topicRouteServiceCacheMaxNum: {
    type: 'int',
    default: 20_000,
    min: 1,
    help: 'Maximum number of topics and groups whose routes and configurations are cached.',
  },
  topicRouteServiceCacheRefreshSeconds: {
    type: 'int',
    default: 20,
    min: 1,
    unit: 's',
    help: 'Age at which a cached route or configuration is refreshed.',
  },
} as const
