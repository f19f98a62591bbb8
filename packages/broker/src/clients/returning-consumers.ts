import { insert, isMalformed } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import {
  type ClientTraits,
  ConsumerDescription,
  clientTraits,
  decodeBody,
  encodeHeader,
  GetConsumerRunningInfoRequestHeader,
  isSystemGroup,
  RequestCode,
  ResponseCode,
  TOOLS_GROUP,
} from '@apogee/protocol'
import { type Caller, mayConsume } from '@apogee/remoting'
import { type ClientConnection, type ClientIdentity, HEARTBEAT_DUE_MS } from './client-channel.ts'
import { type RegistrationDeps, register } from './client-manage.ts'
import { versionsText } from './consumer-group-info.ts'
import type { ConsumerManager } from './consumer-manager.ts'

const ANSWER_MS = 2000
/** A client that could not be registered from its answer is not asked again for this long. */
const PAUSE_MS = 10_000
/** Java repeats a failed pull after at most 3 s, so the other members return within this time. */
const RETURN_MS = 3500

/** The sender of a request. */
export interface Requester {
  readonly connection: ClientConnection
  readonly caller: Caller
  readonly language: number
  readonly version: number
}

/** One group on one connection. */
class Inquiry {
  /** Resolves when the client's answer has been handled; null unless the client is being asked. */
  pending: Promise<void> | null = null
  isCancelled = false
  pausedUntilMs = Number.NEGATIVE_INFINITY
  /** When the consumer pulled without being a member, which shows that it has queues. */
  returnedMs = Number.NEGATIVE_INFINITY
  /** Asks the consumer to rebalance, after the member list was withheld from it. */
  notice: Timer | null = null
}

/**
 * Registers Java consumers that pull without having sent a heartbeat. After a reconnect, Java sends one at once only if the
 * route names the broker by its IP address, and it omits the heartbeat for a new subscription version when another one is
 * in progress. The broker asks the client for the same facts, with GET_CONSUMER_RUNNING_INFO, so it never assumes a filter.
 *
 * Java 4 does not report its client id. Such a member is anonymous until its heartbeat, and is in no member list.
 */
export class ReturningConsumers {
  private readonly deps: RegistrationDeps
  private readonly clock: Clock
  private readonly inquiries = new WeakMap<ClientConnection, Map<string, Inquiry>>()

  constructor(deps: RegistrationDeps, clock: Clock) {
    this.deps = deps
    this.clock = clock
  }

  /** Whether the sender of a pull is not a member, and may be able to describe itself. Allocates nothing. */
  shouldAsk(connection: ClientConnection, traits: ClientTraits, group: string): boolean {
    return traits.describesItself && !this.isMember(connection, group)
  }

  /** Registers the sender of a pull with its current subscriptions. Returns null when it cannot be asked. Never rejects. */
  register(requester: Requester, group: string): Promise<void> | null {
    const { connection, language, version } = requester
    if (!clientTraits(language, version).describesItself) return null
    if (group === TOOLS_GROUP || isSystemGroup(group)) return null
    const inquiry = this.inquiryOf(connection, group)
    if (inquiry === null) return null
    if (inquiry.pending !== null) return inquiry.pending
    const nowMs = this.clock.monotonicMs()
    if (nowMs < inquiry.pausedUntilMs) return null
    inquiry.isCancelled = false
    inquiry.pending = this.ask(requester, group, inquiry).then(() => {
      inquiry.pending = null
    })
    return inquiry.pending
  }

  /**
   * Whether the member list must be withheld from a consumer, because it may lack members that have not returned yet. The
   * consumer then keeps its queues, instead of taking those of the others. It is asked to rebalance later.
   */
  mustKeepQueues(connection: ClientConnection, group: string): boolean {
    const inquiry = this.inquiries.get(connection)?.get(group)
    if (inquiry === undefined) return false
    const sinceMs = this.clock.monotonicMs() - inquiry.returnedMs
    if (sinceMs >= RETURN_MS) {
      // The heartbeat of an anonymous member notifies the group.
      return sinceMs < HEARTBEAT_DUE_MS && hasAnonymous(this.deps.consumers, group)
    }
    inquiry.notice ??= this.clock.after(RETURN_MS - sinceMs, () => {
      inquiry.notice = null
      askToRebalance(connection, group)
    })
    return true
  }

  /** Called when a consumer has given up its queues or left its group. An answer that is under way no longer counts. */
  released(connection: ClientConnection, group: string): void {
    const inquiry = this.inquiries.get(connection)?.get(group)
    if (inquiry === undefined) return
    inquiry.isCancelled = true
    inquiry.returnedMs = Number.NEGATIVE_INFINITY
  }

  /** Whether a consumer that loses its queues gets them back at once. Only push consumers then send a heartbeat. */
  async canRetakeQueues(connection: ClientConnection, group: string): Promise<boolean> {
    const description = await describe(connection, group)
    if (description === null) return true
    if (description.properties.PROP_CONSUME_TYPE === 'CONSUME_PASSIVELY') return true
    const clientId = this.clientIdOf(group, description)
    return clientId !== null && this.deps.consumers.findChannel(group, clientId) !== undefined
  }

