import { type Decoded, Malformed } from '@apogee/base'
import { isRetryTopic, RETRY_GROUP_TOPIC_PREFIX } from './topic.ts'

// The extra info (property POP_CK) is the receipt of a message that was received by POP: whoever has it can acknowledge
// the message or change its invisible time. Java: ExtraInfoUtil. Its fields are separated by blanks:
//
//     startOffset popTime invisibleTime reviveQid retry brokerName queueId queueOffset
//
// A response to POP_MESSAGE does not repeat it for each message. Clients put it together from the header:
//
//     startOffsetInfo   retry queueId startOffset;…
//     msgOffsetInfo     retry queueId queueOffset,queueOffset,…;…
//     orderCountInfo    retry queueId times;… and retry qo<queueId>%<queueOffset> times;…

/** The `reviveQid` of messages that were received in order. They have no check point in a revive queue. */
export const POP_ORDER_REVIVE_QUEUE = 999

/** The place where a new group begins to read by POP (Java: ConsumeInitMode). */
export const ConsumeInitMode = { MIN: 0, MAX: 1 } as const

/** The kind of topic in which a message that was received by POP is stored. */
export const PopTopicKind = {
  NORMAL: '0',
  /** `%RETRY%group_topic` */
  RETRY: '1',
  /** `%RETRY%group+topic`, with Apache's key enableRetryTopicV2. */
  RETRY_V2: '2',
} as const
export type PopTopicKind = (typeof PopTopicKind)[keyof typeof PopTopicKind]

const V2_SEPARATOR = '+'

export interface PopExtraInfo {
  /** First queue offset of the check point to which the message belongs. */
  readonly startOffset: number
  /** Time at which the message was received, ms. */
  readonly popTime: number
  readonly invisibleTime: number
  readonly reviveQid: number
  readonly kind: PopTopicKind
  readonly brokerName: string
  readonly queueId: number
  /** −1 when the text is from a client that leaves it out. */
  readonly queueOffset: number
}

/** Returns the ambiguous name of the retry topic that a group reads by POP, for messages of `topic`. */
export function popRetryTopicOf(topic: string, group: string): string {
  return `${RETRY_GROUP_TOPIC_PREFIX}${group}_${topic}`
}

/** Returns the unambiguous name of that retry topic. */
export function popRetryTopicV2Of(topic: string, group: string): string {
  return `${RETRY_GROUP_TOPIC_PREFIX}${group}${V2_SEPARATOR}${topic}`
}

export function popTopicKindOf(topic: string): PopTopicKind {
  if (!isRetryTopic(topic)) return PopTopicKind.NORMAL
  return topic.includes(V2_SEPARATOR) ? PopTopicKind.RETRY_V2 : PopTopicKind.RETRY
}

/** Returns the topic in which a message of `topic` is stored, given the kind in its extra info. */
export function popRealTopicOf(topic: string, group: string, kind: PopTopicKind): string {
  // A retry topic has no retry topic of its own: its messages are redelivered through itself.
  if (kind === PopTopicKind.NORMAL || isRetryTopic(topic)) return topic
  if (kind === PopTopicKind.RETRY) return popRetryTopicOf(topic, group)
  return popRetryTopicV2Of(topic, group)
}

/** Returns the topic from which the messages of a POP retry topic come. Other topics are returned as they are. */
export function popNormalTopicOf(topic: string, group: string): string {
  const prefix = `${RETRY_GROUP_TOPIC_PREFIX}${group}`
  const separator = topic[prefix.length]
  const isOfGroup = topic.startsWith(prefix) && (separator === '_' || separator === V2_SEPARATOR)
  return isOfGroup ? topic.slice(prefix.length + 1) : topic
}

export function formatPopExtraInfo(info: PopExtraInfo): string {
  const { brokerName, invisibleTime, kind, popTime, queueId, queueOffset, reviveQid } = info
  const point = `${info.startOffset} ${popTime} ${invisibleTime} ${reviveQid} ${kind} ${brokerName} ${queueId}`
  return queueOffset < 0 ? point : `${point} ${queueOffset}`
}

/** Reads an extra info. Other fields may follow. Errors: POP_EXTRA_INFO_ILLEGAL. */
export function parsePopExtraInfo(text: string): Decoded<PopExtraInfo> {
  scanner.begin(text)
  const startOffset = scanner.whole()
  const popTime = scanner.whole()
  const invisibleTime = scanner.whole()
  const reviveQid = scanner.whole()
  // Clients of 5.0 leave out the last fields.
  const kind = (scanner.isOver ? PopTopicKind.NORMAL : scanner.word()) as PopTopicKind
  const brokerName = scanner.isOver ? '' : scanner.word()
  const queueId = scanner.isOver ? 0 : scanner.whole()
  const queueOffset = scanner.isOver ? -1 : scanner.whole()
  const isKnown = kind === '0' || kind === '1' || kind === '2'
  if (
    isKnown &&
    !Number.isNaN(startOffset + popTime + invisibleTime + reviveQid + queueId + queueOffset)
  ) {
    return {
      startOffset,
      popTime,
      invisibleTime,
      reviveQid,
      kind,
      brokerName,
      queueId,
      queueOffset,
    }
  }
  return new Malformed('POP_EXTRA_INFO_ILLEGAL', `extraInfo ${JSON.stringify(text.slice(0, 200))}`)
}

const BLANK = 0x20
const DIGITS_MAX = 16

/** Reads the fields of a text, which are separated by blanks. One object serves all texts. */
class FieldScanner {
  private text = ''
  private at = 0

  begin(text: string): void {
    this.text = text
    this.at = 0
  }

  get isOver(): boolean {
    return this.at > this.text.length
  }

  word(): string {
    const end = this.text.indexOf(' ', this.at)
    const word = this.text.slice(this.at, end < 0 ? undefined : end)
    this.at = end < 0 ? this.text.length + 1 : end + 1
    return word
  }

  /** Returns NaN for a field that is no whole number. */
  whole(): number {
    const { text } = this
    const start = this.at
    let at = start
    let value = 0
    for (; at < text.length; at++) {
      const code = text.charCodeAt(at)
      if (code === BLANK) break
      const digit = code - 0x30
      if (digit < 0 || digit > 9) return Number.NaN
      value = value * 10 + digit
    }
    this.at = at + 1
    const isWhole = at > start && at - start <= DIGITS_MAX && Number.isSafeInteger(value)
    return isWhole ? value : Number.NaN
  }
}

const scanner = new FieldScanner()

/** Apogee's proxy sets this field of a POP request to get the bodies as they are stored, because it checks them itself. */
export const AS_STORED_FIELD = 'asStored'
