import { MessageSysFlag, PropertySlot, ResponseCode, SystemTopic } from '@apogee/protocol'
import type { RecordDraft } from '@apogee/store'
import type { TimerMessageService } from '../timer/timer-message-service.ts'
import {
  illegalTimer,
  TIMER_AT_ONCE,
  TIMER_DISABLED,
  TIMER_ILLEGAL,
  timerOut,
} from '../timer/timer-time.ts'
import { HALF_BYTES, SCHEDULE_BYTES, TIMER_BYTES } from '../topic/waiting-topics.ts'
import type { SendRequest, SendServices } from './send-request.ts'
import type { StoredProperties } from './stored-properties.ts'

// Messages that consumers must not see yet are stored in a topic of the broker until their time comes, or until their
// producer has decided. Properties of the record name the topic and the queue to which the message will go.

interface TimerDeps extends Pick<SendServices, 'config'> {
  timers: Pick<TimerMessageService, 'nowMs' | 'refusal'>
}

/**
 * Returns the TIMER_OUT_MS of a message that asks for a time of its own, or TIMER_AT_ONCE when that time has passed.
 * Refuses the request and returns TIMER_ILLEGAL when the message cannot wait until then.
 */
export function checkTimer(
  request: SendRequest,
  properties: StoredProperties,
  { config, timers }: TimerDeps,
): number {
  const { buffer } = request.fields
  if (!config.values.timerWheelEnable) {
    request.refuse(ResponseCode.SYSTEM_ERROR, TIMER_DISABLED)
    return TIMER_ILLEGAL
  }
  const asked = {
    delaySec: properties.textOf(buffer, PropertySlot.TIMER_DELAY_SEC),
    delayMs: properties.textOf(buffer, PropertySlot.TIMER_DELAY_MS),
    deliverMs: properties.textOf(buffer, PropertySlot.TIMER_DELIVER_MS),
  }
  const outMs = timerOut(asked, timers.nowMs(), config.values.timerMaxDelaySec)
  // A message that recalls another one must never reach a consumer.
  const isLate = outMs === TIMER_AT_ONCE && properties.spans.has(PropertySlot.TIMER_DEL_UNIQKEY)
  if (outMs === TIMER_ILLEGAL || isLate) {
    request.refuse(ResponseCode.MESSAGE_ILLEGAL, illegalTimer(config))
    return TIMER_ILLEGAL
  }
  const refusal = outMs === TIMER_AT_ONCE ? null : timers.refusal()
  if (refusal === null) return outMs
  request.refuse(ResponseCode.SYSTEM_ERROR, refusal)
  return TIMER_ILLEGAL
}

/**
 * Turns the record into one of the schedule topic, where the message waits until it is due. Its queue there is its delay
 * level (HookUtils.transformDelayLevelMessage).
 */
export function toScheduleTopic(
  draft: RecordDraft,
  { fields, queueId, topic }: SendRequest,
  properties: StoredProperties,
  level: number,
): void {
  const { buffer, propertiesEnd, propertiesStart } = fields
  const { topicName } = topic!
  properties.writeDelayed(buffer, propertiesStart, propertiesEnd, level, topicName, queueId)
  draft.topic = SystemTopic.SCHEDULE
  draft.topicBytes = SCHEDULE_BYTES
  draft.queueId = level - 1
}

/** Turns the record into one of the timer topic, where the message waits until after `outMs`. */
export function toTimerTopic(
  draft: RecordDraft,
  { fields, queueId, topic }: SendRequest,
  properties: StoredProperties,
  outMs: number,
): void {
  const { buffer, propertiesEnd, propertiesStart } = fields
  const { topicName } = topic!
  properties.writeTimed(buffer, propertiesStart, propertiesEnd, outMs, topicName, queueId)
  draft.topic = SystemTopic.TIMER
  draft.topicBytes = TIMER_BYTES
  draft.queueId = 0
}

/**
 * Turns the record into a half message, which no consumer sees until its producer has decided
 * (TransactionalMessageBridge.parseHalfMessageInner). Returns false when it has refused the request.
 */
export function toHalfTopic(
  draft: RecordDraft,
  request: SendRequest,
  properties: StoredProperties,
): boolean {
  const { fields, queueId, topic } = request
  const { buffer, producerGroupEnd, producerGroupStart, propertiesEnd, propertiesStart } = fields
  const group = buffer.toString('utf8', producerGroupStart, producerGroupEnd)
  // The group becomes a property, so the text behind a separator would become further properties.
  if (group.includes('\x02')) {
    return request.refuse(
      ResponseCode.MESSAGE_ILLEGAL,
      'the producer group has an illegal character',
    )
  }
  const { topicName } = topic!
  properties.writeHalf(buffer, propertiesStart, propertiesEnd, topicName, queueId, group)
  draft.topic = SystemTopic.TRANS_HALF
  draft.topicBytes = HALF_BYTES
  draft.queueId = 0
  // With these bits the record would be in no queue.
  draft.sysFlag &= ~MessageSysFlag.TRANSACTION_MASK
  return true
}
