import { compareText } from '@apogee/base'
import {
  type BrokerMemberGroup,
  ClusterInfo,
  GetBrokerMemberGroupRequestHeader,
  GetBrokerMemberGroupResponseBody,
  KVTable,
  RequestCode,
} from '@apogee/protocol'
import { parseAddress } from '@apogee/remoting'
import { AdminError, AdminErrorCode, usageError } from '../admin-error.ts'
import type { AdminTransport } from '../transport/admin-transport.ts'
import { brokerAt, shownAddress } from '../transport/broker-addresses.ts'
import { type Answers, type Problem, tryEach } from './answers.ts'
import {
  absentBrokers,
  expecting,
  expectMasters,
  ROSTER_REQUEST,
  reportStandIns,
} from './missing-brokers.ts'
import { missingMembers } from './missing-members.ts'
import { type ReplicaStatus, replicaStatuses } from './replica-status.ts'
import { readSendFacts } from './send-obstacles.ts'
import { requirePrimary } from './standby/site-status.ts'
import type { BrokerStatus, BrokerTarget, Where } from './where.ts'

/** Finds clusters and brokers through the NameServer. */
export class ClusterOperations {
  private readonly transport: AdminTransport

  constructor(transport: AdminTransport) {
    this.transport = transport
  }

  /**
   * Returns the clusters and brokers registered with the NameServer (GET_BROKER_CLUSTER_INFO). Rejects with
   * ADMIN_NAMESRV_UNREACHABLE.
   */
  info(): Promise<ClusterInfo> {
    const request = { code: RequestCode.GET_BROKER_CLUSTER_INFO, header: {}, values: {} }
    return this.transport.askNamesrvBody(request, ClusterInfo)
  }

  /**
   * Returns a problem for each broker name matching `where` whose brokers have all left the NameServer. Only
   * Apogee NameServers track this.
   */
  absent(where: Where): Promise<Problem[]> {
    return absentBrokers(this.transport, where)
  }

  /**
   * Returns the brokers of one cluster, or of all, sorted by cluster, name and id. Rejects with ADMIN_CLUSTER_NOT_FOUND
   * when no broker has registered in a cluster of this name.
   */
  async brokers(clusterName?: string): Promise<BrokerTarget[]> {
    return brokersIn(await this.info(), clusterName)
  }

  /**
   * Returns the brokers matching `where`, including slaves if `withSlaves` is set. A broker selected by address need not
   * be registered, in which case its names are empty. Rejects with ADMIN_CLUSTER_NOT_FOUND, with ADMIN_BROKER_NOT_FOUND
   * if no broker matches, or with ADMIN_USAGE if `brokerAddr` is invalid.
   */
  async targets(where: Where, withSlaves = false): Promise<BrokerTarget[]> {
    const { brokerAddr, brokerName, clusterName } = where
    if (brokerAddr !== undefined) {
      if (parseAddress(brokerAddr) === null) {
        throw usageError(`"${brokerAddr}" is not a broker address (host:port)`)
      }
      return [await this.byAddress(brokerAddr)]
    }
    const all = await expectBrokers(this.transport, where)
    const named = all.filter((one) => brokerName === undefined || one.brokerName === brokerName)
    if (!withSlaves) expectMasters(this.transport, named)
    const found = named.filter(({ brokerId }) => withSlaves || brokerId === 0)
    if (found.length > 0) return found
    requirePrimary(named)
    const name = brokerName === undefined ? '' : ` named ${brokerName}`
    const place = clusterName === undefined ? '' : ` in cluster ${clusterName}`
    const message = `no ${withSlaves ? 'broker' : 'master'}${name} is registered${place}`
    throw new AdminError(AdminErrorCode.BROKER_NOT_FOUND, message, { retriable: true })
  }

  /** Returns the brokers to query for replicated data: each master, or its first slave if the master is down. */
  async readers(where: Where): Promise<BrokerTarget[]> {
    const all = await this.targets(where, true)
    const isFirst = (one: BrokerTarget): boolean =>
      // `all` is sorted by name and id, so the master comes before its slaves.
      all.find(({ brokerName, clusterName }) => {
        return brokerName === one.brokerName && clusterName === one.clusterName
      }) === one
    const readers = all.filter(isFirst)
    if (where.brokerAddr === undefined) reportStandIns(this.transport, readers)
    return readers
  }

  /** Returns the master of a broker name. Rejects with ADMIN_BROKER_NOT_FOUND. */
  async master(brokerName: string): Promise<BrokerTarget> {
    const all = await this.brokers()
    const found = all.find((one) => one.brokerName === brokerName && one.brokerId === 0)
    if (found !== undefined) return found
    requirePrimary(all.filter((one) => one.brokerName === brokerName))
    const known = [...new Set(all.map((one) => one.brokerName))].join(', ') || 'none'
    throw new AdminError(
      AdminErrorCode.BROKER_NOT_FOUND,
      `no master is registered for broker ${brokerName}`,
      {
        hint: `registered brokers: ${known}`,
      },
    )
  }

