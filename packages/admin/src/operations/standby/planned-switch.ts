// Switches several broker names without loss, in two phases: none is promoted until all have stopped and copied everything.
import {
  ApogeeRequestCode,
  type HeaderInput,
  SwitchSiteRequestHeader,
  SwitchStage,
  withoutSettings,
} from '@apogee/protocol'
import { AdminErrorCode, type Problem, problemOf } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { tryEach } from '../answers.ts'
import { wait } from '../wait.ts'
import { readSite } from './sites.ts'
import { knowsStages, type NamePlan, type SwitchPlanOptions } from './switch-plan.ts'

export interface SwitchOptions extends SwitchPlanOptions {
  /** How long to retry while a standby catches up, and then to wait for its master. Default 120,000. */
  readonly waitMs?: number
  readonly signal?: AbortSignal
}

/** A standby gives up a planned switch after 20 s. */
export const SWITCH_TIMEOUT_MS = 30_000
export const WAIT_MS = 120_000
export const RETRY_MS = 1000
const ABORT_TIMEOUT_MS = 3000
const COMMIT_RETRY_MS = 200
/** Writes are stopped during this time, so the other broker names must be switched back soon. */
const COMMIT_MS = 10_000
/** Only the operator can remove these causes. */
const LASTING =
  /\[STANDBY_(?:NOT_PROMOTABLE|SWITCH_PENDING|INCOMPLETE|SETTINGS_DIFFER|READ_ONLY|REJECTS_SENDS|NO_QUORUM|OLD_MEMBER)\]/

export async function requestSwitch(
  transport: AdminTransport,
  address: string,
  values: HeaderInput<typeof SwitchSiteRequestHeader>,
  timeoutMs: number = SWITCH_TIMEOUT_MS,
): Promise<void> {
  const code = ApogeeRequestCode.SWITCH_SITE
  await transport.call(address, { code, header: SwitchSiteRequestHeader, values, timeoutMs })
}

export function isLasting({ message, retriable }: Problem): boolean {
  return !retriable || LASTING.test(message)
}

/** Resolves to the problems of the broker names that were not switched. A problem's target is its broker name. */
export async function switchTogether(
  transport: AdminTransport,
  names: readonly NamePlan[],
  options: SwitchOptions,
): Promise<Problem[]> {
  const { clock } = transport
  const endMs = clock.monotonicMs() + (options.waitMs ?? WAIT_MS)
  let left = names
  for (let round = 0; ; round++) {
    const attempt = `${Math.round(clock.wallMs()).toString(36)}r${round}`
    const problems = await new Attempt(transport, attempt, options).run(left)
    left = left.filter(({ step }) => problems.some(({ target }) => target === step.brokerName))
    // The caller promotes the standby of a lost primary.
    const isLost = (one: Problem): boolean => options.acceptsLoss === true && isUnreachable(one)
    if (left.length === 0 || problems.some((one) => isLasting(one) || isLost(one))) return problems
    if (clock.monotonicMs() >= endMs) return problems
    await wait(clock, RETRY_MS, options.signal)
  }
}

export function isUnreachable({ message }: Problem): boolean {
  return message.includes('[STANDBY_PRIMARY_UNREACHABLE]')
}

class Attempt {
  private readonly transport: AdminTransport
  private readonly options: SwitchOptions
  private readonly values: HeaderInput<typeof SwitchSiteRequestHeader>

  constructor(transport: AdminTransport, attempt: string, options: SwitchOptions) {
    this.transport = transport
    this.options = options
    this.values = { acceptLoss: false, attempt, ignoreSettings: options.ignoresSettings === true }
  }

  async run(names: readonly NamePlan[]): Promise<Problem[]> {
    const staged = names.filter(({ broker }) => knowsStages(broker))
    const failure = (await this.findUnready(names)) ?? (await this.prepare(staged))
    if (failure === null) return (await Promise.all(names.map((one) => this.commit(one)))).flat()
    return names.map(({ step: { brokerName } }) => {
      if (brokerName === failure.target) return failure
      const message = `${brokerName} was not switched, because ${failure.target} could not be`
      return { target: brokerName, code: AdminErrorCode.BUSY, message, retriable: true }
    })
  }

  /** Checks readiness first, so that a standby that is behind or down does not repeatedly pause the other names. */
  private async findUnready(names: readonly NamePlan[]): Promise<Problem | null> {
    if (names.length < 2) return null
    const { brokers } = await readSite(this.transport, this.options)
    for (const { address, brokerName: target } of names.map(({ step }) => step)) {
      const site = brokers.find((one) => one.address === address)?.site
      const reasons = site?.notReady ?? []
      const [reason] = this.options.ignoresSettings ? withoutSettings(reasons) : reasons
      if (site && reason === undefined) continue
      const cause = reason ? `is not ready: ${reason.message} [${reason.code}]` : 'does not respond'
      const message = `the standby of ${target} ${cause}`
      return { target, code: AdminErrorCode.BUSY, message, retriable: true }
    }
    return null
  }

  /** Resolves to the first failure, after all primaries have been told to resume. */
  private async prepare(names: readonly NamePlan[]): Promise<Problem | null> {
    const values = { ...this.values, stage: SwitchStage.PREPARE }
    const failure = await new Promise<Problem | null>((resolve) => {
      const prepared = names.map(({ step: { address, brokerName } }) =>
        requestSwitch(this.transport, address!, values).catch((error: unknown) =>
          resolve(problemOf(brokerName, error)),
        ),
      )
      void Promise.all(prepared).then(() => resolve(null))
    })
    if (failure !== null) await Promise.all(names.map((one) => this.abort(one)))
    return failure
  }

  /** Either the standby or the primary can process the abort, so one of them may be down. */
  private async abort({ broker, there }: NamePlan): Promise<void> {
    const primaries = there.filter(knowsStages).map(({ address }) => address)
    const addresses = new Set([broker!.address, ...primaries, broker!.site!.source ?? []].flat())
    const values = { ...this.values, stage: SwitchStage.ABORT }
    await tryEach([...addresses], String, (address) =>
      requestSwitch(this.transport, address, values, ABORT_TIMEOUT_MS),
    )
  }

  /** Every request goes to the same broker, because one whose response was lost may have been promoted. */
  private async commit({ broker, step: { address, brokerName } }: NamePlan): Promise<Problem[]> {
    const { clock } = this.transport
    const isStaged = knowsStages(broker)
    const values = isStaged ? { ...this.values, stage: SwitchStage.COMMIT } : { acceptLoss: false }
    const endMs = clock.monotonicMs() + COMMIT_MS
    for (;;) {
      try {
        await requestSwitch(this.transport, address!, values)
        return []
      } catch (error) {
        const problem = problemOf(brokerName, error)
        const isRefused = !isStaged || problem.message.includes('[STANDBY_SWITCH_ABORTED]')
        if (isRefused) return [problem]
        if (clock.monotonicMs() >= endMs) {
          const message = `it is unknown whether ${brokerName} was switched, so its primary rejects sends: start ${address} and repeat the command (${problem.message})`
          return [{ ...problem, message, retriable: false }]
        }
        await wait(clock, COMMIT_RETRY_MS, this.options.signal)
      }
    }
  }
}
