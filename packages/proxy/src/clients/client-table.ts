import { type Clock, IdleCache, type Timer } from '@apogee/env'
import { type ConsumerData, LanguageCode, Version } from '@apogee/protocol'
import type { Right } from '@apogee/remoting'
import { SharedSlots } from '../calls/shared-slots.ts'
import { CallError } from '../calls/status.ts'
import { clientOf } from '../calls/unary.ts'
import type { GrpcCall, Sender } from '../grpc-call.ts'
import { Code, encodeTelemetryCommand, type TelemetryCommand } from '../proto/mod.ts'
import { subscriptionRights } from './client-consumer.ts'
import { type ClientOrigin, originOfCall } from './client-origin.ts'

/** How often clients are looked for that have been silent for too long. */
const SCAN_INTERVAL_MS = 10_000

/** A client with an open stream may be silent for so many times longer: a busy program sends its heartbeats late. */
const CONNECTED_FACTOR = 4

/** Calls that were on their way when their client terminated arrive within this time. */
const ENDED_MS = 60_000

/** A client of the proxy, as long as it is there. */
export interface Client {
  readonly id: string
  /** "ip:port" from which its last call came. */
  address: string
  /** "ip:port" from which its first call came. The client counts for that connection. */
  readonly firstAddress: string
  origin: ClientOrigin
  /** The user and the address in whose name brokers hear of the client. */
  sender: Sender | undefined
  /** The credential of its last call. */
  credential?: Pick<GrpcCall, 'may'> | undefined
  /** The namespace that is left out of the names in commands to the client; empty when it has none. */
  namespace: string
  /** Wall time of its first call here. */
  readonly startedWallMs: number
  /** Monotonic time of its last call. */
  seenMs: number
  /** The stream on which the client takes commands. */
  telemetry: GrpcCall | null
  /** The topics that it publishes. */
  topics: readonly string[]
  /** Its group and its subscriptions; null for a client that does not consume. */
  consumer: ConsumerData | null
  /** Ends what the client has elsewhere. Called when it terminates; a silent client may go on at another proxy. */
  terminated: (() => void) | null
  /** Whether its startup waits for a SyncLiteSubscription call. */
  isStarting: boolean
}

interface ClientTableOptions {
  clientsMax: number
  clientTopicsMax: number
  clientIdleMs: number
}

/** The origin of a client until a call of its own tells it. */
const UNKNOWN: ClientOrigin = {
  language: LanguageCode.OTHER,
  version: Version.V5_0_0,
  versionText: '',
}

/** The clients by their ids, and the producers by the topics that they publish. */
export class ClientTable {
  /** Called when a client publishes or subscribes to other topics than before. */
  onChanged: (client: Client) => void = () => {}
  /** Called when a client is gone. */
  onGone: (client: Client) => void = () => {}
  private readonly options: ClientTableOptions
  private readonly clock: Clock
  private readonly clients = new Map<string, Client>()
  private readonly slots = new SharedSlots()
  private readonly producers = new Map<string, Set<Client>>()
  /** The clients that have terminated, the oldest first, with the monotonic times until which they are remembered. */
  private readonly ended: IdleCache<string, number>
  /** Topics that clients publish or subscribe to, each counted once for each of its clients. */
  private topicCount = 0
  private timer: Timer | null = null

  constructor(options: ClientTableOptions, clock: Clock) {
    this.options = options
    this.ended = new IdleCache(clock, () => options.clientsMax, ENDED_MS)
    this.clock = clock
  }

  /**
   * Returns for how much longer a client counts as there, unless it calls again. Returns 0 for a client that is gone, which
   * sends no heartbeats any more.
   */
  aliveMs(id: string): number {
    const client = this.clients.get(id)
    return client === undefined ? 0 : Math.max(0, this.leftMs(client))
  }

  /** Whether a client has told that it terminates. Its late calls must not register it again. */
  hasEnded(id: string): boolean {
    const untilMs = this.ended.get(id)
    return untilMs !== undefined && untilMs > this.clock.monotonicMs()
  }

  isStarting(id: string): boolean {
    return this.clients.get(id)?.isStarting === true
  }

  /** Removes a client that has told that it terminates. */
  end(id: string): void {
    const nowMs = this.clock.monotonicMs()
    this.clients.get(id)?.terminated?.()
    this.remove(id)
    this.ended.set(id, nowMs + ENDED_MS)
  }

  /**
   * Like `admit`, for a client that sends its settings. It may have terminated before, and start again with the same
   * id.
   */
  start(call: GrpcCall): Client {
    this.ended.delete(clientOf(call))
    return this.admit(call)
  }

  /** Notes that a client has called, and returns it. Returns null when there are too many clients, or when it has ended. */
  seen(id: string, address: string): Client | null {
    let client = this.clients.get(id)
    if (client === undefined) {
      if (this.hasEnded(id) || !this.slots.take(address, this.options.clientsMax)) return null
      client = {
        id,
        address: '',
        firstAddress: address,
        origin: UNKNOWN,
        sender: undefined,
        namespace: '',
        startedWallMs: this.clock.wallMs(),
        seenMs: 0,
        telemetry: null,
        topics: [],
        consumer: null,
        terminated: null,
        isStarting: false,
      }
      this.clients.set(id, client)
      this.arm()
    }
    client.seenMs = this.clock.monotonicMs()
    return client
  }

