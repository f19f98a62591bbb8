// Messages that consumers must not see yet are stored in a topic of the broker until their time comes, or until their
// producer has decided. Properties of the record name the topic and the queue to which the message will go.

import {
  MessageConst,
  MessageSysFlag,
  ONS_DELIVER_MS,
  PropertySlot,
  ResponseCode,
  SystemTopic,
} from '@apogee/protocol'
import type { RecordDraft } from '@apogee/store'
import { toScheduleTopic, toTimerTopic } from '../redelivery/message-drafts.ts'
import { HALF_BYTES } from '../topic/waiting-topics.ts'
import type { SendOptions } from './send-options.ts'
import type { SendRequest } from './send-request.ts'
import type { StoredProperties } from './stored-properties.ts'

/**
 * Moves the draft to the topic in which it waits. `properties` must be without those of the hop `wait`. Returns false
 * when it has refused the request.
 */
export function toWaitingTopic(
  draft: RecordDraft,
  request: SendRequest,
  options: SendOptions,
  properties: StoredProperties,
): boolean {
  const { isHalf, level, outMs, timers } = options
  for (const [name, value] of timers) {
    // This is no system property, so the message still has it.
    if (name !== ONS_DELIVER_MS) properties.add(name, value)
  }
  if (level > 0) properties.add(MessageConst.DELAY_TIME_LEVEL, String(level))
  if (outMs > 0) properties.add(MessageConst.TIMER_OUT_MS, String(outMs))
  properties.add(MessageConst.REAL_TOPIC, draft.topic)
  properties.add(MessageConst.REAL_QUEUE_ID, String(draft.queueId))
  if (isHalf) return toHalfTopic(draft, request, properties)
  if (level > 0) toScheduleTopic(draft, level)
  else toTimerTopic(draft)
  return true
}

function toHalfTopic(
  draft: RecordDraft,
  request: SendRequest,
  properties: StoredProperties,
): boolean {
  const { producerGroup } = request
  // The group becomes a property, so the text behind a separator would become further properties.
  if (producerGroup.includes('\x02')) {
    const remark = 'the producer group has an illegal character'
    return request.refuse(ResponseCode.MESSAGE_ILLEGAL, remark)
  }
  properties.add(MessageConst.TRANSACTION_PREPARED, 'true')
  // END_TRANSACTION is refused unless it names this group.
  const group = properties.textOf(PropertySlot.PGROUP) ?? producerGroup
  properties.add(MessageConst.PRODUCER_GROUP, group)
  draft.topic = SystemTopic.TRANS_HALF
  draft.topicBytes = HALF_BYTES
  draft.queueId = 0
  // With these bits the record would be in no queue.
  draft.sysFlag &= ~MessageSysFlag.TRANSACTION_MASK
  return true
}