  /** Returns the brokers, with runtime statistics for those that respond (GET_BROKER_RUNTIME_INFO). */
  async status(clusterName?: string): Promise<Answers<BrokerStatus>> {
    const brokers = await expectBrokers(this.transport, { clusterName })
    const [statuses, down] = await Promise.all([
      this.withRuntimes(brokers),
      missingMembers(this.transport, brokers),
    ])
    this.transport.scope?.addDown(...down)
    return statuses
  }

  /** Adds runtime statistics to the given brokers. Brokers that do not respond are reported as problems. */
  async withRuntimes(brokers: readonly BrokerTarget[]): Promise<Answers<BrokerStatus>> {
    const runtimes = await this.runtimes(brokers)
    const byAddress = new Map(runtimes.results.map((one) => [one.address, one.runtime]))
    const results = brokers.map((one) => ({ ...one, runtime: byAddress.get(one.address) ?? null }))
    return { results, problems: runtimes.problems }
  }

  /** Returns the replication state of masters and slaves. Rejects like `status`. */
  async replicas(clusterName?: string): Promise<Answers<ReplicaStatus>> {
    const { results, problems } = await this.status(clusterName)
    return {
      results: replicaStatuses(results, await readSendFacts(this.transport, results)),
      problems,
    }
  }

  /** Returns the brokers that share a broker name, by id, or null if there are none (GET_BROKER_MEMBER_GROUP). */
  async members(clusterName: string, brokerName: string): Promise<BrokerMemberGroup | null> {
    const body = await this.transport.askNamesrvBody(
      {
        code: RequestCode.GET_BROKER_MEMBER_GROUP,
        header: GetBrokerMemberGroupRequestHeader,
        values: { clusterName, brokerName },
      },
      GetBrokerMemberGroupResponseBody,
    )
    const group = body.brokerMemberGroup
    return group === null || group.brokerAddrs.size === 0 ? null : group
  }

  /**
   * Translates a broker address from a message id or another broker into the address that the NameServer advertises. The
   * two can differ outside the brokers' network. An unknown address is returned unchanged.
   */
  async shownAddress(address: string): Promise<string> {
    try {
      const all = await this.transport.brokerAddresses()
      const broker = all && brokerAt(all, address)
      return all === null || broker === null ? address : shownAddress(all, broker)
    } catch (error) {
      if (!isNamesrvDown(error)) throw error
      return address
    }
  }

  private runtimes(
    brokers: readonly BrokerTarget[],
  ): Promise<Answers<{ address: string; runtime: ReadonlyMap<string, string> }>> {
    const request = { code: RequestCode.GET_BROKER_RUNTIME_INFO, header: {}, values: {} }
    return tryEach(
      brokers,
      ({ address }) => address,
      async ({ address }) => {
        const { table } = await this.transport.callBody(address, request, KVTable)
        return { address, runtime: table }
      },
    )
  }

  /** Finds a broker by its address. Without a NameServer its names stay empty, which is enough for most requests. */
  private async byAddress(address: string): Promise<BrokerTarget> {
    const unnamed = { clusterName: '', brokerName: '', brokerId: 0, address }
    if (this.transport.namesrvAddrs.length === 0) return unnamed
    try {
      return (await this.brokers()).find((one) => one.address === address) ?? unnamed
    } catch (error) {
      if (!isNamesrvDown(error)) throw error
      return unnamed
    }
  }
}

/** Returns the brokers of the selected cluster and reports the absent ones, from one response of the NameServer. */
export function expectBrokers(transport: AdminTransport, where: Where): Promise<BrokerTarget[]> {
  const roster = transport.askNamesrvBody(ROSTER_REQUEST, ClusterInfo)
  const brokers = roster.then((info) => brokersIn(info, where.clusterName))
  return expecting(transport, where, brokers, roster)
}

function brokersIn(info: ClusterInfo, clusterName?: string): BrokerTarget[] {
  if (clusterName !== undefined && !info.clusterAddrTable.has(clusterName)) {
    const known = [...info.clusterAddrTable.keys()].sort().join(', ') || 'none'
    const hint = `registered clusters: ${known}`
    throw new AdminError(AdminErrorCode.CLUSTER_NOT_FOUND, `unknown cluster ${clusterName}`, {
      hint,
    })
  }
  const targets: BrokerTarget[] = []
  for (const [cluster, names] of info.clusterAddrTable) {
    if (clusterName !== undefined && cluster !== clusterName) continue
    for (const brokerName of names) {
      const data = info.brokerAddrTable.get(brokerName)
      // A name whose brokers were moved to another cluster can be in both. It must not be asked and counted twice.
      const isElsewhere = info.clusterAddrTable.get(data?.cluster ?? '')?.includes(brokerName)
      if (clusterName === undefined && data?.cluster !== cluster && isElsewhere) continue
      for (const [brokerId, address] of data?.brokerAddrs ?? []) {
        targets.push({ clusterName: cluster, brokerName, brokerId, address })
      }
    }
  }
  return targets.sort(byPlace)
}

function isNamesrvDown(error: unknown): boolean {
  return error instanceof AdminError && error.code === AdminErrorCode.NAMESRV_UNREACHABLE
}

function byPlace(a: BrokerTarget, b: BrokerTarget): number {
  return (
    compareText(a.clusterName, b.clusterName) ||
    compareText(a.brokerName, b.brokerName) ||
    a.brokerId - b.brokerId
  )
}
