import { InternedText, javaHash, javaHashAscii } from '@apogee/base'
import {
  apacheLiteEntry,
  MessageSysFlag,
  PropertySlot,
  PropertySpans,
  RAFT_CONTROL_TOPIC,
  type RecordView,
  recordCrcHolds,
  SystemTopic,
  scanProperties,
} from '@apogee/protocol'
import { holeEndOf } from '../commit-log/hole-record.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { ConsumeQueues } from '../consume-queue/consume-queues.ts'
import { fillHole } from '../consume-queue/fill-hole.ts'
import { hasQueue } from '../consume-queue/layout.ts'
import type { IndexService } from '../index-file/index-service.ts'
import { indexKeyHash } from '../index-file/layout.ts'
import { tagsCodeOf } from './tags-code.ts'
import { timerCodeOf } from './timer-code.ts'

// Derives from each record of the log its unit in a consume queue and its entries in the key index. Running stores and
// recovery both do it here (ReputMessageService, CommitLogDispatcherBuildConsumeQueue, …BuildIndex).

const { TRANSACTION_MASK, TRANSACTION_ROLLBACK } = MessageSysFlag
const SPACE = 0x20
const HASH_SIGN = 0x23
/** Delay that Apache's broker uses for a level that its table does not have. */
const UNKNOWN_LEVEL_DELAY_MS = 1000

/**
 * Receives the control records in log order: the body, and the log offsets at which the record begins and ends. A record
 * that recovery has skipped comes out of order, with `isRepaired`.
 */
export type ControlListener = (
  body: Buffer,
  from: number,
  end: number,
  isRepaired?: boolean,
) => void

export class RecordDispatcher {
  /** Called for each hole record and damaged control record, with the part of the log that it stands for. */
  onHole: (from: number, to: number) => void = () => {}
  /** False if the queues are known to be complete, so that a missing lite queue has expired. */
  createsLiteQueues = true
  /** See StoreDeps. The queues remember a deletion only until the records before it are dispatched. */
  deletedEnd: ((topic: string) => number | undefined) | undefined
  private readonly queues: ConsumeQueues
  private readonly index: IndexService | null
  /** The delay of level n stands at index n − 1, ms. */
  private readonly delayMs: readonly number[]
  private readonly control: ControlListener | null
  private readonly names = new InternedText()
  private readonly spans = new PropertySpans()

  constructor(
    queues: ConsumeQueues,
    index: IndexService | null,
    delayMs: readonly number[],
    control: ControlListener | null = null,
  ) {
    this.control = control
    this.queues = queues
    this.index = index
    this.delayMs = delayMs
  }

  /** Adds the record's unit to its queue and, with `withIndex`, its keys to the index. `view` was read from `buffer`. */
  dispatch(buffer: Buffer, view: RecordView, withIndex: boolean): void {
    const { spans } = this
    scanProperties(buffer, view.propertiesStart, view.propertiesEnd, spans)
    if (hasQueue(view.sysFlag)) {
      const queue = this.queueOf(buffer, view)
      if (queue !== null) this.putUnit(queue, buffer, view)
      if (queue !== null && spans.has(PropertySlot.LITE_TOPIC)) this.putLiteUnit(buffer, view)
    } else if (holeEndOf(buffer, view) >= 0) {
      this.queues.passHole(view.physicalOffset, view.queueOffset)
      this.onHole(view.physicalOffset, view.queueOffset)
    } else if (this.control !== null) this.notifyControl(this.control, buffer, view)
    if (withIndex) this.putKeys(buffer, view)
  }

  /**
   * Dispatches a repaired record. `skipped` is the damaged range around the record if recovery may have skipped that range;
   * the record's unit then replaces the filler in its queue. The key index may have skipped the record in any case.
   */
  dispatchRepaired(
    buffer: Buffer,
    view: RecordView,
    skipped: { from: number; to: number } | null,
  ): void {
    const { spans } = this
    scanProperties(buffer, view.propertiesStart, view.propertiesEnd, spans)
    if (skipped !== null && hasQueue(view.sysFlag)) {
      const { physicalOffset, queueOffset, totalSize: size } = view
      const topic = this.names.at(buffer, view.topicStart, view.topicEnd)
      const isDeleted = physicalOffset < (this.deletedEnd?.(topic) ?? 0)
      const queue = isDeleted ? null : this.queueOf(buffer, view)
      const tagsCode = queue === null ? 0 : this.codeOf(queue.topic, buffer, view)
      const damaged = { damagedFrom: skipped.from, damagedTo: skipped.to }
      if (queue !== null)
        fillHole(queue, queueOffset, { physicalOffset, size, tagsCode, ...damaged })
    } else if (skipped !== null && this.control !== null)
      this.notifyControl(this.control, buffer, view, true)
    const hasKeys = spans.has(PropertySlot.UNIQ_KEY) || spans.has(PropertySlot.KEYS)
    if (hasKeys && (view.sysFlag & TRANSACTION_MASK) !== TRANSACTION_ROLLBACK) {
      this.index?.onRepaired(view.physicalOffset)
    }
  }

  /**
   * Returns the queue of the record; null when its topic was deleted after the record was appended, even if a topic of
   * that name exists again.
   */
  private queueOf(buffer: Buffer, view: RecordView): ConsumeQueue | null {
    const topic = this.names.at(buffer, view.topicStart, view.topicEnd)
    return this.queues.queueOfRecord(topic, view.queueId, view.physicalOffset)
  }

