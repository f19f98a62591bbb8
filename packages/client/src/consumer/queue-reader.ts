import { RequestCode, ResponseCode } from '@apogee/protocol'
import type { Response } from '@apogee/remoting'
import { ErrorCode, RocketMQError } from '../api/errors.ts'
import type { MessageQueue } from '../api/message.ts'
import { decideFlow, FLOW_CONTROL_RETRY_MS } from '../core/flow-control.ts'
import type { OffsetCell } from '../core/offset-table.ts'
import { ProcessQueue } from '../core/process-queue.ts'
import { decidePullRetry, fruitlessRestMs, PULL_PAUSED_MS } from '../core/pull-retry.ts'
import { MASTER_ID, mayCommitWithPull, type ReadAddress } from '../core/pull-source.ts'
import { MessagePage, type PulledMessage, readRecords } from '../core/pulled-message.ts'
import type { ReceiveContext } from '../observe/channels.ts'
import { errorOfResponse } from '../remote/errors.ts'
import type { ConsumerContext } from './consumer-context.ts'
import type { ReadQueue } from './modes/read-queue.ts'
import { PULL_TIMEOUT_MS, pullAnswer, pullRequest } from './pull-call.ts'
import { Rest } from './rest.ts'

/**
 * An answer that brings nothing in less than this time is followed by a pause, so that the client does not ask in a
 * tight loop.
 */
const FRUITLESS_MIN_MS = 50
/** One in this many consecutive failures is logged as a warning. */
const TOLD_EVERY = 60
/** Refusals of a broker that has not received the heartbeat of a new member or with a new subscription yet. */
const UNKNOWN_MEMBER: ReadonlySet<number> = new Set([
  ResponseCode.SUBSCRIPTION_NOT_EXIST,
  ResponseCode.SUBSCRIPTION_NOT_LATEST,
])
/**
 * Number of such refusals in a row that are normal after a start. They take about three seconds, and the client sends
 * another heartbeat after each.
 */
const UNKNOWN_PATIENCE = 5

/** Receives the events of a reader. */
export interface ReaderListener<T> {
  /** Called when messages wait in `reader.process`. */
  arrived(reader: QueueReader<T>): void
  /** Called when the broker has corrected the offset. The reader has stopped then. */
  offsetIllegal(reader: QueueReader<T>, offset: number): void
  /** Returns the receiver of explicit acknowledgements, or null when handlers acknowledge by returning. */
  acknowledgerOf(reader: QueueReader<T>): MessagePage<T>['acknowledger']
}

/**
 * Reads one queue (Java: PullMessageService with one PullRequest). It sends one pull at a time; the broker holds a pull
 * for up to 15 s until there are messages. It stops pulling while too much waits in `process`, from which handlers take
 * the messages.
 */
export class QueueReader<T> implements ReadQueue<T> {
  readonly queue: MessageQueue
  readonly process: ProcessQueue<PulledMessage<T>>
  readonly cell: OffsetCell
  /** Offset at which the next pull begins. */
  nextOffset: number
  /** The offset of the queue is final: later acknowledgements do not count. */
  isFinal = false
  /** The queue is being given up: no more of its messages are handed out. */
  isReleased = false
  isListed = false
  isBusy = false
  private readonly context: ConsumerContext<T>
  private readonly listener: ReaderListener<T>
  private readonly isLocking: boolean
  private isPaused = false
  /** An ordered handler has failed, and its message was not taken again yet. */
  private isRolledBack = false
  /** The first message that `shed` has dropped. Only this consumer knows how often it has failed. */
  private shedHead: Pick<PulledMessage<T>, 'queueOffset' | 'reconsumeTimes'> | null = null
  /** Bytes that the memory budget counts for this reader. */
  private budgetBytes = 0
  private isAnnounced = false
  private failures = 0
  /** Number of consecutive answers that came at once and brought nothing. */
  private fruitless = 0
  private restMs = 0
  private readonly pullRest: Rest
  private ended: Promise<void> | null = null

  constructor(
    context: ConsumerContext<T>,
    listener: ReaderListener<T>,
    cell: OffsetCell,
    offset: number,
    isLocking: boolean,
  ) {
    const nowMs = context.client.env.clock.monotonicMs()
    this.context = context
    this.listener = listener
    this.cell = cell
    this.queue = cell.queue
    this.nextOffset = offset
    this.isLocking = isLocking
    this.pullRest = new Rest(context.client.env.clock)
    this.process = new ProcessQueue<PulledMessage<T>>(cell.queue, sizeOf, nowMs)
    this.process.skipTo(offset)
  }

