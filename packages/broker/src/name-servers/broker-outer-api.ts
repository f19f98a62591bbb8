import type { Logger } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import {
  type ExtFields,
  encodeClaim,
  encodeHeader,
  judgeClaim,
  UnRegisterBrokerRequestHeader,
} from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { TopicChange, TopicConfigManager } from '../topic/topic-config-manager.ts'
import { KnownMaster } from './known-master.ts'
import { type Holder, NameServerLink } from './name-server-link.ts'
import { NameServerList } from './name-server-list.ts'
import type { OwnClaim } from './own-claim.ts'
import { type BrokerAddresses, RegistrationBuilder } from './registration.ts'

const PERIOD_MIN_MS = 10_000
const PERIOD_MAX_MS = 60_000
/**
 * How often a slave without a master registers, to hear of one. Each 6,000 topics make the interval a second
 * longer.
 */
const SEARCH_MS = 2000
const SEARCH_TOPICS_PER_MS = 6
/** How long `waitUntilRegistered` waits at most for the NameServers' responses. */
const REGISTERED_WAIT_MS = 3000

/**
 * Keeps this broker registered at all its NameServers. It registers all topics at the start and in each
 * registerNameServerPeriod (see RegistrationPlan). Changed and deleted topics are registered at once. A NameServer that is
 * down does not delay the others.
 *
 * The responses to a slave tell it where its master is. A slave's topics are copies of the master's, so their changes are
 * not registered at once, only with the next period. Java: BrokerOuterAPI, BrokerController's registerBrokerAll.
 */
export class BrokerOuterApi {
  /** On a slave: where the master is, according to the NameServers. */
  readonly master: KnownMaster = new KnownMaster()
  /** Called when `master` has changed. */
  onMaster: () => void = () => {}
  /** host:port of the master to which this one has given way; null when there is none. MasterAdmission sets it. */
  replacedBy: string | null = null
  private readonly config: BrokerConfig
  private readonly deps: OuterDeps
  private readonly list: NameServerList
  private links: NameServerLink[] = []
  /** Whether the broker is to be registered: from `announce` or `start` until `stop`. */
  private isOpen = false
  /** Callers of `waitUntilRegistered` that wait for the first lookups of names. */
  private readonly awaitingLookups = new Set<() => void>()
  private readonly answerListeners = new Set<() => void>()
  private addresses: BrokerAddresses | null = null
  private builder: RegistrationBuilder | null = null
  private timer: Timer | null = null
  private isSearching = false

  constructor(config: BrokerConfig, deps: OuterDeps) {
    this.config = config
    this.deps = deps
    this.list = new NameServerList({
      ...deps,
      isReached: (server) => this.links.some((link) => link.address === server && link.registered),
      onChange: () => this.followList(),
    })
    deps.claim.onChange = () => this.registerNow()
    config.onChange((keys) => {
      if (!this.isOpen || !keys.includes('namesrvAddr')) return
      this.list.replace(config.nameServers)
    })
  }

  /**
   * Registers a broker that does not take messages yet: its topics are not writable, but slaves find their master. Call
   * `start` when the broker is ready.
   */
  announce(addresses: BrokerAddresses): void {
    this.open(addresses, true)
  }

  /** Registers this broker, and keeps it registered until `stop`. Needs open ports, because `addresses` contain them. */
  start(addresses: BrokerAddresses): void {
    if (this.builder === null || !this.isOpen) this.open(addresses, false)
    else {
      this.builder.isRetired = false
      // A new version makes the NameServers replace all topics of this broker.
      this.deps.topics.touch()
    }
  }

  private open(addresses: BrokerAddresses, isRetired: boolean): void {
    this.addresses = addresses
    const { topics } = this.deps
    const isFirst = this.builder === null
    this.builder = new RegistrationBuilder(this.config, topics, addresses, this.deps.claim)
    this.builder.isRetired = isRetired
    this.isOpen = true
    // A NameServer may still hold the topics from before the last stop. It takes the new ones only with a new version.
    if (!this.isSlave) topics.dataVersion.next()
    if (isFirst) {
      topics.onChange((change) => {
        if (!this.isSlave) this.topicsChanged(change)
      })
    }
    this.list.replace(this.config.nameServers)
    this.registerLater()
  }

