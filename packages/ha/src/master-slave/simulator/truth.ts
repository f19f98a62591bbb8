import { readInt32 } from '@apogee/base'
import { demand } from '@apogee/base/testing/breach'
import { RECORD_TOTAL_SIZE } from '@apogee/protocol'
import {
  NOT_KNOWN,
  STORED,
  STORED_FLUSH_TIMEOUT,
  STORED_NO_SLAVE,
  STORED_SLAVE_TIMEOUT,
} from '@apogee/store'
import { SLAVE_TIMEOUT_MS } from './history-options.ts'
import type { HistoryPlan } from './history-plan.ts'
import { type Appended, continues, type Held, holdsSame } from './node-log.ts'
import type { SimNode } from './sim-node.ts'

/** A message that was appended on the master, and how it was answered. */
export interface Message extends Appended {
  id: number
  waits: boolean
  life: number
  appendedMs: number
  /** Connections that the master had accepted by then, and those that were open. */
  accepted: number
  connections: number
  outcome: number | null
  answeredMs: number
  /** The master has lost the message in a way that is allowed: no node has to hold it. */
  isExcused: boolean
}

/**
 * A slave has lost what it held from `from` on: by a power cut without SYNC_FLUSH, a cut of its log, or a new
 * disk. `held` is a copy of what it held before.
 */
interface Loss {
  node: number
  from: number
  held: Held
}

/** A healthy master answers at most this long after all time-outs, ms. */
const ANSWER_SLACK_MS = 400
/** A slave that is up to date and was left alone for this long must count as in sync, ms. */
const IN_STEP_MS = 150

/** Records what really happens, and checks what the master and its slaves claim against it. */
export class Truth {
  readonly messages: Message[] = []
  readonly nodes: readonly SimNode[]
  /** Whether the master has started from a backup or an empty volume, and has not asked its slaves since. */
  isRestored = false
  private readonly plan: HistoryPlan
  private readonly nowMs: () => number
  private readonly losses: Loss[] = []
  private pending: Message[] = []
  /** The last `setReplicated` of the master's replication, in the master's current life. */
  private told = { offset: 0, available: true }
  private verified = 0
  /** When each slave was first up to date after its last trouble; Infinity: not yet. */
  private readonly inStepSince: number[]
  private readonly troubledAt: number[]
  /** The troubles of the moment, by node. */
  private readonly troubles: Set<string>[]

  constructor(plan: HistoryPlan, nodes: readonly SimNode[], nowMs: () => number) {
    this.plan = plan
    this.nodes = nodes
    this.nowMs = nowMs
    this.inStepSince = nodes.map(() => Number.POSITIVE_INFINITY)
    this.troubledAt = nodes.map(() => 0)
    this.troubles = nodes.map(() => new Set())
  }

  get master(): SimNode {
    return this.nodes[0]!
  }

  get slaves(): readonly SimNode[] {
    return this.nodes.slice(1)
  }

  /** Number of slaves that must hold a message. */
  get needed(): number {
    return this.plan.inSyncReplicas - 1
  }

  get unanswered(): number {
    return this.pending.length
  }

  appended(message: Message): void {
    this.messages.push(message)
    this.pending.push(message)
  }

  /** Notes that a trouble of a node begins or ends. The master's troubles affect all nodes. */
  trouble(node: number, what: string, on: boolean): void {
    if (on) this.troubles[node]!.add(what)
    else this.troubles[node]!.delete(what)
    for (const { index } of this.nodes) {
      if (node !== 0 && index !== node) continue
      this.troubledAt[index] = this.nowMs()
      this.inStepSince[index] = Number.POSITIVE_INFINITY
    }
  }

  /** Ends all troubles. */
  calm(): void {
    for (const { index } of this.nodes) {
      this.troubles[index]!.clear()
      this.trouble(index, '', false)
    }
  }

  private isTroubled(node: number): boolean {
    return this.troubles[0]!.size + this.troubles[node]!.size > 0
  }

  /** The master's replication tells its store up to which offset enough slaves hold the log. */
  replicated(offset: number, available: boolean): void {
    if (this.needed === 0) return
    const { written } = this.master.replication
    demand(offset <= written, 'replicated beyond what is written', offset, written)
    if (offset > this.verified) {
      const holders = this.slaves.filter((slave) => this.holdsUpTo(slave, offset)).length
      demand(holders >= this.needed, 'replicated, but too few slaves hold it', offset, holders)
      this.verified = offset
    }
    this.told = { offset, available }
    if (!available) this.checkUnavailable('the master says too few are in sync')
  }

