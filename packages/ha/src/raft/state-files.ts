import { assert } from '@apogee/base'
import { applyNow, type Disk, type DiskChange, type DiskError, type Done } from '@apogee/env'
import type { Addresses, MembersAt, NodeId, RaftCore, TermStart } from '@apogee/raft'
import { readWhole } from '@apogee/store'
import { isTermAlone, termAlone } from './log-summary.ts'
import {
  encodeState,
  mayLackLatest,
  mirrorPath,
  newestOf,
  outdatedOf,
  readCopies,
  statePath,
} from './state-copies.ts'

/** The source of a node's tables, and the log offset at which they were complete: see TableOrigin. */
export interface TablesAt {
  readonly source: 'group' | 'master' | 'slave' | 'none'
  readonly at: number
  /** With `none`: the tables were complete, but a damaged file or record has made them unverifiable. */
  readonly isDamaged?: boolean
}

/** The role in which a store has last written its tables; `empty`: it has neither messages nor topics nor groups. */
export type StoreRole = 'master' | 'slave' | 'empty'

/** The state that only a witness stores. The term of its mark is the only entry of `terms`. */
export interface WitnessState {
  /** The offset of the mark, and the leader that sent it. */
  offset: number
  markedBy: NodeId | null
  hasTakenPart: boolean
  replicaSet: string | null
}

/** The state that a node must not lose in any crash. */
interface StoredState {
  readonly term: number
  readonly vote: NodeId | null
  readonly terms: readonly TermStart[]
  /** The members of the group in each part of the log; absent in the files of early versions. */
  readonly members?: readonly MembersAt[]
  /** See `Restored` in the package raft. */
  readonly isDoubtful?: boolean
  /** dLegerPeers when this was written. An address that differs from it at a start has been changed since. */
  readonly peers?: Addresses
  /** The broker has run without its group: from this offset on, no group has decided about the log. */
  readonly alone?: number
  /** See PersistentState. Absent in the files of earlier versions. */
  readonly store?: number
  readonly stores?: Stores
  readonly isNew?: boolean
  readonly starts?: readonly number[]
  readonly lastStarts?: Stores
  readonly configured?: readonly NodeId[]
  readonly former?: readonly NodeId[]
  /** The node has had a log of the group. It stays a member of this group when its log is emptied. */
  readonly isFounded?: boolean
  /** Absent in the files of earlier versions, whose tables count as those of the group. */
  readonly tables?: TablesAt
  readonly witness?: WitnessState
}

/** The store that each other node had when it was met last: see PersistentState.store. */
type Stores = Readonly<Record<NodeId, number>>

/** A peer that has missed more starts than this cannot tell whether the store was set back. */
const STARTS_MAX = 32
const FORMER_MAX = 64

/** Loads and saves a node's state. For its files, see state-copies.ts. */
export class StateFiles {
  /** The files that `load` has found invalid, missing or outdated. */
  damagedAtLoad: readonly string[] = []
  /** Whether `load` may have returned an earlier state than the last one that was saved. */
  isLost = false
  /** Whether `load` has found neither file in the folder. */
  isFolderEmpty = false
  /** The valid files in the folder that `load` has found outdated. */
  private overruled: string[] = []
  private readonly folder: string
  private readonly disk: Disk
  private number = 0
  /** Whether the last write has succeeded. */
  private isKnown = false
  /** The state that was passed to `save` last. */
  private latest: StoredState | null = null
  /** The newest state that waits for the write under way, and the callbacks of all states that it includes. */
  private next: StoredState | null = null
  private readonly waiting: Done[] = []
  isWriting = false

  constructor(folder: string, disk: Disk) {
    this.folder = folder
    this.disk = disk
  }

  /** Returns the newest state; null: this node has never been in a group. Throws a DiskError. */
  load(wasStoppedCleanly = false): StoredState | null {
    const copies = readCopies<StoredState>(this.folder, this.disk)
    const newest = newestOf(copies)
    this.number = newest?.number ?? 0
    this.damagedAtLoad = outdatedOf(copies, newest ?? { number: 0 })
    this.isLost = mayLackLatest(copies, wasStoppedCleanly)
    const own = copies.slice(0, 2)
    this.isFolderEmpty = own.every(({ exists }) => !exists)
    this.overruled = own.flatMap(({ path, saved }) =>
      saved && this.damagedAtLoad.includes(path) ? path : [],
    )
    return newest === null ? null : newest.state
  }