  /** Notes that a client has made this call. Check `hasEnded` first. Throws CLIENT_ID_REQUIRED and TOO_MANY_REQUESTS. */
  admit(call: GrpcCall): Client {
    const client = this.seen(clientOf(call), call.remoteAddress)
    if (client === null) {
      throw new CallError(Code.TOO_MANY_REQUESTS, 'the server has reached its client limit')
    }
    if (client.origin === UNKNOWN) client.origin = originOfCall(call)
    client.address = call.remoteAddress
    client.sender = call.sender ?? client.sender
    client.credential = call.credential?.()
    return client
  }

  /** Sets the topics that a producer publishes. Throws TOO_MANY_REQUESTS when all clients together have too many. */
  publishes(client: Client, topics: readonly string[]): void {
    this.count(topics.length - client.topics.length)
    this.forgetProducer(client)
    client.topics = topics
    for (const topic of topics) {
      const producers = this.producers.get(topic)
      if (producers === undefined) this.producers.set(topic, new Set([client]))
      else producers.add(client)
    }
    this.onChanged(client)
  }

  /** Adds a topic to those that a producer publishes: it may send to more topics than it has named at its start. */
  publishesToo(call: GrpcCall, topic: string): void {
    if (this.hasEnded(clientOf(call))) return
    const client = this.admit(call)
    if (!client.topics.includes(topic)) this.publishes(client, [...client.topics, topic])
  }

  /** Sets the group and the subscriptions of a consumer. Throws TOO_MANY_REQUESTS like `publishes`. */
  consumes(client: Client, consumer: ConsumerData): void {
    this.count(consumer.subscriptionDataSet.length - subscriptionCount(client))
    client.consumer = consumer
    this.onChanged(client)
  }

  /** Finds a member of a consumer group. */
  member(id: string, group: string): Client | undefined {
    const client = this.clients.get(id)
    return client?.consumer?.groupName === group ? client : undefined
  }

  /** Sends a command to a client. Returns false when it takes none. */
  sendCommand(id: string, command: TelemetryCommand): boolean {
    const telemetry = this.clients.get(id)?.telemetry
    if (telemetry?.open !== true) return false
    telemetry.send(encodeTelemetryCommand(command))
    return true
  }

  /** Sends a command to one of a topic's producers that have `rights`, each in its turn. False when none takes it. */
  sendToProducer(
    topic: string,
    rights: readonly Right[],
    commandFor: (client: Client) => TelemetryCommand,
  ): boolean {
    const producers = this.producers.get(topic)
    if (producers === undefined) return false
    for (const client of producers) {
      if (client.telemetry?.may?.(rights) === false) continue
      if (!this.sendCommand(client.id, commandFor(client))) continue
      // The next command goes to another one.
      producers.delete(client)
      producers.add(client)
      return true
    }
    return false
  }

  /**
   * Forgets a client that has ended, or that is silent. Its telemetry stream stays open: a client that has ended closes the
   * stream itself. Node.js takes a stream that the server closes for a lost connection, even while it shuts down, and
   * connects again.
   */
  remove(id: string): void {
    const client = this.clients.get(id)
    if (client === undefined) return
    this.clients.delete(id)
    this.slots.release(client.firstAddress)
    this.forgetProducer(client)
    this.topicCount -= client.topics.length + subscriptionCount(client)
    this.onGone(client)
  }

  /** Removes the clients whose credential or subscription is no longer permitted, and returns their ids. */
  removeRevoked(): string[] {
    const removed: string[] = []
    for (const { consumer, credential, id, terminated } of this.clients.values()) {
      if (credential?.may?.(subscriptionRights(consumer)) !== false) continue
      terminated?.()
      this.remove(id)
      removed.push(id)
    }
    return removed
  }

  /** Ends all telemetry streams. */
  close(status: number, message: string): void {
    this.timer?.cancel()
    this.timer = null
    for (const { telemetry } of this.clients.values()) telemetry?.end(status, message)
    this.clients.clear()
    this.producers.clear()
    this.topicCount = 0
  }

  private leftMs({ telemetry, seenMs }: Client): number {
    const idleMs = this.clock.monotonicMs() - seenMs
    return this.options.clientIdleMs * (telemetry === null ? 1 : CONNECTED_FACTOR) - idleMs
  }

  private count(more: number): void {
    const topics = this.topicCount + more
    if (topics > this.options.clientTopicsMax) {
      const message = `too many topics: the clients of this server use ${topics} in total`
      throw new CallError(Code.TOO_MANY_REQUESTS, message)
    }
    this.topicCount = topics
  }

  private forgetProducer(client: Client): void {
    for (const topic of client.topics) {
      const producers = this.producers.get(topic)
      producers?.delete(client)
      if (producers?.size === 0) this.producers.delete(topic)
    }
  }

  private arm(): void {
    if (this.timer !== null || this.clients.size === 0) return
    this.timer = this.clock.after(SCAN_INTERVAL_MS, () => {
      this.timer = null
      for (const client of this.clients.values()) {
        if (this.leftMs(client) >= 0) continue
        this.remove(client.id)
        client.telemetry?.end()
      }
      this.arm()
    })
  }
}

function subscriptionCount({ consumer }: Client): number {
  return consumer?.subscriptionDataSet.length ?? 0
}
