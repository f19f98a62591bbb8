import { isLiteTopicName, MessageConst, PropertySlot, ResponseCode } from '@apogee/protocol'
import type { RecordDraft } from '@apogee/store'
import type { LiteTopics } from '../topic/lite-topics.ts'
import type { TopicConfig } from '../topic/topic-config.ts'
import type { StoredProperties } from './stored-properties.ts'

export function isLite({ attributes }: TopicConfig): boolean {
  return attributes.get('message.type') === 'LITE'
}

/**
 * Turns the record into one of a lite topic, which has a queue of its own. The two properties are those by which Apache's
 * broker refers to the queue. Returns why the message is refused, or null.
 */
export function toLiteTopic(
  draft: RecordDraft,
  { topicName }: TopicConfig,
  properties: StoredProperties,
  liteTopics: LiteTopics,
): { code: number; remark: string } | null {
  const name = properties.textOf(PropertySlot.LITE_TOPIC)!
  if (!isLiteTopicName(name)) {
    const remark = `the message is illegal: ${JSON.stringify(name.slice(0, 80))} is not a valid lite topic name`
    return { code: ResponseCode.MESSAGE_ILLEGAL, remark }
  }
  const liteTopic = liteTopics.use(topicName, name)
  if (liteTopic === null) {
    const remark = 'maxLmqConsumeQueueNum: there are too many lite topics'
    return { code: ResponseCode.SYSTEM_BUSY, remark }
  }
  draft.topic = liteTopic.queueName
  draft.topicBytes = liteTopic.queueBytes
  draft.queueId = 0
  properties.add(MessageConst.INNER_MULTI_DISPATCH, liteTopic.queueName)
  properties.add(MessageConst.INNER_MULTI_QUEUE_OFFSET, String(liteTopic.queue.nextOffset))
  return null
}
