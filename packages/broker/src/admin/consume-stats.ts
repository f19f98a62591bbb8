import {
  ApogeeRequestCode,
  type BodyEntry,
  ConsumeStats,
  ConsumeStatsList,
  encodeBody,
  GetConsumeStatsInBrokerHeader,
  GetConsumeStatsRequestHeader,
  GetTopicStatsInfoRequestHeader,
  GroupList,
  isRetryTopic,
  KVTable,
  type MessageQueue,
  QueryConsumeTimeSpanBody,
  QueryConsumeTimeSpanRequestHeader,
  QuerySubscriptionByConsumerRequestHeader,
  QuerySubscriptionResponseBody,
  QueryTopicConsumeByWhoRequestHeader,
  QueryTopicsByConsumerRequestHeader,
  type QueueTimeSpan,
  RequestCode,
  ResponseCode,
  type SubscriptionData,
  TopicList,
  type TopicOffset,
  TopicStatsTable,
  topicOfLiteQueue,
} from '@apogee/protocol'
import {
  Action,
  type Answer,
  type Caller,
  CLUSTER_GET,
  type Handler,
  handler,
  needs,
  refuse,
  success,
} from '@apogee/remoting'
import type { ConsumerManager } from '../clients/consumer-manager.ts'
import type { PullSubscriptions } from '../clients/pull-subscriptions.ts'
import type { QueueLag } from '../lag/consumer-lag.ts'
import { type GroupReading, type GroupSumsDeps, groupSumsBody } from '../lag/group-sums.ts'
import { consumeStatsOf, lagOfTopics, type TopicLag } from '../lag/lag-answers.ts'
import { fateOf, type MessageFateDeps } from '../lag/message-fate.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import type { GroupStarts } from '../position/group-starts.ts'
import { START_AGES_FIELD } from '../position/start-survey.ts'
import { readMessage } from '../redelivery/read-message.ts'
import { listedIn } from '../rights/request-needs.ts'
import { refusalOfStored } from '../rights/stored-rights.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import { messageQueue } from './admin-common.ts'
import { listedGroups } from './permitted-lists.ts'

export interface ConsumeStatsDeps extends GroupSumsDeps, MessageFateDeps {
  groups: SubscriptionGroupManager
  consumers: ConsumerManager
  subscriptions: PullSubscriptions
  offsets: ConsumerOffsetManager
  groupStarts: GroupStarts
  /** The host:port that clients are told; known once the broker listens. */
  brokerAddr: () => string
}

/**
 * GET_TOPIC_STATS_INFO (202), GET_CONSUME_STATS (208), QUERY_TOPIC_CONSUME_BY_WHO (300), QUERY_CONSUME_TIME_SPAN (303),
 * GET_BROKER_CONSUME_STATS (317), QUERY_TOPICS_BY_CONSUMER (343), QUERY_SUBSCRIPTION_BY_CONSUMER (345), GET_GROUP_SUMS:
 * which groups read which topics, and how far they are. Java: AdminBrokerProcessor.
 */
