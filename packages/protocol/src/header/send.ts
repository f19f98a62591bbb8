import type { HeaderOf } from './table.ts'

/** SEND_MESSAGE (10), SEND_REPLY_MESSAGE (324). SEND_BATCH_MESSAGE (320) has the V2 form below. */
export const SendMessageRequestHeader = {
  producerGroup: 'string=',
  topic: 'string',
  defaultTopic: 'string=',
  defaultTopicQueueNums: 'int=4',
  queueId: 'int',
  sysFlag: 'int=0',
  bornTimestamp: 'long',
  flag: 'int',
  properties: 'string?',
  reconsumeTimes: 'int?',
  unitMode: 'boolean?',
  batch: 'boolean?',
  maxReconsumeTimes: 'int?',
} as const
export type SendMessageRequestHeader = HeaderOf<typeof SendMessageRequestHeader>

/** SEND_MESSAGE_V2 (310), SEND_BATCH_MESSAGE (320), SEND_REPLY_MESSAGE_V2 (325): the same fields with one-letter names. */
export const SendMessageRequestHeaderV2 = {
  producerGroup: ['string=', 'a'],
  topic: ['string', 'b'],
  defaultTopic: ['string=', 'c'],
  defaultTopicQueueNums: ['int=4', 'd'],
  queueId: ['int', 'e'],
  sysFlag: ['int=0', 'f'],
  bornTimestamp: ['long', 'g'],
  flag: ['int', 'h'],
  properties: ['string?', 'i'],
  reconsumeTimes: ['int?', 'j'],
  unitMode: ['boolean?', 'k'],
  maxReconsumeTimes: ['int?', 'l'],
  batch: ['boolean?', 'm'],
  brokerName: ['string?', 'n'],
} as const

/** Answer to every send. The frame also has the fields `MSG_REGION` and `TRACE_ON`, which are not part of this header. */
export const SendMessageResponseHeader = {
  msgId: 'string',
  queueId: 'int',
  queueOffset: 'long',
  transactionId: 'string?',
  batchUniqId: 'string?',
  recallHandle: 'string?',
} as const
export type SendMessageResponseHeader = HeaderOf<typeof SendMessageResponseHeader>

/** PUSH_REPLY_MESSAGE_TO_CLIENT (326). */
export const ReplyMessageRequestHeader = {
  producerGroup: 'string',
  topic: 'string',
  defaultTopic: 'string',
  defaultTopicQueueNums: 'int',
  queueId: 'int',
  sysFlag: 'int',
  bornTimestamp: 'long',
  flag: 'int',
  properties: 'string?',
  reconsumeTimes: 'int?',
  unitMode: 'boolean=false',
  bornHost: 'string',
  storeHost: 'string',
  storeTimestamp: 'long',
} as const
export type ReplyMessageRequestHeader = HeaderOf<typeof ReplyMessageRequestHeader>

/** CONSUMER_SEND_MSG_BACK (36). */
export const ConsumerSendMsgBackRequestHeader = {
  offset: 'long',
  group: 'string',
  delayLevel: 'int',
  originMsgId: 'string?',
  originTopic: 'string?',
  unitMode: 'boolean=false',
  maxReconsumeTimes: 'int?',
  /** Apogee only: the error of the last attempt. Other brokers ignore it. */
  deadLetterReason: 'string?',
} as const
export type ConsumerSendMsgBackRequestHeader = HeaderOf<typeof ConsumerSendMsgBackRequestHeader>

/** RECALL_MESSAGE (370). */
export const RecallMessageRequestHeader = {
  producerGroup: 'string?',
  topic: 'string',
  recallHandle: 'string',
} as const
export type RecallMessageRequestHeader = HeaderOf<typeof RecallMessageRequestHeader>

/** Answer to RECALL_MESSAGE (370). */
export const RecallMessageResponseHeader = {
  msgId: 'string',
} as const

/** END_TRANSACTION (37). */
export const EndTransactionRequestHeader = {
  topic: 'string?',
  producerGroup: 'string',
  tranStateTableOffset: 'long',
  commitLogOffset: 'long',
  commitOrRollback: 'int',
  fromTransactionCheck: 'boolean=false',
  msgId: 'string=',
  transactionId: 'string?',
} as const
export type EndTransactionRequestHeader = HeaderOf<typeof EndTransactionRequestHeader>

/** CHECK_TRANSACTION_STATE (39). */
export const CheckTransactionStateRequestHeader = {
  topic: 'string?',
  tranStateTableOffset: 'long',
  commitLogOffset: 'long',
  msgId: 'string?',
  transactionId: 'string?',
  offsetMsgId: 'string?',
} as const
export type CheckTransactionStateRequestHeader = HeaderOf<typeof CheckTransactionStateRequestHeader>

/** RESUME_CHECK_HALF_MESSAGE (323). */
export const ResumeCheckHalfMessageRequestHeader = {
  topic: 'string?',
  msgId: 'string?',
} as const
