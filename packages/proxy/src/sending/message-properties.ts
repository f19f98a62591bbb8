import { KEY_SEPARATOR, MessageConst } from '@apogee/protocol'
import { checkLiteTopic } from '../calls/names.ts'
import { CallError } from '../calls/status.ts'
import type { ProxyLimits } from '../options.ts'
import { Code, type Message, MessageType, type SystemProperties } from '../proto/mod.ts'

/** Names that RocketMQ gives a meaning to. Senders cannot use them, and receivers do not see them. */
export const RESERVED_PROPERTIES: ReadonlySet<string> = new Set(Object.values(MessageConst))

/**
 * Returns the properties of a message as the log stores them: what its sender has set, and what follows from the kind of
 * the message. Throws a CallError for values that are not allowed.
 */
export function propertiesText(
  topic: string,
  message: Message,
  system: SystemProperties,
  limits: ProxyLimits,
  wallMs: number,
): string {
  let text = userProperties(message, system, limits)
  if (isBlank(system.messageId))
    throw new CallError(Code.ILLEGAL_MESSAGE_ID, 'the message has no id')
  text += property(MessageConst.UNIQ_KEY, system.messageId)
  if (system.messageType === MessageType.TRANSACTION)
    text += transactionProperties(topic, system, limits)
  const { deliveryTimestamp, messageGroup, liteTopic, traceContext, priority, bornHost } = system
  if (deliveryTimestamp !== undefined) {
    const deliverMs = Math.trunc(deliveryTimestamp)
    if (deliverMs - wallMs > limits.delayMaxMs) {
      const text = `the delivery time is more than ${limits.delayMaxMs} ms in the future`
      throw new CallError(Code.ILLEGAL_DELIVERY_TIME, text)
    }
    text += property(MessageConst.TIMER_DELIVER_MS, String(deliverMs))
  }
  if (messageGroup !== undefined && messageGroup !== '') {
    checkText(Code.ILLEGAL_MESSAGE_GROUP, 'message group', messageGroup)
    if (Buffer.byteLength(messageGroup) >= limits.messageGroupSizeMax) {
      const text = `a message group must have fewer than ${limits.messageGroupSizeMax} bytes`
      throw new CallError(Code.ILLEGAL_MESSAGE_GROUP, text)
    }
    text += property(MessageConst.SHARDING_KEY, messageGroup)
  }
  if (liteTopic !== undefined && liteTopic !== '') {
    text += property(MessageConst.LITE_TOPIC, checkLiteTopic(liteTopic))
  }
  if (priority !== undefined) text += property(MessageConst.PRIORITY, String(priority))
  if (traceContext !== undefined) text += property(MessageConst.TRACE_CONTEXT, traceContext)
  return text + property(MessageConst.BORN_HOST, bornHost)
}

/** Returns the properties that count against `userPropertiesSizeMax`: the sender's own, the tag and the keys. */
function userProperties(message: Message, system: SystemProperties, limits: ProxyLimits): string {
  const { userProperties } = message
  if (userProperties.size > limits.userPropertiesMax) {
    const text = `the message has ${userProperties.size} user properties; the limit is ${limits.userPropertiesMax}`
    throw new CallError(Code.MESSAGE_PROPERTIES_TOO_LARGE, text)
  }
  let text = ''
  for (const [name, value] of userProperties) {
    if (RESERVED_PROPERTIES.has(name)) {
      const problem = `the property ${name} is reserved by RocketMQ: choose another name`
      throw new CallError(Code.ILLEGAL_MESSAGE_PROPERTY_KEY, problem)
    }
    if (name === '' || hasControl(name) || hasControl(value)) {
      const problem = `property ${JSON.stringify(name)} has an empty name or contains a control character`
      throw new CallError(Code.ILLEGAL_MESSAGE_PROPERTY_KEY, problem)
    }
    text += property(name, value)
  }
  const { tag, keys } = system
  if (tag !== undefined && tag !== '') {
    checkText(Code.ILLEGAL_MESSAGE_TAG, 'tag', tag)
    if (tag.includes('|')) throw new CallError(Code.ILLEGAL_MESSAGE_TAG, 'a tag cannot contain |')
    text += property(MessageConst.TAGS, tag)
  }
  if (keys.length > 0) {
    for (const key of keys) if (key !== '') checkText(Code.ILLEGAL_MESSAGE_KEY, 'key', key)
    text += property(MessageConst.KEYS, keys.join(KEY_SEPARATOR))
  }
  // The text is longer than the values alone. So the exact size is needed only in the rare case that the text is too long.
  if (text.length * 3 > limits.userPropertiesSizeMax) checkSize(message, system, limits)
  return text
}

function checkSize(message: Message, system: SystemProperties, limits: ProxyLimits): void {
  let size = Buffer.byteLength(system.tag ?? '')
  for (const key of system.keys) size += Buffer.byteLength(key)
  for (const [name, value] of message.userProperties) {
    size += Buffer.byteLength(name) + Buffer.byteLength(value)
  }
  if (size <= limits.userPropertiesSizeMax) return
  const text = `the user properties have ${size} bytes; the limit is ${limits.userPropertiesSizeMax}`
  throw new CallError(Code.MESSAGE_PROPERTIES_TOO_LARGE, text)
}

function transactionProperties(
  topic: string,
  { orphanedTransactionRecoveryDuration: recoveryMs }: SystemProperties,
  limits: ProxyLimits,
): string {
  // Producers of gRPC clients have no group. The name of the topic takes its place, for brokers that ask what became of a
  // transaction.
  const text =
    property(MessageConst.TRANSACTION_PREPARED, 'true') +
    property(MessageConst.PRODUCER_GROUP, topic)
  if (recoveryMs === undefined) return text
  if (recoveryMs > limits.transactionRecoveryMaxMs) {
    const problem = `the transaction recovery time must not exceed ${limits.transactionRecoveryMaxMs} ms`
    throw new CallError(Code.BAD_REQUEST, problem)
  }
  const seconds = String(Math.trunc(recoveryMs / 1_000))
  return text + property(MessageConst.CHECK_IMMUNITY_TIME_IN_SECONDS, seconds)
}

/** Readers ignore properties without a value, so they are not written. */
function property(name: string, value: string): string {
  return value === '' ? '' : `${name}\x01${value}\x02`
}

function checkText(code: Code, what: string, text: string): void {
  if (isBlank(text)) throw new CallError(code, `a ${what} cannot be blank`)
  if (hasControl(text)) throw new CallError(code, `a ${what} cannot have control characters`)
}

function isBlank(text: string): boolean {
  return text.trim() === ''
}

/** Throws MESSAGE_BODY_EMPTY and MESSAGE_BODY_TOO_LARGE. */
export function checkBody(body: Buffer, limits: ProxyLimits): void {
  if (body.length === 0) throw new CallError(Code.MESSAGE_BODY_EMPTY, 'the message has no body')
  if (body.length <= limits.bodySizeMax) return
  const message = `the body has ${body.length} bytes; the limit is ${limits.bodySizeMax}`
  throw new CallError(Code.MESSAGE_BODY_TOO_LARGE, message)
}

/** Tells whether a text has characters like U+0001, which separates properties. */
function hasControl(text: string): boolean {
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    if (code < 0x20 || (code >= 0x7f && code < 0xa0)) return true
  }
  return false
}
