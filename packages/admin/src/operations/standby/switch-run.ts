import { ApogeeRequestCode, SwitchSiteRequestHeader } from '@apogee/protocol'
import { AdminError, AdminErrorCode, problemOf } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { wait } from '../wait.ts'
import { isActiveMaster, readSite } from './sites.ts'
import type { SwitchPlanOptions, SwitchStep } from './switch-plan.ts'

export interface SwitchOptions extends SwitchPlanOptions {
  /** How long to retry while a standby catches up, and then to wait for its master. Default 120,000. */
  readonly waitMs?: number
  readonly signal?: AbortSignal
}

/** A standby gives up a planned switch after 20 s. */
const SWITCH_TIMEOUT_MS = 30_000
const WAIT_MS = 120_000
const RETRY_MS = 1000
const POLL_MS = 100
const LASTING = /\[STANDBY_(?:NOT_PROMOTABLE|SWITCH_PENDING)\]/

/** Performs one step, and resolves to what was done once the broker name has a master here. */
export async function runStep(
  transport: AdminTransport,
  step: SwitchStep,
  options: SwitchOptions,
): Promise<SwitchStep> {
  const performed = step.action === 'none' ? step : await requestSwitch(transport, step, options)
  const { clock } = transport
  const { brokerName } = step
  const endMs = clock.monotonicMs() + Math.max(options.waitMs ?? WAIT_MS, SWITCH_TIMEOUT_MS)
  while (clock.monotonicMs() < endMs) {
    const master = (await readSite(transport, { brokerName })).brokers.find(isActiveMaster)
    if (master !== undefined) return { ...performed, address: master.address }
    await wait(clock, POLL_MS, options.signal)
  }
  const message = `${brokerName} is the primary here, but has no master yet: run \`apogee doctor\``
  throw new AdminError(AdminErrorCode.BUSY, message, { retriable: true })
}

/** Every attempt goes to the same broker, because one whose response was lost may have been promoted. */
async function requestSwitch(
  transport: AdminTransport,
  planned: SwitchStep,
  { acceptsLoss, signal, waitMs = WAIT_MS }: SwitchOptions,
): Promise<SwitchStep> {
  const { clock } = transport
  const endMs = clock.monotonicMs() + waitMs
  const request = {
    code: ApogeeRequestCode.SWITCH_SITE,
    header: SwitchSiteRequestHeader,
    timeoutMs: SWITCH_TIMEOUT_MS,
  }
  let step = planned
  for (;;) {
    try {
      await transport.call(step.address!, {
        ...request,
        values: { acceptLoss: step.action !== 'switch' },
      })
      return step
    } catch (error) {
      const { message, retriable } = problemOf(step.brokerName, error)
      if (
        acceptsLoss &&
        step.action === 'switch' &&
        message.includes('[STANDBY_PRIMARY_UNREACHABLE]')
      ) {
        step = await asPromotion(transport, step)
        continue
      }
      if (clock.monotonicMs() >= endMs || !retriable || LASTING.test(message)) throw error
      await wait(clock, RETRY_MS, signal)
    }
  }
}

/** The standby may have received more messages between the plan and the loss of its primary. */
async function asPromotion(transport: AdminTransport, step: SwitchStep): Promise<SwitchStep> {
  const { brokers } = await readSite(transport, { brokerName: step.brokerName })
  const site = brokers.find(({ address }) => address === step.address)?.site
  return {
    ...step,
    action: 'promote',
    ...(site && { lastMessageAtMs: site.lastMessageMs, lag: site.lag }),
  }
}
