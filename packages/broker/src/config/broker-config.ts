import { accessProblems, placeholderProblems } from '@apogee/access'
import { ApogeeError, isAddressServerUrl } from '@apogee/base'
import {
  type ConfigKey,
  type ConfigProblem,
  type ConfigValue,
  isLoopbackHost,
  parseAddress,
  shownValue,
} from '@apogee/remoting'
import { applyAddressServer, toleratedForAddressServer } from './address-server.ts'
import { type BrokerConfigValues, brokerConfigTable } from './config-table.ts'
import { contradictions, externalPort, lossRanges } from './contradictions.ts'
import { nameServers } from './name-server-addresses.ts'
import { followerId, ownRaftHost, raftConfigProblem } from './raft-group.ts'
import { replicationKeys } from './replication-keys.ts'
import { type FileSizes, SIZE_KEYS } from './volume-size.ts'

/** The settings that a standby takes from its primary, unless the operator has set them. */
export const INHERITED_KEYS = ['fileReservedTime', 'deleteWhen'] as const

/** Facts about the machine. The caller finds them out, since this package must not. */
export interface MachineFacts {
  /** The user's home folder, which contains the store unless storePathRootDir names another place. */
  home?: string
  /** The address that clients are told when the broker listens on all interfaces. */
  hostAddress?: string
}

/**
 * The broker's configuration: Apache's keys and Apogee's own. Services read `values` at each use, so that a change at
 * runtime (request code 25) takes effect at once. `values` is changed only by `update` and the `set` methods.
 * Java: BrokerConfig, MessageStoreConfig, NettyServerConfig, NettyClientConfig, Configuration.
 */
export class BrokerConfig {
  readonly values: BrokerConfigValues
  /** Number of changes at runtime, which is the counter of the data version in answers to request code 26. */
  changes = 0
  /** The URL that namesrvAddr had at startup, or null. The process polls it, and calls `setFetchedNameServers`. */
  addressServer: string | null
  /** The Java properties and proxy settings of this process that are set, but have no effect. */
  unsupported: ReadonlyMap<string, string> = new Map()
  private fetched: readonly string[] = []
  /** The configured values of the settings that `override` has changed. */
  private readonly overridden = new Map<string, unknown>()
  private readonly entries: Map<string, string>
  private readonly facts: MachineFacts
  private readonly listeners: ((keys: readonly string[]) => void)[] = []

  private constructor(
    values: BrokerConfigValues,
    entries: Map<string, string>,
    facts: MachineFacts,
  ) {
    this.values = values
    this.entries = entries
    this.facts = facts
    this.addressServer = isAddressServerUrl(values.namesrvAddr) ? values.namesrvAddr : null
  }

  /** The NameServers that namesrvAddr lists, or that its URL returned last. */
  get nameServers(): readonly string[] {
    const { namesrvAddr } = this.values
    return namesrvAddr === this.addressServer ? this.fetched : nameServers(namesrvAddr)
  }

  /** Whether the broker is part of a cluster. Unlike `nameServers`, this does not depend on the address server. */
  get hasNameServers(): boolean {
    return this.values.namesrvAddr === this.addressServer || this.nameServers.length > 0
  }

  /** Takes a list from the address server. It is not a setting, so it is neither shown nor saved. */
  setFetchedNameServers(addresses: readonly string[]): void {
    this.fetched = addresses
    for (const listener of this.listeners) listener(['namesrvAddr'])
  }

  /**
   * Makes a configuration from the entries of a file. Problems are returned, not thrown: an entry that cannot be used is
   * left out, and the others apply.
   */
  static from(
    entries: ReadonlyMap<string, string>,
    facts: MachineFacts = {},
  ): { config: BrokerConfig; problems: ConfigProblem[] } {
    const problems: ConfigProblem[] = []
    const values: Record<string, ConfigValue> = {}
    for (const row of brokerConfigTable.keys)
      if (row.effect === 'used') values[row.key] = row.default
    const kept = new Map<string, string>()
    for (const [name, text] of entries) {
      const found = brokerConfigTable.check(name, text)
      if (found.problem !== null) problems.push(toleratedForAddressServer(found.problem))
      if (found.row === null) continue
      kept.set(name, text.trim())
      if (found.row.effect === 'used') values[name] = found.value
    }
    // The loop above gave every key of the table its default or a value of the row's own type.
    const typed = values as unknown as BrokerConfigValues
    derive(typed, kept, facts)
    if (typed.enableDLegerCommitLog) joinRaftGroup(typed)
    problems.push(...applyAddressServer(typed))
    problems.push(...contradictions(typed), ...accessProblems(typed, kept))
    problems.push(...placeholderProblems('haSharedSecret', typed.haSharedSecret))
    return { config: new BrokerConfig(typed, kept, facts), problems }
  }

