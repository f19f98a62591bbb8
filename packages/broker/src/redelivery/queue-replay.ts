import { inspectRecord, RECORD_OK, RecordView } from '@apogee/protocol'
import type { MessageStore, QueueUnits } from '@apogee/store'
import { RetryPause } from './retry-pauses.ts'
import type { SystemQueueReader } from './system-queue-reader.ts'

const COUNT_MAX = 800
const BYTES_MAX = 1024 * 1024

interface ReplayVisitor {
  /** Called for each record. */
  visit: (
    body: string,
    place: { readonly queueOffset: number; readonly physicalOffset: number },
    storeTimestamp: number,
  ) => void
  /** The reader waits for a record that cannot be read. */
  awaited: (queueOffset: number, error: unknown) => void
  /** The reader goes on without a record. `error` is null when the record is damaged or gone. */
  lost: (queueOffset: number, error: unknown) => void
  /** Nothing below this queue offset is read again. */
  passed: (queueOffset: number) => void
}

interface QueueReplayDeps {
  store: Pick<
    MessageStore,
    'consumeQueue' | 'getMessage' | 'maxOffset' | 'minOffset' | 'readRecords'
  >
  pause: (ms: number) => Promise<void>
  reader: SystemQueueReader
}

/**
 * Reads the records of a revive queue, or the fences, in their order. Usually it reads whole blocks of the log. A disk
 * can take seconds to refuse a bad place, and each block with this place would fail. So after a failure the reader
 * takes single records, and twice as many after each success.
 */
export class QueueReplay {
  private readonly deps: QueueReplayDeps
  private readonly place: { readonly topic: string; readonly queueId: number }
  private readonly visitor: ReplayVisitor
  private readonly view = new RecordView()
  private offset = 0
  /** How many records to read at once. */
  private count = COUNT_MAX
  private awaitedOffset = -1

  constructor(
    deps: QueueReplayDeps,
    place: { topic: string; queueId: number },
    visitor: ReplayVisitor,
  ) {
    this.deps = deps
    this.place = place
    this.visitor = visitor
  }

  /** Reads from `from` up to the end of the queue. Stops early when `isOver()`. */
  async read(from: number, isOver: () => boolean): Promise<void> {
    const { pause, store } = this.deps
    const { queueId, topic } = this.place
    this.offset = from
    while (this.offset < store.maxOffset(topic, queueId) && !isOver()) {
      this.offset = Math.max(this.offset, store.minOffset(topic, queueId))
      await (this.count === COUNT_MAX ? this.readBlocks() : this.readRecords())
      this.visitor.passed(this.offset)
      await pause(0)
    }
  }

  private async readBlocks(): Promise<void> {
    const limits = { maxCount: COUNT_MAX, maxBytes: BYTES_MAX }
    const disk = { diskMaxCount: COUNT_MAX, diskMaxBytes: BYTES_MAX }
    const query = { ...this.place, offset: this.offset, ...limits, ...disk, filter: null }
    const { body, next } = await new Promise<{ body: Buffer | null; next: number }>((resolve) => {
      this.deps.store.getMessage(query, (result) => {
        resolve({ body: result.body, next: result.nextBeginOffset })
      })
    })
    if (body !== null) this.visitRecords(body)
    if (next > this.offset) {
      this.offset = next
      this.deps.reader.wasRead()
    } else this.count = 1
  }

  /** Reads only `count` records, and not the whole block of the log around them. */
  private async readRecords(): Promise<void> {
    const { pause, reader, store } = this.deps
    const { queueId, topic } = this.place
    let units: QueueUnits
    let records: (Buffer | null)[]
    try {
      units = await reader.entries(store.consumeQueue(topic, queueId), this.offset, this.count)
      const { count, physicalOffset: position, size } = units
      records = await store.readRecords({ count, position, size })
    } catch (error) {
      return this.failed(error)
    }
    // Retention has deleted the records.
    if (units.count === 0) return pause(RetryPause.READ_FAILED_MS)
    reader.wasRead()
    this.count = Math.min(COUNT_MAX, this.count * 2)
    for (const [i, record] of records.entries()) {
      if (record !== null) this.visitRecords(record)
      else if (units.hasRecord(i)) this.visitor.lost(this.offset, null)
      this.offset++
    }
  }

  private async failed(error: unknown): Promise<void> {
    const { offset } = this
    if (this.count > 1) {
      this.count = 1
      return
    }
    if (await this.deps.reader.skips(offset, error)) {
      this.visitor.lost(offset, error)
      this.offset++
      return
    }
    if (this.awaitedOffset !== offset) this.visitor.awaited(offset, error)
    this.awaitedOffset = offset
    await this.deps.pause(RetryPause.READ_FAILED_MS)
  }

  private visitRecords(body: Buffer): void {
    const { view, visitor } = this
    for (let at = 0; at < body.length; at += view.totalSize) {
      if (inspectRecord(body, at, body.length, view) !== RECORD_OK) break
      const text = body.toString('utf8', view.bodyStart, view.bodyEnd)
      const { physicalOffset, queueOffset, storeTimestamp } = view
      visitor.visit(text, { queueOffset, physicalOffset }, storeTimestamp)
    }
  }
}
