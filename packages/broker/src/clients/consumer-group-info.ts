import type { ConsumeFromWhere, ConsumeType, MessageModel } from '@apogee/protocol'
import type { ClientChannel, ClientConnection, ClientIdentity, HeardAt } from './client-channel.ts'
import type { SubscriptionFields } from './filter-compiler.ts'
import { ProxiedClient } from './proxied-clients.ts'
import type { Subscription } from './subscription.ts'

/** How a group consumes. Each client says so in its heartbeats, and the latest heartbeat counts. */
export interface ConsumeMode {
  readonly consumeType: ConsumeType
  readonly messageModel: MessageModel
  readonly consumeFromWhere: ConsumeFromWhere
}

/**
 * The clients of a consumer group, and its subscriptions. Java: ConsumerGroupInfo.
 *
 * Direct members have a connection of their own, and may read by pull, which needs the subscriptions that are kept here.
 * Members behind a proxy read by POP, and each of their requests contains its own subscription. So while the group has a
 * direct member, members behind proxies change neither its mode nor the subscriptions that direct members have brought.
 */
export class ConsumerGroupInfo {
  readonly groupName: string
  mode: ConsumeMode
  /** Fingerprint of the subscriptions in the last heartbeat of a direct member (heartbeat V2). Null before the first. */
  fingerprint: number | null = null
  readonly subscriptions: Map<string, Subscription> = new Map()
  readonly channels: Map<ClientConnection, ClientChannel> = new Map()
  /** By client id: the channels of several live processes that use it, as of the last `reportDuplicates`. */
  duplicates: ReadonlyMap<string, readonly ClientChannel[]> = new Map()
  /** Number of direct members. */
  private directCount = 0
  /** By topic: the client whose subscription is in use, on its newest connection. */
  private readonly broughtBy = new Map<string, ClientIdentity>()
  /** By client id: the version of each topic's subscription in the client's last heartbeat. */
  private readonly said = new Map<string, ReadonlyMap<string, number>>()

  constructor(groupName: string, mode: ConsumeMode) {
    this.groupName = groupName
    this.mode = mode
  }

  get isBroadcasting(): boolean {
    return this.mode.messageModel === 'BROADCASTING'
  }

  /** Whether the subscriptions of direct members are here. Without such members they may be dropped at any time. */
  get hasDirectSubscriptions(): boolean {
    if (this.directCount === 0) return false
    for (const client of this.broughtBy.values()) if (!isProxied(client)) return true
    return false
  }

  /** Takes a client's heartbeat. Returns true when the client is new. */
  updateChannel(client: ClientIdentity, mode: ConsumeMode, heard: HeardAt): boolean {
    const isDirect = !isProxied(client)
    if (isDirect || this.directCount === 0) this.mode = mode
    const known = this.channels.get(client.connection)
    if (known !== undefined && known.clientId === client.clientId) {
      Object.assign(known, heard)
      return false
    }
    this.channels.set(client.connection, { ...client, ...heard, sinceMs: heard.heardMs })
    if (isDirect && known === undefined) this.directCount++
    for (const [topic, { clientId }] of this.broughtBy) {
      if (clientId === client.clientId) this.broughtBy.set(topic, client)
    }
    // One connection with two client ids in a group is a client error. Like Java's broker, do not report it as a change.
    return known === undefined || known.isAnonymous === true
  }

  /** Removes the client on this connection, and returns it. */
  removeChannel(connection: ClientConnection): ClientChannel | undefined {
    const channel = this.channels.get(connection)
    if (channel === undefined) return undefined
    this.channels.delete(connection)
    if (!isProxied(channel)) this.directCount--
    return channel
  }