  get oldestPutMs(): number | null {
    return this.process.oldestPutMs
  }

  start(): void {
    this.ended ??= this.run()
  }

  /** Stops pulling and handing out messages until `resume`. */
  pause(): void {
    this.isPaused = true
  }

  resume(): void {
    this.isPaused = false
    this.wake()
  }

  /** Returns the next message to handle, or undefined when none waits or the queue is paused or given up. */
  take(nowMs: number): PulledMessage<T> | undefined {
    this.isRolledBack = false
    return this.isPaused || this.isReleased ? undefined : this.process.take(nowMs)
  }

  /**
   * Stops reading and handing out messages. Messages that handlers already have still count. The ProcessQueue is not
   * dropped yet, because it would forget which messages were not handled.
   */
  release(): void {
    this.isReleased = true
    this.context.memory.leave(this)
    this.account()
    this.wake()
  }

  /**
   * Stops for good, because another member has the queue or it is read again from another offset. Messages that
   * handlers still have do not count any more.
   */
  drop(): void {
    this.isFinal = true
    this.release()
    this.process.drop()
  }

  /** Ends the pause before the next pull, because its reason may be gone: the lock has come, or messages were handled. */
  wake(): void {
    this.pullRest.end()
  }

  isLost(): boolean {
    return this.isFinal
  }

  takeInto(into: PulledMessage<T>[], max: number, nowMs: number): void {
    this.process.takeInto(into, max, nowMs)
  }

  done(message: PulledMessage<T>, nowMs: number): void {
    this.handled(this.process.done(message.queueOffset, nowMs))
  }

  /** A message that nobody acknowledges holds back the offset of its queue, so that it comes again after a restart. */
  forsake(): void {}

  mayHandle(nowMs: number): boolean {
    return !this.isLocking || this.process.hasValidLock(nowMs)
  }

  commitTaken(nowMs: number): void {
    this.handled(this.process.commitTaken(nowMs))
  }

  rollbackTaken(): void {
    this.process.rollbackTaken()
    this.isRolledBack = true
  }

  /**
   * Takes the new commit offset after a message was handled. Reading goes on when half of the `prefetch` limits is free.
   */
  private handled(commitOffset: number): void {
    if (this.isFinal) return
    this.cell.update(commitOffset, true)
    this.account()
    if (this.pullRest.isResting && this.isBelowHalf() && this.hasBudget()) this.wake()
  }

  private account(): void {
    const bytes = this.isReleased ? 0 : this.process.bytes
    this.context.memory.add(bytes - this.budgetBytes)
    this.budgetBytes = bytes
  }

  private hasBudget(): boolean {
    return this.context.memory.mayAsk(this, this.process.waitingCount === 0)
  }

  /** Gives up the memory of a queue that cannot be handled now, if others need it. Its messages are pulled again. */
  private shed(): void {
    const { memory } = this.context
    memory.leave(this)
    const head = this.process.firstWaiting
    if (!memory.isFull || head === undefined) return
    this.shedHead = { queueOffset: head.queueOffset, reconsumeTimes: head.reconsumeTimes }
    this.nextOffset = head.queueOffset
    this.process.dropWaiting()
    this.account()
  }

  private isBelowHalf(): boolean {
    const { limits } = this.context.settings
    const { count, bytes, span } = this.process
    return count * 2 <= limits.messages && bytes * 2 <= limits.bytes && span * 2 <= limits.span
  }

  private async run(): Promise<void> {
    const { memory } = this.context
    while (!this.isReleased) {
      const restMs = this.restBeforePull()
      if (restMs > 0) await this.pullRest.start(restMs)
      else {
        const reserved = memory.reservationOf(this)
        await this.pull()
        memory.unreserve(this, reserved)
      }
    }
  }

