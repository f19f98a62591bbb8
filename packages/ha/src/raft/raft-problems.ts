import { type Logger, shellWord } from '@apogee/base'
import type { Clock } from '@apogee/env'
import type { Addresses, NodeId, RaftCore, Refusal } from '@apogee/raft'
import type { Bootstrap } from './bootstrap.ts'
import type { NodeGreeting } from './greeting.ts'
import { commonEndOf, isEmpty, type LogSummary } from './log-summary.ts'
import { MemberCuts } from './member-cuts.ts'
import type { PeerView } from './peer-view.ts'
import type { TableOrigin } from './table-origin.ts'
import type { Witnesses } from './witnesses.ts'

/** The faults of a connection that only an operator can end. */
const LASTING = /_MISMATCH$|^RAFT_ID_TWICE$|^RAFT_LOG_DIFFERS$|^RAFT_TOO_FAR_BEHIND$/
/** A wait is logged after this long, ms. Members that start together have found each other by then. */
const QUIET_MS = 2000
/** A node that is refused connects again within this time as long as it runs, ms. */
const REFUSED_MS = 5000
const REFUSED_MAX = 16

interface RaftProblemsDeps {
  readonly bootstrap: Bootstrap
  readonly clock: Clock
  readonly core: RaftCore
  readonly log: Logger
  readonly peers: PeerView
  readonly tables: TableOrigin | null
  readonly witnesses: Witnesses
}

/** Returns the command that adds a broker to the group `name`. */
export function addMemberCommand(name: string, id: NodeId, address: string): string {
  return `\`apogee broker add-member -b ${shellWord(name)} -m ${shellWord(id)} -p ${shellWord(address)}\``
}

/** Tells the operator what keeps a group from being whole, and what to do about it. */
export class RaftProblems {
  readonly cuts: MemberCuts
  private readonly id: NodeId
  private readonly name: string
  private readonly deps: RaftProblemsDeps
  private readonly startedMs: number
  /** Nodes that this one has refused lately. */
  private readonly refused = new Map<NodeId, Refusal & { readonly untilMs: number }>()
  private loggedWait = ''

  constructor({ id, name }: { id: NodeId; name: string }, deps: RaftProblemsDeps) {
    this.id = id
    this.name = name
    this.deps = deps
    this.startedMs = deps.clock.monotonicMs()
    this.cuts = new MemberCuts(id, deps)
  }

  get all(): Refusal[] {
    const { clock, core, peers } = this.deps
    const nowMs = clock.monotonicMs()
    const members = Object.keys(core.members.addresses ?? {})
    const faults = members.flatMap((id) => peers.linkTo(id)?.fault ?? [])
    const isOpen = (id: NodeId, { code }: Refusal): boolean =>
      code !== 'RAFT_JOIN_REFUSED' || !members.includes(id)
    const refused = [...this.refused].filter(([id, one]) => one.untilMs > nowMs && isOpen(id, one))
    const { wait } = this
    return [
      ...faults.filter(({ code }) => LASTING.test(code)),
      ...refused.map(([, one]) => one),
      ...this.deps.witnesses.problems,
      ...(wait === null ? [] : [wait]),
    ]
  }

  /** host:port for clients of each member whose log differs from this node's. */
  get diverged(): Addresses {
    const { core, peers } = this.deps
    const ids = Object.keys(core.members.addresses ?? {})
    const found = ids.map((id) => [id, peers.linkTo(id)?.divergedAt ?? null])
    return Object.fromEntries(found.filter(([, address]) => address !== null))
  }

  /** Returns an offset below which the logs of all diverged members equal `own`; null if none has diverged. */
  forkOf(own: LogSummary): number | null {
    const ends = Object.keys(this.diverged).map((id) => {
      const log = this.deps.peers.linkTo(id)?.welcome?.log
      return log === undefined ? 0 : commonEndOf(own, log)
    })
    return ends.length === 0 ? null : Math.min(...ends)
  }

