// Checks the link between two sites, from either end.
import { OPEN_TAILS_KEY, type SiteStatus } from '@apogee/protocol'
import { problemOf } from '../../admin-error.ts'
import { inParallel } from '../../operations/answers.ts'
import { ClusterOperations } from '../../operations/cluster-operations.ts'
import { firstNames } from '../../operations/first-names.ts'
import { runtimeNumber } from '../../operations/runtime-values.ts'
import { SavedLog } from '../../operations/standby/saved-log.ts'
import { kindOf } from '../../operations/standby/saved-records.ts'
import { lagText, siteOf } from '../../operations/standby/site-status.ts'
import type { SiteBroker } from '../../operations/standby/sites.ts'
import type { BrokerStatus } from '../../operations/where.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { brokerTarget, type Check, info, ok, problem, skipped, warning } from './check.ts'

const ID = 'standby'
/** The threshold of the alert ApogeeStandbyBehind. */
const LAG_WARNING_MS = 60_000
const RESEED_SHOWN_MS = 86_400_000
const SAVED_RECORDS_MAX = 2000

export async function examineStandby(
  transport: AdminTransport,
  statuses: readonly BrokerStatus[],
  nowMs: number,
): Promise<Check[]> {
  const brokers = statuses.map((one) => ({ ...one, site: siteOf(one.runtime) }))
  const sets = Map.groupBy(
    brokers.filter(({ runtime, site }) => site !== null || runtimeNumber(runtime, OPEN_TAILS_KEY)),
    ({ brokerName }) => brokerName,
  )
  const saved = await inParallel([...sets], ([name, set]) => checkSaved(transport, name, set))
  const own = brokers.flatMap((one) =>
    one.site === null
      ? []
      : [
          ...checkLink(brokerTarget(one), one.site),
          ...checkReseed(brokerTarget(one), one.site, nowMs),
        ],
  )
  return [...own, ...checkNames(brokers), ...saved.flat()]
}

function checkLink(target: string, site: SiteStatus): Check[] {
  const { lag, role } = site
  if (site.otherSites.length === 0 || (role === 'primary' && !site.isMaster)) return []
  if (site.isSwitching) {
    const hint =
      'if this persists, repeat `apogee standby switch` with the NameServers of the site that is to be the primary'
    return [problem(ID, target, 'accepts no writes, because a site switch is in progress', hint)]
  }
  const subject = role === 'standby' ? 'is a standby' : 'has a standby'
  if (site.source === null && !site.standbys.some(({ isConnected }) => isConnected)) {
    const cause = site.problem === null ? '' : ` [${site.problem.code}]`
    const hint =
      site.problem?.message ?? `check the site at ${site.otherSites.join(', ')} and the network`
    return [
      problem(ID, target, `${subject} that is disconnected and ${lagText(lag)}${cause}`, hint),
    ]
  }
  const text = `${subject}, ${lagText(lag)}`
  if (site.problem !== null)
    return [problem(ID, target, `${text} [${site.problem.code}]`, site.problem.message)]
  if (lag !== null && lag.ms <= LAG_WARNING_MS) return [ok(ID, target, text)]
  return [
    warning(
      ID,
      target,
      text,
      "a disaster would lose these messages: check the bandwidth between the sites, and the standby's disk",
    ),
  ]
}

function checkReseed(target: string, { reseededAtMs }: SiteStatus, nowMs: number): Check[] {
  if (reseededAtMs === 0 || nowMs - reseededAtMs > RESEED_SHOWN_MS) return []
  return [
    info(
      ID,
      target,
      `discarded its log at ${new Date(reseededAtMs).toISOString()} to copy it again from the primary`,
    ),
  ]
}

function checkNames(brokers: readonly SiteBroker[]): Check[] {
  return [...Map.groupBy(brokers, ({ clusterName }) => clusterName)].flatMap(([cluster, all]) => {
    const namesOf = (isMeant: (one: SiteBroker) => unknown): string[] => [
      ...new Set(all.filter(isMeant).map(({ brokerName }) => brokerName)),
    ]
    const standbys = namesOf(({ site }) => site?.role === 'standby')
    const primaries = namesOf(({ site }) => site?.role === 'primary' && site.otherSites.length > 0)
    const promotable = namesOf(({ site }) => site?.canBePromoted || site?.role === 'primary')
    const alone = namesOf(
      ({ brokerId, runtime, site }) => brokerId === 0 && runtime && !site?.otherSites.length,
    )
    const checks = standbys
      .filter((name) => !promotable.includes(name))
      .map((name) =>
        problem(
          ID,
          name,
          'has no standby that can be promoted',
          'start one that is not configured as a slave, and let it replicate',
        ),
      )
    if (standbys.length > 0 && primaries.length > 0) {
      const text = `is half switched: this site is the primary of ${firstNames(primaries, ', ')}, and the standby of ${firstNames(standbys, ', ')}`
      checks.push(
        problem(
          ID,
          cluster,
          text,
          'run `apogee standby switch` with the NameServers of the site that is to be the primary',
        ),
      )
    }
    if (primaries.length > 0 && alone.length > 0)
      checks.push(
        warning(
          ID,
          cluster,
          `has no standby for ${firstNames(alone, ', ')}`,
          'a switch needs a standby for every broker name',
        ),
      )
    return checks
  })
}

async function checkSaved(
  transport: AdminTransport,
  name: string,
  brokers: readonly SiteBroker[],
): Promise<Check[]> {
  const standbys = brokers.flatMap(({ site }) =>
    (site?.standbys ?? []).filter(({ isConnected }) => isConnected),
  )
  const brief = transport.sparing(transport.timeoutMs)
  // The other site need not be reachable from here.
  brief.scope = null
  const remote = await new ClusterOperations(brief).withRuntimes(
    standbys.map(({ address }) => ({ ...brokers[0]!, address })),
  )
  const all = [...brokers, ...remote.results].filter(({ runtime }) => runtime !== null)
  // Only a Super user may read the files, and routine refusals would raise an alert.
  const isNeeded = all.some(({ runtime }) => runtimeNumber(runtime, OPEN_TAILS_KEY))
  const log = await SavedLog.open(brief, name, isNeeded ? all.map(({ address }) => address) : [])
  const problems = [...log.problems, ...remote.problems]
  try {
    if (await hasMessages(log)) {
      const hint =
        'list them with `apogee standby unreplicated`, then run `apogee standby resend`, with --dismiss if they are not needed'
      return [warning(ID, name, 'has saved records that the current primary lacks', hint)]
    }
  } catch (error) {
    problems.push(problemOf(name, error))
  }
  return problems
    .slice(0, 1)
    .map(({ message }) =>
      skipped(ID, name, `could not be checked for unreplicated messages: ${message}`),
    )
}

/** A log that is damaged, or too long to search here, may have some. */
async function hasMessages(log: SavedLog): Promise<boolean> {
  let count = 0
  for await (const record of log.records()) {
    const kind = kindOf(record)
    if ((kind !== 'system' && kind !== 'copy') || ++count > SAVED_RECORDS_MAX) return true
  }
  return log.damage.size > 0
}