  private restBeforePull(): number {
    const { clock } = this.context.client.env
    this.process.lastPullMs = clock.monotonicMs()
    const isHalted = this.isPaused || !this.mayHandle(clock.monotonicMs())
    if (isHalted || (this.isRolledBack && this.isBusy)) {
      this.shed()
      return isHalted ? PULL_PAUSED_MS : FLOW_CONTROL_RETRY_MS
    }
    if (this.restMs > 0) {
      const { restMs } = this
      this.restMs = 0
      return restMs
    }
    const { limits, isOrdered } = this.context.settings
    const flow = decideFlow(limits, this.process, isOrdered)
    return flow === 'ok' && this.hasBudget() ? 0 : FLOW_CONTROL_RETRY_MS
  }

  private async pull(): Promise<void> {
    const { client, pullSource, subscriptions } = this.context
    const { brokerName, topic } = this.queue
    const wanted = pullSource.wantedBrokerId(this.queue)
    const to = this.mayRead() ? client.routes.readAddress(brokerName, wanted) : null
    const subscription = subscriptions.get(topic)
    if (to === null || subscription === null) {
      this.failed(null, wanted)
      return
    }
    const offset = this.nextOffset
    const askedMs = client.env.clock.monotonicMs()
    const request = this.request(offset, to.brokerId, subscription)
    try {
      const response = await client.remote.invoke(to.address, request, PULL_TIMEOUT_MS)
      // The queue was given up while the pull was under way.
      if (this.isReleased) return
      this.answered(to, response, askedMs)
    } catch (error) {
      if (this.isReleased) return
      const { group } = this.context
      const { queue } = this
      this.tell('pull_failed', { group, queue, address: to.address, err: error }, error)
      this.failed(null, to.brokerId)
    }
  }

  /**
   * Whether the queue may be read now. In ordered consumption it is not read from a slave while its master is away.
   * Only masters keep locks, so nobody can confirm ours, and a master that returns without it may give it to another
   * member.
   */
  private mayRead(): boolean {
    return !this.isLocking || this.isReachable(MASTER_ID)
  }

  private isReachable(brokerId: number): boolean {
    const { routes, remote } = this.context.client
    const address = routes.brokerAddress(this.queue.brokerName, brokerId)
    return address !== null && !remote.isDown(address)
  }

  private request(
    offset: number,
    brokerId: number,
    subscription: Parameters<typeof pullRequest>[0]['subscription'],
  ): ReturnType<typeof pullRequest> {
    const { group, settings } = this.context
    const consumed = this.cell.offset
    const isCommitting = settings.commitsWithPull && mayCommitWithPull(brokerId, consumed)
    return pullRequest({
      group,
      queue: this.queue,
      offset,
      max: settings.pullBatchSize,
      commitOffset: isCommitting ? consumed : null,
      subscription,
      withExpression: settings.isPull,
      isLite: settings.isPull,
    })
  }

  private answered(to: ReadAddress, response: Response, askedMs: number): void {
    const answer = pullAnswer(to.address, response)
    const isIllegal = answer?.outcome === 'illegal'
    // A slave may lack messages, because it is behind or began to replicate late. So it must not correct an offset;
    // only the master may.
    if (answer === null || (isIllegal && to.brokerId !== MASTER_ID)) {
      this.refused(to, response)
      return
    }
    const { client, pullSource, stats } = this.context
    const nowMs = client.env.clock.monotonicMs()
    const suggested = answer.suggestedBrokerId
    const isReachable = suggested === to.brokerId || this.isReachable(suggested)
    pullSource.answered(this.queue, to.brokerId, suggested, isReachable, nowMs)
    if (isIllegal) {
      this.illegal(answer.nextOffset)
      return
    }
    if (answer.outcome === 'found' && !this.context.memory.admits(this, response.body.length))
      return
    const before = this.nextOffset
    if (answer.outcome === 'found') this.found(to.address, response.body, answer.nextOffset, nowMs)
    else this.process.skipTo(answer.nextOffset)
    this.nextOffset = Math.max(before, answer.nextOffset)
    if (this.failures > 0) this.context.troubles.mended(this.queue.topic, this.queue)
    this.failures = 0
    if (this.process.count === 0) this.cell.update(this.process.commitOffset, true)
    stats.pulled(this.queue.topic, nowMs - askedMs)
    const isFruitless = this.nextOffset === before && nowMs - askedMs < FRUITLESS_MIN_MS
    this.fruitless = isFruitless ? this.fruitless + 1 : 0
    if (isFruitless) this.restMs = fruitlessRestMs(this.fruitless)
  }

