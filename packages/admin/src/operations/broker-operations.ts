import {
  ApogeeRequestCode,
  BrokerStatsData,
  ConsumeStatsList,
  EpochEntryCache,
  formatPropertiesText,
  GetConsumeStatsInBrokerHeader,
  HARuntimeInfo,
  KVTable,
  ProducerTableInfo,
  RequestCode,
  ResponseCode,
  type SettingDescription,
  SettingDescriptions,
  ViewBrokerStatsDataRequestHeader,
} from '@apogee/protocol'
import type { AdminTransport } from '../transport/admin-transport.ts'
import { type Answers, askServers, orNull } from './answers.ts'
import type { ClusterOperations } from './cluster-operations.ts'
import { expectMembers } from './missing-members.ts'
import { configAt, requireApplied } from './server-config.ts'
import { readPages, rowsByName } from './table-pages.ts'
import type { BrokerTarget, Where } from './where.ts'

/** The answer of one broker. */
export interface OfBroker<T> {
  readonly broker: BrokerTarget
  readonly value: T
}

/** Counters that VIEW_BROKER_STATS_DATA knows (Java: Stats). */
export type StatsName =
  | 'TOPIC_PUT_NUMS'
  | 'TOPIC_PUT_SIZE'
  | 'GROUP_GET_NUMS'
  | 'GROUP_GET_SIZE'
  | 'SNDBCK_PUT_NUMS'
  | 'BROKER_PUT_NUMS'
  | 'BROKER_GET_NUMS'

/** Reads the state and the configuration of brokers, changes their configuration, and starts their housekeeping. */
export class BrokerOperations {
  private readonly transport: AdminTransport
  private readonly cluster: ClusterOperations

  constructor(transport: AdminTransport, cluster: ClusterOperations) {
    this.transport = transport
    this.cluster = cluster
  }

  /**
   * Returns the runtime statistics of each broker, including slaves (GET_BROKER_RUNTIME_INFO). Rejects with
   * ADMIN_BROKER_UNREACHABLE if none responds.
   */
  async status(where: Where): Promise<Answers<OfBroker<ReadonlyMap<string, string>>>> {
    const request = { code: RequestCode.GET_BROKER_RUNTIME_INFO, header: {}, values: {} }
    return this.each(where, true, async (address) => {
      const { table } = await this.transport.callBody(address, request, KVTable)
      return table
    })
  }

  /**
   * Returns each broker's replication status (GET_BROKER_HA_STATUS). Masters report on their slaves, and slaves on
   * themselves.
   */
  replication(where: Where): Promise<Answers<OfBroker<HARuntimeInfo>>> {
    const request = { code: RequestCode.GET_BROKER_HA_STATUS, header: {}, values: {} }
    return this.each(where, true, (address) =>
      this.transport.callBody(address, request, HARuntimeInfo),
    )
  }

  /** Returns the log range of each term, for each member of a Raft group (GET_BROKER_EPOCH_CACHE). */
  epochs(where: Where): Promise<Answers<OfBroker<EpochEntryCache>>> {
    const request = { code: RequestCode.GET_BROKER_EPOCH_CACHE, header: {}, values: {} }
    return this.each(where, true, (address) =>
      this.transport.callBody(address, request, EpochEntryCache),
    )
  }

  /** Returns the settings of each broker, including slaves (GET_BROKER_CONFIG). */
  async config(where: Where): Promise<Answers<OfBroker<ReadonlyMap<string, string>>>> {
    return this.each(where, true, (address) => configAt(this.transport, address))
  }

  /** Returns the meaning and default of each setting, by name. It is empty for Apache and older Apogee brokers. */
  async describeSettings(address: string): Promise<ReadonlyMap<string, SettingDescription>> {
    const request = { code: ApogeeRequestCode.GET_SETTING_DESCRIPTIONS, header: {}, values: {} }
    const answer = this.transport.callBody(address, request, SettingDescriptions)
    return (await orNull(answer, ResponseCode.REQUEST_CODE_NOT_SUPPORTED)) ?? new Map()
  }

  /**
   * Updates settings on masters, and on slaves if `withSlaves` is set (UPDATE_BROKER_CONFIG). Rejects with
   * ADMIN_NO_PERMISSION for settings that cannot change at runtime, and with ADMIN_REFUSED for unknown settings or
   * invalid values, including those that a broker acknowledges but does not apply.
   */
  async setConfig(
    where: Where,
    entries: ReadonlyMap<string, string>,
    withSlaves = false,
  ): Promise<Answers<OfBroker<null>>> {
    const body = Buffer.from(formatPropertiesText(entries))
    const request = { code: RequestCode.UPDATE_BROKER_CONFIG, header: {}, values: {}, body }
    return this.each(where, withSlaves, async (address) => {
      await this.transport.call(address, request)
      return await requireApplied(entries, configAt(this.transport, address))
    })
  }

