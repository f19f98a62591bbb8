import { compareText } from '@apogee/base'
import type { StandbyLag } from '@apogee/protocol'
import { standbyOfAdvice } from '../../operations/standby/site-status.ts'
import type { SiteSelection } from '../../operations/standby/sites.ts'
import type { BrokerSite, SwitchResult } from '../../operations/standby/standby-operations.ts'
import {
  lastMessageText,
  requireUnblocked,
  type SwitchPlan,
  type SwitchPlanOptions,
  type SwitchStep,
} from '../../operations/standby/switch-plan.ts'
import { type AdminCommand, command, type Row, type TableOutput } from '../command.ts'
import { column, countOf, done, type Extras, numbers, table, wide } from '../shared/output.ts'
import { SITE_SELECTION } from './site-selection.ts'

const LAG_COLUMNS = [
  numbers('lagMs', 'LAG', {
    format: (ms) => (typeof ms === 'number' ? `${(ms / 1000).toFixed(1)} s` : '-'),
  }),
  numbers('lagMessages', 'MESSAGES', {
    shown: (row) => (row['isEstimate'] ? `~${String(row['lagMessages'])}` : row['lagMessages']),
  }),
  column('lastMessageAtMs', 'LAST MESSAGE'),
]

function lagCells(lag: StandbyLag | null | undefined): Row {
  return {
    lagMs: lag?.ms ?? null,
    lagMessages: lag?.messages ?? null,
    isEstimate: lag?.isEstimate ?? false,
  }
}

function stateOf({ site }: BrokerSite): string | null {
  if (site === null || site.otherSites.length === 0) return 'no standby'
  if (site.isSwitching) return 'switching'
  if (site.role === 'primary' && !site.isMaster) return null
  return site.source !== null || site.standbys.some(({ isConnected }) => isConnected)
    ? 'connected'
    : 'disconnected'
}

function warningsOf({ brokerName, name, saved, site }: BrokerSite): string[] {
  const reasons = [site?.problem ?? [], site?.notReady ?? []].flat()
  const warnings = reasons.map((one) => {
    const subject = one.code === site!.problem?.code ? '' : 'the standby is not ready: '
    return `${name}: ${subject}${one.message} [${one.code}]`
  })
  if (site?.lacksStandbyOf) warnings.push(standbyOfAdvice(site.otherSites[0] ?? ''))
  if (saved !== null && (saved.messages > 0 || saved.isPartial))
    warnings.push(
      `${brokerName} has messages that the primary lacks: run \`apogee standby resend\``,
    )
  return warnings
}

/** Codes 106, 28. */
export const standbyStatus: AdminCommand = command<SiteSelection>({
  name: null,
  path: ['standby', 'status'],
  summary: 'Show the role of this site, and what the loss of the primary site would cost',
  options: SITE_SELECTION,
  examples: ['standby status', 'standby status --watch 2'],
  async run({ admin }, options) {
    const { problems, results } = await admin.standby.status(options)
    const rows = results.map((broker) => {
      const { address, brokerName, name, saved, site } = broker
      const { lag, lastMessageMs, ...rest } = site ?? {
        role: 'primary',
        lag: null,
        lastMessageMs: 0,
      }
      return {
        name,
        broker: brokerName,
        address,
        state: stateOf(broker),
        isReady: site?.notReady === undefined ? null : site.notReady.length === 0,
        ...lagCells(lag),
        unreplicated:
          saved === null || (saved.messages === 0 && saved.problems.length > 0)
            ? null
            : saved.messages,
        hasMoreUnreplicated: saved?.isPartial ?? false,
        lastMessageAtMs: lastMessageMs,
        ...rest,
      }
    })
    const columns = [
      column('name', 'BROKER'),
      column('role', 'ROLE'),
      column('state', 'STATE'),
      column('isReady', 'READY'),
      ...LAG_COLUMNS,
      numbers('unreplicated', 'TO RESEND', {
        shown: (row) =>
          row['hasMoreUnreplicated'] ? `${String(row['unreplicated'])}+` : row['unreplicated'],
      }),
      column('source', 'SOURCE'),
      column('otherSites', 'OTHER SITE'),
      ...wide(
        column('address', 'ADDRESS'),
        column('canBePromoted', 'PROMOTABLE'),
        column('switchedAtMs', 'SWITCHED'),
        column('reseededAtMs', 'RESEEDED'),
      ),
    ]
    const warnings = [...new Set(results.flatMap(warningsOf))]
    return table(
      columns,
      rows.sort((a, b) => compareText(a.name, b.name)),
      { problems, warnings },
    )
  },
})

function stepTable(steps: readonly SwitchStep[], extras: Extras): TableOutput {
  const columns = [
    column('broker', 'BROKER'),
    column('action', 'ACTION'),
    column('address', 'ADDRESS'),
    ...LAG_COLUMNS,
  ]
  return table(
    columns,
    steps.map(({ brokerName, lag, ...rest }) => ({
      broker: brokerName,
      ...rest,
      ...lagCells(lag),
    })),
    extras,
  )
}

