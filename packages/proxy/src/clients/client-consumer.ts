import { isMalformed } from '@apogee/base'
import {
  buildSubscription,
  type ConsumerData,
  ExpressionType,
  retryTopicOf,
  SUB_ALL,
  type SubscriptionData,
} from '@apogee/protocol'
import { Action, type Right } from '@apogee/remoting'
import { CallError } from '../calls/status.ts'
import { ClientType, Code, type FilterExpression, FilterType } from '../proto/mod.ts'

const FILTER_TYPES: ReadonlySet<number> = new Set(Object.values(FilterType))

/** Throws ILLEGAL_FILTER_EXPRESSION. */
export function subscriptionOf(
  topic: string,
  filter: FilterExpression | undefined,
  subVersion: number,
): SubscriptionData {
  if (filter !== undefined && !FILTER_TYPES.has(filter.type)) {
    throw new CallError(Code.ILLEGAL_FILTER_EXPRESSION, `unsupported filter type ${filter.type}`)
  }
  const type = filter?.type === FilterType.SQL ? ExpressionType.SQL92 : ExpressionType.TAG
  const subscription = buildSubscription(topic, filter?.expression, type, subVersion)
  if (!isMalformed(subscription)) return subscription
  throw new CallError(Code.ILLEGAL_FILTER_EXPRESSION, subscription.detail)
}

/** A subscription in the settings of a client, with the name that the topic has at the brokers. */
export interface TopicFilter {
  readonly topic: string
  readonly expression?: FilterExpression | undefined
}

export function isSimpleConsumer(type: ClientType | undefined): boolean {
  return type === ClientType.SIMPLE_CONSUMER || type === ClientType.LITE_SIMPLE_CONSUMER
}

/** Describes a consumer by its settings, in the form in which brokers hear of it. */
export function consumerOf(
  group: string,
  clientType: ClientType | undefined,
  entries: readonly TopicFilter[],
  wallMs: number,
): ConsumerData {
  const subscriptions = entries.map(({ expression, topic }) =>
    subscriptionOf(topic, expression, wallMs),
  )
  return consumerData(group, isSimpleConsumer(clientType), subscriptions, wallMs)
}

/**
 * Adds the subscription of a request to those that are known of its client. A simple consumer can name topics as it goes,
 * and after a restart of the server some clients send their settings only minutes later.
 */
export function withSubscription(
  known: ConsumerData | null,
  group: string,
  isSimple: boolean,
  subscription: SubscriptionData,
  wallMs: number,
): ConsumerData {
  const others = known?.groupName === group ? known.subscriptionDataSet : []
  const retryTopic = retryTopicOf(group)
  const before = others.filter(({ topic }) => topic !== retryTopic)
  const added = { ...subscription, subVersion: wallMs }
  return consumerData(group, isSimple, [...before, added], wallMs)
}

/** Returns the rights that a member of a group needs in order to get messages of a topic. */
export function consumerRights(topic: string, group: string): Right[] {
  return [
    { type: 'Topic', name: topic, actions: Action.Sub },
    { type: 'Group', name: group, actions: Action.Sub },
  ]
}

export function subscriptionRights(consumer: ConsumerData | null): Right[] {
  const subscriptions = consumer?.subscriptionDataSet ?? []
  return subscriptions.flatMap(({ topic }) => consumerRights(topic, consumer!.groupName))
}

export function isSubscribed(known: ConsumerData | null, group: string, topic: string): boolean {
  return known?.groupName === group && known.subscriptionDataSet.some((it) => it.topic === topic)
}

function consumerData(
  groupName: string,
  isSimple: boolean,
  subscriptions: readonly SubscriptionData[],
  wallMs: number,
): ConsumerData {
  // A broker keeps the subscriptions of the latest heartbeat for the whole group. Members that read by pull need this one.
  const retries = subscriptionOf(
    retryTopicOf(groupName),
    { type: FilterType.TAG, expression: SUB_ALL },
    wallMs,
  )
  return {
    groupName,
    consumeType: isSimple ? 'CONSUME_ACTIVELY' : 'CONSUME_PASSIVELY',
    messageModel: 'CLUSTERING',
    consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
    subscriptionDataSet: [...subscriptions, retries],
    unitMode: false,
  }
}
