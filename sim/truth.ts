import { Breach } from '@apogee/base/testing/breach'
import type { MessageQueue, ReceivedMessage, SendResult } from '@apogee/client'
import type { BrokerProcess } from './broker-process.ts'
import { type Commit, KeptOffsets } from './kept-offsets.ts'
import { Masterships } from './masterships.ts'
import { GROUPS, nameOf, TOPIC } from './names.ts'
import { Divergence } from './operations/divergence.ts'
import { type Holding, PopTruth, type Times } from './pop-truth.ts'
import { TimerTruth } from './timer-truth.ts'
import type { WallClocks } from './wall-clocks.ts'

interface Sent {
  readonly shardingKey: string | null
  /** Broker, queue and offset from the answer to the send. */
  at: string | null
  isAcknowledged: boolean
  /** The transaction of the message is not committed, so no consumer may get the message. */
  isHidden: boolean
  /** The message is stored in another topic first, and a crash can make the broker copy it to its own topic twice. */
  readonly isCopied: boolean
}

/** Records what clients were told and have received, and throws a Breach when it is contradictory. */
export class Truth {
  readonly masterships: Masterships = new Masterships()
  readonly offsets: KeptOffsets = new KeptOffsets()
  readonly pop: PopTruth
  readonly timers: TimerTruth
  readonly divergence: Divergence = new Divergence()
  readonly groups: readonly string[]
  private readonly sent = new Map<string, Sent>()
  /** The message at each position of a queue. It must never change. */
  private readonly places = new Map<string, string>()
  /** The offset below which retention has deleted messages, by broker name and queue. */
  private readonly expired = new Map<string, number>()
  private readonly seen = new Map<string, Set<string>>()
  /** For each group, the acknowledged messages that it has not received yet. */
  private readonly awaited = new Map<string, Set<string>>()
  private readonly lastOfKey = new Map<string, { number: number; body: string }>()
  /** The leader of each term of a Raft group. */
  private readonly leaders = new Map<number, string>()
  private breach: Error | null = null

  /** `groups`: the names of those that read the messages. */
  constructor(clocks: WallClocks, groups: readonly string[]) {
    this.groups = groups
    this.pop = new PopTruth(clocks)
    this.timers = new TimerTruth(clocks, this.masterships)
  }

  /**
   * Records an attempt to send a message of this kind. A message of a transaction must not be delivered before
   * `recordCommit` is called.
   */
  recordAttempt(
    body: string,
    shardingKey: string | null,
    kind: 'plain' | 'delayed' | 'transaction',
  ): void {
    const isHidden = kind === 'transaction'
    const isCopied = kind !== 'plain'
    this.sent.set(body, { shardingKey, at: null, isAcknowledged: false, isHidden, isCopied })
  }

  /** Records that the local part of the message's transaction has succeeded. */
  recordCommit(body: string): void {
    this.sent.get(body)!.isHidden = false
  }

  /**
   * Records that a message was acknowledged. `result` is null when the message is first stored in another topic, as
   * delayed messages and those of transactions are.
   */
  recordAcknowledgement(body: string, result: SendResult | null): void {
    const sent = this.sent.get(body)!
    sent.isAcknowledged = true
    for (const group of this.groups) {
      if (this.seen.get(group)?.has(body) !== true) this.missing(group).add(body)
    }
    if (result === null) return
    sent.at = placeOf(result)
    this.stands(sent.at, body)
  }

  recordExpiry(brokerName: string, queueId: number, below: number): void {
    const queue = `${brokerName} ${queueId}`
    this.expired.set(queue, Math.max(below, this.expired.get(queue) ?? 0))
  }

  /** The message may have been recalled, so nobody has to get it. */
  recordDoubt(body: string): void {
    for (const group of this.groups) this.recordConsumed(group, body)
  }

  /**
   * Checks a received message, and counts it as consumed. A violation is kept for `look` instead of thrown, because an
   * error in the handler would only make the consumer get the message again.
   */
  checkReceived(group: string, message: ReceivedMessage): void {
    try {
      this.check(group, message)
      this.recordConsumed(group, nameOf(message.body))
    } catch (error) {
      this.breach ??= error as Error
    }
  }

  /** Checks a message that was received by POP. It is consumed only after `recordConsumed`. */
  checkPopped(message: ReceivedMessage, times: Times): Holding | null {
    try {
      const { isCopied } = this.check(GROUPS.popped, message)
      const { body, queue, reconsumeTimes } = message
      const delivery = { body: nameOf(body), brokerName: queue.brokerName, reconsumeTimes }
      return this.pop.receive(delivery, times, isCopied)
    } catch (error) {
      this.breach ??= error as Error
      return null
    }
  }

