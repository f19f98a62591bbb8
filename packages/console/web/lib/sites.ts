// Combines what the brokers of this site report about both sites. Only the brokers decide whether a standby is ready.
import type { Row } from './api.ts'

type Replica = Row<'cluster.replicas'>
export type Site = NonNullable<Replica['site']>
export type Reporter = Pick<Replica, 'brokerName' | 'name' | 'site'>

export interface Reason {
  readonly code: string
  readonly message: string
  /** The brokers that report it. */
  readonly names: readonly string[]
}

export interface Disaster {
  /** For each broker name without a primary, its most up-to-date standby; null if none can be promoted. */
  readonly lost: readonly (readonly [brokerName: string, best: Site | null])[]
  /** The broker names that still replicate from the primary site. */
  readonly replicating: readonly string[]
}

/** Returns the reports of the standbys and the master. The primary's other brokers know nothing of the link. */
export function linkReports(members: readonly Reporter[]): Site[] {
  return members.flatMap(({ site }) => (site?.role === 'standby' || site?.isMaster ? site : []))
}

/** Whether any standby among the members of one broker name is ready. Null if that is unknown. */
export function isReady(members: readonly Reporter[]): boolean | null {
  const reports = linkReports(members)
  if (reports.some(({ notReady }) => notReady?.length === 0)) return true
  return reports.length > 0 && reports.every(({ notReady }) => notReady) ? false : null
}

/** Returns each reason for not being ready, and each other problem of the link, once. */
export function reasonsOf(members: readonly Reporter[]): Reason[] {
  const all = members.flatMap(({ name, site }) => {
    const reasons = site?.notReady ?? []
    const problem = site?.problem
    const isNew = problem && !reasons.some(({ code }) => code === problem.code)
    return [...(isNew ? [problem] : []), ...reasons].map((one) => ({ ...one, name }))
  })
  return [...Map.groupBy(all, ({ code, message }) => `${code} ${message}`).values()].map(
    (same) => ({
      code: same[0]!.code,
      message: same[0]!.message,
      names: same.map(({ name }) => name),
    }),
  )
}

/** Null unless a broker name has lost its primary and has a standby that a switch could promote. */
export function disasterOf(replicas: readonly Reporter[]): Disaster | null {
  const lost: [string, Site | null][] = []
  const replicating: string[] = []
  for (const [name, members] of Map.groupBy(replicas, ({ brokerName }) => brokerName)) {
    const standbys = linkReports(members).filter(({ role }) => role === 'standby')
    if (standbys.some(({ source }) => source !== null)) replicating.push(name)
    else if (reasonsOf(members).some(({ code }) => code === 'STANDBY_PRIMARY_UNREACHABLE')) {
      const promotable = standbys.filter(({ canBePromoted }) => canBePromoted)
      lost.push([name, promotable.sort((a, b) => b.logEnd - a.logEnd)[0] ?? null])
    }
  }
  return lost.some(([, best]) => best !== null) ? { lost, replicating } : null
}

export function isLost(disaster: Disaster | null, brokerName: string | undefined): boolean {
  return disaster?.lost.some(([name]) => name === brokerName) ?? false
}
