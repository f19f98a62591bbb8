import {
  CreateTopicListRequestBody,
  CreateTopicRequestHeader,
  encodeBody,
  GetTopicConfigRequestHeader,
  GetTopicStatsInfoRequestHeader,
  RequestCode,
  ResponseCode,
  type TopicConfig,
  TopicConfigAndQueueMapping,
  TopicStatsTable,
} from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { type Answers, askServers, inParallel, orNull } from '../answers.ts'
import type { OfBroker } from '../broker-operations.ts'
import type { ClusterOperations } from '../cluster-operations.ts'
import { listBodies } from '../list-bodies.ts'
import { topicTable } from '../table-pages.ts'
import type { BrokerTarget, Where } from '../where.ts'
import { changeOf, type TopicChange, type TopicSpec } from './topic-change.ts'
import { lossesOf, mayLose, type QueueSizes, type TopicLoss } from './topic-loss.ts'
import { formatAttributes } from './topic-settings.ts'
import { countWaiting } from './waiting-count.ts'

/** Returns the spec for one broker, given what the broker has of the topic; null if nothing is specified there. */
type SpecOfBroker = (before: TopicConfig | null) => TopicSpec | null

/** The configuration of a topic at one broker after a change. `before` is null if the topic is new there. */
export interface ChangedTopic extends OfBroker<TopicConfig> {
  readonly before: TopicConfig | null
}

/** The results that changes would have, and the messages that they would hide. */
export type TopicPreview = Answers<ChangedTopic> & { readonly losses: readonly TopicLoss[] }

/** Number of queues of a new topic if the list does not give it. Java's TopicConfig has the same default. */
const LISTED_QUEUES = 16

/**
 * Changes topics at every master. Each master is asked for its configuration first, so that all settings that nobody wants
 * to change stay as that broker has them.
 */
export class TopicChanger {
  private readonly transport: AdminTransport
  private readonly cluster: ClusterOperations

  constructor(transport: AdminTransport, cluster: ClusterOperations) {
    this.transport = transport
    this.cluster = cluster
  }

  /** GET_TOPIC_CONFIG (351), then UPDATE_AND_CREATE_TOPIC (17) if there is a spec. Rejects like TopicOperations.create. */
  async apply(topic: string, spec: SpecOfBroker, where: Where): Promise<Answers<ChangedTopic>> {
    const { problems, results } = await this.each(where, async ({ address }) => {
      const change = await this.plan(address, topic, spec)
      if (change !== null) await this.write(address, change)
      return change
    })
    return { results: results.map(changedTopic), problems }
  }

  /** Returns what `apply` would do, and changes nothing. */
  async preview(topic: string, spec: SpecOfBroker, where: Where): Promise<TopicPreview> {
    const { problems, results } = await this.each(where, ({ address }) =>
      this.plan(address, topic, spec),
    )
    return { results: results.map(changedTopic), problems, losses: await this.losses(results) }
  }

  /** GET_ALL_TOPIC_CONFIG (21), then UPDATE_AND_CREATE_TOPIC_LIST (18). Each broker takes a whole batch or none. */
  async applyList(
    specs: readonly TopicSpec[],
    where: Where,
  ): Promise<Answers<OfBroker<readonly TopicChange[]>>> {
    return this.each(where, async ({ address }) => {
      const changes = await this.planList(address, specs)
      const topicConfigList = changes.map(({ after, attributeChanges }) => ({
        ...after,
        attributes: new Map(attributeChanges),
      }))
      const bodies = listBodies(topicConfigList, (batch) =>
        encodeBody(CreateTopicListRequestBody, { topicConfigList: batch }),
      )
      const code = RequestCode.UPDATE_AND_CREATE_TOPIC_LIST
      for (const body of bodies)
        await this.transport.call(address, { code, header: {}, values: {}, body })
      return changes
    })
  }

