import { brokerLabel } from '@apogee/base'
import { ClusterInfo } from '@apogee/protocol'
import { parseAddress } from '@apogee/remoting'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { tryEach } from '../answers.ts'
import type { ClusterOperations } from '../cluster-operations.ts'
import { firstNames } from '../first-names.ts'
import { ROSTER_REQUEST } from '../missing-brokers.ts'
import { raftMembers } from '../raft-peers.ts'
import { replicaStatuses } from '../replica-status.ts'
import { readSendFacts, sendObstacleOf } from '../send-obstacles.ts'
import { brokerStopRisks, type Replica, type StopRisk } from './stop-risks.ts'

export interface StopCheck {
  /** The name of the broker or witness, or the address of the NameServer. */
  readonly server: string
  /** Whether `risks` is empty. */
  readonly canStop: boolean
  readonly risks: readonly StopRisk[]
}

/** Checks that precede planned maintenance. */
export class MaintenanceOperations {
  private readonly transport: AdminTransport
  private readonly cluster: ClusterOperations

  constructor(transport: AdminTransport, cluster: ClusterOperations) {
    this.transport = transport
    this.cluster = cluster
  }

  /**
   * Returns what stopping a server now would put at risk. It changes and reserves nothing, so stop one server at a time.
   * `server` is the name or address of a broker or witness, or that of one of this client's NameServers. Rejects with
   * ADMIN_BROKER_NOT_FOUND for an unknown server.
   */
  async canStop(server: string): Promise<StopCheck> {
    const nameservers = await this.transport.allNamesrvs()
    const meant = parseAddress(server) === null ? [] : await this.transport.allNamesrvs([server])
    const found = nameservers.some((address) => meant.includes(address))
      ? { server, risks: await this.nameServerRisks(nameservers, meant) }
      : await this.checkBroker(server)
    return { ...found, canStop: found.risks.length === 0 }
  }

  private async nameServerRisks(
    all: readonly string[],
    stopping: readonly string[],
  ): Promise<StopRisk[]> {
    const { results } = await tryEach(all, String, async (address) => {
      const info = await this.transport.callBody(address, ROSTER_REQUEST, ClusterInfo)
      const brokers = [...info.brokerAddrTable].flatMap(([name, { brokerAddrs }]) =>
        [...brokerAddrs.keys()].map((id) => brokerLabel(name, id, null)),
      )
      return { address, brokers }
    })
    const others = results.filter(({ address }) => !stopping.includes(address))
    if (others.length === 0) {
      const message = `no other NameServer responds; checked: ${all.join(', ')}`
      return [{ risk: 'last-nameserver', message }]
    }
    const known = [...new Set(results.flatMap(({ brokers }) => brokers))]
    return others.flatMap(({ address, brokers }) => {
      const missing = known.filter((broker) => !brokers.includes(broker))
      if (missing.length === 0) return []
      return {
        risk: 'last-nameserver',
        message: `the NameServer ${address} does not list ${firstNames(missing, ', ')}`,
      }
    })
  }

  private async checkBroker(server: string): Promise<Omit<StopCheck, 'canStop'>> {
    const { results } = await this.cluster.withRuntimes(await this.cluster.brokers())
    const facts = await readSendFacts(this.transport, results)
    const all = replicaStatuses(results, facts).map((status, at) => ({
      ...results[at]!,
      ...status,
      obstacle: sendObstacleOf(results[at]!, facts.get(status.address)),
    }))
    const { brokerName, clusterName, name } = findServer(all, server)
    const replicas = all.filter((one) => one.brokerName === brokerName)
    const otherMasters = all.filter(
      (one) =>
        one.clusterName === clusterName && one.brokerName !== brokerName && one.brokerId === 0,
    )
    const master = replicas.find(({ brokerId }) => brokerId === 0)
    const requiredCopies = requiredCopiesOf(facts.get(master?.address ?? '')?.config)
    return {
      server: name,
      risks: brokerStopRisks({ name, replicas, otherMasters, requiredCopies }),
    }
  }
}

function requiredCopiesOf(config: ReadonlyMap<string, string> | undefined): number | null {
  if (config === undefined) return null
  return config.get('brokerRole') === 'SYNC_MASTER' ? Number(config.get('inSyncReplicas') ?? 2) : 1
}

/** Witnesses and members that are down are not registered, so they are found in the membership of their group. */
function findServer(
  all: readonly Replica[],
  server: string,
): Pick<Replica, 'brokerName' | 'clusterName' | 'name'> {
  const members = all.flatMap(({ brokerName, clusterName, runtime }) =>
    [...raftMembers(runtime?.get('raftMembers'))].map(([id, address]) => ({
      brokerName,
      clusterName,
      address,
      name: brokerLabel(brokerName, 0, id),
    })),
  )
  const servers = [...all, ...members]
  const found = servers.find(({ address, name }) => name === server || address === server)
  if (found !== undefined) return found
  const names = firstNames([...new Set(servers.map(({ name }) => name))], ', ') || 'none'
  const message = `${server} is not a registered broker, a Raft member, or one of the given NameServers`
  throw new AdminError(AdminErrorCode.BROKER_NOT_FOUND, message, {
    hint: `known brokers: ${names}`,
    retriable: true,
  })
}
