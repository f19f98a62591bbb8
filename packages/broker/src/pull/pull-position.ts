import { type PullFields, PullSysFlag, RequestCode, ResponseCode } from '@apogee/protocol'
import { refuse } from '@apogee/remoting'
import type { BrokerConfig } from '../config/broker-config.ts'
import { PROCEED, type Proceed } from '../delivery/delivery-rules.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import type { PositionGuard } from '../position/position-guard.ts'
import type { RequestMetrics } from '../stats/request-metrics.ts'
import type { PendingPull } from './pending-pull.ts'

const OFFSETS_FULL = refuse(
  ResponseCode.SYSTEM_ERROR,
  'offsetsMax reached, the offset was not stored',
)

export interface PullPositionDeps {
  requests: RequestMetrics
  config: BrokerConfig
  offsets: ConsumerOffsetManager
  positions: PositionGuard
}

/** The pull gets no messages, and its consumer must continue at `offset`. */
export interface Move {
  readonly kind: 'refuse'
  readonly offset: number
  readonly remark: 'OFFSET_RESET' | 'OFFSET_OVERFLOW_BADLY'
}

interface Wait<T> {
  readonly kind: 'wait'
  readonly until: Promise<T>
}

/**
 * The delivery rules for the position that a pull brings: lost positions and offset resets. POP has no such rules,
 * because the broker keeps its position.
 */
export class PullPosition {
  private readonly deps: PullPositionDeps
  /** By group: settles when the Raft log records that the group has picked up its resets, or the leader steps down. */
  private readonly pickups = new Map<string, Promise<unknown>>()

  constructor(deps: PullPositionDeps) {
    this.deps = deps
  }

  /**
   * Rewinds a consumer whose position comes from a lost part of the log; see PositionGuard.check. After a wait,
   * `rewindVerdict` turns the promise's value into the verdict. Throws a DiskError.
   */
  checkLost(
    client: string,
    group: string,
    topic: string,
    fields: PullFields,
  ): Proceed | Move | Wait<number> {
    const { offsets, positions } = this.deps
    const { queueId, queueOffset: offset, subVersion, sysFlag } = fields
    // Clients whose route names a slave clear the commit flag, but still send the offset.
    const finished = fields.commitOffset || commitOffsetOf(fields)
    const asksLeader = positions.needsLeader(group, topic, queueId, offset, finished)
    if (!asksLeader && positions.isKnown(group, topic, queueId, offset)) return PROCEED
    if (offsets.hasOffsetReset(topic, group, queueId)) return PROCEED
    const request = { subVersion, sysFlag }
    const position = { client, group, topic, queueId, offset, request, finished }
    const checked = asksLeader ? positions.askLeader(position) : positions.check(position)
    return typeof checked === 'number' ? rewindVerdict(checked) : { kind: 'wait', until: checked }
  }

  /**
   * Commits the offset of a pull, which is negative for none. A reset that an operator has requested replaces both
   * that offset and `lost`, the verdict of `checkLost`.
   */
  commitOrReset(pull: PendingPull, commitOffset: number, lost: Proceed | Move): Proceed | Move {
    const { offsets } = this.deps
    const { group } = pull
    const { queueId, topic } = pull.query
    const reset = this.takeReset(group, topic, queueId)
    if (reset >= 0) {
      // A consumer that dies before its next commit must not undo the reset with the offset that it had.
      offsets.commitOffset(group, topic, queueId, reset)
      return { kind: 'refuse', offset: reset, remark: 'OFFSET_RESET' }
    }
    const offset = lost.kind === 'proceed' ? commitOffset : Math.min(commitOffset, lost.offset)
    if (offset >= 0 && !offsets.commitOffset(group, topic, queueId, offset)) {
      const code = RequestCode.UPDATE_CONSUMER_OFFSET
      this.deps.requests.consumerRefused(
        code,
        group,
        topic,
        pull.connection.remoteAddress,
        OFFSETS_FULL,
      )
    }
    return lost
  }

  /**
   * A leader that does not know of a pickup repeats the reset, and ignores the commits of what was consumed since. The
   * reply that announces the reset does not wait: if the leader died before sending it, the consumer would miss the reset.
   */
  checkPickup({ group }: PendingPull): Proceed | Wait<unknown> {
    const until = this.pickups.size === 0 ? undefined : this.pickups.get(group)
    return until === undefined ? PROCEED : { kind: 'wait', until }
  }

  /** Returns the offset that an operator has set for this queue, and forgets it; −1 when there is none. */
  private takeReset(group: string, topic: string, queueId: number): number {
    if (!this.deps.config.values.useServerSideResetOffset) return -1
    const offset = this.deps.offsets.queryThenEraseResetOffset(topic, group, queueId)
    if (offset !== -1) this.replicatePickup(group)
    return offset
  }

  private replicatePickup(group: string): void {
    const committed = this.deps.offsets.whenCommitted?.()
    if (committed === undefined) return
    this.pickups.set(group, committed)
    void committed.then(() => {
      if (this.pickups.get(group) === committed) this.pickups.delete(group)
    })
  }
}

/** Returns the offset that a request commits; negative for none. */
export function commitOffsetOf({ commitOffset, sysFlag }: PullFields): number {
  return (sysFlag & PullSysFlag.COMMIT_OFFSET) === 0 ? -1 : commitOffset
}

/** Returns the verdict for a result of PositionGuard.check. */
export function rewindVerdict(offset: number): Proceed | Move {
  return offset === -1 ? PROCEED : { kind: 'refuse', offset, remark: 'OFFSET_OVERFLOW_BADLY' }
}
