import type { Timer } from '@apogee/env'
import { withNamespace } from '@apogee/protocol'
import { ErrorCode, RocketMQError } from '../api/errors.ts'
import type { Client } from '../remote/contract.ts'
import { abortedError, producerClosedError } from '../remote/errors.ts'
import { Masters } from './masters.ts'
import type { ProducerSettings } from './producer-settings.ts'
import { SendJob, type SendWork, type Stored } from './send-job.ts'
import { TopicTarget } from './topic-target.ts'

/** Number of topics that a producer remembers. Beyond it, the topic that was not used for the longest time is forgotten. */
const TOPICS_MAX = 10_000
const SCAN_MS = 30_000

/** Sends the frames of one producer. Keeps its topics, and counts the sends under way. */
export class Sender {
  readonly client: Client
  readonly settings: ProducerSettings
  readonly masters: Masters
  private readonly topics = new Map<string, TopicTarget>()
  private scanTimer: Timer | null = null
  private inFlight = 0
  /** Number of messages that are held and not sent yet, see `hold`. */
  private held = 0
  private closing = false
  private emptyListeners: (() => void)[] = []

  constructor(client: Client, settings: ProducerSettings) {
    this.client = client
    this.settings = settings
    this.masters = new Masters(client, settings)
  }

  get isClosed(): boolean {
    return this.closing || this.client.isClosing
  }

  /** Number of further sends that `maxInFlight` allows. */
  get room(): number {
    return this.settings.maxInFlight - this.inFlight
  }

  /** Returns a topic by the name that users know. Throws RMQ_INVALID_ARGUMENT. */
  topic(name: string): TopicTarget {
    return this.use(name) ?? this.addTopic(name, withNamespace(this.client.namespace, name))
  }

  /** Returns a topic whose name is the same for users and servers, even when the client has a namespace. */
  topicOfNoNamespace(name: string): TopicTarget {
    return this.use(name) ?? this.addTopic(name, name)
  }

  /**
   * Sends one frame and calls `done` exactly once. Throws RMQ_CLOSED.
   *
   * Returns null when too many sends wait for an answer. `done` then gets RMQ_TOO_MANY_IN_FLIGHT after a short delay: a
   * caller that tries again at once, in a loop, would otherwise keep the event loop busy, and the answers would never
   * be read.
   */
  send(
    work: SendWork,
    done: (error: RocketMQError | null, stored: Stored | null) => void,
  ): SendJob | null {
    if (this.isClosed && work.isHeld !== true) throw producerClosedError()
    if (this.inFlight >= this.settings.maxInFlight) {
      const text = `${this.inFlight} sends are already in flight; await them or raise maxInFlight`
      const error = new RocketMQError(ErrorCode.TOO_MANY_IN_FLIGHT, text, { retriable: true })
      this.masters.soon(() => done(error, null))
      return null
    }
    const { sends = 1 } = work
    this.inFlight += sends
    const job = new SendJob(this.masters, work, (error, stored) => {
      this.inFlight -= sends
      if (this.isEmpty && this.emptyListeners.length > 0) this.tellEmpty()
      done(error, stored)
    })
    job.start()
    return job
  }

  /** Like `send`, but `signal` aborts the send. Throws RMQ_ABORTED when the signal is aborted already. */
  sendAbortable(
    signal: AbortSignal | undefined,
    work: SendWork,
    done: (error: RocketMQError | null, stored: Stored | null) => void,
  ): void {
    if (signal === undefined) {
      this.send(work, done)
      return
    }
    if (signal.aborted) throw abortedError(signal, 'the send')
    let job: SendJob | null = null
    const onAbort = (): void => job?.abort(abortedError(signal, 'the send'))
    signal.addEventListener('abort', onAbort, { once: true })
    try {
      job = this.send(work, (error, stored) => {
        signal.removeEventListener('abort', onAbort)
        done(error, stored)
      })
    } catch (error) {
      signal.removeEventListener('abort', onAbort)
      throw error
    }
  }

  /**
   * Called for a message that is compressed before it is sent. `drain` waits for it until the returned function is called.
   * Throws RMQ_CLOSED.
   */
  hold(): () => void {
    if (this.isClosed) throw producerClosedError()
    this.held++
    return () => {
      this.held--
      if (this.isEmpty) this.tellEmpty()
    }
  }

  /** Refuses further sends. */
  stop(): void {
    this.closing = true
  }

  /** Refuses further sends, and resolves once those under way have ended, each within its own time limit. */
  async drain(): Promise<void> {
    this.stop()
    if (!this.isEmpty) {
      await new Promise<void>((resolve) => this.emptyListeners.push(resolve))
    }
    for (const topic of this.topics.values()) topic.close()
    this.topics.clear()
    this.scanTimer?.cancel()
  }

  private get isEmpty(): boolean {
    return this.inFlight === 0 && this.held === 0
  }

  private addTopic(name: string, wireName: string): TopicTarget {
    const topic = new TopicTarget(name, wireName, this.client, this.settings, this.masters)
    if (this.topics.size >= TOPICS_MAX) this.forgetOne()
    this.topics.set(name, topic)
    this.scanLater()
    return topic
  }

  private use(name: string): TopicTarget | undefined {
    const topic = this.topics.get(name)
    if (topic !== undefined) topic.idleMs = 0
    return topic
  }

  private scanLater(): void {
    if (this.isClosed) return
    this.scanTimer ??= this.client.env.clock.after(SCAN_MS, () => {
      this.scanTimer = null
      for (const topic of this.topics.values()) {
        topic.idleMs += SCAN_MS
        if (topic.isAbandoned) this.forget(topic)
      }
      if (this.topics.size > 0) this.scanLater()
    })
  }

  private tellEmpty(): void {
    const listeners = this.emptyListeners
    this.emptyListeners = []
    for (const listener of listeners) listener()
  }

  private forgetOne(): void {
    let oldest: TopicTarget | null = null
    for (const topic of this.topics.values()) {
      if (oldest === null || topic.idleMs > oldest.idleMs) oldest = topic
    }
    if (oldest !== null) this.forget(oldest)
  }

  private forget(topic: TopicTarget): void {
    topic.close()
    this.topics.delete(topic.name)
  }
}
