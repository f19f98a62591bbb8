import type { ApogeeError } from '@apogee/base'
import { type Frame, OUTCOME_UNKNOWN, ResponseCode, type SendContent } from '@apogee/protocol'
import { type Connection, RemotingError, type RequestSink } from '@apogee/remoting'
import { ErrorCode, RocketMQError } from '../api/errors.ts'
import type { MessageQueue, SendResult, SendStatus } from '../api/message.ts'
import { MASTER_ID } from '../core/pull-source.ts'
import {
  attemptTimeoutMs,
  isRetriedRefusal,
  pauseBeforeAttempt,
  sendStatusOf,
} from '../core/send-retry.ts'
import { errorOfResponse, mayBeStored } from '../remote/errors.ts'
import type { Masters } from './masters.ts'
import { SendAnswer } from './send-answer.ts'
import type { QueueTarget, TopicTarget } from './topic-target.ts'

/** Longest pause between two looks for a master while the topic has none. */
const MASTER_POLL_MS = 50
/** Pause between further attempts while a replica may take over the master's address. */
const FAILOVER_PAUSE_MS = 100
/** Reused for all answers: each one is read and used within one synchronous call. */
const ANSWER = new SendAnswer()

/**
 * The place where a broker has stored the message or batch of one frame, and how safely. For a batch, `offsetMessageId`
 * has the ids of all its messages, separated by commas, and `queueOffset` is that of the first one.
 */
export interface Stored extends Omit<SendResult, 'messageId'> {
  /** Address of the broker that has stored it. */
  readonly address: string
}

export interface SendWork {
  readonly topic: TopicTarget
  /** Request code: SEND_MESSAGE_V2, SEND_BATCH_MESSAGE or SEND_REPLY_MESSAGE_V2. */
  readonly code: number
  readonly batch: boolean
  readonly content: SendContent
  /** Chooses the queue of each attempt. Null: the queues of the topic take turns. */
  readonly choose: (() => MessageQueue | null) | null
  readonly timeoutMs: number
  /** Whether the message was given to the sender before (`Sender.hold`), so that it is sent even after `stop`. */
  readonly isHeld?: boolean
  /** Number of the program's sends that the frame carries, for `maxInFlight`. Default 1. */
  readonly sends?: number
}

/**
 * Sends one frame: makes one attempt after the other until a broker has stored the frame, no attempt is left or the
 * deadline has passed. The job itself receives the answers to its requests (RequestSink), so that an attempt needs no
 * closure.
 */
export class SendJob implements RequestSink {
  readonly work: SendWork
  private readonly masters: Masters
  private readonly done: (error: RocketMQError | null, stored: Stored | null) => void
  private readonly deadlineMs: number
  private attempts: RocketMQError[] | null = null
  private failedBroker: string | null = null
  private target: QueueTarget | null = null
  private address = ''
  private attemptMs = 0
  /**
   * Result of a broker that has stored the frame less safely than configured. It is the result of the job if no other
   * broker does better.
   */
  private weaklyStored: Stored | null = null
  /** Connection that the current attempt was written to and that has not answered yet. */
  private asked: Connection | null = null
  /** Connections of earlier attempts that have not answered. Their brokers may have stored the message. */
  private unclear: Connection[] | null = null
  private isSettled = false
  /** Set when a broker that drops duplicates may have stored the frame. All further attempts go there. */
  private pinned: QueueTarget | null = null

  constructor(
    masters: Masters,
    work: SendWork,
    done: (error: RocketMQError | null, stored: Stored | null) => void,
  ) {
    this.masters = masters
    this.work = work
    this.done = done
    this.deadlineMs = masters.nowMs + work.timeoutMs
  }

  start(): void {
    if (this.work.topic.isReady) this.attempt()
    else this.loadRoute()
  }

  /** Ends the wait of the caller with `error`. The message may be stored all the same. */
  abort(error: RocketMQError): void {
    this.settle(error, null)
  }

  answered(frame: Frame): void {
    this.asked = null
    const { brokerName } = this.target!
    const status = sendStatusOf(frame.code)
    if (status === null) {
      const remark = frame.remark()
      const text = typeof remark === 'string' ? remark : null
      const error = errorOfResponse(this.work.code, { code: frame.code, remark: text }, brokerName)
      this.ended('refused')
      if (text?.includes(OUTCOME_UNKNOWN) === true) this.pin()
      this.attemptFailed(error, isRetriedRefusal(frame.code, text))
      return
    }
    ANSWER.read(frame)
    const stored = this.storedFrom(status)
    this.ended('stored')
    this.work.topic.stored()
    const { settings } = this.masters
    if (status !== 'SEND_OK' && settings.retryAnotherBrokerWhenNotStoreOk)
      this.storeElsewhere(stored)
    else this.settle(null, stored)
  }

