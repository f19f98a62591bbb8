import type { IsRevoked } from '@apogee/access'
import type { Logger, Steps } from '@apogee/base'
import type { Clock } from '@apogee/env'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import {
  type ClientChannel,
  type ClientConnection,
  type ClientIdentity,
  ConnectionGroups,
  heardNow,
} from './client-channel.ts'
import { type ConsumeMode, ConsumerGroupInfo, isProxied } from './consumer-group-info.ts'
import { findDuplicates } from './duplicate-clients.ts'
import type { FilterCompiler, SubscriptionFields } from './filter-compiler.ts'
import { MemberNotifier } from './member-notifier.ts'
import { Subscription } from './subscription.ts'

/** A consumer's heartbeat for one group. */
export interface ConsumerRegistration {
  readonly group: string
  readonly client: ClientIdentity
  readonly mode: ConsumeMode
  readonly grant?: ClientChannel['grant']
  /** `null`: the client says that its subscriptions have not changed (heartbeat V2). */
  readonly subscriptions: readonly SubscriptionFields[] | null
  /** See ConsumerGroupInfo. Null for a member behind a proxy, which does not change it. */
  readonly fingerprint: number | null
  /** Whether the members of the group want to be told of changes in its membership. */
  readonly notify: boolean
}

/**
 * The consumers of each group, as known from their heartbeats, and the group's subscriptions. When a member joins or
 * leaves, all members are told (see MemberNotifier). They are not told of members behind a proxy, which get no share of
 * the queues. Limit: registrationsPerConnectionMax. Java: ConsumerManager, DefaultConsumerIdsChangeListener.
 */
export class ConsumerManager {
  /** Called with each subscription that a new one of the same group and topic has replaced. */
  onReplaced: (subscription: Subscription) => void = () => {}
  private readonly config: BrokerConfig
  private readonly clock: Clock
  private readonly log: Logger
  private readonly compiler: FilterCompiler
  private readonly stats: BrokerStats
  private readonly groups = new Map<string, ConsumerGroupInfo>()
  private readonly groupsOfTopic = new Map<string, Set<string>>()
  private readonly connections: ConnectionGroups
  private readonly notifier: MemberNotifier

  constructor(
    config: BrokerConfig,
    deps: { clock: Clock; log: Logger; compiler: FilterCompiler; stats: BrokerStats },
  ) {
    this.config = config
    this.clock = deps.clock
    this.log = deps.log
    this.compiler = deps.compiler
    this.stats = deps.stats
    this.notifier = new MemberNotifier(deps.clock, this.groups)
    this.connections = new ConnectionGroups((connection, left) => {
      for (const group of left) this.remove(group, connection, true)
    })
  }

  get(group: string): ConsumerGroupInfo | undefined {
    return this.groups.get(group)
  }

  all(): ReadonlyMap<string, ConsumerGroupInfo> {
    return this.groups
  }

  findChannel(group: string, clientId: string): ClientChannel | undefined {
    return this.groups.get(group)?.findChannel(clientId)
  }

  findSubscription(group: string, topic: string): Subscription | undefined {
    return this.groups.get(group)?.subscriptions.get(topic)
  }

  /** Number of topics that a group subscribes to; 0 when none of its clients is online. */
  subscriptionCount(group: string): number {
    return this.groups.get(group)?.subscriptions.size ?? 0
  }

  /** The groups with a subscription to the topic. */
  queryTopicConsumeByWho(topic: string): string[] {
    return [...(this.groupsOfTopic.get(topic) ?? [])]
  }

  /** Takes a heartbeat. Returns false when the connection is already in registrationsPerConnectionMax groups. */
  register(registration: ConsumerRegistration): boolean {
    const { group, client, mode, subscriptions } = registration
    let info = this.groups.get(group)
    if (!info?.channels.has(client.connection)) {
      const joined = this.connections.count(client.connection)
      if (joined >= this.config.values.registrationsPerConnectionMax) return false
      this.connections.join(client.connection, group)
    }
    if (info === undefined) {
      info = new ConsumerGroupInfo(group, mode)
      this.groups.set(group, info)
    }
    info.fingerprint = registration.fingerprint ?? info.fingerprint
    let changed = info.updateChannel(client, mode, heardNow(this.clock))
    info.channels.get(client.connection)!.grant = registration.grant
    if (changed)
      this.log.info(
        { event: 'consumer_joined', group, ...logFields(client) },
        'A consumer joined its group',
      )
    if (subscriptions !== null) {
      const update = info.updateSubscriptions(client, subscriptions, (data) =>
        this.subscribe(group, data),
      )
      for (const topic of update.added) this.indexTopic(topic, group)
      for (const topic of update.removed) this.unindexTopic(topic, group)
      for (const subscription of update.replaced) this.onReplaced(subscription)
      changed ||= update.changed
    }
    if (changed && registration.notify && !isProxied(client)) this.notifyLater(group)
    return true
  }