  answered(message: Message, outcome: number): void {
    const { id, waits } = message
    demand(message.outcome === null, 'answered twice', id, message.outcome, outcome)
    message.outcome = outcome
    message.answeredMs = this.nowMs()
    this.pending = this.pending.filter((other) => other !== message)
    const isReplicated = this.needed > 0 && waits
    switch (outcome) {
      case STORED:
        if (isReplicated) this.checkStored(message)
        return
      case STORED_NO_SLAVE:
        demand(isReplicated && !this.told.available, 'NO_SLAVE though replicas are there', id)
        return this.checkUnavailable(`message ${id} got NO_SLAVE`)
      case STORED_SLAVE_TIMEOUT:
        return this.checkTimeout(message)
      case STORED_FLUSH_TIMEOUT:
      case NOT_KNOWN:
        return demand(this.plan.masterSync, 'a flush timeout without SYNC_FLUSH', id, outcome)
      default:
        demand(false, 'an outcome without a cause', id, outcome)
    }
  }

  /** A slave's log has lost what it held from `from` on. `held` is a copy of what it held before. */
  slaveLost(node: SimNode, from: number, held: Held): void {
    this.losses.push({ node: node.index, from, held })
  }

  /** The master's process has ended: messages that wait are not answered any more. */
  masterGone(): void {
    this.pending = []
    this.told = { offset: 0, available: true }
    this.verified = 0
  }

  /**
   * The master is back, and must hold what it has acknowledged. A message may only be missing if the
   * master lost it with its power (without SYNC_FLUSH) or its store, and if no slave that it could ask continues its log.
   * `heard`: these slaves; null when the power was not cut.
   */
  masterBack(heard: readonly SimNode[] | null): void {
    const held = this.master.log.held(false)
    for (const message of this.messages) {
      // A restored log may begin where an empty slave's does, and begins at 0 again if it stays empty until a restart.
      if (this.isRestored && message.offset < held.start) message.isExcused = true
      if (message.isExcused || message.offset < held.start) continue
      if (this.master.log.has(held, message)) continue
      const isPromised = !this.isRestored && this.isPromised(message, heard !== null)
      demand(!isPromised, 'the master lost', message.id, message.offset)
      // A slave whose log began at the master's last file may begin behind the master's end. Nobody has the bytes in
      // between, so that its copy does not continue the master's log.
      const holder = heard?.find((slave) => {
        const copy = slave.held()
        return continues(copy, held) && slave.log.has(copy, message)
      })
      demand(holder === undefined, 'not taken back', message.id, holder?.name)
      message.isExcused = true
    }
    this.isRestored = false
  }

  /** Checks that every message that was answered with STORED is on enough slaves, in case the master never comes back. */
  checkCopies(): void {
    if (this.needed === 0) return
    const held = this.nodes.map((node) => (node.index === 0 ? null : node.held()))
    for (const message of this.messages) {
      if (message.outcome !== STORED || !message.waits || message.isExcused) continue
      if (message.offset < this.master.log.held(false).start) continue
      const holders = this.slaves.filter((slave) => {
        const has = slave.log.has(held[slave.index]!, message)
        return has || this.hasLost(slave, message)
      })
      const { id, offset } = message
      demand(holders.length >= this.needed, 'STORED, and not on enough slaves', id, offset)
    }
  }

  /**
   * Checks a cut that a slave asks for: what is cut off must differ from the master's log or lie
   * beyond it, and what stays must be the same.
   */
  checkCut(node: SimNode, { at, end }: { at: number; end: number }): void {
    const { master } = this
    const mine = node.log.held(false)
    demand(at >= mine.start && at <= end, `${node.name} is cut at no place of its log`, at, end)
    demand(end - at <= this.plan.divergedTailMax, `${node.name} is cut by too much`, at, end)
    const theirs = master.log.held(false)
    const from = Math.max(mine.start, theirs.start)
    if (!master.isServing || at > theirs.end || at <= from) return
    demand(mine.bytes(from, at).equals(theirs.bytes(from, at)), 'a cut leaves other bytes', at)
    const common = Math.min(end, theirs.end)
    if (at >= common) return
    const [a, b] = [mine.bytes(at, common), theirs.bytes(at, common)]
    let same = 0
    while (same < a.length && a[same] === b[same]) same++
    // When all common bytes are the same, the master's log may have ended at `at` when the two were compared, and
    // have grown since. Otherwise the first record to be cut off must differ from the master's. A size of 0 or less
    // is no record, but a hole that a crash has left.
    const size = readInt32(a, RECORD_TOTAL_SIZE)
    const isNeeded = same === a.length || size > same || size <= 0
    demand(isNeeded, `${node.name} is cut by a record that is the master's`, at, same)
  }

