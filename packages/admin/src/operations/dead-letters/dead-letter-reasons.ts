import { isMalformed } from '@apogee/base'
import {
  decodeBody,
  isDlqTopic,
  REASON_QUEUE_ID,
  ReasonRecord,
  ResponseCode,
  reasonKeyOf,
} from '@apogee/protocol'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { orNull, tryEach } from '../answers.ts'
import type { FoundMessage } from '../message/found-message.ts'
import { queryBroker } from '../message/key-query.ts'
import type { TopicOperations } from '../topic/topic-operations.ts'

/** The reasons that are read for a message that was dead-lettered repeatedly. */
const REASONS_MAX = 32

/** Returns the reasons that consumers reported for dead letters of one topic, where the caller may read them. */
export async function deadLetterReasons(
  { topics, transport }: { readonly topics: TopicOperations; readonly transport: AdminTransport },
  letters: readonly FoundMessage[],
): Promise<Map<FoundMessage, string>> {
  const reasons = new Map<FoundMessage, string>()
  const topic = letters[0]?.topic ?? ''
  if (!isDlqTopic(topic)) return reasons
  const brokers = (await orNull(topics.brokersOf(topic), ResponseCode.TOPIC_NOT_EXIST)) ?? []
  const read = async (letter: FoundMessage): Promise<void> => {
    const key = reasonKeyOf(letter.properties)
    const broker = brokers.find(({ brokerName }) => brokerName === letter.brokerName)
    if (key === null || broker === undefined) return
    const range = { beginMs: 0, endMs: Number.MAX_SAFE_INTEGER, max: REASONS_MAX }
    const { messages } = await queryBroker(transport, broker, {
      topic,
      key,
      indexType: 'K',
      ...range,
    })
    for (const { body, physicalOffset, queueId } of messages) {
      if (queueId !== REASON_QUEUE_ID || physicalOffset < letter.physicalOffset) continue
      const record = decodeBody(ReasonRecord, body)
      if (!isMalformed(record) && record.fromOffset <= letter.physicalOffset)
        reasons.set(letter, record.reason)
    }
  }
  // A reason is optional, so a failed lookup must not hide its dead letter.
  await tryEach(letters, ({ brokerName }) => brokerName, read)
  return reasons
}