  /** Copies the files of a restored folder to state-N.rejected, before saves replace them. Throws a DiskError. */
  keepOverruled(): void {
    for (const path of this.overruled) {
      const chunks = [readWhole(this.disk, path, { readOnly: true })!]
      applyNow(this.disk, [{ kind: 'replace', path: `${path}.rejected`, chunks }])
    }
  }

  /** Returns the files that no longer have what was written; none while that is not known. */
  damaged(): string[] {
    const { disk, folder, number } = this
    if (this.isWriting || !this.isKnown) return []
    try {
      return outdatedOf(readCopies(folder, disk), { number, isMirrored: true })
    } catch {
      // Several files are unreadable.
      return [statePath(folder, 0), statePath(folder, 1), mirrorPath(folder)]
    }
  }

  /** Saves the latest state twice, which replaces all files. */
  rewrite(done: Done): void {
    if (this.latest === null) return
    this.save(this.latest, (error) => {
      if (error === null) this.save(this.latest!, done)
      else done(error)
    })
  }

  /**
   * Writes and syncs the state outside the event loop. Without `done` it does so before it returns, and throws a
   * DiskError; no write may be under way then.
   */
  save(state: StoredState, done?: Done): void {
    if (done === undefined) {
      assert(!this.isWriting, 'two writes of the Raft state at once')
      this.isKnown = false
      applyNow(this.disk, this.changesFor(state).flat())
      this.isKnown = true
      this.number++
      this.next = null
      this.latest = state
      return
    }
    this.latest = state
    this.next = state
    this.afterWrites(done)
  }

  /** Calls `done` when all states so far have been written, or have failed. */
  afterWrites(done: Done): void {
    this.waiting.push(done)
    if (!this.isWriting) this.writeNext()
  }

  private writeNext(): void {
    const { next } = this
    const callbacks = this.waiting.splice(0)
    const ended: Done = (error) => {
      this.isWriting = false
      // After a failure, the next state goes to the same file again, because only the other one is sure to be whole.
      if (error === null && next !== null) this.number++
      if (next !== null) this.isKnown = error === null
      for (const done of callbacks) done(error)
      if (this.waiting.length > 0 && !this.isWriting) this.writeNext()
    }
    this.next = null
    this.isWriting = true
    if (next === null) ended(null)
    else this.writeBoth(next, ended)
  }

  private writeBoth(state: StoredState, done: Done): void {
    const errors: (DiskError | null)[] = []
    for (const changes of this.changesFor(state)) {
      const ended: Done = (error) => {
        if (errors.push(error) === 2) done(errors[0] ?? error)
      }
      this.disk.apply(changes, ended, true)
    }
  }

  /** Returns the changes for the state file, and those for the mirror. */
  private changesFor(state: StoredState): DiskChange[][] {
    const number = this.number + 1
    const chunks = [encodeState(number, state)]
    return [statePath(this.folder, number), mirrorPath(this.folder)].map((path) => {
      const changes: DiskChange[] = [{ kind: 'replace', path, chunks }]
      const folder = path.slice(0, path.lastIndexOf('/')) || '/'
      if (!this.disk.exists(path)) changes.push({ kind: 'syncDirectory', path: folder })
      return changes
    })
  }
}

/**
 * Writes down that the broker runs without its group, as a master or a slave whose log ends at `end`. Must be called
 * before anything is appended. Does nothing for a store that was never in a group. Throws a DiskError.
 */
export function leaveRaftGroup(folder: string, disk: Disk, end: number): void {
  const files = new StateFiles(folder, disk)
  const stored = files.load()
  // A slave's log may have been cut since the last start, and then ends before the offset that was written down.
  const alone = Math.min(stored?.alone ?? end, end)
  if (stored !== null && stored.alone !== alone) files.save({ ...stored, alone })
}

/**
 * Removes the state of a store that creates or joins a new group. The members remember different parts of the old group, or
 * nothing, so the old terms could rank another log above the founding member's. Throws a DiskError.
 */
