import { InternedText, writeInt64 } from '@apogee/base'
import {
  bodyCrc,
  RECORD_PHYSICAL_OFFSET,
  RECORD_QUEUE_OFFSET,
  type RecordView,
  TRAILER_SIZE,
  trailerHolds,
  writeTrailer,
} from '@apogee/protocol'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueues } from '../consume-queue/consume-queues.ts'
import { hasQueue } from '../consume-queue/layout.ts'
import { bridge } from '../consume-queue/queue-recovery.ts'
import { type Conversion, StartOver } from './conversion.ts'
import type { ConversionState, QueueState, SkippedRecords } from './conversion-state.ts'
import { lackOfMessages } from './source-files.ts'
import { findUnit } from './source-queues.ts'

/**
 * Rewrites the log offset of each record, and prepares its queue. The queues follow the records as a replica's do, because
 * the old queues differ between members: Apache deletes those of a topic only on the leader.
 */
export class RecordMover {
  private readonly work: Conversion
  private readonly state: ConversionState
  private readonly queues: ConsumeQueues
  private readonly topics = new Map<string, Map<number, QueueState>>()
  private readonly names = new InternedText()

  constructor(work: Conversion, state: ConversionState, queues: ConsumeQueues) {
    this.work = work
    this.state = state
    this.queues = queues
    for (const known of state.queues) this.remember(known)
  }

  find(topic: string, queueId: number): QueueState | undefined {
    return this.topics.get(topic)?.get(queueId)
  }

  /** Rewrites a record for the end of the new log. Returns false if it must not be dispatched. */
  move(buffer: Buffer, view: RecordView): boolean {
    const isPlaced = !hasQueue(view.sysFlag) || this.place(buffer, view)
    const start = view.propertiesEnd - view.totalSize
    const isWhole = trailerHolds(buffer, start, view.propertiesEnd)
    view.physicalOffset = this.state.end
    writeInt64(buffer, start + RECORD_PHYSICAL_OFFSET, view.physicalOffset)
    writeInt64(buffer, start + RECORD_QUEUE_OFFSET, view.queueOffset)
    const trailerAt = view.propertiesEnd - TRAILER_SIZE
    if (isWhole) writeTrailer(buffer, trailerAt, bodyCrc(buffer, start, trailerAt))
    return isPlaced
  }

  /** Empties a queue whose messages have expired, or belong to a deleted topic. */
  discard(known: QueueState): void {
    const { position, queueId, topic } = known
    const queue = this.queues.queue(topic, queueId)
    if (position >= this.state.min) {
      const skipped = this.skip(topic, queue.end - queue.minOffset(), position)
      skipped.deletedEnd = Math.max(skipped.deletedEnd, position + 1)
    }
    if (queue.end > 0) this.queues.emptyQueue(topic, queueId)
    known.end = 0
    known.position = known.lostThrough = -1
  }

  private place(buffer: Buffer, view: RecordView): boolean {
    const topic = this.names.at(buffer, view.topicStart, view.topicEnd)
    const known = this.find(topic, view.queueId) ?? this.add(topic, view.queueId)
    if (view.queueOffset !== known.end && !this.placeIrregular(known, view)) return false
    known.end = view.queueOffset + 1
    known.last = view.physicalOffset
    known.position = this.state.end
    known.lastMs = view.storeTimestamp
    return true
  }

  /** Handles a record that does not continue its queue. Apache ignores a repeated offset, and closes a gap. */
  private placeIrregular(known: QueueState, view: RecordView): boolean {
    const { isMemberSpecific, isResumable, min } = this.state
    const isFirst = view.queueOffset === 0 || known.position < min
    if (isFirst && (view.queueOffset === 0 || !isMemberSpecific)) {
      this.discard(known)
      return true
    }
    const unit = this.oldUnit(known, view.physicalOffset)
    const served = unit.logOffset === view.physicalOffset ? unit.queueOffset : -1
    if (isFirst) {
      if (served >= 0) view.queueOffset = served
      this.discard(known)
      return true
    }
    if (view.queueOffset < known.end) {
      if (served >= 0 || !isResumable) this.requireMemberSpecific(known)
      this.skip(known.topic, 1, this.state.end)
      return false
    }
    const queue = this.queues.queue(known.topic, known.queueId)
    const isNear = view.queueOffset - known.end <= queue.context.options.holeUnitsMax
    if (served === view.queueOffset || (isResumable && isNear && !isMemberSpecific)) {
      this.keepGap(known, queue, view, isNear)
    } else {
      this.requireMemberSpecific(known)
      view.queueOffset = known.end
    }
    return true
  }

  /** A new leader leaves a gap if it still has the queue of a deleted topic with the same name. */
  private keepGap(known: QueueState, queue: ConsumeQueue, view: RecordView, isNear: boolean): void {
    if (this.oldUnit(known, view.physicalOffset - 1).logOffset > known.last) {
      throw lackOfMessages(known.topic, known.queueId)
    }
    if (!isNear) this.discard(known)
    else if (queue.end === known.end) bridge(queue, view.queueOffset, this.state.end)
  }

  private requireMemberSpecific({ queueId, topic }: QueueState): void {
    if (this.state.isMemberSpecific) return
    throw new StartOver(`consumequeue/${topic}/${queueId} has other offsets than its records`, true)
  }

  private oldUnit({ queueId, topic }: QueueState, logOffset: number): ReturnType<typeof findUnit> {
    const { disk, source } = this.work
    return findUnit(disk, `${source.root}/consumequeue/${topic}/${queueId}`, logOffset)
  }

  private skip(topic: string, records: number, position: number): SkippedRecords {
    let skipped = this.state.skipped.findLast((one) => one.topic === topic)
    if (skipped === undefined) {
      skipped = { topic, records: 0, end: 0, deletedEnd: 0 }
      this.state.skipped.push(skipped)
    }
    skipped.records += records
    skipped.end = Math.max(skipped.end, position + 1)
    return skipped
  }

  private add(topic: string, queueId: number): QueueState {
    const known = { topic, queueId, end: 0, last: -1, position: -1, lastMs: 0, lostThrough: -1 }
    this.state.queues.push(known)
    this.remember(known)
    return known
  }

  private remember(known: QueueState): void {
    const queues = this.topics.get(known.topic) ?? new Map<number, QueueState>()
    this.topics.set(known.topic, queues.set(known.queueId, known))
  }
}
