// Decides how each broker name becomes primary at this site, and what prevents that. Changes nothing.
import { NotReady, type SiteProblem, type StandbyLag, withoutSettings } from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { inParallel } from '../answers.ts'
import { wait } from '../wait.ts'
import { judgeOlderStandby } from './older-standby.ts'
import {
  liveNames,
  readOtherSites,
  readSite,
  type Site,
  type SiteBroker,
  type SiteSelection,
} from './sites.ts'

export interface SwitchPlanOptions extends SiteSelection {
  /**
   * Promotes a standby that cannot reach its primary, although it may lack acknowledged messages. A primary that cannot
   * reach its standby stays the primary, even if that standby has been promoted.
   */
  readonly acceptsLoss?: boolean
  /** Switches even if the sites differ in settings that stored data depends on. */
  readonly ignoresSettings?: boolean
}

export interface SwitchStep {
  readonly brokerName: string
  /**
   * `switch` loses nothing. `promote` takes over without the primary. `resume` lets a master accept writes after an
   * interrupted switch. `none`: this site is already the primary. `blocked`: see the plan's `obstacles` and `skipped`.
   */
  readonly action: 'switch' | 'promote' | 'resume' | 'none' | 'blocked'
  /** The broker that performs the action. */
  readonly address: string | null
  /** Store time of its last record; 0 without one. */
  readonly lastMessageAtMs: number
  readonly lag: StandbyLag | null
  /** With the action `none`: whether this primary overrides all earlier promotions of the other site. */
  readonly overrules?: boolean
}

export interface SwitchPlan {
  readonly steps: readonly SwitchStep[]
  /** If there are any, no broker name is switched. */
  readonly obstacles: readonly string[]
  /** In a disaster, the obstacles that block individual broker names. The other names are switched. */
  readonly skipped: readonly { readonly brokerName: string; readonly reason: string }[]
  readonly warnings: readonly string[]
}

/** The plan of one broker name, with the brokers from which it was made. */
export interface NamePlan {
  readonly step: SwitchStep
  readonly obstacles: readonly string[]
  readonly warnings: readonly string[]
  /** The broker at the step's address. */
  readonly broker: SiteBroker | undefined
  readonly there: readonly SiteBroker[]
}

/** Applications are waiting, so a site that no standby reaches gets little time to respond. */
const LOST_SITE_TIMEOUT_MS = 1500
const SETTLE_MS = 2500
const REJECTING: readonly string[] = [
  NotReady.READ_ONLY,
  NotReady.REJECTS_SENDS,
  NotReady.NO_QUORUM,
]
const LOSING: readonly string[] = [NotReady.SETTINGS, NotReady.INCOMPLETE, NotReady.OLD_MEMBER]

export async function planSwitch(
  transport: AdminTransport,
  options: SwitchPlanOptions,
): Promise<{ plan: SwitchPlan; names: NamePlan[] }> {
  const local = await readSettledSite(transport, options)
  const warnings = local.problems.map(({ message }) => message)
  if (local.brokers.every(({ site }) => site === null)) {
    const obstacles = ['no selected broker at these NameServers responds as a standby or has one']
    return { plan: { steps: [], obstacles, skipped: [], warnings }, names: [] }
  }
  const isCutOff = local.brokers.every(
    ({ site }) => site?.problem?.code === 'STANDBY_PRIMARY_UNREACHABLE',
  )
  const toOthers = isCutOff ? transport.sparing(LOST_SITE_TIMEOUT_MS) : transport
  const others = await readOtherSites(toOthers, local, options)
  const remote = others.results.flatMap(({ brokers }) => brokers)
  const all = liveNames([local, ...others.results])
  const names = await inParallel(all.sort(), (name) => {
    const here = local.brokers.filter(({ brokerName }) => brokerName === name)
    const there = remote.filter(({ brokerName }) => brokerName === name)
    return withReadiness(transport, planName(name, here, there, options), here, options)
  })
  const unchecked = others.problems.map(
    ({ message }) => `the broker names of the other site could not be checked: ${message}`,
  )
  const plan = {
    ...splitObstacles(names, options),
    warnings: [...unchecked, ...warnings, ...names.flatMap((one) => one.warnings)],
  }
  return { plan, names }
}

