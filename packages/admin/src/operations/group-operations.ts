import {
  DeleteSubscriptionGroupRequestHeader,
  dlqTopicOf,
  encodeBody,
  GetSubscriptionGroupConfigRequestHeader,
  RequestCode,
  ResponseCode,
  retryTopicOf,
  SetMessageRequestModeRequestBody,
  SubscriptionGroupConfig,
  SubscriptionGroupList,
} from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../admin-error.ts'
import type { AdminTransport } from '../transport/admin-transport.ts'
import { permittedAt } from './access/own-rights.ts'
import { type Answers, askServers, orNull, problemsOf, tryEach } from './answers.ts'
import type { BrokerOperations, OfBroker } from './broker-operations.ts'
import type { ClientOperations } from './client-operations.ts'
import type { ClusterOperations } from './cluster-operations.ts'
import {
  type BrokerLag,
  consumeStatsAt,
  type GroupLag,
  lagOf,
  queueKey,
  withUnbegun,
} from './group-lag.ts'
import { type GroupSummary, listGroups } from './group-list.ts'
import {
  changedGroup,
  type GroupSettings,
  type GroupSpec,
  isBuiltInGroup,
} from './group-settings.ts'
import { listBodies } from './list-bodies.ts'
import { merged } from './partial-results.ts'
import { groupTable } from './table-pages.ts'
import type { TopicOperations } from './topic/topic-operations.ts'
import type { Where } from './where.ts'

export { type GroupSummary, isBuiltInGroup }

/** Reads and changes the configuration of consumer groups, and reads their progress. */
export class GroupOperations {
  private readonly transport: AdminTransport
  private readonly cluster: ClusterOperations
  private readonly brokers: BrokerOperations
  private readonly topics: TopicOperations
  private readonly clients: ClientOperations

  constructor(
    transport: AdminTransport,
    deps: {
      cluster: ClusterOperations
      brokers: BrokerOperations
      topics: TopicOperations
      clients: ClientOperations
    },
  ) {
    this.transport = transport
    this.cluster = deps.cluster
    this.brokers = deps.brokers
    this.topics = deps.topics
    this.clients = deps.clients
  }

  /**
   * Returns every group that the caller may view, with its lag, sorted by name. `connections` adds the online consumers,
   * which takes one request per group at Apache's brokers.
   */
  async list(
    where: Where = {},
    options: { connections?: boolean } = {},
  ): Promise<Answers<GroupSummary>> {
    const { brokers, clients, cluster, transport } = this
    const deps = { brokers, clients, cluster, transport }
    return await listGroups(deps, where, options.connections === true)
  }

  /** Returns all group configurations of one broker (GET_ALL_SUBSCRIPTIONGROUP_CONFIG). */
  async configs(address: string): Promise<SubscriptionGroupConfig[]> {
    return [...(await groupTable(this.transport, address)).values()]
  }

  /** Returns a group's configuration on each broker that has it. Rejects with ADMIN_GROUP_NOT_FOUND when none does. */
  async describe(
    group: string,
    where: Where = {},
  ): Promise<Answers<OfBroker<SubscriptionGroupConfig>>> {
    const { results, problems } = await askServers(
      await this.cluster.readers(where),
      async (broker) => ({ broker, value: await this.configOrNull(broker.address, group) }),
    )
    const found = results.filter((one): one is OfBroker<SubscriptionGroupConfig> => {
      return one.value !== null
    })
    if (found.length === 0 && problems.length === 0) throw noGroup(group)
    return { results: found, problems }
  }

  /**
   * Creates or updates a group on every master matching `where` (UPDATE_AND_CREATE_SUBSCRIPTIONGROUP). Omitted settings
   * keep their values, or use RocketMQ's defaults for a new group.
   */
  async create(
    group: string,
    settings: GroupSettings = {},
    where: Where = {},
  ): Promise<Answers<OfBroker<SubscriptionGroupConfig>>> {
    return askServers(await this.cluster.targets(where), async (broker) => {
      const known = await this.configOrNull(broker.address, group)
      const value = changedGroup(known, { ...settings, groupName: group })
      const body = encodeBody(SubscriptionGroupConfig, value)
      const code = RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP
      await this.transport.call(broker.address, { code, header: {}, values: {}, body })
      return { broker, value }
    })
  }

  /**
   * Creates or updates several groups, atomically per broker (UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST). Omitted settings
   * keep their values. A list of more than about 1,000 groups is applied in batches.
   */
  async createMany(
    groups: readonly GroupSpec[],
    where: Where = {},
  ): Promise<Answers<OfBroker<number>>> {
    return askServers(await this.cluster.targets(where), async (broker) => {
      const names = groups.map(({ groupName }) => groupName)
      const known = await groupTable(this.transport, broker.address, names)
      const groupConfigList = groups.map((spec) =>
        changedGroup(known.get(spec.groupName) ?? null, spec),
      )
      const bodies = listBodies(groupConfigList, (batch) =>
        encodeBody(SubscriptionGroupList, { groupConfigList: batch }),
      )
      const code = RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST
      for (const body of bodies)
        await this.transport.call(broker.address, { code, header: {}, values: {}, body })
      return { broker, value: groups.length }
    })
  }

