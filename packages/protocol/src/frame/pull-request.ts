import type { Malformed } from '@apogee/base'
import { PullSysFlag } from '../message/sys-flag.ts'
import { FieldValues } from './field-values.ts'
import { EMPTY, type Frame } from './frame.ts'

const NAMES = [
  'consumerGroup',
  'topic',
  'queueId',
  'queueOffset',
  'maxMsgNums',
  'sysFlag',
  'commitOffset',
  'suspendTimeoutMillis',
  'subscription',
  'subVersion',
  'expressionType',
  'maxMsgBytes',
  'requestSource',
  'bname',
]
const values = new FieldValues(NAMES)

/**
 * The header of a pull request (Java: PullMessageRequestHeader). One object is reused for all frames. Texts are ranges of
 * plain UTF-8 in `buffer`, with start and end −1 when absent.
 */
export class PullFields {
  buffer: Buffer = EMPTY
  consumerGroupStart = -1
  consumerGroupEnd = -1
  topicStart = -1
  topicEnd = -1
  subscriptionStart = -1
  subscriptionEnd = -1
  expressionTypeStart = -1
  expressionTypeEnd = -1
  /** The brokerName of the queue, as the client knows it. */
  brokerNameStart = -1
  brokerNameEnd = -1
  queueId = 0
  queueOffset = 0
  maxMsgNums = 0
  sysFlag = 0
  commitOffset = 0
  suspendTimeoutMillis = 0
  subVersion = 0
  /** −1 when absent: the client sets no limit. */
  maxMsgBytes = -1
  /** −1 when absent. */
  requestSource = -1
}

/** Reads the header of PULL_MESSAGE (11) or LITE_PULL_MESSAGE (361). Errors: HEADER_FIELD_MISSING, HEADER_FIELD_INVALID. */
export function decodePull(frame: Frame, into: PullFields): Malformed | null {
  values.locate(frame)
  into.buffer = frame.buffer
  values.text(frame, 0)
  into.consumerGroupStart = values.textStart
  into.consumerGroupEnd = values.textEnd
  values.text(frame, 1)
  into.topicStart = values.textStart
  into.topicEnd = values.textEnd
  into.queueId = values.int(frame, 2)
  into.queueOffset = values.long(frame, 3)
  into.maxMsgNums = values.int(frame, 4)
  into.sysFlag = values.int(frame, 5)
  const commits = (into.sysFlag & PullSysFlag.COMMIT_OFFSET) !== 0
  into.commitOffset = commits ? values.long(frame, 6) : values.optionalLong(frame, 6)
  into.suspendTimeoutMillis = values.optionalLong(frame, 7)
  values.optionalText(frame, 8)
  into.subscriptionStart = values.textStart
  into.subscriptionEnd = values.textEnd
  into.subVersion = values.optionalLong(frame, 9)
  values.optionalText(frame, 10)
  into.expressionTypeStart = values.textStart
  into.expressionTypeEnd = values.textEnd
  into.maxMsgBytes = values.optionalInt(frame, 11, -1)
  into.requestSource = values.optionalInt(frame, 12, -1)
  values.optionalText(frame, 13)
  into.brokerNameStart = values.textStart
  into.brokerNameEnd = values.textEnd
  return values.problem()
}
