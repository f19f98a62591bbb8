import { ApogeeRequestCode, NotReady, type SiteStatus } from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { type Answers, askServers, inParallel, tryEach } from '../answers.ts'
import { brokerIdentity } from '../broker-identity.ts'
import { missingMembers } from '../missing-members.ts'
import { configAt } from '../server-config.ts'
import { wait } from '../wait.ts'
import type { BrokerTarget } from '../where.ts'
import { RETRY_MS, SWITCH_TIMEOUT_MS, type SwitchOptions } from './planned-switch.ts'
import { countSaved, mayHaveSaved, type SavedCount } from './saved-count.ts'
import { readSite, type SiteSelection } from './sites.ts'
import {
  type NamePlan,
  planSwitch,
  requireUnblocked,
  type SwitchPlan,
  type SwitchPlanOptions,
  type SwitchStep,
} from './switch-plan.ts'
import { runSwitch } from './switch-run.ts'
import {
  type UnreplicatedOptions,
  type UnreplicatedPage,
  walkUnreplicated,
} from './unreplicated.ts'

export interface BrokerSite extends BrokerTarget {
  readonly name: string
  /** Null if the broker knows no other site. */
  readonly site: SiteStatus | null
  /** The messages of this broker name that await `resend`. Null if the broker knows no other site and has saved none. */
  readonly saved: SavedCount | null
}

export interface SwitchResult extends Answers<SwitchStep>, Pick<SwitchPlan, 'warnings'> {
  /** The value of standbyOf for the brokers of the other site; null if they all have that setting. */
  readonly standbyOf: string | null
}

/** Operates a cluster with a standby site. "This site" is the one whose NameServers the client uses. */
export class StandbyOperations {
  private readonly transport: AdminTransport

  constructor(transport: AdminTransport) {
    this.transport = transport
  }

  /** Returns the role and lag of each responding broker at this site. */
  async status(selection: SiteSelection = {}): Promise<Answers<BrokerSite>> {
    const { brokers, names, problems } = await readSite(this.transport, selection)
    if (names.length === 0)
      throw new AdminError(AdminErrorCode.BROKER_NOT_FOUND, 'no selected broker is registered')
    const sets = Map.groupBy(brokers.filter(mayHaveSaved), ({ brokerName }) => brokerName)
    const counts = new Map(
      await inParallel(
        [...sets],
        async ([name, set]) => [name, await countSaved(this.transport, name, set)] as const,
      ),
    )
    const results = brokers.flatMap((broker) => {
      const { runtime, ...rest } = broker
      const saved = counts.get(broker.brokerName) ?? null
      return runtime === null ? [] : { ...rest, name: brokerIdentity(broker, brokers).name, saved }
    })
    const masters = brokers.filter(({ brokerId }) => brokerId === 0)
    return { results, problems: [...problems, ...(await missingMembers(this.transport, masters))] }
  }

  /** Returns what `switch` would do, and what would prevent it. */
  async plan(options: SwitchPlanOptions = {}): Promise<SwitchPlan> {
    return (await planSwitch(this.transport, options)).plan
  }

  /**
   * Makes this site the primary, and waits until each broker name accepts sends here. Rejects with ADMIN_REFUSED before any
   * change if the plan has obstacles. Names that fail later are in `problems`; without `acceptsLoss`, the other names are
   * then switched back.
   */
  async switch(options: SwitchOptions = {}): Promise<SwitchResult> {
    const { names, plan } = await planSwitch(this.transport, options)
    requireUnblocked(plan)
    const { namesrvAddrs } = this.transport
    // The caller's request timeout must not cut a switch short.
    const transport = this.transport.forNameServers(namesrvAddrs)
    const possible = names.filter(({ obstacles }) => obstacles.length === 0)
    const isConfigured = haveStandbyOf(transport, names)
    const { problems, results } = await runSwitch(transport, possible, options)
    const skipped = plan.skipped.map(({ brokerName: target, reason: message }) => ({
      target,
      code: AdminErrorCode.REFUSED,
      message,
      retriable: false,
    }))
    const known = names.flatMap(({ there }) =>
      there.flatMap(({ site }) => site?.otherSites[0] ?? []),
    )
    return {
      results,
      problems: [...skipped, ...problems],
      // Drop the lag warnings: the switch has either waited for the standby or reported a problem.
      warnings: plan.warnings.filter((text) => !text.endsWith(`[${NotReady.BEHIND}]`)),
      standbyOf: (await isConfigured) ? null : (known[0] ?? namesrvAddrs.join(';')),
    }
  }

