import { consistentHash, javaHash } from '@apogee/base'
import { topicOfLiteQueue } from '../message/lite-queue.ts'
import { MessageConst } from '../message/message-const.ts'
import { popNormalTopicOf } from '../message/pop-extra-info.ts'
import { propertiesKeptBy } from '../message/system-properties.ts'

/** Returns the properties with which a stored message is sent again: it is delivered at once, and starts anew. */
export function resentProperties(stored: ReadonlyMap<string, string>): Map<string, string> {
  return propertiesKeptBy('resend', stored)
}

/**
 * Returns the topic to which a dead letter of `group` was first sent, or null when it does not say. Its properties can
 * name the queue of a lite topic instead, or the retry topic from which the group has received it by POP.
 */
export function originTopicOf(
  properties: ReadonlyMap<string, string>,
  group: string,
): string | null {
  const origin =
    properties.get(MessageConst.DLQ_ORIGIN_TOPIC) ?? properties.get(MessageConst.RETRY_TOPIC)
  return origin === undefined ? null : topicOfLiteQueue(popNormalTopicOf(origin, group))
}

/** Returns the topic from which a group received the original of a retry or dead letter; empty if unknown. */
export function receivedTopicOf(properties: {
  get(name: string): string | null | undefined
}): string {
  return (
    properties.get(MessageConst.RECEIVED_FROM) ?? properties.get(MessageConst.RETRY_TOPIC) ?? ''
  )
}

/** Returns the topic to which the producer sent a message that is stored in `topic`. */
export function sentTopicOf(topic: string, properties: ReadonlyMap<string, string>): string {
  const group = /^%(?:RETRY|DLQ)%([^+]+)/.exec(topic)?.[1]
  if (group === undefined) return topicOfLiteQueue(topic)
  return originTopicOf(properties, group) ?? popNormalTopicOf(topic, group)
}

/** Returns the system properties that a new message takes over from the one that it repeats. */
export function inheritedProperties(stored: ReadonlyMap<string, string>): [string, string][] {
  const { BORN_HOST, LITE_TOPIC, PRIORITY, TRACE_CONTEXT } = MessageConst
  const names: string[] = [BORN_HOST, LITE_TOPIC, PRIORITY, TRACE_CONTEXT]
  return [...stored].filter(([name]) => names.includes(name))
}

/** Returns the queue that a message's producer chooses for its message group; undefined without one. */
export function queueOfGroup<Queue>(
  queues: readonly Queue[],
  properties: ReadonlyMap<string, string>,
): Queue | undefined {
  const key = properties.get(MessageConst.SHARDING_KEY)
  if (key === undefined) return undefined
  // Only proxies set this property, and they choose the queues for the gRPC clients.
  const isOfProxy = properties.has(MessageConst.BORN_HOST)
  const hash = javaHash(key)
  return queues[isOfProxy ? consistentHash(hash, queues.length) : Math.abs(hash % queues.length)]
}
