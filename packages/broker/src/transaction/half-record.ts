import { MessageConst, type MessageExt, SystemTopic, WaitingRecordProperty } from '@apogee/protocol'
import type { Half } from './core/half.ts'

/** Returns the half message in a record, read at `seenMs`; null when it is none, or names no real topic and queue. */
export function readHalf(message: MessageExt, seenMs = 0): Half | null {
  const { properties, queueOffset } = message
  const topic = properties.get(MessageConst.REAL_TOPIC)
  if (message.topic !== SystemTopic.TRANS_HALF || topic === undefined) return null
  if (realQueueIdOf(message) < 0) return null
  return {
    offset: queueOffset,
    physicalOffset: message.physicalOffset,
    identity: number(properties.get(MessageConst.TRANSACTION_PREPARED_QUEUE_OFFSET), queueOffset),
    bornMs: firstStoredMs(message),
    seenMs,
    immunityMs: immunityOf(message),
    checkTimes: number(properties.get(MessageConst.TRANSACTION_CHECK_TIMES), 0),
    group: properties.get(MessageConst.PRODUCER_GROUP) ?? '',
    topic,
  }
}

/** Returns the identity of the first attempt to send the message. Only deduplication links attempts. */
export function firstAttemptOf({ identity }: Half, { properties }: MessageExt): number {
  return Math.min(identity, number(properties.get(WaitingRecordProperty.FIRST_ATTEMPT), identity))
}

/** Returns when the first copy was stored. Later copies carry that time as their bornTimestamp, see draftRenewed. */
function firstStoredMs({ bornTimestamp, properties, storeTimestamp }: MessageExt): number {
  const isFirst = !properties.has(MessageConst.TRANSACTION_PREPARED_QUEUE_OFFSET)
  return isFirst ? storeTimestamp : Math.min(bornTimestamp, storeTimestamp)
}

/** Returns the queue of the real topic to which a commit copies the message; −1 when the message names none. */
export function realQueueIdOf(message: MessageExt): number {
  return number(message.properties.get(MessageConst.REAL_QUEUE_ID), -1)
}

/** Returns CHECK_IMMUNITY_TIME_IN_SECONDS in ms; −1 when the property is missing or no number. */
export function immunityOf(message: MessageExt): number {
  const seconds = number(message.properties.get(MessageConst.CHECK_IMMUNITY_TIME_IN_SECONDS), -1)
  return seconds < 0 ? -1 : seconds * 1000
}

function number(text: string | undefined, otherwise: number): number {
  const value = text !== undefined && /^\d{1,15}$/.test(text) ? Number(text) : -1
  return value >= 0 ? value : otherwise
}
