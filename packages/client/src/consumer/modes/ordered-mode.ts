import type { MessageHandler } from '../../api/consume.ts'
import type { PulledMessage } from '../../core/pulled-message.ts'
import {
  decideOrderedFailed,
  maxReconsumeTimes,
  type OrderedDecision,
  TO_DEAD_LETTERS,
} from '../../core/retry-policy.ts'
import type { ConsumerContext } from '../consumer-context.ts'
import type { SendBack } from '../send-back.ts'
import { CONSUMED, HandlerMode } from './handler-mode.ts'
import { HandlerRun } from './handler-run.ts'
import type { ReadQueue } from './read-queue.ts'
import { TURN } from './ready-queues.ts'
import { timedOut } from './running-handlers.ts'

/**
 * Runs one handler at a time for each queue, in the order of its messages, and up to `concurrency` queues at the same
 * time (Java: ConsumeMessageOrderlyService). With clustering, a queue is handled only while this member holds its lock.
 * After a failure the queue pauses, and then the same message is handled again; the messages after it wait.
 */
export class OrderedMode<T> extends HandlerMode<T> {
  override readonly isOrdered = true
  private readonly handler: MessageHandler<T>

  constructor(context: ConsumerContext<T>, sendBack: SendBack<T>, handler: MessageHandler<T>) {
    super(context, sendBack)
    this.handler = handler
  }

  /**
   * Gives up the running handlers. Their messages are not sent back, because that would break the order: the next owner
   * of the queue gets them again, with all that follow.
   */
  override abandon(reason: unknown): Promise<void> {
    for (const run of this.running.all()) {
      run.isOver = true
      run.reader.isFinal = true
      this.running.remove(run)
      run.abort(reason)
      this.workers--
    }
    return this.whenIdle()
  }

  /**
   * Aborts the signals of handlers that run too long. The queue still waits for them, because the next message must not
   * overtake.
   */
  override tick(nowMs: number): void {
    const { consumeTimeoutMs } = this.context.settings
    for (const run of this.running.expired(nowMs))
      run.abort(timedOut(consumeTimeoutMs, 'its queue is blocked until it finishes'))
  }

  override async runDirectly(message: PulledMessage<T>): Promise<void> {
    await this.handler(message, { signal: new AbortController().signal })
  }

  protected override async work(): Promise<void> {
    const { clock } = this.context.client.env
    for (;;) {
      const pause = this.slices.wait(clock.monotonicMs())
      if (pause !== null) {
        await pause
        continue
      }
      const reader = this.isStopped ? undefined : this.ready.shift()
      if (reader === undefined) break
      reader.isBusy = true
      const outcome = await this.serve(reader)
      if (outcome === 'abandoned') return
      if (outcome === 'resting') continue
      reader.isBusy = false
      if (outcome === 'more') this.arrived(reader)
    }
    this.workerEnded()
  }

  protected override call(run: HandlerRun<T>): unknown {
    return this.handler(run.message, run)
  }

  /**
   * Handles up to TURN messages of one queue. Returns whether the queue has more to do ('more') or not ('done'), pauses
   * after a failure ('resting'), or was given up with its handler ('abandoned').
   */
  private async serve(reader: ReadQueue<T>): Promise<'more' | 'done' | 'resting' | 'abandoned'> {
    const { clock } = this.context.client.env
    for (let turn = 0; turn < TURN && !this.isStopped; turn++) {
      const nowMs = clock.monotonicMs()
      if (!reader.mayHandle(nowMs)) return 'done'
      const message = reader.take(nowMs)
      if (message === undefined) return 'done'
      const run = new HandlerRun(reader, message, null, nowMs)
      let failure: unknown = CONSUMED
      try {
        const handling = this.start(run)
        if (handling !== null) await handling
      } catch (error) {
        failure = error
      }
      if (run.isOver) {
        this.running.endedLate(run, failure === CONSUMED ? null : failure)
        return 'abandoned'
      }
      this.hooks.ended(run, failure === CONSUMED ? 'success' : this.hooks.outcomeOf(failure))
      if (failure === CONSUMED) this.consumed(run)
      else if (await this.failed(run, failure)) return 'resting'
    }
    return 'more'
  }

  private consumed(run: HandlerRun<T>): void {
    const nowMs = this.context.client.env.clock.monotonicMs()
    const { reader } = run
    reader.commitTaken(nowMs)
    this.running.remove(run)
    this.context.stats.consumed(reader.queue.topic, 1, nowMs - run.startedMs)
  }

  /** Handles a failure. Returns true when the queue pauses now. */
  private async failed(run: HandlerRun<T>, error: unknown): Promise<boolean> {
    const { group, client, stats } = this.context
    const { reader, message } = run
    const { queueOffset, messageId } = message
    const fields = { group, queue: reader.queue, queueOffset, messageId }
    client.log.warn({ event: 'handler_failed', ...fields, err: error })
    stats.failed(reader.queue.topic, 1)
    if (reader.isFinal) {
      this.running.remove(run)
      return false
    }
    const decision = this.decide(message, error)
    const suspendMs = decision.action === 'suspend' ? decision.suspendMs : null
    if (suspendMs === null && (await this.sendToDeadLetters(message, error))) {
      this.consumed(run)
      return false
    }
    this.running.remove(run)
    reader.rollbackTaken()
    message.reconsumeTimes++
    message.dropInflated()
    this.pauseQueue(reader, suspendMs ?? this.context.settings.suspendMs)
    return true
  }

  private decide(message: PulledMessage<T>, error: unknown): OrderedDecision {
    const { maxRetries, suspendMs } = this.context.settings
    return decideOrderedFailed(error, {
      reconsumeTimes: message.reconsumeTimes,
      maxReconsumeTimes: maxReconsumeTimes(maxRetries, true),
      suspendMs,
    })
  }

  /**
   * Sends the message to the dead letters. Returns false when no broker has taken it. In broadcasting, which has no
   * dead letters, the message is only skipped.
   */
  private async sendToDeadLetters(message: PulledMessage<T>, failure: unknown): Promise<boolean> {
    if (this.context.settings.model === 'broadcasting') return true
    try {
      await this.sendBack.send(message, TO_DEAD_LETTERS, failure)
      return true
    } catch (error) {
      this.logKept(message, error)
      return false
    }
  }

  private pauseQueue(reader: ReadQueue<T>, ms: number): void {
    this.context.client.env.clock.after(ms, () => {
      reader.isBusy = false
      if (!this.isStopped && !reader.isFinal) this.arrived(reader)
    })
  }
}
