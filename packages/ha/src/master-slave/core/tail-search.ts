/** How the comparison with one slave ended. */
export type TailOutcome =
  /** The master's log holds everything that the slave's does. */
  | 'held'
  /** The logs differ: each side keeps what it has. */
  | 'differs'
  /** The slave's log is shorter, and was not compared. */
  | 'shorter'
  /** The connection was lost, or the slave refused. */
  | 'failed'

export interface TailSearchOptions {
  /** brokerIds of the slaves that the master waits for. Others may answer, too. Null: not known. */
  readonly known: readonly number[] | null
  /** The ends of the logs that are known to be longer than the master's, by brokerId. These slaves are waited for, too. */
  readonly ahead?: ReadonlyMap<number, number>
  /** The one slave that may answer, because an operator has chosen its log. */
  readonly only?: number | undefined
  /** Number of slaves that must answer when `known` is null. A SYNC_MASTER has acknowledged what this many slaves hold. */
  readonly needed: number
}

/** Decides which slaves a master asks for the lost end of its log, and when enough have answered. Without I/O. */
export class TailSearch {
  private readonly options: TailSearchOptions
  private readonly heard = new Set<number>()
  private readonly ahead: Map<number, number>
  /** The slaves whose logs began beyond the master's end, with the ends of both logs. */
  private readonly gaps = new Map<number, { masterEnd: number; slaveEnd: number }>()

  constructor(options: TailSearchOptions) {
    this.options = options
    this.ahead = new Map(options.ahead)
  }

  /** Whether no further answer is needed. */
  get isDone(): boolean {
    const { known, needed } = this.options
    return this.missing.length === 0 && (known !== null || this.heard.size >= needed)
  }

  /** brokerIds of the slaves whose logs were compared. */
  get answered(): number[] {
    return [...this.heard]
  }

  /** brokerIds of the slaves that are waited for and have not answered. */
  get missing(): number[] {
    const wanted = new Set([...(this.options.known ?? []), ...this.ahead.keys()])
    return [...wanted].filter((id) => !this.heard.has(id))
  }

  /** Whether a slave with a longer log has still to answer. */
  get awaitsLonger(): boolean {
    return this.missing.some((id) => this.ahead.has(id))
  }

  /**
   * Whether to compare the log of this slave, which ends at `end`, now. Two slaves can continue the master's log in
   * different ways, and the longer log must win: while the master `isPatient`, a slave waits for those with longer logs.
   */
  mayAnswer(brokerId: number, end: number, isPatient: boolean): boolean {
    const { only } = this.options
    if (only !== undefined) return brokerId === only
    const isLonger = (id: number): boolean => id !== brokerId && (this.ahead.get(id) ?? 0) > end
    return !isPatient || !this.missing.some(isLonger)
  }

  /** A slave has told that its log is longer than the master's. */
  foundAhead(brokerId: number, end: number): void {
    this.ahead.set(brokerId, end)
  }

  /** The slave's log begins beyond the end of the master's. */
  foundGap(brokerId: number, masterEnd: number, slaveEnd: number): void {
    this.gaps.set(brokerId, { masterEnd, slaveEnd })
  }

  /** The master's log ends at `end`. If it has grown, a gap may be closed, so its slave must answer again. */
  reached(end: number): void {
    for (const [brokerId, { masterEnd, slaveEnd }] of this.gaps) {
      if (end <= masterEnd || end >= slaveEnd) continue
      this.gaps.delete(brokerId)
      this.heard.delete(brokerId)
      this.foundAhead(brokerId, slaveEnd)
    }
  }

  compared(brokerId: number, outcome: TailOutcome): void {
    if (outcome !== 'failed') this.heard.add(brokerId)
  }
}