  /** Deletes consume queue entries whose messages are no longer in the commit log (CLEAN_EXPIRED_CONSUMEQUEUE). */
  cleanExpiredConsumeQueues(where: Where): Promise<Answers<OfBroker<null>>> {
    return this.run(where, { code: RequestCode.CLEAN_EXPIRED_CONSUMEQUEUE })
  }

  /**
   * Deletes commit log files older than `fileReservedTime` without waiting for the scheduled hour
   * (DELETE_EXPIRED_COMMITLOG).
   */
  deleteExpiredCommitLog(where: Where): Promise<Answers<OfBroker<null>>> {
    return this.run(where, { code: RequestCode.DELETE_EXPIRED_COMMITLOG })
  }

  /** Deletes the queue files of topics that no longer exist (CLEAN_UNUSED_TOPIC). */
  cleanUnusedTopics(where: Where): Promise<Answers<OfBroker<null>>> {
    return this.run(where, { code: RequestCode.CLEAN_UNUSED_TOPIC })
  }

  /** Returns a broker statistic, or null if nothing was recorded for this key (VIEW_BROKER_STATS_DATA). */
  async stats(
    address: string,
    statsName: StatsName,
    statsKey: string,
  ): Promise<BrokerStatsData | null> {
    const request = {
      code: RequestCode.VIEW_BROKER_STATS_DATA,
      header: ViewBrokerStatsDataRequestHeader,
      values: { statsName, statsKey },
    }
    return orNull(
      this.transport.callBody(address, request, BrokerStatsData),
      ResponseCode.SYSTEM_ERROR,
    )
  }

  /**
   * Returns the progress of every group on one broker (GET_BROKER_CONSUME_STATS). The timeout of each page is 30 s,
   * because Apache's brokers send everything at once.
   */
  async consumeStats(
    address: string,
    isOrder = false,
    timeoutMs = 30_000,
  ): Promise<ConsumeStatsList> {
    const request = {
      code: RequestCode.GET_BROKER_CONSUME_STATS,
      header: GetConsumeStatsInBrokerHeader,
      values: { isOrder, withFigures: true },
      timeoutMs,
    }
    const pages = await readPages(this.transport, address, request, ConsumeStatsList)
    const entries = pages.map(({ consumeStatsList }) => consumeStatsList.flatMap((one) => [...one]))
    return {
      consumeStatsList: Array.from(
        rowsByName(entries, ([group]) => group),
        ([group, parts]) => new Map([[group, parts.flatMap(([, stats]) => stats)]]),
      ),
      brokerAddr: pages[0]?.brokerAddr ?? null,
      totalDiff: pages.reduce((sum, page) => sum + page.totalDiff, 0),
      totalInflightDiff: pages.reduce((sum, page) => sum + page.totalInflightDiff, 0),
    }
  }

  /** Returns the producers connected to one broker, by group (GET_ALL_PRODUCER_INFO). */
  async producers(address: string): Promise<ProducerTableInfo> {
    const { timeoutMs } = this.transport
    const request = { code: RequestCode.GET_ALL_PRODUCER_INFO, header: {}, values: {}, timeoutMs }
    const pages = await readPages(this.transport, address, request, ProducerTableInfo)
    const byGroup = rowsByName(
      pages.map(({ data }) => [...data]),
      ([group]) => group,
    )
    const entries = Array.from(
      byGroup,
      ([group, parts]) => [group, parts.flatMap(([, infos]) => infos)] as const,
    )
    return { data: new Map(entries) }
  }

  private run(where: Where, request: { code: number }): Promise<Answers<OfBroker<null>>> {
    return this.each(where, true, async (address) => {
      await this.transport.call(address, { ...request, header: {}, values: {} })
      return null
    })
  }

  private async each<T>(
    where: Where,
    withSlaves: boolean,
    ask: (address: string) => Promise<T>,
  ): Promise<Answers<OfBroker<T>>> {
    const targets = await this.cluster.targets(where, withSlaves)
    const answers = askServers(targets, async (broker) => ({
      broker,
      value: await ask(broker.address),
    }))
    if (!withSlaves || where.brokerAddr !== undefined) return answers
    return expectMembers(this.transport, targets, answers)
  }
}
