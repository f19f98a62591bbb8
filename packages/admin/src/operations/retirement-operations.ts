import { shellWord } from '@apogee/base'
import { ApogeeRequestCode, RetirementStage } from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../admin-error.ts'
import type { AdminTransport } from '../transport/admin-transport.ts'
import { type Problem, problemOf, tryEach } from './answers.ts'
import { type BacklogDeps, type BrokerBacklog, backlogOf, lossWarnings } from './broker-backlog.ts'
import { ClusterOperations } from './cluster-operations.ts'
import { changeRoster, type NameRoster, readRoster } from './name-roster.ts'
import { obstaclesText, withSendObstacles } from './send-obstacles.ts'
import { atSite, findOtherSite, type OtherSite } from './standby/other-site.ts'
import { isStandby, requirePrimary } from './standby/site-status.ts'
import { wait } from './wait.ts'

/** Clients refresh their routes every 30 s. */
const ROUTE_REFRESH_MS = 35_000
const POLL_MS = 3000
/** The command must not wait long for another site or master that is down. */
const BRIEF_TIMEOUT_MS = 2000

export interface RetireOptions {
  /** Retires a broker even if it is down or has a backlog. */
  readonly acceptsLoss?: boolean
  /** How long to wait for the backlog, after 35 s for producers to refresh their routes. Default 600,000. */
  readonly waitMs?: number
  readonly signal?: AbortSignal
  readonly onProgress?: (backlog: BrokerBacklog) => void
}

export interface RetirementStatus {
  readonly isRetired: boolean
  /** Null if the broker has no master. */
  readonly backlog: BrokerBacklog | null
  /** The groups and topics that would lose messages if the broker were removed now. */
  readonly warnings: readonly string[]
  readonly problems: readonly Problem[]
  /** Set by `retire` if the cluster has another site. */
  readonly hasOtherSite?: true
}

/** Removes a master and its replicas from the cluster. A running Apache broker causes ADMIN_NOT_SUPPORTED. */
export class RetirementOperations {
  private readonly deps: BacklogDeps

  constructor(deps: BacklogDeps) {
    this.deps = deps
  }

  /** Returns what a broker has yet to deliver. Rejects with ADMIN_BROKER_NOT_FOUND for an unknown name. */
  async status(name: string): Promise<RetirementStatus> {
    const here = await readRoster(this.deps.transport, name)
    const { ids, problems, views } = here
    const isRetired = here.isRetired || (await this.primaryRoster(name, here))?.isRetired === true
    if (!isRetired) requirePrimary(ids.map((brokerId) => ({ brokerId })))
    const isKnown = views.some((view) => (view.knownBrokers ?? view.absentBrokers)?.has(name))
    if (isKnown && !ids.includes(0)) return { isRetired, backlog: null, warnings: [], problems }
    const { backlog, ...groups } = await backlogOf(this.deps, name)
    const [warnings, last] = await Promise.all([
      lossWarnings(this.deps, name, groups),
      this.lastWritable(name, here),
    ])
    return {
      isRetired,
      backlog,
      warnings: last === null ? warnings : [`${last}.`, ...warnings],
      problems,
    }
  }

  /**
   * Makes a broker read-only, waits for its backlog, and tells the NameServers of both sites to stop expecting it. After a
   * timeout (`isRetired` is false) or an abort, it stays read-only: call this again, or `cancel`. Rejects with
   * ADMIN_REFUSED if the cluster has other masters, but only this one accepts sends.
   */
  async retire(name: string, options: RetireOptions = {}): Promise<RetirementStatus> {
    const { transport } = this.deps
    const { backlog, isRetired } = await this.status(name)
    if (backlog === null && !isRetired && options.acceptsLoss !== true) {
      const message = `${name} has no master: start it, or abandon its messages with --accept-loss`
      throw new AdminError(AdminErrorCode.REFUSED, message)
    }
    const last = await this.lastWritable(name, await readRoster(transport, name))
    if (last !== null) {
      const hint = `repair another master, or run \`apogee broker drain ${shellWord(name)}\` first to stop all sends on purpose`
      throw new AdminError(AdminErrorCode.REFUSED, last, { hint })
    }
    const isDone = backlog === null || (await this.drain(name, options))
    const [status, other] = await Promise.all([this.status(name), findOtherSite(transport)])
    if (!isDone) return { ...status, isRetired: false }
    const problems = await changeRoster(transport, name)
    if (other === null) return { ...status, isRetired: true, problems }
    const missed = await this.tellOtherSite(other, name, false)
    return { ...status, isRetired: true, problems: [...problems, ...missed], hasOtherSite: true }
  }

  /**
   * Makes a retiring or retired broker writable, so that the NameServers of both sites expect it again. `onProblem` gets
   * the NameServers that could not be told.
   */
  async cancel(name: string, onProblem?: (problem: Problem) => void): Promise<void> {
    for (const problem of await this.reinstate(name)) onProblem?.(problem)
  }

  private async reinstate(name: string): Promise<readonly Problem[]> {
    const { transport } = this.deps
    const here = await readRoster(transport, name)
    // At a standby site, only apply a cancellation that the primary site already has.
    if (here.isRetired && (await this.primaryRoster(name, here))?.isRetired === false)
      return await changeRoster(transport, name, { isCancelled: true })
    const [other] = await Promise.all([
      findOtherSite(transport),
      this.setStage(name, RetirementStage.NONE),
    ])
    return other === null ? [] : await this.tellOtherSite(other, name, true)
  }

