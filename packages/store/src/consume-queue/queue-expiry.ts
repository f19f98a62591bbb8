import type { ConsumeQueue } from './consume-queue.ts'
import { fileOfName, queueOfName } from './layout.ts'
import type { QueueContext } from './queue-context.ts'
import { isMissing, lastOffsetOfFile } from './queue-files.ts'

const TOPICS_PER_TURN = 64

/**
 * Deletes the files of all queues, loaded or not, whose last unit points below the beginning of the log. The last file of
 * a queue always stays, because it holds the queue's offset. Works topic by topic, for a few milliseconds in each turn of
 * the loop.
 */
export class QueueExpiry {
  private readonly context: QueueContext
  private readonly find: (topic: string, queueId: number) => ConsumeQueue | null
  private topics: Iterator<string> | null = null
  private running = false

  constructor(
    context: QueueContext,
    find: (topic: string, queueId: number) => ConsumeQueue | null,
  ) {
    this.context = context
    this.find = find
  }

  /** Starts over with the current beginning of the log. Returns how many files were deleted in this turn. */
  start(topics: Iterator<string>): number {
    this.topics = topics
    if (this.running) return 0
    this.running = true
    return this.turn()
  }

  stop(): void {
    this.topics = null
  }

  private turn(): number {
    const context = this.context
    const until = context.clock.monotonicMs() + context.options.turnMs
    let removed = 0
    for (let count = 0; count < TOPICS_PER_TURN; count++) {
      const topic = this.nextTopic()
      if (topic === null) break
      try {
        removed += this.expireTopic(topic)
      } catch (error) {
        context.log.warn(
          { event: 'consume_queue_expiry_failed', topic, err: error },
          'Expired consume queue files of a topic could not be deleted; they stay until the next retention pass',
        )
      }
      if (context.clock.monotonicMs() >= until) break
    }
    if (removed > 0)
      context.log.info(
        { event: 'consume_queue_files_expired', count: removed },
        'Retention has deleted expired consume queue files',
      )
    if (this.topics !== null) context.clock.soon(() => this.turn())
    else this.running = false
    return removed
  }

  private nextTopic(): string | null {
    const next = this.topics?.next()
    if (next?.done === false) return next.value
    this.topics = null
    return null
  }

  private expireTopic(topic: string): number {
    let removed = 0
    for (const name of this.context.disk.list(`${this.context.options.folder}/${topic}`)) {
      const queueId = queueOfName(name)
      if (queueId !== -1) removed += this.expireQueue(topic, queueId)
    }
    return removed
  }

  private expireQueue(topic: string, queueId: number): number {
    const context = this.context
    if (context.isStale(topic, queueId)) return 0
    const queue = this.find(topic, queueId)
    if (queue !== null && queue.firstFile === queue.lastFile) return 0
    const files = context.disk
      .list(context.folderOf(topic, queueId))
      .map((name) => fileOfName(name, context.options.fileSize))
      .filter((file) => file !== -1)
    const last = files.length - 1
    const sums = context.sums.get(topic, queueId)
    let removed = 0
    while (removed < last && this.isExpired(topic, queueId, files[removed]!)) {
      context.remove(context.pathOf(topic, queueId, files[removed]!))
      removed++
      // With checksums, a missing file is rebuilt and not skipped.
      const first = sums === null ? files[removed]! : files[removed - 1]! + 1
      sums?.dropBelow(context.sums, first * context.unitsPerFile)
      if (queue !== null) queue.firstFile = Math.max(queue.firstFile, first)
    }
    return removed
  }

  private isExpired(topic: string, queueId: number, file: number): boolean {
    const { logMin, sums } = this.context
    const isExpired = sums.get(topic, queueId)?.isExpired(sums, file, logMin) ?? null
    if (isExpired !== null) return isExpired
    try {
      return lastOffsetOfFile(this.context, topic, queueId, file) < this.context.logMin
    } catch (error) {
      if (isMissing(error)) return false
      throw error
    }
  }
}
