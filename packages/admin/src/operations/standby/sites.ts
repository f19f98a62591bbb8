// Reads the brokers of both sites. A site that is down is a result, not an error.

import { ClusterInfo, type SiteStatus } from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { type Answers, askEach, type Problem, tryEach } from '../answers.ts'
import { ClusterOperations } from '../cluster-operations.ts'
import { missing, ROSTER_REQUEST } from '../missing-brokers.ts'
import { retiredNames } from '../name-roster.ts'
import type { BrokerStatus, BrokerTarget } from '../where.ts'
import { nameServersIn } from './other-site.ts'
import { isStandby, siteOf } from './site-status.ts'

/** Selects broker names. The default is all of them. */
export interface SiteSelection {
  readonly clusterName?: string | undefined
  readonly brokerName?: string | undefined
}

export interface SiteBroker extends BrokerStatus {
  readonly site: SiteStatus | null
}

export interface Site {
  readonly nameservers: readonly string[]
  readonly brokers: readonly SiteBroker[]
  /** The names that are not retired, including those that the NameServers only remember. */
  readonly names: readonly string[]
  /** The retired names. Their brokers are in `brokers` only with `withRetired`. */
  readonly retired: readonly string[]
  /** The brokers that did not respond or are no longer registered. */
  readonly problems: readonly Problem[]
}

/** Rejects if no NameServer responds, or if a broker refuses the caller. */
export async function readSite(
  patient: AdminTransport,
  selection: SiteSelection & { readonly withRetired?: boolean },
): Promise<Site> {
  const transport = patient.sparing(patient.timeoutMs)
  const { results: views } = await askEach(await transport.allNamesrvs(), String, (address) =>
    transport.callBody(address, ROSTER_REQUEST, ClusterInfo),
  )
  const isSelected = (name: string, cluster: string): boolean =>
    name === (selection.brokerName ?? name) && cluster === (selection.clusterName ?? cluster)
  const retired = retiredNames(views)
  const targets = new Map<string, BrokerTarget>()
  const replicaCounts = new Map<string, number>()
  for (const { brokerAddrTable, knownBrokers } of views) {
    for (const [brokerName, { brokerAddrs, cluster: clusterName }] of brokerAddrTable) {
      if (!isSelected(brokerName, clusterName)) continue
      if (retired.includes(brokerName) && selection.withRetired !== true) continue
      if (knownBrokers === undefined) replicaCounts.set(brokerName, brokerAddrs.size)
      for (const [brokerId, address] of brokerAddrs)
        targets.set(address, { clusterName, brokerName, brokerId, address })
    }
    for (const [name, { clusterName, isRetired, replicas }] of knownBrokers ?? [])
      if (!isRetired && isSelected(name, clusterName)) replicaCounts.set(name, replicas)
  }
  const { problems, results } = await new ClusterOperations(transport).withRuntimes(
    [...targets.values()].sort((a, b) => a.brokerId - b.brokerId),
  )
  const refusal = problems.find(({ code }) => code === AdminErrorCode.NO_PERMISSION)
  if (refusal !== undefined) throw new AdminError(AdminErrorCode.NO_PERMISSION, refusal.message)
  // A broker can be removed from a Raft group without the NameServers forgetting it.
  const unregistered = [...replicaCounts].flatMap(([name, count]) => {
    const found = results.filter(({ brokerName }) => brokerName === name)
    if (found.length >= count || found.some(({ brokerId }) => brokerId === 0)) return []
    return missing(
      name,
      `has ${found.length} of ${count} brokers registered at ${transport.namesrvAddrs.join(';')}`,
    )
  })
  return {
    nameservers: transport.namesrvAddrs,
    brokers: results.map((one) => ({ ...one, site: siteOf(one.runtime) })),
    names: [...replicaCounts.keys()].sort(),
    retired,
    problems: [...problems, ...unregistered],
  }
}

/** Reads the sites that the brokers of `local` name. `problems` has those that cannot be read. */
export function readOtherSites(
  transport: AdminTransport,
  local: Site,
  selection: Parameters<typeof readSite>[1],
): Promise<Answers<Site>> {
  const lists = new Set(local.brokers.flatMap(({ site }) => site?.otherSites ?? []))
  return tryEach([...lists], String, (list) =>
    readSite(transport.forNameServers(nameServersIn(list)), selection),
  )
}

/** Returns the broker names to switch. A name retired at one site is included only if the other site is its primary. */
export function liveNames(sites: readonly Site[]): string[] {
  const retired = new Set(sites.flatMap((site) => site.retired))
  const brokers = sites.flatMap((site) => site.brokers)
  return [...new Set(sites.flatMap(({ names }) => names))].filter(
    (name) =>
      !retired.has(name) || brokers.some((one) => one.brokerName === name && !isStandby(one)),
  )
}

/** Whether this broker is the registered master of a primary site, and no switch has stopped its writes. */
export function isActiveMaster({ brokerId, runtime, site }: SiteBroker): boolean {
  return (
    brokerId === 0 &&
    runtime?.get('brokerActive') === 'true' &&
    site?.role !== 'standby' &&
    !site?.isSwitching
  )
}
