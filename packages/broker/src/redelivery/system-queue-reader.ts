import { asPromise, type Clock } from '@apogee/env'
import {
  type ConsumeQueue,
  type MessageStore,
  QueueUnits,
  type RecordPlaces,
  UNREADABLE_MAX_MS,
  UNREADABLE_START_MS,
  UnreadableRecords,
  UnreadableWait,
} from '@apogee/store'

const ENTRIES_PER_READ = 256
/** Reads between two pauses that let other events run. */
const READS_PER_TURN = 64

export type RecordsStore = Pick<MessageStore, 'isLogReadable' | 'readRecord' | 'readRecords'>
export type BatchStore = Pick<MessageStore, 'isLogReadable' | 'readAvailableRecords' | 'readRecord'>

interface SystemQueueReaderDeps {
  clock: Clock
  store: Omit<RecordsStore, 'readRecords'>
}

/** The result of a read that has failed for so long that the record is skipped. */
export class SkippedRecord {
  readonly error: unknown

  constructor(error: unknown) {
    this.error = error
  }
}

/**
 * Reads the system queues of one service, and decides when to give up a record.
 *
 * - A record that is deleted, or damaged beyond repair, is null at once.
 * - A record that the disk cannot read is retried for UNREADABLE_MAX_MS. Later records either wait for it (`readInOrder`)
 *   or do not (`readAside`, `readBatch`).
 * - A `loading` service does nothing until it has read its whole queue, so it waits only for UNREADABLE_START_MS.
 */
export class SystemQueueReader {
  private readonly deps: SystemQueueReaderDeps
  private readonly awaited: UnreadableWait
  private readonly setAside: UnreadableRecords
  private units = new QueueUnits(0)
  private reads = 0

  constructor(deps: SystemQueueReaderDeps, phase: 'loading' | 'serving') {
    this.deps = deps
    const waitMs = phase === 'loading' ? UNREADABLE_START_MS : UNREADABLE_MAX_MS
    this.awaited = new UnreadableWait(deps, waitMs)
    this.setAside = new UnreadableRecords(deps.clock)
  }

  /** Reads up to `count` entries, which the next call overwrites. Rejects with a DiskError. */
  async entries(queue: ConsumeQueue, from: number, count: number): Promise<QueueUnits> {
    if (count > this.units.capacity) this.units = new QueueUnits(count)
    const { units } = this
    await asPromise((done) => queue.read(from, count, units, done))
    return units
  }

  /**
   * Calls `visit` for each entry from `from()` up to `end`, exclusive, until it returns false. `from()` must return a
   * higher offset after each visit. Rejects with a DiskError.
   */
  async each(
    queue: ConsumeQueue,
    from: () => number,
    end: number,
    visit: (offset: number, position: number, size: number) => Promise<boolean> | boolean,
  ): Promise<void> {
    while (from() < end) {
      await this.pace()
      const units = await this.entries(queue, from(), ENTRIES_PER_READ)
      const { count, firstOffset } = units
      if (count === 0) return
      for (let i = 0; i < count && firstOffset + i < end && firstOffset + i === from(); i++) {
        const continues = visit(firstOffset + i, units.physicalOffset[i]!, units.size[i]!)
        if (continues !== true && !(await continues)) return
      }
    }
  }

  /** Call this before each read of a long series, which would otherwise block the event loop if it is in memory. */
  async pace(): Promise<void> {
    if (++this.reads % READS_PER_TURN !== 0) return
    await new Promise<void>((resolve) => this.deps.clock.soon(resolve))
  }

  /** Reads a record that later ones wait for. Rejects if the caller must retry. */
  async readInOrder(position: number, size: number): Promise<Buffer | SkippedRecord | null> {
    try {
      const record = await this.deps.store.readRecord(position, size)
      this.wasRead()
      return record
    } catch (error) {
      if (await this.skips(position, error)) return new SkippedRecord(error)
      throw error
    }
  }

  /** Reports that the next record in order was read without `readInOrder`. */
  wasRead(): void {
    this.awaited.wasRead()
  }

  /** Reports that such a read has failed. Returns whether to skip the record that `key` identifies. */
  skips(key: number, error: unknown): Promise<boolean> {
    return this.awaited.isLost(key, error)
  }

  /** Awaits the read of the record that `key` identifies. Rejects if it fails, unless the record is lost and `maySkip`. */
  async readAside(
    key: number,
    read: Promise<Buffer | null>,
    maySkip: () => boolean,
  ): Promise<Buffer | null> {
    const record = await read.catch((error: unknown) => {
      this.setAside.failed(key, error)
      if (!maySkip() || !this.isLost(key)) throw error
      return null
    })
    this.forget(key)
    return record
  }

  /** Reads many records. Those that fail or hang are `undefined`, and must be retried until `isLost`. */
  async readBatch(store: BatchStore, places: RecordPlaces): Promise<(Buffer | null | undefined)[]> {
    const { count, position, size } = places
    try {
      const records = await store.readAvailableRecords(places)
      if (this.setAside.size > 0) for (let i = 0; i < count; i++) this.forget(position[i]!)
      return records
    } catch {
      // One bad place of the disk must not hold up the others.
      const records: (Buffer | null | undefined)[] = []
      for (let i = 0; i < count; i++) {
        const read = store.readRecord(position[i]!, size[i])
        records.push(await this.readAside(position[i]!, read, () => false).catch(() => undefined))
      }
      // When no record can be read, the whole disk may have failed, and these places may be good.
      if (!(await store.isLogReadable())) for (let i = 0; i < count; i++) this.forget(position[i]!)
      return records
    }
  }

  isLost(position: number): boolean {
    return this.setAside.isLost(position)
  }

  /** Call this when an unreadable record is no longer needed. */
  forget(position: number): void {
    this.setAside.forget(position)
  }
}