/** Standbys that have just started do not know of each other yet. */
async function readSettledSite(
  transport: AdminTransport,
  options: SwitchPlanOptions,
): Promise<Site> {
  const first = await readSite(transport, options)
  const lacksQuorum = first.brokers.some(
    ({ site }) => site?.source && site.notReady?.some(({ code }) => code === NotReady.NO_QUORUM),
  )
  if (!lacksQuorum) return first
  await wait(transport.clock, SETTLE_MS)
  return await readSite(transport, options)
}

export function requireUnblocked({ obstacles }: SwitchPlan): void {
  if (obstacles.length > 0)
    throw new AdminError(AdminErrorCode.REFUSED, `nothing was switched: ${obstacles.join('; ')}`)
}

/** While all primaries run, applications must be able to keep using them, so one obstacle blocks all broker names. */
function splitObstacles(
  names: readonly NamePlan[],
  { acceptsLoss }: SwitchPlanOptions,
): Omit<SwitchPlan, 'warnings'> {
  const blocked = names.filter(({ obstacles }) => obstacles.length > 0)
  const has = (...actions: string[]): boolean =>
    names.some(({ step }) => actions.includes(step.action))
  const isDisaster = acceptsLoss === true && (has('promote', 'resume') || !has('switch'))
  if (!isDisaster || blocked.length === names.length)
    return {
      steps: names.map(({ step }) => step),
      obstacles: blocked.flatMap(({ obstacles }) => obstacles),
      skipped: [],
    }
  return {
    steps: names.map((one) =>
      blocked.includes(one) ? { ...one.step, action: 'blocked' } : one.step,
    ),
    obstacles: [],
    skipped: blocked.map(({ obstacles, step }) => ({
      brokerName: step.brokerName,
      reason: obstacles.join('; '),
    })),
  }
}

/** Brokers that have not heard of the latest switch report an outdated role. */
function chooseBroker(brokers: readonly SiteBroker[]): SiteBroker | undefined {
  const latestMs = Math.max(...brokers.map(({ site }) => site?.switchedAtMs ?? 0))
  const current = brokers.filter(({ site }) => site?.switchedAtMs === latestMs)
  const standbys = current
    .filter(({ site }) => site!.canBePromoted)
    .sort((a, b) => b.site!.logEnd - a.site!.logEnd)
  return (
    current.find(({ site }) => site!.isMaster) ??
    current.find(({ site }) => site!.isSwitching) ??
    current.find(({ site }) => site!.role === 'primary') ??
    standbys.find(({ site }) => site!.notReady?.length === 0) ??
    standbys.find(
      ({ site }) =>
        site!.notReady?.every(({ code }) => code === NotReady.BEHIND) && site!.source !== null,
    ) ??
    standbys.find(({ site }) => site!.source !== null) ??
    standbys[0]
  )
}

