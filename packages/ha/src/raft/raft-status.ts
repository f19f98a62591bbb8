import type { Env } from '@apogee/env'
import type { Members, NodeId, RaftCore, RaftRole, TermStart } from '@apogee/raft'
import type { RaftLog } from '@apogee/store'
import type { Admission } from './admission.ts'
import type { Eligibility } from './eligibility.ts'
import type { LeaderFitness } from './leader-fitness.ts'
import type { RaftNodeOptions } from './node-options.ts'
import type { PeerContact } from './peer-link.ts'
import type { PeerStatus, Peers } from './peers.ts'
import type { RoleTracker } from './role-tracker.ts'

/** The read-only view of a RaftNode. Nothing here is an input of the core. */
export abstract class RaftStatus {
  abstract readonly env: Env
  abstract readonly admission: Admission
  protected abstract readonly options: RaftNodeOptions
  protected abstract readonly core: RaftCore
  protected abstract readonly raftLog: RaftLog
  protected abstract readonly others: Peers
  protected abstract readonly eligibility: Eligibility
  protected abstract readonly fitness: LeaderFitness
  protected abstract readonly roles: RoleTracker
  /** End of the log when the store was opened. The queues hold everything below it, committed or not. */
  protected abstract readonly openedEnd: number

  /** Whether this node takes messages. A new leader does so only once its queues hold everything that is committed. */
  get isLeading(): boolean {
    return this.roles.isLeading
  }

  /** How often this node has stood for election. */
  get elections(): number {
    return this.roles.elections
  }

  get leaderChanges(): number {
    return this.roles.leaderChanges
  }

  get term(): number {
    return this.core.term
  }

  /** The term of each part of the log. */
  get terms(): readonly TermStart[] {
    return this.core.terms
  }

  get role(): RaftRole {
    return this.core.role
  }

  /** The leader, as far as this node knows. */
  get leader(): NodeId | null {
    return this.core.leader
  }

  /** host:port where clients find the leader; null while it is not known. */
  get leaderAddress(): string | null {
    const { leader } = this
    if (leader === this.options.id) return this.options.clientAddress
    return leader === null ? null : this.others.clientAddress(leader)
  }

  get commit(): number {
    return this.core.commit
  }

  /** Highest commit that a leader has told. This node's log may not reach that far. */
  get heardCommit(): number {
    return this.core.heardCommit
  }

  /** Whether the queues hold exactly what is committed. Until they do, clients must not read from this node. */
  get isSettled(): boolean {
    const isKnown = this.core.commit >= this.openedEnd
    return this.fitness.isRepairOver(this.nowMs, isKnown) && isKnown
  }

  /** Whether this node's store may lack what the group has committed, as an empty or a restored one does. */
  get isDoubtful(): boolean {
    return this.core.isDoubtful
  }

  /** Why the disk or the log of this node keeps it from leading; null if neither does. */
  get unfitness(): string | null {
    return this.eligibility.unfitness
  }

  /** Whether another node may be taking messages that this one cannot store, because its disk hangs or is full. */
  get isStranded(): boolean {
    const { leader, members, role } = this.core
    if (role === 'leader' || members.voters.length === 1) return false
    // A node with a hung disk cannot save the next term, and so never learns who leads.
    return this.fitness.isHung || (leader !== null && this.raftLog.isStuck)
  }

  /** Whether this node has left the group, according to the others. What it shows then is out of date. */
  get hasLeft(): boolean {
    return this.core.leader === null && this.others.isRefused
  }

  /** The other data members. */
  get peers(): PeerStatus[] {
    return this.others
      .status(this.core.matches)
      .filter(({ id }) => !this.admission.witnesses.has(id))
  }

  /** The witnesses, whose `stored` is their mark. */
  get witnesses(): PeerStatus[] {
    return this.others
      .status(this.core.matches)
      .filter(({ id }) => this.admission.witnesses.has(id))
  }

  lastContact(id: NodeId): PeerContact | null {
    return this.others.lastContact(id)
  }

  /** The members of the group, and those that it is to have. */
  get membership(): Members {
    return this.core.members
  }

  /** Whether the record that names the current members is committed, so that no crash can undo the change. */
  get isMembershipCommitted(): boolean {
    return this.core.isMembershipCommitted
  }

  /** Whether a node with this IP address may be a member of the group. */
  isAllowed(address: string): boolean {
    return this.others.isAllowed(address)
  }

  protected get nowMs(): number {
    return this.env.clock.monotonicMs()
  }
}