  /** Checks what must be true at every moment. */
  check(): void {
    const { master } = this
    if (!master.isServing) return
    for (const slave of this.slaves) {
      if (slave.slave?.status.state !== 'following' || !slave.isConnectedTo(master)) continue
      slave.compareWith(master)
      const [end, limit] = [slave.replication.appended, master.replication.appended]
      demand(end <= limit, `${slave.name} is ahead of the master it follows`, end, limit)
      this.noteInStep(slave)
    }
    this.checkAnswers()
  }

  private noteInStep(slave: SimNode): void {
    const isInStep = slave.replication.stored >= this.master.replication.written
    if (!isInStep || this.isTroubled(slave.index)) return
    if (this.inStepSince[slave.index]! !== Number.POSITIVE_INFINITY) return
    this.inStepSince[slave.index] = this.nowMs()
  }

  private checkAnswers(): void {
    const oldest = this.pending[0]
    if (oldest === undefined || this.troubles[0]!.size > 0) return
    const limitMs = SLAVE_TIMEOUT_MS + ANSWER_SLACK_MS
    const since = Math.max(oldest.appendedMs, this.troubledAt[0]!)
    const waitedMs = this.nowMs() - since
    demand(waitedMs <= limitMs, 'a message is not answered', oldest.id, waitedMs)
  }

  private checkStored(message: Message): void {
    const { id, end } = message
    demand(end <= this.verified, 'STORED beyond what is replicated', id, end, this.verified)
    const holders = this.slaves.filter((slave) => this.holds(slave, message))
    demand(holders.length >= this.needed, 'STORED, but too few slaves hold it', id, end)
  }

  private checkTimeout(message: Message): void {
    const { id, end, waits } = message
    demand(this.needed > 0 && waits, 'a time-out of slaves nobody waits for', id)
    const waitedMs = message.answeredMs - message.appendedMs
    // A log that is being closed gives up at once.
    const isEarly = this.master.isServing && waitedMs < SLAVE_TIMEOUT_MS - 0.001
    demand(!isEarly, 'SLAVE_TIMEOUT too early', id, waitedMs)
    demand(end > this.told.offset, 'SLAVE_TIMEOUT though it is replicated', id)
    const isAlone =
      message.connections === 0 && message.accepted === this.master.tracked!.net.accepted
    demand(!isAlone, 'waited for slaves though none was connected', id)
  }

  private checkUnavailable(what: string): void {
    // With a small gapMax or a limited rate, a burst of messages puts slaves out of sync, and rightly so.
    if (this.plan.gapMax < 1 << 20 || this.plan.bytesPerSecondMax < 1 << 20) return
    const well = this.inStepSince.filter((since) => this.nowMs() - since > IN_STEP_MS).length
    demand(well < this.needed, `${what} though enough slaves are in step`, well)
  }

  private holdsUpTo(slave: SimNode, offset: number): boolean {
    const wanted = this.master.log.held(false)
    if (holdsSame(slave.held(), wanted, offset)) return true
    // The slave may have acknowledged these bytes before it lost them.
    return this.lossesOf(slave).some(({ held }) => holdsSame(held, wanted, offset))
  }

  private holds(slave: SimNode, message: Message): boolean {
    if (slave.log.has(slave.held(), message)) return true
    return this.lossesOf(slave).some(({ held }) => slave.log.has(held, message))
  }

  private hasLost(slave: SimNode, message: Message): boolean {
    // The slave may have lost the message while its acknowledgement was on its way.
    return this.lossesOf(slave).some(
      ({ from, held }) => from < message.end && slave.log.has(held, message),
    )
  }

  private lossesOf(slave: SimNode): Loss[] {
    return this.losses.filter(({ node }) => node === slave.index)
  }

  private isPromised({ outcome, waits }: Message, power: boolean): boolean {
    // After a time-out of the disk, nobody knows whether the record is there.
    if (outcome === null || outcome === STORED_FLUSH_TIMEOUT || outcome === NOT_KNOWN) return false
    return !power || (this.plan.masterSync && waits)
  }
}