function planName(
  brokerName: string,
  here: readonly SiteBroker[],
  there: readonly SiteBroker[],
  { acceptsLoss }: SwitchPlanOptions,
): NamePlan {
  const broker = chooseBroker(here)
  const { address = null, site } = broker ?? {}
  const plan = (action: SwitchStep['action'], obstacle?: string): NamePlan => ({
    step: {
      brokerName,
      action,
      address,
      lastMessageAtMs: site?.lastMessageMs ?? 0,
      lag: site?.lag ?? null,
    },
    obstacles: obstacle === undefined ? [] : [`${brokerName} ${obstacle}`],
    warnings: [],
    broker,
    there,
  })
  const running = there.filter((one) => one.site?.isMaster)
  const warnings = running.map(
    (one) =>
      `the primary of ${brokerName} is still running at ${one.address}, and accepts writes until the sites have contact: stop it`,
  )
  if (!site) {
    if (there.length === 0 && here.some(({ brokerId }) => brokerId === 0)) return plan('none')
    return plan(
      'blocked',
      'has no standby here that can be promoted: start one and let it replicate, or switch the other names with -b',
    )
  }
  if (site.role === 'primary') {
    const isOverruled = there.some((one) => (one.site?.switchedAtMs ?? 0) > site.switchedAtMs)
    if (!isOverruled && site.problem?.code === 'STANDBY_TWO_PRIMARIES')
      return plan('blocked', `has two primaries: ${site.problem.message}`)
    const isAlone = site.isMaster && !site.standbys.some(({ isConnected }) => isConnected)
    if (acceptsLoss && isAlone && !site.isSwitching && knowsStages(broker))
      return { ...plan('none'), step: { ...plan('none').step, overrules: true }, warnings }
    if (isOverruled)
      return plan(
        'blocked',
        'was promoted at the other site: wait until this site has become its standby, or run `apogee standby undo` after a false alarm',
      )
    if (!site.isSwitching) return plan('none')
    if (acceptsLoss) return plan('resume')
    return plan(
      'resume',
      'has stopped its writes for a switch: repeat that switch at the other site, or add --accept-loss if that site is lost',
    )
  }
  if (site.source !== null || site.isSwitching) return plan('switch')
  if (acceptsLoss) return { ...plan('promote'), warnings }
  return plan(
    'promote',
    `is not replicating from its primary, and ${lastMessageText(site.lastMessageMs)}: restore the connection, or add --accept-loss`,
  )
}

/** See SwitchStage. */
export function knowsStages(broker: SiteBroker | undefined): boolean {
  return broker?.site?.lacksStandbyOf !== undefined
}

export function lastMessageText(atMs: number): string {
  return atMs === 0
    ? 'it has no messages'
    : `its last message is from ${new Date(atMs).toISOString()}`
}

async function withReadiness(
  transport: AdminTransport,
  plan: NamePlan,
  here: readonly SiteBroker[],
  { ignoresSettings }: SwitchPlanOptions,
): Promise<NamePlan> {
  const { broker, step, there } = plan
  const { action, brokerName } = step
  if (action !== 'switch' && action !== 'promote') return plan
  const [obstacles, warnings] = [[...plan.obstacles], [...plan.warnings]]
  const reasons =
    broker!.site!.notReady ?? (await judgeOlderStandby(transport, broker!, here, there))
  if (reasons === null)
    warnings.push(`the settings of ${brokerName} could not be compared with the primary's`)
  const hasPrimary = there.some(({ site }) => site?.isMaster)
  const blocks = ({ code }: SiteProblem): boolean => {
    if (action === 'switch') return code !== NotReady.BEHIND
    // Without a primary, a standby that rejects sends is better than none.
    return code === NotReady.SETTINGS || (hasPrimary && REJECTING.includes(code))
  }
  for (const reason of reasons ?? []) {
    // The plan already reports the loss that the broken link causes.
    if (action === 'promote' && ![...REJECTING, ...LOSING].includes(reason.code)) continue
    const text = `the standby of ${brokerName} is not ready: ${reason.message} [${reason.code}]`
    const isWaivable = withoutSettings([reason]).length === 0
    if (!blocks(reason) || (isWaivable && ignoresSettings)) warnings.push(text)
    else obstacles.push(isWaivable ? `${text}; to switch anyway, add --ignore-settings` : text)
  }
  if (broker!.site!.lacksStandbyOf)
    warnings.push(
      `${brokerName} runs without standbyOf. If you have added that setting, restart the broker first, because its next start would make it a standby again`,
    )
  return { ...plan, obstacles, warnings }
}
