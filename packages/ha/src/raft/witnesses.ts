import { shellWord } from '@apogee/base'
import type { Clock } from '@apogee/env'
import { type NodeId, quorumOf, type RaftCore, type Refusal } from '@apogee/raft'
import type { NodeGreeting, WitnessGreeting } from './greeting.ts'
import { isBehind, isTermAlone, type LogPlace } from './log-summary.ts'

/** An ordinary election is over by then. */
const LEADERLESS_MS = 3000
/** An accepted loss applies to one election. This outlasts an ElectionDeferral. */
const ACCEPTED_MS = 10_000

interface WitnessesOptions {
  readonly id: NodeId
  /** brokerName. */
  readonly name: string
  /** dLegerWitnesses. */
  readonly witnesses: readonly NodeId[]
}

interface WitnessesDeps {
  readonly clock: Clock
  readonly core: RaftCore
  /** Runs an input of the core, and performs its actions. */
  readonly run: (input: () => void) => void
}

/**
 * A data member's view of the witnesses of its group. Each member declares its own kind in its greeting, so two
 * members cannot disagree about it. dLegerWitnesses stands in for members that have not greeted yet.
 */
export class Witnesses {
  private readonly options: WitnessesOptions
  private readonly deps: WitnessesDeps
  /** The latest greeting of each member; null for a data member. */
  private readonly told = new Map<NodeId, WitnessGreeting | null>()
  private ledMs: number
  private acceptsUntilMs = Number.NEGATIVE_INFINITY

  constructor(options: WitnessesOptions, deps: WitnessesDeps) {
    this.options = options
    this.deps = deps
    this.ledMs = deps.clock.monotonicMs()
    for (const id of options.witnesses) deps.core.setWitness(id, true)
  }

  has(id: NodeId): boolean {
    const told = this.told.get(id)
    return told === undefined ? this.options.witnesses.includes(id) : told !== null
  }

  /** The witnesses among the voters. */
  get voters(): NodeId[] {
    return this.deps.core.members.voters.filter((id) => this.has(id))
  }

  /** While a witness stands in for a data member: the disks that a commit is sure to be on. Otherwise Infinity. */
  get reducedCopies(): number {
    const { marks, members } = this.deps.core
    const count = marks?.isDegraded === true ? this.voters.length : 0
    return count === 0 ? Number.POSITIVE_INFINITY : Math.max(1, quorumOf(members) - count)
  }

  /** Whether every quorum without a witness includes all data members. */
  get needsAllCopies(): boolean {
    const { members } = this.deps.core
    const { length } = this.voters
    return length > 0 && members.voters.length - length <= quorumOf(members)
  }

  greeted({ id, witness }: NodeGreeting): void {
    const { core, run } = this.deps
    const wasWitness = this.has(id)
    this.told.set(id, witness ?? null)
    if (witness === undefined && !wasWitness) return
    run(() => {
      core.setWitness(id, witness !== undefined)
      for (const { end, term } of witness?.committed ?? []) core.learnCommit(term, end)
    })
  }

  /** Updates the core, as one of its inputs. A founder's first snapshot must reach another data member. */
  check(nowMs: number, isFounder: boolean): void {
    const { core } = this.deps
    if (core.leader !== null) {
      this.ledMs = nowMs
      this.acceptsUntilMs = Number.NEGATIVE_INFINITY
    }
    core.setWitnessRules(!isFounder, nowMs < this.acceptsUntilMs)
  }

  acceptLoss(): void {
    this.acceptsUntilMs = this.deps.clock.monotonicMs() + ACCEPTED_MS
  }

  get hasAcceptedLoss(): boolean {
    return this.deps.clock.monotonicMs() < this.acceptsUntilMs
  }

  /** A standalone term would win the vote of a witness even if it follows a stale log, so this member must hold back. */
  get obstacle(): string | null {
    const { clock, core } = this.deps
    if (core.leader !== null || clock.monotonicMs() < this.acceptsUntilMs) return null
    if (!isTermAlone(core.terms.at(-1)?.term ?? 0) || this.unreached === undefined) return null
    return 'this member ran outside the Raft group with a stale commit log'
  }

  /** Whether the group has no leader, and a witness withholds its vote from this member. */
  get isStale(): boolean {
    const { clock, core } = this.deps
    if (core.leader !== null || clock.monotonicMs() < this.ledMs + LEADERLESS_MS) return false
    const isBlank = this.voters.some((id) => this.told.get(id)?.isBlank)
    return this.unreached !== undefined || (isBlank && core.terms.length > 0)
  }

  /** How far this log ends before the mark; null when that is unknown. Uncommitted records at its end can hide more. */
  get missingBytes(): number | null {
    const missing = (this.unreached?.end ?? 0) - this.own.end
    return missing > 0 ? missing : null
  }

  get problems(): Refusal[] {
    const { id, name, witnesses } = this.options
    const problems = witnesses
      .filter((other) => !this.has(other))
      .map((other) => ({
        code: 'RAFT_WITNESS_MISMATCH',
        message: `dLegerWitnesses of ${id} lists ${other}, which runs as a data member: use the same value on all members`,
      }))
    if (!this.isStale) return problems
    const reason =
      this.unreached === undefined
        ? 'the witness has lost its state and cannot confirm that its commit log is complete'
        : `it lacks ${this.missingBytes ?? 'some'} bytes of the commit log that the last leader wrote`
    const message = `${id} cannot become the leader, because ${reason}. Start the other data members. If their stores are lost, run \`apogee broker accept-loss -b ${shellWord(name)}\``
    return [...problems, { code: 'RAFT_MEMBER_STALE', message }]
  }

  private get unreached(): LogPlace | undefined {
    const greetings = this.voters.flatMap((id) => this.told.get(id) ?? [])
    const places = greetings.flatMap(({ committed, mark }) => [mark, ...committed])
    return places.find((place) => isBehind(this.own, place))
  }

  /** The end of the part of this log that the group has written. */
  private get own(): LogPlace {
    const { end, terms } = this.deps.core
    const last = terms.findLastIndex(({ term }) => !isTermAlone(term))
    return { term: terms[last]?.term ?? 0, end: terms[last + 1]?.from ?? end }
  }
}
