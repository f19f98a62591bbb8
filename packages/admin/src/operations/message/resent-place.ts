import { javaHash } from '@apogee/base'
import {
  isDlqTopic,
  isRetryTopic,
  MessageConst,
  MessageSysFlag,
  queueOfGroup,
  resentProperties,
  sentTopicOf,
  topicOfLiteQueue,
} from '@apogee/protocol'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import type { TopicOperations } from '../topic/topic-operations.ts'
import type { FoundMessage } from './found-message.ts'
import {
  MessageSender,
  type OutgoingMessage,
  type SendPlace,
  type SentMessage,
  writablePlaces,
} from './message-sender.ts'

/** Returns the copy with which a stored message is sent to `topic` again. */
export function resentMessage(stored: FoundMessage, topic: string): OutgoingMessage {
  const { body, dueMs, flag, sysFlag } = stored
  const properties = resentProperties(stored.properties)
  if (dueMs !== undefined) properties.set(MessageConst.TIMER_DELIVER_MS, String(dueMs))
  return { topic, body, flag, properties, compress: (sysFlag & MessageSysFlag.COMPRESSED) !== 0 }
}

/** Sends a copy of a stored message, with `changes`, to the queue that keeps its order. */
export async function sendAgain(
  {
    transport,
    topics,
  }: { transport: AdminTransport; topics: Pick<TopicOperations, 'memberRoute'> },
  stored: FoundMessage,
  changes: Partial<OutgoingMessage> & { readonly place?: SendPlace | undefined } = {},
): Promise<SentMessage> {
  const { topic = topicOfLiteQueue(stored.topic), properties = stored.properties } = changes
  const sender = new MessageSender(transport, topics)
  const choosePlace = async (): Promise<SendPlace> => {
    const places = writablePlaces(await sender.routeForSend(topic))
    const { SHARDING_KEY } = MessageConst
    const isSameGroup = properties.get(SHARDING_KEY) === stored.properties.get(SHARDING_KEY)
    const place = isSameGroup
      ? resentPlace(places, stored, topic)
      : queueOfGroup(places, properties)
    return place ?? (await sender.placeFor(topic))
  }
  const copy = resentMessage(stored, topic)
  // A message without a UNIQ_KEY would otherwise get a new ID.
  const kept = new Map(copy.properties).set(MessageConst.UNIQ_KEY, stored.msgId)
  if (isRetryTopic(topic) || isDlqTopic(topic)) {
    const origin =
      stored.properties.get(MessageConst.RETRY_TOPIC) ??
      sentTopicOf(stored.topic, stored.properties)
    if (origin !== topic) kept.set(MessageConst.RETRY_TOPIC, origin)
  }
  const message = { ...copy, properties: kept, ...changes }
  return sender.send(message, changes.place ?? (await choosePlace()))
}

/**
 * Returns the queue for the copy of a stored message; undefined when `places`, the writable queues of its topic, is empty.
 *
 * A message keeps its queue where that is known. Otherwise a message group gets the queue that its producer chooses, and
 * the messages of one sender share a queue on their broker: Java's producers can order by a key that they do not store.
 */
export function resentPlace(
  places: readonly SendPlace[],
  { bornHost, brokerName, properties, queueId, topic }: FoundMessage,
  toTopic: string,
): SendPlace | undefined {
  if (places.length === 0) return undefined
  const own = places.filter((place) => place.brokerName === brokerName)
  const failedIn = Number(properties.get(MessageConst.ORIGIN_QUEUE)?.split(':')[0])
  const same = topic === toTopic ? own[queueId] : undefined
  const known = same ?? queueOfGroup(places, properties) ?? own[failedIn]
  if (known !== undefined) return known
  const near = own.length > 0 ? own : places
  const priority = Number(properties.get(MessageConst.PRIORITY))
  if (Number.isInteger(priority) && priority >= 0) return near[Math.min(priority, near.length - 1)]
  return near[Math.abs(javaHash(bornHost) % near.length)]
}