  private notifyControl(
    control: ControlListener,
    buffer: Buffer,
    view: RecordView,
    isRepaired = false,
  ): void {
    if (this.names.at(buffer, view.topicStart, view.topicEnd) !== RAFT_CONTROL_TOPIC) return
    const { bodyEnd, bodyStart, physicalOffset, totalSize } = view
    // A leader hands on a record with a damaged body that it cannot repair.
    if (!recordCrcHolds(view, buffer))
      return this.onHole(physicalOffset, physicalOffset + totalSize)
    // The listener may keep the body, but the log's memory is reused: pass a copy.
    const body = Buffer.from(buffer.subarray(bodyStart, bodyEnd))
    control(body, physicalOffset, physicalOffset + totalSize, isRepaired)
  }

  private putUnit(queue: ConsumeQueue, buffer: Buffer, view: RecordView): void {
    const tagsCode = this.codeOf(queue.topic, buffer, view)
    queue.put(view.queueOffset, view.physicalOffset, view.totalSize, tagsCode)
    if (queue.waiter === null) return
    const start = view.propertiesEnd - view.totalSize
    queue.waiter.arrived(queue, view.queueOffset, tagsCode, buffer, start, view.totalSize)
  }

  /** Lists a lite message of an Apache broker in its lite queue too. */
  private putLiteUnit(buffer: Buffer, view: RecordView): void {
    const entry = apacheLiteEntry(buffer, view)
    if (entry === null) return
    const { queueName, queueOffset } = entry
    if (!this.createsLiteQueues && this.queues.find(queueName, 0) === null) return
    const queue = this.queues.queueOfRecord(queueName, 0, view.physicalOffset)
    if (queue === null || (queueOffset > queue.maxOffset && !this.queues.bridgesGaps)) return
    queue.put(queueOffset, view.physicalOffset, view.totalSize, tagsCodeOf(buffer, this.spans))
  }

  /** Returns the last field of a record's unit, without dispatching the record. */
  readonly unitCode = (topic: string, buffer: Buffer, view: RecordView): number => {
    scanProperties(buffer, view.propertiesStart, view.propertiesEnd, this.spans)
    return this.codeOf(topic, buffer, view)
  }

  private codeOf(topic: string, buffer: Buffer, view: RecordView): number {
    if (topic === SystemTopic.SCHEDULE) return this.deliveryTime(buffer, view)
    return topic === SystemTopic.TIMER
      ? timerCodeOf(buffer, this.spans)
      : tagsCodeOf(buffer, this.spans)
  }

  /** Adds only the keys to the index, which catches up on its own after a crash. */
  dispatchKeys(buffer: Buffer, view: RecordView): void {
    scanProperties(buffer, view.propertiesStart, view.propertiesEnd, this.spans)
    this.putKeys(buffer, view)
  }

  /** Returns the delivery time, which the units of the schedule topic have in place of the tag's hash. */
  private deliveryTime(buffer: Buffer, view: RecordView): number {
    const { spans } = this
    if (!spans.has(PropertySlot.DELAY)) return tagsCodeOf(buffer, this.spans)
    const text = buffer.toString(
      'latin1',
      spans.start(PropertySlot.DELAY),
      spans.end(PropertySlot.DELAY),
    )
    const level = Math.min(Number.parseInt(text, 10), this.delayMs.length)
    if (!(level > 0)) return tagsCodeOf(buffer, this.spans)
    return view.storeTimestamp + (this.delayMs[level - 1] ?? UNKNOWN_LEVEL_DELAY_MS)
  }

  private putKeys(buffer: Buffer, view: RecordView): void {
    if (this.index === null || (view.sysFlag & TRANSACTION_MASK) === TRANSACTION_ROLLBACK) return
    const { spans } = this
    if (spans.has(PropertySlot.UNIQ_KEY)) {
      this.putKey(
        buffer,
        view,
        spans.start(PropertySlot.UNIQ_KEY),
        spans.end(PropertySlot.UNIQ_KEY),
      )
    }
    if (!spans.has(PropertySlot.KEYS)) return
    const end = spans.end(PropertySlot.KEYS)
    let start = spans.start(PropertySlot.KEYS)
    for (let i = start; i <= end; i++) {
      if (i < end && buffer[i] !== SPACE) continue
      if (i > start) this.putKey(buffer, view, start, i)
      start = i + 1
    }
  }

  private putKey(buffer: Buffer, view: RecordView, start: number, end: number): void {
    const hash = hashOfKey(buffer, view, start, end)
    this.index!.put(indexKeyHash(hash), view.physicalOffset, view.storeTimestamp)
  }
}

/** Returns Java's hash of `topic#key`, computed from the bytes when they are ASCII. */
function hashOfKey(buffer: Buffer, view: RecordView, start: number, end: number): number {
  const topicHash = javaHashAscii(buffer, view.topicStart, view.topicEnd)
  if (topicHash !== null) {
    const seed = (Math.imul(topicHash, 31) + HASH_SIGN) | 0
    const hash = javaHashAscii(buffer, start, end, seed)
    if (hash !== null) return hash
  }
  const topic = buffer.toString('utf8', view.topicStart, view.topicEnd)
  return javaHash(`${topic}#${buffer.toString('utf8', start, end)}`)
}
