import type { Codec } from './api/codec.ts'
import type { ClientStatus } from './api/consume.ts'
import type { Topic } from './api/message.ts'
import type {
  ConsumerOptions,
  ProducerOptions,
  PullConsumerOptions,
  RocketMQOptions,
  SimpleConsumerOptions,
  TransactionProducerOptions,
} from './api/options.ts'
import { topicOf } from './api/topic.ts'
import type { Consumer } from './consumer/consumer.ts'
import { OffsetsNotStored } from './consumer/offsets/offset-store.ts'
import type { PullConsumer } from './consumer/pull-consumer.ts'
import type { SimpleConsumer } from './consumer/simple-consumer.ts'
import { startConsumer, startPullConsumer, startSimpleConsumer } from './consumer/start-consumer.ts'
import type { Producer } from './producer/producer.ts'
import { startProducer, startTransactionProducer } from './producer/start-producer.ts'
import type { TransactionProducer } from './producer/transaction-producer.ts'
import { type ClientInstance, createClient } from './remote/client.ts'
import { closedError } from './remote/errors.ts'

/** A producer or consumer, which `close` closes before the connections. */
interface Closable {
  readonly closed: Promise<void>
  close(): Promise<void>
}

/**
 * A client of a RocketMQ cluster. It makes producers and consumers, which share its connections. The constructor does
 * not connect to any server yet.
 *
 * ```ts
 * const mq = new RocketMQ({ nameservers: '127.0.0.1:9876' })
 * const producer = await mq.producer()
 * await producer.send({ topic: 'greetings', body: 'hello' })
 * await mq.close()
 * ```
 *
 * An open producer or consumer keeps the process alive, even when no server can be reached. Call `close` to let the
 * process end.
 */
export class RocketMQ {
  private readonly client: ClientInstance
  private readonly open = new Set<Closable>()
  private closing: Promise<void> | null = null
  /**
   * Number of reasons to keep the process alive: open producers and consumers, those that are being made, and a running
   * `close`.
   */
  private holds = 0
  private releaseProcess: (() => void) | null = null

  /**
   * Makes a client without connecting it. Throws RMQ_INVALID_ARGUMENT when an option has a wrong value. An unknown
   * option has no effect except a warning in the log.
   */
  constructor(options: RocketMQOptions = {}) {
    this.client = createClient(options, true)
  }

  /** Id of this client, `ip@instance[@unit]`. Servers and the other members of a group know the client by it. */
  get clientId(): string {
    return this.client.clientId
  }

  /**
   * Makes an object for a topic and the codec of its bodies. `orders.message({ body: order })` then makes messages for
   * `send`, and the compiler checks the type of the body. Nothing is created on the servers.
   */
  topic<T = Buffer>(name: string, options: { codec?: Codec<T> } = {}): Topic<T> {
    return topicOf(name, options.codec ?? null)
  }

  /**
   * Makes a producer, which sends messages. Resolves without waiting for a server, unless `topics` names some: then it
   * waits until they are ready, for up to `startTimeoutMs`.
   *
   * Rejects with RMQ_INVALID_ARGUMENT and RMQ_CLOSED; with `topics` also with RMQ_ABORTED and with the errors of
   * `producer.send`.
   */
  producer(options: ProducerOptions = {}): Promise<Producer> {
    return this.start((client) => startProducer(client, options))
  }

  /**
   * Makes a producer for messages that are delivered only if a change of your own succeeds, for example in a database.
   * Rejects with the same errors as `producer`.
   */
  transactionProducer(options: TransactionProducerOptions): Promise<TransactionProducer> {
    return this.start((client) => startTransactionProducer(client, options))
  }

