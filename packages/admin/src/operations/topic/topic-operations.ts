import { compareText, forEachSteps, insert, mapSteps, type Steps, sortSteps } from '@apogee/base'
import { inSlices } from '@apogee/env'
import {
  DeleteTopicRequestHeader,
  GetRouteInfoRequestHeader,
  GetTopicConfigRequestHeader,
  GetTopicStatsInfoRequestHeader,
  GetTopicsByClusterRequestHeader,
  GroupList,
  MEMBER_ROUTE,
  QueryTopicConsumeByWhoRequestHeader,
  RequestCode,
  ResponseCode,
  type TopicConfig,
  TopicConfigAndQueueMapping,
  TopicList,
  TopicRouteData,
  TopicStatsTable,
} from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { permittedAt } from '../access/own-rights.ts'
import { type Answers, askServers, problemsOf } from '../answers.ts'
import type { OfBroker } from '../broker-operations.ts'
import type { ClusterOperations } from '../cluster-operations.ts'
import { expecting, reportStandIns } from '../missing-brokers.ts'
import { readPages, topicTable } from '../table-pages.ts'
import type { BrokerTarget, Where } from '../where.ts'
import { deleteRoute } from './delete-route.ts'
import { specOf, type TopicSpec } from './topic-change.ts'
import { type ChangedTopic, TopicChanger, type TopicPreview } from './topic-changer.ts'
import { summaryOf, type TopicSettings, type TopicSummary } from './topic-settings.ts'

/** The range of one queue. */
export interface QueueStats {
  readonly topic: string
  readonly brokerName: string
  readonly queueId: number
  readonly minOffset: number
  readonly maxOffset: number
  /** When the last message was stored; 0 when there never was one. Milliseconds. */
  readonly lastUpdateMs: number
}

/** Reads and changes the configuration of topics at brokers, and reads their routes at NameServers. */
export class TopicOperations {
  private readonly transport: AdminTransport
  private readonly cluster: ClusterOperations
  private readonly changes: TopicChanger

  constructor(transport: AdminTransport, cluster: ClusterOperations) {
    this.transport = transport
    this.cluster = cluster
    this.changes = new TopicChanger(transport, cluster)
  }

  /** Returns the sorted topic names of one cluster or all clusters. */
  async names(clusterName?: string): Promise<string[]> {
    const all = { code: RequestCode.GET_ALL_TOPIC_LIST_FROM_NAMESERVER, header: {}, values: {} }
    const listed =
      clusterName === undefined
        ? this.transport.askNamesrvBody(all, TopicList)
        : this.transport.askNamesrvBody(
            {
              code: RequestCode.GET_TOPICS_BY_CLUSTER,
              header: GetTopicsByClusterRequestHeader,
              values: { cluster: clusterName },
            },
            TopicList,
          )
    const { topicList } = await expecting(this.transport, { clusterName }, listed)
    return [...new Set(topicList)].sort(compareText)
  }

  /**
   * Returns every topic with its settings, sorted by name (GET_ALL_TOPIC_CONFIG). Queries each master, or a slave if the
   * master is down. Without Get on the cluster, returns only the topics that the caller may view, consume or send to.
   */
  async list(where: Where = {}): Promise<Answers<TopicSummary>> {
    const targets = await this.cluster.readers(where)
    const { results, problems } = await askServers(targets, async (broker) => {
      const permitted = await permittedAt(this.transport, broker.address, 'Topic')
      return { broker, configs: permitted?.topics ?? (await this.configs(broker.address)) }
    })
    return { results: await inSlices(this.transport.clock, summariesOf(results)), problems }
  }

  /** Returns all topic configurations of one broker (GET_ALL_TOPIC_CONFIG). */
  async configs(address: string): Promise<TopicConfig[]> {
    return [...(await topicTable(this.transport, address)).values()]
  }

  /** Returns a topic's configuration on one broker (GET_TOPIC_CONFIG). Rejects with ADMIN_TOPIC_NOT_FOUND. */
  config(address: string, topic: string): Promise<TopicConfigAndQueueMapping> {
    return this.transport.callBody(
      address,
      {
        code: RequestCode.GET_TOPIC_CONFIG,
        header: GetTopicConfigRequestHeader,
        values: { topic },
      },
      TopicConfigAndQueueMapping,
    )
  }

  /** Returns a topic's configuration on each broker that has it. Rejects with ADMIN_TOPIC_NOT_FOUND when none does. */
  async describe(topic: string, where: Where = {}): Promise<Answers<OfBroker<TopicConfig>>> {
    const targets = await this.cluster.readers({ ...where, hosting: topic })
    const { results, problems } = await askServers(targets, async (broker) => ({
      broker,
      value: await this.configOrNull(broker.address, topic),
    }))
    const found = results.filter((one): one is OfBroker<TopicConfigAndQueueMapping> => {
      return one.value !== null
    })
    if (found.length === 0 && problems.length === 0) throw noTopic(topic)
    return { results: found, problems }
  }

