// Decides how each broker name becomes primary at this site, and what prevents that. Changes nothing.
import { dataSettingChanges, isWriteable, type StandbyLag } from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { inParallel, tryEach } from '../answers.ts'
import { configAt } from '../server-config.ts'
import { readOtherSites, readSite, type SiteBroker, type SiteSelection } from './sites.ts'

export interface SwitchPlanOptions extends SiteSelection {
  /** Promotes a standby that cannot reach its primary, although it may lack acknowledged messages. */
  readonly acceptsLoss?: boolean
  /** Switches even if the sites differ in settings that stored data depends on. */
  readonly ignoresSettings?: boolean
}

export interface SwitchStep {
  readonly brokerName: string
  /**
   * `switch` loses nothing. `promote` takes over without the primary. `resume` lets a master accept writes after an
   * interrupted switch. `none`: this site is already the primary. `blocked`: see the plan's `obstacles`.
   */
  readonly action: 'switch' | 'promote' | 'resume' | 'none' | 'blocked'
  /** The broker that performs the action. */
  readonly address: string | null
  /** Store time of its last record; 0 without one. */
  readonly lastMessageAtMs: number
  readonly lag: StandbyLag | null
}

export interface SwitchPlan {
  readonly steps: readonly SwitchStep[]
  /** If there are any, no broker name is switched. */
  readonly obstacles: readonly string[]
  readonly warnings: readonly string[]
}

/** Applications are waiting, so a site that no standby reaches gets little time to respond. */
const LOST_SITE_TIMEOUT_MS = 1500

export async function planSwitch(
  transport: AdminTransport,
  options: SwitchPlanOptions,
): Promise<SwitchPlan> {
  const local = await readSite(transport, options)
  if (local.brokers.every(({ site }) => site === null)) {
    const obstacles = ['no selected broker at these NameServers responds as a standby or has one']
    return { steps: [], obstacles, warnings: local.problems.map(({ message }) => message) }
  }
  const isCutOff = local.brokers.every(
    ({ site }) => site?.problem?.code === 'STANDBY_PRIMARY_UNREACHABLE',
  )
  const toOthers = isCutOff ? transport.sparing(LOST_SITE_TIMEOUT_MS) : transport
  const others = await readOtherSites(toOthers, local, options)
  const remote = others.results.flatMap(({ brokers }) => brokers)
  const names = new Set([local, ...others.results].flatMap((site) => site.names))
  const plans = await inParallel([...names].sort(), async (name) => {
    const here = local.brokers.filter(({ brokerName }) => brokerName === name)
    const there = remote.filter(({ brokerName }) => brokerName === name)
    const plan = planName(name, here, there, options)
    return [plan, await compareSettings(transport, plan.steps[0]!, there, options)]
  })
  const unchecked = others.problems.map(
    ({ message }) => `the broker names of the other site could not be checked: ${message}`,
  )
  return {
    steps: plans.flat().flatMap(({ steps }) => steps),
    obstacles: plans.flat().flatMap(({ obstacles }) => obstacles),
    warnings: [
      ...unchecked,
      ...local.problems.map(({ message }) => message),
      ...plans.flat().flatMap(({ warnings }) => warnings),
    ],
  }
}

export function requireUnblocked({ obstacles }: SwitchPlan): void {
  if (obstacles.length > 0)
    throw new AdminError(AdminErrorCode.REFUSED, `nothing was switched: ${obstacles.join('; ')}`)
}

/** Brokers that have not heard of the latest switch report an outdated role. */
function chooseBroker(brokers: readonly SiteBroker[]): SiteBroker | undefined {
  const latestMs = Math.max(...brokers.map(({ site }) => site?.switchedAtMs ?? 0))
  const current = brokers.filter(({ site }) => site?.switchedAtMs === latestMs)
  const standbys = current
    .filter(({ site }) => site!.canBePromoted)
    .sort((a, b) => b.site!.logEnd - a.site!.logEnd)
  return (
    current.find(({ site }) => site!.isSwitching || site!.isMaster) ??
    current.find(({ site }) => site!.role === 'primary') ??
    standbys.find(({ site }) => site!.source !== null) ??
    standbys[0]
  )
}

