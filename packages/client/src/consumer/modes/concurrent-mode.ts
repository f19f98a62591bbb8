import { RingQueue } from '@apogee/base'
import type { BatchHandler, MessageHandler } from '../../api/consume.ts'
import { RetryLater } from '../../api/errors.ts'
import type { PulledMessage } from '../../core/pulled-message.ts'
import {
  type ConcurrentDecision,
  decideExpired,
  decideFailed,
  LOCAL_RETRY_MS,
} from '../../core/retry-policy.ts'
import type { ConsumerContext } from '../consumer-context.ts'
import type { SendBack } from '../send-back.ts'
import { CONSUMED, HandlerMode } from './handler-mode.ts'
import { HandedBatch, HandlerRun } from './handler-run.ts'
import type { ReadQueue } from './read-queue.ts'
import { timedOut } from './running-handlers.ts'

type ConcurrentHandler<T> =
  | { readonly one: MessageHandler<T> }
  | { readonly batch: BatchHandler<T>; readonly max: number }

/**
 * Runs up to `concurrency` handlers at the same time over all queues, in no particular order (Java:
 * ConsumeMessageConcurrentlyService). Apart from the HandlerRun, a message needs no new objects.
 */
export class ConcurrentMode<T> extends HandlerMode<T> {
  override readonly isOrdered = false
  private readonly handler: ConcurrentHandler<T>
  /** Failed messages that no broker has taken back. Handlers here get them again. */
  private readonly again = new RingQueue<HandlerRun<T>>()
  /** Number of handler calls that ran out of time and whose messages are on their way back to the broker. */
  private leaving = 0

  constructor(context: ConsumerContext<T>, sendBack: SendBack<T>, handler: ConcurrentHandler<T>) {
    super(context, sendBack)
    this.handler = handler
  }

  override get inFlight(): number {
    return this.workers + this.leaving
  }

  override async abandon(reason: unknown): Promise<void> {
    for (const run of this.running.all()) this.giveUp(run, reason)
    await this.whenIdle()
  }

  override tick(nowMs: number): void {
    const { consumeTimeoutMs } = this.context.settings
    const expired = this.running.expired(nowMs)
    for (const run of expired) {
      const { group, client } = this.context
      const { queue } = run.reader
      const { messageId, queueOffset } = run.message
      client.log.warn({ event: 'handler_timed_out', group, queue, queueOffset, messageId })
      this.giveUp(run, timedOut(consumeTimeoutMs, 'unacknowledged messages are sent back'))
    }
    if (expired.length > 0) this.spawn()
  }

  override async runDirectly(message: PulledMessage<T>): Promise<void> {
    const run = { signal: new AbortController().signal }
    if ('one' in this.handler) {
      await this.handler.one(message, run)
      return
    }
    const batch = new HandedBatch([message], message.queue)
    await this.handler.batch(batch, run)
    if (batch.consumedCount(false) === 0) throw new RetryLater()
  }

  protected override get hasWork(): boolean {
    return this.ready.size > 0 || this.again.size > 0
  }

  protected override async work(): Promise<void> {
    const { clock } = this.context.client.env
    for (;;) {
      const nowMs = clock.monotonicMs()
      const pause = this.slices.wait(nowMs)
      if (pause !== null) {
        await pause
        continue
      }
      const run = this.next(nowMs)
      if (run === null) break
      let failure: unknown = CONSUMED
      try {
        const handling = this.start(run)
        if (handling !== null) await handling
      } catch (error) {
        failure = error
      }
      if (run.isOver) {
        this.running.endedLate(run, failure === CONSUMED ? null : failure)
        return
      }
      const settling = this.settle(run, failure)
      if (settling !== null) await settling
    }
    this.workerEnded()
  }

  protected override call(run: HandlerRun<T>): unknown {
    const { handler } = this
    return 'one' in handler ? handler.one(run.message, run) : handler.batch(run.batch!, run)
  }

  /** Returns the next call to make, or null when no message waits. */
  private next(nowMs: number): HandlerRun<T> | null {
    if (this.isStopped) return null
    for (let run = this.again.shift(); run !== undefined; run = this.again.shift()) {
      if (run.reader.isReleased) {
        run.reader.forsake(run.message)
        continue
      }
      run.startedMs = nowMs
      return run
    }
    for (let { first } = this.ready; first !== undefined; first = this.ready.first) {
      const run = this.take(first, nowMs)
      if (run !== null) {
        this.ready.gave()
        return run
      }
      this.ready.shift()
    }
    return null
  }

