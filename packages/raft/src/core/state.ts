import { type Members, type MembersAt, MembersTable, type NodeId } from './members.ts'
import type { RaftMessage } from './messages.ts'
import { type TermStart, TermTable } from './term-table.ts'

export interface RaftOptions {
  readonly id: NodeId
  /**
   * A follower that has heard no leader for this long, plus a random time of at most the same length, stands for election.
   * A leader that has heard no majority for this long gives up.
   */
  readonly electionMs: number
  /**
   * Additional time for which a follower waits for its leader, and a leader for a majority. It does not extend the lease,
   * so it may differ between nodes and change at any time.
   */
  readonly graceMs?: (() => number) | undefined
  /** A leader sends something to each node at least this often. Must be well below electionMs. */
  readonly heartbeatMs: number
  /**
   * A leader tells the others after this time at the latest that more of the log is committed. It says so with each
   * message; a message of its own for each commit would double the messages of a group that is sent to. For the same
   * reason, a node that has answered within this time does not answer new bytes of the log twice, but only once they are
   * on its disk.
   */
  readonly noticeMs: number
  /** Most that the clocks of two nodes may drift apart within electionMs. */
  readonly driftMs: number
  /** Most bytes of one message. */
  readonly frameBytes: number
  /** Most bytes that are sent to one node before it has stored them, besides those of an incomplete record. */
  readonly windowBytes: number
  /** The first value of `preferredLeaders` in the state. */
  readonly preferredLeaders: readonly NodeId[]
  /** This node votes and stores a mark, but has no log and never leads. */
  readonly isWitness?: boolean
  /** For a witness: whether a term stands for records that were written outside the group. */
  readonly isStandaloneTerm?: (term: number) => boolean
}

/** The state that a node finds on its disk when it starts. */
export interface Restored {
  readonly term: number
  readonly vote: NodeId | null
  readonly terms: readonly TermStart[]
  /** The members of the group, with the offset of each change. */
  readonly members: readonly MembersAt[]
  /** First offset of the log, and its end; all of it is stored. */
  readonly min: number
  readonly end: number
  /** The log is known to be committed up to here; more may be committed than the node knows. */
  readonly commit: number
  /** The log may lack records that this node had stored, and on which other nodes rely. */
  readonly isDoubtful: boolean
  /** The store has never had everything that the group had committed: see RaftCore.markStoreLost. */
  readonly isNew?: boolean
  /** For a witness: it has bootstrapped or voted since its store was created or found to be outdated. */
  readonly hasTakenPart?: boolean
}

export type RaftRole = 'follower' | 'pre-candidate' | 'candidate' | 'leader'

/** An action that the driver has to perform. The order of the actions matters. */
export type RaftAction =
  /** Store term and vote durably, and the mark of a witness, before any action that follows. */
  | { readonly kind: 'save'; readonly term: number; readonly vote: NodeId | null }
  | { readonly kind: 'send'; readonly to: NodeId; readonly message: RaftMessage }
  /** Cut the log at `to`. */
  | { readonly kind: 'truncate'; readonly to: number }
  /**
   * Append the bytes of the message that was received last, without the first `skip` of them,
   * at `offset`. Report it with `received`.
   */
  | { readonly kind: 'append'; readonly offset: number; readonly skip: number }
  /** Discard the log, and begin it again at `offset`. */
  | { readonly kind: 'restart'; readonly offset: number }
  /** This node leads: append the record that begins the term, and report it with `appended`. */
  | { readonly kind: 'lead'; readonly term: number }
  /** If this node still leads, append the record that names other members, and report it with `appended`. */
  | { readonly kind: 'change'; readonly members: Members }
  /** The message that was received last cannot come from a member of this group, and was dropped: refuse its sender. */
  | {
      readonly kind: 'refuse'
      readonly peer: NodeId
      readonly code: string
      readonly message: string
    }
  | { readonly kind: 'committed'; readonly offset: number }
  | {
      readonly kind: 'role'
      readonly role: RaftRole
      readonly term: number
      readonly leader: NodeId | null
      readonly reason: string
    }

/** The state of a node, which the parts of its core share. Nothing else changes it. */
export class RaftState {
  readonly options: RaftOptions
  readonly terms: TermTable
  readonly members: MembersTable
  readonly actions: RaftAction[] = []
  /** See RaftCore.acknowledgedBy. */
  readonly acknowledged: Map<NodeId, number> = new Map()
  term: number
  vote: NodeId | null
  leader: NodeId | null = null
  /** The first of these nodes that is connected and has the whole log takes over (preferredLeaderId). */
  preferredLeaders: readonly NodeId[]
  min: number
  end: number
  /** See RaftCore.setAcceptedEnd. */
  accepted = 0
  /** The log is on this node's disk up to here. */
  stored: number
  /** End of the last complete record: a part of the next one may have arrived. */
  completeEnd: number
  commit: number
  /** Highest commit that a leader has told. This node's log may not reach that far. */
  heardCommit = 0
  /**
   * The lowest commit that a leader has told since this node started or became doubtful; 0: none has. With a record of
   * the leader's term, it includes everything that the node may have forgotten. The current commit is no goal, because a
   * slow disk or a trailing mark would never reach it while writes continue.
   */
  commitGoal = 0
  /** The log agrees with that of this term's leader up to here. */
  matched: number
  /** Whether this node may lead: see RaftCore.setFit. */
  isFit: boolean
  /** The other nodes that are witnesses. */
  readonly witnesses: Set<NodeId> = new Set()
  /** See RaftCore.setWitnessRules. */
  mayUseWitnesses = true
  acceptsLoss = false
  hasTakenPart: boolean
  /** See RaftCore.setHasTables. */
  hasTables = true
  /** See Restored, and `endDoubt`. */
  isDoubtful: boolean
  isNew: boolean

