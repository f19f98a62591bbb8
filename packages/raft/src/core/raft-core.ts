import { assert, unreachable } from '@apogee/base'
import { Candidacy, isUpToDate } from './candidacy.ts'
import { acceptance, conflictsWithCommitted, followLog, restartLog } from './follow-log.ts'
import { Leadership, type Refusal } from './leadership.ts'
import { type Addresses, isOneStep, type Members, type MembersAt, type NodeId } from './members.ts'
import type { Append, Mark, RaftMessage, Restart, Vote, VoteRequest, Wait } from './messages.ts'
import { refusalOf } from './peer-checks.ts'
import {
  type RaftAction,
  type RaftOptions,
  type RaftRole,
  RaftState,
  type Restored,
} from './state.ts'
import type { TermStart } from './term-table.ts'
import { followMark, isEligible } from './witness.ts'

/**
 * One node of a Raft group, without clock, promise or I/O. Every input carries the current time of a monotonic clock. After
 * each input the driver takes the actions that have to be done outside (`takeActions`), and performs them in order.
 *
 *   follower ─ electionMs without a leader → pre-candidate ─ majority → candidate ─ majority → leader
 *      ↑                                          │                        │                      │
 *      └──────────── a leader, a higher term, a majority that refuses or is not heard ────────────┘
 */
export class RaftCore {
  private readonly state: RaftState
  private readonly random: () => number
  private candidacy: Candidacy | null = null
  private leadership: Leadership | null = null
  private electionAtMs: number
  /**
   * When the leader was last heard. A node that has just started counts from its start, since it may have heard a
   * leader just before, whose lease relies on that.
   */
  private heardMs: number
  /** `from` and `sentMs` of the leader's latest message. */
  private last: Pick<Append, 'from' | 'sentMs'> | null = null
  /** When this node has answered a leader last. */
  private answeredMs = Number.NEGATIVE_INFINITY
  /** The latest term whose leader this node has refused to follow. */
  private refusedTerm = -1
  /** Whether this node won its last election only because all voters agreed: most of them were doubtful. */
  wasElectedInDoubt = false

  /** `random`: a number in [0, 1). */
  constructor(options: RaftOptions, restored: Restored, nowMs: number, random: () => number) {
    this.state = new RaftState(options, restored)
    this.random = random
    this.heardMs = nowMs
    this.electionAtMs = 0
    this.resetElectionTimer(nowMs)
  }

  get role(): RaftRole {
    if (this.leadership !== null) return 'leader'
    if (this.candidacy === null) return 'follower'
    return this.candidacy.isPre ? 'pre-candidate' : 'candidate'
  }

  get term(): number {
    return this.state.term
  }

  /** The node that got this node's vote in the current term. */
  get vote(): NodeId | null {
    return this.state.vote
  }

  /** Whether the log may lack records that this node has acknowledged. To be stored with term and vote. */
  get isDoubtful(): boolean {
    return this.state.isDoubtful
  }

  /** Whether this store has never had everything that the group had committed. To be stored, too. */
  get isNew(): boolean {
    return this.state.isNew
  }

  /** See Restored. */
  get hasTakenPart(): boolean {
    return this.state.hasTakenPart
  }

  /** On a leader that has a witness: its marks. */
  get marks(): Readonly<Leadership['marks']> | undefined {
    return this.state.witnesses.size === 0 ? undefined : this.leadership?.marks
  }

  /** The leader, as far as this node knows. */
  get leader(): NodeId | null {
    return this.state.leader
  }

  get commit(): number {
    return this.state.commit
  }

  /** Highest commit that a leader has told. This node's log may not reach that far. */
  get heardCommit(): number {
    return this.state.heardCommit
  }

  get end(): number {
    return this.state.end
  }

  /** The term of each part of the log. To be stored. */
  get terms(): readonly TermStart[] {
    return this.state.terms.entries()
  }

  /** Time until which `mayServe` stays true if nothing else happens; −Infinity: it is false. */
  get leaseUntilMs(): number {
    const { leadership } = this
    return leadership?.hasCommitted === true ? leadership.leaseUntilMs : Number.NEGATIVE_INFINITY
  }

  /** Time until which a leader whose lease has lapsed can expect a new one, because it still hears a majority. */
  get expectsLeaseUntilMs(): number {
    const { driftMs, electionMs } = this.state.options
    return (this.leadership?.quorumHeardMs ?? Number.NEGATIVE_INFINITY) + electionMs - driftMs
  }