export function consumeStatsHandlers(deps: ConsumeStatsDeps): Handler[] {
  return [
    handler({
      code: RequestCode.GET_TOPIC_STATS_INFO,
      lane: 'admin',
      access: [needs.topic(Action.Get, 'topic')],
      header: GetTopicStatsInfoRequestHeader,
      handle: ({ header }) => topicStats(deps, header.topic),
    }),
    handler({
      code: RequestCode.GET_CONSUME_STATS,
      lane: 'admin',
      access: [
        needs.group(Action.Get, 'consumerGroup'),
        needs.optionalTopic(Action.Get, 'topic'),
        listedIn('Topic', Action.Get, 'topicList', ';'),
      ],
      header: GetConsumeStatsRequestHeader,
      handle: ({ caller, header }) => groupStats(deps, header, caller),
    }),
    handler({
      code: RequestCode.QUERY_TOPIC_CONSUME_BY_WHO,
      lane: 'admin',
      access: [needs.topic(Action.Get, 'topic')],
      header: QueryTopicConsumeByWhoRequestHeader,
      handle: ({ fields, header }) =>
        (fields.has(START_AGES_FIELD) ? startAges : groupsOf)(deps, header.topic),
    }),
    handler({
      code: RequestCode.QUERY_CONSUME_TIME_SPAN,
      lane: 'admin',
      access: [needs.topic(Action.Get, 'topic'), needs.group(Action.Get, 'group')],
      header: QueryConsumeTimeSpanRequestHeader,
      handle: ({ header: { topic, group } }) => timeSpan(deps, topic, group),
    }),
    handler({
      code: RequestCode.GET_BROKER_CONSUME_STATS,
      lane: 'admin',
      access: CLUSTER_GET,
      header: GetConsumeStatsInBrokerHeader,
      handle: ({ header }) => allGroupStats(deps, header),
    }),
    handler({
      code: ApogeeRequestCode.GET_GROUP_SUMS,
      lane: 'admin',
      access: 'user',
      header: {},
      handle: ({ caller }) => groupSums(deps, caller),
    }),
    handler({
      code: RequestCode.QUERY_TOPICS_BY_CONSUMER,
      lane: 'admin',
      access: [needs.group(Action.Get, 'group')],
      header: QueryTopicsByConsumerRequestHeader,
      handle: ({ header: { group } }) => {
        const topicList = deps.offsets.whichTopicByConsumer(group)
        return success(encodeBody(TopicList, { topicList, brokerAddr: deps.brokerAddr() }))
      },
    }),
    handler({
      code: RequestCode.QUERY_SUBSCRIPTION_BY_CONSUMER,
      lane: 'admin',
      access: [needs.group(Action.Get, 'group'), needs.optionalTopic(Action.Get, 'topic')],
      header: QuerySubscriptionByConsumerRequestHeader,
      handle: ({ header }) => subscriptionOf(deps, header.group, header.topic ?? ''),
    }),
  ]
}

/** Converts a subscription to the form in which answers contain it. */
export function subscriptionBody(
  data:
    | { readonly [K in keyof SubscriptionData]: SubscriptionData[K] | readonly never[] }
    | undefined,
): SubscriptionData | null {
  return data === undefined ? null : ({ ...data } as SubscriptionData)
}

function groupsOf(deps: ConsumeStatsDeps, topic: string): Answer {
  const online = deps.consumers.queryTopicConsumeByWho(topic)
  const withOffsets = deps.offsets.whichGroupByTopic(topic).filter((one) => deps.lag.exists(one))
  const groups = new Set([...online, ...withOffsets])
  return success(encodeBody(GroupList, { groupList: [...groups] }))
}

function startAges({ groupStarts }: ConsumeStatsDeps, topic: string): Answer {
  const body = encodeBody(KVTable, { table: groupStarts.ages(topic) })
  return { ...success(body), fields: new Map([[START_AGES_FIELD, 'true']]) }
}

function subscriptionOf(deps: ConsumeStatsDeps, group: string, topic: string): Answer {
  const subscriptionData = subscriptionBody(deps.subscriptions.find(group, topic)?.data)
  return success(encodeBody(QuerySubscriptionResponseBody, { group, topic, subscriptionData }))
}

async function topicStats(deps: ConsumeStatsDeps, topic: string): Promise<Answer> {
  const config = deps.topics.select(topic)
  if (config === undefined) return noTopic(topic)
  const { brokerName } = deps.config.values
  const offsetTable: BodyEntry<MessageQueue, TopicOffset>[] = []
  const queues = Math.max(config.writeQueueNums, config.readQueueNums)
  for (let queueId = 0; queueId < queues; queueId++) {
    const minOffset = deps.store.minOffset(topic, queueId)
    const maxOffset = deps.store.maxOffset(topic, queueId)
    const stored = maxOffset > 0 ? await deps.store.storeTime(topic, queueId, maxOffset - 1) : 0
    const lastUpdateTimestamp = Math.max(0, stored)
    offsetTable.push({
      key: messageQueue(topic, brokerName, queueId),
      value: { minOffset, maxOffset, lastUpdateTimestamp },
    })
  }
  const topicPutTps = config.counters.putNums.tps(deps.stats.tick)
  return success(encodeBody(TopicStatsTable, { offsetTable, topicPutTps }))
}

