import type { RaftState } from './state.ts'

/**
 * The progress of another node, as far as its leader knows it, and the choice of what to send next. Until the
 * leader knows where the two logs agree, it probes: it sends one message and waits for the answer. After that it
 * sends as many messages as the window allows.
 *
 * Invariants: `match <= next`, and at most one probe is unanswered. `match` falls only when the node may have lost what it
 * had stored.
 */
export class Progress {
  /** Offset up to which the node has stored the leader's log. */
  match = 0
  /** Offset of the next bytes to send. */
  next: number
  /**
   * Bytes that the node holds of an incomplete record. It can store only whole records, so these bytes do not count against
   * the window: a record that is larger than the window would never be completed otherwise.
   */
  incomplete = 0
  /** Whether the node could lead, as far as it has told. */
  isFit = true
  hasAnswered = false
  /** See RaftState.countsForQuorum, as far as the node has told. */
  countsForQuorum = true
  /** For a witness: the last mark that was sent. */
  sentMark = 0
  /** When the node last answered, or said what its answer waits for. */
  lastHeardMs: number
  /** When the latest answer arrived. */
  lastAnswerMs: number
  /** When the leader sent the latest message that the node has answered. */
  answeredMs: number = Number.NEGATIVE_INFINITY
  lastSentMs: number = Number.NEGATIVE_INFINITY
  /** When the node must know of the latest commit, unless a message tells it before; Infinity: it knows. */
  noticeAtMs: number = Number.POSITIVE_INFINITY
  /** The latest time at which the commit was an offset that the node has stored by now. */
  caughtUpMs: number = Number.NEGATIVE_INFINITY
  /** The commit that the node has to store next for `caughtUpMs` to advance, and when the leader had it. */
  private awaitedCommit = 0
  private awaitedMs = Number.NEGATIVE_INFINITY
  private isProbing = true
  /** Offset of the probe that waits for its answer; −1: there is none. */
  private probeAt = -1

  constructor(end: number, nowMs: number) {
    this.next = end
    this.lastHeardMs = this.lastAnswerMs = nowMs
  }

  /** The logs agree at `from`, and the node has stored the leader's log up to `stored`. */
  handleAccepted(from: number, stored: number): void {
    if (from === this.probeAt) {
      this.isProbing = false
      this.probeAt = -1
    }
    this.match = Math.max(this.match, stored)
    this.next = Math.max(this.next, this.match)
  }

  /** Must be called whenever `match` or the commit has risen. */
  trackCommit(commit: number, nowMs: number): void {
    if (this.match < this.awaitedCommit) return
    this.caughtUpMs = this.match >= commit ? nowMs : this.awaitedMs
    this.awaitedCommit = commit
    this.awaitedMs = nowMs
  }

  /** The logs do not agree at `from`, but may at `hint`. Answers to messages from before the probe are ignored. */
  handleRejected(from: number, hint: number): void {
    const isNews = this.isProbing ? from === this.probeAt : from > this.match
    if (!isNews) return
    // The node lacks what it had stored: its store was set back, and a late answer of its last process has raised `match`.
    if (from <= this.match) this.match = 0
    this.next = Math.max(this.match, Math.min(hint, from))
    this.isProbing = true
    this.probeAt = -1
  }

  /**
   * The connection was lost, and the messages on their way with it. The node may have restarted with a shorter log, so that
   * what it had stored must be confirmed again.
   */
  handleDisconnect(): void {
    this.next = this.match
    this.match = 0
    this.caughtUpMs = Number.NEGATIVE_INFINITY
    this.incomplete = 0
    this.isProbing = true
    this.probeAt = -1
  }

  /** The probe was not answered until the next heartbeat: lets it be sent again. */
  probeAgain(): void {
    if (this.probeAt < 0) return
    this.next = this.probeAt
    this.probeAt = -1
  }

  /** Whether a message may be sent at the moment. */
  get canSend(): boolean {
    return this.probeAt < 0
  }

  /** How many bytes the next message has, all of one term and of the same members. */
  sendSize({ end, members, options, terms }: RaftState): number {
    const { next } = this
    const inWindow = options.windowBytes + this.incomplete - (next - this.match)
    const inTerm = terms.endOf(terms.termAt(next), end) - next
    const unchanged = members.changeAfter(next, end) - next
    return Math.max(0, Math.min(end - next, inTerm, unchanged, options.frameBytes, inWindow))
  }

  sent(bytes: number, nowMs: number): void {
    if (this.isProbing) this.probeAt = this.next
    this.next += bytes
    this.lastSentMs = nowMs
    this.noticeAtMs = Number.POSITIVE_INFINITY
  }
}
