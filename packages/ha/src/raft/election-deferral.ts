import type { NodeId, RaftCore } from '@apogee/raft'
import type { NodeGreeting } from './greeting.ts'
import { isBehind, type LogPlace, lastPlaceOf } from './log-summary.ts'

/** Several elections, ms. A node that has not won by then is unfit to lead, or cannot reach a majority. */
const DEFER_MS = 5000

interface Shown {
  readonly place: LogPlace
  readonly start: number | undefined
  readonly untilMs: number
}

/**
 * Leaves an election to a connected voter that has just shown a more recent log. Raft does not need that as long as every
 * store has what it has acknowledged. But nobody notices a store that was set back while all who knew it restarted, and it
 * could elect a node that lacks committed messages, although a node that has them is there.
 */
export class ElectionDeferral {
  private readonly core: Pick<RaftCore, 'end' | 'members' | 'terms'>
  private readonly shown = new Map<NodeId, Shown>()

  constructor(core: ElectionDeferral['core']) {
    this.core = core
  }

  greeted({ id, log, start }: NodeGreeting, nowMs: number): void {
    if (log === undefined) return
    const before = this.shown.get(id)
    const untilMs =
      before !== undefined && before.start === start ? before.untilMs : nowMs + DEFER_MS
    this.shown.set(id, { place: lastPlaceOf(log), start, untilMs })
  }

  /** A leader was elected. */
  clear(): void {
    this.shown.clear()
  }

  /** Returns the node to which this one leaves the election; null: there is none. */
  preferred(nowMs: number, isConnected: (id: NodeId) => boolean): NodeId | null {
    const { end, members, terms } = this.core
    const own = { term: terms.at(-1)?.term ?? 0, end }
    for (const [id, { place, untilMs }] of this.shown) {
      const isCandidate = nowMs < untilMs && members.voters.includes(id) && isConnected(id)
      if (isCandidate && isBehind(own, place)) return id
    }
    return null
  }
}
