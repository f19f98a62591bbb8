import type { Clock, Timer } from '@apogee/env'
import { type AckSink, APPEND_OK, isStored } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import { REVIVE_GROUP } from '../offset/applied-fences.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import type { CheckPoint } from './core/check-point.ts'
import type { InFlight } from './core/in-flight.ts'
import type { ReviveLog } from './revive-log.ts'

/** At most so many records are written in one turn of the event loop, so that sends and pulls are served in between. */
const AT_ONCE = 500
/**
 * When so many finished records lie between the first unfinished check point of a revive queue and its end, that check
 * point is written again at the end. A start then has no more than about this many records to read in vain.
 */
const SPAN_MAX = 100_000
/** At most so many check points are written again at once. */
const REWRITES_MAX = 1000

/**
 * Writes acknowledgements to the log. They are collected for popCkStayBufferTime and then written together, one record
 * for each check point; a crash may bring back messages that were acknowledged within that time. Moves the offsets of
 * the revive group, too: see `InFlight.neededFrom`.
 */
export class DoneWriter implements AckSink {
  private readonly config: BrokerConfig
  private readonly deps: {
    clock: Clock
    inFlight: InFlight
    log: ReviveLog
    offsets: ConsumerOffsetManager
  }
  private waiting = new Set<CheckPoint>()
  private timer: Timer | null = null
  private idle: (() => void) | null = null
  /** The acknowledgements whose records are being stored. */
  private readonly storing = new Map<number, { point: CheckPoint; bits: number }>()
  /** Check points that are being written again, and the places of their new records. */
  private readonly rewrites = new Map<number, { point: CheckPoint; reviveOffset: number }>()
  private lastToken = 0
  private isUrgent = false
  private isStopped = false

  constructor(config: BrokerConfig, deps: DoneWriter['deps']) {
    this.config = config
    this.deps = deps
  }

  /** Writes soon which messages of this check point are done. */
  add(point: CheckPoint): void {
    this.waiting.add(point)
    this.wake()
  }

  /** Like `add`, for an acknowledgement. That of a leased message does not wait: its lease would outlive it in a crash. */
  acknowledged(point: CheckPoint): void {
    this.add(point)
    if (point.lease === null || this.isUrgent) return
    this.isUrgent = true
    this.deps.clock.soon(() => {
      this.isUrgent = false
      if (!this.isStopped) this.flush()
    })
  }

  /** Moves the offsets of the revive group soon. */
  wake(): void {
    if (this.timer !== null || this.isStopped) return
    this.timer = this.deps.clock.after(this.config.values.popCkStayBufferTime, () => {
      this.timer = null
      this.flush()
    })
  }

  /** Writes everything that waits; resolves when it is stored. */
  async stop(): Promise<void> {
    this.isStopped = true
    this.timer?.cancel()
    this.timer = null
    this.flush()
    if (!this.isIdle) await new Promise<void>((resolve) => (this.idle = resolve))
  }

  stored(token: number, outcome: number): void {
    const rewrite = this.rewrites.get(token)
    this.rewrites.delete(token)
    // The offset of the revive group must not pass the old record before the new one is safe.
    if (rewrite !== undefined && isStored(outcome)) {
      this.deps.inFlight.moved(rewrite.point, rewrite.reviveOffset)
    }
    const acks = this.storing.get(token)
    this.storing.delete(token)
    if (acks !== undefined && !isStored(outcome)) {
      // The store removes the record from the log again when the disk is full. If it is there after all, a second one
      // does no harm.
      acks.point.logged &= ~acks.bits
      this.add(acks.point)
    }
    if (this.isIdle) this.idle?.()
  }

  private get isIdle(): boolean {
    return this.storing.size + this.rewrites.size === 0
  }

  /** Writes what waits, some at once and the rest soon. */
  private readonly flush = (): void =>
    this.write(this.isStopped ? Number.POSITIVE_INFINITY : AT_ONCE)

  /** Writes everything that waits at once, because another broker is about to lead the group. */
  flushAll(): void {
    this.write(Number.POSITIVE_INFINITY)
  }

  private write(atOnce: number): void {
    const { clock, inFlight, log } = this.deps
    let count = 0
    for (const point of this.waiting) {
      if (count++ === atOnce) return clock.soon(this.flush)
      const bits = point.done & ~point.logged
      if (bits !== 0) {
        const token = ++this.lastToken
        if (log.appendDone(point, bits, this, token) !== APPEND_OK) {
          // The store is busy, full or closed.
          this.wake()
          break
        }
        this.storing.set(token, { point, bits })
        point.logged |= bits
      }
      this.waiting.delete(point)
    }
    // There can be more queues than are configured now: see `ReviveState`.
    for (const queueId of inFlight.reviveQueues) {
      this.rewrite(queueId)
      this.commit(queueId)
    }
  }

  private rewrite(queueId: number): void {
    const { inFlight, log } = this.deps
    if (this.rewrites.size > 0) return
    const end = inFlight.knownEnd(queueId)
    // Each check point in flight has two records, unless it is written again.
    const spanMax = SPAN_MAX + 2 * inFlight.size
    let point = inFlight.firstOf(queueId)
    while (point !== null && end - point.reviveOffset > spanMax) {
      const { after, reviveOffset: before } = point
      const token = ++this.lastToken
      // Check points outside of the heap are being stored or revived, so they are finished soon.
      if (point.heapIndex < 0 || this.rewrites.size >= REWRITES_MAX) return
      if (log.appendPoint(point, this, token) !== APPEND_OK) return this.wake()
      this.rewrites.set(token, { point, reviveOffset: point.reviveOffset })
      point.reviveOffset = before
      point = after
    }
  }

  /** Apache's broker keeps the offset of the last finished record, and begins behind it. */
  private commit(queueId: number): void {
    const { inFlight, log, offsets } = this.deps
    const offset = inFlight.neededFrom(queueId) - 1
    if (offset <= offsets.queryOffset(REVIVE_GROUP, log.topic, queueId)) return
    offsets.commitOffset(REVIVE_GROUP, log.topic, queueId, offset)
  }
}
