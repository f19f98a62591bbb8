import type { AccessValues } from '@apogee/access'
import { ApogeeError, type Logger, silentLogger } from '@apogee/base'
import type { BrokerConfigValues, BrokerServices } from '@apogee/broker'
import type { Credentials } from '@apogee/client'
import type { Env } from '@apogee/env'
import { accessValuesOf } from '../config/access-settings.ts'
import { nodeNameOf } from '../node-names.ts'
import type { Cluster, ClusterTopics } from './cluster.ts'
import { DeclaredUsers } from './declared-users.ts'
import { PlannedFaults } from './faults/cluster-faults.ts'
import { freePorts } from './free-ports.ts'
import { caughtUp } from './inspect/caught-up.ts'
import {
  MESSAGES_MAX,
  type MessagesQuery,
  type StoredMessage,
  storedMessages,
} from './inspect/messages.ts'
import {
  type GroupClient,
  type GroupLag,
  groupClients,
  groupProgress,
  type QueueProgress,
  topicProgress,
} from './inspect/progress.ts'
import { areStandbysCurrent, type Replication, replicationOf } from './inspect/replication.ts'
import { type ClusterClock, ClusterMachine } from './machine/cluster-machine.ts'
import { EmbeddedProcess } from './machine/embedded-process.ts'
import { BrokerNode, type BrokerNodeDeps } from './nodes/broker-node.ts'
import { GrpcNode } from './nodes/grpc-node.ts'
import { NamesrvNode } from './nodes/namesrv-node.ts'
import type { NodeDeps } from './nodes/node.ts'
import { StableAddress } from './nodes/stable-address.ts'
import { WitnessNode } from './nodes/witness-node.ts'
import type {
  BrokerPlace,
  ClusterSettings,
  ClusterTopicOptions,
} from './options/cluster-options.ts'
import { type BrokerFacts, brokerConfig, invalid, standbySettings } from './options/settings.ts'
import { type WaitOptions, waitFor } from './wait-for.ts'

/**
 * Timeout for the nodes of the cluster to find each other, ms of real time. Brokers retry a registration every 1 to
 * 10 s.
 */
const REGISTERED_MS = 15_000

export class EmbeddedCluster implements Cluster {
  readonly brokers: readonly BrokerNode[]
  readonly witnesses: readonly WitnessNode[]
  readonly nameserverNodes: readonly NamesrvNode[]
  readonly topics: ClusterTopics = { create: (name, options) => this.createTopic(name, options) }
  readonly faults: PlannedFaults
  readonly clock: ClusterClock
  readonly env: Env
  standby: EmbeddedCluster | null = null
  private otherSite: EmbeddedCluster | null = null
  /** With two sites, by node name. A broker opens this port only in some roles, which would shift its other ports. */
  private readonly haPorts = new Map<string, number>()
  private readonly settings: ClusterSettings
  private readonly machine: ClusterMachine
  private readonly outside: EmbeddedProcess
  private readonly grpcNode: GrpcNode | null
  private readonly declaredTopics: Map<string, ClusterTopicOptions>
  private readonly users: DeclaredUsers
  private closing: Promise<void> | null = null
  /** Raft ports by the index of the group, then by brokerId. Empty unless the mode is `'raft'`. */
  private readonly peerPorts: number[][] = []
  /** By the index of the group. Empty without the option `stableAddress`. */
  private readonly stableAddresses: StableAddress[] = []

  /** Creates the nodes; `start` starts them. Throws CLUSTER_OPTION_INVALID when the configuration of a broker is wrong. */
  constructor(settings: ClusterSettings) {
    this.settings = settings
    const places = brokerPlaces(settings)
    this.declaredTopics = new Map(settings.topics)
    this.users = new DeclaredUsers(settings.users)
    this.machine = new ClusterMachine(settings.store, settings.time)
    this.clock = this.machine.clusterClock()
    this.outside = new EmbeddedProcess(this.machine, this.machine.disk(), [])
    this.env = this.outside.env
    this.faults = new PlannedFaults(
      (node) => this.cut(node),
      () => this.nodes.map(({ name }) => name),
    )
    this.nameserverNodes = Array.from({ length: settings.nameservers }, (_, index) =>
      this.namesrvNode(index),
    )
    this.brokers = places.map(([name, place]) => new BrokerNode(this.brokerDeps(name, place)))
    const witnessed = places.filter(([, { brokerId }]) => settings.witness && brokerId === 0)
    this.witnesses = witnessed.map(([name, { index }]) => {
      const place = { index, brokerId: settings.slaves + 1 }
      return new WitnessNode(nodeNameOf(name, place.brokerId), this.brokerDeps(name, place))
    })
    this.grpcNode = settings.grpc ? this.newGrpcNode() : null
  }

