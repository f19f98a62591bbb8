import {
  addressBytes,
  Expendable,
  fitProperties,
  formatProperties,
  type MessageExt,
  PROPERTIES_MAX_SIZE,
  parseProperties,
  SystemTopic,
} from '@apogee/protocol'
import type { RecordDraft } from '@apogee/store'
import { SCHEDULE_BYTES, TIMER_BYTES } from '../topic/waiting-topics.ts'

// The `draft…` functions leave the topic and queue to the caller.

const NO_ADDRESS: Uint8Array = new Uint8Array(4)

/** Drafts a new message that is born now, at `host`. */
export function draftNew(
  draft: RecordDraft,
  body: Uint8Array,
  properties: Uint8Array,
  host: { readonly address: Uint8Array; readonly port: number },
  nowMs: number,
): void {
  draft.flag = 0
  draft.sysFlag = 0
  draft.bornTimestamp = nowMs
  draft.bornHost = host.address
  draft.bornPort = host.port
  draft.reconsumeTimes = 0
  draft.preparedTransactionOffset = 0
  draft.setBody(body)
  draft.setProperties(properties)
  draft.waitStore = true
}

/** Drafts a copy of a stored message, with other properties. */
export function draftCopy(
  draft: RecordDraft,
  message: MessageExt,
  properties: ReadonlyMap<string, string>,
): void {
  draftContent(draft, message)
  draft.setProperties(Buffer.from(formatProperties(properties), 'utf8'))
  fitDraft(draft)
}

/** Removes the broker's notes from a draft whose properties exceed the size limit. */
export function fitDraft(draft: RecordDraft): void {
  const { properties, propertiesEnd, propertiesStart } = draft
  if (propertiesEnd - propertiesStart <= PROPERTIES_MAX_SIZE) return
  const text = Buffer.from(properties.subarray(propertiesStart, propertiesEnd)).toString()
  const fitted = parseProperties(text)
  fitProperties(fitted, Expendable.NOTES)
  draft.setProperties(Buffer.from(formatProperties(fitted)))
}

/** Drafts a copy of a stored message, except for its properties. */
export function draftContent(draft: RecordDraft, message: MessageExt): void {
  draft.flag = message.flag
  draft.sysFlag = message.sysFlag
  draft.bornTimestamp = message.bornTimestamp
  draft.bornHost = addressBytes(message.bornHost.address) ?? NO_ADDRESS
  draft.bornPort = message.bornHost.port
  draft.reconsumeTimes = message.reconsumeTimes
  draft.preparedTransactionOffset = 0
  draft.setBody(message.body)
  // The original must not count as done before the copy is as durable as the flush mode promises.
  draft.waitStore = true
}

/** Moves the draft to the queue of a delay level. */
export function toScheduleTopic(draft: RecordDraft, level: number): void {
  draft.topic = SystemTopic.SCHEDULE
  draft.topicBytes = SCHEDULE_BYTES
  draft.queueId = level - 1
}

export function toTimerTopic(draft: RecordDraft): void {
  draft.topic = SystemTopic.TIMER
  draft.topicBytes = TIMER_BYTES
  draft.queueId = 0
}
