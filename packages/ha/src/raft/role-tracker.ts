import { assert, type Logger } from '@apogee/base'
import type { NodeId, RaftAction, RaftCore, RaftRole } from '@apogee/raft'
import type { RaftLog } from '@apogee/store'
import type { Admission } from './admission.ts'
import type { Eligibility } from './eligibility.ts'
import type { FollowerLog } from './follower-log.ts'
import type { Peers } from './peers.ts'
import type { RaftRecords } from './raft-records.ts'
import { RoleLog } from './role-log.ts'

interface RoleTrackerDeps {
  readonly id: NodeId
  readonly admission: Admission
  readonly copy: FollowerLog
  readonly core: RaftCore
  readonly eligibility: Eligibility
  readonly log: Logger
  readonly peers: Peers
  readonly raftLog: RaftLog
  readonly records: RaftRecords
  /** See RaftNodeDeps. */
  readonly committedIn: (tookMs: number) => void
}

/** Applies the role changes of the core to the log and the connections, and tracks what a leader has written. */
export class RoleTracker {
  /** See RaftNode. */
  isLeading = false
  elections = 0
  leaderChanges = 0
  private readonly deps: RoleTrackerDeps
  private readonly roleLog: RoleLog
  /** The last `role` action. The core may be ahead of it while its actions wait for the disk. */
  private role: RaftRole = 'follower'
  private term = 0
  private lastLeader: NodeId | null = null
  /** Whether, since this node started, another node has been the leader or this node has committed as the leader. */
  private hasSeenLeader = false
  /** End of what this node has written as the leader, and may have sent to others. */
  private ledEnd = -1
  /** The write whose time to commit is being measured. */
  private measured: { readonly end: number; readonly atMs: number } | null = null
  private committedMs = 0

  constructor(deps: RoleTrackerDeps) {
    this.deps = deps
    this.roleLog = new RoleLog(deps.log)
  }

  change({ leader, reason, role, term }: RaftAction & { kind: 'role' }, nowMs: number): void {
    const { admission, copy, eligibility, id, peers, raftLog, records } = this.deps
    const { replication } = raftLog
    const wasLeader = this.role === 'leader'
    assert(term >= this.term, 'a role change lowers the term', term, this.term)
    assert(role !== 'leader' || this.role === 'candidate', 'a leader was no candidate', this.role)
    assert(role !== 'leader' || leader === id, 'a leader names another leader', leader)
    assert(!wasLeader || role === 'follower', 'a leader skips the follower role', role)
    this.role = role
    this.term = term
    this.measured = null
    if (role === 'candidate') this.elections++
    if (leader !== null && leader !== this.lastLeader) {
      this.lastLeader = leader
      this.leaderChanges++
    }
    if (leader !== null) {
      this.hasSeenLeader ||= leader !== id
      peers.ledBy(leader)
      admission.ledBy(leader)
    }
    copy.version++
    peers.dropQueued()
    records.forgetChange()
    this.roleLog.write({ role, term, leader, reason })
    if (wasLeader) {
      this.isLeading = false
      raftLog.follow()
      // Only written bytes were sent to other nodes. The rest exists nowhere else, and is cut off.
      if (replication.appended > this.ledEnd) copy.truncateNow(this.ledEnd)
    } else replication.replica.reset()
    const { isDeferring, isRetiring } = eligibility
    if ((isRetiring || isDeferring) && role === 'follower') eligibility.check(nowMs)
  }

  /** Appends the first record of a term that this node has won. */
  beginTerm(term: number, nowMs: number, wallMs: number, hasAcceptedLoss: boolean): void {
    const { id, raftLog, records } = this.deps
    assert(this.role === 'leader' && term === this.term, 'a term begins without its leader', term)
    assert(!this.isLeading, 'a leader serves before its term has begun', term)
    this.ledEnd = raftLog.replication.appended
    const isFirstLeader = !this.hasSeenLeader
    records.appendTerm(term, id, nowMs, wallMs, { hasAcceptedLoss, isFirstLeader })
  }

  /** On the leader: tells the core what has been written since the last call. */
  reportWritten(nowMs: number): void {
    const { core, raftLog, records } = this.deps
    const { written } = raftLog.replication
    if (written <= this.ledEnd || !core.mayGrow) return
    this.ledEnd = written
    this.measured ??= { end: written, atMs: nowMs }
    core.appended(written, nowMs, records.takeWrittenChange(written))
  }

  /** How long written bytes have waited without any progress of the commit. */
  stuckMs(nowMs: number): number {
    const { measured } = this
    return measured === null ? 0 : nowMs - Math.max(measured.atMs, this.committedMs)
  }

  committed(commit: number, nowMs: number): void {
    const { measured } = this
    this.committedMs = nowMs
    this.hasSeenLeader ||= this.role === 'leader'
    if (measured === null || commit < measured.end) return
    this.measured = null
    this.deps.committedIn(nowMs - measured.atMs)
  }
}
