import type { Logger } from '@apogee/base'
import type { RaftCore } from '@apogee/raft'
import type { Admission } from './admission.ts'
import type { LeaderFitness } from './leader-fitness.ts'
import type { LogComparison } from './log-comparison.ts'
import { isApart } from './log-summary.ts'
import type { Peers } from './peers.ts'
import type { TableOrigin } from './table-origin.ts'

const ELECTION_DEFERRED =
  'This member does not stand for election, because messages that another member has would be lost; it waits for that member. If that member is permanently lost, remove it from dLegerPeers (unless it has joined the Raft group) and restart this broker'

interface EligibilityDeps {
  readonly admission: Admission
  readonly core: RaftCore
  readonly defers: () => string | null
  readonly fitness: LeaderFitness
  readonly log: Logger
  readonly logs: LogComparison
  readonly peers: Peers
  readonly tables: TableOrigin
}

/** Collects every reason why a data member must not lead, and tells the core. */
export class Eligibility {
  /** The broker is about to stop. */
  isRetiring = false
  /** Whether this node leaves the election to one with a more recent log. */
  isDeferring = false
  /** The last result of LeaderFitness.problem. */
  unfitness: string | null = null
  private readonly deps: EligibilityDeps
  private loggedObstacle: string | null = null

  constructor(deps: EligibilityDeps) {
    this.deps = deps
  }

  /** To be called as an input of the core. */
  check(nowMs: number): void {
    const { admission, core, defers, fitness, log, logs, peers, tables } = this.deps
    const { witnesses } = admission
    const { isFounder } = tables
    core.setHasTables(tables.isSufficient)
    witnesses.check(nowMs, isFounder)
    const obstacle =
      peers.leadershipObstacle(core.end, () => isApart(logs.summary)) ?? admission.unheardMember
    const deferral = admission.check(nowMs)
    this.isDeferring = deferral !== null
    const hindrance = obstacle ?? deferral ?? tables.obstacle ?? witnesses.obstacle
    const isIrreplaceable = isFounder || witnesses.reducedCopies === 1
    this.unfitness = fitness.problem(nowMs, core, isIrreplaceable)
    const problem =
      this.isRetiring && core.role === 'follower'
        ? 'this member is shutting down'
        : (this.unfitness ?? hindrance ?? (fitness.mayDefer(nowMs, core) ? defers() : null))
    core.setFit(problem === null, nowMs, problem ?? '')
    if (obstacle === this.loggedObstacle) return
    this.loggedObstacle = obstacle
    if (obstacle !== null)
      log.info({ event: 'raft_election_deferred', reason: obstacle }, ELECTION_DEFERRED)
  }
}