  /** Returns what `applyList` would do, and changes nothing. */
  async previewList(specs: readonly TopicSpec[], where: Where): Promise<TopicPreview> {
    const { problems, results } = await this.each(where, ({ address }) =>
      this.planList(address, specs),
    )
    const changes = results.flatMap(({ broker, value }) =>
      value.map((change) => ({ broker, value: change })),
    )
    return { results: changes.map(changedTopic), problems, losses: await this.losses(changes) }
  }

  private async plan(
    address: string,
    topic: string,
    spec: SpecOfBroker,
  ): Promise<TopicChange | null> {
    const before = await this.configOrNull(address, topic)
    const desired = spec(before)
    return desired === null ? null : changeOf(before, desired)
  }

  private async planList(address: string, specs: readonly TopicSpec[]): Promise<TopicChange[]> {
    const known = await topicTable(
      this.transport,
      address,
      specs.map(({ topicName }) => topicName),
    )
    return specs.map((spec) => changeOf(known.get(spec.topicName) ?? null, spec, LISTED_QUEUES))
  }

  private async configOrNull(address: string, topic: string): Promise<TopicConfig | null> {
    const request = {
      code: RequestCode.GET_TOPIC_CONFIG,
      header: GetTopicConfigRequestHeader,
      values: { topic },
    }
    try {
      const config = this.transport.callBody(address, request, TopicConfigAndQueueMapping)
      return await orNull(config, ResponseCode.TOPIC_NOT_EXIST)
    } catch (error) {
      const isOld = error instanceof AdminError && error.code === AdminErrorCode.NOT_SUPPORTED
      if (!isOld) throw error
      // Brokers of 4.x only know the request for all topics.
      return (await topicTable(this.transport, address)).get(topic) ?? null
    }
  }

  private async write(address: string, { after, attributeChanges }: TopicChange): Promise<void> {
    const { topicName: topic, attributes: _, ...settings } = after
    await this.transport.call(address, {
      code: RequestCode.UPDATE_AND_CREATE_TOPIC,
      header: CreateTopicRequestHeader,
      values: {
        ...settings,
        topic,
        defaultTopic: 'TBW102',
        attributes: formatAttributes(attributeChanges),
      },
    })
  }

  /** Returns the messages that changes would hide. Brokers are asked for their numbers only if a change can hide any. */
  private async losses(changes: readonly OfBroker<TopicChange>[]): Promise<TopicLoss[]> {
    const doubtful = changes.filter(({ value }) => mayLose(value))
    const found = await inParallel(doubtful, async ({ broker, value }) => {
      const sizes = await this.sizes(broker.address, value.after.topicName)
      return lossesOf(value, broker.brokerName || broker.address, sizes)
    })
    return found.flat()
  }

  /** GET_TOPIC_STATS_INFO (202) of one broker, plus the messages that wait for each queue. */
  private async sizes(address: string, topic: string): Promise<QueueSizes> {
    const request = {
      code: RequestCode.GET_TOPIC_STATS_INFO,
      header: GetTopicStatsInfoRequestHeader,
      values: { topic },
    }
    const { offsetTable } = await this.transport.callBody(address, request, TopicStatsTable)
    const sizes = new Map(
      offsetTable.map(({ key, value }) => [key.queueId, value.maxOffset - value.minOffset]),
    )
    await countWaiting(this.transport, [{ address }], topic, sizes)
    return sizes
  }

  /** Asks every master that `where` selects. Brokers for which `ask` resolves to null are left out. */
  private async each<T>(
    where: Where,
    ask: (broker: BrokerTarget) => Promise<T | null>,
  ): Promise<Answers<OfBroker<T>>> {
    const { problems, results } = await askServers(
      await this.cluster.targets(where),
      async (broker): Promise<OfBroker<T>[]> => {
        const value = await ask(broker)
        return value === null ? [] : [{ broker, value }]
      },
    )
    return { results: results.flat(), problems }
  }
}

function changedTopic({ broker, value }: OfBroker<TopicChange>): ChangedTopic {
  return { broker, value: value.after, before: value.before }
}
