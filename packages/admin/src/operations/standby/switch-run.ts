// Performs the plan of a switch, and reverses a planned one that has failed.
import { shellWord } from '@apogee/base'
import { SwitchStage } from '@apogee/protocol'
import { AdminError, AdminErrorCode, type Problem, problemOf } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { type Answers, problemsOf, tryEach } from '../answers.ts'
import { ClusterOperations } from '../cluster-operations.ts'
import { runtimeNumber } from '../runtime-values.ts'
import { readSendFacts, type SendObstacle, sendObstacleOf } from '../send-obstacles.ts'
import { wait } from '../wait.ts'
import { nameServersIn } from './other-site.ts'
import {
  isLasting,
  isUnreachable,
  RETRY_MS,
  requestSwitch,
  SWITCH_TIMEOUT_MS,
  type SwitchOptions,
  switchTogether,
  WAIT_MS,
} from './planned-switch.ts'
import { siteOf } from './site-status.ts'
import { isActiveMaster, readSite, type SiteBroker } from './sites.ts'
import { type NamePlan, planSwitch, requireUnblocked, type SwitchStep } from './switch-plan.ts'

const POLL_MS = 100
const USUAL_START_MS = 5000

/** Resolves to what was done, once each of those names has a master here that accepts sends. */
export async function runSwitch(
  transport: AdminTransport,
  names: readonly NamePlan[],
  options: SwitchOptions,
): Promise<Answers<SwitchStep>> {
  // All names switch at once, however many there are, so that applications move only once.
  const each = async (
    some: readonly NamePlan[],
    run: (name: NamePlan) => Promise<SwitchStep>,
  ): Promise<Answers<SwitchStep>> => {
    const all = await Promise.all(some.map((one) => tryEach([one], () => one.step.brokerName, run)))
    return { results: all.flatMap(({ results }) => results), problems: problemsOf(...all) }
  }
  if (options.acceptsLoss) {
    // A promoted broker name is a result even if it rejects sends, because its loss must be reported.
    const takenOver = new Map<string, SwitchStep>()
    const { problems, results } = await each(names, async (name) => {
      const step = await takeOver(transport, name, options)
      if (step.action === 'promote') takenOver.set(step.brokerName, step)
      return await untilWritable(transport, { ...name, step }, options)
    })
    const rejecting = problems.flatMap(({ target }) => takenOver.get(target) ?? [])
    return { results: [...results, ...rejecting], problems }
  }
  const planned = names.filter(({ step }) => step.action === 'switch')
  const refused = await switchTogether(transport, planned, options)
  const promoted = names.filter(({ step }) => !isAbout(refused, step))
  const { problems, results } = await each(promoted, (name) =>
    untilWritable(transport, name, options),
  )
  const failures = [...refused, ...problems]
  if (planned.every(({ step }) => !isAbout(failures, step))) return { results, problems }
  const reversals = planned.filter((one) => promoted.includes(one))
  const outcomes = await Promise.all(reversals.map((one) => switchBack(transport, one, options)))
  return {
    results: results.filter(({ action }) => action !== 'switch'),
    problems: [...failures, ...outcomes],
  }
}

function isAbout(problems: readonly Problem[], { brokerName }: SwitchStep): boolean {
  return problems.some(({ target }) => target === brokerName)
}

