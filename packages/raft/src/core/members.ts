/** A broker of the group: dLegerSelfId. */
export type NodeId = string

/** host:port at which the other nodes reach each node. The core only passes it on. */
export type Addresses = Readonly<Record<NodeId, string>>

/**
 * The members of a group. Voters elect leaders, and what a majority of them has stored is
 * committed. Learners only copy the log.
 */
export interface Members {
  readonly voters: readonly NodeId[]
  readonly learners: readonly NodeId[]
  readonly addresses?: Addresses
  /**
   * The voters that the group is to have; absent once it has them. Until then, each leader
   * changes one node after the other.
   */
  readonly goal?: Addresses
}

/**
 * Members that apply from an offset of the log on. They apply as soon as their record is
 * appended, not only once it is committed.
 */
export interface MembersAt {
  readonly from: number
  readonly members: Members
}

export const quorumOf = ({ voters }: Members): number => Math.floor(voters.length / 2) + 1

/** One array for all calls, since a leader makes several for each message that arrives. */
const marks: number[] = []

/** Returns the highest value that a majority of the voters has reached: of 900, 700 and 400, that is 700. */
export function reachedByMajority(members: Members, markOf: (id: NodeId) => number): number {
  const { voters } = members
  for (let i = 0; i < voters.length; i++) {
    const mark = markOf(voters[i]!)
    let at = i
    for (; at > 0 && marks[at - 1]! < mark; at--) marks[at] = marks[at - 1]!
    marks[at] = mark
  }
  return voters.length === 0 ? Number.NEGATIVE_INFINITY : marks[quorumOf(members) - 1]!
}

/**
 * Whether a change adds or removes at most one voter. Then every majority of the old voters shares a node with every
 * majority of the new ones. Without a shared node, each of the two could elect a leader of its own.
 */
export function isOneStep(old: Members, next: Members): boolean {
  const gone = old.voters.filter((id) => !next.voters.includes(id)).length
  const come = next.voters.filter((id) => !old.voters.includes(id)).length
  return gone + come <= 1 && next.voters.length > 0
}

/**
 * Returns the next step from `members` to the voters of `goal`; null: there is none at the moment. Each step adds or
 * removes one node, so that a majority before the step and a majority after it always share a node:
 *
 *     new node → learner, copies the log → level with the others → voter → an old voter goes
 *
 * On the way the group never has fewer voters than the smaller of the old group and the new one. `leader` itself
 * stays: another node must lead to remove it.
 */
export function nextMembers(
  members: Members,
  goal: Addresses,
  leader: NodeId,
  isCaughtUp: (id: NodeId) => boolean,
): Members | null {
  const { learners, voters } = members
  const addresses = { ...members.addresses, ...goal }
  const step = (changes: Partial<Members>): Members =>
    normalizeMembers({ voters, learners, addresses, ...changes }, goal)

  const unwanted = learners.find((id) => !(id in goal))
  if (unwanted !== undefined) return step({ learners: without(learners, unwanted) })
  const missing = Object.keys(goal).find((id) => !voters.includes(id) && !learners.includes(id))
  if (missing !== undefined) return step({ learners: [...learners, missing] })
  const ready = learners.find(isCaughtUp)
  if (ready !== undefined) {
    return step({ voters: [...voters, ready], learners: without(learners, ready) })
  }
  const extra = voters.find((id) => !(id in goal) && id !== leader)
  if (extra !== undefined && learners.length === 0) return step({ voters: without(voters, extra) })
  const same = step({})
  return isSame(same, members) ? null : same
}

/**
 * Returns the members as their record names them: with the goal until it is reached, and
 * without the addresses of nodes that have left.
 */
function normalizeMembers(members: Members, goal: Addresses): Members {
  const { learners, voters } = members
  const isReached =
    learners.length === 0 &&
    voters.every((id) => id in goal) &&
    Object.keys(goal).every((id) => voters.includes(id))
  const here = [...voters, ...learners]
  const addresses = Object.fromEntries(here.map((id) => [id, members.addresses?.[id] ?? '']))
  return { voters, learners, addresses, ...(isReached ? {} : { goal }) }
}

function isSame(a: Members, b: Members): boolean {
  return sameAddresses(a.addresses, b.addresses) && sameAddresses(a.goal, b.goal)
}

export function sameAddresses(a: Addresses = {}, b: Addresses = {}): boolean {
  const ids = Object.keys(a)
  return ids.length === Object.keys(b).length && ids.every((id) => a[id] === b[id])
}

function without(ids: readonly NodeId[], gone: NodeId): NodeId[] {
  return ids.filter((id) => id !== gone)
}

/**
 * The members of the group in each part of the log. When a part of the log is cut off, the members before it apply again.
 */
export class MembersTable {
  private changes: readonly MembersAt[]

  /** `changes` must not be empty. Its first entry also applies to everything before it. */
  constructor(changes: readonly MembersAt[]) {
    this.changes = changes
  }

  /** Returns the whole table, to be stored. */
  get entries(): readonly MembersAt[] {
    return this.changes
  }

  get current(): Members {
    return this.changes.at(-1)!.members
  }

  /** Offset of the record that names the current members. */
  get changedAt(): number {
    return this.changes.at(-1)!.from
  }

  /** Returns the members that apply to the bytes that end at `offset`. */
  before(offset: number): Members {
    const found = this.changes.findLast(({ from }) => from < offset) ?? this.changes[0]!
    return found.members
  }

  /** Returns the members that begin to apply with the byte at `offset`; null: they do not change there. */
  beginningAt(offset: number): Members | null {
    // No record names the founders, and the configuration of an empty node may name others.
    if (offset === 0 && this.changedAt < 0) return this.current
    return this.changes.find(({ from }) => from === offset)?.members ?? null
  }

  /** Returns the offset of the first change behind `offset`, or `end` when there is none. */
  changeAfter(offset: number, end: number): number {
    return this.changes.find(({ from }) => from > offset)?.from ?? end
  }

  change(next: MembersAt): void {
    this.changes = [...this.changes, next]
  }

  /** Replaces the whole table: the log begins anew. */
  restart(first: MembersAt): void {
    this.changes = [first]
  }

  /** The leader names the founders of the group. A node that knows them already keeps its own addresses for them. */
  foundedBy(members: Members): void {
    const { voters } = this.current
    const isKnown =
      voters.length === members.voters.length && voters.every((id) => members.voters.includes(id))
    if (!isKnown) this.restart({ from: -1, members })
  }

  truncate(to: number): void {
    const left = this.changes.filter(({ from }) => from < to)
    this.changes = left.length === 0 ? this.changes.slice(0, 1) : left
  }

  compact(offset: number): void {
    const first = this.changes.findLastIndex(({ from }) => from <= offset)
    if (first > 0) this.changes = this.changes.slice(first)
  }
}
