import {
  formatProperties,
  MessageConst,
  type MessageExt,
  MessageSysFlag,
  propertiesKeptBy,
  SystemTopic,
  USED_TRANSACTION_MARK,
} from '@apogee/protocol'
import type { RecordDraft } from '@apogee/store'
import { draftCopy, draftNew, toScheduleTopic, toTimerTopic } from '../redelivery/message-drafts.ts'
import type { TopicConfig } from '../topic/topic-config.ts'
import { HALF_BYTES } from '../topic/waiting-topics.ts'
import { OP_TAG } from './core/op-body.ts'
import { realQueueIdOf } from './half-record.ts'

const OP_BYTES: Uint8Array = new Uint8Array(Buffer.from(SystemTopic.TRANS_OP_HALF))
const OP_PROPERTIES: Uint8Array = new Uint8Array(
  Buffer.from(formatProperties([[MessageConst.TAGS, OP_TAG]])),
)

/**
 * Fills the draft with the message that a commit makes visible to consumers (Java: endMessageTransaction). It keeps
 * TRAN_MSG, because clients that see TRAN_MSG take the transaction's id from UNIQ_KEY.
 * Only a delayed message loses TRAN_MSG. A delay counts from the commit. `outMs`: the message waits in the timer topic
 * until after this time; 0 when it does not.
 */
export function draftCommitted(
  draft: RecordDraft,
  half: MessageExt,
  topic: TopicConfig,
  { delayLevelMax, outMs }: { delayLevelMax: number; outMs: number },
): void {
  const level = Math.min(delayLevelOf(half), delayLevelMax)
  const properties = propertiesKeptBy('commit', half.properties)
  if (level > 0) {
    properties.set(MessageConst.DELAY_TIME_LEVEL, String(level))
    properties.delete(MessageConst.TRANSACTION_PREPARED)
  } else if (outMs > 0) {
    properties.set(MessageConst.TIMER_OUT_MS, String(outMs))
    properties.delete(MessageConst.TRANSACTION_PREPARED)
  } else properties.set(MessageConst.TRANSACTION_PREPARED, USED_TRANSACTION_MARK)
  copy(draft, half, properties)
  draft.topic = topic.topicName
  draft.topicBytes = topic.topicBytes
  draft.queueId = topic.queueFor(realQueueIdOf(half))
  if (level > 0) toScheduleTopic(draft, level)
  else if (outMs > 0) toTimerTopic(draft)
  draft.sysFlag |= MessageSysFlag.TRANSACTION_COMMIT
  draft.preparedTransactionOffset = half.physicalOffset
}

/** When a producer's clock is wrong by more than this, further copies take their birth time from the broker's clock. */
const CLOCK_ERROR_MAX_MS = 10_000

/**
 * Fills the draft with a new copy of a half message (Java: renewHalfMessageInner). The copy carries `identity`, the queue
 * offset of the first copy, and `bornMs`, about when that was stored. An `identity` of −1 begins a new transaction.
 */
export function draftRenewed(
  draft: RecordDraft,
  half: MessageExt,
  identity: number,
  checkTimes: number,
  bornMs: number = half.bornTimestamp,
): void {
  const properties = new Map(half.properties)
  properties.set(MessageConst.TRANSACTION_CHECK_TIMES, String(checkTimes))
  if (identity >= 0) {
    properties.set(MessageConst.TRANSACTION_PREPARED_QUEUE_OFFSET, String(identity))
  } else properties.delete(MessageConst.TRANSACTION_PREPARED_QUEUE_OFFSET)
  copy(draft, half, properties)
  if (Math.abs(half.bornTimestamp - bornMs) > CLOCK_ERROR_MAX_MS) draft.bornTimestamp = bornMs
  draft.topic = SystemTopic.TRANS_HALF
  draft.topicBytes = HALF_BYTES
  draft.queueId = 0
}

/** Fills the draft with a half message that is given up. It waits in TRANS_CHECK_MAX_TIME_TOPIC for an operator. */
export function draftDiscarded(draft: RecordDraft, half: MessageExt, topic: TopicConfig): void {
  copy(draft, half, half.properties)
  draft.topic = topic.topicName
  draft.topicBytes = topic.topicBytes
  draft.queueId = 0
}

/** Fills the draft with an op message, which says that the half messages at the offsets in `body` are decided. */
export function draftOp(
  draft: RecordDraft,
  body: string,
  host: { address: Uint8Array; port: number },
  nowMs: number,
): void {
  draftNew(draft, Buffer.from(body, 'latin1'), OP_PROPERTIES, host, nowMs)
  draft.topic = SystemTopic.TRANS_OP_HALF
  draft.topicBytes = OP_BYTES
  draft.queueId = 0
}

/** Returns the delay level of a half message; 0 for none. */
export function delayLevelOf(half: MessageExt): number {
  const level = Number(half.properties.get(MessageConst.DELAY_TIME_LEVEL) ?? 0)
  return Number.isInteger(level) && level > 0 ? level : 0
}

function copy(
  draft: RecordDraft,
  message: MessageExt,
  properties: ReadonlyMap<string, string>,
): void {
  draftCopy(draft, message, properties)
  draft.sysFlag &= ~MessageSysFlag.TRANSACTION_MASK
}