  /** Registers with the NameServers that are new in the list, and unregisters from those that have left it. */
  private followList(): void {
    const { servers, isResolving } = this.list
    if (this.isOpen) {
      // A name that is being resolved may stand for a NameServer that was listed by its address before.
      const dropped = this.links.filter(({ address }) => !servers.delete(address) && !isResolving)
      this.links = this.links.filter((link) => !dropped.includes(link))
      for (const link of dropped) this.drop(link)
      const added = [...servers].map((address) => this.link(address))
      this.links.push(...added)
      for (const link of added) link.registerAll()
    }
    if (isResolving) return
    const waiting = [...this.awaitingLookups]
    this.awaitingLookups.clear()
    for (const goOn of waiting) goOn()
  }

  private drop(link: NameServerLink): void {
    const { address } = link
    this.deps.log.info(
      { event: 'name_server_dropped', nameServer: address },
      'namesrvAddr no longer resolves to this NameServer; the broker unregisters from it',
    )
    link.unregister(this.unregisterFields(), () => {
      if (!this.list.servers.has(address)) link.disconnect()
    })
    if (this.isSlave && this.master.answered(address, null, null)) this.onMaster()
  }

  /** Registers this broker at once, after its Raft group has given it another role. */
  roleChanged(): void {
    this.deps.claim.setServing(false)
    for (const link of this.links) link.holder = null
    this.registerNow()
  }

  /** Registers the addresses that this broker advertises now, and then removes `formerAddr` from the NameServers. */
  addressChanged(formerAddr: string): void {
    const knowing = this.links.filter((link) => link.registered)
    this.registerNow()
    for (const link of knowing) {
      link.whenRegistered(() => {
        if (formerAddr !== this.addresses!.brokerAddr)
          link.forget(this.unregisterFields(formerAddr))
      })
    }
  }

  /** Registers all topics at once, unless the broker is not to be registered. */
  registerNow(): void {
    if (!this.isOpen) return
    this.timer?.cancel()
    this.registerAll()
  }

  /** Calls `listener` whenever a NameServer has accepted or refused this broker. Returns a function that ends this. */
  onAnswer(listener: () => void): () => void {
    this.answerListeners.add(listener)
    return () => this.answerListeners.delete(listener)
  }

  /** The brokers that NameServers have in the place of this one, according to their last answers. */
  get holders(): Holder[] {
    return this.links.flatMap(({ holder }) => holder ?? [])
  }

  /** While true, a slave registers more often, to hear of a master soon. */
  set searching(isSearching: boolean) {
    if (isSearching === this.isSearching || this.deps.isStandby === true) return
    this.isSearching = isSearching
    if (this.timer === null || !isSearching) return
    this.timer.cancel()
    this.registerLater()
  }

  /** How many NameServers hold this broker's topics at the moment. */
  get registeredCount(): number {
    return this.links.filter((link) => link.hasAllTopics).length
  }

  /** Whether a NameServer behind one of these entries of namesrvAddr holds this broker's topics. */
  isRegisteredAt(entries: readonly string[]): boolean {
    const registered = this.links.filter((link) => link.hasAllTopics)
    return registered.some(({ address }) =>
      entries.some((entry) => this.list.leadsTo(entry, address)),
    )
  }

  /** host:port of the broker that has this broker's place at all NameServers that answer; null when there is none. */
  get refusedFor(): string | null {
    return this.replacedBy ?? (this.registeredCount > 0 ? null : (this.holders[0]?.address ?? null))
  }

  /** The `holders` that have succeeded this master. */
  get successors(): Holder[] {
    const { current } = this.deps.claim
    return this.holders.filter(({ claim }) => judgeClaim(current, claim) === 'superseded')
  }

  /** A name or URL that has no address yet counts as one NameServer. 0 after `stop`. */
  get nameServerCount(): number {
    const known = this.links.length + this.list.unknownCount
    return known === 0 && this.isOpen && this.config.hasNameServers ? 1 : known
  }

  /** Resolves when every NameServer that can be reached has taken all changes made so far, after `limitMs` in any case. */
  waitUntilRegistered(limitMs: number = REGISTERED_WAIT_MS): Promise<void> {
    if (this.nameServerCount === 0) return Promise.resolve()
    return new Promise((resolve) => {
      const timer = this.deps.clock.after(limitMs, () => {
        this.awaitingLookups.delete(awaitAnswers)
        resolve()
      })
      const awaitAnswers = (): void => {
        const answers = this.links.map(
          (link) => new Promise<void>((done) => link.whenRegistered(done)),
        )
        void Promise.all(answers).then(() => {
          timer.cancel()
          resolve()
        })
      }
      if (this.list.isResolving) this.awaitingLookups.add(awaitAnswers)
      else awaitAnswers()
    })
  }

