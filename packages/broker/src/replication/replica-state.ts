import { assert } from '@apogee/base'
import type { ConvertedMember } from '@apogee/ha'

/** A slave whose log a master is going to copy, or has begun to. */
export interface PendingTailRecovery {
  readonly brokerId: number
  /** An operator has chosen this slave: no other one is asked, and its tables replace those of the master. */
  readonly isChosen: boolean
}

/**
 * The origin of the messages in a slave's log, as far as the slave knows it.
 *
 * - `copied`: the last comparison showed that the master has all of them.
 * - `own`: the log has messages that the master lacks, or nothing says that it was ever a copy.
 * - `unproven`: the log has not been compared since the broker was a master, or was of an earlier version.
 */
export type LogOrigin = 'copied' | 'own' | 'unproven'

/** Stands for a replica whose brokerId is unknown: an Apache slave, or the master that this broker has replaced. */
export const UNNAMED = 0
/** The offset of an UNNAMED slave while it is connected. */
const CONNECTED = Number.MAX_SAFE_INTEGER

/**
 * The facts that a broker remembers for its next start about the brokers that share its name. They are saved in
 * config/replicaState.json, which Apache does not have.
 */
export class ReplicaState {
  /** Called on every change, because the file must then be written. */
  onChange: () => void = () => {}
  /** Whether the store was last a slave's. A broker that opens it as a master takes over from another master. */
  wasSlave = false
  /** Set until the master has the slave's log and tables on its disk, so that a crash in between repeats the rest. */
  tailRecovery: PendingTailRecovery | null = null
  origin: LogOrigin = 'unproven'
  /** Set by `store convert` or the first start on an Apache store, and kept until it runs outside a Raft group. */
  converted: ConvertedMember | undefined
  /** On a master: the replicas that are not connected, by brokerId. Each may have a copy of the log below its offset. */
  readonly absent: Map<number, number> = new Map()
  private known: Set<number> | null = null
  /** By brokerId: the end of each slave's log when it first followed this process. */
  private readonly firstEnds = new Map<number, number>()
  /** Null until `started`. A Raft member counts as a slave. */
  private runsAs: 'master' | 'slave' | null = null

  /**
   * The brokerIds of the slaves that have followed this master, without those that were missing at its last start. Null
   * when the store is older than this list.
   */
  get slaves(): readonly number[] | null {
    return this.known === null ? null : [...this.known]
  }

  /** On a promoted master that no slave has followed yet: the end of its log at the promotion. Otherwise Infinity. */
  get promotedAt(): number {
    const end = this.known?.size === 0 ? this.absent.get(UNNAMED) : undefined
    return end ?? Number.POSITIVE_INFINITY
  }

  /** On a master: returns the brokerIds of the replicas that may have a copy of the record at `offset`. */
  holdersOf(offset: number): number[] {
    const all = new Set([
      ...(this.known ?? []),
      ...this.absent.keys(),
      ...(this.wasSlave ? [UNNAMED] : []),
    ])
    return [...all].filter((id) => offset < (this.absent.get(id) ?? Number.POSITIVE_INFINITY))
  }

  /**
   * On a master: compares `offset` with the end of each slave's log when that slave first followed this process, and with
   * the offset recorded for each absent slave. `beyond`: all are after `offset`. `behind`: at least one is not. `unknown`:
   * a slave has not followed this process yet.
   */
  standingAt(offset: number): 'beyond' | 'behind' | 'unknown' {
    const ends = [...this.firstEnds.values(), ...this.absent.values()]
    if (ends.some((end) => end <= offset)) return 'behind'
    const hasFollowed = (id: number): boolean => id === UNNAMED || this.firstEnds.has(id)
    return [...(this.known ?? []), ...this.absent.keys()].every(hasFollowed) ? 'beyond' : 'unknown'
  }

  load(wasSlave: boolean, slaves: readonly number[] | null): void {
    assert(this.runsAs === null, 'the replica state is loaded after the start')
    this.wasSlave = wasSlave
    this.known = slaves === null ? null : new Set(slaves)
  }

  /** Records that the broker starts in the role that its configuration names. */
  started(isSlave: boolean, hasReplicaSet: boolean, logEnd: number): void {
    assert(this.runsAs === null, 'the role is recorded twice')
    this.runsAs = isSlave ? 'slave' : 'master'
    if (this.wasSlave === isSlave && this.known !== null) return
    if (isSlave) this.absent.clear()
    else if (this.wasSlave && !this.known?.size) this.absent.set(UNNAMED, logEnd)
    this.origin = isSlave && !hasReplicaSet ? 'own' : 'unproven'
    this.wasSlave = isSlave
    if (isSlave) this.tailRecovery = null
    if (isSlave || this.known === null) this.known = new Set()
    this.onChange()
  }

  setConverted(converted: ConvertedMember | undefined): void {
    assert(this.runsAs === null, 'a conversion is decided after the start')
    if (this.converted === converted) return
    this.converted = converted
    this.onChange()
  }

  follows(brokerId: number, logEnd: number): void {
    assert(this.runsAs !== 'slave', 'a slave records a follower', brokerId)
    if (!this.firstEnds.has(brokerId)) this.firstEnds.set(brokerId, logEnd)
    const wasAbsent = this.absent.delete(brokerId)
    if (this.known?.has(brokerId) === true && !wasAbsent) return
    // A former master returns under a brokerId of its own.
    if (!wasAbsent) this.absent.delete(UNNAMED)
    this.known = new Set([...(this.known ?? []), brokerId])
    this.onChange()
  }

  /** Takes the brokerIds of the slaves that are connected to this master, and the range of its log. Call it regularly. */
  observe(connected: readonly number[], log: { start: number; end: number }): void {
    const { absent } = this
    const before = JSON.stringify([...absent])
    const present = (this.slaves ?? []).filter((id) => !absent.has(id))
    if (absent.get(UNNAMED) === CONNECTED) present.push(UNNAMED)
    for (const id of present) if (!connected.includes(id)) absent.set(id, log.end)
    if (connected.includes(UNNAMED)) absent.set(UNNAMED, CONNECTED)
    for (const [id, end] of absent)
      if (end <= log.start && this.known?.has(id) !== true) absent.delete(id)
    if (JSON.stringify([...absent]) !== before) this.onChange()
  }

  compared(origin: LogOrigin): void {
    assert(this.runsAs === 'slave', 'only a running slave compares its log with a master')
    if (origin === this.origin) return
    this.origin = origin
    this.onChange()
  }

  beginTailRecovery(tailRecovery: PendingTailRecovery): void {
    assert(this.runsAs !== 'slave', 'a slave begins a tail recovery')
    this.tailRecovery = tailRecovery
    this.onChange()
  }

  /** Records that the end of the log is settled. A `missing` slave is waited for again only after it has followed again. */
  endTailRecovery(missing: readonly number[], logEnd: number): void {
    assert(this.runsAs === null, 'a tail recovery ends after the start')
    for (const id of missing) if (!this.absent.has(id)) this.absent.set(id, logEnd)
    const known = this.slaves?.filter((id) => !missing.includes(id)) ?? []
    if (this.tailRecovery === null && known.length === this.known?.size) return
    this.known = new Set(known)
    this.tailRecovery = null
    this.onChange()
  }
}
