import { withoutNamespace } from '@apogee/protocol'
import type { AckableMessage, BatchHandler, MessageHandler } from '../api/consume.ts'
import { invalidArgument, type RocketMQError } from '../api/errors.ts'
import type { MessageQueue } from '../api/message.ts'
import type { Subscription } from '../api/options.ts'
import { consumerClosedError } from '../remote/errors.ts'
import type { ConsumerContext } from './consumer-context.ts'
import { ConsumerEngine } from './consumer-engine.ts'
import { ConcurrentMode } from './modes/concurrent-mode.ts'
import type { ConsumeMode } from './modes/consume-mode.ts'
import { OrderedMode } from './modes/ordered-mode.ts'
import { StreamMode } from './modes/stream-mode.ts'
import { PopCalls } from './pop/pop-calls.ts'
import { PopIntake } from './pop/pop-intake.ts'
import { PopSendBack } from './pop/pop-send-back.ts'
import { PullIntake } from './pull-intake.ts'
import { SendBack } from './send-back.ts'

/** Largest number of messages that a batch handler can get with one call. */
const BATCH_MAX = 1_024

/**
 * A member of a consumer group. It joins the group with the first call of `run`, `runBatch`, `runOrdered` or
 * `messages`, and a consumer can use only one of the four. `close` leaves the group.
 */
export class Consumer<T = Buffer> {
  private readonly context: ConsumerContext<T>
  private engine: ConsumerEngine<T> | null = null
  private stream: StreamMode<T> | null = null
  private closing: Promise<void> | null = null
  private isDraining = false
  private readonly end: PromiseWithResolvers<void> = Promise.withResolvers()

  /** Called by `startConsumer`. */
  constructor(context: ConsumerContext<T>) {
    this.context = context
  }

  /** Name of the group, without the namespace. */
  get group(): string {
    return withoutNamespace(this.context.client.namespace, this.context.group)
  }

  /** Resolves when the consumer has left its group, because of its own `close` or that of the client. */
  get closed(): Promise<void> {
    return this.end.promise
  }

  /**
   * Calls `handler` for each message, in no particular order and with up to `concurrency` calls at the same time. When
   * the handler returns, or its promise resolves, the message is consumed. When it throws, the message comes again
   * after a delay, and after `maxRetries` retries it goes to the dead letters of the group. The handler can throw
   * RetryLater or Unrecoverable to choose what happens.
   *
   * Resolves once the first queues are assigned, not when all messages are consumed. Messages then arrive until
   * `close`, and keep the process alive until then. Rejects with RMQ_INVALID_ARGUMENT when this consumer, or another
   * one of the same client and group, is running already, and with RMQ_CLOSED.
   */
  async run(handler: MessageHandler<T>): Promise<void> {
    checkHandler(handler)
    await this.begin((context, sendBack) => new ConcurrentMode(context, sendBack, { one: handler }))
  }

  /**
   * Calls `handler` like `run`, but with up to `max` messages of one queue at a time, 1 to 1,024, by default 32. It
   * does not wait until there are that many: each call gets the messages that are there.
   */
  async runBatch(options: { max?: number }, handler: BatchHandler<T>): Promise<void> {
    checkHandler(handler)
    const { max = 32 } = options
    if (!Number.isInteger(max) || max < 1 || max > BATCH_MAX) {
      const text = `max is ${max}, not a whole number from 1 to ${BATCH_MAX}`
      throw invalidArgument(text)
    }
    await this.begin(
      (context, sendBack) => new ConcurrentMode(context, sendBack, { batch: handler, max }),
    )
  }

  /**
   * Calls `handler` for the messages of each queue one after the other, in their order. Up to `concurrency` queues are
   * handled at the same time. When the handler throws, its queue pauses for `suspendMs`, and then the same message
   * comes again. After `maxRetries` retries, by default never, the message goes to the dead letters of the group and
   * the queue goes on. Resolves and rejects as `run`.
   */
  async runOrdered(handler: MessageHandler<T>): Promise<void> {
    checkHandler(handler)
    await this.begin((context, sendBack) => new OrderedMode(context, sendBack, handler), true)
  }

  /**
   * Returns an iterator over the messages:
   *
   * ```ts
   * for await (const message of consumer.messages()) {
   *   console.log(message.body.toString())
   *   await message.ack()
   * }
   * ```
   *
   * Each message must be acknowledged with `ack` or handed back with `retryLater`. Until then it holds back the offset
   * of its queue and counts for the limits of `prefetch`, so a consumer that does neither gets no more messages after a
   * while. The loop ends when `signal` is aborted or the consumer closes. Several loops share the messages.
   *
   * Throws RMQ_INVALID_ARGUMENT when this consumer has a handler already, and RMQ_CLOSED. When the consumer cannot join
   * its group, the loop throws what `run` would reject with.
   */
  messages(
    options: { signal?: AbortSignal } = {},
  ): AsyncIterableIterator<AckableMessage<T>, undefined> {
    if (this.stream === null) {
      const joined = this.begin((context, sendBack) => {
        this.stream = new StreamMode(context, sendBack)
        return this.stream
      })
      // A wrong call leaves `stream` null, and its error is thrown below. An error of joining the group comes too late
      // for that: the loop throws it.
      joined.catch((error: unknown) => {
        if (this.stream === null) return
        this.context.client.log.error({
          event: 'consumer_not_started',
          group: this.group,
          err: error,
        })
        this.stream.fail(error)
        if (this.engine === null) this.stream = null
      })
    }
    if (this.stream === null) throw this.misuse()
    return this.stream.stream(options.signal)
  }