  private isMember(connection: ClientConnection, group: string): boolean {
    return this.deps.consumers.get(group)?.channels.has(connection) === true
  }

  private async ask(requester: Requester, group: string, inquiry: Inquiry): Promise<void> {
    const { connection } = requester
    const heard = (): object | undefined =>
      this.deps.consumers.get(group)?.channels.get(connection)?.versions
    const before = heard()
    const isReturning = !this.isMember(connection, group)
    const description = await describe(connection, group)
    if (!connection.open || inquiry.isCancelled) return
    // A heartbeat that has arrived meanwhile may be newer than the answer.
    const isRegistered =
      description !== null && (heard() !== before || this.admit(requester, group, description))
    const nowMs = this.clock.monotonicMs()
    if (!isRegistered) inquiry.pausedUntilMs = nowMs + PAUSE_MS
    else if (isReturning) inquiry.returnedMs = nowMs
  }

  private admit(requester: Requester, group: string, description: ConsumerDescription): boolean {
    const { caller, connection, language, version } = requester
    const { properties, subscriptionSet } = description
    const { PROP_CONSUME_TYPE: consumeType, consumeFromWhere, messageModel, unitMode } = properties
    // Java 4 reports no settings for a subclass of its consumer.
    if (consumeType === null || messageModel === null) return false
    const topics = subscriptionSet.map(({ topic }) => topic)
    if (!mayConsume(caller, group, topics)) return false
    const known = this.deps.consumers.get(group)?.channels.get(connection)
    const clientId =
      known === undefined || known.isAnonymous
        ? this.clientIdOf(group, description)
        : known.clientId
    const client: ClientIdentity = {
      connection,
      clientId: clientId ?? `${connection.remoteAddress}@anonymous`,
      isAnonymous: clientId === null,
      language,
      version,
    }
    const mode = { consumeType, messageModel, consumeFromWhere, unitMode }
    const heartbeat = {
      clientID: client.clientId,
      consumerDataSet: [{ ...mode, groupName: group, subscriptionDataSet: subscriptionSet }],
      producerDataSet: [],
      heartbeatFingerprint: 0,
      withoutSub: false,
    }
    register(this.deps, heartbeat, client, caller)
    return this.isMember(connection, group)
  }

  /** Subscription versions identify a process that is a member on another connection. */
  private clientIdOf(group: string, description: ConsumerDescription): string | null {
    const { clientIP, enableStreamRequestType, instanceName, unitName } = description.properties
    if (clientIP !== null && instanceName !== null) {
      const parts = [clientIP, instanceName]
      if (unitName.trim() !== '') parts.push(unitName)
      if (enableStreamRequestType) parts.push('STREAM')
      return parts.join('@')
    }
    const text = versionsText(description.subscriptionSet)
    const members = this.deps.consumers.get(group)?.directChannels() ?? []
    const same = members.filter((one) => !one.isAnonymous && one.versions?.text === text)
    const ids = new Set(same.map(({ clientId }) => clientId))
    return ids.size === 1 ? same[0]!.clientId : null
  }

  private inquiryOf(connection: ClientConnection, group: string): Inquiry | null {
    let groups = this.inquiries.get(connection)
    if (groups === undefined) {
      groups = new Map()
      this.inquiries.set(connection, groups)
      connection.onClose(() => {
        for (const { notice } of this.inquiries.get(connection)!.values()) notice?.cancel()
      })
    }
    const known = groups.get(group)
    if (known !== undefined) return known
    if (groups.size >= this.deps.config.values.registrationsPerConnectionMax) return null
    return insert(groups, group, new Inquiry())
  }
}

export function askToRebalance(connection: ClientConnection, group: string): void {
  const fields = new Map([['consumerGroup', group]])
  connection.oneway(RequestCode.NOTIFY_CONSUMER_IDS_CHANGED, fields, null)
}

function hasAnonymous(consumers: ConsumerManager, group: string): boolean {
  const members = consumers.get(group)?.directChannels() ?? []
  return members.some(({ isAnonymous }) => isAnonymous === true)
}

/** Resolves to null when the client has no such consumer, or gives no usable answer. */
export function describe(
  connection: ClientConnection,
  group: string,
): Promise<ConsumerDescription | null> {
  // Java requires a client id, but does not compare it.
  const header = { consumerGroup: group, clientId: 'unknown' }
  const fields = encodeHeader(GetConsumerRunningInfoRequestHeader, header)
  return new Promise((resolve) => {
    const code = RequestCode.GET_CONSUMER_RUNNING_INFO
    connection.request(code, fields, null, ANSWER_MS, (_, response) => {
      if (response?.code !== ResponseCode.SUCCESS) return resolve(null)
      const description = decodeBody(ConsumerDescription, response.body)
      resolve(isMalformed(description) ? null : description)
    })
  })
}
