import { Prng } from '@apogee/base'
import { demand } from '@apogee/base/testing/breach'
import type { NodeId } from '../core/members.ts'
import type { RaftMessage } from '../core/messages.ts'
import { Agenda } from './agenda.ts'
import { type Entry, type NodeHost, type Sabotage, SimRaftNode } from './sim-node.ts'
import { Truth } from './truth.ts'

/** A history has about a thousand messages. */
const MESSAGES_MAX = 20_000
const OPTIONS = {
  electionMs: 150,
  heartbeatMs: 50,
  noticeMs: 5,
  driftMs: 10,
  frameBytes: 4,
  windowBytes: 12,
}

export interface WorldOptions {
  readonly seed: number
  /** Number of voters at the beginning. */
  readonly size: number
  readonly witnessId: NodeId | null
  readonly preferredLeaders: readonly NodeId[]
  readonly sabotage: Sabotage
  /** Whether appends pass through a NarrowLink. */
  readonly hasNarrowLinks?: boolean
  /** Takes the script of a history that has failed. */
  readonly note: ((line: string) => void) | null
}

/**
 * A group of cores on a network that loses, doubles and delays messages. `Truth` throws a Breach when a node contradicts
 * what is committed.
 */
export class RaftWorld implements NodeHost {
  nowMs = 0
  readonly nodes: readonly SimRaftNode[]
  /** For each message: the chance that it is lost and that it is doubled, 0 to 1, and its longest delay, ms. */
  loss = 0
  doubling = 0
  delayMs = 10
  readonly hasNarrowLinks: boolean
  /** Time for one entry on a narrow link. */
  entryMs = 0
  /** The faults are over: crashes that were planned before do not happen any more. */
  isCalm = false
  readonly counts: Map<string, number> = new Map()
  readonly witnessId: NodeId | null
  readonly truth: Truth = new Truth()
  private readonly agenda = new Agenda()
  private readonly prng: Prng
  private readonly byId: ReadonlyMap<NodeId, SimRaftNode>
  private readonly noteLine: WorldOptions['note']
  /** Connections that are cut, one direction each: `from>to`. */
  private readonly cuts = new Set<string>()
  private nextId = 1
  private sent = 0
  private lost = 0
  private doubled = 0