  failed(error: ApogeeError): void {
    this.ended(error.code === RemotingError.TIMEOUT ? 'hung' : 'lost')
    const failure = this.masters.failureOf(this.work.code, error, this.address)
    const { asked } = this
    this.asked = null
    if (asked === null || !mayHaveCarried(asked)) {
      this.attemptFailed(failure, true)
      return
    }
    this.pin()
    this.unclear ??= []
    this.unclear.push(asked)
    this.attemptFailed(mayBeStored(failure), true)
  }

  private pin(): void {
    if (this.target!.isDeduplicated) this.pinned = this.target
  }

  private storedFrom(status: SendStatus): Stored {
    const { queue } = this.target!
    const isAsked = queue.queueId === ANSWER.queueId
    return {
      status,
      offsetMessageId: ANSWER.msgId,
      queue: isAsked ? queue : { ...queue, queueId: ANSWER.queueId },
      queueOffset: ANSWER.queueOffset,
      transactionId: ANSWER.transactionId,
      regionId: ANSWER.regionId,
      recallHandle: ANSWER.recallHandle,
      address: this.address,
    }
  }

  /** Reports the end of an attempt, from which the producer learns how the broker is doing. */
  private ended(outcome: 'stored' | 'refused' | 'lost' | 'hung'): void {
    this.masters.attemptEnded(this.target!.brokerName, this.attemptMs, outcome)
  }

  private loadRoute(): void {
    const timer = this.masters.client.env.clock.after(this.remainingMs, () => {
      this.settle(this.lateError('the route lookup timed out'), null)
    })
    this.work.topic.load().then(
      () => {
        timer.cancel()
        this.attempt()
      },
      (error: RocketMQError) => {
        timer.cancel()
        this.settle(error, null)
      },
    )
  }

  private get remainingMs(): number {
    return this.deadlineMs - this.masters.nowMs
  }

  private attempt(): void {
    if (this.isSettled) return
    if (this.pinned !== null && this.waitsForMaster()) return
    let queue: MessageQueue | null
    try {
      const { topic, choose } = this.work
      queue = this.pinned?.queue ?? (choose === null ? topic.next(this.failedBroker) : choose())
    } catch (error) {
      this.settle(error as RocketMQError, null)
      return
    }
    if (queue !== null) this.sendTo(queue)
    else if (!this.waitsForMaster()) this.attemptFailed(this.noQueue(), true)
  }

  /**
   * Returns true when the topic has no master at the moment, and then tries again with the next route. Replicas elect
   * a new master within a second or so, so this wait does not count as a failed attempt.
   */
  private waitsForMaster(): boolean {
    const { masters, work } = this
    if (!work.topic.lacksMaster || this.remainingMs <= MASTER_POLL_MS) return false
    if (masters.client.isClosing) return false
    this.withNextRoute(MASTER_POLL_MS, () => this.attempt())
    return true
  }

  /** Calls `next` as soon as a NameServer has told the route once more, and after `mostMs` in any case. */
  private withNextRoute(mostMs: number, next: () => void): void {
    const { client } = this.masters
    let isOver = false
    const once = (): void => {
      if (isOver) return
      isOver = true
      timer.cancel()
      next()
    }
    const timer = client.env.clock.after(mostMs, once)
    // A client that closes asks for no route any more, so that the answer would come at once, again and again.
    if (!client.isClosing) void this.work.topic.refresh().then(once)
  }

  private sendTo(queue: MessageQueue): void {
    const { work, masters } = this
    const target = this.pinned ?? work.topic.target(queue, work.batch)
    this.target = target
    this.attemptMs = masters.nowMs
    const connection = masters.connectionTo(work.topic, queue)
    if (connection instanceof RocketMQError) {
      // Without the address, `hasNewMaster` would mistake this master for a new one, and no attempt would wait.
      this.address = masters.masterOf(target.brokerName) ?? ''
      this.attemptFailed(connection, true)
      return
    }
    this.address = connection.name
    masters.attemptBegan(target.brokerName, this.attemptMs)
    const opaque = connection.beginRequest(work.code, this.timeoutMs(target.brokerName), this)
    if (opaque === null) return
    this.asked = connection
    masters.write(connection, work.code, opaque, target, work.content, false)
  }