  /** Whether this node leads, and cannot commit without the other one. */
  isAwaited(id: NodeId, nowMs: number): boolean {
    return this.leadership?.isAwaited(id, nowMs) === true
  }

  /** Whether another node is about to take over, so that nothing new is accepted. */
  get isTransferring(): boolean {
    return this.leadership?.isTransferring === true
  }

  /** Whether the next `tick` lets another node take over. */
  willTransfer(nowMs: number): boolean {
    return this.leadership !== null && this.leadership.transferTarget(nowMs) !== null
  }

  /**
   * Whether the leader's log may grow. While another node is about to take over, the log ends with what was accepted before
   * that, because the other node might otherwise never have all of it. The driver must not report more with `appended`.
   */
  get mayGrow(): boolean {
    return !this.isTransferring || this.state.end < this.state.accepted
  }

  get members(): Members {
    return this.state.members.current
  }

  /** The members of the group in each part of the log. To be stored. */
  get memberChanges(): readonly MembersAt[] {
    return this.state.members.entries
  }

  /** Whether the record that names the current members is committed. */
  get isMembershipCommitted(): boolean {
    return this.state.members.changedAt < this.state.commit
  }

  /** Offset up to which each other node has stored the log; empty unless this node leads. */
  get matches(): ReadonlyMap<NodeId, number> {
    return this.leadership?.matches() ?? new Map()
  }

  /**
   * Returns how much of the committed log another node has acknowledged to this one since this one started. No leader cuts
   * that part, so a node that lacks it has an older store than it had.
   */
  acknowledgedBy(id: NodeId): { readonly term: number; readonly end: number } {
    const end = this.state.acknowledged.get(id) ?? 0
    return { term: this.state.terms.termBefore(end), end }
  }

  /** Whether another node could take over from this one, which leads: it has not said that it is unfit. */
  isPeerFit(id: NodeId): boolean {
    return this.leadership?.isFit(id) === true
  }

  /** Whether this node is sure to be the only leader, and knows everything that is committed. */
  mayServe(nowMs: number): boolean {
    const { leadership } = this
    return leadership?.hasCommitted === true && nowMs < leadership.leaseUntilMs
  }

  /** Whether new entries are accepted. Like `mayServe`, but false while another node takes over. */
  mayAppend(nowMs: number): boolean {
    return this.mayServe(nowMs) && !this.leadership!.isTransferring
  }

  get nextDeadlineMs(): number {
    return this.leadership?.nextDeadlineMs ?? this.electionAtMs
  }

  /** Returns the actions that the driver has to perform, in order. */
  takeActions(): RaftAction[] {
    return this.state.actions.splice(0)
  }

  /** Without `mayTransfer`, a leader postpones the transfer that `willTransfer` announces. */
  tick(nowMs: number, mayTransfer = true): void {
    if (this.leadership !== null) {
      const reason = this.leadership.tick(nowMs, mayTransfer)
      if (reason !== null) this.becomeFollower(this.state.term, null, nowMs, reason)
    } else if (nowMs >= this.electionAtMs) this.campaign(nowMs, true, false)
  }

  /**
   * This node, the leader, has appended to its log, up to `end`. `change`: one of the new
   * records names other members, which apply at once.
   */
  appended(end: number, nowMs: number, change: MembersAt | null = null): void {
    const { leadership, state } = this
    assert(leadership !== null && end >= state.end, 'an append of no leader', end, state.end)
    state.terms.begin(state.term, state.end)
    state.end = state.completeEnd = end
    state.matched = end
    if (change !== null) {
      const isSafe = isOneStep(state.members.current, change.members)
      assert(isSafe, 'more than one voter comes or goes', change.members)
      state.members.change(change)
      leadership.membersChanged(nowMs)
    }
    leadership.advance(nowMs)
  }

  /**
   * This node, the leader, has accepted records up to `end`, and will report them with `appended` once they are written. No
   * other node takes over before it has them. To be called before each input that may let another node take over.
   */
  setAcceptedEnd(end: number): void {
    if (!this.isTransferring) this.state.accepted = end
  }

  /** The driver has performed an `append`. The last complete record in the log ends at `end`. */
  received(end: number): void {
    this.state.completeEnd = end
  }

  /**
   * The driver has dropped the bytes behind `end`, the end of a record: they were part of an
   * incomplete record, or the disk did not take them.
   */
  dropped(end: number): void {
    this.state.completeEnd = end
    this.state.dropIncompleteRecord()
  }