  /**
   * Makes a consumer, which is a member of a group that shares the messages of its topics. Messages arrive once it has
   * a handler:
   *
   * ```ts
   * const consumer = await mq.consumer({ group: 'mailer', subscriptions: { orders: '*' } })
   * await consumer.run(async (message) => {
   *   console.log(message.body.toString())
   * })
   * ```
   *
   * When the servers cannot be reached, it keeps trying for `startTimeoutMs` and then rejects with
   * RMQ_NAMESERVER_UNREACHABLE or RMQ_BROKER_UNREACHABLE. It also rejects with RMQ_INVALID_ARGUMENT,
   * RMQ_BAD_EXPRESSION, RMQ_OFFSET_STORE, RMQ_ABORTED and RMQ_CLOSED, and with RMQ_NO_PERMISSION when a broker does not
   * accept the `credentials`.
   */
  consumer<T = Buffer>(options: ConsumerOptions<T>): Promise<Consumer<T>> {
    return this.start((client) => startConsumer(client, options))
  }

  /**
   * Makes a consumer whose messages you fetch with `poll`, and which can read from any position (`seek`). Rejects with
   * the same errors as `consumer`, and with RMQ_TOPIC_NOT_FOUND when a topic in `assign` does not exist and is not
   * created within `startTimeoutMs`.
   */
  pullConsumer<T = Buffer>(options: PullConsumerOptions<T>): Promise<PullConsumer<T>> {
    return this.start((client) => startPullConsumer(client, options))
  }

  /**
   * Makes a consumer that fetches messages only when you call `receive`, and that shares them one by one with the other
   * members of its group. Rejects with the same errors as `consumer`.
   *
   * ```ts
   * const consumer = await mq.simpleConsumer({ group: 'jobs', subscriptions: { orders: '*' } })
   * for (const message of await consumer.receive()) {
   *   console.log(message.body.toString())
   *   await message.ack()
   * }
   * ```
   */
  simpleConsumer<T = Buffer>(options: SimpleConsumerOptions<T>): Promise<SimpleConsumer<T>> {
    return this.start((client) => startSimpleConsumer(client, options))
  }

  /**
   * Returns an iterator over the events of this client from now on, for dashboards and health checks: connections that
   * open and close, queues that a consumer gets, loses or cannot read, slow handlers, dead letters.
   *
   * ```ts
   * for await (const status of mq.status()) console.log(status.type)
   * ```
   *
   * Each iterator buffers 256 events; when more are waiting, the oldest are dropped. The loop ends when the client is
   * closed.
   */
  status(): AsyncIterableIterator<ClientStatus> {
    return this.client.status.iterate()
  }

  /**
   * Closes all producers and consumers of this client, then its connections. It waits for running handlers and for
   * sends that are in flight. Further calls return the same promise.
   *
   * When closing a producer or consumer fails, the others and the connections are closed all the same, and then `close`
   * rejects with the first error. Offsets that could not be stored do not make it reject: they are an error in the log,
   * and only the consumer's own `close` rejects for them.
   */
  close(): Promise<void> {
    this.closing ??= this.holding(() => this.closeNow())
    return this.closing
  }

  /** Does the same as `close`, at the end of the block of an `await using` declaration. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  private async start<M extends Closable>(
    make: (client: ClientInstance) => Promise<M>,
  ): Promise<M> {
    if (this.closing !== null) throw closedError()
    const member = await this.holding(() => make(this.client))
    this.open.add(member)
    const forget = (): void => void this.open.delete(member)
    void this.holding(() => member.closed.then(forget, forget))
    if (this.closing === null) return member
    // The client was closed while the member was being made. The caller never gets this member, so close it here.
    await member.close()
    throw closedError()
  }

  /**
   * Keeps the process alive while `work` runs. Timers of the client, for example of its attempts to connect, do
   * not do so by themselves.
   */
  private async holding<T>(work: () => Promise<T>): Promise<T> {
    if (this.holds++ === 0) this.releaseProcess = this.client.holdProcess()
    try {
      return await work()
    } finally {
      if (--this.holds === 0) this.releaseProcess?.()
    }
  }

  private async closeNow(): Promise<void> {
    const results = await Promise.allSettled([...this.open].map((member) => member.close()))
    this.open.clear()
    await this.client.close()
    for (const result of results) {
      if (result.status === 'fulfilled' || result.reason instanceof OffsetsNotStored) continue
      throw result.reason
    }
  }
}