  get grpc(): string | null {
    return this.grpcNode?.address ?? null
  }

  get masters(): BrokerNode[] {
    return this.brokers.filter(({ role }) => role === 'master')
  }

  get slaves(): BrokerNode[] {
    return this.brokers.filter(({ role }) => role === 'slave')
  }

  get nameservers(): string[] {
    return this.nameserverNodes.map((node) => node.address)
  }

  /**
   * Starts all nodes and waits until clients can use them. When a node does not start, closes everything and rejects
   * with the error of this node.
   */
  async start(): Promise<void> {
    try {
      await Promise.all(this.nameserverNodes.map((node) => node.start()))
      const haPorts = await freePorts(this.env.net, this.settings.standby ? this.brokers.length : 0)
      for (const [at, port] of haPorts.entries()) this.haPorts.set(this.brokers[at]!.name, port)
      if (this.settings.mode === 'raft') await this.startGroups()
      else await this.startPairs()
      const tables = this.nodes.flatMap(({ server }) => server?.access?.table ?? [])
      this.users.declare(tables, () => this.env.clock.wallMs())
      await this.ready()
      await this.grpcNode?.start()
      if (this.settings.standby && this.otherSite === null) await this.startStandby()
    } catch (error) {
      await this.close()
      throw error
    }
  }

  private async startStandby(): Promise<void> {
    const standby = new EmbeddedCluster(standbySettings(this.settings, () => this.nameservers))
    this.standby = this.otherSite = standby
    standby.otherSite = this
    await standby.start()
    await this.inSync({ timeoutMs: REGISTERED_MS })
  }

