import type { HeaderOf } from './table.ts'

/** PULL_MESSAGE (11). */
export const PullMessageRequestHeader = {
  consumerGroup: 'string',
  topic: 'string',
  queueId: 'int',
  queueOffset: 'long',
  maxMsgNums: 'int',
  sysFlag: 'int',
  commitOffset: 'long=0',
  suspendTimeoutMillis: 'long=0',
  subscription: 'string?',
  subVersion: 'long=0',
  expressionType: 'string?',
  maxMsgBytes: 'int?',
  requestSource: 'int?',
  proxyFrowardClientId: 'string?',
} as const
export type PullMessageRequestHeader = HeaderOf<typeof PullMessageRequestHeader>

/** Answer to PULL_MESSAGE (11). */
export const PullMessageResponseHeader = {
  suggestWhichBrokerId: 'long',
  nextBeginOffset: 'long',
  minOffset: 'long',
  maxOffset: 'long',
  offsetDelta: 'long?',
  topicSysFlag: 'int?',
  groupSysFlag: 'int?',
  forbiddenType: 'int?',
} as const
export type PullMessageResponseHeader = HeaderOf<typeof PullMessageResponseHeader>

/** QUERY_MESSAGE (12). */
export const QueryMessageRequestHeader = {
  topic: 'string',
  key: 'string',
  maxNum: 'int',
  beginTimestamp: 'long',
  endTimestamp: 'long',
  /** Since 5.5: U searches by unique key, K by message key and T by tag. */
  indexType: 'string?',
  /** Since 4.3.1: true when `key` is a unique key. The Java class does not have this field. */
  uniqueKeyQuery: ['boolean=false', '_UNIQUE_KEY_QUERY'],
  /** Apogee only: continues a search; the `restBelowOffset` of the last answer. */
  belowOffset: 'long?',
  /** Apogee only: also finds the messages of undecided transactions. */
  withTransactions: 'boolean?',
  /** Apogee only: finds the topic's records in HOLDING_TOPICS instead. The answer lists log offsets in `rolledBack`. */
  heldOnly: 'boolean?',
} as const
export type QueryMessageRequestHeader = HeaderOf<typeof QueryMessageRequestHeader>

/** Answer to QUERY_MESSAGE (12). */
export const QueryMessageResponseHeader = {
  indexLastUpdateTimestamp: 'long',
  indexLastUpdatePhyoffset: 'long',
  /**
   * Apogee only: further matches may lie below this offset of the log. 0 when there are none, and −1 when the broker has
   * given up the search.
   */
  restBelowOffset: 'long?',
} as const

/** VIEW_MESSAGE_BY_ID (33). */
export const ViewMessageRequestHeader = {
  topic: 'string?',
  offset: 'long',
  /**
   * Apogee only: a replica has found that its log differs from the receiver's at this offset. The value is the size of
   * the replica's record. The receiver then reads its own record from the disk instead of answering from memory.
   */
  differentSize: 'int?',
  /**
   * Apogee only: a replica needs the record to repair its own. The receiver answers only with an intact record, and does
   * not wait for a repair of its own copy by others.
   */
  isForCopy: 'boolean?',
  /**
   * Apogee only: a replica needs the records from `offset` up to this offset. The body has the first of them, as many as
   * are intact in a row, up to about 1 MiB. Brokers that ignore the field answer with one record.
   */
  copyEnd: 'long?',
  /**
   * Apogee only, with `copyEnd`: the sender's log has not been verified as a copy of the receiver's, so the sender may be
   * the former master. A receiver that was promoted to master then omits the records that it has written itself.
   */
  mayHaveDiverged: 'boolean?',
  /** Apogee only: a message that still waits is shown under its own topic, as QUERY_MESSAGE shows it. */
  asWaiting: 'boolean?',
} as const
export type ViewMessageRequestHeader = HeaderOf<typeof ViewMessageRequestHeader>

/** The answer to a request with `copyEnd`. */
export const CopyRangeResponseHeader = {
  /** The receiver has no intact record from `offset` up to this offset. The body is empty if that is beyond `offset`. */
  copyFrom: 'long?',
  /** The receiver is itself waiting for a copy of records before `copyFrom`. */
  isPending: 'boolean?',
} as const

/** GET_BROKER_RUNTIME_INFO (28). */
export const GetBrokerRuntimeInfoRequestHeader = {
  /**
   * Apogee only: a replica must delete its log below this offset, and asks its master to renew the records that are still
   * needed there.
   */
  releaseBelow: 'long?',
  /** Apogee only: the answer is to name the groups whose unread messages retention deletes; see UnreadReport. */
  withUnread: 'boolean?',
  /** Apogee's own: asks a master for UNCONSUMED_FROM_KEY. */
  withUnconsumedFrom: 'boolean?',
} as const
export type GetBrokerRuntimeInfoRequestHeader = HeaderOf<typeof GetBrokerRuntimeInfoRequestHeader>

/** QUERY_CONSUME_QUEUE (321). */
export const QueryConsumeQueueRequestHeader = {
  topic: 'string?',
  queueId: 'int=0',
  index: 'long=0',
  count: 'int=0',
  consumerGroup: 'string?',
} as const
export type QueryConsumeQueueRequestHeader = HeaderOf<typeof QueryConsumeQueueRequestHeader>
