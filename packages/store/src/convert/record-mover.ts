import { InternedText, readInt64, writeInt64 } from '@apogee/base'
import {
  bodyCrc,
  RECORD_PHYSICAL_OFFSET,
  RECORD_QUEUE_OFFSET,
  SystemTopic,
  TRAILER_SIZE,
  trailerHolds,
  writeTrailer,
} from '@apogee/protocol'
import type { ConsumeQueues } from '../consume-queue/consume-queues.ts'
import { hasQueue } from '../consume-queue/layout.ts'
import { damage, readInto } from './source-files.ts'
import type { SourceLog } from './source-log.ts'
import type { SourceQueue, SourceQueues } from './source-queues.ts'

/** Rewrites the offsets in each record, and checks that the new consume queues match the old ones. */
export class RecordMover {
  /** The number of records that were in no old queue, by topic. */
  readonly skipped: Map<string, number> = new Map()
  private readonly old: SourceQueues
  private readonly queues: ConsumeQueues
  /** Old queues whose last message has kept its queue offset. */
  private readonly matched = new Set<SourceQueue>()
  private readonly names = new InternedText()

  constructor(old: SourceQueues, queues: ConsumeQueues) {
    this.old = old
    this.queues = queues
  }

  /** Rewrites the current record for a new log offset. Returns false if it must be skipped. */
  move(log: SourceLog, offset: number): boolean {
    const { buffer, view } = log
    if (hasQueue(view.sysFlag) && !this.place(log)) return false
    const start = view.propertiesEnd - view.totalSize
    const isWhole = trailerHolds(buffer, start, view.propertiesEnd)
    if (view.preparedTransactionOffset > 0) this.linkHalf(log, view.preparedTransactionOffset)
    view.physicalOffset = offset
    writeInt64(buffer, start + RECORD_PHYSICAL_OFFSET, offset)
    writeInt64(buffer, start + RECORD_QUEUE_OFFSET, view.queueOffset)
    const trailerAt = view.propertiesEnd - TRAILER_SIZE
    if (isWhole) writeTrailer(buffer, trailerAt, bodyCrc(buffer, start, trailerAt))
    return true
  }

  /** Gives every queue its old end. Returns the number of messages that a crash took from the end of the old log. */
  finish(log: SourceLog, newEnd: number): number {
    let lost = 0
    for (const [topic, queues] of this.old.topics) {
      for (const [queueId, old] of queues) {
        if (this.old.crashed && old.last >= log.offset) {
          lost += old.end - this.queues.queue(topic, queueId).end
        } else if (old.last >= log.files[0]!.start && !this.matched.has(old)) {
          throw damage(`the log lacks messages that consumequeue/${topic}/${queueId} refers to`)
        }
        this.queues.advance(topic, queueId, old.end, newEnd)
      }
    }
    return lost
  }

  /** Like an Apache broker, ignores a repeated queue offset and closes a gap, so consumer offsets stay valid. */
  private place({ buffer, view }: SourceLog): boolean {
    const topic = this.names.at(buffer, view.topicStart, view.topicEnd)
    const old = this.old.topics.get(topic)?.get(view.queueId)
    const { end } = this.queues.queue(topic, view.queueId)
    if (view.queueOffset < end || this.old.isDeleted(old, view)) {
      this.skipped.set(topic, (this.skipped.get(topic) ?? 0) + 1)
      return false
    }
    if (end > 0) view.queueOffset = end
    if (old?.last === view.physicalOffset && old.end === view.queueOffset + 1) this.matched.add(old)
    return true
  }

  /** A committed message has the log offset of its half message, which prevents a second commit. */
  private linkHalf(log: SourceLog, offset: number): void {
    const file = log.fileAt(offset)
    if (file === undefined) return
    const position = offset - file.start + RECORD_QUEUE_OFFSET
    const queueOffset = readInt64(readInto(log.disk, file.path, position, Buffer.alloc(8)), 0)
    if (!this.queues.queue(SystemTopic.TRANS_HALF, 0).unitNow(queueOffset)) return
    writeInt64(log.buffer, log.view.bodyStart - 12, this.queues.unit.physicalOffset)
  }
}