  constructor({
    hasNarrowLinks,
    note,
    preferredLeaders,
    sabotage,
    seed,
    size,
    witnessId,
  }: WorldOptions) {
    this.hasNarrowLinks = hasNarrowLinks === true
    this.witnessId = witnessId
    this.prng = new Prng(seed)
    this.noteLine = note
    const voters = Array.from({ length: size }, (_, place) => `n${place}`)
    const first = { from: -1, members: { voters, learners: [] } }
    const options = { ...OPTIONS, preferredLeaders }
    // One node more than the group has at first: it may join later.
    this.nodes = [...voters, `n${size}`].map(
      (id) => new SimRaftNode(id, options, first, this, this.prng.fork(), sabotage),
    )
    this.byId = new Map(this.nodes.map((node) => [node.id, node]))
    for (const node of this.nodes) node.boot()
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1)
  }

  note({ id }: SimRaftNode, what: string, about?: unknown): void {
    if (this.noteLine === null) return
    const text = about === undefined ? '' : ` ${JSON.stringify(about)}`
    this.noteLine(`${String(this.nowMs).padStart(6)} ${id} ${what}${text}`)
  }

  /** The node that leads and can prove it. More than one is a breach. */
  get serving(): SimRaftNode | null {
    let serving: SimRaftNode | null = null
    for (const node of this.nodes) {
      if (!node.isServing) continue
      demand(serving === null, 'two leaders can prove it', serving?.id, node.id)
      serving = node
    }
    return serving
  }

  /** Offers a client's entry to the nodes until one accepts it. */
  propose(): boolean {
    return this.nodes.some((node) => node.propose(this.nextId++))
  }

  /** Lets time pass. It jumps to the next moment at which a message arrives, a disk is done or a node has to act. */
  pass(ms: number): void {
    const endMs = this.nowMs + ms
    for (;;) {
      let nextMs = Math.min(endMs, this.agenda.nextMs(endMs))
      for (const node of this.nodes) nextMs = Math.min(nextMs, node.wakesAtMs)
      this.nowMs = Math.max(this.nowMs, nextMs)
      if (this.nowMs >= endMs) return
      this.agenda.run(this.nowMs)
      for (const node of this.nodes) node.tick()
      const { serving } = this
      if (serving !== null) this.truth.serves(serving)
      for (const node of this.nodes) if (node.core?.role === 'leader') this.truth.confirms(node)
    }
  }

  /** Lets time pass until a node leads and can prove it, but at most `ms`. */
  passUntilServing(ms: number): void {
    const endMs = this.nowMs + ms
    while (this.serving === null && this.nowMs < endMs) this.pass(20)
  }

  after(delayMs: number, task: () => void): void {
    this.agenda.add(this.nowMs, delayMs, task)
  }

  /** All machines lose power at once, and start again: only entries that a majority has synced are safe. */
  blackout(delayMs: number): void {
    this.after(delayMs, () => {
      if (this.isCalm) return
      for (const node of this.nodes) if (node.core !== null) node.crash()
      for (const node of this.nodes) node.boot()
      this.count('blackouts')
    })
  }

  /** Mistakes in what counts as stored show only when the power fails soon after a log was cut. */
  logCut(): void {
    this.count('cut logs')
    if (this.prng.chance(0.4)) this.blackout(this.prng.below(300))
  }

  /** Cuts the connection in one direction. */
  cut(from: NodeId, to: NodeId): void {
    this.cuts.add(`${from}>${to}`)
  }

  /** The nodes that reach each other exchange their greetings. */
  greet(): void {
    for (const node of this.nodes) {
      if (node.end > 0) continue
      for (const other of this.nodes) {
        if (!this.cuts.has(`${other.id}>${node.id}`)) node.greetedBy(other)
      }
    }
  }

  connectAll(): void {
    this.cuts.clear()
  }

  send(from: SimRaftNode, to: NodeId, message: RaftMessage, entries: readonly Entry[]): void {
    this.sent++
    demand(this.sent < MESSAGES_MAX, 'the nodes talk without end', from.id, to)
    const isDoubled = this.doubling > 0 && this.prng.chance(this.doubling)
    if (isDoubled) this.doubled++
    const node = this.byId.get(to)!
    const damages = from.damages + node.damages
    for (let copies = isDoubled ? 2 : 1; copies > 0; copies--) {
      const isCut = this.cuts.size > 0 && this.cuts.has(`${from.id}>${to}`)
      if (isCut || (this.loss > 0 && this.prng.chance(this.loss))) {
        this.lost++
        continue
      }
      const deliver = (): void => {
        if (from.damages + node.damages !== damages || node.holds(deliver)) return
        node.receive(from.id, message, entries)
      }
      this.after(1 + from.distanceMs + node.distanceMs + this.prng.below(this.delayMs), deliver)
    }
  }

  sendsPart(from: SimRaftNode, to: NodeId): void {
    const node = this.byId.get(to)!
    if (node.core === null || node.isPaused || this.cuts.has(`${from.id}>${to}`)) return
    node.receiving(from.id)
    const isHeard = node.core.leader === from.id && !this.cuts.has(`${to}>${from.id}`)
    if (isHeard) from.core!.followerWaits(to, 'link', from.nowMs)
  }

  leads(node: SimRaftNode, term: number): void {
    this.truth.leads(node, term, this.nodes)
    this.count('elections')
  }

  committed(node: SimRaftNode, offset: number): void {
    this.truth.committed(node, offset, this.nodes)
  }

  /** Whether all members run and have the same log, and all of it is committed. */
  get isCaughtUp(): boolean {
    const { serving } = this
    if (serving === null) return false
    const { goal, learners, voters } = serving.core!.members
    if (goal !== undefined) return false
    return [...voters, ...learners].every((id) => {
      const { core, end } = this.byId.get(id)!
      if (id === this.witnessId) return core?.end === serving.end && !core.isDoubtful
      return core !== null && end === serving.end && core.commit === serving.end
    })
  }

  /** Returns how often each kind of event has happened. */
  tally(): ReadonlyMap<string, number> {
    return new Map([
      ...this.counts,
      ['messages', this.sent],
      ['lost messages', this.lost],
      ['doubled messages', this.doubled],
    ])
  }
}