  private take(reader: ReadQueue<T>, nowMs: number): HandlerRun<T> | null {
    if ('one' in this.handler) {
      const message = reader.take(nowMs)
      return message === undefined ? null : new HandlerRun(reader, message, null, nowMs)
    }
    const first = reader.take(nowMs)
    if (first === undefined) return null
    const messages = [first]
    reader.takeInto(messages, this.handler.max - 1, nowMs)
    return new HandlerRun(reader, first, new HandedBatch(messages, reader.queue), nowMs)
  }

  /** Records the outcome of a call. Returns null when that is finished at once, as after every success. */
  private settle(run: HandlerRun<T>, failure: unknown): Promise<void> | null {
    this.running.remove(run)
    const nowMs = this.context.client.env.clock.monotonicMs()
    const { reader, batch } = run
    const hasFailed = failure !== CONSUMED
    this.hooks.ended(run, hasFailed ? this.hooks.outcomeOf(failure) : 'success')
    const { topic } = reader.queue
    const ranMs = nowMs - run.startedMs
    if (batch === null && !hasFailed) {
      reader.done(run.message, nowMs)
      this.context.stats.consumed(topic, 1, ranMs)
      return null
    }
    const left = this.finishConsumed(run, hasFailed, nowMs)
    this.context.stats.consumed(topic, run.messages.length - left.length, ranMs)
    if (left.length === 0) return null
    const error = hasFailed ? failure : new RetryLater()
    return this.failed(reader, left, error)
  }

  /** Marks the messages that the handler has consumed as done, and returns the others. */
  private finishConsumed(
    { batch, messages, reader }: HandlerRun<T>,
    hasFailed: boolean,
    nowMs: number,
  ): readonly PulledMessage<T>[] {
    const consumed = batch?.consumedCount(hasFailed) ?? 0
    for (let i = 0; i < consumed; i++) reader.done(messages[i]!, nowMs)
    return messages.slice(consumed)
  }

  private async failed(
    reader: ReadQueue<T>,
    messages: readonly PulledMessage<T>[],
    error: unknown,
  ): Promise<void> {
    const { group, client, settings, stats } = this.context
    const { queue } = reader
    const [first] = messages
    const fields = { group, queue, queueOffset: first?.queueOffset, messageId: first?.messageId }
    if (error instanceof RetryLater) client.log.debug({ event: 'handler_retries_later', ...fields })
    else client.log.warn({ event: 'handler_failed', ...fields, err: error })
    stats.failed(queue.topic, messages.length)
    // The queue has a new owner, which gets the message again.
    if (reader.isFinal) return
    const decision = decideFailed(error, settings.model)
    await Promise.all(messages.map((message) => this.handBack(reader, message, decision, error)))
  }

  /**
   * Sends a message back, or drops it in broadcasting, and counts it as done. If no broker takes the message, the
   * handler here gets it again after LOCAL_RETRY_MS. Never rejects.
   */
  private async handBack(
    reader: ReadQueue<T>,
    message: PulledMessage<T>,
    decision: ConcurrentDecision,
    failure?: unknown,
  ): Promise<void> {
    const { clock } = this.context.client.env
    try {
      if (decision.action === 'sendBack') await this.sendBack.send(message, decision, failure)
      reader.done(message, clock.monotonicMs())
    } catch (error) {
      this.logKept(message, error)
      message.reconsumeTimes++
      message.dropInflated()
      clock.after(LOCAL_RETRY_MS, () => this.retryHere(reader, message))
    }
  }

  private retryHere(reader: ReadQueue<T>, message: PulledMessage<T>): void {
    if (reader.isReleased) reader.forsake(message)
    if (this.isStopped || reader.isReleased) return
    const batch = 'one' in this.handler ? null : new HandedBatch([message], reader.queue)
    const nowMs = this.context.client.env.clock.monotonicMs()
    this.again.push(new HandlerRun(reader, message, batch, nowMs))
    this.spawn()
  }

  /**
   * Gives up a call that has run out of time: sends the messages back that it has not acknowledged, and frees its place
   * for another call. The handler itself may still run; its result does not count any more.
   */
  private giveUp(run: HandlerRun<T>, reason: unknown): void {
    run.isOver = true
    this.running.remove(run)
    this.hooks.ended(run, 'timed-out')
    run.abort(reason)
    this.workers--
    this.leaving++
    const decision = decideExpired(this.context.settings.model)
    const { reader } = run
    const left = this.finishConsumed(run, true, this.context.client.env.clock.monotonicMs())
    const sends = reader.isFinal
      ? []
      : left.map((message) => this.handBack(reader, message, decision))
    void Promise.all(sends).then(() => {
      this.leaving--
      this.wakeIfIdle()
    })
  }
}