async function groupStats(
  deps: ConsumeStatsDeps,
  header: GetConsumeStatsRequestHeader,
  caller: Caller,
): Promise<Answer> {
  const { consumerGroup: group, trackOffset } = header
  const withFigures = header.withFigures === true
  const tracked =
    trackOffset === null ? null : readMessage(await deps.store.readRecord(trackOffset))
  const forbidden = tracked && refusalOfStored(deps.store, caller, tracked, Action.Get)
  if (forbidden !== null) return forbidden
  await deps.lag.whenLoaded()
  const lags = lagOfTopics(deps, group, topicsOf(deps, header))
  const refusal = withFigures ? null : refusalOf(lags)
  if (refusal !== null) return refusal
  const stats: ConsumeStats = { offsetTable: [], consumeTps: 0 }
  for (const lag of lags) {
    const one = await consumeStatsOf(deps, group, lag, withFigures)
    stats.offsetTable.push(...one.offsetTable)
    stats.consumeTps += one.consumeTps
  }
  if (trackOffset !== null) stats.fate = await fateOf(deps, group, tracked)
  return success(encodeBody(ConsumeStats, stats))
}

/** Returns the topics that a request means. A topic includes its lite topics, and the retry topics that POP has for it. */
function topicsOf(deps: ConsumeStatsDeps, header: GetConsumeStatsRequestHeader): string[] {
  const { consumerGroup: group, topic, topicList, withFigures } = header
  const all = deps.lag.topicsOf(group)
  const listed = (topicList ?? '').split(';').filter((name) => name !== '')
  if (listed.length === 0 && !topic?.trim()) {
    return withFigures === true ? withSubscribed(deps, group, all) : all
  }
  const asked = listed.length > 0 ? listed : [topic!].filter((name) => deps.lag.isRead(group, name))
  const parts = asked.flatMap((name) => [
    name,
    ...all.filter((one) => topicOfLiteQueue(one) === name),
    ...deps.retryOwners.of(group, name).map(({ topicName }) => topicName),
  ])
  return [...new Set(parts)]
}

/** Adds the topics that members subscribe to, so that an answer says where the lag is not known. */
function withSubscribed(deps: ConsumeStatsDeps, group: string, topics: string[]): string[] {
  const subscribed = deps.consumers.get(group)?.subscriptions.keys() ?? []
  return [...new Set([...topics, ...[...subscribed].filter((name) => !isRetryTopic(name))])]
}

/** Apache's fields cannot say that a figure is not known. So the broker refuses where they would be far too low. */
function refusalOf(lags: readonly TopicLag[]): Answer | null {
  const isMissing = ({ unknown }: QueueLag): boolean =>
    unknown === 'loading' || unknown === 'unreadable'
  const queue = lags.flatMap(({ queues }) => queues).find(isMissing)
  if (queue === undefined) return null
  const why =
    queue.unknown === 'loading'
      ? 'the broker is still loading in-flight messages and pending retries; try again'
      : 'the queue cannot be loaded from disk'
  const remark = `the lag in queue ${queue.queueId} of ${queue.topic} is not known: ${why}`
  return refuse(ResponseCode.SERVICE_NOT_AVAILABLE, remark)
}

