import type { Logger } from '@apogee/base'
import type { Clock } from '@apogee/env'
import type { Addresses, NodeId, RaftCore, Refusal } from '@apogee/raft'
import { Bootstrap } from './bootstrap.ts'
import { ElectionDeferral } from './election-deferral.ts'
import type { NodeGreeting } from './greeting.ts'
import { KnownStores } from './known-stores.ts'
import { mayLackCommits } from './majority-loss.ts'
import type { PeerView } from './peer-view.ts'
import { RaftProblems } from './raft-problems.ts'
import { ReplicaSet, type ReplicaSetIdentity } from './replica-set.ts'
import type { PersistentState } from './state-files.ts'
import type { TableOrigin } from './table-origin.ts'
import { Witnesses } from './witnesses.ts'

export interface AdmissionOptions {
  /** dLegerSelfId. */
  readonly id: NodeId
  /** brokerClusterName and brokerName, which all members must share. */
  readonly cluster: string
  readonly name: string
  /** dLegerPeers: the nodes that found the group, this one included, with host:port of each. */
  readonly peers: Addresses
  /** dLegerWitnesses. */
  readonly witnesses: readonly NodeId[]
  /** dLegerBootstrap: the operator says that the group is new, so that a majority of its members can begin. */
  readonly bootstraps: boolean
}

interface AdmissionDeps {
  readonly clock: Clock
  readonly core: RaftCore
  readonly identity: ReplicaSetIdentity
  readonly persistent: PersistentState
  readonly log: Logger
  readonly peers: PeerView
  /** Null on a witness. */
  readonly tables: TableOrigin | null
  /** Runs an input of the core, and performs its actions. */
  readonly run: (input: () => void) => void
}

const ELECTED_IN_DOUBT =
  "A majority of members lost their stores; the Raft group continues with this member's commit log, the most recent one left, and messages that were only in those stores are lost"

/** Draws from the greetings of the other nodes whether this node's store may take its full part in the group. */
export class Admission {
  readonly stores: KnownStores
  readonly replicaSet: ReplicaSet
  readonly problems: RaftProblems
  readonly witnesses: Witnesses
  private readonly options: AdmissionOptions
  private readonly deps: AdmissionDeps
  private readonly bootstrap: Bootstrap
  private readonly deferral: ElectionDeferral

  constructor(options: AdmissionOptions, deps: AdmissionDeps) {
    const { clock, core, identity, peers } = deps
    const nowMs = (): number => clock.monotonicMs()
    this.options = options
    this.deps = deps
    this.stores = new KnownStores({ ...deps, nowMs })
    this.replicaSet = new ReplicaSet(identity, () => peers.announce())
    this.deferral = new ElectionDeferral(core)
    const links = {
      faultOf: (id: NodeId): Refusal | null => peers.linkTo(id)?.fault ?? null,
      wasReached: (id: NodeId): boolean => peers.linkTo(id)?.wasReached === true,
    }
    const isOrdered = options.bootstraps
    const bootstrap = new Bootstrap({ id: options.id, core, isOrdered, ...links }, nowMs())
    this.bootstrap = bootstrap
    this.witnesses = new Witnesses(options, deps)
    this.problems = new RaftProblems(options, { ...deps, bootstrap, witnesses: this.witnesses })
  }

  /** The part of this node's greeting that says whose store it has. */
  get greeting(): Partial<NodeGreeting> {
    const { bootstraps, cluster, name } = this.options
    const { leader } = this.deps.core
    const flags = { ...(bootstraps && { bootstraps }), ...(leader !== null && { isLed: true }) }
    const store = { ...this.stores.own, ...this.deps.tables?.greeting }
    return { cluster, name, replicaSet: this.replicaSet.id, ...store, ...flags }
  }

  /**
   * Returns why a node that has not copied its lost log yet must not lead; null when it may. Doubtful nodes elect one of
   * them when all voters agree, but the voters in an old part of the log need not include the node that has the rest.
   */
  get unheardMember(): string | null {
    const { isDoubtful, isNew, members } = this.deps.core
    if (!isDoubtful || !isNew || !members.voters.includes(this.options.id)) return null
    const id = Object.keys(this.options.peers).find((one) => !members.voters.includes(one))
    if (id === undefined) return null
    return `${id} is in dLegerPeers, but is not a voter in the part of the commit log that this member has copied`
  }

  /** Another node has answered this node's greeting, and was admitted. */
  welcomed(welcome: NodeGreeting): void {
    this.bootstrap.greeted(welcome.id, welcome)
    this.deferral.greeted(welcome, this.deps.clock.monotonicMs())
    this.greeted(welcome)
  }

  /** Another node has proven who it is, or has told its new replica set. */
  greeted(greeting: NodeGreeting): void {
    this.deps.tables?.greeted(greeting)
    if (this.deps.tables !== null) this.witnesses.greeted(greeting)
    this.replicaSet.greeted(greeting, this.deps.core.leader)
  }

  /** This node follows `leader`, or is the leader itself. */
  ledBy(leader: NodeId): void {
    const { core, log, tables } = this.deps
    this.deferral.clear()
    if (tables !== null) tables.wantedFrom = 0
    if (leader !== this.options.id) {
      this.replicaSet.follow(leader)
      return
    }
    this.replicaSet.lead()
    if (!mayLackCommits(core)) return
    const about = { code: 'RAFT_MAJORITY_LOST', end: core.end }
    log.warn({ event: 'raft_elected_in_doubt', ...about }, ELECTED_IN_DOUBT)
  }

  /** Does what is due, as an input of the core. Returns why this node leaves the election to another one, or null. */
  check(nowMs: number): string | null {
    const { core, peers } = this.deps
    const isLed = core.role === 'leader' || (core.leader !== null && nowMs < core.nextDeadlineMs)
    if (core.role === 'leader') this.problems.logWait(nowMs)
    if (isLed) return null
    this.bootstrap.check(nowMs)
    this.problems.logWait(nowMs)
    const better = this.deferral.preferred(nowMs, (id) => peers.clientAddress(id) !== null)
    return better === null ? null : `${better} has a more recent commit log`
  }
}