  /** Makes a configuration from values in code, for tests and for embedding. Throws CONFIG_BAD_VALUE. */
  static of(values: Partial<BrokerConfigValues>, facts: MachineFacts = {}): BrokerConfig {
    const entries = new Map(Object.entries(values).map(([key, value]) => [key, String(value)]))
    const { config, problems } = BrokerConfig.from(entries, facts)
    const first = problems.find((problem) => problem.severity === 'error')
    if (first === undefined) return config
    throw new ApogeeError(first.code, `${first.key}=${first.value}: ${first.message}`)
  }

  /**
   * Changes values at runtime. If one of them has a problem, none is changed, and the problems are returned. The keys of
   * `alsoAllowed` may change although they are not reloadable.
   */
  update(
    entries: ReadonlyMap<string, string>,
    alsoAllowed: readonly string[] = [],
  ): ConfigProblem[] {
    const problems: ConfigProblem[] = []
    const changed: [keyof BrokerConfigValues, ConfigValue, string][] = []
    for (const [name, text] of entries) {
      const found = brokerConfigTable.check(name, text)
      const isAllowed = found.row?.reloadable === true || alsoAllowed.includes(name)
      if (found.row === null) problems.push(found.problem!)
      else if (!isAllowed) problems.push(notReloadable(found.row, text))
      else if (name === 'namesrvAddr' && this.isNewUrl(text.trim())) {
        const message = 'cannot be changed to a new URL while the broker is running'
        problems.push({ ...notReloadable(found.row, text), message })
      } else changed.push([name as keyof BrokerConfigValues, found.value, text.trim()])
    }
    const next = { ...this.values, ...Object.fromEntries(changed) }
    const problem = externalPort(next) ?? lossRanges(next) ?? raftConfigProblem(next)
    if (problem?.severity === 'error') problems.push(problem)
    if (problems.length > 0) return problems
    // The ports are open, so these two must not follow a new brokerIP1 as they do at a start.
    this.entries.set('bindAddress', this.values.bindAddress).set('brokerIP2', this.values.brokerIP2)
    for (const [key, value, text] of changed) {
      Object.assign(this.values, { [key]: value })
      this.entries.set(key, text)
    }
    derive(this.values, this.entries, this.facts)
    this.changes++
    const keys = changed.map(([key]) => key)
    for (const listener of this.listeners) listener(keys)
    return []
  }

  /** A request must not be able to make the broker fetch an arbitrary URL. */
  private isNewUrl(text: string): boolean {
    return isAddressServerUrl(text) && text !== this.addressServer
  }

  /** Sets the role that the broker's Raft group has given it. Listeners are not called. */
  setRaftRole(brokerRole: BrokerConfigValues['brokerRole'], brokerId: number): void {
    Object.assign(this.values, { brokerRole, brokerId })
  }

  /** Replaces settings for this run, because of the role of the broker's site. Listeners are not called. */
  override(changes: Partial<BrokerConfigValues>): void {
    for (const key of Object.keys(changes) as (keyof BrokerConfigValues)[])
      this.overridden.set(key, this.values[key])
    Object.assign(this.values, changes)
  }

  /** Takes over values that the broker has found out itself, not an operator's changes. Listeners are not called. */
  setDerived(entries: ReadonlyMap<string, string>): void {
    Object.assign(this.values, Object.fromEntries(entries))
    for (const [key, text] of entries) this.entries.set(key, text)
    for (const key of entries.keys()) this.overridden.delete(key)
    this.changes++
  }

  /** Applies the primary's valid values for INHERITED_KEYS. These settings still count as not set by the operator. */
  inherit(settings: Readonly<Record<string, string>>): void {
    const keys: string[] = []
    for (const key of INHERITED_KEYS) {
      const text = settings[key]
      if (text === undefined || this.isSet(key)) continue
      const { row, value } = brokerConfigTable.check(key, text)
      if (row === null || value === this.values[key]) continue
      Object.assign(this.values, { [key]: value })
      keys.push(key)
    }
    if (keys.length === 0) return
    this.changes++
    for (const listener of this.listeners) listener(keys)
  }

  /** Whether the operator has set `key`. */
  isSet(key: keyof BrokerConfigValues): boolean {
    return this.entries.has(key)
  }

  /** Takes the file sizes of the store, except for those that are configured. */
  setFileSizes(sizes: Partial<FileSizes>): void {
    for (const key of SIZE_KEYS) {
      if (!this.isSet(key)) this.values[key] = sizes[key] ?? this.values[key]
    }
  }

