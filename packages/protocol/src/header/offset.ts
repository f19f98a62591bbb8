import type { HeaderOf } from './table.ts'

/** QUERY_CONSUMER_OFFSET (14). */
export const QueryConsumerOffsetRequestHeader = {
  consumerGroup: 'string',
  topic: 'string',
  queueId: 'int',
  setZeroIfNotFound: 'boolean?',
} as const
export type QueryConsumerOffsetRequestHeader = HeaderOf<typeof QueryConsumerOffsetRequestHeader>

/** Answer to QUERY_CONSUMER_OFFSET (14). */
export const QueryConsumerOffsetResponseHeader = {
  offset: 'long',
} as const

/** UPDATE_CONSUMER_OFFSET (15). */
export const UpdateConsumerOffsetRequestHeader = {
  consumerGroup: 'string',
  topic: 'string',
  queueId: 'int',
  commitOffset: 'long',
} as const
export type UpdateConsumerOffsetRequestHeader = HeaderOf<typeof UpdateConsumerOffsetRequestHeader>

/** SEARCH_OFFSET_BY_TIMESTAMP (29). */
export const SearchOffsetRequestHeader = {
  topic: 'string',
  queueId: 'int',
  timestamp: 'long',
  boundaryType: 'string?',
} as const

/** Answer to SEARCH_OFFSET_BY_TIMESTAMP (29). */
export const SearchOffsetResponseHeader = {
  offset: 'long',
} as const

/** GET_MAX_OFFSET (30). */
export const GetMaxOffsetRequestHeader = {
  topic: 'string',
  queueId: 'int',
  committed: 'boolean=true',
} as const

/** Answer to GET_MAX_OFFSET (30). */
export const GetMaxOffsetResponseHeader = {
  offset: 'long',
} as const

/** GET_MIN_OFFSET (31). */
export const GetMinOffsetRequestHeader = {
  topic: 'string',
  queueId: 'int',
} as const

/** Answer to GET_MIN_OFFSET (31). */
export const GetMinOffsetResponseHeader = {
  offset: 'long',
} as const

/** GET_EARLIEST_MSG_STORETIME (32). */
export const GetEarliestMsgStoretimeRequestHeader = {
  topic: 'string',
  queueId: 'int',
} as const

/** Answer to GET_EARLIEST_MSG_STORETIME (32). */
export const GetEarliestMsgStoretimeResponseHeader = {
  timestamp: 'long',
} as const

/** INVOKE_BROKER_TO_RESET_OFFSET (222) and, broker to client, RESET_CONSUMER_CLIENT_OFFSET (220). */
export const ResetOffsetRequestHeader = {
  group: 'string',
  topic: 'string',
  queueId: 'int=-1',
  offset: 'long?',
  timestamp: 'long=0',
  isForce: 'boolean=false',
  /** Apogee only, from a preview: the comma-separated offsets of the selected queues, and COUNT_UNFINISHED's mark. */
  offsets: 'string?',
  mark: 'string?',
} as const
export type ResetOffsetRequestHeader = HeaderOf<typeof ResetOffsetRequestHeader>

/** INVOKE_BROKER_TO_GET_CONSUMER_STATUS (223) and, broker to client, GET_CONSUMER_STATUS_FROM_CLIENT (221). */
export const GetConsumerStatusRequestHeader = {
  topic: 'string',
  group: 'string',
  clientAddr: 'string?',
} as const
export type GetConsumerStatusRequestHeader = HeaderOf<typeof GetConsumerStatusRequestHeader>

/** QUERY_CORRECTION_OFFSET (308). */
export const QueryCorrectionOffsetHeader = {
  filterGroups: 'string?',
  compareGroup: 'string',
  topic: 'string',
} as const
export type QueryCorrectionOffsetHeader = HeaderOf<typeof QueryCorrectionOffsetHeader>

/** CLONE_GROUP_OFFSET (314). */
export const CloneGroupOffsetRequestHeader = {
  srcGroup: 'string',
  destGroup: 'string',
  topic: 'string?',
  offline: 'boolean=false',
} as const
export type CloneGroupOffsetRequestHeader = HeaderOf<typeof CloneGroupOffsetRequestHeader>

/** COUNT_UNFINISHED. A `queueId` of −1 selects all queues. */
export const CountUnfinishedRequestHeader = {
  group: 'string',
  topic: 'string',
  queueId: 'int=-1',
} as const
export type CountUnfinishedRequestHeader = HeaderOf<typeof CountUnfinishedRequestHeader>

export const SkipMessageRequestHeader: typeof CountUnfinishedRequestHeader & { offset: 'long' } = {
  ...CountUnfinishedRequestHeader,
  offset: 'long',
}
export type SkipMessageRequestHeader = HeaderOf<typeof SkipMessageRequestHeader>

/**
 * Response to COUNT_UNFINISHED, to a reset (222), which has dropped these messages, and to a clone (314), which has copied
 * them. Apache's broker and earlier versions send no fields. Without `isComplete`, there may be more such messages.
 */
export const UnfinishedResponseHeader = {
  inFlight: 'long?',
  retries: 'long?',
  isComplete: 'boolean=false',
  /** COUNT_UNFINISHED only: `<log offset of the last reset>:<time>`, and whether the group is known to have no filter. */
  mark: 'string?',
  isUnfiltered: 'boolean?',
} as const
