// Tells the messages that a producer sent from the records that a broker derived from them.
import {
  type DelayLevels,
  isDlqTopic,
  isRetryTopic,
  isSystemTopic,
  MessageConst,
  ownerInRetryTopicV2,
  popNormalTopicOf,
  RAFT_CONTROL_TOPIC,
  SystemTopic,
  WaitingRecordProperty,
} from '@apogee/protocol'
import type { FoundMessage } from '../message/found-message.ts'
import type { SavedEntry } from './saved-log.ts'

/** Why a saved record is not resent. */
export const SKIP_REASONS = {
  present: 'the primary already has a message with this ID and body',
  undecided: 'its transaction has no recorded outcome, so ask the producing application',
  recalled: 'its producer recalled it',
  recall: 'it recalls a delayed message; if the primary still has that message, recall it again',
  deleted: 'its topic or consumer group was deleted later, at either site',
  excluded: 'its topic was excluded',
  copy: 'a retry, dead letter, decided half message or delayed delivery, whose original is handled instead',
  system: "the broker's own records, such as offsets, traces and topic changes",
} as const
export type SkipReason = keyof typeof SKIP_REASONS

const WAITING_TOPICS: readonly string[] = [
  SystemTopic.SCHEDULE,
  SystemTopic.TIMER,
  SystemTopic.TRANS_HALF,
]

/** Returns the topic that a record was sent to. */
function realTopicOf({ properties, topic }: FoundMessage): string {
  return WAITING_TOPICS.includes(topic) ? (properties.get(MessageConst.REAL_TOPIC) ?? topic) : topic
}

/** Returns a waiting record with the topic and queue that it was sent to, and its delivery time. */
export function asSent(record: FoundMessage, levels: DelayLevels): FoundMessage {
  const { properties, queueId, storeMs } = record
  const topic = realTopicOf(record)
  if (topic === record.topic) return record
  const realQueueId = Number(properties.get(MessageConst.REAL_QUEUE_ID))
  const sent = { ...record, topic, queueId: realQueueId, queueOffset: -1 }
  if (record.topic === SystemTopic.TRANS_HALF) return sent
  if (record.topic === SystemTopic.TIMER)
    return { ...sent, dueMs: Number(properties.get(MessageConst.TIMER_OUT_MS)) + 1 }
  return { ...sent, dueMs: storeMs + levels.delayMs(queueId + 1) }
}

/** Returns the consumer group of a retry or dead letter; null for other messages. */
export function failedGroupOf(record: FoundMessage): string | null {
  const topic = realTopicOf(record)
  if (!isRetryTopic(topic) && !isDlqTopic(topic)) return null
  // The name of a POP v1 retry topic does not show where the group's name ends.
  const origin = record.properties.get(MessageConst.ORIGIN_GROUP)
  if (origin !== undefined && popNormalTopicOf(topic, origin) !== topic) return origin
  return ownerInRetryTopicV2(topic)?.group ?? topic.replace(/^%(?:RETRY|DLQ)%/, '')
}

/** A `failure` is a retry or dead letter that a consumer has handed over, and whose original it has therefore passed. */
export function kindOf(
  record: FoundMessage,
): 'message' | 'failure' | 'half' | 'recall' | 'copy' | 'system' {
  const { properties, topic } = record
  const real = realTopicOf(record)
  if (isSystemTopic(real) && real !== SystemTopic.BENCHMARK) return 'system'
  if (real === RAFT_CONTROL_TOPIC) return 'system'
  if (isDlqTopic(real)) return 'failure'
  // A POP retry does not wait in the schedule topic.
  if (isRetryTopic(real))
    return topic === properties.get(MessageConst.REAL_TOPIC) ? 'copy' : 'failure'
  if (topic === SystemTopic.TRANS_HALF) return 'half'
  if (topic !== real) {
    if (properties.has(WaitingRecordProperty.TIMER_ROLLED_FROM)) return 'copy'
    return properties.has(MessageConst.TIMER_DEL_UNIQKEY) ? 'recall' : 'message'
  }
  const hasWaited =
    properties.has(MessageConst.TIMER_OUT_MS) ||
    Number(properties.get(MessageConst.DELAY_TIME_LEVEL)) > 0
  return hasWaited && properties.has(MessageConst.REAL_TOPIC) ? 'copy' : 'message'
}

/** Reads all records, because a later one can decide or recall an earlier one. Returns the judge for a second pass. */
export async function readDecisions(
  entries: AsyncIterable<SavedEntry>,
  onRecord: (record: FoundMessage) => void,
): Promise<(record: FoundMessage) => SkipReason | null> {
  /** The queue offset of each undecided message's latest half record, and the reverse. */
  const open = new Map<string, number>()
  const ids = new Map<number, string>()
  const recalled = new Set<string>()
  /** The delayed messages whose waiting record is saved. */
  const delayed = new Set<string>()
  /** For each failed message, the groups whose first failure was judged. Removed if the message itself is saved. */
  const failed = new Map<string, Set<string>>()
  const decide = (id = ''): void => {
    ids.delete(open.get(id) ?? -1)
    open.delete(id)
  }
  for await (const { record } of entries) {
    onRecord(record)
    const { msgId, queueOffset } = record
    const kind = kindOf(record)
    if (kind === 'recall')
      recalled.add(record.properties.get(MessageConst.TIMER_DEL_UNIQKEY)!.split('+').at(-1)!)
    if (kind === 'message') decide(msgId)
    if (kind === 'message' && record.topic !== realTopicOf(record)) delayed.add(msgId)
    if (kind === 'failure') failed.set(msgId, new Set())
    if (kind === 'half') {
      open.set(msgId, queueOffset)
      ids.set(queueOffset, msgId)
    }
    if (record.topic !== SystemTopic.TRANS_OP_HALF) continue
    for (const offset of Buffer.from(record.body).toString().match(/\d+/g) ?? [])
      decide(ids.get(Number(offset)))
  }
  return (record) => {
    const kind = kindOf(record)
    if (kind === 'half') return open.get(record.msgId) === record.queueOffset ? 'undecided' : 'copy'
    if (kind === 'failure') {
      const groups = failed.get(record.msgId)
      const group = failedGroupOf(record)!
      if (groups === undefined || groups.has(group)) return 'copy'
      groups.add(group)
      return null
    }
    // The primary has the waiting record only if that was replicated, and not lost with a file.
    const isDelivery =
      kind === 'copy' && !isSystemTopic(record.topic) && !isRetryTopic(record.topic)
    if (isDelivery && !delayed.has(record.msgId)) return null
    if (kind !== 'message') return kind
    failed.delete(record.msgId)
    return record.topic === SystemTopic.TIMER && recalled.has(record.msgId) ? 'recalled' : null
  }
}