  /**
   * Creates or updates a topic on every master matching `where` (UPDATE_AND_CREATE_TOPIC). Omitted settings keep their
   * values, or use the defaults for a new topic. Rejects with ADMIN_REFUSED for an invalid name or setting.
   */
  create(
    topic: string,
    settings: TopicSettings = {},
    where: Where = {},
  ): Promise<Answers<ChangedTopic>> {
    return this.changes.apply(topic, (before) => specOf(topic, settings, before), where)
  }

  /** Performs a dry run of `create`, and reports the changes and the messages that they would hide. */
  preview(topic: string, settings: TopicSettings = {}, where: Where = {}): Promise<TopicPreview> {
    return this.changes.preview(topic, (before) => specOf(topic, settings, before), where)
  }

  /**
   * Creates or updates several topics, atomically per broker (UPDATE_AND_CREATE_TOPIC_LIST). Omitted settings keep their
   * values. A list of more than about 2,000 topics is applied in batches.
   */
  async createMany(
    topicConfigList: readonly TopicSpec[],
    where: Where = {},
  ): Promise<Answers<OfBroker<number>>> {
    const { results, problems } = await this.changes.applyList(topicConfigList, where)
    return {
      results: results.map(({ broker, value }) => ({ broker, value: value.length })),
      problems,
    }
  }

  /** Performs a dry run of `createMany`, and reports the changes and the messages that they would hide. */
  previewMany(topicConfigList: readonly TopicSpec[], where: Where = {}): Promise<TopicPreview> {
    return this.changes.previewList(topicConfigList, where)
  }

  /** Sets a topic's permission and returns the previous value for each broker. Rejects with ADMIN_TOPIC_NOT_FOUND. */
  async setPerm(
    topic: string,
    perm: number,
    where: Where = {},
  ): Promise<Answers<OfBroker<number>>> {
    // A broker without the topic must not get it from this change.
    const { results, problems } = await this.changes.apply(
      topic,
      (before) => (before === null ? null : { topicName: topic, perm }),
      { ...where, hosting: topic },
    )
    if (results.length === 0 && problems.length === 0) throw noTopic(topic)
    const were = results.map(({ before, broker, value }) => ({
      broker,
      value: (before ?? value).perm,
    }))
    return { results: were, problems }
  }

  /** Returns a topic's route as clients see it (GET_ROUTEINFO_BY_TOPIC). Rejects with ADMIN_TOPIC_NOT_FOUND. */
  route(topic: string): Promise<TopicRouteData> {
    return expecting(this.transport, { hosting: topic }, this.askRoute({ topic }))
  }

  /**
   * Like `route`, but with the leader's own address in place of the stable address of a Raft group. These addresses match
   * those of `cluster.brokers`, and work while the load balancer is down. Only absent brokers matching `where`
   * are reported.
   */
  memberRoute(topic: string, where: Where = {}): Promise<TopicRouteData> {
    const route = this.askRoute({ topic, [MEMBER_ROUTE]: true })
    return expecting(this.transport, { ...where, hosting: topic }, route)
  }

  private async askRoute(values: {
    topic: string
    [MEMBER_ROUTE]?: true
  }): Promise<TopicRouteData> {
    const request = {
      code: RequestCode.GET_ROUTEINFO_BY_TOPIC,
      header: { ...GetRouteInfoRequestHeader, [MEMBER_ROUTE]: 'boolean?' } as const,
      values: { ...values, acceptStandardJsonOnly: true },
    }
    try {
      return await this.transport.askNamesrvBody(request, TopicRouteData)
    } catch (error) {
      if (isNotFound(error)) throw noTopic(values.topic, 'the NameServer has no', error)
      throw error
    }
  }

  /** Returns the brokers to query for a topic: each master, or the slave with the lowest id if the master is down. */
  async brokersOf(topic: string): Promise<BrokerTarget[]> {
    const { brokerDatas } = await this.memberRoute(topic)
    const targets: BrokerTarget[] = []
    for (const { cluster, brokerName, brokerAddrs } of brokerDatas) {
      const [lowest] = [...brokerAddrs].sort(([a], [b]) => a - b)
      if (lowest === undefined) continue
      const [brokerId, address] = lowest
      targets.push({ clusterName: cluster, brokerName, brokerId, address })
    }
    reportStandIns(this.transport, targets)
    return targets.sort((a, b) => compareText(a.brokerName, b.brokerName))
  }

  /**
   * Returns the offset range of each queue, sorted by broker and queue (GET_TOPIC_STATS_INFO). Rejects with
   * ADMIN_TOPIC_NOT_FOUND.
   */
  async stats(topic: string): Promise<Answers<QueueStats> & { readonly putTps: number }> {
    const request = {
      code: RequestCode.GET_TOPIC_STATS_INFO,
      header: GetTopicStatsInfoRequestHeader,
      values: { topic },
    }
    const answers = await askServers(await this.brokersOf(topic), ({ address }) =>
      this.transport.callBody(address, request, TopicStatsTable),
    )
    const queues = answers.results.flatMap(({ offsetTable }) =>
      offsetTable.map(({ key, value }) => ({
        ...key,
        minOffset: value.minOffset,
        maxOffset: value.maxOffset,
        lastUpdateMs: value.lastUpdateTimestamp,
      })),
    )
    const putTps = answers.results.reduce((sum, { topicPutTps }) => sum + topicPutTps, 0)
    return { results: queues.sort(byQueue), problems: answers.problems, putTps }
  }