  /**
   * Makes this site the primary again after the other one was promoted by mistake, whether or not it has been fenced. Call
   * `resend` afterwards, for the messages that either site has set aside.
   */
  async undo(options: Omit<SwitchOptions, 'acceptsLoss'> = {}): Promise<SwitchResult> {
    const { clock } = this.transport
    const endMs = clock.monotonicMs() + SWITCH_TIMEOUT_MS
    const isLate = (): boolean => clock.monotonicMs() >= endMs
    // The link may be restored at any moment, and the brokers then restart.
    for (;;) {
      const result = await this.switch({
        ...options,
        acceptsLoss: true,
        ignoresSettings: true,
        waitMs: 0,
      }).catch((error: unknown) => {
        if (isLate() || !(error instanceof AdminError) || error.code !== AdminErrorCode.REFUSED)
          throw error
        return null
      })
      if (result !== null && (result.problems.length === 0 || isLate())) return result
      await wait(clock, RETRY_MS, options.signal)
    }
  }

  /**
   * Makes the brokers of this site stop expecting a standby, until one contacts them again. Resolves to those brokers.
   * Rejects with ADMIN_REFUSED at a standby site, and while a standby is connected.
   */
  async forget(selection: SiteSelection = {}): Promise<Answers<BrokerSite>> {
    const { problems, results } = await this.status(selection)
    for (const { name, site } of results) {
      if (site?.role === 'standby')
        throw new AdminError(
          AdminErrorCode.REFUSED,
          `${name} is a standby: use the NameServers of the primary site`,
        )
      if (site?.standbys.some(({ isConnected }) => isConnected))
        throw new AdminError(
          AdminErrorCode.REFUSED,
          `${name} has a connected standby: stop it first`,
        )
    }
    const request = { code: ApogeeRequestCode.FORGET_STANDBY, header: {}, values: {} }
    const answers = await askServers(
      results.filter(({ site }) => site !== null),
      async (broker) => {
        await this.transport.call(broker.address, request)
        return broker
      },
    )
    return { ...answers, problems: [...problems, ...answers.problems] }
  }

  /**
   * Yields the records that a former primary saved when it became a standby, in log order, except those already resent or
   * dismissed. Works from either site, and needs a Super user and a connection to both.
   */
  unreplicated(options: UnreplicatedOptions = {}): AsyncIterable<UnreplicatedPage> {
    return walkUnreplicated(this.transport, 'pending', options)
  }

  /**
   * Sends the pending messages of `unreplicated` to the primary while the result is iterated, or with `dismisses` only
   * marks them as handled. The brokers store the progress, so a later call continues. Run one call at a time.
   */
  resend(
    options: UnreplicatedOptions & { readonly dismisses?: boolean } = {},
  ): AsyncIterable<UnreplicatedPage> {
    return walkUnreplicated(this.transport, options.dismisses ? 'dismissed' : 'resent', options)
  }
}

/** Whether the other site has brokers of every name, and all of them have standbyOf. */
async function haveStandbyOf(
  transport: AdminTransport,
  names: readonly NamePlan[],
): Promise<boolean> {
  const brokers = names.flatMap(({ there }) => there)
  if (
    names.some(({ there }) => there.length === 0) ||
    brokers.some(({ runtime }) => runtime === null)
  )
    return false
  const { problems, results } = await tryEach(brokers, String, ({ address }) =>
    configAt(transport, address),
  )
  return problems.length === 0 && results.every((config) => Boolean(config.get('standbyOf')))
}