  recordConsumed(group: string, body: string): void {
    this.seenBy(group).add(body)
    this.missing(group).delete(body)
  }

  private check(group: string, message: ReceivedMessage): Sent {
    const body = nameOf(message.body)
    const sent = this.sent.get(body)
    if (sent === undefined) throw new Breach(`${group} got ${body}, which nobody has sent`)
    if (sent.isHidden) throw new Breach(`${group} got ${body}, whose transaction is not committed`)
    this.timers.recordDelivery(group, body)
    if (message.queue.topic === TOPIC) this.stands(placeOf(message), body)
    const isNew = group === GROUPS.keys && !this.seenBy(group).has(body)
    if (isNew) this.inOrder(sent, body, message.queue)
    return sent
  }

  private seenBy(group: string): Set<string> {
    const seen = this.seen.get(group) ?? new Set()
    this.seen.set(group, seen)
    return seen
  }

  get acknowledgedCount(): number {
    return [...this.sent.values()].filter(({ isAcknowledged }) => isAcknowledged).length
  }

  /** Returns the acknowledged messages that a group has not received yet. */
  missing(group: string): Set<string> {
    const awaited = this.awaited.get(group) ?? new Set()
    this.awaited.set(group, awaited)
    return awaited
  }

  /**
   * Compares what a broker delivers at the end with what clients were told and have received. Returns the first
   * difference, or null.
   */
  differs(shown: ReadonlyMap<string, string>, who: string): string | null {
    for (const [place, body] of this.places) {
      const found = shown.get(place)
      const cut = place.lastIndexOf(' ')
      const isExpired = Number(place.slice(cut)) < (this.expired.get(place.slice(0, cut)) ?? 0)
      if (found === body || (found === undefined && isExpired)) continue
      return `${body} stood at ${place}, where ${who} has ${found ?? 'nothing'}`
    }
    return null
  }

  /** Forgets where messages stood, and takes `shown` for the truth. */
  replacePlaces(shown: ReadonlyMap<string, string>): void {
    this.places.clear()
    for (const [place, body] of shown) this.places.set(place, body)
  }

  /** Takes the events that the brokers log: a consumer may move its offset back itself. */
  takeEvent(fields: object): void {
    const { event, ...commit } = fields as { event?: string } & Commit
    if (event === 'offset_goes_back') this.offsets.wentBack(commit)
  }

  /** Checks the running brokers: at most one leader at a time and in each term, and no lost offsets. */
  observe(masters: readonly BrokerProcess[], nowMs: number): void {
    this.divergence.check(masters)
    if (this.divergence.isPossible) return
    if (this.breach !== null) throw this.breach
    this.masterships.observe(masters, nowMs)
    this.timers.observe()
    for (const { broker, name } of masters) {
      const services = broker!.services!
      const node = services.ha.raft?.node
      if (node === undefined) continue
      if (masters.length > 1)
        throw new Breach(`${masters.map((one) => one.name).join(', ')} lead at once`)
      const other = this.leaders.get(node.term)
      if (other !== undefined && other !== name) {
        throw new Breach(`${other} and ${name} lead in term ${node.term}`)
      }
      this.leaders.set(node.term, name)
      this.offsets.observe(services, node, nowMs)
    }
  }

  private stands(place: string, body: string): void {
    const before = this.places.get(place)
    if (before !== undefined && before !== body) {
      throw new Breach(`${place} was ${before}, and is ${body}`)
    }
    this.places.set(place, body)
  }

  /**
   * Checks that the messages of a key arrive in the order in which they were sent. This holds only within a queue: a key
   * moves to another queue when its broker stops as planned.
   */
  private inOrder(
    { isAcknowledged, shardingKey }: Sent,
    body: string,
    { brokerName, queueId }: MessageQueue,
  ): void {
    if (shardingKey === null || !isAcknowledged) return
    const number = Number(body.split('/')[1])
    const place = `${shardingKey} ${brokerName} ${queueId}`
    const last = this.lastOfKey.get(place)
    if (last !== undefined && number < last.number) {
      throw new Breach(`${body} of ${shardingKey} came after ${last.body}`)
    }
    this.lastOfKey.set(place, { number, body })
  }
}

/** Returns broker, queue and offset of a message as text. */
export function placeOf({ queue, queueOffset }: Pick<SendResult, 'queue' | 'queueOffset'>): string {
  return `${queue.brokerName} ${queue.queueId} ${queueOffset}`
}
