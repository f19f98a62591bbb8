import { isAbsolute } from 'node:path'
import { SERVER_USER } from '@apogee/access'
import { ApogeeError, asksForProtection, nearestWord } from '@apogee/base'
import { BrokerConfig, type BrokerConfigValues } from '@apogee/broker'
import { readsAclFiles } from '../../config/access-settings.ts'
import { brokerNameOf } from '../../node-names.ts'
import type {
  BrokerKeys,
  BrokerPlace,
  ClusterMode,
  ClusterOptions,
  ClusterSettings,
  ClusterStore,
  ClusterTopicOptions,
} from './cluster-options.ts'
import { userList } from './user-list.ts'

/** Letters of broker-a … broker-z. */
const BROKERS_MAX = 26
const NAME_SERVERS_MAX = 16
const SLAVES_MAX = 8
const MODES: readonly ClusterMode[] = [
  'single',
  'multi-master',
  'async-replica',
  'sync-replica',
  'raft',
  'dledger',
]

const OPTIONS = {
  mode: true,
  brokers: true,
  masters: true,
  slaves: true,
  witness: true,
  stableAddress: true,
  standby: true,
  nameservers: true,
  store: true,
  config: true,
  topics: true,
  lookupCreatesTopics: true,
  users: true,
  time: true,
  grpc: true,
  logger: true,
} satisfies Record<keyof ClusterOptions, true>

const TOPIC_OPTIONS = {
  queues: true,
  order: true,
  type: true,
  messageType: true,
} satisfies Record<keyof ClusterTopicOptions, true>

/** Keys that the cluster sets itself. The option `config` must not contain them. */
const OWN_KEYS: ReadonlySet<string> = new Set([
  'namesrvAddr',
  'storePathRootDir',
  'storePathCommitLog',
  'brokerRole',
  'brokerId',
  'enableDLegerCommitLog',
  'dLegerPeers',
  'dLegerSelfId',
  'dLegerWitnesses',
])

/**
 * How often a slave asks its master for changed topics, groups and offsets, ms. In real time this is more often than by
 * default (1 s), so that tests need not wait. In virtual time it is the default: a slave that asked more often would
 * send a great many requests while hours pass at once.
 */
const METADATA_MS = { real: 100, virtual: 1000 } as const

/** Longer than any test; as milliseconds still far below 2^53. */
const TEN_YEARS_S = 10 * 365 * 86_400

/**
 * With virtual time, brokers accept silence of this length. Clients that live in real time are silent during an
 * advance, and would be taken for dead.
 */
const PATIENT: BrokerKeys = {
  channelExpiredTimeout: TEN_YEARS_S * 1000,
  subscriptionExpiredTimeout: TEN_YEARS_S * 1000,
  serverChannelMaxIdleTimeSeconds: TEN_YEARS_S,
  // A heartbeat in each virtual second would make every step of an advance wait for the network.
  brokerHeartbeatInterval: 30_000,
  brokerNotActiveTimeoutMillis: 120_000,
}

/** Checks the options of `startCluster` and fills in the defaults. Throws CLUSTER_OPTION_INVALID. */
export function clusterSettings(options: ClusterOptions): ClusterSettings {
  checkNames('', options, OPTIONS)
  const { config = {}, logger, nameservers = 1, time = 'real' } = options
  checkCount('nameservers', nameservers, 1, NAME_SERVERS_MAX)
  if (time !== 'real' && time !== 'virtual') throw invalid(`time: ${String(time)}`)
  const shape = shapeOf(options)
  // While hours pass at once, the members of a Raft group would run into their time-outs before the others can answer.
  if (time === 'virtual' && shape.mode === 'raft') {
    throw invalid('time: virtual is not supported in raft mode')
  }
  if (time === 'virtual' && options.standby)
    throw invalid('time: virtual is not supported with a standby')
  if (options.stableAddress && shape.mode !== 'raft')
    throw invalid('stableAddress: requires raft mode')
  return {
    ...shape,
    stableAddress: Boolean(options.stableAddress),
    lookupCreatesTopics: Boolean(options.lookupCreatesTopics),
    standby: Boolean(options.standby),
    witness: Boolean(options.witness),
    nameservers,
    store: checkStore(options.store ?? 'memory'),
    config: typeof config === 'function' ? config : () => config,
    topics: topicList(options.topics ?? []),
    users: options.users === undefined ? [] : userList(options.users),
    innerCredentials: JSON.stringify({ accessKey: SERVER_USER, secretKey: crypto.randomUUID() }),
    time,
    grpc: options.grpc === true,
    logger: logger ?? null,
  }
}