  /**
   * Whether a direct member must send all its subscriptions (heartbeat V2). It must when the group has another fingerprint
   * than its heartbeat, or when the heartbeat is without subscriptions and no direct member's are known here. To be called
   * before the heartbeat is registered.
   */
  lacksSubscriptions(group: string, fingerprint: number, withoutSub: boolean): boolean {
    const info = this.groups.get(group)
    if (withoutSub && !info?.hasDirectSubscriptions) return true
    const known = info?.fingerprint ?? fingerprint
    return fingerprint !== 0 && known !== fingerprint
  }

  /** Whether the connection has joined any group. */
  hasMember(connection: ClientConnection): boolean {
    return this.connections.count(connection) > 0
  }

  unregister(group: string, connection: ClientConnection, notify: boolean): void {
    this.connections.leave(connection, group)
    this.remove(group, connection, notify)
  }

  *revoke(isRevoked: IsRevoked): Steps {
    for (const [group, { channels }] of this.groups) {
      for (const [connection, { grant }] of channels) {
        if (grant && isRevoked(grant.caller, group, grant.topics))
          this.unregister(group, connection, true)
        yield
      }
    }
  }

  /** The topics to which a heartbeat without subscriptions refers: those of the member, or else those of its group. */
  impliedTopics(group: string, connection: ClientConnection): readonly string[] {
    const info = this.groups.get(group)
    return info?.channels.get(connection)?.grant?.topics ?? [...(info?.subscriptions.keys() ?? [])]
  }

  /** Removes clients without a heartbeat for channelExpiredTimeout, and closes their connections. */
  *removeExpired(): Steps {
    const deadline = this.clock.monotonicMs() - this.config.values.channelExpiredTimeout
    for (const [group, info] of this.groups) {
      for (const [connection, channel] of info.channels) {
        yield
        if (channel.heardMs >= deadline || info.channels.get(connection) !== channel) continue
        this.log.info(
          { event: 'consumer_expired', group, ...logFields(channel) },
          'A consumer sent no heartbeat within channelExpiredTimeout and is removed from its group',
        )
        this.unregister(group, connection, true)
        connection.close('no heartbeat')
      }
    }
  }

  /** Finds client ids that several live processes use, and logs each when it is new or gains a process. */
  *reportDuplicates(): Steps {
    for (const [group, info] of this.groups) {
      yield
      const known = info.duplicates
      if (info.channels.size < 2 && known.size === 0) continue
      info.duplicates = findDuplicates(info.directChannels(), known)
      for (const [clientId, channels] of info.duplicates) {
        if (channels.every((channel) => known.get(clientId)?.includes(channel))) continue
        this.log.warn(
          {
            event: 'client_id_duplicate',
            group,
            clientId,
            addresses: info.duplicateAddrs(clientId),
          },
          'Several live consumers in a group have the same client id, so they are assigned the same queues',
        )
      }
    }
  }

  private remove(group: string, connection: ClientConnection, notify: boolean): void {
    const info = this.groups.get(group)
    const channel = info?.removeChannel(connection)
    if (info === undefined || channel === undefined) return
    this.log.info(
      { event: 'consumer_left', group, ...logFields(channel) },
      'A consumer left its group',
    )
    if (info.channels.size > 0) {
      if (notify && !isProxied(channel)) this.notifyLater(group)
      return
    }
    this.groups.delete(group)
    for (const topic of info.subscriptions.keys()) this.unindexTopic(topic, group)
  }

  private subscribe(group: string, data: SubscriptionFields): Subscription {
    return new Subscription(data, this.compiler, () => this.stats.group(data.topic, group))
  }

  private notifyLater(group: string): void {
    if (this.config.values.notifyConsumerIdsChangedEnable) this.notifier.changed(group)
  }

  private indexTopic(topic: string, group: string): void {
    const groups = this.groupsOfTopic.get(topic)
    if (groups === undefined) this.groupsOfTopic.set(topic, new Set([group]))
    else groups.add(group)
  }

  private unindexTopic(topic: string, group: string): void {
    const groups = this.groupsOfTopic.get(topic)
    if (groups?.delete(group) && groups.size === 0) this.groupsOfTopic.delete(topic)
  }
}

function logFields({ clientId, connection, version }: ClientIdentity): object {
  return { clientId, remoteAddress: connection.remoteAddress, version }
}