function overruleTexts(steps: readonly SwitchStep[]): string[] {
  return steps
    .filter(({ overrules }) => overrules)
    .map(
      ({ brokerName }) =>
        `${brokerName} stays the primary here. The other site becomes its standby at the next contact, and sets aside the messages that only it has`,
    )
}

function skippedTexts({ skipped }: SwitchPlan): string[] {
  return skipped.map(({ reason }) => reason)
}

/** Returns the losses of a switch, and what remains to be done. */
export function switchWarnings({ results, standbyOf, warnings }: SwitchResult): string[] {
  const hasSwitched = results.some(({ action }) => action === 'switch' || action === 'promote')
  const advice =
    hasSwitched && standbyOf !== null
      ? [`if you have not yet done so, ${standbyOfAdvice(standbyOf)}`]
      : []
  return [...warnings, ...lossTexts(results), ...overruleTexts(results), ...advice]
}

function lossTexts(steps: readonly SwitchStep[]): string[] {
  return steps
    .filter(({ action }) => action === 'promote' || action === 'resume')
    .map(
      ({ brokerName, lastMessageAtMs }) =>
        `${brokerName} takes over without the other site, and lacks anything newer: ${lastMessageText(lastMessageAtMs)}`,
    )
}

function outcomeText({ problems, results }: SwitchResult, nameservers: string): string {
  const advice = `point applications at ${nameservers}`
  if (problems.length === 0) return `this site is the primary: ${advice}`
  return problems.every(({ target }) => results.some(({ brokerName }) => brokerName === target))
    ? `this site is the primary, but does not accept sends yet: remove the cause, and ${advice}`
    : 'the switch has failed or is incomplete: remove the cause, and repeat the command'
}

/** Codes 106, 28, 26, and SWITCH_SITE. */
export const standbySwitch: AdminCommand = command<
  SwitchPlanOptions & { isDry?: boolean; wait: number }
>({
  name: null,
  path: ['standby', 'switch'],
  summary: 'Make the site of the given NameServers the primary',
  options: [
    {
      flags: '--dry-run',
      key: 'isDry',
      help: 'only show the plan, and exit with 1 if it is blocked',
    },
    {
      flags: '--accept-loss',
      key: 'acceptsLoss',
      help: 'also promote standbys that cannot reach their primary',
    },
    {
      flags: '--ignore-settings',
      key: 'ignoresSettings',
      help: 'switch even if the sites differ in settings that the data depends on',
    },
    {
      flags: '--wait <seconds>',
      key: 'wait',
      help: 'how long to wait for a standby to catch up',
      type: 'int',
      default: 120,
    },
    ...SITE_SELECTION,
  ],
  examples: [
    'standby switch -n site-b:9876 --dry-run',
    'standby switch -n site-b:9876 --accept-loss',
  ],
  async loss({ admin, preview }, options) {
    if (options.isDry) return null
    const plan = await admin.standby.plan(options)
    requireUnblocked(plan)
    await preview?.(stepTable(plan.steps, { warnings: [...plan.warnings, ...skippedTexts(plan)] }))
    const effect = options.acceptsLoss
      ? 'A standby that cannot reach its primary is promoted without the messages that it lacks'
      : 'Writes pause briefly, and no message is lost'
    const site = `The site at ${admin.transport.namesrvAddrs.join(';')} will be the primary`
    return `${[site, effect, ...lossTexts(plan.steps), ...overruleTexts(plan.steps)].join('. ')}.`
  },
  async run({ admin, progress, signal }, options) {
    if (options.isDry) {
      const plan = await admin.standby.plan(options)
      const obstacles = [...plan.obstacles, ...skippedTexts(plan)]
      return {
        ...stepTable(plan.steps, { warnings: [...plan.warnings, ...obstacles] }),
        isNegative: obstacles.length > 0,
      }
    }
    progress?.('switching')
    const result = await admin.standby.switch({
      ...options,
      waitMs: options.wait * 1000,
      signal,
    })
    const { problems, results } = result
    const notes = [outcomeText(result, admin.transport.namesrvAddrs.join(';'))]
    if (lossTexts(results).length > 0)
      notes.push('when the other site is back, run `apogee standby unreplicated`')
    return stepTable(results, { problems, notes, warnings: switchWarnings(result) })
  },
})

/** Codes 106, 28, and FORGET_STANDBY. */
export const standbyForget: AdminCommand = command<SiteSelection>({
  name: null,
  path: ['standby', 'forget'],
  summary: 'Stop expecting a site that is gone for good',
  options: SITE_SELECTION,
  examples: ['standby forget'],
  damage: () => 'The brokers will no longer contact the other site, or report that it is missing.',
  async run({ admin }, options) {
    const { problems, results } = await admin.standby.forget(options)
    const brokers = results.map(({ name }) => name)
    return done(
      `${countOf(brokers.length, 'broker')} forgot the other site`,
      { brokers },
      { problems },
    )
  },
})