/** Derives the settings of the second site. A promoted standby is a single master, or a Raft group of one. */
export function standbySettings(
  first: ClusterSettings,
  standbyOf: () => readonly string[],
): ClusterSettings {
  const { mode, store } = first
  return {
    ...first,
    mode: mode === 'raft' ? mode : 'multi-master',
    slaves: 0,
    witness: false,
    stableAddress: false,
    nameservers: 1,
    topics: [],
    store: typeof store === 'string' ? store : { folder: `${store.folder}/standby` },
    standbyOf,
  }
}

function shapeOf(options: ClusterOptions): Pick<ClusterSettings, 'mode' | 'masters' | 'slaves'> {
  const given = options.masters ?? options.brokers
  if (options.brokers !== undefined && options.brokers !== given) {
    throw invalid(`masters: ${given} conflicts with its alias brokers: ${options.brokers}`)
  }
  const fitting = (given ?? 1) > 1 ? 'multi-master' : 'single'
  const asked = options.mode ?? ((options.slaves ?? 0) > 0 ? 'async-replica' : fitting)
  const mode = asked === 'dledger' ? 'raft' : asked
  if (!MODES.includes(mode))
    throw invalid(`mode: ${String(mode)} is not one of ${MODES.join(', ')}`)
  const hasSlaves = mode !== 'single' && mode !== 'multi-master'
  const usualSlaves = mode === 'raft' && !options.witness ? 2 : 1
  const masters = given ?? (mode === 'multi-master' ? 2 : 1)
  const slaves = options.slaves ?? (hasSlaves ? usualSlaves : 0)
  checkCount(options.masters === undefined ? 'brokers' : 'masters', masters, 1, BROKERS_MAX)
  checkCount('slaves', slaves, 0, SLAVES_MAX)
  if (mode === 'single' && masters > 1)
    throw invalid(`mode: single allows one master, not ${masters}`)
  if (slaves > 0 && !hasSlaves) throw invalid(`mode: ${mode} allows no slaves`)
  if (options.witness && (mode !== 'raft' || slaves === 0))
    throw invalid('witness: requires raft mode and at least one slave')
  return { mode, masters, slaves }
}

/** Builds the configuration of one broker. Throws CLUSTER_OPTION_INVALID with everything that is wrong in it. */
export function brokerConfig(
  settings: ClusterSettings,
  { brokerId, index }: BrokerPlace,
  { haListenPort = 0, peerPorts, stableKeys, ...facts }: BrokerFacts,
): BrokerConfig {
  const given = settings.config(index, brokerId)
  const own = Object.keys(given).find((key) => OWN_KEYS.has(key))
  if (own !== undefined) throw invalid(`config: ${own} is managed by the cluster and cannot be set`)
  const keys: BrokerKeys = {
    brokerName: brokerNameOf(index),
    bindAddress: '127.0.0.1',
    ...roleKeys(settings.mode, brokerId, peerPorts),
    ...(settings.witness && { dLegerWitnesses: `n${settings.slaves + 1}` }),
    listenPort: 0,
    haListenPort,
    ...(settings.standbyOf && { standbyOf: settings.standbyOf().join(';') }),
    haMetadataIntervalMs: METADATA_MS[settings.time],
    ...(settings.time === 'virtual' ? PATIENT : {}),
    ...accessKeysOf(settings, given),
    ...given,
    ...stableKeys,
    ...facts,
  }
  const entries = new Map(Object.entries(keys).map(([key, value]) => [key, String(value)]))
  const { config, problems } = BrokerConfig.from(entries)
  const wrong = problems.filter(
    ({ code, severity }) => severity === 'error' || code === 'CONFIG_UNKNOWN_KEY',
  )
  if (wrong.length === 0) {
    checkAccess(config.values, settings)
    return config
  }
  const texts = wrong.map(({ key, message, suggestion, value }) => {
    const hint = suggestion === undefined ? '' : `, did you mean ${suggestion}?`
    return `${key}=${value}: ${message}${hint}`
  })
  throw invalid(`config: ${texts.join('; ')}`)
}

