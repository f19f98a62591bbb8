import { compareText } from '@apogee/base'
import {
  DeleteSubscriptionGroupRequestHeader,
  defaultGroup,
  dlqTopicOf,
  encodeBody,
  GetSubscriptionGroupConfigRequestHeader,
  isSystemGroup,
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
import { type Answers, askServers, inParallel, orNull, problemsOf, tryEach } from './answers.ts'
import type { BrokerOperations, OfBroker } from './broker-operations.ts'
import type { ClientOperations, GroupConnections } from './client-operations.ts'
import type { ClusterOperations } from './cluster-operations.ts'
import {
  type BrokerLag,
  consumeStatsAt,
  type GroupLag,
  lagOf,
  queueKey,
  withUnbegun,
} from './group-lag.ts'
import { changedGroup, type GroupSettings, type GroupSpec } from './group-settings.ts'
import { merged } from './partial-results.ts'
import { GroupPages } from './table-pages.ts'
import type { TopicOperations } from './topic/topic-operations.ts'
import type { Where } from './where.ts'

/** A group, summed up over all brokers that have it. */
export interface GroupSummary {
  readonly group: string
  readonly brokers: readonly string[]
  readonly isSystem: boolean
  readonly consumeEnable: boolean
  readonly consumeMessageOrderly: boolean
  readonly retryMaxTimes: number
  /** Null when nothing of it is known, for example because the group has no offsets. */
  readonly lag: number | null
  /** False when `lag` is a lower bound; `lag()` tells why. */
  readonly isLagExact: boolean
  readonly consumeTps: number
  /** Null when connections were not asked for. */
  readonly connections: GroupConnections | null
}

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
   * Returns every group that the caller may view, with its lag, sorted by name. Sends three requests per broker name. One
   * more per group and broker name is needed to list online consumers (`connections`), without Get on the cluster, or if
   * a group has offsets for a topic on only some brokers.
   */
  async list(
    where: Where = {},
    options: { connections?: boolean } = {},
  ): Promise<Answers<GroupSummary>> {
    const targets = await this.cluster.readers(where)
    const answers = await askServers(targets, async (broker) => ({
      broker,
      ...(await this.listAt(broker.address)),
    }))
    const problems = merged(answers.problems, this.transport.scope?.problems)
    const byName = new Map<string, SummaryParts>()
    for (const { broker, configs } of answers.results) {
      const partsOf = (group: string): SummaryParts => {
        const parts = byName.get(group) ?? { brokers: new Set(), config: null }
        byName.set(group, parts)
        return parts
      }
      for (const config of configs) {
        const parts = partsOf(config.groupName)
        parts.brokers.add(broker.brokerName || broker.address)
        parts.config ??= config
      }
    }
    const names = [...byName.keys()].sort(compareText)
    const results = await inParallel(names, async (group) => {
      const connections =
        options.connections === true ? await this.clients.consumersAt(group, targets) : null
      const known = answers.results.map(({ broker, stats }) => ({
        address: broker.address,
        stats: stats.get(group) ?? [],
      }))
      const all = await withUnbegun(this.transport, group, known)
      const lag = lagOf(group, all.results, [...problems, ...all.problems])
      return groupSummary(lag, byName.get(group)!, connections)
    })
    return { results, problems }
  }

  /** Returns all group configurations of one broker (GET_ALL_SUBSCRIPTIONGROUP_CONFIG). */
  configs(address: string): Promise<SubscriptionGroupConfig[]> {
    return new GroupPages(this.transport).all(address)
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
   * keep their values.
   */
  async createMany(
    groups: readonly GroupSpec[],
    where: Where = {},
  ): Promise<Answers<OfBroker<number>>> {
    return askServers(await this.cluster.targets(where), async (broker) => {
      const configs = await this.configs(broker.address)
      const known = new Map(configs.map((config) => [config.groupName, config]))
      const groupConfigList = groups.map((spec) =>
        changedGroup(known.get(spec.groupName) ?? null, spec),
      )
      const body = encodeBody(SubscriptionGroupList, { groupConfigList })
      const code = RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST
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

  private async listAt(address: string) {
    const permitted = await permittedAt(this.transport, address, 'Group')
    if (permitted === null) {
      const configs = await this.configs(address)
      const { consumeStatsList } = await this.brokers.consumeStats(address)
      return { configs, stats: new Map(consumeStatsList.flatMap((map) => [...map])) }
    }
    const stats = await inParallel(permitted.groups, async ({ groupName: consumerGroup }) => {
      const own = [await consumeStatsAt(this.transport, address, { consumerGroup })]
      return [consumerGroup, own] as const
    })
    return { configs: permitted.groups, stats: new Map(stats) }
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
      const all = permitted?.groups ?? (await this.configs(address))
      const found = all.find((one) => one.groupName === groupName) ?? null
      if (found !== null || permitted === null) return found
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

interface SummaryParts {
  readonly brokers: Set<string>
  config: SubscriptionGroupConfig | null
}

function groupSummary(
  { consumeTps, group, totalLag, unknown }: GroupLag,
  parts: SummaryParts,
  connections: GroupConnections | null,
): GroupSummary {
  const config = parts.config ?? defaultGroup(group)
  return {
    group,
    brokers: [...parts.brokers].sort(compareText),
    isSystem: isBuiltInGroup(group),
    consumeEnable: config.consumeEnable,
    consumeMessageOrderly: config.consumeMessageOrderly,
    retryMaxTimes: config.retryMaxTimes,
    lag: unknown.length > 0 && totalLag === 0 ? null : totalLag,
    isLagExact: unknown.length === 0,
    consumeTps,
    connections,
  }
}

/** Groups that brokers make for RocketMQ's own clients and tools. */
const SYSTEM_GROUPS: ReadonlySet<string> = new Set([
  'TOOLS_CONSUMER',
  'FILTERSRV_CONSUMER',
  'SELF_TEST_C_GROUP',
  'CID_ONS-HTTP-PROXY',
  'CID_ONSAPI_PULL',
  'CID_ONSAPI_PERMISSION',
  'CID_ONSAPI_OWNER',
])

/** Whether brokers make this group by themselves. */
export function isBuiltInGroup(group: string): boolean {
  return isSystemGroup(group) || SYSTEM_GROUPS.has(group)
}

function noGroup(group: string): AdminError {
  const hint = '`apogee group list` shows the existing groups'
  return new AdminError(AdminErrorCode.GROUP_NOT_FOUND, `no broker has the group ${group}`, {
    hint,
  })
}
