import type { IsRevoked } from '@apogee/access'
import { insert, type Logger, type Steps } from '@apogee/base'
import type { Clock } from '@apogee/env'
import { Action, type Caller, UNCHECKED_CALLER } from '@apogee/remoting'
import type { BrokerConfig } from '../config/broker-config.ts'
import {
  type ClientChannel,
  type ClientConnection,
  type ClientIdentity,
  ConnectionGroups,
  heardNow,
} from './client-channel.ts'

interface ProducerChannel extends ClientChannel {
  /** The senders of its heartbeats, by user. One connection can carry the requests of several users. */
  readonly callers: Map<string | null, Caller>
}

/** The order in which the clients of a group are asked about transactions. */
interface Turns {
  /** Null after a client has joined or left, until the next question. */
  members: readonly ProducerChannel[] | null
  next: number
}

/**
 * The producers of each group, as known from their heartbeats. Limit: registrationsPerConnectionMax. Java: ProducerManager.
 */
export class ProducerManager {
  private readonly config: BrokerConfig
  private readonly clock: Clock
  private readonly log: Logger
  private readonly groups = new Map<string, Map<ClientConnection, ProducerChannel>>()
  /** The clients of all groups, by client id. */
  private readonly clients = new Map<string, ProducerChannel>()
  private readonly connections: ConnectionGroups
  /** By group. A group has an entry after its first question. */
  private readonly turns = new Map<string, Turns>()

  constructor(config: BrokerConfig, deps: { clock: Clock; log: Logger }) {
    this.config = config
    this.clock = deps.clock
    this.log = deps.log
    this.connections = new ConnectionGroups((connection, left) => {
      for (const group of left) this.remove(group, connection)
    })
  }

  /** The channels of each group; no group is without any. */
  all(): ReadonlyMap<string, ReadonlyMap<ClientConnection, ClientChannel>> {
    return this.groups
  }

  channels(group: string): ReadonlyMap<ClientConnection, ClientChannel> | undefined {
    return this.groups.get(group)
  }

  /** Whether a client of the group is connected that can be asked about a transaction of the topic. */
  hasChannel(group: string, topic: string): boolean {
    for (const channel of this.groups.get(group)?.values() ?? [])
      if (canBeAsked(channel, topic)) return true
    return false
  }

  /** A connected client of the group that may send to the topic; another one at each call, so that they take turns. */
  availableChannel(group: string, topic: string): ClientChannel | undefined {
    const channels = this.groups.get(group)
    if (channels === undefined) return undefined
    const turns = this.turns.get(group) ?? insert(this.turns, group, { members: null, next: 0 })
    // A group can have thousands of clients, too many to list them for each question.
    turns.members ??= [...channels.values()]
    const { members } = turns
    for (let tries = 0; tries < members.length; tries++) {
      const channel = members[turns.next % members.length]!
      turns.next = (turns.next + 1) % members.length
      if (canBeAsked(channel, topic)) return channel
    }
    return undefined
  }

  /** The producer with this client id, in any group. When there are several, the last one of the first user to join. */
  findChannel(clientId: string): ClientChannel | undefined {
    return this.clients.get(clientId)
  }

  /** Takes a heartbeat. Returns false when the connection is already in registrationsPerConnectionMax groups. */
  register(group: string, client: ClientIdentity, caller: Caller = UNCHECKED_CALLER): boolean {
    const known = this.groups.get(group)?.get(client.connection)
    const heard = heardNow(this.clock)
    if (known !== undefined) {
      Object.assign(known, heard)
      known.callers.set(caller.user, caller)
      // The client may have had a newer connection, which is closed by now.
      if (!this.clients.has(known.clientId)) this.clients.set(known.clientId, known)
      return true
    }
    const { enableRegisterProducer, rejectTransactionMessage } = this.config.values
    if (!enableRegisterProducer && rejectTransactionMessage) return true
    const joined = this.connections.count(client.connection)
    if (joined >= this.config.values.registrationsPerConnectionMax) return false
    const channels = this.groups.get(group) ?? insert(this.groups, group, new Map())
    const channel = { ...client, ...heard, callers: new Map([[caller.user, caller]]) }
    channels.set(client.connection, channel)
    this.membersChanged(group)
    if (!this.isOfOtherUser(client.clientId, caller)) this.clients.set(client.clientId, channel)
    this.connections.join(client.connection, group)
    const { clientId, connection } = client
    const remoteAddress = connection.remoteAddress
    this.log.debug(
      { event: 'producer_joined', group, clientId, remoteAddress },
      'A producer registered with the broker',
    )
    return true
  }

  /** Whether the connection has joined any group. */
  hasMember(connection: ClientConnection): boolean {
    return this.connections.count(connection) > 0
  }

  unregister(group: string, connection: ClientConnection): void {
    this.connections.leave(connection, group)
    this.remove(group, connection)
  }

  *revoke(isRevoked: IsRevoked): Steps {
    for (const [group, channels] of this.groups) {
      for (const [connection, { callers }] of channels) {
        for (const [user, caller] of callers) if (isRevoked(caller)) callers.delete(user)
        if (callers.size === 0) this.unregister(group, connection)
        yield
      }
    }
  }

  /** Removes clients without a heartbeat for channelExpiredTimeout, and closes their connections. */
  *removeExpired(): Steps {
    const deadline = this.clock.monotonicMs() - this.config.values.channelExpiredTimeout
    for (const [group, channels] of this.groups) {
      for (const [connection, channel] of channels) {
        yield
        if (channel.heardMs >= deadline || channels.get(connection) !== channel) continue
        const { clientId } = channel
        this.log.warn(
          { event: 'producer_expired', group, clientId },
          'A producer sent no heartbeat within channelExpiredTimeout; its connection is closed',
        )
        this.unregister(group, connection)
        connection.close('no heartbeat')
      }
    }
  }

  /** Replies go to a client id, so a user cannot take over the id that another one is connected with. */
  private isOfOtherUser(clientId: string, { user }: Caller): boolean {
    const callers = this.clients.get(clientId)?.callers
    return (
      callers !== undefined && !callers.has(user) && [...callers.keys()].some((one) => one !== null)
    )
  }

  private remove(group: string, connection: ClientConnection): void {
    const channels = this.groups.get(group)
    const channel = channels?.get(connection)
    if (channels === undefined || channel === undefined) return
    channels.delete(connection)
    if (channels.size > 0) this.membersChanged(group)
    else {
      this.groups.delete(group)
      this.turns.delete(group)
    }
    const { clientId } = channel
    const isLast = this.connections.count(connection) === 0
    if (isLast && this.clients.get(clientId)?.connection === connection) {
      this.clients.delete(clientId)
    }
  }

  private membersChanged(group: string): void {
    const turns = this.turns.get(group)
    if (turns !== undefined) turns.members = null
  }
}

/** Anybody may join a producer group, and a check contains the half message. */
function canBeAsked({ callers, connection }: ProducerChannel, topic: string): boolean {
  if (!connection.open) return false
  for (const caller of callers.values()) if (caller.may('Topic', topic, Action.Pub)) return true
  return false
}
