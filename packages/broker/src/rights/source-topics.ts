// Retries, dead letters and waiting messages are stored outside their topic. These functions trace them back to it.

import { isMalformed } from '@apogee/base'
import {
  decodeRecord,
  HOLDING_TOPICS,
  isDlqTopic,
  isRetryTopic,
  isReviveTopic,
  MessageConst,
  type MessageExt,
  ownerInRetryTopicV2,
  popNormalTopicOf,
  topicOfLiteQueue,
} from '@apogee/protocol'

const ORIGIN_PROPERTIES = [
  MessageConst.RETRY_TOPIC,
  MessageConst.DLQ_ORIGIN_TOPIC,
  MessageConst.RECEIVED_FROM,
]

/** Whether a topic stores messages of other topics. */
export function holdsCopies(topic: string): boolean {
  if (isRetryTopic(topic) || isDlqTopic(topic)) return true
  return HOLDING_TOPICS.includes(topic) || isReviveTopic(topic)
}

/** Returns the topic that a message waits for, or else the topic in which it is stored. */
export function realTopicOf({ properties, topic }: MessageExt): string {
  return (HOLDING_TOPICS.includes(topic) ? properties.get(MessageConst.REAL_TOPIC) : null) ?? topic
}

/** Returns the topic to which a message was sent and the dead-letter topics that it has been in, where known. */
export function sourceTopicsOf(message: MessageExt): string[] {
  const { body, properties } = message
  const topic = realTopicOf(message)
  if (!holdsCopies(topic)) return [topicOfLiteQueue(topic)]
  // The revive topic stores the whole record of a message in flight as a body.
  const inner = isReviveTopic(topic) ? decodeRecord(Buffer.from(body)) : null
  if (inner !== null && !isMalformed(inner)) return sourceTopicsOf(inner)
  const noted = properties.get(MessageConst.SOURCE_TOPICS)?.split(' ')
  return [...(noted ?? originsIn(topic, properties)), ...(isDlqTopic(topic) ? [topic] : [])]
}

/**
 * Records the sources of `message` in the properties of its copy, unless RocketMQ's properties give them. Those omit
 * dead-letter topics, and are wrong when an application has forwarded a retry to another topic with its properties.
 */
export function noteSourceTopics(properties: Map<string, string>, message: MessageExt): void {
  const text = [...new Set(sourceTopicsOf(message))].join(' ')
  const agrees = (name: string): boolean => topicOfLiteQueue(properties.get(name) ?? text) === text
  if (text === '' || ORIGIN_PROPERTIES.every(agrees)) properties.delete(MessageConst.SOURCE_TOPICS)
  else properties.set(MessageConst.SOURCE_TOPICS, text)
}

function originsIn(topic: string, properties: ReadonlyMap<string, string>): string[] {
  const group = topic.slice(topic.indexOf('%', 1) + 1)
  // Only a retry for a pull consumer has waited for its topic. Its ORIGIN_GROUP may be that of an earlier copy.
  const isPulled = properties.get(MessageConst.REAL_TOPIC) === topic
  const popGroup = (isPulled ? null : properties.get(MessageConst.ORIGIN_GROUP)) ?? group
  const normalOf = (name: string): string =>
    topicOfLiteQueue(ownerInRetryTopicV2(name)?.topic ?? popNormalTopicOf(name, popGroup))
  if (!holdsCopies(normalOf(topic))) return [normalOf(topic)]
  // A consumer that sends the copy itself may name the topic without the namespace of its group.
  const namespace = group.slice(0, group.split('+')[0]!.indexOf('%') + 1)
  return ORIGIN_PROPERTIES.flatMap((name) => properties.get(name) ?? [])
    .map(normalOf)
    .flatMap((name) => (namespace === '' || name.includes('%') ? name : [name, namespace + name]))
}