  /**
   * The disk has the log up to `offset`. A write that began before the log was cut must not be reported here:
   * its bytes may have been replaced by others.
   */
  stored(offset: number, nowMs: number): void {
    const { state } = this
    if (offset <= state.stored) return
    state.stored = Math.min(offset, state.end)
    if (this.leadership !== null) this.leadership.advance(nowMs)
    else {
      state.followCommit()
      if (state.leader !== null && this.last !== null) {
        this.answeredMs = nowMs
        state.send(state.leader, acceptance(state, this.last))
      }
    }
  }

  /**
   * The log begins at `offset`. Ignored as long as `offset` is above the commit: a node that has just started may not
   * know yet that everything below was committed.
   */
  maybeCompact(offset: number): void {
    const { commit, min } = this.state
    if (offset > min && offset <= commit) this.compact(offset)
  }

  /** Retention has deleted the log below `offset`. */
  compact(offset: number): void {
    const { state } = this
    assert(offset <= state.commit, 'what is not committed was deleted', offset, state.commit)
    state.min = offset
    state.terms.compact(offset)
    state.members.compact(offset)
  }

  /**
   * Lets nodes join and leave, one at a time, until the voters are those of `goal`. Returns null when
   * this is under way, or why it is not possible.
   */
  reconfigure(goal: Addresses, nowMs: number): Refusal | null {
    if (this.leadership?.hasCommitted !== true) {
      return {
        code: 'RAFT_NOT_LEADER',
        message: 'only a leader that has committed a record in its term can change the members',
      }
    }
    if (Object.keys(goal).length === 0) {
      return { code: 'RAFT_NO_VOTERS', message: 'a Raft group needs at least one member' }
    }
    this.leadership.reconfigure(goal, nowMs)
    return null
  }

  transferTo(to: NodeId, nowMs: number): Refusal | null {
    if (this.leadership !== null) return this.leadership.transferTo(to, nowMs)
    return { code: 'RAFT_NOT_LEADER', message: 'only the leader can transfer leadership' }
  }

  /** Names the preferred leaders: the first of them that is connected and has the whole log takes over. */
  prefer(ids: readonly NodeId[]): void {
    this.state.preferredLeaders = ids
  }

  /**
   * Tells whether this node may lead. A node whose disk is full, failing or very slow may not, but still
   * votes, and copies the log as well as it can.
   */
  setFit(isFit: boolean, nowMs: number, reason: string): void {
    if (isFit === this.state.isFit) return
    this.state.isFit = isFit
    if (isFit || this.role === 'follower') return
    const successor = this.leadership?.bestSuccessor(nowMs) ?? null
    this.becomeFollower(this.state.term, null, nowMs, reason)
    // The lease has ended, so the group need not wait for an election timeout.
    if (successor !== null) this.state.send(successor, { kind: 'take-over', term: this.state.term })
  }

  /**
   * A node without the tables of its log gets no leadership transfer. It still stands for election, because it may have the
   * most recent log. When it wins, it replicates that log and transfers the leadership to a node that has the tables.
   */
  setHasTables(hasTables: boolean): void {
    this.state.hasTables = hasTables
  }

  /** Tells whether another node is a witness. A node may change its kind only together with losing its store. */
  setWitness(id: NodeId, isWitness: boolean): void {
    if (isWitness) this.state.witnesses.add(id)
    else this.state.witnesses.delete(id)
  }

  /** `mayUse`: a witness may stand in for a data member in commits. `acceptsLoss`: see VoteRequest. */
  setWitnessRules(mayUse: boolean, acceptsLoss: boolean): void {
    this.state.mayUseWitnesses = mayUse
    this.state.acceptsLoss = acceptsLoss
  }

  /** A witness has heard that the bytes of `term` are committed up to `end`. A leaderless node can serve them. */
  learnCommit(term: number, end: number): void {
    const { state } = this
    if (state.leader === null && term > 0 && term === state.terms.lastTerm)
      state.commitTo(Math.min(end, state.stored))
  }

  /**
   * Another node knows this one with another store, which is gone. That store may have had records, and have given votes,
   * on which other nodes rely. The call has no effect once the new store has had everything that was committed.
   */
  markStoreLost(): void {
    const { state } = this
    if (state.isNew && !state.isDoubtful) state.setDoubtful(true)
  }

