import { readInt32 } from '@apogee/base'
import {
  inspectRecord,
  isNotAllowedSendTopic,
  isRetryTopic,
  PROPERTIES_MAX_SIZE,
  PropertyBytesLookup,
  PropertySlot,
  PropertySpans,
  RECORD_OK,
  RETRY_GROUP_TOPIC_PREFIX,
  RecordView,
  scanProperties,
  USED_SIGN,
  validateTopic,
} from '@apogee/protocol'
import type { RecordDraft } from '@apogee/store'
import { fitDraft } from '../redelivery/message-drafts.ts'
import type { Fences } from '../subscription/fences.ts'
import { isDeletedSince, type OwnTopicDeps, ownTopicOf } from '../topic/own-topic.ts'

/** Records have four bytes for the id of a queue. */
const QUEUE_ID_MAX = 0x7fff_ffff

export interface DueMessageDeps extends OwnTopicDeps {
  fences: Pick<Fences, 'isVoidRetry'>
}

/** Whether a message was dropped because an operator has deleted its topic, or has reset or deleted its group. */
export function isDroppedOnPurpose(reason: string): boolean {
  return reason === 'topic_deleted' || reason === 'retry_void'
}

/**
 * Turns a record of the schedule topic into a draft of the message to deliver. The draft gets the topic and the queue that
 * the producer named (REAL_TOPIC, REAL_QID). The rest stays the same, so consumers see the delay level in the properties.
 * Java: messageTimeUp.
 */
export class DueMessage {
  /** Why `fill` has returned false, for the log. */
  problem: 'no_real_topic' | 'topic_deleted' | 'retry_void' = 'no_real_topic'
  private readonly deps: DueMessageDeps
  /** The record that `fill` has read last. */
  readonly view: RecordView = new RecordView()
  private readonly spans = new PropertySpans()
  private readonly properties = new PropertyBytesLookup()
  private readonly bytes = Buffer.allocUnsafeSlow(PROPERTIES_MAX_SIZE + 1)

  constructor(deps: DueMessageDeps) {
    this.deps = deps
  }

  /**
   * Fills the draft. Returns false when the record names no topic and queue to which it may be delivered, when its topic
   * was deleted since, or when it is a void retry: see Fences.
   */
  fill(draft: RecordDraft, record: Buffer): boolean {
    const { deps, view, spans } = this
    this.problem = 'no_real_topic'
    if (inspectRecord(record, 0, record.length, view) !== RECORD_OK) return false
    const { propertiesStart, propertiesEnd } = view
    scanProperties(record, propertiesStart, propertiesEnd, spans)
    const topic = this.valueOf(record, PropertySlot.REAL_TOPIC)
    const queueId = Number(this.valueOf(record, PropertySlot.REAL_QID) ?? Number.NaN)
    // Clients may send to the timer topic themselves, so the properties can have any text.
    const isQueueId = Number.isInteger(queueId) && queueId >= 0 && queueId <= QUEUE_ID_MAX
    if (topic === null || !isQueueId) return false
    const known = deps.topics.select(topic)
    if (known === undefined && validateTopic(topic) !== null) return false
    // Only the broker writes to these topics. The prepared messages and the decisions of transactions are among them.
    if (isNotAllowedSendTopic(topic)) return false
    if (isDeletedSince(deps, topic, view.physicalOffset)) {
      this.problem = 'topic_deleted'
      return false
    }
    if (isRetryTopic(topic) && this.isVoidRetry(topic, record)) {
      this.problem = 'retry_void'
      return false
    }
    // When the topic is missing and there are too many already, the next start makes it from this queue.
    const config = known ?? ownTopicOf(deps, topic, queueId, view.physicalOffset)
    draft.topic = topic
    draft.topicBytes = config?.topicBytes ?? new Uint8Array(Buffer.from(topic))
    draft.queueId = config?.queueFor(queueId) ?? queueId
    draft.flag = view.flag
    draft.sysFlag = view.sysFlag
    draft.bornTimestamp = view.bornTimestamp
    // bornHost holds the address and, in the last 4 bytes, the port.
    const portAt = view.bornHostStart + view.bornHostLength - 4
    draft.bornHost = record.subarray(view.bornHostStart, portAt)
    draft.bornPort = readInt32(record, portAt)
    draft.reconsumeTimes = view.reconsumeTimes
    draft.preparedTransactionOffset = 0
    draft.body = record
    draft.bodyStart = view.bodyStart
    draft.bodyEnd = view.bodyEnd
    draft.properties = record
    draft.propertiesStart = propertiesStart
    draft.propertiesEnd = propertiesEnd
    // Progress must not move before the copy is as durable as the flush mode promises.
    draft.waitStore = true
    return true
  }

  /** Marks the delay level in the draft that `fill` has just filled from `record` as used. */
  markLevel(draft: RecordDraft, record: Buffer): void {
    const { bytes, spans, view } = this
    const valueStart = spans.start(PropertySlot.DELAY)
    if (valueStart < 0 || record[valueStart] === USED_SIGN.charCodeAt(0)) return
    let end = record.copy(bytes, 0, view.propertiesStart, valueStart)
    end += bytes.write(USED_SIGN, end)
    end += record.copy(bytes, end, valueStart, view.propertiesEnd)
    draft.setProperties(bytes, end)
    fitDraft(draft)
    // A retry can be full and have no notes left to remove. It must not block its level.
    if (draft.propertiesEnd <= PROPERTIES_MAX_SIZE) return
    draft.setProperties(record.subarray(view.propertiesStart, view.propertiesEnd))
  }

  private isVoidRetry(retryTopic: string, record: Buffer): boolean {
    const { deps, properties, view } = this
    const group = retryTopic.slice(RETRY_GROUP_TOPIC_PREFIX.length)
    properties.reset(record, view.propertiesStart, view.propertiesEnd)
    return deps.fences.isVoidRetry(group, retryTopic, view.physicalOffset, properties)
  }

  private valueOf(record: Buffer, slot: PropertySlot): string | null {
    if (!this.spans.has(slot)) return null
    return record.toString('utf8', this.spans.start(slot), this.spans.end(slot))
  }
}