  /**
   * Subscribes to a topic, or changes which of its messages are wanted: `'*'` for all, tags separated by `||`, or the
   * result of `tags()` or `sql`. Throws RMQ_INVALID_ARGUMENT, RMQ_BAD_EXPRESSION and RMQ_CLOSED.
   */
  subscribe(topic: string, wanted: string | Subscription = '*'): void {
    if (this.isDraining) throw consumerClosedError()
    this.context.subscriptions.set(topic, wanted, this.context.client.env.clock.wallMs())
    this.engine?.topicsChanged()
  }

  /** Ends the subscription to a topic. The consumer releases its queues; handlers that are running may finish. */
  unsubscribe(topic: string): void {
    if (this.context.subscriptions.delete(topic) !== null) this.engine?.topicsChanged()
  }

  /**
   * Pauses these queues, named as `queues()` returns them: the consumer reads no more of them, and handlers get no more
   * of their messages. Without `queues` it pauses all, and also those that it is assigned later. Throws
   * RMQ_INVALID_ARGUMENT before the consumer runs.
   */
  pause(queues?: readonly MessageQueue[]): void {
    this.needEngine().intake.pause(queues)
  }

  /** Resumes these queues; without `queues` all of them. Throws RMQ_INVALID_ARGUMENT before the consumer runs. */
  resume(queues?: readonly MessageQueue[]): void {
    this.needEngine().intake.resume(queues)
  }

  /**
   * Returns the queues that this consumer is reading, including those of the retry topic of its group. Topics have the
   * names that servers use. With `mode: 'pop'` the queue id is −1, which stands for all queues of the broker.
   */
  queues(): MessageQueue[] {
    return this.engine?.intake.queues() ?? []
  }

  /** Returns the number of messages that were read and are not consumed yet, and their bytes as `prefetch` counts them. */
  cached(): { messages: number; bytes: number } {
    return this.engine?.intake.cached() ?? { messages: 0, bytes: 0 }
  }

  /**
   * Closes the consumer without losing or repeating messages: it stops reading, waits for running handlers, stores the
   * offsets, gives locks back and leaves the group.
   *
   * After `drainTimeoutMs`, the signals of handlers that are still running are aborted, and their messages are sent
   * back to the broker. Unfinished messages of `runOrdered` and `messages` come again at the next owner of their queue
   * instead. Rejects when an offset could not be stored, and messages may then come again; the consumer is closed all
   * the same. Further calls return the same promise. Do not await it in a handler: it waits until that handler has ended.
   */
  drain(): Promise<void> {
    this.closing ??= this.closeNow()
    return this.closing
  }

  /** Does the same as `drain`. */
  close(): Promise<void> {
    return this.drain()
  }

  /** Does the same as `drain`, at the end of the block of an `await using` declaration. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.drain()
  }

  private async begin(
    makeMode: (context: ConsumerContext<T>, sendBack: SendBack<T>) => ConsumeMode<T>,
    isOrdered = false,
  ): Promise<void> {
    if (this.isDraining || this.context.client.isClosing) throw consumerClosedError()
    if (this.engine !== null) throw this.misuse()
    const context = { ...this.context, settings: { ...this.context.settings, isOrdered } }
    const { client, group, settings } = context
    const calls = settings.isPop ? new PopCalls(client, group) : null
    const sendBack = calls === null ? new SendBack(context) : new PopSendBack(context, calls)
    const mode = makeMode(context, sendBack)
    const intake =
      calls === null ? new PullIntake(context, mode) : new PopIntake(context, mode, calls)
    const engine = new ConsumerEngine(context, mode, intake)
    engine.join()
    this.engine = engine
    await engine.start()
  }

  private async closeNow(): Promise<void> {
    this.isDraining = true
    try {
      await this.engine?.stop(this.context.settings.drainTimeoutMs)
    } finally {
      await this.context.trace?.close()
      this.context.store.close?.()
      this.end.resolve()
    }
  }

  private needEngine(): ConsumerEngine<T> {
    if (this.engine !== null) return this.engine
    throw invalidArgument('the consumer does not run yet')
  }

  private misuse(): RocketMQError {
    if (this.isDraining || this.context.client.isClosing) return consumerClosedError()
    const text = `consumer ${this.group} runs already: it has one of run, runBatch, runOrdered, messages`
    return invalidArgument(text)
  }
}

function checkHandler(handler: unknown): void {
  if (typeof handler === 'function') return
  throw invalidArgument('the handler is not a function')
}