  async kill(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()))
  }

  async revive(): Promise<void> {
    if (this.closing !== null) throw new ApogeeError('CLUSTER_CLOSED', 'the cluster is closed')
    for (const nodes of [this.nameserverNodes, [...this.brokers, ...this.witnesses]]) {
      const down = nodes.filter(({ isRebooting, isRunning }) => !isRunning && !isRebooting)
      await Promise.all(down.map((node) => node.start()))
    }
    await this.ready()
  }

  private async startPairs(): Promise<void> {
    const { masters, slaves } = this
    await Promise.all(masters.map((node) => node.start()))
    // A slave learns the address of its master from the NameServers when it registers, so the master must be known
    // there first.
    if (slaves.length > 0) await this.waitForRegistration(masters)
    await Promise.all(slaves.map((node) => node.start()))
  }

  private async startGroups(): Promise<void> {
    const { masters: groups, slaves, stableAddress, witness } = this.settings
    for (let index = 0; index < groups; index++) {
      const members = stableAddress ? this.brokers.filter((one) => one.index === index) : []
      const peers = slaves + (witness ? 2 : 1)
      const ports = await freePorts(this.env.net, peers + members.length)
      this.peerPorts[index] = ports.slice(0, peers)
      if (stableAddress)
        this.stableAddresses.push(await StableAddress.open(members, ports.slice(peers)))
    }
    await Promise.all([...this.brokers, ...this.witnesses].map((node) => node.start()))
    const what = 'a leader in each Raft group'
    const isServed = (one: BrokerNode): boolean => one.isStandby || this.masterOf(one) !== undefined
    await waitFor(() => this.brokers.every(isServed), { what, timeoutMs: REGISTERED_MS })
    await Promise.all(this.masters.map((broker) => broker.createTopics(this.declaredTopics)))
  }

  credentials(user?: string): Credentials {
    return this.users.credentials(user)
  }

  async messages(topic: string, query: MessagesQuery = {}): Promise<StoredMessage[]> {
    const { broker, limit = MESSAGES_MAX, queueId, role = 'master' } = query
    const isMeant = (node: BrokerNode): boolean =>
      broker === undefined ? node.role === role : node.name === broker
    const found: StoredMessage[] = []
    for (const { node, services } of await shown(this.brokers.filter(isMeant))) {
      const which = { topic, queueId, limit: limit - found.length }
      found.push(...(await storedMessages(node, services, which)))
    }
    return found
  }

  async lag(group: string, topic: string): Promise<GroupLag> {
    const queues = (await shown(this.serving())).flatMap(({ node, services }) =>
      topicProgress(node.brokerName, services, group, topic),
    )
    return { total: queues.reduce((sum, { lag }) => sum + lag, 0), queues }
  }

  async offsets(group: string): Promise<QueueProgress[]> {
    return (await shown(this.serving())).flatMap(({ node, services }) =>
      groupProgress(node.brokerName, services, group),
    )
  }

  clients(group: string): GroupClient[] {
    return this.serving().flatMap(({ brokerName, services }) =>
      services === null ? [] : groupClients(brokerName, services, group),
    )
  }

  replication(): Replication[] {
    return this.masters.map((master) => replicationOf(master, this.slavesOf(master)))
  }

  async inSync(options: WaitOptions = {}): Promise<void> {
    const what = 'a fully caught-up, in-sync slave'
    const brokers = [...this.brokers, ...(this.otherSite?.brokers ?? [])]
    const isInSync = (): boolean =>
      this.slaves.every((slave) => this.hasEverything(slave)) &&
      (this.otherSite === null || areStandbysCurrent(brokers))
    await this.waitFor(isInSync, {
      what,
      ...options,
    })
  }

  waitFor<T>(predicate: () => T | Promise<T>, options: WaitOptions = {}): Promise<NonNullable<T>> {
    return waitFor(predicate, options)
  }

  close(): Promise<void> {
    this.closing ??= this.end()
    return this.closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  private get nodes(): (BrokerNode | NamesrvNode | WitnessNode)[] {
    return [...this.nameserverNodes, ...this.brokers, ...this.witnesses]
  }

  private slavesOf({ index }: BrokerNode): BrokerNode[] {
    return this.slaves.filter((slave) => slave.index === index)
  }

  /** Finds the master of a broker's group. Undefined while a Raft group has none. */
  private masterOf({ index }: BrokerNode): BrokerNode | undefined {
    return this.masters.find((master) => master.index === index)
  }

  /** Whether a Raft group can elect a master: a majority runs, including a member that is not stale. */
  private mayElect(index: number): boolean {
    const brokers = this.brokers.filter((one) => one.index === index)
    if (brokers.every((one) => !one.isRunning || one.isPaused || one.isStale || one.isStandby))
      return false
    const group = [...brokers, ...this.witnesses.slice(index, index + 1)]
    return (
      group.filter(({ isPaused, isRunning }) => isRunning && !isPaused).length * 2 > group.length
    )
  }

  /** For each master the broker to ask: the master itself when it runs, else one of its slaves that runs. */
  private serving(): BrokerNode[] {
    const all = Array.from({ length: this.settings.masters }, (_, index) => {
      const ofOne = this.brokers.filter((one) => one.index === index && one.isRunning)
      return ofOne.find(({ role }) => role === 'master') ?? ofOne[0]
    })
    return all.filter((one) => one !== undefined)
  }

  /**
   * Whether a slave has everything that its master has. Also true when there is nothing to wait for, because the slave
   * or its master is down.
   */
  private hasEverything(slave: BrokerNode): boolean {
    const master = this.masterOf(slave)
    if (slave.isRebooting) return false
    if (master === undefined) return !this.mayElect(slave.index)
    if (!slave.isRunning || master.services === null) return true
    const { inSync, lag, state } = replicationOf(master, [slave]).slaves[0]!
    return inSync && lag === 0 && state === 'following' && slave.hasTopicsOf(master.services)
  }

  private async end(): Promise<void> {
    this.faults.clear()
    // Brokers would wait for the answer of a paused NameServer when they unregister.
    await Promise.all(this.nodes.map((node) => node.resume()))
    await this.grpcNode?.stop()
    await Promise.all(this.stableAddresses.map((address) => address.close()))
    // Stop the brokers before the NameServers: a broker that unregisters from a dead NameServer runs into a time-out.
    const stops: PromiseSettledResult<void>[] = await Promise.allSettled(
      this.standby ? [this.standby.close()] : [],
    )
    for (const nodes of [this.brokers, this.witnesses, this.nameserverNodes]) {
      stops.push(...(await Promise.allSettled(nodes.map((node) => node.stop({ graceMs: 0 })))))
      await Promise.all(nodes.map((node) => node.kill()))
    }
    await this.outside.kill()
    await this.machine.close()
    for (const stop of stops) if (stop.status === 'rejected') throw stop.reason
  }

  private async createTopic(name: string, options: ClusterTopicOptions = {}): Promise<void> {
    if (this.closing !== null) throw new ApogeeError('CLUSTER_CLOSED', 'the cluster is closed')
    await Promise.all(this.masters.map((broker) => broker.createTopics([[name, options]])))
    this.declaredTopics.set(name, options)
    await this.waitForReplication()
  }

  private async createForLookup(topic: string): Promise<void> {
    await Promise.all(this.masters.map((master) => master.createForLookup(topic)))
  }

  private cut(node: string | undefined): number {
    return this.nodes
      .filter(({ name }) => node === undefined || name === node)
      .reduce((sum, one) => sum + one.cutConnections(), 0)
  }

  /**
   * Waits until clients can find every broker that runs and slaves follow their masters. Rejects with
   * CLUSTER_NOT_REGISTERED, CLUSTER_NOT_REPLICATED.
   */
  private async ready(): Promise<void> {
    await this.waitForRegistration(this.brokers)
    await this.waitForReplication()
    if (this.settings.mode === 'raft') await this.waitForLeaderRoutes()
    const hasJoined = ({ isPaused, server }: WitnessNode, index: number): boolean => {
      const isLed = this.masters.some((one) => one.index === index && !one.isPaused)
      return !isLed || isPaused || !this.faults.cables.isSound || !server?.node?.notReady
    }
    const what = 'each witness to join its Raft group'
    await waitFor(() => this.witnesses.every(hasJoined), { what, timeoutMs: REGISTERED_MS })
  }

  /** Waits until every running NameServer knows each of these brokers that runs. Rejects with CLUSTER_NOT_REGISTERED. */
  private async waitForRegistration(brokers: readonly BrokerNode[]): Promise<void> {
    // During a partition planned by the test, brokers may be unable to register.
    if (!this.faults.cables.isWhole) return
    const count = this.nameserverNodes.filter((one) => one.isRunning && !one.isPaused).length
    for (const broker of brokers) {
      // A Raft member that has started without a quorum registers only once it has a leader.
      const isMember = this.settings.mode === 'raft' && !broker.isStandby
      if (isMember && !this.mayElect(broker.index)) continue
      if (await broker.waitForRegistration(count, REGISTERED_MS)) continue
      const text = `${broker.name} is not registered with ${count} NameServers`
      throw new ApogeeError('CLUSTER_NOT_REGISTERED', text)
    }
  }

  /**
   * Waits until every running NameServer has each Raft leader as a master. A member that was elected after it had
   * registered is listed as a slave until its next registration arrives. Rejects with CLUSTER_NOT_REGISTERED.
   */
  private async waitForLeaderRoutes(): Promise<void> {
    const isInRoutes = ({ address, brokerName }: BrokerNode): boolean =>
      this.nameserverNodes.every(
        ({ isPaused, server }) => isPaused || (server?.hasMaster(brokerName, address) ?? true),
      )
    const isReady = ({ index }: BrokerNode): boolean =>
      !this.faults.cables.isSound ||
      !this.mayElect(index) ||
      this.masters.some((master) => master.index === index && isInRoutes(master))
    try {
      await waitFor(() => this.brokers.every(isReady), { timeoutMs: REGISTERED_MS })
    } catch (cause) {
      const text = 'the leader of a Raft group is not registered with every running NameServer'
      throw new ApogeeError('CLUSTER_NOT_REGISTERED', text, { cause })
    }
  }

  /**
   * Waits until slaves are in sync and have the topics of their masters. Does not wait during a partition or lag that
   * the test has planned. Rejects with CLUSTER_NOT_REPLICATED.
   */
  private async waitForReplication(): Promise<void> {
    const pending = (): BrokerNode[] =>
      this.faults.cables.isSound
        ? this.slaves.filter((slave) => {
            const master = this.masterOf(slave)
            return master === undefined ? this.mayElect(slave.index) : isBehind(slave, master)
          })
        : []
    try {
      await waitFor(() => pending().length === 0, { timeoutMs: REGISTERED_MS })
    } catch (cause) {
      const [slave] = pending()
      if (slave === undefined) return
      const master = this.masterOf(slave)
      const found = master && replicationOf(master, [slave]).slaves[0]
      const { problem, state } = found ?? { problem: null, state: 'no master' }
      const why = problem === null ? state : `${problem.message} [${problem.code}]`
      const text = `${slave.name} is not replicating from its master: ${why}`
      throw new ApogeeError('CLUSTER_NOT_REPLICATED', text, { cause })
    }
  }

  private namesrvNode(index: number): NamesrvNode {
    const { root } = this.machine
    const isVirtual = this.settings.time === 'virtual'
    const { settings } = this
    const accessValues = (): AccessValues =>
      accessValuesOf(
        brokerConfig(settings, { index: 0, brokerId: 0 }, placeholders(settings)).values,
      )
    const onMissingRoute = (topic: string): Promise<void> | null =>
      settings.lookupCreatesTopics ? this.createForLookup(topic) : null
    const deps = { ...this.nodeDeps(`namesrv-${index + 1}`), accessValues, onMissingRoute }
    return new NamesrvNode(index, root, isVirtual, deps)
  }

  private brokerDeps(brokerName: string, place: BrokerPlace): BrokerNodeDeps {
    const name = nodeNameOf(brokerName, place.brokerId)
    const storePathRootDir = `${this.machine.root}/${name}`
    return {
      ...this.nodeDeps(name),
      brokerName,
      place,
      peerPort: () =>
        this.settings.mode === 'raft' ? (this.peerPorts[place.index]?.[place.brokerId] ?? 0) : null,
      topics: this.declaredTopics,
      config: () => {
        const namesrvAddr = this.nameservers.join(';')
        const peerPorts = this.peerPorts[place.index] ?? []
        return brokerConfig(this.settings, place, {
          namesrvAddr,
          storePathRootDir,
          peerPorts,
          haListenPort: this.haPorts.get(name),
          stableKeys: this.stableAddresses[place.index]?.keysOf(place.brokerId),
        })
      },
    }
  }

  private newGrpcNode(): GrpcNode {
    const { log } = this.nodeDeps('grpc')
    const nameservers = (): string[] => this.nameservers
    const brokerValues = (): BrokerConfigValues => this.brokers[0]!.newConfig().values
    const control = () =>
      this.brokers.find(({ services }) => services !== null)?.services?.access ?? null
    return new GrpcNode(this.machine, { log, nameservers, brokerValues, control })
  }

  private nodeDeps(node: string): NodeDeps {
    const { machine, settings } = this
    const label = settings.standbyOf ? `standby/${node}` : node
    const log = settings.logger === null ? silentLogger : named(settings.logger, label)
    const { faults, users } = this
    return { machine, disk: machine.disk(), faults, log, users, ready: () => this.ready() }
  }
}