  /**
   * Returns the time limit of an attempt at this broker. Time is saved for a further attempt only if another broker is
   * likely to answer, or if this one drops duplicates.
   */
  private timeoutMs(brokerName: string): number {
    const { masters, attempts, remainingMs, target } = this
    const { choose, topic } = this.work
    const hasOther = target!.isDeduplicated || (choose === null && topic.hasSoundBroker(brokerName))
    return attemptTimeoutMs(attempts?.length ?? 0, masters.settings.retries, hasOther, remainingMs)
  }

  private noQueue(): RocketMQError {
    const { topic } = this.work
    const text = `topic ${topic.name} currently has no writable queue`
    return new RocketMQError(ErrorCode.NO_QUEUE, text, { retriable: true })
  }

  /** Records the failed attempt, and then tries again or gives up. */
  private attemptFailed(error: RocketMQError, isRetried: boolean): void {
    if (this.isSettled) return
    this.attempts ??= []
    this.attempts.push(error)
    this.failedBroker = this.target?.brokerName ?? null
    if (!isRetried || this.masters.client.isClosing) {
      this.giveUp(error, !isRetried)
      return
    }
    if (isRouteOld(error.responseCode)) void this.work.topic.refresh()
    this.again(error)
  }

  private storeElsewhere(stored: Stored): void {
    this.pin()
    this.weaklyStored = stored
    this.attempts ??= []
    const text = `${this.target!.brokerName} stored it with ${stored.status}`
    this.attempts.push(new RocketMQError(ErrorCode.BROKER_REFUSED, text, { retriable: true }))
    this.failedBroker = this.target!.brokerName
    this.again(this.attempts.at(-1)!)
  }

  private again(error: RocketMQError): void {
    const { retries } = this.masters.settings
    const isElsewhere = this.hasOtherBroker()
    const failures = this.attempts!.length
    const pauseMs =
      !isElsewhere && this.awaitsFailover(error)
        ? FAILOVER_PAUSE_MS
        : pauseBeforeAttempt(failures, retries, isElsewhere, this.remainingMs)
    if (pauseMs === null) this.giveUp(error, false)
    else if (pauseMs === 0) this.attempt()
    else this.wait(this.masters.nowMs + pauseMs, isRouteOld(error.responseCode))
  }

  /**
   * Whether the master cannot be reached and has replicas. Their election outlasts the pauses of `retries`, and a route
   * with a stable address or with other masters does not show it as `lacksMaster`.
   */
  private awaitsFailover({ code }: RocketMQError): boolean {
    const { client, settings } = this.masters
    if (code !== ErrorCode.BROKER_UNREACHABLE || settings.retries === 0) return false
    if (this.failedBroker === null || this.remainingMs <= 2 * FAILOVER_PAUSE_MS) return false
    return [...client.routes.replicas(this.failedBroker).keys()].some((id) => id !== MASTER_ID)
  }

  /**
   * Waits before it asks the same broker once more. When the broker may have given its place to another one, another master
   * of the same name ends the wait: it takes messages already.
   */
  private wait(untilMs: number, isMasterDoubtful: boolean): void {
    const { client, nowMs } = this.masters
    const leftMs = untilMs - nowMs
    if (leftMs <= 0 || (isMasterDoubtful && this.hasNewMaster)) {
      this.attempt()
      return
    }
    if (isMasterDoubtful) this.withNextRoute(leftMs, () => this.wait(untilMs, true))
    else client.env.clock.after(leftMs, () => this.attempt())
  }

  private get hasNewMaster(): boolean {
    const { failedBroker, masters } = this
    if (failedBroker === null) return false
    const address = masters.masterOf(failedBroker)
    return address !== null && address !== this.address
  }

  private hasOtherBroker(): boolean {
    const { choose, topic } = this.work
    if (choose !== null || this.pinned !== null || this.failedBroker === null) return false
    return topic.publishQueues.some(({ brokerName }) => brokerName !== this.failedBroker)
  }

  private giveUp(error: RocketMQError, isFinal: boolean): void {
    if (this.weaklyStored !== null) this.settle(null, this.weaklyStored)
    else if (isFinal && this.attempts!.length === 1) this.settle(error, null)
    else if (error.code === ErrorCode.TIMEOUT || this.remainingMs <= 0) {
      this.settle(this.lateError(error.message), null)
    } else this.settle(this.failure(error, isFinal), null)
  }