function planName(
  brokerName: string,
  here: readonly SiteBroker[],
  there: readonly SiteBroker[],
  { acceptsLoss }: SwitchPlanOptions,
): SwitchPlan {
  const { address = null, site } = chooseBroker(here) ?? {}
  const plan = (action: SwitchStep['action'], obstacle?: string): SwitchPlan => ({
    steps: [
      {
        brokerName,
        action,
        address,
        lastMessageAtMs: site?.lastMessageMs ?? 0,
        lag: site?.lag ?? null,
      },
    ],
    obstacles: obstacle === undefined ? [] : [`${brokerName} ${obstacle}`],
    warnings: [],
  })
  if (!site) {
    if (there.length === 0 && here.some(({ brokerId }) => brokerId === 0)) return plan('none')
    return plan(
      'blocked',
      'has no standby here that can be promoted: start one and let it replicate, or switch the other names with -b',
    )
  }
  if (site.role === 'primary') {
    if (there.some((one) => (one.site?.switchedAtMs ?? 0) > site.switchedAtMs))
      return plan(
        'blocked',
        'was promoted at the other site: wait until this site has become its standby',
      )
    if (site.problem?.code === 'STANDBY_TWO_PRIMARIES')
      return plan('blocked', `has two primaries: ${site.problem.message}`)
    if (!site.isSwitching) return plan('none')
    if (acceptsLoss) return plan('resume')
    return plan(
      'resume',
      'has stopped its writes for a switch: repeat that switch at the other site, or add --accept-loss if that site is lost',
    )
  }
  if (site.source !== null || site.isSwitching) return plan('switch')
  if (!acceptsLoss)
    return plan(
      'promote',
      `is not replicating from its primary, and ${lastMessageText(site.lastMessageMs)}: restore the connection, or add --accept-loss`,
    )
  const running = there.filter((one) => one.site?.isMaster)
  const warnings = running.map(
    (one) =>
      `the primary of ${brokerName} is still running at ${one.address}, and accepts writes until the sites have contact: stop it`,
  )
  return { ...plan('promote'), warnings }
}

export function lastMessageText(atMs: number): string {
  return atMs === 0
    ? 'it has no messages'
    : `its last message is from ${new Date(atMs).toISOString()}`
}

async function compareSettings(
  transport: AdminTransport,
  { action, address, brokerName }: SwitchStep,
  there: readonly SiteBroker[],
  { ignoresSettings }: SwitchPlanOptions,
): Promise<SwitchPlan> {
  const plan = { steps: [], obstacles: [] as string[], warnings: [] as string[] }
  if (action !== 'switch' && action !== 'promote') return plan
  const serious = ignoresSettings ? plan.warnings : plan.obstacles
  const remedy = ignoresSettings ? '' : ', or add --ignore-settings'
  const primary = there.find(({ site }) => site?.role === 'primary')
  const addresses = primary === undefined ? [] : [primary.address, address!]
  const [source, own] = (await tryEach(addresses, String, (one) => configAt(transport, one)))
    .results
  if (source === undefined || own === undefined) {
    plan.warnings.push(`the settings of ${brokerName} could not be compared with the primary's`)
    return plan
  }
  if (!isWriteable(Number(own.get('brokerPermission'))))
    serious.push(`the standby of ${brokerName} would reject sends: set brokerPermission=6${remedy}`)
  for (const change of dataSettingChanges(source, own)) {
    const text = `the standby of ${brokerName} ${change.text}: ${change.hint}`
    if (change.isHarmless) plan.warnings.push(text)
    else serious.push(text + remedy)
  }
  return plan
}