  /**
   * Sets whether a group consumes a topic by pull or POP (SET_MESSAGE_REQUEST_MODE). Applies to consumers that use
   * broker-side queue assignment.
   */
  async setRequestMode(
    mode: SetMessageRequestModeRequestBody,
    where: Where = {},
  ): Promise<Answers<OfBroker<null>>> {
    const body = encodeBody(SetMessageRequestModeRequestBody, mode)
    const code = RequestCode.SET_MESSAGE_REQUEST_MODE
    return askServers(await this.cluster.targets(where), async (broker) => {
      await this.transport.call(broker.address, { code, header: {}, values: {}, body })
      return { broker, value: null }
    })
  }

  /**
   * Deletes a group and its retry and dead-letter topics, including their messages (DELETE_SUBSCRIPTIONGROUP).
   * `removeOffset` also deletes its offsets; otherwise a new group with the same name resumes from them. Rejects with
   * ADMIN_GROUP_NOT_FOUND, unless `ignoreMissing` is set.
   */
  async delete(
    group: string,
    where: Where = {},
    options: { removeOffset?: boolean; ignoreMissing?: boolean } = {},
  ): Promise<Answers<OfBroker<null>>> {
    if (options.ignoreMissing !== true) {
      await this.describe(group, where).catch(async (error: unknown) => {
        // An earlier deletion may have kept the offsets.
        const lag = options.removeOffset === true ? await this.lag(group, where) : null
        if (lag === null || lag.queues.length === 0) throw error
      })
    }
    const deleted = await askServers(await this.cluster.targets(where), async (broker) => {
      await this.transport.call(broker.address, {
        code: RequestCode.DELETE_SUBSCRIPTIONGROUP,
        header: DeleteSubscriptionGroupRequestHeader,
        values: { groupName: group, cleanOffset: options.removeOffset ?? false },
      })
      return { broker, value: null }
    })
    const retry = await this.topics.deleteAnyway(retryTopicOf(group), where)
    const dlq = await this.topics.deleteAnyway(dlqTopicOf(group), where)
    return { results: deleted.results, problems: problemsOf(deleted, retry, dlq) }
  }

  /**
   * Returns a group's offsets and lag per queue (GET_CONSUME_STATS). Queries each master, or a slave if the master is
   * down. `owners` also queries the consumers for their assignments. Rejects with ADMIN_GROUP_NOT_FOUND if no broker has
   * offsets or a configuration for the group.
   */
  async lag(
    group: string,
    options: { topic?: string | undefined; owners?: boolean } & Where = {},
  ): Promise<GroupLag & Pick<Answers<never>, 'problems'>> {
    const { topic, owners = false } = options
    const values = { consumerGroup: group, topic: topic ?? null }
    const answers = await askServers(
      await this.cluster.readers({ ...options, hosting: topic }),
      async ({ address }): Promise<BrokerLag> => ({
        address,
        stats: [await consumeStatsAt(this.transport, address, values)],
      }),
    )
    const all = await withUnbegun(this.transport, group, answers.results)
    const problems = merged(problemsOf(answers, all), this.transport.scope?.problems)
    const lag = lagOf(group, all.results, problems)
    if (lag.queues.length === 0 && problems.length === 0) await this.describe(group, options)
    if (!owners) return { ...lag, problems }
    const owned = await this.owners(group, options)
    const queues = lag.queues.map((queue) => ({
      ...queue,
      clientId: owned.byQueue.get(queueKey(queue)) ?? null,
    }))
    return { ...lag, queues, problems: [...problems, ...owned.problems] }
  }

  /** Returns the owner of each queue, as reported by the consumers. */
  async owners(
    group: string,
    where: Where = {},
  ): Promise<{ byQueue: ReadonlyMap<string, string> } & Pick<Answers<never>, 'problems'>> {
    const { clients } = await this.clients.consumers(group, where)
    const { results, problems } = await tryEach(
      clients,
      ({ clientId }) => clientId,
      (client) => this.clients.runningInfo(group, client),
    )
    const byQueue = new Map<string, string>()
    for (const { clientId, queues } of results) {
      for (const queue of queues) if (!queue.isDropped) byQueue.set(queueKey(queue), clientId)
    }
    return { byQueue, problems }
  }

  /**
   * Finds a group in the table of all groups. GET_SUBSCRIPTIONGROUP_CONFIG (352) would give a smaller answer, but a broker
   * that creates groups by itself would create the group that is asked for.
   */
  private async configOrNull(
    address: string,
    groupName: string,
  ): Promise<SubscriptionGroupConfig | null> {
    try {
      const permitted = await permittedAt(this.transport, address, 'Group')
      if (permitted === null) {
        return (await groupTable(this.transport, address, [groupName])).get(groupName) ?? null
      }
      const found = permitted.groups.find((one) => one.groupName === groupName)
      if (found !== undefined) return found
    } catch (error) {
      if ((error as AdminError).code !== AdminErrorCode.NO_PERMISSION) throw error
    }
    // A user who may not list all groups can still ask for its own, although the broker may create the group then.
    const request = {
      code: RequestCode.GET_SUBSCRIPTIONGROUP_CONFIG,
      header: GetSubscriptionGroupConfigRequestHeader,
      values: { group: groupName },
    }
    const config = this.transport.callBody(address, request, SubscriptionGroupConfig)
    return await orNull(config, ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST)
  }
}

function noGroup(group: string): AdminError {
  const hint = '`apogee group list` shows the existing groups'
  return new AdminError(AdminErrorCode.GROUP_NOT_FOUND, `no broker has the group ${group}`, {
    hint,
  })
}