  private failure(error: RocketMQError, isFinal: boolean): RocketMQError {
    const attempts = this.attempts!
    const { choose, topic } = this.work
    const details = withCode({ cause: error, attempts, retriable: error.retriable }, error)
    const place = this.chosenPlace()
    const isUnreachable = error.code === ErrorCode.BROKER_UNREACHABLE
    if (choose !== null && place !== null && isUnreachable) {
      const { brokerName } = this.target!
      const text = `${place} of ${topic.name} is unavailable, and the message cannot be sent to another queue: ${error.message}`
      return new RocketMQError(ErrorCode.QUEUE_UNAVAILABLE, text, {
        ...details,
        broker: brokerName,
      })
    }
    const where = place === null ? topic.name : `${place} of ${topic.name}`
    const counted = attempts.length === 1 ? '1 attempt' : `${attempts.length} attempts`
    const text = `${counted} to send to ${where} failed: ${error.message}`
    // Report the missing permission even if earlier attempts failed for other reasons: it is what the user has to fix.
    const isDenied = isFinal && error.code === ErrorCode.NO_PERMISSION
    return new RocketMQError(isDenied ? error.code : ErrorCode.SEND_FAILED, text, details)
  }

  /** Describes the queue that the caller has chosen, for the texts of errors. Null when the queues take turns. */
  private chosenPlace(): string | null {
    const { choose } = this.work
    if (choose === null || this.target === null) return null
    return `queue ${this.target.queueId} of broker ${this.target.brokerName}`
  }

  private lateError(reason: string): RocketMQError {
    const { topic, timeoutMs } = this.work
    const attempts = this.attempts ?? []
    const place = this.chosenPlace()
    const where = place === null ? topic.name : `${place} of ${topic.name}`
    const text = `no broker has confirmed a message to ${where} within ${timeoutMs} ms: ${reason}`
    const broker = this.target === null ? {} : { broker: this.target.brokerName }
    const details = { cause: attempts.at(-1), attempts, retriable: true, ...broker }
    return new RocketMQError(ErrorCode.SEND_TIMEOUT, text, details)
  }

  /** Whether any attempt may have stored the message, no matter how the last one has ended. */
  private get isUnclear(): boolean {
    const { asked, unclear, weaklyStored } = this
    if (weaklyStored !== null || (asked !== null && mayHaveCarried(asked))) return true
    return unclear?.some(mayHaveCarried) === true
  }

  private settle(failure: RocketMQError | null, stored: Stored | null): void {
    if (this.isSettled) return
    this.isSettled = true
    const error = failure === null || !this.isUnclear ? failure : unclearError(failure)
    // Report a retriable error only after a short delay. A caller that sends again at once, in a loop, would otherwise
    // keep the event loop busy, and the answers that could end the loop would never be read.
    if (error?.retriable === true) this.masters.soon(() => this.done(error, null))
    else this.done(error, stored)
  }
}

/**
 * Whether the connection may have carried the message to the server, or still may. Frames that are written before a
 * connection is established wait in its buffer. If it is closed before that, none of them has left.
 */
function mayHaveCarried({ established, open }: Connection): boolean {
  return established || open
}

function unclearError(error: RocketMQError): RocketMQError {
  return mayBeStored(error, `${error.message}; a broker may still have stored the message`)
}

/**
 * Whether the failure suggests that the route is outdated: there was no answer, or the broker does not accept messages
 * of this topic.
 */
function isRouteOld(responseCode: number | null): boolean {
  switch (responseCode) {
    case null:
    case ResponseCode.TOPIC_NOT_EXIST:
    case ResponseCode.NO_PERMISSION:
    case ResponseCode.SERVICE_NOT_AVAILABLE:
    case ResponseCode.GO_AWAY:
      return true
    default:
      return false
  }
}

function withCode(
  details: { cause: RocketMQError; attempts: RocketMQError[]; retriable: boolean },
  error: RocketMQError,
): ConstructorParameters<typeof RocketMQError>[2] {
  const { responseCode, broker } = error
  return {
    ...details,
    ...(responseCode === null ? {} : { responseCode }),
    ...(broker === null ? {} : { broker }),
  }
}

/** Makes the result of a send with one message. */
export function sendResultOf(stored: Stored, messageId: string): SendResult {
  return {
    status: stored.status,
    messageId,
    offsetMessageId: stored.offsetMessageId,
    queue: stored.queue,
    queueOffset: stored.queueOffset,
    transactionId: stored.transactionId,
    regionId: stored.regionId,
    recallHandle: stored.recallHandle,
  }
}
