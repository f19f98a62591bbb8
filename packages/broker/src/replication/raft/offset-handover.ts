import { assert, type Logger } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import type { RaftNode } from '@apogee/ha'
import type { RemotingClient } from '@apogee/remoting'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { QueueOffset } from '../slave/core/offset-merge.ts'
import { OffsetReporter } from '../slave/offset-reporter.ts'
import type { SlaveOffsets } from '../slave/slave-offsets.ts'

/** How often a follower looks whether it can hand over offsets, while it has some. */
const HANDOVER_DELAY_MS = 200
/**
 * How long a follower listens to a master before it relies on the commit that the master tells. After a cut, the first
 * messages may be old ones that the network has kept.
 */
const LISTEN_MS = 500
/**
 * How long an offset is kept after the master has taken it. The master writes offsets to the log once a second. When one
 * does not come back within this time, the master did not need it, for example because an operator had reset the offset.
 */
const ACCEPTED_MS = 5000

export interface OffsetHandoverDeps {
  client: Pick<RemotingClient, 'invoke'>
  clock: Clock
  log: Logger
  node: Pick<RaftNode, 'role' | 'term' | 'leader' | 'leaderAddress' | 'heardCommit'>
  /** The offsets that consumers committed here and that the log of the group does not have yet. */
  committed: SlaveOffsets
  /** Log offset up to which this broker has applied the control records. */
  applied: () => number
}

/**
 * Hands the offsets that consumers committed to a follower of a Raft group over to the master: at once while there is one,
 * else to the next. An offset that a master has taken is told to its successor again, unless the log has it by then.
 */
export class OffsetHandover {
  private readonly deps: OffsetHandoverDeps
  private readonly reporter: OffsetReporter
  /** The master that `accepted` is about, in its term. */
  private master = ''
  /** When this broker began to hear this master, by the monotonic clock. */
  private heardMs = 0
  /** The end of what was committed LISTEN_MS later; Infinity until then. Any reset before that is in the log by then. */
  private caughtUpAt = Number.POSITIVE_INFINITY
  /** When the master has taken each of these offsets, or refused it for good, by the monotonic clock. */
  private accepted = new WeakMap<QueueOffset, number>()
  /** Whether the log says that this master has taken offsets. Consumers that read here commit several times a second. */
  private hasLogged = false
  private timer: Timer | null = null
  private isReporting = false
  private isStopped = false

  constructor(config: BrokerConfig, deps: OffsetHandoverDeps) {
    this.deps = deps
    const remove = (one: QueueOffset): void => {
      this.accepted.set(one, deps.clock.monotonicMs())
    }
    const stopped = (): boolean => this.isStopped
    this.reporter = new OffsetReporter(config, { ...deps, committed: { remove }, stopped })
  }

  /** Called when there may be offsets to hand over. */
  scheduleHandover(): void {
    const isIdle = this.timer === null && !this.isReporting && !this.isStopped
    if (!isIdle || this.deps.committed.size === 0) return
    this.timer = this.deps.clock.after(HANDOVER_DELAY_MS, () => {
      this.timer = null
      void this.handOver()
    })
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
  }

  private async handOver(): Promise<void> {
    assert(!this.isReporting, 'handovers must not overlap')
    const address = this.readyMaster()
    if (address !== null) {
      this.isReporting = true
      try {
        const { length: count } = await this.reporter.report(address, this.unreported())
        if (count > 0) this.log(address, count)
      } catch (error) {
        // The master is gone or does not answer. It, or the next one, is asked again.
        this.deps.log.debug(
          { event: 'raft_offset_handover_failed', master: address, err: error },
          'Consumer offsets that were committed to this follower could not be sent to the leader; the follower retries',
        )
      }
      this.isReporting = false
    }
    this.scheduleHandover()
  }

  private log(master: string, count: number): void {
    this.deps.log[this.hasLogged ? 'debug' : 'info'](
      { event: 'raft_offsets_handed_over', master, count },
      'The leader has accepted consumer offsets that were committed to this follower',
    )
    this.hasLogged = true
  }

  /** host:port of the master; null when there is none, or while this broker may not know all resets of offsets. */
  private readyMaster(): string | null {
    const { applied, clock, node } = this.deps
    const { heardCommit, leader, leaderAddress, role, term } = node
    const master = leader === null ? '' : `${leader} in term ${term}`
    if (master !== this.master) {
      this.master = master
      this.heardMs = clock.monotonicMs()
      this.caughtUpAt = Number.POSITIVE_INFINITY
      this.accepted = new WeakMap()
      this.hasLogged = false
    }
    const hasListened = clock.monotonicMs() - this.heardMs >= LISTEN_MS
    if (hasListened && this.caughtUpAt === Number.POSITIVE_INFINITY) this.caughtUpAt = heardCommit
    const isFollowing = role === 'follower' && leader !== null
    return isFollowing && applied() >= this.caughtUpAt ? leaderAddress : null
  }

  private unreported(): QueueOffset[] {
    const { clock, committed } = this.deps
    const nowMs = clock.monotonicMs()
    const unreported: QueueOffset[] = []
    for (const one of committed.all()) {
      const acceptedMs = this.accepted.get(one)
      if (acceptedMs === undefined) unreported.push(one)
      else if (nowMs - acceptedMs >= ACCEPTED_MS) committed.remove(one)
    }
    return unreported
  }
}
