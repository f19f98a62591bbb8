// An application on an unmodified client: a driver process whose producers, consumers and handlers the test controls.
//
//   start-publisher   Starts the producer of `topics` (gRPC).
//   publish           Sends `count` messages to `topic` in one request, or forwards the message object of a `delivery`.
//   subscribe         Starts a consumer of `group`. Its handler prints each delivery as a line of JSON, and then waits.
//   settle            Lets the handler of a `delivery` return with an `outcome`.
//   unsubscribe       Stops the consumer of `group`.
//   stop-publisher    Stops the producer that `publish` and `start-publisher` have named with `publisher`.
//
// A producer answers a transaction check with the user property `outcome` of the message.
import { join } from 'node:path'
import {
  type Client,
  DELAY_LEVEL,
  DELAY_MS,
  type Delay,
  type SendOptions,
} from '../../sim/combinations/dimensions.ts'
import type { Content, Delivery, Group } from '../../sim/combinations/model.ts'
import { startSdkProcess } from '../grpc/sdks.ts'
import { rocketmqVersions } from '../harness/builds.ts'
import { ClientProgram, type CommandArguments, requestTimeout } from '../harness/client-program.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { startGoClient } from '../harness/other-clients.ts'
import { until } from '../harness/until.ts'
import { type Body, bodyArguments } from './bodies.ts'
import { RETRY_MS, type Servers } from './servers.ts'

const REFUSALS = [
  // MESSAGE_ILLEGAL, and the gRPC statuses for a body or properties that are too large.
  /CODE: 13\b|response-code=(?:41301|43101)\b/,
  // The clients' own checks. In a Java batch, the length of properties that are too large overflows.
  /body size exceeds the threshold|Delayed messages are not supported for batching|capacity < 0/,
]
/** SYSTEM_BUSY, or a route lookup that has timed out. Nothing is stored, and the application must try again. */
const BUSY = /CODE: 2\b|response-code=42900\b|No route info|route info not found/
const BUSY_MS = 60_000
const { requestTimeoutMs } = requestTimeout
/** The Java driver otherwise shortens the client's intervals. */
const JAVA_DEFAULTS: CommandArguments =
  requestTimeoutMs === undefined
    ? { defaults: true }
    : { defaults: true, sendTimeoutMs: requestTimeoutMs }

export interface Outgoing extends Omit<Content, 'body'> {
  readonly body: Body
}

export interface PublishOptions extends SendOptions {
  readonly isOrdered?: boolean
  readonly isRepeated?: boolean
}

export interface Received extends Omit<Delivery, 'stage'> {
  readonly id: number
}

export interface Subscription {
  readonly name: string
  readonly topic: string
  readonly group: Group
  readonly timestampMs: number
  readonly handler: (received: Received) => void
}

interface DeliveryLine {
  delivery: number
  group: string
  topic: string
  reconsumeTimes: number
  atMs: number
  body: string
  tag: string
  keys: string | null
  properties: Record<string, string>
}

export class Application {
  private readonly program: ClientProgram
  private readonly handlers = new Map<string, Subscription['handler']>()
  private instances = 0

  private constructor(program: ClientProgram) {
    this.program = program
    program.onLine((line) => {
      if (!line.startsWith('{')) return
      const { delivery, group, topic, reconsumeTimes, atMs, keys, ...rest }: DeliveryLine =
        JSON.parse(line)
      const content = { ...rest, keys: keys?.split(' ') ?? [] }
      const name = content.properties['name'] ?? 'unnamed'
      this.handlers.get(group)!({ id: delivery, name, topic, reconsumeTimes, atMs, content })
    })
  }

  /** The application may send to the existing `topics`. */
  static async start(
    client: Client,
    { cluster, endpoints }: Servers,
    topics: readonly string[],
  ): Promise<Application> {
    const { namesrvAddr, options } = cluster
    const { dir } = options
    if (client === 'go')
      return new Application(await startGoClient(namesrvAddr, cluster.master.address, dir))
    if (client === 'java') {
      const version = rocketmqVersions.current
      const logConfiguration = join(import.meta.dirname, 'no-log.xml')
      const java = { version, namesrvAddr, dir, heap: '1g', logConfiguration }
      return new Application(await startJavaClient(java))
    }
    const running = await startSdkProcess('java', dir)
    const program = new ClientProgram(running, { endpoints, ...requestTimeout })
    await program.run('start-publisher', { topics: topics.join() })
    return new Application(program)
  }

  /**
   * Sends new messages, as a batch if there are several, or forwards a received one. Returns the error if the message is
   * refused as illegal, and rejects with any other error.
   */
  async publish(
    topic: string,
    what: readonly Outgoing[] | Received,
    { delay, isOrdered, isRepeated, transaction }: PublishOptions,
  ): Promise<string | undefined> {
    const args = {
      ...JAVA_DEFAULTS,
      topic,
      ...('id' in what ? { delivery: what.id } : messageArguments(what)),
      ...(delay === undefined ? {} : delayArguments(delay)),
      ...(transaction === undefined ? {} : { decisions: transaction.join() }),
      ...(isOrdered === true ? { shardingKey: 0 } : {}),
      times: isRepeated === true ? 2 : 1,
    }
    let refusal: string | undefined
    const isAnswered = async (): Promise<boolean> => {
      try {
        await this.program.run('publish', args)
      } catch (error) {
        const text = String(error)
        if (BUSY.test(text)) return false
        if (!REFUSALS.some((pattern) => pattern.test(text))) throw error
        refusal = text.split('\n')[0]
      }
      return true
    }
    await until('the broker is not busy', BUSY_MS, isAnswered, { failFast: true })
    return refusal
  }

  async subscribe({ group, handler, name, timestampMs, topic }: Subscription): Promise<void> {
    const { consumer, end, filter, from, retriesMax } = group
    this.handlers.set(name, handler)
    await this.program.run('subscribe', {
      ...JAVA_DEFAULTS,
      ...filter,
      ...(end === 'dead-letter' ? { retriesMax } : {}),
      instance: `consumer${++this.instances}`,
      group: name,
      topic,
      consumer,
      from,
      timestampMs,
      retryMs: RETRY_MS,
    })
  }

  async unsubscribe(group: string): Promise<void> {
    await this.program.run('unsubscribe', { group })
  }

  async settle(
    { id }: Received,
    outcome: 'acknowledge' | 'fail' | 'fail-with-fallback',
  ): Promise<void> {
    await this.program.run('settle', { delivery: id, outcome })
  }
}

function messageArguments(messages: readonly Outgoing[]): CommandArguments {
  const args: Record<string, string | number | boolean> = { count: messages.length }
  for (const [index, { body, keys, properties, tag }] of messages.entries()) {
    const own = { ...bodyArguments(body), tag, keys: keys.join(' ') }
    for (const [key, value] of Object.entries(own)) args[`${index}.${key}`] = value
    for (const [key, value] of Object.entries(properties)) args[`${index}.property.${key}`] = value
  }
  return args
}

function delayArguments(delay: Delay): CommandArguments {
  if (delay === 'level') return { delayLevel: DELAY_LEVEL }
  if (delay === 'seconds') return { delaySeconds: DELAY_MS / 1000 }
  return { deliverAtMs: Date.now() + DELAY_MS }
}