  private found(address: string, body: Buffer, nextOffset: number, nowMs: number): void {
    const { context, queue, listener } = this
    const acknowledger = listener.acknowledgerOf(this)
    const page = new MessagePage<T>(body, queue, context.source, acknowledger)
    const messages: PulledMessage<T>[] = []
    const tags = context.subscriptions.get(queue.topic)?.tags ?? null
    if (!readRecords(page, tags, messages)) {
      // Messages before the damaged record are handled. The rest is asked for again, never skipped.
      const text = `${address} sent malformed records`
      const last = messages.at(-1)
      if (last !== undefined) {
        this.keep(messages, last.queueOffset + 1, nowMs)
        this.nextOffset = last.queueOffset + 1
      }
      throw new RocketMQError(ErrorCode.PROTOCOL, text, { broker: address })
    }
    this.keep(messages, nextOffset, nowMs)
  }

  private keep(messages: PulledMessage<T>[], nextOffset: number, nowMs: number): void {
    const added = this.process.put(messages, nextOffset, nowMs)
    if (added === 0) return
    this.account()
    // An inner batch can begin below the offset that was asked for.
    const first = messages[messages.length - added]!
    if (this.shedHead?.queueOffset === first.queueOffset)
      first.reconsumeTimes = this.shedHead.reconsumeTimes
    this.context.stats.received(this.queue.topic, added)
    if (this.isAnnounced) return
    this.isAnnounced = true
    // Call handlers only after the next pull was sent, so that the broker works on it at the same time.
    this.context.client.env.clock.soon(this.announce)
  }

  private readonly announce = (): void => {
    this.isAnnounced = false
    const { channels, group } = this.context
    if (!channels.receive.hasSubscribers) {
      this.listener.arrived(this)
      return
    }
    const messageCount = this.process.waitingCount
    const context: ReceiveContext = { group, queue: this.queue, messageCount }
    channels.receive.traceSync(() => this.listener.arrived(this), context)
  }

  private illegal(offset: number): void {
    const { group, client } = this.context
    const { nextOffset, queue } = this
    client.log.warn({
      event: 'offset_illegal',
      group,
      queue,
      offset: nextOffset,
      corrected: offset,
    })
    this.release()
    this.listener.offsetIllegal(this, offset)
  }

  private refused(to: ReadAddress, response: Response): void {
    const { group } = this.context
    const { code, remark } = response
    const fields = { group, queue: this.queue, address: to.address, responseCode: code, remark }
    const error = errorOfResponse(RequestCode.PULL_MESSAGE, response, to.address)
    const patience = UNKNOWN_MEMBER.has(code) ? UNKNOWN_PATIENCE : 0
    this.tell('pull_refused', fields, error, patience)
    this.failed(code, to.brokerId)
  }

  /**
   * Logs one failure of a series as a warning, the first or the one after `patience`, and then one in TOLD_EVERY: a
   * broker that is away for an hour should not fill the log.
   */
  private tell(
    event: 'pull_failed' | 'pull_refused',
    fields: object,
    error: unknown,
    patience = 0,
  ): void {
    const { client, troubles } = this.context
    const isTold = this.failures % TOLD_EVERY === patience
    client.log[isTold ? 'warn' : 'debug']({ event, ...fields })
    if (!isTold || !(error instanceof RocketMQError)) return
    troubles.failed(this.queue.topic, this.queue, error)
  }

  private failed(responseCode: number | null, brokerId: number): void {
    const { client, pullSource } = this.context
    const { queue } = this
    this.failures++
    const retry = decidePullRetry(responseCode, this.failures, brokerId !== MASTER_ID)
    this.restMs = retry.delayMs
    if (retry.refreshRoute) void client.routes.refresh(queue.topic)
    if (retry.heartbeat) void client.members.heartbeatNow()
    if (!retry.elsewhere || (this.isLocking && brokerId === MASTER_ID)) return
    const replicas = client.routes.replicas(queue.brokerName).keys()
    const nowMs = client.env.clock.monotonicMs()
    const hasOther = pullSource.failed(queue, brokerId, replicas, nowMs)
    if (hasOther) this.restMs = 0
  }
}

function sizeOf(message: { readonly size: number }): number {
  return message.size
}
