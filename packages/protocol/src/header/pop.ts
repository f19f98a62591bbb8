import type { HeaderOf } from './table.ts'

/** POP_MESSAGE (200050). */
export const PopMessageRequestHeader = {
  consumerGroup: 'string',
  topic: 'string',
  /** −1 for any queue. */
  queueId: 'int=0',
  maxMsgNums: 'int',
  invisibleTime: 'long=0',
  /** How long the broker may hold the request when there is no message, ms. */
  pollTime: 'long=0',
  bornTime: 'long=0',
  /** The place where a new group begins to read: ConsumeInitMode. */
  initMode: 'int=0',
  expType: 'string?',
  exp: 'string?',
  order: 'boolean=false',
  /** For ordered consumption: a repeated request with the same id gets the same messages again. */
  attemptId: 'string?',
} as const
export type PopMessageRequestHeader = HeaderOf<typeof PopMessageRequestHeader>

/** Answer to POP_MESSAGE (200050) and PEEK_MESSAGE (200052). See pop-extra-info.ts for the three texts. */
export const PopMessageResponseHeader = {
  popTime: 'long',
  invisibleTime: 'long',
  reviveQid: 'int',
  restNum: 'long',
  startOffsetInfo: 'string?',
  msgOffsetInfo: 'string?',
  orderCountInfo: 'string?',
} as const
export type PopMessageResponseHeader = HeaderOf<typeof PopMessageResponseHeader>

/** ACK_MESSAGE (200051). */
export const AckMessageRequestHeader = {
  consumerGroup: 'string',
  /** The topic in which the message is stored: for a retried message this is the retry topic. */
  topic: 'string',
  queueId: 'int',
  extraInfo: 'string',
  offset: 'long',
} as const
export type AckMessageRequestHeader = HeaderOf<typeof AckMessageRequestHeader>

/** PEEK_MESSAGE (200052). */
export const PeekMessageRequestHeader = {
  topic: 'string',
  queueId: 'int=0',
  maxMsgNums: 'int',
  consumerGroup: 'string',
} as const
export type PeekMessageRequestHeader = HeaderOf<typeof PeekMessageRequestHeader>

/** CHANGE_MESSAGE_INVISIBLETIME (200053). */
export const ChangeInvisibleTimeRequestHeader = {
  consumerGroup: 'string',
  topic: 'string',
  queueId: 'int',
  extraInfo: 'string',
  offset: 'long',
  /** The message becomes visible after so many ms, counted from this request. */
  invisibleTime: 'long',
  /** Since 5.5: the message comes again without counting as one more attempt. */
  suspend: 'boolean=false',
  /** Apogee only: the consumer has failed, and the time is the delay of the retry. This changes only figures. */
  failed: 'boolean?',
  /** Apogee only: a proxy repeats the request, because an earlier attempt got no response. */
  repeated: 'boolean?',
} as const
export type ChangeInvisibleTimeRequestHeader = HeaderOf<typeof ChangeInvisibleTimeRequestHeader>

/** Answer to CHANGE_MESSAGE_INVISIBLETIME (200053). The values make up the message's next extra info. */
export const ChangeInvisibleTimeResponseHeader = {
  popTime: 'long',
  invisibleTime: 'long',
  reviveQid: 'int',
} as const

/** NOTIFICATION (200054). */
export const NotificationRequestHeader = {
  consumerGroup: 'string',
  topic: 'string',
  /** −1 for any queue. */
  queueId: 'int=0',
  pollTime: 'long=0',
  bornTime: 'long=0',
  order: 'boolean=false',
  attemptId: 'string?',
  /** Since 5.4. */
  expType: 'string?',
  /** Since 5.4. */
  exp: 'string?',
  /** Since 5.5.1: wait for the lite topics to which `clientId` has subscribed. */
  isLiteConsumer: 'boolean?',
  clientId: 'string?',
} as const
export type NotificationRequestHeader = HeaderOf<typeof NotificationRequestHeader>

/** Answer to NOTIFICATION (200054). */
export const NotificationResponseHeader = {
  hasMsg: 'boolean=false',
  pollingFull: 'boolean=false',
} as const

/** POLLING_INFO (200055). */
export const PollingInfoRequestHeader = {
  consumerGroup: 'string',
  topic: 'string',
  queueId: 'int=0',
} as const
export type PollingInfoRequestHeader = HeaderOf<typeof PollingInfoRequestHeader>

/** Answer to POLLING_INFO (200055). */
export const PollingInfoResponseHeader = { pollingNum: 'int' } as const