  /** Returns the sorted groups that consume the topic or have offsets in it (QUERY_TOPIC_CONSUME_BY_WHO). */
  async groups(topic: string): Promise<Answers<string>> {
    const request = {
      code: RequestCode.QUERY_TOPIC_CONSUME_BY_WHO,
      header: QueryTopicConsumeByWhoRequestHeader,
      values: { topic },
      timeoutMs: this.transport.timeoutMs,
    }
    const { results, problems } = await askServers(await this.brokersOf(topic), ({ address }) =>
      readPages(this.transport, address, request, GroupList),
    )
    const names = new Set(results.flat().flatMap(({ groupList }) => groupList))
    return { results: [...names].sort(compareText), problems }
  }

  /** Returns the sorted names of the clusters that host a topic. Rejects with ADMIN_TOPIC_NOT_FOUND. */
  async clusters(topic: string): Promise<string[]> {
    const { brokerDatas } = await this.route(topic)
    return [...new Set(brokerDatas.map(({ cluster }) => cluster))].sort(compareText)
  }

  /**
   * Deletes a topic from the masters and then from every NameServer, including its messages and all consumer offsets.
   * Rejects with ADMIN_TOPIC_NOT_FOUND when no broker and no route has the topic.
   */
  async delete(topic: string, where: Where = {}): Promise<Answers<OfBroker<null>>> {
    await this.requireKnown(topic, where)
    return this.deleteAnyway(topic, where)
  }

  /** Like `delete`, but the topic need not exist. */
  async deleteAnyway(topic: string, where: Where = {}): Promise<Answers<OfBroker<null>>> {
    const atBrokers = await this.each({ ...where, hosting: topic }, async (address) => {
      const code = RequestCode.DELETE_TOPIC_IN_BROKER
      await this.transport.call(address, {
        code,
        header: DeleteTopicRequestHeader,
        values: { topic },
      })
      return null
    })
    const atNamesrvs = await deleteRoute(this.transport, topic, where)
    return { results: atBrokers.results, problems: problemsOf(atBrokers, atNamesrvs) }
  }

  /** Returns a broker's system topics (GET_SYSTEM_TOPIC_LIST_FROM_BROKER). */
  async systemTopics(address: string): Promise<string[]> {
    const code = RequestCode.GET_SYSTEM_TOPIC_LIST_FROM_BROKER
    const request = { code, header: {}, values: {} }
    const { topicList } = await this.transport.callBody(address, request, TopicList)
    return topicList.sort(compareText)
  }

  private async requireKnown(topic: string, where: Where): Promise<void> {
    const { results, problems } = await this.describe(topic, where).catch((error: unknown) => {
      if (!isNotFound(error)) throw error
      return { results: [], problems: [] }
    })
    if (results.length > 0 || problems.length > 0) return
    // A NameServer may still have the route of a topic that its brokers have lost. Then there is something to delete.
    await this.route(topic)
  }

  private async configOrNull(
    address: string,
    topic: string,
  ): Promise<TopicConfigAndQueueMapping | null> {
    try {
      return await this.config(address, topic)
    } catch (error) {
      if (isNotFound(error)) return null
      throw error
    }
  }

  private async each<T>(
    where: Where,
    ask: (address: string) => Promise<T>,
  ): Promise<Answers<OfBroker<T>>> {
    const targets = await this.cluster.targets(where)
    return askServers(targets, async (broker) => ({ broker, value: await ask(broker.address) }))
  }
}

function* summariesOf(
  tables: readonly { broker: BrokerTarget; configs: readonly TopicConfig[] }[],
): Steps<TopicSummary[]> {
  const byName = new Map<string, [BrokerTarget, TopicConfig][]>()
  for (const { broker, configs } of tables) {
    yield* forEachSteps(configs, (config) => {
      const places = byName.get(config.topicName) ?? insert(byName, config.topicName, [])
      places.push([broker, config])
    })
  }
  const summaries = yield* mapSteps(byName, ([topic, places]) => summaryOf(topic, places))
  return yield* sortSteps(summaries, (a, b) => compareText(a.topic, b.topic))
}

function byQueue(a: QueueStats, b: QueueStats): number {
  return compareText(a.brokerName, b.brokerName) || a.queueId - b.queueId
}

function isNotFound(error: unknown): error is AdminError {
  return error instanceof AdminError && error.code === AdminErrorCode.TOPIC_NOT_FOUND
}

function noTopic(topic: string, who = 'no broker has the', cause?: AdminError): AdminError {
  return new AdminError(AdminErrorCode.TOPIC_NOT_FOUND, `${who} topic ${topic}`, {
    hint: '`apogee topic list` shows the existing topics',
    ...(cause === undefined ? {} : { cause, responseCode: ResponseCode.TOPIC_NOT_EXIST }),
    ...(cause?.address == null ? {} : { address: cause.address }),
  })
}
