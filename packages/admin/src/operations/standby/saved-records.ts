// Tells the messages that a producer sent from the records that a broker derived from them.
import {
  isDlqTopic,
  isRetryTopic,
  isSystemTopic,
  MessageConst,
  RAFT_CONTROL_TOPIC,
  SystemTopic,
  WaitingRecordProperty,
} from '@apogee/protocol'
import type { FoundMessage } from '../message/found-message.ts'

/** Why a saved record is not resent. */
export const SKIP_REASONS = {
  present: 'the primary already has a message with this ID and body',
  undecided: 'its transaction has no recorded outcome, so ask the producing application',
  recalled: 'its producer recalled it',
  recall: 'it recalls a delayed message; if the primary still has that message, recall it again',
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
export function realTopicOf({ properties, topic }: FoundMessage): string {
  return WAITING_TOPICS.includes(topic) ? (properties.get(MessageConst.REAL_TOPIC) ?? topic) : topic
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
  if (isRetryTopic(real)) return topic === real ? 'copy' : 'failure'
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
  records: AsyncIterable<FoundMessage>,
): Promise<(record: FoundMessage) => SkipReason | null> {
  /** The queue offset of each undecided message's latest half record, and the reverse. */
  const open = new Map<string, number>()
  const ids = new Map<number, string>()
  const recalled = new Set<string>()
  /** For each failed message, the groups whose first failure was judged. Removed if the message itself is saved. */
  const failed = new Map<string, Set<string>>()
  const decide = (id = ''): void => {
    ids.delete(open.get(id) ?? -1)
    open.delete(id)
  }
  for await (const record of records) {
    const { msgId, queueOffset } = record
    const kind = kindOf(record)
    if (kind === 'recall')
      recalled.add(record.properties.get(MessageConst.TIMER_DEL_UNIQKEY)!.split('+').at(-1)!)
    if (kind === 'message') decide(msgId)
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
      const group = realTopicOf(record).replace(/^%(?:RETRY|DLQ)%/, '')
      if (groups === undefined || groups.has(group)) return 'copy'
      groups.add(group)
      return null
    }
    if (kind !== 'message') return kind
    failed.delete(record.msgId)
    return record.topic === SystemTopic.TIMER && recalled.has(record.msgId) ? 'recalled' : null
  }
}
