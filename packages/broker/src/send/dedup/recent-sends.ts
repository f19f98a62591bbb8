import { InternedText, type Logger } from '@apogee/base'
import {
  HOLDING_TOPICS,
  inspectRecord,
  MessageConst,
  PropertyBytesLookup,
  RecordView,
  SystemTopic,
  topicOfLiteQueue,
} from '@apogee/protocol'
import { type ConsumeQueue, type MessageStore, QueueUnits } from '@apogee/store'
import type { TopicConfig } from '../../topic/topic-config.ts'
import type { SendServices } from '../send-request.ts'
import { DedupTable } from './dedup-table.ts'
import { hashOf, NO_HASH, recallHashOf } from './message-identity.ts'

const UNITS_PER_READ = 512
const BYTES_PER_READ = 1024 * 1024

export interface RecentSendsDeps extends Pick<SendServices, 'clock' | 'config' | 'topics'> {
  log: Logger
  store: MessageStore
}

/**
 * Fills the table. A master adds messages when it appends them, and a replica when it dispatches them, so a new leader has
 * nothing to load. Entries are hints: one whose record was truncated or refused does no harm.
 */
export class RecentSends {
  table: DedupTable = new DedupTable()
  /** The number of loads in progress. */
  loads = 0
  private readonly deps: RecentSendsDeps
  private readonly names = new InternedText()
  private readonly properties = new PropertyBytesLookup()
  private longestMs = 0

  constructor(deps: RecentSendsDeps) {
    this.deps = deps
    this.watch([...deps.topics.all()], true)
    // A replica can learn of the attribute after the messages that it covers.
    deps.topics.onChange(({ changed }) => this.watch(changed, deps.store.options.replica))
  }

  add(hash: number, position: number, timeMs: number): void {
    if (hash === NO_HASH) return
    this.table.makeRoom(this.deps.config.values.dedupEntriesMax, timeMs - this.longestMs)
    this.table.add(hash, position, timeMs)
  }

  private watch(topics: readonly TopicConfig[], needsLoad: boolean): void {
    const { clock, log, store } = this.deps
    for (const { dedup } of topics) this.longestMs = Math.max(this.longestMs, dedup?.windowMs ?? 0)
    const added = topics.filter(({ counters, dedup }) => dedup && counters.duplicates === null)
    if (added.length === 0) return
    for (const { counters } of added) counters.duplicates = 0
    store.onDispatched((bytes, view) => this.note(bytes, view, !store.options.replica))
    if (!needsLoad) return
    this.loads++
    const failed = (err: unknown): void => {
      log.warn({ event: 'dedup_load_failed', err }, 'Recent messages are not deduplicated')
      // A partial table could hold a message without its recall.
      this.table = new DedupTable()
      this.table.evictedMs = clock.monotonicMs()
    }
    const load = this.load(new Map(added.map((one) => [one.topicName, one.dedup!.windowMs])))
    void load.catch(failed).finally(() => this.loads--)
  }

  private async load(windowsMs: Map<string, number>): Promise<void> {
    const { clock, config, store } = this.deps
    for (const topic of HOLDING_TOPICS) windowsMs.set(topic, this.longestMs)
    const ranges: { queue: ConsumeQueue; from: number; count: number }[] = []
    const lite = [...store.liteQueueNames()].filter((one) => windowsMs.has(topicOfLiteQueue(one)))
    for (const topic of [...windowsMs.keys(), ...lite].sort()) {
      const sinceMs = clock.wallMs() - windowsMs.get(topicOfLiteQueue(topic))!
      for (const queue of store.queuesOf(topic).map((id) => store.consumeQueue(topic, id))) {
        const from = await store.searchOffset(topic, queue.queueId, sinceMs, 'lower')
        ranges.push({ queue, from, count: queue.maxOffset - from })
      }
    }
    // If there are too many messages, each queue skips the same share of its oldest ones.
    const total = ranges.reduce((sum, { count }) => sum + count, 0)
    const skipped = Math.max(0, 1 - (config.values.dedupEntriesMax + 1) / total)
    for (const { count, from, queue } of ranges)
      await this.read(queue, from + Math.floor(count * skipped), windowsMs)
  }

  private async read(queue: ConsumeQueue, from: number, only: Map<string, number>): Promise<void> {
    const { store } = this.deps
    const units = new QueueUnits(UNITS_PER_READ)
    const { physicalOffset: position, size } = units
    const view = new RecordView()
    for (let next = from; next < queue.maxOffset && !store.commitLog.ended; ) {
      const cause = await new Promise((done) => queue.read(next, UNITS_PER_READ, units, done))
      if (cause !== null) throw new Error(`${queue.topic} could not be read`, { cause })
      let count = 0
      for (let bytes = 0; count < units.count && bytes < BYTES_PER_READ; ) bytes += size[count++]!
      const records = await store.readRecords({ count, position, size })
      for (const record of records.filter((one) => one !== null)) {
        inspectRecord(record, 0, record.length, view)
        this.note(record, view, false, only)
      }
      next = Math.max(next + (count || 1), queue.minOffset())
    }
  }

  /** Adds a stored record. `isOwn`: this master appended it, so only a recall is new. `only`: the topics being loaded. */
  private note(bytes: Buffer, view: RecordView, isOwn: boolean, only?: Map<string, number>): void {
    if (isOwn && view.topicEnd - view.topicStart !== SystemTopic.TIMER.length) return
    const { clock, topics } = this.deps
    const { bodyCrc, physicalOffset, propertiesEnd, propertiesStart } = view
    const topic = this.names.at(bytes, view.topicStart, view.topicEnd)
    if (isOwn && topic !== SystemTopic.TIMER) return
    this.properties.reset(bytes, propertiesStart, propertiesEnd)
    const realTopic = HOLDING_TOPICS.includes(topic) && this.properties.get(MessageConst.REAL_TOPIC)
    if (realTopic && only?.has(realTopic) === false) return
    const recalled = realTopic && this.properties.get(MessageConst.TIMER_DEL_UNIQKEY)
    if (recalled) return this.add(recallHashOf(recalled), physicalOffset, clock.monotonicMs())
    const dedup = topics.select(realTopic || topicOfLiteQueue(topic))?.dedup
    if (isOwn || !dedup) return
    // A record from the future has an unknown age, and must not extend the window.
    const ageMs = Math.abs(clock.wallMs() - view.storeTimestamp)
    const key = topic === SystemTopic.TRANS_HALF ? null : dedup.key
    const hash = hashOf(bytes, propertiesStart, propertiesEnd, bodyCrc, key, dedup.seed)
    if (ageMs < dedup.windowMs) this.add(hash, physicalOffset, clock.monotonicMs() - ageMs)
  }
}