export function forgetRaftGroup(folder: string, disk: Disk): void {
  const paths = [statePath(folder, 0), statePath(folder, 1), mirrorPath(folder)]
  for (const path of paths.filter((one) => disk.exists(one))) {
    disk.remove(path)
    disk.syncDirectory(path.slice(0, path.lastIndexOf('/')))
  }
}

/** Whether the broker was a member of its group when it ran last. Throws a DiskError. */
export function isInRaftGroup(folder: string, disk: Disk): boolean {
  const found = new StateFiles(folder, disk).load()
  return found !== null && found.alone === undefined
}

/**
 * Returns the log offset from which a starting member must apply the control records again; Infinity if it need not.
 * `areFilesVerified` tells whether all its table files match their checksums. Throws a DiskError.
 */
export function raftSnapshotFrom(folder: string, disk: Disk, areFilesVerified: boolean): number {
  const found = new StateFiles(folder, disk).load()
  const { at, isDamaged, source } = found?.tables ?? { source: 'group', at: 0 }
  const isDue = isDamaged === true || (source === 'group' && !areFilesVerified)
  return found !== null && found.alone === undefined && isDue ? at : Number.POSITIVE_INFINITY
}

/** The last part of the log of a stopped node. */
export interface LastPart {
  /** Term of the last bytes of the log; null when the node was never in a group. */
  readonly lastTerm: number | null
  /**
   * Offset from which on the node has stored the log while it ran without its group; null: the end of the log is not of
   * that kind. The group may have gone on without this node, and then has other messages from there on.
   */
  readonly aloneFrom: number | null
}

/** Reads the files of a stopped node, whose log ends at `end`. Throws a DiskError. */
export function lastPartOf(folder: string, disk: Disk, end: number): LastPart {
  const found = new StateFiles(folder, disk).load()
  if (found === null) return { lastTerm: null, aloneFrom: null }
  const { terms } = found.alone === undefined ? found : stateAfterStandalone(found, end)
  const last = terms.findLast(({ from }) => from < end) ?? { term: 0, from: 0 }
  return { lastTerm: last.term, aloneFrom: isTermAlone(last.term) ? last.from : null }
}

/**
 * Returns the state of a node whose broker has run without the group. What was appended then gets a term of its own,
 * above all terms of the group: only a node that has this part of the log can lead.
 */
function stateAfterStandalone(
  { alone = 0, term, terms, vote, ...others }: StoredState,
  end: number,
): StoredState {
  const known = terms.filter(({ from }) => from < alone)
  if (known.length === 0 || end <= alone) return { ...others, term, terms: known, vote }
  const own = termAlone(Math.max(term, known.at(-1)!.term))
  // The members are those of dLegerPeers again: the log does not say who belongs to a group of this broker.
  const { isDoubtful = false, peers = {} } = others
  return { term: own, terms: [...known, { term: own, from: alone }], vote: null, isDoubtful, peers }
}

/**
 * The part of a node's state that its files keep: its term and vote, the terms of its log, and the members of its group.
 */
export class PersistentState {
  readonly term: number
  readonly vote: NodeId | null
  readonly isDoubtful: boolean
  /** Whether this store has never had everything that the group had committed. */
  readonly isNew: boolean
  /**
   * When this store began, wall clock, ms. Tells it from another one that the node may have had before, and lost. The other
   * nodes remember it.
   */
  readonly store: number
  /**
   * Whether the state must be saved before it is used: the store has just got its name, or the broker has run without the
   * group since it was last a node of it.
   */
  readonly isUnsaved: boolean
  /**
   * The latest starts of this store since it was last doubtful, wall clock, ms, rising. The other nodes remember the last
   * one that they have seen. A backup lacks the starts that came after it.
   */
  starts: readonly number[]
  /** The ids in dLegerPeers, without the edits that the group has not followed: see MemberEdits. */
  configured: readonly NodeId[]
  /** Nodes that the group has removed. */
  former: readonly NodeId[]
  tables: TablesAt
  /** Null on a data member. */
  witness: WitnessState | null = null
  readonly files: StateFiles
  private readonly peers: Addresses
  private stores: Stores
  /** The start of each other node when it was met last. */
  private lastStarts: Stores
  private isFounded: boolean
  private wasDoubtful: boolean
  private about: Pick<StoredState, 'terms'> & { readonly members: readonly MembersAt[] }