/**
 * Lists the brokers by the brokerName in their configuration. Throws CLUSTER_OPTION_INVALID when a slave has another
 * brokerName than its master, or two masters have the same.
 */
function brokerPlaces(settings: ClusterSettings): [brokerName: string, place: BrokerPlace][] {
  const places: [string, BrokerPlace][] = []
  const facts = placeholders(settings)
  for (let index = 0; index < settings.masters; index++) {
    const { brokerName } = brokerConfig(settings, { index, brokerId: 0 }, facts).values
    for (let brokerId = 0; brokerId <= settings.slaves; brokerId++) {
      const own = brokerConfig(settings, { index, brokerId }, facts).values.brokerName
      if (own !== brokerName) throw invalid(`slave ${brokerId} of ${brokerName} is named ${own}`)
      places.push([brokerName, { index, brokerId }])
    }
  }
  const names = places.map(([brokerName, { brokerId }]) => nodeNameOf(brokerName, brokerId))
  if (new Set(names).size < names.length) throw invalid(`duplicate broker names: ${names.join()}`)
  return places
}

/** Stands for the addresses and ports that are chosen when the cluster starts. */
function placeholders({ slaves, witness }: ClusterSettings): BrokerFacts {
  const peerPorts = Array.from({ length: slaves + (witness ? 2 : 1) }, (_, i) => i + 1)
  return { namesrvAddr: '', storePathRootDir: '/', peerPorts }
}

