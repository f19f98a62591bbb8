import type { RocketMQError } from './errors.ts'
import type { MessageQueue, ReceivedMessage } from './message.ts'

/** Second argument of a handler. */
export interface HandlerContext {
  /**
   * Aborted when the result of the handler does not count any more: the queue went to another member of the group, the
   * handler has run longer than `consumeTimeoutMs`, or `drain` has waited for `drainTimeoutMs`. Pass it on to what the
   * handler awaits.
   */
  readonly signal: AbortSignal
}

/**
 * Handles one message. When it returns, or its promise resolves, the message is consumed. When it throws, the message
 * comes again later, and goes to the dead letters of the group after `maxRetries` retries. `RetryLater` and
 * `Unrecoverable` choose what happens after a throw.
 */
export type MessageHandler<T = Buffer> = (
  message: ReceivedMessage<T>,
  context: HandlerContext,
) => unknown

/** Messages of one queue that a batch handler gets with one call. */
export interface MessageBatch<T = Buffer> {
  /** The messages in the order of their offsets, at least one. */
  readonly messages: readonly ReceivedMessage<T>[]
  /** Queue that the messages were read from. Its topic is the name that servers use. */
  readonly queue: MessageQueue
  /**
   * Marks the messages up to and including this index as consumed, whether the handler then returns or throws. The
   * others come again later. Without this call, all messages are consumed when the handler returns, and none when it
   * throws.
   */
  ackUpTo(index: number): void
}

/**
 * Handles several messages of one queue. When it returns, all of them are consumed; when it throws, all of them come
 * again later. `batch.ackUpTo` marks only the first ones as consumed.
 */
export type BatchHandler<T = Buffer> = (batch: MessageBatch<T>, context: HandlerContext) => unknown

/**
 * A message of `for await (const message of consumer.messages())`. Call `ack` or `retryLater` for each of them: until
 * then it holds back the offset of its queue, so that messages after it may come again after a restart.
 */
export interface AckableMessage<T = Buffer> extends ReceivedMessage<T> {
  /**
   * Marks the message as consumed. Further calls have no effect. Rejects with RMQ_QUEUE_LOST when the queue went to
   * another member of the group: the message comes again there.
   */
  ack(): Promise<void>
  /**
   * Hands the message back, to be delivered again later. `delayLevel` is one of the broker's delay levels, 1 to 18;
   * without it the broker chooses by how often the message has failed. `delayMs` names a time instead, as in RetryLater.
   * Further calls have no effect. Rejects with RMQ_QUEUE_LOST as `ack`, or when no broker has taken the message: then
   * call it again, or `ack`.
   */
  retryLater(options?: { delayLevel?: number; delayMs?: number }): Promise<void>
}

/**
 * A message of `simpleConsumer.receive()`. Other consumers do not see it for the `invisibleMs` of that call. Acknowledge it
 * before this time is over, or it comes again.
 */
export interface PoppedMessage<T = Buffer> extends ReceivedMessage<T> {
  /**
   * Marks the message as consumed. Resolves when its broker has confirmed. Rejects with RMQ_MESSAGE_EXPIRED when the
   * invisible time is over, and with the errors of a request to a broker, after which it can be called again.
   */
  ack(): Promise<void>
  /**
   * Keeps the message invisible for `ms` from now on, 0 to 43,200,000, because its processing takes longer, or because it
   * shall come again later. 0 makes it come again at once. Has no effect after `ack`. Rejects as `ack`.
   */
  extend(ms: number): Promise<void>
}

/**
 * An event in the life of a client. `mq.status()` iterates over them.
 *
 * - `connected`, `disconnected`: a connection to a server was established, or an established one was closed.
 * - `nameserver-changed`: the client asks another NameServer from then on.
 * - `route-changed`: the brokers of a topic have changed. Without a route, `brokers` is empty.
 * - `broker-avoided`: a producer prefers other brokers for `forMs`.
 * - `rebalanced`: a consumer has got or lost queues of a topic. `queues` are those that it reads now.
 * - `queue-lost`: a consumer has released a queue.
 * - `read-failed`: a consumer gets no messages of `queue`, or of the whole topic when `queue` is null. It keeps trying.
 *   `error` says why, and its `retriable` whether waiting may help.
 * - `slow`: a message has been with its handler, or has not been acknowledged, for `waitingMs`.
 * - `dead-letter`: a message has gone to the dead letters of its group.
 * - `closed`: the client is closed. This is the last event.
 */
export type ClientStatus =
  | { readonly type: 'connected'; readonly address: string }
  | { readonly type: 'disconnected'; readonly address: string; readonly reason: string }
  | { readonly type: 'nameserver-changed'; readonly address: string }
  | { readonly type: 'route-changed'; readonly topic: string; readonly brokers: readonly string[] }
  | { readonly type: 'broker-avoided'; readonly brokerName: string; readonly forMs: number }
  | {
      readonly type: 'rebalanced'
      readonly group: string
      readonly topic: string
      readonly queues: readonly MessageQueue[]
    }
  | {
      readonly type: 'queue-lost'
      readonly group: string
      readonly queue: MessageQueue
      readonly reason: string
    }
  | {
      readonly type: 'read-failed'
      readonly group: string
      readonly topic: string
      readonly queue: MessageQueue | null
      readonly error: RocketMQError
    }
  | {
      readonly type: 'slow'
      readonly group: string
      readonly queue: MessageQueue
      readonly waitingMs: number
    }
  | { readonly type: 'dead-letter'; readonly group: string; readonly messageId: string }
  | { readonly type: 'closed' }
