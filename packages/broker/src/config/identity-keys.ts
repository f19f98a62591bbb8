/** Keys that let a broker start although its configuration asks for a feature that this version does not have. */
export const consentKeys = {
  startWithout: {
    type: 'string',
    default: '',
    own: true,
    why: 'If a configuration requires a feature such as tiered storage or RocksDB, starting without it would hide the data stored there.',
    help: 'Comma-separated list of settings that may request an unsupported feature without preventing startup. The broker warns about them at each startup.',
  },
  startWithoutActingMaster: {
    type: 'bool',
    default: false,
    own: true,
    why: 'A configuration that relies on slave-acting-master mode must not silently start without it.',
    help: 'Allows startup with enableSlaveActingMaster=true, although no slave acts as the master while the master is down.',
  },
} as const

/** Keys about the broker's name, its role, and its addresses. */
export const identityKeys = {
  brokerName: {
    type: 'string',
    form: 'name',
    default: 'broker-a',
    apache: 'the host name',
    why: 'A configured name stays the same when the broker moves to another machine.',
    help: 'Name of the broker. A master and its slaves share the same name.',
  },
  brokerClusterName: {
    type: 'string',
    form: 'name',
    default: 'DefaultCluster',
    help: 'Name of the cluster that the broker belongs to.',
  },
  brokerId: {
    type: 'long',
    default: 0,
    help: '0 for a master. Each of its slaves needs a unique id of 1 or more.',
  },
  brokerRole: {
    type: 'enum',
    default: 'ASYNC_MASTER',
    choices: ['ASYNC_MASTER', 'SYNC_MASTER', 'SLAVE'],
    help: 'ASYNC_MASTER: acknowledges a send without waiting for slaves. SYNC_MASTER: acknowledges a send once it is replicated to slaves. SLAVE: replicates from its master.',
  },
  namesrvAddr: {
    type: 'string',
    form: 'addresses',
    default: '',
    reloadable: true,
    help: 'NameServers to register with, as a semicolon-separated list of host:port, or the URL of an address server that returns such a list. A host name expands to all of its addresses. A new URL requires a restart. Can also be set with the environment variable NAMESRV_ADDR.',
  },
  listenPort: {
    type: 'int',
    default: 10911,
    max: 65_535,
    help: 'Port for client connections. The broker also listens on listenPort - 2 for the VIP channel. 0 selects free ports. Changing this setting with updateBrokerConfig changes only advertisedPort, not the listening port.',
  },
  advertisedPort: {
    type: 'int',
    default: 0,
    max: 65_535,
    own: true,
    why: 'A container or NAT can map a different port to listenPort.',
    overridable: true,
    help: 'Port advertised with brokerIP1 to clients and other servers, and embedded in message ids. 0 means listenPort. A change made with updateBrokerConfig lasts until the process exits.',
  },
  externalAddress: {
    type: 'string',
    form: 'address',
    default: '',
    own: true,
    why: 'Clients inside and outside a container network reach a broker at different addresses.',
    overridable: true,
    help: 'The host:port returned instead of the advertised address to clients that query a NameServer on its externalListenPort. If empty, they get the advertised address. A change made with updateBrokerConfig lasts until the process exits.',
  },
  grpcServerPort: {
    type: 'int',
    default: 8081,
    min: -1,
    max: 65_535,
    own: true,
    why: "Apache configures this in the proxy's rmq-proxy.json; an Apogee broker serves gRPC clients itself.",
    help: 'Port for RocketMQ 5 gRPC clients. 0 selects a free port, and -1 disables gRPC. If this is unset and the default port is in use, the broker starts without gRPC.',
  },
  remotingListenPort: {
    type: 'int',
    default: -1,
    min: -1,
    max: 65_535,
    own: true,
    why: "Apache configures this in the proxy's rmq-proxy.json; an Apogee broker can be a proxy itself.",
    help: 'Port at which remoting and gRPC clients reach the whole cluster. Remoting clients use it as their NameServer address. 0 selects a free port, and -1 disables it.',
  },
  remotingAccessAddr: {
    type: 'string',
    form: 'endpoint',
    default: '',
    own: true,
    why: "Apache configures this in the proxy's rmq-proxy.json; an Apogee broker can be a proxy itself.",
    overridable: true,
    help: 'The host or host:port at which clients reach remotingListenPort. Its routes give this address for every broker. If empty, they give the address at which the connection arrived, which is wrong behind a port mapping or load balancer. A change made with updateBrokerConfig lasts until the process exits.',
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
    help: 'Comma-separated addresses, networks and host names of load balancers that may send a PROXY protocol header to grpcServerPort, remotingListenPort or dLegerClientPort. Any other peer that sends one is disconnected, and the log mentions this setting. A proxy in this list may also report the addresses of its remoting clients without being a Super user.',
  },
  bindAddress: {
    type: 'string',
    form: 'host',
    default: '127.0.0.1',
    emptyIsValue: true,
    apache: '0.0.0.0',
    why: 'A broker without access control should be reachable from other machines only by explicit choice: through this setting or an advertised address.',
    help: 'Address to listen on. The broker also listens on its replication address if that is a different local address. 0.0.0.0 or an empty value means all interfaces. If unset, the broker listens on all interfaces when brokerIP1, brokerIP2, externalAddress or its own dLegerPeers entry is reachable from other machines.',
  },
  brokerIP1: {
    type: 'string',
    form: 'host',
    default: '',
    apache: 'the first address of the machine',
    why: 'The broker advertises an address that it actually listens on.',
    overridable: true,
    help: "Address or host name advertised to clients. Its IPv4 address is embedded in message ids. If empty, bindAddress is used, or the machine's first address when the broker listens on all interfaces. A change made with updateBrokerConfig lasts until the process exits.",
  },
  brokerIP2: {
    type: 'string',
    form: 'host',
    default: '',
    help: 'Address advertised to slaves. If empty, brokerIP1 is used.',
  },
  regionId: {
    type: 'string',
    default: 'DefaultRegion',
    help: 'Region name reported to producers and included in message traces.',
  },
  traceOn: {
    type: 'bool',
    default: true,
    reloadable: true,
    help: 'Allows clients to write message traces.',
  },
} as const

/**
 * The keys of the advertised addresses. They are not `reloadable`, but UPDATE_BROKER_CONFIG changes them until the process
 * ends, for callers with more than the usual right.
 */
export const ADDRESS_KEYS: readonly string[] = Object.entries(identityKeys)
  .filter(([, row]) => 'overridable' in row)
  .map(([key]) => key)
