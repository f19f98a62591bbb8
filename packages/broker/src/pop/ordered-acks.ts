import type { Clock } from '@apogee/env'
import {
  ChangeInvisibleTimeResponseHeader,
  ResponseCode,
  POP_ORDER_REVIVE_QUEUE as reviveQid,
} from '@apogee/protocol'
import { type Answer, refuse, succeedWith, success } from '@apogee/remoting'
import { APPEND_OK } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import { StoredPromise } from '../redelivery/stored-appends.ts'
import type { PopQueue } from './core/check-point.ts'
import type { InFlight } from './core/in-flight.ts'
import type { DoneWriter } from './done-writer.ts'
import { busy, NOT_IN_FLIGHT } from './pop-checks.ts'
import type { PopPolling } from './receive/pop-polling.ts'
import type { ReviveLog } from './revive-log.ts'
import type { Reviver } from './reviver.ts'

export interface OrderedAcksDeps {
  clock: Clock
  offsets: ConsumerOffsetManager
  inFlight: InFlight
  reviveLog: ReviveLog
  doneWriter: DoneWriter
  reviver: Reviver
  polling: PopPolling
}

/**
 * Acknowledges messages that were received in order. They stay in their queue, and the group's offset moves over them.
 * Java: AckMessageProcessor.ackOrderly, ChangeInvisibleTimeProcessor.processChangeInvisibleTimeForOrder.
 */
export class OrderedAcks {
  private readonly config: BrokerConfig
  private readonly deps: OrderedAcksDeps

  constructor(config: BrokerConfig, deps: OrderedAcksDeps) {
    this.config = config
    this.deps = deps
  }

  ack(queue: PopQueue | undefined, popTime: number, offset: number): Answer {
    const { clock, doneWriter, inFlight, offsets, polling } = this.deps
    const lock = queue?.order ?? null
    // The messages were received again since.
    if (queue === undefined || lock === null || lock.point.popTime !== popTime) return success()
    const { point } = lock
    const bit = point.bitOf(offset)
    if (bit === 0) {
      const remark = `offset is illegal, key:${queue.topic}@${queue.queueId}, commit:${offset}`
      return refuse(ResponseCode.MESSAGE_ILLEGAL, remark)
    }
    const { group, queueId, topic } = queue
    if (inFlight.done(point, bit) === 0) return success()
    polling.freed()
    const isReset = offsets.hasOffsetReset(topic, group, queueId)
    if (point.epoch !== queue.epoch || isReset) return success()
    doneWriter.acknowledged(point)
    const next = lock.nextOffset
    if (next > offsets.queryOffset(group, topic, queueId)) {
      offsets.commitOffset(group, topic, queueId, next)
    }
    if (lock.freeMs <= clock.monotonicMs()) polling.more(group, topic)
    return success()
  }

  /** The group gets the message again, and those behind it, when its new invisible time is over. */
  async change(
    queue: PopQueue | undefined,
    popTime: number,
    offset: number,
    invisibleMs: number,
    suspend: boolean,
  ): Promise<Answer> {
    const { clock, inFlight, offsets, reviveLog, reviver } = this.deps
    const lock = queue?.order ?? null
    const point = lock?.point
    const index = point?.offsets.indexOf(offset) ?? -1
    if (lock === null || point?.popTime !== popTime || !point.isIn || index < 0)
      return NOT_IN_FLIGHT
    if ((point.done & (1 << index)) !== 0) return NOT_IN_FLIGHT
    // The group has passed the message since, by pull or without order. The lock must not stop it again.
    const { group, queueId, topic } = point.queue
    if (offset < offsets.queryOffset(group, topic, queueId)) return NOT_IN_FLIGHT
    const before = lock.visibleMs[index]!
    const { reviveOffset } = point
    const visibleMs = clock.monotonicMs() + invisibleMs
    lock.change(index, visibleMs)
    // Only the first unacknowledged message counts attempts: see `orderedBatch`.
    if (offset === lock.nextOffset) point.isSuspended = suspend
    const ack = new StoredPromise()
    if (reviveLog.appendPoint(point, ack, 0) !== APPEND_OK) {
      lock.visibleMs[index] = before
      return busy(this.config)
    }
    const movedTo = point.reviveOffset
    point.reviveOffset = reviveOffset
    if (!(await ack.isStored)) {
      // The old time holds, unless another request has changed it meanwhile.
      if (lock.visibleMs[index] === visibleMs) lock.visibleMs[index] = before
      return refuse(ResponseCode.SYSTEM_ERROR, 'the new invisible time was not stored')
    }
    inFlight.moved(point, movedTo)
    inFlight.postpone(point, lock.freeMs)
    reviver.scheduleNext()
    const invisibleTime = clock.wallMs() + invisibleMs - popTime
    return succeedWith(ChangeInvisibleTimeResponseHeader, { popTime, invisibleTime, reviveQid })
  }
}
