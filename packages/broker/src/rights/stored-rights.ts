import { MessageConst, type MessageExt, ResponseCode, SystemTopic } from '@apogee/protocol'
import { type Answer, type Caller, refuse } from '@apogee/remoting'
import type { MessageStore } from '@apogee/store'

/** The topics in which the messages of all topics wait. The broker sets REAL_TOPIC in each of their records. */
const WAITING_TOPICS: ReadonlySet<string> = new Set([
  SystemTopic.SCHEDULE,
  SystemTopic.TIMER,
  SystemTopic.TRANS_HALF,
  SystemTopic.TRANS_CHECK_MAX_TIME,
])

const NO_MESSAGE = refuse(ResponseCode.SYSTEM_ERROR, 'no queue has a message at this offset')

/**
 * Judges a request that names a message by its offset in the log. Returns the refusal, or null when the caller has one of
 * `actions` on the real topic of the message. `message` is null for a record that cannot be decoded.
 */
export function refusalOfStored(
  store: Pick<MessageStore, 'positionOf'>,
  caller: Caller,
  message: MessageExt | null,
  actions: number,
): Answer | null {
  if (caller.user === null || caller.isSuper) return null
  if (message === null) return NO_MESSAGE
  const { physicalOffset, properties, queueId, queueOffset, topic } = message
  const real = WAITING_TOPICS.has(topic) ? properties.get(MessageConst.REAL_TOPIC) : undefined
  const refusal = caller.refusal('Topic', real ?? topic, actions)
  if (refusal !== null) return refusal
  // The body of a message can hold bytes that read as a record, with any topic and length. No queue refers to these.
  return store.positionOf(topic, queueId, queueOffset) === physicalOffset ? null : NO_MESSAGE
}
