import { isMalformed, type Logger } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import { clientTraits } from '@apogee/protocol'
import type { Right } from '@apogee/remoting'
import type { Names } from '../calls/names.ts'
import { CallError, OK, statusOf } from '../calls/status.ts'
import { logUnexpected } from '../calls/unary.ts'
import { type GrpcCall, type GrpcMethod, type GrpcReceiver, GrpcStatus } from '../grpc-call.ts'
import type { ProxyLimits } from '../options.ts'
import {
  Code,
  decodeTelemetryCommand,
  encodeTelemetryCommand,
  type Settings,
} from '../proto/mod.ts'
import { defaultGroupConfig, type Groups } from '../routes/groups.ts'
import { consumerOf, subscriptionRights, type TopicFilter } from './client-consumer.ts'
import { originOfAgent } from './client-origin.ts'
import type { Client, ClientTable } from './client-table.ts'
import type { Questions } from './questions.ts'
import { consumerSettings, producerSettings } from './settings.ts'

/**
 * The SDK for Node.js asks for the routes of its topics one after the other, and only then waits for its settings. Settings
 * that have come before do not count, and the client never starts. So a client with several topics gets them again after
 * these times.
 */
const AGAIN_MS = [100, 1_000, 5_000]

interface TelemetryDeps {
  readonly clients: ClientTable
  readonly questions: Questions
  readonly groups: Groups
  readonly names: Names
  readonly limits: ProxyLimits
  readonly log: Logger
  readonly clock: Clock
}

/**
 * Answers Telemetry. A client opens this stream when it starts, sends its settings and waits for those of the server. Later
 * the server sends commands on it.
 */
export function telemetry(deps: TelemetryDeps): GrpcMethod {
  return (call) => new TelemetryStream(deps, call)
}

class TelemetryStream implements GrpcReceiver {
  private readonly deps: TelemetryDeps
  private readonly call: GrpcCall
  private client: Client | null = null
  private again: Timer | null = null

  constructor(deps: TelemetryDeps, call: GrpcCall) {
    this.deps = deps
    this.call = call
  }

  message(bytes: Buffer): void {
    const command = decodeTelemetryCommand(bytes)
    if (isMalformed(command)) {
      this.call.end(GrpcStatus.INTERNAL, `the command is malformed: ${command.detail}`)
    } else if (command.settings !== undefined) void this.applySettings(command.settings)
    else if (this.client !== null) {
      this.deps.clients.seen(this.client.id, this.call.remoteAddress)
      this.deps.questions.answered(this.client, command)
    }
  }

  /** A client that sends no more commands does not take any either: its stream ends. */
  finished(): void {
    this.call.end()
  }

  /** A producer keeps its stream for its other topics: the permission is checked for each transaction. */
  rights(): Right[] {
    return subscriptionRights(this.client?.consumer ?? null)
  }

  closed(): void {
    this.again?.cancel()
    this.deps.questions.ended(this.call)
    if (this.client?.telemetry === this.call) this.client.telemetry = null
  }

  private async applySettings(settings: Settings): Promise<void> {
    try {
      const client = this.touch()
      const merged = await this.merge(client, settings)
      // The stream takes commands once the client has its settings: until then it expects nothing else.
      this.call.send(encodeTelemetryCommand({ status: OK, settings: merged }))
      if (!this.call.open) return
      client.telemetry = this.call
      const topics = settings.publishing?.topics ?? settings.subscription?.subscriptions ?? []
      const { grpcMissesSettings } = clientTraits(client.origin.language, client.origin.version)
      this.repeat(merged, grpcMissesSettings && topics.length > 1 ? AGAIN_MS : [])
    } catch (error) {
      logUnexpected(this.deps.log, error)
      const { code, message } = statusOf(error)
      this.call.end(grpcStatusOf(code), message)
    }
  }

  private repeat(settings: Settings, [afterMs, ...later]: readonly number[]): void {
    this.again?.cancel()
    this.again = null
    if (afterMs === undefined) return
    this.again = this.deps.clock.after(afterMs, () => {
      this.call.send(encodeTelemetryCommand({ status: OK, settings }))
      this.repeat(settings, later)
    })
  }

  private touch(): Client {
    this.client = this.deps.clients.start(this.call)
    return this.client
  }

  private async merge(client: Client, settings: Settings): Promise<Settings> {
    const { clientType, publishing, subscription, userAgent } = settings
    const { call } = this
    const { clients, clock, limits, names } = this.deps
    client.namespace = names.namespace(subscription?.group ?? publishing?.topics[0], call)
    if (userAgent !== undefined) client.origin = originOfAgent(userAgent)
    if (publishing !== undefined) {
      clients.publishes(
        client,
        publishing.topics.map((topic) => names.topic(topic, call)),
      )
      return producerSettings(settings, publishing, limits)
    }
    if (subscription !== undefined) {
      const group = names.group(subscription.group, call)
      const entries = subscription.subscriptions.map(({ expression, topic }) => ({
        topic: names.topic(topic, call),
        expression,
      }))
      clients.consumes(client, consumerOf(group, clientType, entries, clock.wallMs()))
      const config = await this.groupConfig(group, entries)
      return consumerSettings(settings, subscription, config, limits)
    }
    throw new CallError(Code.BAD_REQUEST, 'the settings have neither publishing nor subscription')
  }

  /** Returns the configuration of the group, or the default one when no topic of the subscription exists yet. */
  private async groupConfig(group: string, entries: readonly TopicFilter[]) {
    for (const { topic } of entries) {
      try {
        return await this.deps.groups.get(group, topic)
      } catch (err) {
        this.deps.log.debug(
          { event: 'proxy_group_unknown', group, topic, err },
          'The settings of a consumer group could not be fetched from the brokers of a topic',
        )
      }
    }
    return defaultGroupConfig
  }
}

/** A stream cannot end with a status of RocketMQ, only with one of gRPC. */
function grpcStatusOf(code: Code): number {
  if (code === Code.TOO_MANY_REQUESTS) return GrpcStatus.RESOURCE_EXHAUSTED
  const isTheirs = code >= Code.BAD_REQUEST && code < Code.INTERNAL_ERROR
  return isTheirs ? GrpcStatus.INVALID_ARGUMENT : GrpcStatus.INTERNAL
}
