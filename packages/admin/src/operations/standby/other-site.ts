// Finds the other site of a cluster cheaply, for operations that only have to mention it.
import { shellWord } from '@apogee/base'
import { type Clock, within } from '@apogee/env'
import type { SiteStatus } from '@apogee/protocol'
import { AdminError } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { tryEach } from '../answers.ts'
import { ClusterOperations } from '../cluster-operations.ts'
import type { BrokerTarget } from '../where.ts'
import { isStandby, STANDBY_SITE, siteOf } from './site-status.ts'

export interface OtherSite {
  readonly nameservers: readonly string[]
  /** The role of the site that the caller uses. */
  readonly ownRole: SiteStatus['role']
}

const TIMEOUT_MS = 1500
/** Once one broker has responded that it has no standby, the timeout for the others is this short. */
const STRAGGLER_MS = 100
const PROBES_MAX = 8

/** Resolves to null if the cluster has no other site, or no broker reports one in time. Never contacts that site. */
export async function findOtherSite(patient: AdminTransport): Promise<OtherSite | null> {
  const transport = patient.sparing(TIMEOUT_MS)
  transport.scope = null
  const cluster = new ClusterOperations(transport)
  const { results } = await tryEach(['NameServer'], String, () => cluster.brokers())
  const sets = [...Map.groupBy(results.flat(), ({ brokerName }) => brokerName).values()]
  const probes = sets.slice(0, PROBES_MAX).map((members) => probe(cluster, members))
  return await firstSite(transport.clock, probes)
}

/** Asks the master, and then its replicas. Resolves to undefined if none responds. */
async function probe(
  cluster: ClusterOperations,
  members: readonly BrokerTarget[],
): Promise<OtherSite | null | undefined> {
  for (const member of members) {
    const { runtime } = (await cluster.withRuntimes([member])).results[0]!
    if (runtime === null) continue
    const site = siteOf(runtime)
    const list = site?.otherSites[0]
    return list === undefined ? null : { nameservers: nameServersIn(list), ownRole: site!.role }
  }
  return undefined
}

async function firstSite(
  clock: Clock,
  probes: readonly Promise<OtherSite | null | undefined>[],
): Promise<OtherSite | null> {
  const first = <T>(
    pick: (site: OtherSite | null | undefined) => T | undefined,
  ): Promise<T | null> =>
    Promise.any(
      probes.map(async (one) => pick(await one) ?? Promise.reject(new Error('no site'))),
    ).catch(() => null)
  const found = first((site) => site ?? undefined)
  await first((site) => (site === undefined ? undefined : true))
  return await within(clock, STRAGGLER_MS, found, null)
}

/** Splits a value of namesrvAddr. */
export function nameServersIn(list: string): string[] {
  return list.split(/[;\s]+/).filter(Boolean)
}

/** Returns a command, in backticks, for the site with these NameServers. `words` must be quoted for a shell. */
export function atSite(words: string, nameservers: readonly string[]): string {
  return `\`apogee ${words} -n ${shellWord(nameservers.join(';'))}\``
}

/** Returns how to use the primary site instead, if all registered brokers are standbys; otherwise null. */
export async function primarySiteHint(
  transport: AdminTransport,
  words: string | null = null,
): Promise<string | null> {
  const cluster = new ClusterOperations(transport)
  const brokers = (await tryEach(['NameServer'], String, () => cluster.brokers())).results.flat()
  if (brokers.length === 0 || !brokers.every(isStandby)) return null
  const { nameservers } = (await findOtherSite(transport)) ?? {}
  const advice = 'use the NameServers of the primary site'
  if (nameservers === undefined) return `${advice}, which \`apogee standby status\` shows`
  return `${advice}: ${words === null ? `-n ${shellWord(nameservers.join(';'))}` : atSite(words, nameservers)}`
}

/** Adds the primary's NameServers to an error about a standby site. `words` are the words of the failed command. */
export async function withPrimarySite(
  transport: AdminTransport,
  error: unknown,
  words: string | null = null,
): Promise<unknown> {
  if (!(error instanceof AdminError) || !error.message.includes(STANDBY_SITE)) return error
  const hint = await primarySiteHint(transport, words)
  return hint === null ? error : new AdminError(error.code, error.message, { hint })
}
