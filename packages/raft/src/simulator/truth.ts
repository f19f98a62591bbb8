import { demand } from '@apogee/base/testing/breach'
import { type NodeId, quorumOf } from '../core/members.ts'
import type { Entry, SimRaftNode } from './sim-node.ts'

/**
 * The facts that no node may contradict: which entries are committed, and who leads in each term. A node's log is compared
 * once: `agreedEnd` tells how far, and the node reports if it cuts or replaces a part below.
 */
export class Truth {
  /** By offset. */
  private readonly committedEntries: Entry[] = []
  /** For each term in which entries were committed: the end of what was committed until then. */
  private readonly ends: { readonly term: number; end: number }[] = []
  /** When the leader of each term first lacked a commit, by its own clock. */
  private readonly staleMs = new Map<number, number>()
  private readonly leaders = new Map<number, NodeId>()

  get end(): number {
    return this.committedEntries.length
  }

  /** `node` says that its log is committed up to `offset`. `nodes`: the whole group. */
  committed(node: SimRaftNode, offset: number, nodes: readonly SimRaftNode[]): void {
    const { committedEntries } = this
    const before = this.end
    demand(offset <= node.end, 'more is committed than the log has', node.id, offset, node.end)
    for (let place = node.agreedEnd; place < offset; place++) {
      const entry = node.at(place)!
      if (place === committedEntries.length) committedEntries.push(entry)
      else this.checkSame(node, place)
    }
    node.agreedEnd = Math.max(node.agreedEnd, offset)
    if (this.end > before) this.checkNews(node, nodes)
    else if (node.core!.role !== 'leader') {
      demand(offset <= node.storedEnd, 'a follower commits what its disk lacks', node.id, offset)
    }
  }

  /** A leader has committed entries: the last one is of its own term, and on the disks of a majority. */
  private checkNews(leader: SimRaftNode, nodes: readonly SimRaftNode[]): void {
    const { members, term } = leader.core!
    const last = this.committedEntries.at(-1)!
    demand(last.term === term, 'an entry of an older term is committed alone', leader.id, this.end)
    let copies = 0
    for (const node of nodes) {
      const isThere = node.storedEnd >= this.end && (node.at(this.end - 1) ?? last) === last
      const isMarked =
        node.mark.term > term || (node.mark.term === term && node.mark.end >= this.end)
      // A leader that reports no degradation must have a quorum of data members.
      if (node.isWitness && isMarked && leader.core!.marks?.isDegraded !== true) continue
      if (members.voters.includes(node.id) && (isThere || isMarked || node.damages > 0)) copies++
    }
    const needed = quorumOf(members)
    demand(copies >= needed, 'too few disks have what is committed', leader.id, copies, needed)
    if (this.ends.at(-1)?.term === term) this.ends.at(-1)!.end = this.end
    else this.ends.push({ term, end: this.end })
  }

  /**
   * A leader has everything that was committed in earlier terms. It may lack entries of later terms: when votes arrive
   * late, other nodes may have elected the next leader already.
   */
  leads(node: SimRaftNode, term: number, nodes: readonly SimRaftNode[]): void {
    const other = this.leaders.get(term)
    // A term may have a second leader if the first leader lost its disk before any other node had its entries. The group
    // then bootstraps again, and may reuse the term.
    const isTraceless =
      this.end === 0 &&
      nodes.some(({ damages, id }) => id === other && damages > 0) &&
      nodes.every((one) => one === node || one.end === 0)
    const isOnly = other === undefined || other === node.id || isTraceless
    demand(isOnly, 'two leaders in one term', term, other)
    this.leaders.set(term, node.id)
    const needed = this.ends.findLast((past) => past.term < term)?.end ?? 0
    demand(node.end >= needed, 'a leader lacks what is committed', node.id, node.end, needed)
    for (let place = node.agreedEnd; place < needed; place++) this.checkSame(node, place)
    node.agreedEnd = Math.max(node.agreedEnd, needed)
  }

  /** An operator gives up the committed entries that `kept` lacks. */
  keepOnly(kept: SimRaftNode, nodes: readonly SimRaftNode[]): void {
    let end = kept.agreedEnd
    while (end < this.end && kept.at(end) === this.committedEntries[end]) end++
    this.committedEntries.length = end
    for (const past of this.ends) past.end = Math.min(past.end, end)
    for (const node of nodes) node.agreedEnd = Math.min(node.agreedEnd, end)
  }

  /** A node that serves reads must know everything that was ever committed. */
  serves(node: SimRaftNode): void {
    const known = node.core!.commit
    demand(known >= this.end, 'a stale leader serves', node.id, known)
  }

  /** A leader answers a request once its lease covers that moment, so no lease may cover one at which it was stale. */
  confirms({ core, id, nowMs }: SimRaftNode): void {
    const { commit, leaseUntilMs, term } = core!
    if (leaseUntilMs === Number.NEGATIVE_INFINITY) return
    if (commit < this.end && !this.staleMs.has(term)) this.staleMs.set(term, nowMs)
    const staleMs = this.staleMs.get(term) ?? Number.POSITIVE_INFINITY
    demand(leaseUntilMs <= staleMs, 'a stale leader is confirmed', id)
  }

  private checkSame(node: SimRaftNode, offset: number): void {
    const entry = this.committedEntries[offset]
    const mine = node.at(offset)
    const isSame = entry !== undefined && mine?.id === entry.id && mine.term === entry.term
    demand(isSame, 'a committed entry has changed', node.id, offset)
  }
}