async function allGroupStats(
  deps: ConsumeStatsDeps,
  header: GetConsumeStatsInBrokerHeader,
): Promise<Answer> {
  const withFigures = header.withFigures === true
  const consumeStatsList: Map<string, ConsumeStats[]>[] = []
  let totalDiff = 0
  let totalInflightDiff = 0
  await deps.lag.whenLoaded()
  const topicsByGroup = deps.lag.topicsOfAll()
  for (const { groupName } of deps.groups.all()) {
    const topics = topicsByGroup.get(groupName) ?? []
    const names = withFigures ? withSubscribed(deps, groupName, topics) : topics
    const lags = lagOfTopics(deps, groupName, names).filter(
      ({ topic }) => !header.isOrder || deps.topics.select(topic)?.order === true,
    )
    const refusal = withFigures ? null : refusalOf(lags)
    if (refusal !== null) return refusal
    const ofGroup: ConsumeStats[] = []
    for (const lag of lags) ofGroup.push(await consumeStatsOf(deps, groupName, lag, withFigures))
    for (const { inflight, lag, unknown } of lags.flatMap(({ queues }) => queues)) {
      if (unknown !== 'no-offset') totalDiff += lag
      totalInflightDiff += inflight
    }
    consumeStatsList.push(new Map([[groupName, ofGroup]]))
  }
  const brokerAddr = deps.brokerAddr()
  const body = { consumeStatsList, brokerAddr, totalDiff, totalInflightDiff }
  return success(encodeBody(ConsumeStatsList, body))
}

async function groupSums(deps: ConsumeStatsDeps, caller: Caller): Promise<Answer> {
  await deps.lag.whenLoaded()
  return success(await groupSumsBody(deps, readingsOf(deps, caller)))
}

/** Yields each group when the caller comes to it, so that the caller can do the work in time slices. */
function* readingsOf(deps: ConsumeStatsDeps, caller: Caller): Generator<GroupReading> {
  const left = new Set(listedGroups(deps, caller).map(({ groupName }) => groupName))
  const readingOf = (group: string, topics: string[]): GroupReading => {
    const members = deps.consumers.get(group)?.channels.size ?? 0
    return { group, members, topics: withSubscribed(deps, group, topics) }
  }
  for (const [group, topics] of deps.lag.topicsOfEach()) {
    if (left.delete(group)) yield readingOf(group, topics)
  }
  for (const group of left) yield readingOf(group, [])
}

async function timeSpan(deps: ConsumeStatsDeps, topic: string, group: string): Promise<Answer> {
  if (deps.topics.select(topic) === undefined) return noTopic(topic)
  await deps.lag.whenLoaded()
  const queues = deps.lag.queuesOf(group, topic)
  const refusal = refusalOf([{ topic, queues }])
  if (refusal !== null) return refusal
  const spans: QueueTimeSpan[] = []
  for (const queue of queues) spans.push(await queueTimeSpan(deps, queue))
  return success(encodeBody(QueryConsumeTimeSpanBody, { consumeTimeSpanSet: spans }))
}

async function queueTimeSpan(deps: ConsumeStatsDeps, queue: QueueLag): Promise<QueueTimeSpan> {
  const { store } = deps
  const { committed, firstUnfinished, maxOffset, minOffset, queueId, topic } = queue
  const minTimeStamp = await store.storeTime(topic, queueId, minOffset)
  const maxTimeStamp = await store.storeTime(topic, queueId, maxOffset - 1)
  const isBegun = committed > 0 && firstUnfinished > 0
  const consumeTimeStamp = isBegun
    ? await store.storeTime(topic, queueId, firstUnfinished - 1)
    : minTimeStamp
  // A group without an offset has no next message.
  const oldestMs = committed < 0 ? -1 : await deps.lag.oldestMs(queue)
  return {
    messageQueue: messageQueue(topic, deps.config.values.brokerName, queueId),
    minTimeStamp,
    maxTimeStamp,
    consumeTimeStamp,
    delayTime: oldestMs > 0 ? Math.max(0, deps.clock.wallMs() - oldestMs) : 0,
  }
}

function noTopic(topic: string): Answer {
  return refuse(ResponseCode.TOPIC_NOT_EXIST, `topic[${topic}] not exist`)
}