  /** Whether the logs of members have diverged, and none of these members has a leader. */
  get isSplit(): boolean {
    const ids = Object.keys(this.diverged)
    return ids.length > 0 && !ids.some((id) => this.deps.peers.linkTo(id)?.welcome?.isLed)
  }

  private get wait(): Refusal | null {
    return this.conflict ?? this.doubt ?? this.deps.tables?.problem ?? null
  }

  private get conflict(): Refusal | null {
    const { id } = this
    if (!this.deps.core.refusesLeader) return null
    const message = `${id} has committed messages that the leader lacks, and does not follow it. If this persists, stop ${id}, move its store aside, and start it with an empty one`
    return { code: 'RAFT_LEADER_REFUSED', message }
  }

  /** Why this node, which is doubtful, has no leader; null when it has one, or is not doubtful. */
  private get doubt(): Refusal | null {
    const { bootstrap, core, peers } = this.deps
    if (core.leader !== null || !core.isDoubtful) return null
    const { addresses = {}, voters } = core.members
    if (bootstrap.isWaiting && !bootstrap.hasSeenData) {
      const add = addMemberCommand(this.name, this.id, addresses[this.id] ?? '')
      const message = `${this.id} has an empty store, and bootstraps a Raft group only when all members report an empty store. It waits for ${bootstrap.waitsFor}. Start them; if the Raft group is new and must start without them, set dLegerBootstrap=true; if it exists without ${this.id}, run ${add}`
      return { code: 'RAFT_BOOTSTRAP_WAITING', message }
    }
    const away = voters.filter((id) => id !== this.id && peers.clientAddress(id) === null)
    if (away.length === 0) return null
    const names = away.map((id) => `${id} at ${addresses[id]}`).join(', ')
    const message = `${this.id} may lack messages that it had acknowledged, so the election needs more members: start ${names}. If a member has lost its disk, start it with an empty store. Once all members are running, the one with the most recent commit log is elected`
    return { code: 'RAFT_MEMBERS_AWAITED', message }
  }

  /** Logs for whom this node waits, whenever that changes. */
  logWait(nowMs: number): void {
    const { witnesses } = this.deps
    const wait = witnesses.isStale ? witnesses.problems.at(-1)! : this.wait
    if (wait === null || wait.message === this.loggedWait) return
    if (nowMs < this.startedMs + QUIET_MS) return
    this.loggedWait = wait.message
    this.deps.log.warn(
      { event: 'raft_waits_for_members', code: wait.code, reason: wait.message },
      'The Raft group cannot elect a leader until more members are running',
    )
  }

  /** A node that is no member has greeted this one. With an empty log, it is a new broker that nobody has added. */
  unknownPeerGreeted({ id, log, members = {} }: NodeGreeting): void {
    if (log === undefined || !isEmpty(log) || !Object.hasOwn(members, id)) return
    const add = addMemberCommand(this.name, id, members[id]!)
    const message = `${id} runs with an empty store, but is not a member of the Raft group, and editing its own dLegerPeers does not add it: run ${add}, or stop it`
    this.refuse(id, { code: 'RAFT_JOIN_REFUSED', message })
  }

  /** Reports a refused node for as long as it keeps coming, and logs it when it is new. */
  refuse(peer: NodeId, refusal: Refusal): void {
    const { clock, log } = this.deps
    const { refused } = this
    const nowMs = clock.monotonicMs()
    for (const [id, { untilMs }] of refused) if (untilMs <= nowMs) refused.delete(id)
    const { code, message } = refusal
    if (!refused.has(peer)) {
      if (refused.size >= REFUSED_MAX) return
      log.error(
        { event: 'raft_member_rejected', code, peer, reason: message },
        'A broker that does not belong to this Raft group tried to join it and was rejected',
      )
    }
    refused.set(peer, { code, message, untilMs: nowMs + REFUSED_MS })
  }
}