  /**
   * Takes the subscriptions that a client sends, in place of the group's. Topics that the client does not name are dropped,
   * unless members of the other kind have brought them. `changed` says whether topics were added or removed; `replaced` are
   * the old subscriptions of the others that have changed.
   *
   * The version of a subscription is the time on its client's clock, which may be wrong or may be set back. A version that
   * differs from the client's last one therefore only means that the subscription has changed, and the latest heartbeat
   * counts. Versions of different clients are compared when a client is heard for the first time; after a restart of the
   * broker that is every client.
   */
  updateSubscriptions(
    client: ClientIdentity,
    subscriptions: readonly SubscriptionFields[],
    make: (data: SubscriptionFields) => Subscription,
  ): { changed: boolean; added: string[]; removed: string[]; replaced: Subscription[] } {
    const added: string[] = []
    const replaced: Subscription[] = []
    const named = new Set<string>()
    const before = this.said.get(client.clientId)
    this.remember(client.clientId, subscriptions)
    this.noteVersions(this.channels.get(client.connection)!, subscriptions)
    for (const data of subscriptions) {
      named.add(data.topic)
      const known = this.subscriptions.get(data.topic)
      if (known === undefined) added.push(data.topic)
      else if (!this.isReplaced(client, known, data, before?.get(data.topic))) continue
      else replaced.push(known)
      // Never lower the version. Pulls of clients whose clock is ahead name the higher one, and would be refused as newer
      // than this subscription.
      const subVersion = Math.max(data.subVersion, known?.data.subVersion ?? 0)
      this.subscriptions.set(data.topic, make({ ...data, subVersion }))
      this.broughtBy.set(data.topic, client)
    }
    const removed = [...this.subscriptions.keys()].filter(
      (topic) => !named.has(topic) && !this.isOfOtherKind(client, topic),
    )
    for (const topic of removed) {
      this.subscriptions.delete(topic)
      this.broughtBy.delete(topic)
    }
    return { changed: added.length > 0 || removed.length > 0, added, removed, replaced }
  }

  /** Returns the addresses of the processes that use a client id, if there are several. */
  duplicateAddrs(clientId: string): string[] | undefined {
    return this.duplicates.get(clientId)?.map(({ connection }) => connection.remoteAddress)
  }

  private noteVersions(channel: ClientChannel, subscriptions: readonly SubscriptionFields[]): void {
    const { heardMs, versions } = channel
    const text = versionsText(subscriptions)
    channel.versions = {
      text,
      heardMs,
      sinceMs: versions?.text === text ? versions.sinceMs : heardMs,
    }
  }

  private remember(clientId: string, subscriptions: readonly SubscriptionFields[]): void {
    this.said.set(clientId, new Map(subscriptions.map((data) => [data.topic, data.subVersion])))
    if (this.said.size <= 2 * this.channels.size + 1) return
    const clients = new Set([...this.channels.values()].map(({ clientId }) => clientId))
    for (const id of this.said.keys()) if (!clients.has(id)) this.said.delete(id)
  }

  /**
   * Whether `data` of `client` takes the place of `known`. `before` is the version in this client's last heartbeat. An
   * older version counts only when the client of the subscription in use has gone.
   */
  private isReplaced(
    client: ClientIdentity,
    { data: known }: Subscription,
    data: SubscriptionFields,
    before: number | undefined,
  ): boolean {
    if (this.isOfOtherKind(client, data.topic)) return !isProxied(client)
    if (before !== undefined && data.subVersion !== before) return true
    if (data.subVersion > known.subVersion) return true
    const owner = this.broughtBy.get(data.topic)
    return owner === undefined || !this.channels.has(owner.connection)
  }

  /**
   * Whether the subscription to the topic comes from a direct member and `client` is behind a proxy, or the other way
   * round. Returns false when the group has no member of the other kind any more.
   */
  private isOfOtherKind(client: ClientIdentity, topic: string): boolean {
    const owner = this.broughtBy.get(topic)
    if (owner === undefined || isProxied(owner) === isProxied(client)) return false
    return isProxied(owner) ? this.channels.size > this.directCount : this.directCount > 0
  }

  /** The newest connection of a client. An older one may be dead without having been closed. */
  findChannel(clientId: string): ClientChannel | undefined {
    let found: ClientChannel | undefined
    for (const channel of this.channels.values()) if (channel.clientId === clientId) found = channel
    return found
  }

  /**
   * The ids of the clients that share out the queues, each once. Apache's broker names a client once for each of its
   * connections. Members that share out the queues by such a list leave some queues without a consumer, until the dead
   * connection has expired. Clients behind a proxy read all queues by POP, and maybe seldom: they get no share.
   */
  clientIds(): string[] {
    const named = this.directChannels().filter(({ isAnonymous }) => !isAnonymous)
    return [...new Set(named.map(({ clientId }) => clientId))]
  }

  /** The members that keep their offsets themselves: a proxy keeps none for its clients. */
  directChannels(): ClientChannel[] {
    return [...this.channels.values()].filter((channel) => !isProxied(channel))
  }
}

export function versionsText(subscriptions: readonly SubscriptionFields[]): string {
  return String(subscriptions.map(({ subVersion }) => subVersion).sort((a, b) => a - b))
}

/** Whether a member is behind a proxy, which is the opposite of a direct member. */
export function isProxied({ connection }: ClientIdentity): boolean {
  return connection instanceof ProxiedClient
}