  /**
   * Another node has seen a later state of this store, which was restored from a backup or has lost synced writes. The node
   * has forgotten acknowledgements and votes, and is treated like one that has lost its store.
   */
  markStoreOlder(nowMs: number): void {
    const { state } = this
    state.isNew = true
    state.commitGoal = 0
    state.hasTakenPart = false
    // The restored vote may not be the last one: it must neither make this node count for a leader, nor be given again.
    state.vote = state.options.id
    state.setDoubtful(true)
    if (this.role !== 'follower')
      this.becomeFollower(
        state.term,
        null,
        nowMs,
        'the store of this member was restored to an older state',
      )
  }

  /**
   * The group is new: since this node started, every member has said that its log is empty. A node with an empty log starts
   * doubtful, because it cannot tell a new group from a lost disk. This call ends that doubt.
   */
  bootstrap(): void {
    const { state } = this
    if (!state.isDoubtful || state.end > 0) return
    state.hasTakenPart = true
    state.setDoubtful(false)
  }

  disconnected(id: NodeId): void {
    this.leadership?.disconnected(id)
  }

  /** A part of a large message has arrived. If its sender leads, that postpones the election. Causes no action. */
  receiving(from: NodeId, nowMs: number): void {
    if (this.state.leader !== from) return
    this.heardMs = nowMs
    this.resetElectionTimer(nowMs)
  }

  /** A follower cannot answer yet. That keeps its leader from stepping down, but extends no lease. Causes no action. */
  followerWaits(from: NodeId, wait: Wait, nowMs: number): void {
    this.leadership?.handleWait(from, wait, nowMs)
  }

  receive(from: NodeId, message: RaftMessage, nowMs: number): void {
    if (message.kind === 'vote-request') {
      this.handleVoteRequest(from, message, nowMs)
      return
    }
    const refusal = refusalOf(this.state, from, message)
    if (refusal !== null) {
      this.state.actions.push({ kind: 'refuse', peer: from, ...refusal })
      return
    }
    if (message.term > this.state.term) {
      // A granted pre-vote names the term in which the voter would vote. No node needs to be in that term yet.
      if (message.kind !== 'vote' || !message.isPre || !message.isGranted) {
        this.becomeFollower(message.term, null, nowMs, `${from} has a higher term`)
      }
    } else if (message.term < this.state.term) {
      this.rejectStaleTerm(from, message)
      return
    }
    switch (message.kind) {
      case 'vote':
        this.handleVote(from, message, nowMs)
        break
      case 'append':
      case 'restart':
      case 'mark':
        this.handleAppend(from, message, nowMs)
        break
      case 'append-answer':
        this.leadership?.handleAppendAnswer(from, message, nowMs)
        break
      case 'take-over':
        if (this.state.isVoter && this.state.isFit) this.campaign(nowMs, false, true)
        break
      default:
        unreachable(message)
    }
  }

  /** Answers a leader of an old term, so that it hears of the later one. */
  private rejectStaleTerm(from: NodeId, message: RaftMessage): void {
    if (message.kind !== 'append' && message.kind !== 'restart' && message.kind !== 'mark') return
    const { term } = this.state
    const about = { isAccepted: false, from: message.from, stored: 0, hintTerm: 0, hintEnd: 0 }
    this.state.send(from, { kind: 'append-answer', term, sentMs: message.sentMs, ...about })
  }

  private handleAppend(from: NodeId, message: Append | Restart | Mark, nowMs: number): void {
    const { state } = this
    if (message.kind === 'append' && conflictsWithCommitted(state, message)) {
      this.refuseLeader(from, nowMs)
      return
    }
    if (state.leader !== from) this.becomeFollower(state.term, from, nowMs, `${from} leads`)
    this.receiving(from, nowMs)
    if (message.kind === 'mark') {
      state.send(from, followMark(state, message))
      return
    }
    this.last = message
    const answer =
      message.kind === 'append' ? followLog(state, message) : restartLog(state, message)
    // When the disk has the new bytes, another answer tells so. Without a slow disk, that one is enough.
    const isFollowed = answer.isAccepted && message.kind === 'append' && message.length > 0
    const isSoon = nowMs < this.answeredMs + state.options.noticeMs
    if (isFollowed && isSoon && answer.stored < state.matched) return
    this.answeredMs = nowMs
    state.send(from, answer)
  }

  /** Whether the leader of this term lacks records that are committed here. */
  get refusesLeader(): boolean {
    return this.refusedTerm === this.state.term
  }

