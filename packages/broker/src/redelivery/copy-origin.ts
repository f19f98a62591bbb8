import { MessageConst, type MessageExt, offsetMsgIdOf, popNormalTopicOf } from '@apogee/protocol'
import { noteSourceTopics } from '../rights/source-topics.ts'

/** Records in the properties of a retry or dead letter which message it is a copy of. Returns the original topic. */
export function noteOrigin(
  properties: Map<string, string>,
  message: MessageExt,
  group: string,
): string {
  // A message that POP has redelivered is stored in a retry topic, `%RETRY%group+topic`.
  const storedOrigin = properties.get(MessageConst.RETRY_TOPIC) ?? message.topic
  const originTopic = popNormalTopicOf(storedOrigin, group)
  properties.set(MessageConst.RETRY_TOPIC, originTopic)
  if (!properties.get(MessageConst.ORIGIN_MESSAGE_ID)) {
    properties.set(MessageConst.ORIGIN_MESSAGE_ID, offsetMsgIdOf(message))
  }
  noteSourceTopics(properties, message)
  return originTopic
}