  /** Stops expecting the slaves of a master that are not registered now. */
  async forgetSlaves(name: string): Promise<{ readonly problems: readonly Problem[] }> {
    await this.deps.cluster.master(name)
    return { problems: await changeRoster(this.deps.transport, name, { onlySlaves: true }) }
  }

  private async drain(name: string, options: RetireOptions): Promise<boolean> {
    const { acceptsLoss = false, onProgress, signal, waitMs = 600_000 } = options
    const { clock } = this.deps.transport
    const { CLOSED, DRAINING, NONE } = RetirementStage
    await this.setStage(name, DRAINING)
    const closeMs = clock.monotonicMs() + ROUTE_REFRESH_MS
    // A message that moves between two queues can be missing from one count.
    for (let emptyPolls = 0; emptyPolls < 2; ) {
      if (emptyPolls === 0 && clock.monotonicMs() > closeMs + POLL_MS + waitMs) return false
      await wait(clock, POLL_MS, signal)
      try {
        const { backlog, stage } = await backlogOf(this.deps, name)
        if (stage === NONE) throw new AdminError(AdminErrorCode.REFUSED, 'retirement was cancelled')
        onProgress?.(backlog)
        if (stage === DRAINING && clock.monotonicMs() >= closeMs) await this.setStage(name, CLOSED)
        const isEmpty = acceptsLoss || Object.values(backlog).every((count) => count === 0)
        emptyPolls = isEmpty && stage === CLOSED ? emptyPolls + 1 : 0
      } catch (error) {
        if (!problemOf(name, error).retriable) throw error
        emptyPolls = 0
      }
    }
    return true
  }

  private async setStage(brokerName: string, stage: number): Promise<void> {
    const [master] = await this.deps.cluster.targets({ brokerName })
    const request = { code: ApogeeRequestCode.SET_RETIREMENT, header: { stage: 'int' } } as const
    await this.deps.transport.call(master!.address, { ...request, values: { stage } })
  }

  /** Returns why the cluster would accept no sends without this master, if it has others; otherwise null. */
  private async lastWritable(name: string, { views }: NameRoster): Promise<string | null> {
    const known = new Map(views.flatMap(({ knownBrokers }) => [...(knownBrokers ?? [])]))
    const registered = await this.deps.cluster.brokers()
    const own = registered.find(({ brokerId, brokerName }) => brokerName === name && brokerId === 0)
    const all = [...registered, ...[...known].map(([brokerName, one]) => ({ ...one, brokerName }))]
    const names = all.flatMap(({ brokerName, clusterName }) =>
      clusterName === own?.clusterName && !known.get(brokerName)?.isRetired ? brokerName : [],
    )
    if (names.every((one) => one === name)) return null
    const brief = this.brief(this.deps.transport)
    const { results } = await new ClusterOperations(brief).withRuntimes(
      registered.filter(({ brokerId, brokerName }) => brokerId === 0 && names.includes(brokerName)),
    )
    const masters = await withSendObstacles(
      brief,
      results.map((one) => ({ ...one, name: one.brokerName })),
    )
    const accepting = masters.filter(({ obstacle }) => obstacle === null)
    if (accepting.length !== 1 || accepting[0]!.name !== name) return null
    return `no other master than ${name} accepts sends${obstaclesText(masters)}`
  }

  /** At a standby site, returns what the primary site knows about the name. Null elsewhere, and if that site is down. */
  private async primaryRoster(name: string, { ids }: NameRoster): Promise<NameRoster | null> {
    if (!ids.every((brokerId) => isStandby({ brokerId }))) return null
    const other = await findOtherSite(this.deps.transport)
    if (other === null || (ids.length === 0 && other.ownRole !== 'standby')) return null
    const transport = this.brief(this.deps.transport.forNameServers(other.nameservers))
    return (await tryEach([name], String, () => readRoster(transport, name))).results[0] ?? null
  }

  /** If a NameServer of that site fails, resolves to a problem that includes the command to run there. */
  private async tellOtherSite(
    { nameservers }: OtherSite,
    name: string,
    isCancelled: boolean,
  ): Promise<Problem[]> {
    const transport = this.brief(this.deps.transport.forNameServers(nameservers))
    const { problems, results } = await tryEach([nameservers.join(';')], String, async () => {
      const there = await readRoster(transport, name)
      // Skip a site whose master serves the name. An older NameServer would treat a cancellation as a retirement.
      const isLeft = there.ids.includes(0) || (isCancelled && !there.isRetired)
      return isLeft ? there.problems : await changeRoster(transport, name, { isCancelled })
    })
    const command = atSite(
      `broker retire ${shellWord(name)}${isCancelled ? ' --cancel' : ''}`,
      nameservers,
    )
    return [...problems, ...results.flat()].map((problem) => ({
      ...problem,
      message: `the other site was not told (${problem.message}): run ${command} when it is reachable`,
    }))
  }

  private brief(transport: AdminTransport): AdminTransport {
    const brief = transport.sparing(BRIEF_TIMEOUT_MS)
    brief.scope = null
    return brief
  }
}
