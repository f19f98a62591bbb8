import { ApogeeError } from '@apogee/base'
import type { Done } from '@apogee/env'
import type { Members, MembersAt, NodeId, RaftAction, RaftCore, TermStart } from '@apogee/raft'
import type { RaftLog } from '@apogee/store'
import { mayLackCommits } from './majority-loss.ts'
import type { PersistentState } from './state-files.ts'

interface RaftRecordsDeps {
  readonly core: RaftCore
  readonly raftLog: RaftLog
  readonly persistent: PersistentState
  /** A save has ended, so the node may be able to continue. */
  readonly onSaved: () => void
  /** The node's state could not be saved. It must stop, since it cannot keep its promises to the group any more. */
  readonly failed: (error: ApogeeError) => void
}

/**
 * Writes down which terms and members the log has. A leader appends a record for its term, and one for each change of the
 * members. The files of the node's state name a term and members before any byte of them is appended: otherwise a crash
 * could leave bytes whose term is not known.
 */
export class RaftRecords {
  private readonly deps: RaftRecordsDeps
  /** The record that changes the members, from when it is appended until it is written. */
  private change: MembersAt | null = null
  private saves = 0

  constructor(deps: RaftRecordsDeps) {
    this.deps = deps
    deps.raftLog.addWriter((done) => deps.persistent.files.afterWrites(() => done()))
  }

  /** Whether the node waits for its state to become durable. */
  get isSaving(): boolean {
    return this.saves > 0
  }

  /** Saves the node's state outside the event loop. */
  startSave(...[state, about]: Parameters<PersistentState['save']>): void {
    this.saves++
    this.deps.persistent.save(state, about, this.saved)
  }

  /** Whether the state that `action` relies on is durable. If not, `onSaved` follows. */
  prepare(action: RaftAction | undefined): boolean {
    const { core, persistent, raftLog } = this.deps
    // A leader steps down without waiting for its disk.
    if (action?.kind === 'role' && action.role === 'follower') return true
    if (this.isSaving || action === undefined) return !this.isSaving
    if (action.kind === 'append' || action.kind === 'lead') {
      const from = raftLog.replication.appended
      const terms =
        action.kind === 'lead' ? [...core.terms, { term: action.term, from }] : core.terms
      const members = core.memberChanges
      if (!persistent.knows(terms, members)) this.startSave(core, { terms, members })
    } else if (persistent.files.isWriting && ['change', 'restart'].includes(action.kind)) {
      // These actions save synchronously.
      this.startSave(core)
    }
    return !this.isSaving
  }

  private readonly saved: Done = (error) => {
    this.saves--
    if (error === null) this.deps.onSaved()
    else this.fail(error)
  }

  private fail(cause: Error): void {
    const message = `the Raft state (term, vote and members) could not be saved: ${cause.message}`
    this.deps.failed(new ApogeeError('RAFT_STATE_NOT_SAVED', message, { cause }))
  }

  /** The terms of the log as the files of the node's state have them. */
  get savedTerms(): readonly TermStart[] {
    return this.deps.persistent.terms
  }

  /** Saves the node's state synchronously. Returns false when that has failed. */
  save(...state: Parameters<PersistentState['save']>): boolean {
    try {
      this.deps.persistent.save(...state)
      return true
    } catch (cause) {
      this.fail(cause as Error)
      return false
    }
  }

  /** Saves the terms and members of the log if they are new. Returns false when that has failed: then append nothing. */
  saveTermsAndMembers(
    terms: readonly TermStart[] = this.deps.core.terms,
    members: readonly MembersAt[] = this.deps.core.memberChanges,
  ): boolean {
    const { core, persistent } = this.deps
    if (persistent.knows(terms, members)) return true
    return this.save(core, { terms, members })
  }

  /** Begins a term of this node as the leader. Once the record is committed, so is everything before it. */
  appendTerm(
    term: number,
    leader: NodeId,
    nowMs: number,
    wallMs: number,
    { hasAcceptedLoss, isFirstLeader }: { hasAcceptedLoss: boolean; isFirstLeader: boolean },
  ): void {
    const { core, raftLog } = this.deps
    // The commit of this record ends the members' doubt, so a later leader could not tell that there was a loss.
    // A leader that lacks records also reports a loss, because it may not know their queue offsets and would reuse them.
    const hasLoss = hasAcceptedLoss || mayLackCommits(core) || raftLog.lacksRecords
    const loss = hasLoss ? { lossAtMs: wallMs } : {}
    // If this node has seen no leader since it started, the whole group may have restarted, possibly from older snapshots
    // of its volumes. The term record says so, and the brokers then check the positions of consumers.
    const start = isFirstLeader && core.terms.length > 0 ? { startAtMs: wallMs } : {}
    const about = JSON.stringify({ term, leader, voters: core.members.voters, ...loss, ...start })
    if (raftLog.append(Buffer.from(`term\n${about}`))) return
    core.setFit(false, nowMs, 'the commit log of this member is not writable')
  }

  /** Appends a change of the members. When the log takes nothing, the core asks for the change again later. */
  appendMembers(members: Members): void {
    const { core, raftLog } = this.deps
    if (core.role !== 'leader' || this.change !== null) return
    const change = { from: raftLog.replication.appended, members }
    if (!this.saveTermsAndMembers(core.terms, [...core.memberChanges, change])) return
    if (raftLog.append(Buffer.from(`members\n${JSON.stringify(members)}`))) this.change = change
  }

  /** Returns the change of the members whose record lies below `written`, once; null: there is none. */
  takeWrittenChange(written: number): MembersAt | null {
    const { change } = this
    if (change === null || change.from >= written) return null
    this.change = null
    return change
  }

  /** Forgets a change that is not written yet: the node's role has ended, and with it this part of the log. */
  forgetChange(): void {
    this.change = null
  }
}
