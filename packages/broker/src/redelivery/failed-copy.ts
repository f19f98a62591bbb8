// Builds the retries and dead letters of pull and POP consumers, and completes those that clients send themselves.
import {
  Expendable,
  fitProperties,
  formatProperties,
  isDlqTopic,
  MessageConst,
  type MessageExt,
  propertiesKeptBy,
  receivedTopicOf,
  sentTopicOf,
} from '@apogee/protocol'
import type { RecordDraft } from '@apogee/store'
import { holdsCopies } from '../rights/source-topics.ts'
import type { TopicConfig } from '../topic/topic-config.ts'
import { toScheduleTopic } from './message-drafts.ts'

/** The queue of a retry or dead-letter topic that gets a copy. */
export interface CopyPlace {
  readonly topic: TopicConfig
  readonly queueId: number
}

/**
 * Returns the properties with which the copy of a failed message starts. `selectsHandler`: the consumer may choose the
 * handler of a retry by RETRY_TOPIC, which must then be a topic that it subscribes to.
 */
export function failedProperties(
  failed: MessageExt,
  to: CopyPlace,
  selectsHandler: boolean,
): Map<string, string> {
  const { queueId, queueOffset, topic } = failed
  const isFirst = !holdsCopies(topic)
  const properties = propertiesKeptBy(
    isFirst ? 'first-failure' : 'later-failure',
    failed.properties,
  )
  const received = isDlqTopic(topic) ? topic : receivedTopicOf(properties)
  if (isDlqTopic(received)) {
    const first = sentTopicOf(topic, properties)
    if (first !== received) properties.set(MessageConst.DLQ_ORIGIN_TOPIC, first)
    properties.set(MessageConst.RETRY_TOPIC, received)
    properties.delete(MessageConst.RECEIVED_FROM)
    if (!selectsHandler || isDlqTopic(to.topic.topicName)) restoreFirstTopic(properties)
  }
  // A retry expires with the message that its group received, and a reset of that queue finds it.
  const isOriginal = isFirst || isDlqTopic(topic)
  if (isOriginal && !isDlqTopic(to.topic.topicName)) {
    properties.set(MessageConst.ORIGIN_QUEUE, `${queueId}:${queueOffset}`)
  }
  return properties
}

/** Applications send a dead letter to its RETRY_TOPIC. If that is the dead-letter topic, it loops endlessly. */
export function restoreFirstTopic(properties: Map<string, string>): void {
  const received = properties.get(MessageConst.RETRY_TOPIC) ?? ''
  const first = properties.get(MessageConst.DLQ_ORIGIN_TOPIC)
  if (first === undefined || !isDlqTopic(received)) return
  properties.set(MessageConst.RETRY_TOPIC, first)
  properties.set(MessageConst.RECEIVED_FROM, received)
}

/**
 * Sets the properties and the queue of a copy, which waits for `level` unless that is 0. The copy always fits in a record:
 * if the application's properties leave too little room, it gives up the broker's, and in the end its delay.
 */
export function placeCopy(
  draft: RecordDraft,
  properties: Map<string, string>,
  { queueId, topic }: CopyPlace,
  level = 0,
): void {
  if (level > 0) {
    properties.set(MessageConst.DELAY_TIME_LEVEL, String(level))
    properties.set(MessageConst.REAL_TOPIC, topic.topicName)
    properties.set(MessageConst.REAL_QUEUE_ID, String(queueId))
  }
  fitProperties(properties, Expendable.ORIGIN)
  draft.setProperties(Buffer.from(formatProperties(properties)))
  if (level > 0 && properties.has(MessageConst.REAL_TOPIC)) {
    toScheduleTopic(draft, level)
    return
  }
  draft.topic = topic.topicName
  draft.topicBytes = topic.topicBytes
  draft.queueId = queueId
}