  /**
   * `end` is the end of the log. Terms and members beyond it are forgotten: a crash has taken that part of the log before
   * it was stored, so that no other node counts on it. Throws a DiskError.
   */
  constructor(
    files: StateFiles,
    {
      end,
      firstTerm,
      nowMs,
      peers,
      storeRole,
      wasStoppedCleanly = false,
    }: {
      end: number
      firstTerm: number
      nowMs: number
      peers: Addresses
      storeRole: StoreRole
      wasStoppedCleanly?: boolean | undefined
    },
  ) {
    const saved = files.load(wasStoppedCleanly)
    // Without its log and its folder, this is a new store. Only the vote in the mirror still binds it.
    const loaded = files.isFolderEmpty && end === 0 ? null : saved
    const { term = firstTerm, vote = null } = saved ?? {}
    const found = loaded ?? { term, vote, terms: [], isNew: true }
    const hasReturned = found.alone !== undefined
    const stored = hasReturned ? stateAfterStandalone(found, end) : found
    this.tables = tablesOf(hasReturned ? null : loaded, storeRole, end)
    this.files = files
    this.peers = peers
    this.term = stored.term
    this.vote = stored.vote
    this.isDoubtful = stored.isDoubtful === true
    this.isNew = found.isNew === true
    this.store = found.store ?? nowMs
    this.isUnsaved = hasReturned || found.store === undefined
    // The stores from before this broker ran alone do not matter any more: the group begins again with its log.
    this.stores = hasReturned ? {} : (found.stores ?? {})
    this.lastStarts = hasReturned ? {} : (found.lastStarts ?? {})
    this.starts = found.starts ?? []
    this.wasDoubtful = this.isDoubtful
    const terms = stored.terms.filter(({ from }) => from < end)
    const hasChanged = stored.members?.some(({ from }) => from >= 0) === true
    const hasRun = !hasReturned && (stored.isFounded === true || terms.length > 0)
    this.isFounded = hasChanged || hasRun
    const { configured = Object.keys(stored.peers ?? peers), former = [] } = stored
    this.configured = this.isFounded ? configured : Object.keys(peers)
    this.former = former
    const members = this.isFounded ? membersOf(stored, peers, end) : foundersOf(peers)
    this.about = { terms, members }
  }

  get terms(): readonly TermStart[] {
    return this.about.terms
  }

  get members(): readonly MembersAt[] {
    return this.about.members
  }

  /** See StateFiles.save. */
  save(
    { isDoubtful, isNew, term, vote }: Pick<RaftCore, 'isDoubtful' | 'isNew' | 'term' | 'vote'>,
    about: PersistentState['about'] = this.about,
    done?: Done,
  ): void {
    const { configured, lastStarts, peers, store, stores, tables } = this
    // A store that has everything again owes nothing to its past, which absent nodes still remember.
    const starts = this.wasDoubtful && !isDoubtful ? this.starts.slice(-1) : this.starts
    const isFounded = this.isFounded || about.terms.length > 0
    const former = this.isFounded ? formerOf(this.former, this.about.members, about.members) : []
    const past = { store, stores, starts, lastStarts, configured, former, isFounded }
    if (this.witness !== null) Object.assign(past, { witness: { ...this.witness } })
    this.files.save({ term, vote, ...about, isDoubtful, peers, isNew, tables, ...past }, done)
    this.about = about
    this.starts = starts
    this.former = former
    this.isFounded = isFounded
    this.wasDoubtful = isDoubtful
  }

  /** Adds this start to `starts`. If the disk takes nothing, the node goes on under its last start. */
  saveStart(state: Parameters<PersistentState['save']>[0], nowMs: number): void {
    const before = this.starts
    this.starts = [...before, Math.max(nowMs, (before.at(-1) ?? 0) + 1)].slice(-STARTS_MAX)
    try {
      this.save(state)
    } catch {
      // Peers must not hear of a start that the next one may not find.
      this.starts = before
    }
  }