  /**
   * Does not answer a leader that would replace committed records, so that another node is elected. Its clients would lose
   * messages otherwise.
   */
  private refuseLeader(from: NodeId, nowMs: number): void {
    const { state } = this
    if (this.refusedTerm === state.term) return
    this.refusedTerm = state.term
    const reason = `the log of ${from} conflicts with committed records of this member`
    if (state.leader === null) this.emitRole(reason)
    else this.becomeFollower(state.term, null, nowMs, reason)
  }

  private handleVoteRequest(from: NodeId, request: VoteRequest, nowMs: number): void {
    const { state } = this
    const { isPre, isTransfer, term } = request
    const hasLeader = this.leadership !== null || nowMs < this.heardMs + state.options.electionMs
    // While the leader may rely on its lease, this node helps no other node to be elected,
    // unless the leader itself hands over.
    const isInLease = hasLeader && !isTransfer
    if (!isInLease && !isPre && term > state.term) {
      this.becomeFollower(term, null, nowMs, `${from} requests votes for a higher term`)
    }
    const isFree = isPre
      ? term > state.term
      : term === state.term && (state.vote === null || state.vote === from)
    const qualifies = state.options.isWitness === true ? isEligible : isUpToDate
    const isGranted = !isInLease && isFree && qualifies(state, request)
    if (isGranted && !isPre) {
      state.hasTakenPart = true
      state.save(term, from)
      this.resetElectionTimer(nowMs)
    }
    const { isDoubtful } = state
    const vote = { isPre, isGranted, isDoubtful, term: isGranted ? term : state.term }
    state.send(from, { kind: 'vote', ...vote })
  }

  private handleVote(from: NodeId, vote: Vote, nowMs: number): void {
    const { candidacy } = this
    if (candidacy === null) return
    candidacy.recordVote(from, vote)
    if (candidacy.isLost)
      this.becomeFollower(this.state.term, null, nowMs, 'a quorum has rejected the vote request')
    else if (candidacy.isWon) this.handleElectionWon(candidacy, nowMs)
  }

  private campaign(nowMs: number, isPre: boolean, isTransfer: boolean): void {
    const { state } = this
    if (!state.isVoter || !state.isFit) {
      // The driver must hear that the leader is gone: it may not take another node's messages until then.
      this.becomeFollower(
        state.term,
        null,
        nowMs,
        'no leader was heard within the election timeout',
      )
      return
    }
    state.dropIncompleteRecord()
    state.leader = null
    this.resetElectionTimer(nowMs)
    if (!isPre) state.save(state.term + 1, state.options.id)
    this.candidacy = new Candidacy(state, isPre, isTransfer)
    this.emitRole(
      isTransfer
        ? 'the leader transfers leadership to this member'
        : 'no leader was heard within the election timeout',
    )
    if (this.candidacy.isWon) this.handleElectionWon(this.candidacy, nowMs)
  }

  private handleElectionWon({ hasQuorum, isPre }: Candidacy, nowMs: number): void {
    if (isPre) {
      this.campaign(nowMs, false, false)
      return
    }
    const { state } = this
    this.candidacy = null
    this.wasElectedInDoubt = !hasQuorum
    state.leader = state.options.id
    state.matched = state.end
    this.leadership = new Leadership(state, nowMs)
    this.emitRole('a quorum has voted for this member')
    state.actions.push({ kind: 'lead', term: state.term })
  }

  private becomeFollower(term: number, leader: NodeId | null, nowMs: number, reason: string): void {
    const { state } = this
    const isSame = this.role === 'follower' && term === state.term && leader === state.leader
    if (!isSame) state.dropIncompleteRecord()
    if (term > state.term) state.save(term, null)
    this.candidacy = null
    this.leadership = null
    state.leader = leader
    // Only the committed part of this log is sure to agree with the log of any leader.
    state.matched = state.commit
    this.last = null
    this.resetElectionTimer(nowMs)
    if (!isSame) this.emitRole(reason)
  }

  private resetElectionTimer(nowMs: number): void {
    const { electionMs, graceMs } = this.state.options
    this.electionAtMs = nowMs + electionMs * (1 + this.random())
    if (this.state.leader !== null) this.electionAtMs += graceMs?.() ?? 0
  }

  private emitRole(reason: string): void {
    const { leader, term } = this.state
    this.state.actions.push({ kind: 'role', role: this.role, term, leader, reason })
  }
}
