import { readInt32 } from '@apogee/base'
import { demand } from '@apogee/base/testing/breach'
import { RECORD_TOTAL_SIZE } from '@apogee/protocol'
import type { HaWorld } from './ha-world.ts'
import { continues } from './node-log.ts'
import type { SimNode } from './sim-node.ts'

/** How long a slave must be refused before the operator acts, ms. */
const PATIENCE_MS = 100

/**
 * Does what an operator would do once the troubles are over: empties a slave that says it cannot follow, if that is
 * true. All other problems must end by themselves.
 */
export class Operator {
  private readonly world: HaWorld
  private readonly refusedSince = new Map<SimNode, number>()

  constructor(world: HaWorld) {
    this.world = world
  }

  /** Returns whether everything is as it should be. Helps the slaves that need it. */
  attend(): boolean {
    const { truth, master } = this.world
    if (!master.isServing || !this.world.isSettled) return false
    for (const slave of truth.slaves) this.help(slave)
    if (this.world.nodes.some(({ log }) => log.isFull)) return false
    return truth.slaves.every((slave) => this.isInStep(slave)) && this.countsAreRight()
  }

  report(): unknown {
    const { truth, master } = this.world
    const slaves = truth.slaves.map((slave) => ({
      status: slave.slave?.status ?? null,
      held: range(slave),
      isEqual: slave.isEqualTo(master),
      isFull: slave.log.isFull,
    }))
    const { peers = [], inSyncReplicas = 0 } = master.master ?? {}
    return { master: range(master), slaves, peers, inSyncReplicas }
  }

  private isInStep(slave: SimNode): boolean {
    return slave.slave?.status.state === 'following' && slave.isEqualTo(this.world.master)
  }

  /** Whether the master's figures about its slaves are true. */
  private countsAreRight(): boolean {
    const { truth, master } = this.world
    const { peers, inSyncReplicas, connected } = master.master!
    if (master.replication.appended > master.replication.written) return false
    const count = truth.slaves.length
    const isIdentified = peers.every(({ ackOffset }) => ackOffset === master.replication.written)
    return (
      peers.length === count && connected === count && inSyncReplicas === count + 1 && isIdentified
    )
  }

  private help(slave: SimNode): void {
    const status = slave.slave?.status
    if (status === undefined || status.state === 'following') {
      this.refusedSince.delete(slave)
      return
    }
    // A slave needs help only in the state `refused`; in between it tries again. Apache's protocol has no refusals, the
    // master only closes the connection: then the logs themselves tell whether the slave can follow.
    const isApache = this.world.plan.slaves[slave.index - 1]!.protocol === 'apache'
    if (status.state !== 'refused' && !(isApache && this.isHopeless(slave))) return
    // The brokers settle this by themselves.
    if (status.problem?.code === 'HA_MASTER_BEHIND') return
    const since = this.refusedSince.get(slave) ?? this.world.nowMs
    this.refusedSince.set(slave, since)
    if (this.world.nowMs - since < PATIENCE_MS) return
    const code = status.problem?.code ?? ''
    demand(this.isHopeless(slave), `${slave.name} refuses without cause`, code, this.report())
    this.refusedSince.delete(slave)
    this.world.wipe(slave)
  }

  /** Whether the logs cannot be brought together within the limits. */
  private isHopeless(slave: SimNode): boolean {
    const mine = slave.log.held(false)
    const theirs = this.world.master.log.held(false)
    const isApache = this.world.plan.slaves[slave.index - 1]!.protocol === 'apache'
    // A slave of Apogee reseeds by itself, and its master takes a log that continues its own.
    if (!isApache && (mine.end <= theirs.start || continues(mine, theirs))) return false
    if (mine.end < theirs.start) return true
    const from = Math.max(mine.start, theirs.start)
    const to = Math.min(mine.end, theirs.end)
    if (from >= to) return true
    const [a, b] = [mine.bytes(from, to), theirs.bytes(from, to)]
    let at = 0
    while (at < a.length && a[at] === b[at]) at++
    // The logs do not have one record in common, or too much would have to be cut. A cut goes back to the start of
    // a record, which can be as long as a file.
    const { fileSize, divergedTailMax } = this.world.plan
    const isRecordShort = at < readInt32(a, RECORD_TOTAL_SIZE)
    return isRecordShort || mine.end - from - at + fileSize > divergedTailMax
  }
}

function range(node: SimNode): { start: number; end: number } {
  const { start, end } = node.log.held(false)
  return { start, end }
}
