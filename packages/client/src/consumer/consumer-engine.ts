import type {
  ConsumeMessageDirectlyResult,
  ConsumerData,
  JsonMap,
  MessageExt,
} from '@apogee/protocol'
import { ErrorCode, RetryLater, RocketMQError } from '../api/errors.ts'
import type { MessageQueue } from '../api/message.ts'
import { messageOf } from '../core/pulled-message.ts'
import type { ConsumerMember } from '../remote/contract.ts'
import type { ConsumerContext } from './consumer-context.ts'
import type { Intake } from './intake.ts'
import { Intervals } from './intervals.ts'
import type { ConsumeMode } from './modes/consume-mode.ts'
import { heartbeatOf, runningInfo } from './running-info.ts'
import { isDoneWithin } from './waiters.ts'

const TICK_MS = 1_000
/** Longest wait for the answers to the first heartbeat. */
export const FIRST_HEARTBEAT_MS = 500

/**
 * A running consumer, from `start` to `stop`: a member of its group whose `intake` gets messages from brokers and whose
 * `mode` hands them to the user.
 */
export class ConsumerEngine<T> implements ConsumerMember {
  readonly intake: Intake
  private readonly context: ConsumerContext<T>
  private readonly mode: ConsumeMode<T>
  private readonly intervals: Intervals
  private readonly startedWallMs: number
  private isStopped = false

  constructor(context: ConsumerContext<T>, mode: ConsumeMode<T>, intake: Intake) {
    this.context = context
    this.mode = mode
    this.intake = intake
    this.intervals = new Intervals(context.client.env.clock)
    this.startedWallMs = context.client.env.clock.wallMs()
  }

  get group(): string {
    return this.context.group
  }

  /** Joins the group. Throws RMQ_INVALID_ARGUMENT when this client has another running consumer of the group. */
  join(): void {
    this.context.client.members.addConsumer(this)
  }

  /** Called after `join`. Resolves when the first messages can arrive, or when `stop` was called before. */
  async start(): Promise<void> {
    const { client } = this.context
    this.intervals.every(TICK_MS, () => this.tick())
    await isDoneWithin(client.env.clock, FIRST_HEARTBEAT_MS, client.members.heartbeatNow())
    if (!this.isStopped) await this.intake.start(this.intervals)
  }

  topicsChanged(): void {
    void this.context.client.members.heartbeatNow()
    this.intake.topicsChanged()
  }

  /**
   * Stops reading, waits for the handlers, tells the brokers what was consumed and leaves the group. Locks are confirmed
   * while handlers run. After `timeoutMs` the handlers are aborted. When the brokers could not be told, it rejects after
   * all other steps.
   */
  async stop(timeoutMs: number): Promise<void> {
    this.isStopped = true
    this.mode.stop()
    await this.intake.stopReading()
    await this.handlersEnd(timeoutMs)
    this.intervals.stop()
    try {
      await this.intake.close()
    } finally {
      await this.context.client.members.removeConsumer(this)
    }
  }

  heartbeat(): ConsumerData {
    return heartbeatOf(this.context, this.intake)
  }

  heartbeatAnswered(address: string, refusal: RocketMQError | null): void {
    const { subscriptions, troubles } = this.context
    if (troubles.heartbeatAnswered(address, refusal, subscriptions.topics())) this.membersChanged()
  }

  membersChanged(): void {
    this.intake.membersChanged()
  }

  resetOffsets(topic: string, offsets: readonly (readonly [MessageQueue, number])[]): void {
    const { client, group } = this.context
    client.log.warn({ event: 'offsets_reset', group, topic, queues: offsets.length })
    this.intake.resetOffsets(offsets)
  }

  consumerStatus(topic: string): readonly (readonly [MessageQueue, number])[] {
    return this.intake.offsetsOf(topic)
  }

  runningInfo(): JsonMap {
    const { context, intake, mode, startedWallMs } = this
    return runningInfo({ context, intake, isOrdered: mode.isOrdered, startedWallMs })
  }

  async consumeDirectly(
    message: MessageExt,
    brokerName: string,
  ): Promise<ConsumeMessageDirectlyResult> {
    const { clock } = this.context.client.env
    const startMs = clock.monotonicMs()
    let failure: unknown = null
    let isFailed = false
    try {
      await this.mode.runDirectly(messageOf(message, brokerName, this.context.source))
    } catch (error) {
      isFailed = true
      failure = error
    }
    const isLater = failure instanceof RetryLater
    return {
      order: this.mode.isOrdered,
      autoCommit: true,
      consumeResult: !isFailed ? 'CR_SUCCESS' : isLater ? 'CR_LATER' : 'CR_THROW_EXCEPTION',
      remark: isFailed && !isLater ? String((failure as Error)?.stack ?? failure) : null,
      spentTimeMills: Math.round(clock.monotonicMs() - startMs),
    }
  }

  private async handlersEnd(timeoutMs: number): Promise<void> {
    if (await isDoneWithin(this.context.client.env.clock, timeoutMs, this.mode.whenIdle())) return
    const { group, client } = this.context
    client.log.warn({ event: 'drain_timed_out', group, handlers: this.mode.inFlight })
    const text = `the consumer is closing, and its handlers did not finish within ${timeoutMs} ms`
    await this.mode.abandon(new RocketMQError(ErrorCode.CLOSED, text))
  }

  private tick(): void {
    const nowMs = this.context.client.env.clock.monotonicMs()
    this.mode.tick(nowMs)
    const { stats, subscriptions, troubles } = this.context
    const isSubscribed = (topic: string): boolean => subscriptions.get(topic) !== null
    troubles.retain(isSubscribed)
    stats.retain(isSubscribed)
    stats.sample(nowMs)
    this.intake.tick(nowMs)
  }
}
