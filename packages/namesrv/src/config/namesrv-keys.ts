import { accessKeys } from '@apogee/access'
import {
  ConfigTable,
  type ConfigValuesOf,
  httpKeys,
  serverLimitKeys,
  usedKeys,
} from '@apogee/remoting'
import { namesrvInertKeys } from './namesrv-inert-keys.ts'

/** The keys for the address of the NameServer and for its files. */
const serverKeys = {
  listenPort: {
    type: 'int',
    default: 9876,
    max: 65_535,
    help: 'Port for broker and client connections. 0 selects a free port.',
  },
  externalListenPort: {
    type: 'int',
    default: -1,
    min: -1,
    max: 65_535,
    own: true,
    why: 'Clients inside and outside a container network reach a broker at different addresses.',
    help: 'Additional port on which clients get the externalAddress of each broker that has one. 0 selects a free port, and -1 disables it.',
  },
  bindAddress: {
    type: 'string',
    form: 'host',
    default: '127.0.0.1',
    emptyIsValue: true,
    apache: '0.0.0.0',
    why: 'A NameServer without access control should be reachable from other machines only by explicit choice.',
    help: 'Address to listen on. 0.0.0.0 or an empty value means all interfaces.',
  },
  requestWaitMaxMs: {
    type: 'int',
    default: 5000,
    min: 1,
    unit: 'ms',
    reloadable: true,
    own: true,
    why: "Apache's NameServer has no such limit, so under overload it serves requests whose clients have already timed out.",
    help: 'Time for which a request may be queued before it is rejected with SYSTEM_BUSY. Registrations and heartbeats of brokers get at least 31 s.',
  },
  serverChannelMaxIdleTimeSeconds: {
    type: 'int',
    default: 120,
    min: 1,
    max: 86_400,
    unit: 's',
    reloadable: true,
    help: "Idle time after which a connection is closed. Must be longer than the brokers' registerNameServerPeriod, because a disconnected broker is removed from the routes until it registers again.",
  },
  kvConfigPath: {
    type: 'string',
    form: 'path',
    default: '',
    apache: 'namesrv/kvConfig.json in the home directory',
    why: 'A NameServer writes only to explicitly configured files.',
    help: 'File that stores the KV configuration. If empty, the configuration is kept in memory and lost when the process exits.',
  },
  kvConfigBytesMax: {
    type: 'int',
    default: 4_194_304,
    min: 1024,
    unit: 'bytes',
    own: true,
    help: 'Maximum size of the KV configuration, encoded as JSON.',
  },
  configStorePath: {
    type: 'string',
    form: 'path',
    default: '',
    apache: 'namesrv/namesrv.properties in the home directory',
    why: 'Runtime changes are saved to the same file that operators edit.',
    help: 'File to which runtime configuration changes are saved. If unset, the file that the NameServer was started with is used.',
  },
} as const

/** The keys for routes: which brokers have which topics. */
const routeKeys = {
  scanNotActiveBrokerInterval: {
    type: 'long',
    default: 5000,
    min: 100,
    max: 600_000,
    unit: 'ms',
    reloadable: true,
    help: 'Interval between scans for brokers whose heartbeats have timed out.',
  },
  orderMessageEnable: {
    type: 'bool',
    default: false,
    reloadable: true,
    help: "Includes a topic's order configuration in its route.",
  },
  returnOrderTopicConfigToBroker: {
    type: 'bool',
    default: true,
    reloadable: true,
    help: 'Includes the order configuration of all topics in registration responses.',
  },
  supportActingMaster: {
    type: 'bool',
    default: false,
    reloadable: true,
    help: 'Presents the slave with the lowest id to clients as the master while the master is down.',
  },
  notifyMinBrokerIdChanged: {
    type: 'bool',
    default: false,
    reloadable: true,
    help: 'Notifies the brokers that share a brokerName when their lowest broker id changes.',
  },
  deleteTopicWithBrokerRegistration: {
    type: 'bool',
    default: false,
    reloadable: true,
    help: "Removes a broker from a topic's route when its registration omits the topic. Apache brokers then need enableSingleTopicRegister=true. The POP retry topics of Apogee brokers are always removed.",
  },
  enableAllTopicList: {
    type: 'bool',
    default: true,
    reloadable: true,
    help: 'Allows clients to list all topics (request code 206).',
  },
  enableTopicList: {
    type: 'bool',
    default: true,
    reloadable: true,
    help: 'Allows clients to list topics by cluster and unit (request codes 224, 311, 312 and 313).',
  },
  configBlackList: {
    type: 'string',
    default: 'configBlackList;configStorePath;kvConfigPath',
    protects: true,
    help: 'Semicolon-separated list of settings that cannot be changed at runtime.',
  },
  useTLS: { type: 'bool', default: false, help: 'Uses TLS for notifications to brokers.' },
  needWaitForService: {
    type: 'bool',
    default: false,
    reloadable: true,
    help: 'Rejects route queries for waitSecondsForService seconds after startup.',
  },
  waitSecondsForService: {
    type: 'int',
    default: 45,
    max: 86_400,
    unit: 's',
    reloadable: true,
    help: 'Delay after startup before routes are served. Requires needWaitForService.',
  },
  brokersMax: {
    type: 'int',
    default: 10_000,
    min: 1,
    own: true,
    help: 'Maximum number of registered brokers. Additional brokers are rejected.',
  },
  topicsMax: {
    type: 'int',
    default: 1_000_000,
    min: 1,
    own: true,
    help: 'Maximum number of registered topics. A registration that would exceed it is rejected.',
  },
} as const

/** The values of all used keys, by name. */
export type NamesrvConfig = ConfigValuesOf<
  typeof serverKeys &
    typeof serverLimitKeys &
    typeof routeKeys &
    typeof accessKeys &
    typeof httpKeys
>

/** Every key of Apache's namesrv.conf (NamesrvConfig, NettyServerConfig, ControllerConfig), and ours. */
export const namesrvConfigTable: ConfigTable = new ConfigTable([
  ...usedKeys('Address and files', serverKeys),
  ...usedKeys('Access control', accessKeys),
  ...usedKeys('Connections', serverLimitKeys),
  ...usedKeys('Routes', routeKeys),
  ...usedKeys('Probes and metrics', httpKeys),
  ...namesrvInertKeys,
])

/** Returns the default of every used key. */
export function namesrvConfigDefaults(): NamesrvConfig {
  // NamesrvConfig derives the type of each value from its row, so the default of the row has that type.
  return namesrvConfigTable.defaults() as unknown as NamesrvConfig
}
