// Checks the link between two sites, from either end.
import { shellWord } from '@apogee/base'
import { NotReady, type SiteStatus } from '@apogee/protocol'
import { inParallel } from '../../operations/answers.ts'
import { firstNames } from '../../operations/first-names.ts'
import { countSaved, mayHaveSaved } from '../../operations/standby/saved-count.ts'
import { lagText, siteOf, standbyOfAdvice } from '../../operations/standby/site-status.ts'
import type { SiteBroker } from '../../operations/standby/sites.ts'
import type { BrokerStatus } from '../../operations/where.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { brokerTarget, type Check, info, ok, problem, skipped, warning } from './check.ts'

const ID = 'standby'
/** The threshold of the alert ApogeeStandbyBehind. It applies to a standby that does not report its readiness. */
const LAG_WARNING_MS = 60_000
const RESEED_SHOWN_MS = 86_400_000

export async function examineStandby(
  transport: AdminTransport,
  statuses: readonly BrokerStatus[],
  nowMs: number,
): Promise<Check[]> {
  const brokers = statuses.map((one) => ({ ...one, site: siteOf(one.runtime) }))
  const sets = Map.groupBy(brokers.filter(mayHaveSaved), ({ brokerName }) => brokerName)
  const saved = await inParallel([...sets], ([name, set]) => checkSaved(transport, name, set))
  const own = brokers.flatMap((one) =>
    one.site === null
      ? []
      : [
          ...checkLink(brokerTarget(one), one.site),
          ...checkStandbyOf(brokerTarget(one), one.site, transport.namesrvAddrs),
          ...checkReseed(brokerTarget(one), one.site, nowMs),
        ],
  )
  return [...own, ...checkNames(brokers), ...saved.flat()]
}

function checkLink(target: string, site: SiteStatus): Check[] {
  const { lag, notReady, role } = site
  if (site.problem?.code === 'STANDBY_TWO_PRIMARIES')
    return [
      problem(ID, target, `is one of two primaries [${site.problem.code}]`, site.problem.message),
    ]
  if (site.otherSites.length === 0 || (role === 'primary' && !site.isMaster)) return []
  if (site.isSwitching) {
    const hint = `if this persists, ${switchAdvice(site)}`
    return [problem(ID, target, 'accepts no writes, because a site switch is in progress', hint)]
  }
  const subject = role === 'standby' ? 'is a standby' : 'has a standby'
  if (site.source === null && !site.standbys.some(({ isConnected }) => isConnected)) {
    const cause = site.problem === null ? '' : ` [${site.problem.code}]`
    const hint =
      site.problem?.message ?? `check the site at ${site.otherSites.join(', ')} and the network`
    return [problem(ID, target, `${subject} that is disconnected, ${lagText(lag)}${cause}`, hint)]
  }
  const text = `${subject}, ${lagText(lag)}`
  if (site.problem !== null)
    return [problem(ID, target, `${text} [${site.problem.code}]`, site.problem.message)]
  if (notReady?.length === 0) return [ok(ID, target, `${subject} that is ready, ${lagText(lag)}`)]
  if (notReady !== undefined)
    return notReady.map(({ code, message }) =>
      (code === NotReady.BEHIND ? warning : problem)(
        ID,
        target,
        `${subject} that is not ready, ${lagText(lag)} [${code}]`,
        message,
      ),
    )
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

function switchAdvice({ otherSites: [other = ''] }: SiteStatus): string {
  return `run \`apogee standby switch\` to make this site the primary, or \`apogee standby switch -n ${shellWord(other)}\` for the other one`
}

function checkStandbyOf(target: string, site: SiteStatus, nameservers: readonly string[]): Check[] {
  if (site.lacksStandbyOf)
    return [
      warning(
        ID,
        target,
        'is a standby without the setting standbyOf',
        standbyOfAdvice(site.otherSites[0] ?? ''),
      ),
    ]
  const lacking = site.standbys.filter((one) => one.lacksStandbyOf).map(({ address }) => address)
  if (lacking.length === 0) return []
  const text = `has standbys without the setting standbyOf: ${firstNames(lacking, ', ')}`
  return [warning(ID, target, text, standbyOfAdvice(nameservers.join(';')))]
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
          'start one that is not configured as a slave, and let it replicate; if the primary is lost and only a slave has the messages, swap the roles in their settings. If no store has them, start all its brokers with empty stores, and without standbyOf at the primary site, where you can restore a backup first',
        ),
      )
    if (standbys.length > 0 && primaries.length > 0) {
      const text = `is half switched: this site is the primary of ${firstNames(primaries, ', ')}, and the standby of ${firstNames(standbys, ', ')}`
      checks.push(
        problem(
          ID,
          cluster,
          text,
          switchAdvice(all.find(({ site }) => site?.role === 'standby')!.site!),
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
  const { isPartial, messages, problems } = await countSaved(transport, name, brokers)
  if (messages > 0 || isPartial) {
    const hint =
      'list them with `apogee standby unreplicated`, then run `apogee standby resend`, with --dismiss if they are not needed'
    return [warning(ID, name, 'has saved records that the current primary lacks', hint)]
  }
  return problems
    .slice(0, 1)
    .map(({ message }) =>
      skipped(ID, name, `could not be checked for unreplicated messages: ${message}`),
    )
}