  constructor(options: RaftOptions, restored: Restored) {
    this.options = options
    this.term = restored.term
    this.vote = restored.vote
    this.preferredLeaders = options.preferredLeaders
    this.terms = new TermTable(restored.terms)
    this.members = new MembersTable(restored.members)
    this.min = restored.min
    this.end = restored.end
    this.stored = restored.end
    this.completeEnd = restored.end
    this.commit = restored.commit
    this.matched = restored.commit
    this.isDoubtful = restored.isDoubtful
    this.isNew = restored.isNew === true
    this.hasTakenPart = restored.hasTakenPart === true
    this.isFit = options.isWitness !== true
  }

  get isVoter(): boolean {
    return this.members.current.voters.includes(this.options.id)
  }

  /**
   * Whether a leader may count this node for a majority. A node that has lost its store may have followed a later leader
   * with it. So it only counts again when it has everything, or for a leader that it has elected with its new store.
   */
  get countsForQuorum(): boolean {
    const hasLostStore = this.isDoubtful && this.isNew
    return !hasLostStore || (this.leader !== null && this.leader === this.vote)
  }

  /** All other nodes to which the log is sent. */
  get others(): NodeId[] {
    const { learners, voters } = this.members.current
    return [...voters, ...learners].filter((id) => id !== this.options.id)
  }

  send(to: NodeId, message: RaftMessage): void {
    this.actions.push({ kind: 'send', to, message })
  }

  save(term: number, vote: NodeId | null): void {
    if (term === this.term && vote === this.vote) return
    // After an accepted loss, the next leader's log may end before this commit.
    if (term > this.term && this.witnesses.size > 0) this.heardCommit = 0
    this.term = term
    this.vote = vote
    const { actions } = this
    const action = { kind: 'save', term, vote } as const
    // A voter first comes into the term of a candidate, and then votes. One write to the disk is enough for both.
    const last = actions.findLastIndex(({ kind }) => kind === 'save' || kind === 'send')
    if (actions[last]?.kind === 'save') actions[last] = action
    else actions.push(action)
  }

  /**
   * Drops an incomplete record at the end of the log, since the leader that was sending it is not heard any more. A part of
   * a record was never reported as stored, so that nobody relies on it.
   */
  dropIncompleteRecord(): void {
    const { completeEnd } = this
    if (completeEnd === this.end) return
    this.terms.truncate(completeEnd)
    this.members.truncate(completeEnd)
    this.end = completeEnd
    this.stored = Math.min(this.stored, completeEnd)
    this.matched = Math.min(this.matched, completeEnd)
  }

  /** A leader has said that the log is committed up to `offset`. */
  handleLeaderCommit(offset: number): void {
    this.heardCommit = Math.max(this.heardCommit, offset)
    this.noteCommitGoal(offset)
    this.followCommit()
  }

  /** The goal can fall: after an accepted loss, the log ends before a commit that the previous leader has told. */
  noteCommitGoal(commit: number): void {
    if (commit > 0 && (this.commitGoal === 0 || commit < this.commitGoal)) this.commitGoal = commit
  }

  /**
   * Commits what the leader has committed, as far as this node's disk has it. Other bytes may
   * still be lost: a full disk does not take them.
   */
  followCommit(): void {
    this.commitTo(Math.min(this.heardCommit, this.matched, this.stored))
    if (this.commitGoal > 0 && this.commit >= this.commitGoal) this.endDoubt()
  }

  commitTo(offset: number): void {
    if (offset <= this.commit) return
    this.commit = offset
    this.actions.push({ kind: 'committed', offset })
  }

  /**
   * Called when everything up to `commitGoal` is committed here. If that includes a record of the leader's term,
   * this log lacks nothing on which other nodes rely:
   *
   * - The record that begins the term stands behind everything that was committed in earlier terms.
   * - This node may have acknowledged records of the same term before its disk lost them. The leader hears that the
   *   connection has ended, and does not count these acknowledgements for later commits.
   */
  endDoubt(): void {
    const isOpen = this.isDoubtful || this.isNew
    if (!isOpen || this.terms.termBefore(this.commit) !== this.term) return
    this.isNew = false
    this.setDoubtful(false)
  }

  setDoubtful(isDoubtful: boolean): void {
    this.isDoubtful = isDoubtful
    this.actions.push({ kind: 'save', term: this.term, vote: this.vote })
  }
}
