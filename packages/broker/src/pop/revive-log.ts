import { javaHash } from '@apogee/base'
import type { Clock } from '@apogee/env'
import { formatProperties, MessageConst, reviveTopicOf } from '@apogee/protocol'
import {
  type AckSink,
  APPEND_OK,
  APPEND_UNAVAILABLE,
  type AppendRoom,
  type AppendStatus,
  type MessageStore,
  ROOM_FLOOR,
  ROOM_RESERVE,
} from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import { draftNew } from '../redelivery/message-drafts.ts'
import type { CheckPoint } from './core/check-point.ts'
import type { InFlight } from './core/in-flight.ts'
import {
  ACK_TAG,
  ackText,
  BATCH_ACK_TAG,
  CK_TAG,
  COPY_TAG,
  checkPointText,
  ORDER_TAG,
  orderText,
} from './core/revive-records.ts'

/** A record without a sink would count as the beginning of a batch; see CommitLog.append. */
export const NOBODY: AckSink = { stored: () => {} }

export interface ReviveLogDeps {
  store: Pick<MessageStore, 'append' | 'appendAgain' | 'draft'>
  inFlight: InFlight
  clock: Clock
  /** This broker's address, as records hold it. */
  host: { address: Uint8Array; port: number }
}

/**
 * Writes the records of the revive topic, from which a later start or another master learns what is in flight. All
 * records of a group go to one revive queue, so that they are read in the order in which they were written.
 */
export class ReviveLog {
  readonly topic: string
  /**
   * Set when the broker stops delivering messages by POP. A request that was reading at that moment must not write a check
   * point: if the broker delivers again, it has learnt from the log what is in flight, and may give out the same messages.
   */
  isOver = false
  private readonly config: BrokerConfig
  private readonly deps: ReviveLogDeps
  private readonly topicBytes: Uint8Array
  private propertiesMs = -1
  private readonly properties = new Map<string, Uint8Array>()

  constructor(config: BrokerConfig, deps: ReviveLogDeps) {
    this.config = config
    this.deps = deps
    this.topic = reviveTopicOf(config.values.brokerClusterName)
    this.topicBytes = new Uint8Array(Buffer.from(this.topic))
  }

  get queueCount(): number {
    return this.config.values.reviveQueueNum
  }

  queueOf(group: string): number {
    return (javaHash(group) & 0x7fffffff) % this.queueCount
  }

  /** Appends the record of a check point, and notes its place there. */
  appendPoint(
    point: CheckPoint,
    sink: AckSink | null,
    token: number,
    room: AppendRoom = ROOM_RESERVE,
  ): AppendStatus {
    const { brokerName } = this.config.values
    const { order } = point.queue
    const isOrder = order?.point === point
    const text = isOrder
      ? orderText(order, brokerName, this.wallAheadMs)
      : checkPointText(point, brokerName)
    this.fill(isOrder ? ORDER_TAG : CK_TAG, Buffer.from(text, 'utf8'), point.reviveQueueId)
    const status = this.append(sink, token, room)
    if (status === APPEND_OK) point.reviveOffset = this.deps.store.draft.queueOffset
    return status
  }

  /** Appends a record which says that the messages with these bits are done. */
  appendDone(point: CheckPoint, bits: number, sink: AckSink | null, token: number): AppendStatus {
    const offsets = point.offsetsOf(bits)
    const text = ackText(point, offsets, this.config.values.brokerName)
    const tag = offsets.length === 1 ? ACK_TAG : BATCH_ACK_TAG
    this.fill(tag, Buffer.from(text, 'utf8'), point.reviveQueueId)
    return this.append(sink, token, ROOM_FLOOR)
  }

  /** Appends a copy of the record of a message in flight. Only a later record of its check point makes the copy count. */
  appendMessage(point: CheckPoint, record: Buffer): AppendStatus {
    if (this.isOver) return APPEND_UNAVAILABLE
    this.fill(COPY_TAG, record, point.reviveQueueId)
    return this.trackAppend(this.deps.store.appendAgain(NOBODY, 0))
  }

  private get wallAheadMs(): number {
    const { clock } = this.deps
    return clock.wallMs() - clock.monotonicMs()
  }

  private fill(tag: string, body: Buffer, queueId: number): void {
    const { clock, host, store } = this.deps
    const nowMs = clock.wallMs()
    const { draft } = store
    draftNew(draft, body, this.propertiesOf(tag, nowMs), host, nowMs)
    draft.topic = this.topic
    draft.topicBytes = this.topicBytes
    draft.queueId = queueId
  }

  private append(sink: AckSink | null, token: number, room: AppendRoom): AppendStatus {
    return this.isOver
      ? APPEND_UNAVAILABLE
      : this.trackAppend(this.deps.store.append(sink, token, room))
  }

  private trackAppend(status: AppendStatus): AppendStatus {
    const { inFlight, store } = this.deps
    if (status === APPEND_OK) inFlight.wrote(store.draft.queueId, store.draft.queueOffset)
    return status
  }

  /**
   * Returns the properties of a record. Its delivery time is the time of writing, because Apache's broker concludes
   * from the newest record's delivery time up to which time it has read everything.
   */
  private propertiesOf(tag: string, nowMs: number): Uint8Array {
    if (nowMs !== this.propertiesMs) this.properties.clear()
    this.propertiesMs = nowMs
    let bytes = this.properties.get(tag)
    if (bytes === undefined) {
      const text = formatProperties([
        [MessageConst.TIMER_DELIVER_MS, String(nowMs)],
        [MessageConst.TAGS, tag],
      ])
      bytes = new Uint8Array(Buffer.from(text, 'latin1'))
      this.properties.set(tag, bytes)
    }
    return bytes
  }
}
