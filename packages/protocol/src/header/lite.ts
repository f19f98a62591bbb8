/** POP_LITE_MESSAGE (200070). */
export const PopLiteMessageRequestHeader = {
  /** The client whose subscriptions say which lite topics are read. */
  clientId: 'string',
  consumerGroup: 'string',
  /** The topic to which the lite topics belong. */
  topic: 'string',
  maxMsgNum: 'int',
  invisibleTime: 'long=0',
  /** How long the broker may hold the request when there is no message, ms. */
  pollTime: 'long=0',
  bornTime: 'long=0',
  attemptId: 'string?',
} as const

/** Answer to POP_LITE_MESSAGE (200070). */
export const PopLiteMessageResponseHeader = {
  popTime: 'long',
  invisibleTime: 'long',
  reviveQid: 'int',
  /** How often each message was received before, in the order of the messages: `0;0;2`. */
  orderCountInfo: 'string?',
} as const

/** NOTIFY_UNSUBSCRIBE_LITE (200073): the broker has ended a subscription of a client. */
export const NotifyUnsubscribeLiteRequestHeader = {
  liteTopic: 'string',
  consumerGroup: 'string?',
  clientId: 'string',
  /** Apogee only: the parent topic, and the sender. */
  topic: 'string?',
  brokerName: 'string?',
} as const