  /**
   * Tells all NameServers that this broker's topics are not writable any more. Producers then turn to other brokers, while
   * consumers read on. Resolves as `waitUntilRegistered` does. Does nothing on a slave, whose topics are never writable.
   */
  retire(): Promise<void> {
    if (this.isSlave || this.builder === null || !this.isOpen) return Promise.resolve()
    this.builder.isRetired = true
    // A new version makes the NameServers replace all topics of this broker.
    this.deps.topics.touch()
    return this.waitUntilRegistered()
  }

  /** Registers the topics of a master as not writable, or as writable again. */
  pauseWrites(isPaused: boolean): void {
    if (this.builder === null) return
    this.builder.isPaused = isPaused
    this.deps.topics.touch()
  }

  /** Unregisters this broker at all NameServers. Resolves when each of them has answered, after 3 s in any case. */
  stop(): Promise<void> {
    this.timer?.cancel()
    this.timer = null
    const links = this.links
    this.links = []
    this.isOpen = false
    this.deps.claim.setServing(false)
    this.list.replace([])
    const unregistrations = links.map(
      (link) => new Promise<void>((resolve) => link.unregister(this.unregisterFields(), resolve)),
    )
    return Promise.all(unregistrations).then(() => undefined)
  }

  private unregisterFields(brokerAddr: string = this.addresses!.brokerAddr): ExtFields {
    const { brokerName, brokerClusterName: clusterName, brokerId } = this.config.values
    const header = { brokerName, brokerAddr, clusterName, brokerId }
    const fields = encodeHeader(UnRegisterBrokerRequestHeader, header)
    return new Map([...fields, ...encodeClaim(this.deps.claim.current)])
  }

  private get isSlave(): boolean {
    return this.config.values.brokerId !== 0
  }

  private link(address: string): NameServerLink {
    const builder = this.builder!
    const { client, clock, log, topics } = this.deps
    return new NameServerLink(address, {
      client,
      clock,
      log,
      brokerAddr: () => this.addresses!.brokerAddr,
      plan: builder.plan(),
      build: (part) => builder.build(part),
      heartbeat: () => builder.heartbeat(),
      heartbeatMs: this.config.values.brokerHeartbeatInterval,
      timeoutMs: () => this.config.values.registerBrokerTimeoutMills,
      ordered: (names) => {
        if (!this.isSlave) topics.updateOrderTopics(names)
      },
      master: (masterAddr, haServerAddr) => {
        if (this.deps.isStandby === true) return
        if (this.isSlave && this.master.answered(address, masterAddr, haServerAddr)) this.onMaster()
      },
      answered: (isAccepted) => this.answered(isAccepted),
    })
  }

  private answered(isAccepted: boolean): void {
    if (isAccepted) this.deps.claim.setServing(!this.isSlave && !this.builder!.isRetired)
    for (const listener of this.answerListeners) listener()
  }

  private registerAll(): void {
    for (const link of this.links) link.registerAll()
    this.registerLater()
  }

  private registerLater(): void {
    this.timer = this.deps.clock.after(this.periodMs(), () => this.registerAll())
  }

  private periodMs(): number {
    const period = this.config.values.registerNameServerPeriod
    const usualMs = Math.min(Math.max(period, PERIOD_MIN_MS), PERIOD_MAX_MS)
    if (!this.isSearching || !this.isSlave) return usualMs
    return Math.min(usualMs, SEARCH_MS + this.deps.topics.size / SEARCH_TOPICS_PER_MS)
  }

  private topicsChanged({ changed, deleted, isTouch }: TopicChange): void {
    for (const link of this.links) {
      if (isTouch === true) link.registerAll()
      else link.registerTopics(changed, deleted)
    }
  }
}

export interface OuterDeps {
  /** A standby's master is at the other site, whatever its own NameServers report. */
  isStandby?: boolean
  client: Pick<RemotingClient, 'connection' | 'resolve'>
  clock: Clock
  log: Logger
  topics: TopicConfigManager
  claim: Pick<OwnClaim, 'current' | 'onChange' | 'setServing'>
}