  /** Returns the current values for a restart in place. Unset keys with an adaptive default stay unset. */
  forRestart(listenPort: number): BrokerConfig {
    const values: Partial<BrokerConfigValues> = {
      ...this.values,
      ...Object.fromEntries(this.overridden),
      listenPort,
    }
    for (const key of [
      ...SIZE_KEYS,
      ...INHERITED_KEYS,
      'flushIntervalConsumeQueue',
      'enableDLegerCommitLog',
    ] as const) {
      if (!this.isSet(key)) delete values[key]
    }
    const config = BrokerConfig.of(values)
    config.values.namesrvAddr = this.values.namesrvAddr
    for (const [key, text] of this.entries)
      if (configKey(key)?.effect === 'later') config.entries.set(key, text)
    config.unsupported = this.unsupported
    config.fetched = this.fetched
    config.addressServer = this.addressServer
    return config
  }

  /** Calls `listener` after each `update`, with the keys that were changed. */
  onChange(listener: (keys: readonly string[]) => void): void {
    this.listeners.push(listener)
  }

  /**
   * Every key with its current value, for request code 26. A key without effect has the value from the file, or its
   * default. Of a secret it only says whether there is one.
   */
  dump(): Map<string, string> {
    const all = new Map<string, string>()
    for (const row of brokerConfigTable.keys) {
      const value =
        row.effect === 'used'
          ? this.values[row.key as keyof BrokerConfigValues]
          : (this.entries.get(row.key) ?? row.default)
      all.set(row.key, shownValue(row, String(value)))
    }
    return all
  }
}

/** The table's row for a key. */
export function configKey(name: string): ConfigKey | undefined {
  return brokerConfigTable.get(name)
}

function notReloadable(row: ConfigKey, value: string): ConfigProblem {
  const message = 'cannot be changed while the broker is running'
  const { key } = row
  return {
    code: 'CONFIG_NOT_RELOADABLE',
    severity: 'error',
    key,
    value: shownValue(row, value),
    message,
  }
}

/** A broker of a Raft group starts as a follower. It always syncs, because Raft relies on what a node has on disk. */
function joinRaftGroup(values: BrokerConfigValues): void {
  values.brokerRole = 'SLAVE'
  values.brokerId = followerId(values.dLegerSelfId) || 1
  values.flushDiskType = 'SYNC_FLUSH'
}

const HEARTBEAT_DEFAULT_MS = replicationKeys.haSendHeartbeatInterval.default
const ANYWHERE = '0.0.0.0'
const WILDCARDS = new Set(['', ANYWHERE, '::'])
/** Size of a queue entry. Files of queues contain only whole entries. */
const QUEUE_UNIT_BYTES = 20

/** Fills in values that follow from other keys or from the machine. */
function derive(
  values: BrokerConfigValues,
  given: ReadonlyMap<string, string>,
  facts: MachineFacts,
): void {
  const advertised = given.get('brokerIP1') ?? ''
  // An operator who sets an address for clients or for other brokers wants the broker to be reachable there: listen on
  // all interfaces.
  const external = parseAddress(values.externalAddress)?.host ?? ''
  const named = [advertised, external, given.get('brokerIP2') ?? '', ownRaftHost(values) ?? '']
  if (named.some((host) => host !== '' && !isLoopbackHost(host)) && !given.has('bindAddress')) {
    values.bindAddress = ANYWHERE
  }
  if (advertised === '') {
    const anywhere = WILDCARDS.has(values.bindAddress)
    values.brokerIP1 = anywhere ? (facts.hostAddress ?? '127.0.0.1') : values.bindAddress
  }
  if (!given.get('brokerIP2')) values.brokerIP2 = values.brokerIP1
  if (!given.get('storePathRootDir')) values.storePathRootDir = `${facts.home ?? ''}/store`
  if (!given.get('storePathCommitLog')) {
    values.storePathCommitLog = `${values.storePathRootDir}/commitlog`
  }
  if (!given.get('haListenPort')) {
    values.haListenPort = values.listenPort === 0 ? 0 : values.listenPort + 1
  }
  const hasStableAddress = (values.dLegerClientAddress || values.dLegerExternalClientAddress) !== ''
  if (hasStableAddress && values.listenPort !== 0) values.dLegerClientPort ||= values.listenPort + 4
  if (values.aclEnable || values.startWithoutAccessControl) {
    values.aclEnable &&= !values.startWithoutAccessControl
    values.authenticationEnabled = values.authorizationEnabled = values.aclEnable
  }
  const heartbeatMs = values.haSendHeartbeatInterval
  if (!given.get('haHousekeepingInterval') && heartbeatMs > HEARTBEAT_DEFAULT_MS) {
    values.haHousekeepingInterval = 4 * heartbeatMs
  }
  const units = Math.ceil(values.mappedFileSizeConsumeQueue / QUEUE_UNIT_BYTES)
  values.mappedFileSizeConsumeQueue = units * QUEUE_UNIT_BYTES
}
