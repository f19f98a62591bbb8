import { ApogeeRequestCode, type SiteStatus } from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { type Answers, askServers, problemsOf, tryEach } from '../answers.ts'
import { brokerIdentity } from '../broker-identity.ts'
import { missingMembers } from '../missing-members.ts'
import type { BrokerTarget } from '../where.ts'
import { readSite, type SiteSelection } from './sites.ts'
import {
  planSwitch,
  requireUnblocked,
  type SwitchPlan,
  type SwitchPlanOptions,
  type SwitchStep,
} from './switch-plan.ts'
import { runStep, type SwitchOptions } from './switch-run.ts'
import {
  type UnreplicatedOptions,
  type UnreplicatedPage,
  walkUnreplicated,
} from './unreplicated.ts'

export interface BrokerSite extends BrokerTarget {
  readonly name: string
  /** Null if the broker knows no other site. */
  readonly site: SiteStatus | null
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
    const results = brokers.flatMap((broker) => {
      const { runtime, ...rest } = broker
      return runtime === null ? [] : { ...rest, name: brokerIdentity(broker, brokers).name }
    })
    const masters = brokers.filter(({ brokerId }) => brokerId === 0)
    return { results, problems: [...problems, ...(await missingMembers(this.transport, masters))] }
  }

  /** Returns what `switch` would do, and what would prevent it. */
  plan(options: SwitchPlanOptions = {}): Promise<SwitchPlan> {
    return planSwitch(this.transport, options)
  }

  /**
   * Makes this site the primary, and waits for a master of each broker name. Rejects with ADMIN_REFUSED before any change
   * if the plan has obstacles. Names that fail later are in `problems`; call this again to finish them.
   */
  async switch(
    options: SwitchOptions = {},
  ): Promise<Answers<SwitchStep> & Pick<SwitchPlan, 'warnings'>> {
    const plan = await planSwitch(this.transport, options)
    requireUnblocked(plan)
    const { steps, warnings } = plan
    // The caller's request timeout must not cut a switch short.
    const transport = this.transport.forNameServers(this.transport.namesrvAddrs)
    const run = (step: SwitchStep): Promise<SwitchStep> => runStep(transport, step, options)
    // All names switch at once, however many there are, so that applications move only once.
    const answers = await Promise.all(
      steps.map((step) => tryEach([step], () => step.brokerName, run)),
    )
    return {
      results: answers.flatMap(({ results }) => results),
      problems: problemsOf(...answers),
      warnings,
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