/** Makes this site the primary of one broker name, with data loss if the other site is unreachable. */
async function takeOver(
  transport: AdminTransport,
  name: NamePlan,
  options: SwitchOptions,
): Promise<SwitchStep> {
  const { clock } = transport
  const endMs = clock.monotonicMs() + (options.waitMs ?? WAIT_MS)
  let { step } = name
  if (step.action === 'none') {
    const switchedAtMs = Math.max(0, ...name.there.map(({ site }) => site?.switchedAtMs ?? 0))
    const values = { acceptLoss: true, stage: SwitchStage.KEEP, switchedAtMs }
    if (step.overrules) await requestSwitch(transport, step.address!, values)
    return step
  }
  if (step.action === 'switch') {
    const [problem] = await switchTogether(transport, [name], options)
    if (problem === undefined) return step
    const { message, retriable } = problem
    if (!options.acceptsLoss || !isUnreachable(problem))
      throw new AdminError(AdminErrorCode.REFUSED, message, { retriable })
    step = await asPromotion(transport, step)
  }
  // Every request goes to the same broker, because one whose response was lost may have been promoted.
  for (;;) {
    try {
      await requestSwitch(transport, step.address!, { acceptLoss: true })
      return step
    } catch (error) {
      if (clock.monotonicMs() >= endMs || isLasting(problemOf(step.brokerName, error))) throw error
      await wait(clock, RETRY_MS, options.signal)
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

/** A large store can take a long time to open. Once the promoted broker is running, a shorter timeout applies. */
async function untilWritable(
  transport: AdminTransport,
  { broker, step }: NamePlan,
  { ignoresSettings, signal, waitMs = WAIT_MS }: SwitchOptions,
): Promise<SwitchStep> {
  const { clock } = transport
  const { brokerName } = step
  let endMs = clock.monotonicMs() + Math.max(waitMs, SWITCH_TIMEOUT_MS)
  let askMs = clock.monotonicMs() + USUAL_START_MS
  let cause = 'has no master yet'
  while (clock.monotonicMs() < endMs) {
    const { brokers } = await readSite(transport, { brokerName })
    const master = brokers.find(isActiveMaster)
    const rejection =
      master && step.action !== 'none'
        ? await rejectionOf(transport, master, ignoresSettings)
        : null
    if (master !== undefined && rejection === null) return { ...step, address: master.address }
    if (rejection !== null) cause = `rejects sends, because ${rejection.reason}`
    // Only a Raft group can replace a master whose settings reject sends.
    const isFinal = rejection?.kind === 'setting' && !master!.runtime?.has('raftRole')
    if (isFinal && step.action === 'promote') break
    if (broker !== undefined && clock.monotonicMs() >= askMs) {
      const isRunning = (await readAgain(transport, broker)).site?.role === 'primary'
      if (isRunning) endMs = Math.min(endMs, clock.monotonicMs() + SWITCH_TIMEOUT_MS)
      askMs = isRunning ? Number.POSITIVE_INFINITY : clock.monotonicMs() + USUAL_START_MS
    }
    await wait(clock, POLL_MS, signal)
  }
  const message = `${brokerName} is the primary here, but ${cause}: run \`apogee doctor\``
  throw new AdminError(AdminErrorCode.BUSY, message, { retriable: true })
}

async function rejectionOf(
  transport: AdminTransport,
  master: SiteBroker,
  ignoresSettings = false,
): Promise<SendObstacle | null> {
  const facts = (await readSendFacts(transport, [master])).get(master.address)
  const obstacle = sendObstacleOf(master, facts) ?? slaveShortage(master, facts?.config)
  // The broker's retirement was started at the other site.
  const isRetiring = obstacle?.kind === 'route' && runtimeNumber(master.runtime, 'retirementStage')
  const isIntended = isRetiring || (obstacle?.kind === 'setting' && ignoresSettings)
  return isIntended ? null : obstacle
}

/** Such a master stores messages, but applications that expect SEND_OK must not move yet. */
function slaveShortage(
  { runtime }: SiteBroker,
  config: ReadonlyMap<string, string> | undefined,
): SendObstacle | null {
  if (config?.get('brokerRole') !== 'SYNC_MASTER' || runtime?.has('raftRole')) return null
  const [inSync, needed] = [
    runtimeNumber(runtime, 'inSyncReplicas') ?? 1,
    Number(config.get('inSyncReplicas')),
  ]
  return inSync < needed
    ? { kind: 'replicas', reason: `it has ${inSync} of ${needed} in-sync copies` }
    : null
}

/** Switches a broker name back to the site that applications still use. Resolves to the outcome, as a problem. */
async function switchBack(
  transport: AdminTransport,
  { broker, step: { brokerName } }: NamePlan,
  { signal }: SwitchOptions,
): Promise<Problem> {
  const { clock } = transport
  const nameservers = broker!.site!.otherSites[0]!
  const back = transport.forNameServers(nameServersIn(nameservers))
  const endMs = clock.monotonicMs() + SWITCH_TIMEOUT_MS
  const outcome = (message: string): Problem => ({
    target: brokerName,
    code: AdminErrorCode.REFUSED,
    message: `${brokerName} ${message}`,
    retriable: true,
  })
  for (;;) {
    try {
      const options = { brokerName, ignoresSettings: true, waitMs: 0, ...(signal && { signal }) }
      const { names, plan } = await planSwitch(back, options)
      const [name] = names
      const isLossless =
        name?.step.action === 'promote' &&
        (await hasNothingBeyond(transport, broker!, name.broker!.site!.logEnd))
      if (!isLossless) requireUnblocked(plan)
      // It may not have heard of the promotion yet.
      if (name!.step.action === 'none')
        throw new AdminError(AdminErrorCode.BUSY, 'the other site has not become a standby')
      const step = await takeOver(back, name!, options)
      await untilWritable(back, { ...name!, step }, { ...options, waitMs: WAIT_MS })
      return outcome(`was switched back, so the site at ${nameservers} is its primary as before`)
    } catch (error) {
      const { message } = problemOf(brokerName, error)
      if (clock.monotonicMs() >= endMs)
        return outcome(
          `could not be switched back (${message}): repeat the command, or run \`apogee standby undo -n ${shellWord(nameservers)}\``,
        )
      await wait(clock, RETRY_MS, signal)
    }
  }
}

/** Whether the promoted broker reports that it has stored nothing beyond `logEnd`, and has no such write pending. */
async function hasNothingBeyond(
  transport: AdminTransport,
  promoted: SiteBroker,
  logEnd: number,
): Promise<boolean> {
  const { runtime, site } = await readAgain(transport, promoted)
  const end = runtimeNumber(runtime, 'commitLogMaxOffset') ?? Number.POSITIVE_INFINITY
  return site?.isMaster === false && end <= logEnd
}

/** A Raft member without a leader is not registered. */
async function readAgain(transport: AdminTransport, broker: SiteBroker): Promise<SiteBroker> {
  const brief = transport.sparing(transport.timeoutMs)
  const [{ runtime } = { runtime: null }] = (
    await new ClusterOperations(brief).withRuntimes([broker])
  ).results
  return { ...broker, runtime, site: siteOf(runtime) }
}