function accessKeysOf({ innerCredentials, users }: ClusterSettings, given: BrokerKeys): BrokerKeys {
  const inner = { innerClientAuthenticationCredentials: innerCredentials }
  if (users.length > 0) return { ...inner, authenticationEnabled: true, authorizationEnabled: true }
  return 'authenticationEnabled' in given || 'aclEnable' in given ? inner : {}
}

function checkAccess(values: BrokerConfigValues, settings: ClusterSettings): void {
  if (settings.users.length > 0) {
    if (!values.authenticationEnabled)
      throw invalid('users: requires access control, but `config` disables it')
    return
  }
  const hasUser =
    values.initAuthenticationUser !== '' ||
    values.innerClientAuthenticationCredentials !== settings.innerCredentials ||
    readsAclFiles(values)
  if (values.authenticationEnabled && !hasUser)
    throw invalid('config: authenticationEnabled=true needs the option `users`')
}

/** Values that the cluster sets for one broker. */
export interface BrokerFacts {
  readonly namesrvAddr: string
  readonly storePathRootDir: string
  readonly haListenPort?: number | undefined
  /** With the option `stableAddress`: the group's address, and the port of this member behind it. */
  readonly stableKeys?: BrokerKeys | undefined
  /** Ports on which the members of a Raft group reach each other, by brokerId. Used only in mode `'raft'`. */
  readonly peerPorts: readonly number[]
}

function roleKeys(mode: ClusterMode, brokerId: number, peerPorts: readonly number[]): BrokerKeys {
  if (mode === 'raft') {
    const dLegerPeers = peerPorts.map((port, id) => `n${id}-127.0.0.1:${port}`).join(';')
    return { enableDLegerCommitLog: true, dLegerPeers, dLegerSelfId: `n${brokerId}` }
  }
  if (brokerId > 0) return { brokerId, brokerRole: 'SLAVE' }
  return { brokerId, brokerRole: mode === 'sync-replica' ? 'SYNC_MASTER' : 'ASYNC_MASTER' }
}

export function invalid(text: string): ApogeeError {
  return new ApogeeError('CLUSTER_OPTION_INVALID', text)
}

/** Warns of a name that does not exist: with a mistyped option, a test would test nothing. */
function checkNames(place: string, given: object, known: object): void {
  for (const [name, value] of Object.entries(given)) {
    if (Object.hasOwn(known, name)) continue
    const meant = nearestWord(name, Object.keys(known))
    const text = `${place}${name}: no such option${meant === null ? '' : `, did you mean ${meant}?`}`
    if (meant === 'users' || asksForProtection(name, value)) throw invalid(text)
    process.emitWarning(`startCluster: ${text}`, { code: 'CLUSTER_OPTION_UNKNOWN' })
  }
}

function checkCount(name: string, count: number, min: number, max: number): void {
  if (Number.isInteger(count) && count >= min && count <= max) return
  throw invalid(`${name}: ${count} is not an integer from ${min} to ${max}`)
}

function checkStore(store: ClusterStore): ClusterStore {
  if (store === 'memory' || store === 'temporary') return store
  if (typeof store === 'object' && typeof store.folder === 'string') {
    if (isAbsolute(store.folder)) return store
    throw invalid(`store: ${store.folder} is not an absolute path`)
  }
  throw invalid(`store: ${JSON.stringify(store)}`)
}

function topicList(
  topics: NonNullable<ClusterOptions['topics']>,
): [name: string, options: ClusterTopicOptions][] {
  if (Array.isArray(topics)) return topics.map((name: string) => [name, {}])
  return Object.entries(topics as Record<string, number | ClusterTopicOptions>).map(
    ([name, value]) => {
      if (typeof value === 'number') return [name, { queues: value }]
      checkNames(`topics: ${name}: `, value, TOPIC_OPTIONS)
      return [name, value]
    },
  )
}
