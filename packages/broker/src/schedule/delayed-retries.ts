import type { Clock } from '@apogee/env'
import {
  inspectRecord,
  isRetryTopic,
  MessageConst,
  PropertyBytesLookup,
  RECORD_OK,
  RecordView,
  retryTopicOf,
} from '@apogee/protocol'
import type { ConsumeQueue } from '@apogee/store'
import { type RecordsStore, SystemQueueReader } from '../redelivery/system-queue-reader.ts'
import { type Origin, originOfRetry } from '../subscription/fences.ts'

/** Records that are read at once. */
const UNITS = 64
/** Most retries that one level keeps in memory. Later ones are read when earlier ones are delivered. */
const DELAYED_RETRIES_MAX = 1_000_000
/** Delivered retries are dropped from memory after as many new ones as were waiting, within these bounds. */
const SWEEP_STEP_MIN = 16
const SWEEP_STEP_MAX = 10_000

/** A failed message that waits in a delay level for its next attempt. */
export interface DelayedRetry {
  readonly queueOffset: number
  readonly physicalOffset: number
  readonly storeMs: number
  readonly origin: Origin
}

interface DelayedRetriesDeps {
  store: RecordsStore
  clock: Clock
  /** Returns the queue offset below which the level has delivered everything. */
  delivered: () => number
}

/**
 * Knows which messages of one delay level go to which retry topic, because they are part of a group's lag. The entries of
 * the queue do not tell the topic. So new records are noted when they arrive, and older ones are read on demand.
 */
export class DelayedRetries {
  private readonly queue: ConsumeQueue
  private readonly deps: DelayedRetriesDeps
  private readonly sizeMax: number
  private readonly byTopic = new Map<string, DelayedRetry[]>()
  private readonly view = new RecordView()
  private readonly properties = new PropertyBytesLookup()
  /** Queue offset of the first entry that was not looked at. */
  private next = 0
  private size = 0
  private sweepsAt = SWEEP_STEP_MIN
  private reading: Promise<void> | null = null

  constructor(
    queue: ConsumeQueue,
    deps: DelayedRetriesDeps,
    sizeMax: number = DELAYED_RETRIES_MAX,
  ) {
    this.queue = queue
    this.deps = deps
    this.sizeMax = sizeMax
  }

  /** Whether `of` knows all waiting retries. */
  get isComplete(): boolean {
    return this.firstUnreadOffset >= this.queue.maxOffset
  }

  /** Returns the waiting retries of a retry topic, oldest first. */
  of(topic: string): readonly DelayedRetry[] {
    const retries = this.byTopic.get(topic)
    if (retries === undefined) return []
    const delivered = this.deps.delivered()
    const waiting = retries.findIndex(({ queueOffset }) => queueOffset >= delivered)
    this.size -= retries.splice(0, waiting < 0 ? retries.length : waiting).length
    if (retries.length === 0) this.byTopic.delete(topic)
    return retries
  }

  /** Notes a new entry of the queue. Its record is the `size` bytes at `at` of `buffer`. */
  arrived(queueOffset: number, buffer: Uint8Array, at: number, size: number): void {
    if (this.size >= this.sweepsAt) this.sweep()
    if (queueOffset !== this.firstUnreadOffset || this.size >= this.sizeMax) return
    this.indexRecord(queueOffset, buffer, at, size)
    this.next = queueOffset + 1
  }

  /** Reads the records that `arrived` has not seen. Rejects when the disk cannot be read. */
  catchUp(): Promise<void> {
    this.reading ??= this.read().finally(() => {
      this.reading = null
    })
    return this.reading
  }

  private get firstUnreadOffset(): number {
    return Math.max(this.next, this.deps.delivered())
  }

  private async read(): Promise<void> {
    if (this.isComplete) return
    const { clock, store } = this.deps
    const reader = new SystemQueueReader(this.deps, 'serving')
    this.sweep()
    while (!this.isComplete && this.size < this.sizeMax) {
      const units = await reader.entries(this.queue, this.firstUnreadOffset, UNITS)
      // Retention has deleted the entries, and the delivery has not passed them yet.
      if (units.count === 0) return
      const { count, firstOffset, physicalOffset: position, size } = units
      const records = await store.readRecords({ count, position, size })
      for (const [i, record] of records.entries()) {
        if (firstOffset + i < this.firstUnreadOffset) continue
        if (record !== null) this.indexRecord(firstOffset + i, record, 0, record.length)
        this.next = firstOffset + i + 1
      }
      await new Promise<void>((resolve) => clock.soon(resolve))
    }
  }

  private indexRecord(queueOffset: number, buffer: Uint8Array, at: number, size: number): void {
    const { properties, view } = this
    if (inspectRecord(buffer, at, at + size, view) !== RECORD_OK || view.reconsumeTimes === 0)
      return
    properties.reset(buffer, view.propertiesStart, view.propertiesEnd)
    const topic = properties.get(MessageConst.REAL_TOPIC) ?? ''
    if (!isRetryTopic(topic)) return
    const origin = originOfRetry(topic.slice(retryTopicOf('').length), topic, properties)
    const { physicalOffset, storeTimestamp: storeMs } = view
    const retry = { queueOffset, physicalOffset, storeMs, origin }
    if (this.byTopic.get(topic)?.push(retry) === undefined) this.byTopic.set(topic, [retry])
    this.size++
  }

  private sweep(): void {
    for (const topic of this.byTopic.keys()) this.of(topic)
    this.sweepsAt = this.size + Math.min(Math.max(this.size, SWEEP_STEP_MIN), SWEEP_STEP_MAX)
  }
}
