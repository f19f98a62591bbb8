import type { HeaderOf } from './table.ts'

/** GET_ALL_SUBSCRIPTIONGROUP_CONFIG (201). */
export const GetAllSubscriptionGroupRequestHeader = {
  groupSeq: 'int?',
  dataVersion: 'string?',
  maxGroupNum: 'int?',
} as const
export type GetAllSubscriptionGroupRequestHeader = HeaderOf<
  typeof GetAllSubscriptionGroupRequestHeader
>

/** Answer to GET_ALL_SUBSCRIPTIONGROUP_CONFIG (201). */
export const GetAllSubscriptionGroupResponseHeader = {
  totalGroupNum: 'int?',
} as const

/** GET_SUBSCRIPTIONGROUP_CONFIG (352). */
export const GetSubscriptionGroupConfigRequestHeader = {
  group: 'string',
} as const

/** DELETE_SUBSCRIPTIONGROUP (207). */
export const DeleteSubscriptionGroupRequestHeader = {
  groupName: 'string',
  cleanOffset: 'boolean=false',
} as const

/** UPDATE_AND_GET_GROUP_FORBIDDEN (353). */
export const UpdateGroupForbiddenRequestHeader = {
  group: 'string',
  topic: 'string',
  readable: 'boolean?',
} as const
export type UpdateGroupForbiddenRequestHeader = HeaderOf<typeof UpdateGroupForbiddenRequestHeader>

/** GET_CONSUME_STATS (208). */
export const GetConsumeStatsRequestHeader = {
  consumerGroup: 'string',
  topic: 'string?',
  topicList: 'string?',
  /** Apogee only: the answer has QueueFigures, also for topics that members subscribe to and have no offsets of. */
  withFigures: 'boolean?',
  /** Apogee only: the answer has the MessageFate of the message at this offset of the log. */
  trackOffset: 'long?',
} as const
export type GetConsumeStatsRequestHeader = HeaderOf<typeof GetConsumeStatsRequestHeader>

/** GET_BROKER_CONSUME_STATS (317). */
export const GetConsumeStatsInBrokerHeader = {
  isOrder: 'boolean=false',
  /** Apogee only: see GetConsumeStatsRequestHeader. */
  withFigures: 'boolean?',
} as const
export type GetConsumeStatsInBrokerHeader = HeaderOf<typeof GetConsumeStatsInBrokerHeader>

/** QUERY_CONSUME_TIME_SPAN (303). */
export const QueryConsumeTimeSpanRequestHeader = {
  topic: 'string',
  group: 'string',
} as const

/** QUERY_TOPICS_BY_CONSUMER (343). */
export const QueryTopicsByConsumerRequestHeader = {
  group: 'string',
} as const

/** QUERY_SUBSCRIPTION_BY_CONSUMER (345). */
export const QuerySubscriptionByConsumerRequestHeader = {
  group: 'string',
  topic: 'string?',
} as const