/** Waits until the queues of these brokers contain everything that was acknowledged. Returns the brokers that run. */
async function shown(
  brokers: readonly BrokerNode[],
): Promise<{ node: BrokerNode; services: BrokerServices }[]> {
  await Promise.all(brokers.map(caughtUp))
  for (const { isPaused, services } of brokers)
    if (!isPaused && services?.expiry.isUsed) await services.lag.whenLoaded()
  return brokers.flatMap((node) => {
    const { services } = node
    return services === null ? [] : [{ node, services }]
  })
}

/**
 * Whether a slave could follow its master but does not yet, or lacks some of its topics. False for a slave in the state
 * `refused`: waiting does not help it.
 */
function isBehind(slave: BrokerNode, master: BrokerNode): boolean {
  if (slave.isRebooting) return true
  const [from, to] = [master.services, slave.services]
  if (from === null || to === null || master.isPaused || slave.isPaused) return false
  const { inSync, state } = replicationOf(master, [slave]).slaves[0]!
  if (state === 'refused') return false
  return !inSync || state !== 'following' || !slave.hasTopicsOf(from)
}

/** A logger that adds the field `node` to each line. */
function named(logger: Logger, node: string): Logger {
  return {
    debug: (fields, message) => logger.debug({ node, ...fields }, message),
    info: (fields, message) => logger.info({ node, ...fields }, message),
    warn: (fields, message) => logger.warn({ node, ...fields }, message),
    error: (fields, message) => logger.error({ node, ...fields }, message),
  }
}
