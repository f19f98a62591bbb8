import { ApogeeRequestCode, ClusterInfo, ResponseCode, RetirementStage } from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../admin-error.ts'
import { askEach, orNull, type Problem, problemOf } from './answers.ts'
import { type BacklogDeps, type BrokerBacklog, backlogOf, lossWarnings } from './broker-backlog.ts'
import { ROSTER_REQUEST } from './missing-brokers.ts'
import { requirePrimary } from './standby/site-status.ts'
import { wait } from './wait.ts'

/** Clients refresh their routes every 30 s. */
const ROUTE_REFRESH_MS = 35_000
const POLL_MS = 3000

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
}

/** Removes a master and its replicas from the cluster. A running Apache broker causes ADMIN_NOT_SUPPORTED. */
export class RetirementOperations {
  private readonly deps: BacklogDeps

  constructor(deps: BacklogDeps) {
    this.deps = deps
  }

  /** Returns what a broker has yet to deliver. Rejects with ADMIN_BROKER_NOT_FOUND for an unknown name. */
  async status(name: string): Promise<RetirementStatus> {
    const { transport } = this.deps
    const { problems, results } = await askEach(await transport.allNamesrvs(), String, (address) =>
      transport.callBody(address, ROSTER_REQUEST, ClusterInfo),
    )
    const ids = results.flatMap((view) => [
      ...(view.brokerAddrTable.get(name)?.brokerAddrs.keys() ?? []),
    ])
    requirePrimary(ids.map((brokerId) => ({ brokerId })))
    const isRetired = results.some((view) => view.knownBrokers?.get(name)?.isRetired)
    const isKnown = results.some((view) => (view.knownBrokers ?? view.absentBrokers)?.has(name))
    const isUp = results.some((view) => view.brokerAddrTable.get(name)?.brokerAddrs.has(0))
    if (isKnown && !isUp) return { isRetired, backlog: null, warnings: [], problems }
    const { backlog, ...groups } = await backlogOf(this.deps, name)
    return { isRetired, backlog, warnings: await lossWarnings(this.deps, name, groups), problems }
  }

  /**
   * Makes a broker read-only, waits for its backlog, and tells the NameServers to stop expecting it. After a timeout
   * (`isRetired` is false) or an abort, it stays read-only: call this again, or `cancel`.
   */
  async retire(name: string, options: RetireOptions = {}): Promise<RetirementStatus> {
    const { backlog, isRetired } = await this.status(name)
    if (backlog === null && !isRetired && options.acceptsLoss !== true) {
      const message = `${name} has no master: start it, or abandon its messages with --accept-loss`
      throw new AdminError(AdminErrorCode.REFUSED, message)
    }
    const isDone = backlog === null || (await this.drain(name, options))
    const status = await this.status(name)
    const problems = isDone ? await this.forget(name, false) : status.problems
    return { ...status, isRetired: isDone, problems }
  }

  /** Makes a retiring or retired broker writable, so that the NameServers expect it again. */
  cancel(name: string): Promise<void> {
    return this.setStage(name, RetirementStage.NONE)
  }

  /** Stops expecting the slaves of a master that are not registered now. */
  async forgetSlaves(name: string): Promise<{ readonly problems: readonly Problem[] }> {
    await this.deps.cluster.master(name)
    return { problems: await this.forget(name, true) }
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

  private async forget(brokerName: string, onlySlaves: boolean): Promise<readonly Problem[]> {
    const { transport } = this.deps
    const header = { brokerName: 'string', onlySlaves: 'boolean' } as const
    const values = { brokerName, onlySlaves }
    const request = { code: ApogeeRequestCode.FORGET_BROKER, header, values }
    const { problems } = await askEach(await transport.allNamesrvs(), String, (address) =>
      orNull(transport.call(address, request), ResponseCode.REQUEST_CODE_NOT_SUPPORTED),
    )
    return problems
  }
}
