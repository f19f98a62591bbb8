import { isMalformed } from '@apogee/base'
import {
  isRetryTopic,
  MessageConst,
  POP_ORDER_REVIVE_QUEUE,
  type PopExtraInfo,
  parsePopExtraInfo,
  popRealTopicOf,
  popTopicKindOf,
  RECORD_QUEUE_ID,
  type RecordView,
} from '@apogee/protocol'
import type { MessageQueue } from '../../api/message.ts'
import {
  AckedMessage,
  type Acknowledger,
  MessagePage,
  type MessageSource,
} from '../../core/pulled-message.ts'
import type { PopAnswer, PopPoint, Popped } from './pop-answer.ts'
import { PoppedBatch } from './popped-batch.ts'

const POP_CK = Buffer.from(MessageConst.POP_CK)

/** The messages of one answer to a POP request. */
export class PoppedPage<T> extends MessagePage<T> {
  /** The inner batch whose entries this page holds. */
  batch: PoppedBatch | null = null
  private readonly answer: PopAnswer
  /** Name of the group on servers. */
  private readonly group: string
  private readonly nowMs: number
  private readonly points = new Map<string, PopPoint>()

  /**
   * `place` has the topic and broker that were asked. `nowMs` is the time of the answer. The broker has hidden the
   * messages shortly before, so that this member counts on them for a moment too long at worst.
   */
  constructor(
    answer: PopAnswer,
    place: MessageQueue,
    of: { group: string; source: MessageSource<T> },
    nowMs: number,
  ) {
    super(answer.body, place, of.source)
    this.answer = answer
    this.group = of.group
    this.nowMs = nowMs
  }

  override messageAt(at: number, view: RecordView): HeldMessage<T> {
    return new HeldMessage<T>(this, at, view, this.nowMs)
  }

  override entriesOf(at: number, view: RecordView, records: Buffer): PoppedPage<T> {
    const { group, source } = this
    const answer = { ...this.answer, body: records }
    const page = new PoppedPage<T>(answer, this.queue, { group, source }, this.nowMs)
    page.isBatch = true
    page.batch = new PoppedBatch(this.messageAt(at, view))
    return page
  }

  /** Returns the check point of a message. `extraInfo` is its property POP_CK, which brokers add to some messages. */
  pointOf(message: HeldMessage<T>, extraInfo: string | null): PopPoint {
    const known = extraInfo === null ? null : parsePopExtraInfo(extraInfo)
    if (known !== null && !isMalformed(known)) return this.pointFrom(known)
    const { queueOffset, storedQueueId, storedTopic } = message
    const key = `${popTopicKindOf(storedTopic)}@${storedQueueId}`
    const { popTime, invisibleTime, reviveQid } = this.answer.header
    return this.shared(key, () => ({
      queue: { topic: storedTopic, brokerName: this.queue.brokerName, queueId: storedQueueId },
      startOffset: this.answer.startOffsets.get(key) ?? queueOffset,
      popTime,
      invisibleTime,
      reviveQid,
    }))
  }

  /** Returns how often a message that was popped in order has been delivered before, if the broker has said so. */
  orderCountOf({ queue, queueOffset }: HeldMessage<T>): number {
    const { orderCounts } = this.answer
    if (orderCounts.size === 0) return 0
    const kind = popTopicKindOf(queue.topic)
    const ofMessage = orderCounts.get(`${kind}@qo${queue.queueId}%${queueOffset}`)
    return ofMessage ?? orderCounts.get(`${kind}@${queue.queueId}`) ?? 0
  }

  private pointFrom(info: PopExtraInfo): PopPoint {
    const { startOffset, popTime, invisibleTime, reviveQid, kind, queueId } = info
    return this.shared(`${kind}@${queueId}@${startOffset}@${popTime}`, () => ({
      queue: {
        topic: popRealTopicOf(this.queue.topic, this.group, kind),
        brokerName: info.brokerName,
        queueId,
      },
      startOffset,
      popTime,
      invisibleTime,
      reviveQid,
    }))
  }

  private shared(key: string, make: () => PopPoint): PopPoint {
    let point = this.points.get(key)
    if (point === undefined) {
      point = make()
      this.points.set(key, point)
    }
    return point
  }
}

/** Counts the messages that this member has. */
export interface MessageHolder<T> {
  /** Called when this member has nothing to do with a message any more. */
  parted(message: HeldMessage<T>): void
}

/**
 * A message that a broker hides from other consumers until `hiddenUntilMs`. This member must acknowledge it, or change
 * the time, before that. Otherwise the message comes again, here or elsewhere.
 */
export class HeldMessage<T> extends AckedMessage<T> implements Popped {
  /** Time of the answer that brought the message. Both times are monotonic. */
  readonly poppedMs: number
  hiddenUntilMs: number
  /** The check point by which the broker knows the message. Each change of the invisible time replaces it. */
  point: PopPoint
  readonly batch: PoppedBatch | null
  /**
   * - `held`: this member has the message, and prolongs its invisible time.
   * - `forsaken`: the message may still be acknowledged, but its invisible time is not prolonged.
   * - `acked`: the acknowledgement is on its way, or its broker has confirmed it.
   * - `returned`: the message comes again by itself.
   */
  state: 'held' | 'forsaken' | 'acked' | 'returned' = 'held'
  /** The change of the invisible time that is under way. Acknowledgements have to wait for it. */
  change: Promise<void> | null = null
  /** The owner of the message sets `holder` and `receiver` before it hands the message out. */
  holder: MessageHolder<T> | null = null
  receiver: Acknowledger<T> | null = null
  extender: ((message: HeldMessage<T>, ms: number) => Promise<void>) | null = null

  constructor(page: PoppedPage<T>, at: number, view: RecordView, nowMs: number) {
    super(page, at, view)
    this.poppedMs = nowMs
    this.batch = page.batch
    this.batch?.add(this)
    this.point = page.batch?.point ?? page.pointOf(this, this.property(POP_CK))
    this.hiddenUntilMs = nowMs + this.point.invisibleTime
    const orderCount = page.orderCountOf(this)
    if (orderCount > 0) this.reconsumeTimes = orderCount
  }

  protected override get acknowledger(): Acknowledger<T> {
    return this.receiver!
  }

  get storedQueueId(): number {
    return this.page.bytes.readInt32BE(this.at + RECORD_QUEUE_ID)
  }

  override get queue(): MessageQueue {
    return this.point.queue
  }

  /** Topic that the message was sent to. A retry topic for POP has the name of this topic in its own. */
  override get topic(): string {
    const asked = this.page.queue.topic
    return isRetryTopic(asked) ? super.topic : this.page.source.topicName(asked)
  }

  /** Only messages of a simple consumer have this method for their users. */
  extend(ms: number): Promise<void> {
    return this.extender!(this, ms)
  }

  /** Whether this group has had the message before. The attempts of a dead letter are those of another group. */
  get isRedelivery(): boolean {
    if (isRetryTopic(this.queue.topic)) return true
    return this.isOrdered && (this.page as PoppedPage<T>).orderCountOf(this) > 0
  }

  get isOrdered(): boolean {
    return this.point.reviveQid === POP_ORDER_REVIVE_QUEUE
  }
}