  /** Returns the store that another node had when it was met last; undefined: it was never met. */
  storeOf(id: NodeId): number | undefined {
    return Object.hasOwn(this.stores, id) ? this.stores[id] : undefined
  }

  /** Returns the start of another node when it was met last; undefined: it has told none. */
  startOf(id: NodeId): number | undefined {
    return Object.hasOwn(this.lastStarts, id) ? this.lastStarts[id] : undefined
  }

  /** Remembers the store and the start of another node, from the next `save` on also after a restart. */
  remember(id: NodeId, store: number, start: number | undefined): void {
    const members = this.about.members.at(-1)?.members.addresses ?? this.stores
    const isKept = ([other]: [NodeId, number]): boolean =>
      other !== id && Object.hasOwn(members, other)
    const others = (known: Stores): Stores =>
      Object.fromEntries(Object.entries(known).filter(isKept))
    this.stores = { ...others(this.stores), [id]: store }
    this.lastStarts = { ...others(this.lastStarts), ...(start !== undefined && { [id]: start }) }
  }

  /** Forgets the store and the start of a node, from the next `save` on also after a restart. */
  forget(id: NodeId): void {
    const without = (known: Stores): Stores =>
      Object.fromEntries(Object.entries(known).filter(([other]) => other !== id))
    this.stores = without(this.stores)
    this.lastStarts = without(this.lastStarts)
  }

  /** Whether the files have the newest term and members already. */
  knows(terms: readonly TermStart[], members: readonly MembersAt[]): boolean {
    const last = terms.at(-1)
    const known = this.about.terms.at(-1)
    const isSame = last?.term === known?.term && last?.from === known?.from
    return isSame && members.at(-1) === this.about.members.at(-1)
  }
}

/** `member` is null for a store that has last run outside the group. */
function tablesOf(member: StoredState | null, role: StoreRole, end: number): TablesAt {
  if (member === null) return { source: role === 'empty' ? 'group' : role, at: end }
  const { source, at, isDamaged } = member.tables ?? { source: 'group', at: end }
  // The damage may have been in a part of the log that was truncated since.
  if (isDamaged === true) return { source, at: Math.min(at, end), isDamaged }
  if (source === 'none') return { source, at }
  // Tables whose log was discarded may be as stale as those of a slave.
  if (end === 0 && at > 0 && role !== 'empty') return { source: 'slave', at: 0 }
  return { source, at: Math.min(at, end) }
}

/** Until a node has had a log of its group, the members are the nodes of dLegerPeers. */
function foundersOf(peers: Addresses): MembersAt[] {
  return [{ from: -1, members: { voters: Object.keys(peers), learners: [], addresses: peers } }]
}

/**
 * Returns `former` with the nodes that were members in `before`, and without those that are members at the end of `now`.
 */
function formerOf(
  former: readonly NodeId[],
  before: readonly MembersAt[],
  now: readonly MembersAt[],
): NodeId[] {
  const idsOf = ({ members }: MembersAt): NodeId[] => [...members.voters, ...members.learners]
  const current = idsOf(now.at(-1)!)
  const all = new Set([...former, ...before.flatMap(idsOf)])
  return [...all].filter((id) => !current.includes(id)).slice(-FORMER_MAX)
}

/**
 * Returns the members from the files, with the addresses that were changed in dLegerPeers since. Ids that were added there
 * or removed change nothing here: nodes that took their members from their own files could form two majorities.
 */
function membersOf(stored: StoredState, peers: Addresses, end: number): MembersAt[] {
  const { peers: before, members = foundersOf(before ?? peers) } = stored
  const moved = Object.entries(peers).filter(([id, address]) => before?.[id] !== address)
  // An emptied log is filled by one of the latest members.
  const emptied = [{ from: -1, members: members.at(-1)!.members }]
  const known = end === 0 ? emptied : members.filter(({ from }, place) => place === 0 || from < end)
  return known.map(({ from, members: { addresses = {}, ...rest } }) => {
    const here = moved.filter(([id]) => id in addresses)
    return { from, members: { ...rest, addresses: { ...addresses, ...Object.fromEntries(here) } } }
  })
}
