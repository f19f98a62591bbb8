import { ApogeeError, assert, RingQueue } from '@apogee/base'
import {
  applyNow,
  type Clock,
  type Disk,
  type DiskChange,
  type DiskError,
  DiskFailure,
  type Done,
} from '@apogee/env'
import { folderOf, folderSync } from '../folders.ts'
import { Removals } from '../removals.ts'
import { ReadFor, type ReadOwner } from '../schedule/read-owner.ts'
import type { ReadScheduler } from '../schedule/read-scheduler.ts'
import type { StoreLogger } from '../store-logger.ts'
import { indexName, timeOfName } from './file-name.ts'
import { IndexFile } from './index-file.ts'
import { IndexFlush } from './index-flush.ts'
import { type IndexLoadOptions, loadIndexFiles } from './index-load.ts'
import { IndexQuery, type IndexQueryOptions } from './index-query.ts'
import { readIndexSums, type SavedIndexFile, sumsChanges, sumsPathOf } from './index-sums.ts'
import type { IndexSizes } from './layout.ts'
import { SlotLoader } from './slot-loader.ts'

export interface IndexServiceOptions {
  /** The `index` folder of the store. */
  folder: string
  /** maxHashSlotNum. Default 5,000,000. */
  slots?: number
  /** maxIndexNum: number of entries in a file; the first one is not used. Default 20,000,000. */
  entries?: number
  /**
   * `flush` does nothing until the last flush is this long ago, ms. The slots are scattered over the file, so one flush
   * can write 20 MB. Default 10,000.
   */
  flushAfterMs?: number
  /** Bytes of waiting entries from which on `flush` writes anyway. Default 8 MiB. */
  flushBytes?: number
  /** Bytes of waiting entries beyond which the index takes no more until `resume`. Default 64 MiB. */
  pendingBytesMax?: number
  /** Largest number of bytes in one write. Default 1 MiB. */
  flushBatchBytes?: number
  /** Largest number of results of one query (Apache's maxMsgsNumBatch). Default 64. */
  queryCountMax?: number
  /** Largest number of entries that one query looks at. Default 100,000. */
  queryStepsMax?: number
  /** Number of queries that run at once, and that may wait. Further ones fail with INDEX_BUSY. Default 32 and 1,024. */
  queriesMax?: number
  queriesWaitingMax?: number
  /** Difference between local time and UTC for the file names, ms. Default 0: names in UTC. */
  utcOffsetMs?: number
}

interface IndexServiceDeps {
  reads: ReadScheduler
  disk: Disk
  clock: Clock
  log: StoreLogger
}

/** The newest indexed message, which tells a client how far the index reaches. */
interface IndexLastUpdate {
  timestamp: number
  physicalOffset: number
}

export type QueryDone = (
  error: DiskError | ApogeeError | null,
  offsets: number[],
  lastUpdate: IndexLastUpdate,
  /** Whether the search has ended early, because of an error, a rebuild, or a limit other than the number of results. */
  isGivenUp: boolean,
) => void

class QueryLane {
  running = 0
  readonly waiting = new RingQueue<() => void>()
}

/**
 * The key index (IndexService.java): maps the hash of `topic#key` to log offsets. It is derived from the log, in log
 * order.
 */
export class IndexService {
  /** Called when a query has met something in a file that an intact file cannot have. */
  onSuspect: (file: IndexFile) => void = () => {}
  /** Called for each repaired record that has keys. Keys can only be added in log order. */
  onRepaired: (physicalOffset: number) => void = () => {}
  /** Whether keys that were indexed before are missing until the index has caught up. */
  isRebuilding = false
  /** The paths of the damaged files that `load` has dropped. */
  damagedAtLoad: readonly string[] = []
  private readonly options: Required<IndexServiceOptions>
  private readonly deps: IndexServiceDeps
  private readonly sizes: IndexSizes
  /** Ordered from the oldest. Only the last file takes entries; the one before it may still have unwritten ones. */
  private files: IndexFile[] = []
  private current: IndexFile | null = null
  private staging: Buffer | null = null
  private end = 0
  private synced = 0
  private syncedTime = 0
  /** Offset of the last record that was indexed before the start. Some of its keys may be in the index already. */
  private redo = -1
  private isStalled = false
  /** Whether `discardFrom` waits for its files to be released. */
  private isHeld = false
  /** Whether the index is off until the next start, because the disk failed while it was loaded. */
  private isOff = false
  private lastFlushMs: number
  /** Whether names of new files may still need a sync. */
  private namesToSync = false
  private flushDone: Done | null = null
  private closing: Done | null = null
  private closed = false
  private readonly queries = new QueryLane()
  /** Lookups that writes depend on. Pending requests bound their number, so none is refused. */
  private readonly urgentQueries = new QueryLane()
  private readonly removals: Removals
  /** Files that must be gone before a new one is written. */
  private discarded: string[] = []
  /** The list that apogee.index has, as JSON. */
  private savedSums = '[]'

  constructor(options: IndexServiceOptions, deps: IndexServiceDeps) {
    this.options = withDefaults(options)
    this.deps = deps
    this.removals = new Removals(deps.disk, (err) =>
      deps.log.error(
        { event: 'index_cleanup_failed', err },
        'Expired index files could not be deleted; they stay until the next retention pass',
      ),
    )
    this.sizes = { slots: this.options.slots, entries: this.options.entries }
    this.lastFlushMs = deps.clock.monotonicMs()
  }

  /** Keys of all records below this offset are in the index, in memory or on disk. `put` ignores them. */
  get endPhysicalOffset(): number {
    return this.end
  }

  /** Keys of all records below this offset are in the index and synced. */
  get syncedThrough(): number {
    return this.synced
  }

  /** Store time of the newest message whose keys are synced, ms: Apache's indexMsgTimestamp. */
  get syncedTimestamp(): number {
    return this.syncedTime
  }

  /** Whether too many entries wait because the disk does not take them. `put` then ignores new keys until `resume`. */
  get stalled(): boolean {
    return this.isStalled
  }

  /** The files, oldest first. */
  get list(): readonly IndexFile[] {
    return this.files
  }

  get isFlushing(): boolean {
    return this.flushDone !== null
  }

  /** Bytes of entries that are only in memory. */
  get pendingBytes(): number {
    let bytes = 0
    for (const file of this.files) bytes += file.pendingBytes
    return bytes
  }

  /**
   * Reads the headers of the index files, and drops and logs files that cannot be trusted. If the disk fails even at
   * removing them, the store opens without the index, which then stays off until the next start. Throws INDEX_FILE_SIZE.
   */
  load(options: IndexLoadOptions): void {
    assert(this.files.length === 0, 'index loaded twice')
    try {
      this.loadFiles(options)
      for (const file of this.files) file.hung = this.deps.reads.hung
    } catch (error) {
      if (!(error instanceof DiskFailure)) throw error
      this.isOff = true
      this.isStalled = true
      this.deps.log.error(
        { event: 'index_load_failed', err: error },
        'The key index could not be loaded and is disabled until the next start; queries by key return no results',
      )
    }
  }

  private loadFiles(options: IndexLoadOptions): void {
    const { disk, log } = this.deps
    const { folder } = this.options
    const path = sumsPathOf(folder)
    const isListValid = options.logStart !== undefined || !disk.exists(path)
    const listed = isListValid ? readIndexSums(disk, path, this.sizes) : null
    const all = { ...options, listed: listed ?? [] }
    const { files, complete, damaged } = loadIndexFiles(folder, this.sizes, all, disk, log)
    this.files = files
    this.damagedAtLoad = damaged
    this.isRebuilding = !complete
    this.savedSums = JSON.stringify(listed)
    this.saveSumsNow()
    const last = this.files.at(-1)
    this.end = last?.header.endPhysicalOffset ?? 0
    this.redo = this.end
    // The keys of a dropped or outdated file must be added again, although the checkpoint counts them as indexed.
    const isCurrent = last !== undefined && last.header.endTimestamp >= options.indexMsgTimestamp
    if (options.sidecar !== null && isCurrent && complete) {
      const known = Math.min(options.sidecar.indexedThrough, options.logEnd ?? this.end)
      this.end = Math.max(this.end, known)
    }
    this.synced = this.end
    this.syncedTime = last?.header.endTimestamp ?? 0
    if (last === undefined || last.isFull) return
    last.unseal()
    this.current = last
    new SlotLoader(last, this.deps).start()
  }

  /** Entries that recovery has truncated will be overwritten, so their checksum must not stay on disk. */
  private saveSumsNow(): void {
    const { disk } = this.deps
    const { changes, text } = this.unsavedSums()
    try {
      applyNow(disk, changes)
      this.savedSums = text
    } catch (error) {
      // A removal also works on a full disk.
      if (!(error instanceof DiskFailure)) throw error
      disk.remove(sumsPathOf(this.options.folder))
      this.savedSums = '[]'
    }
  }

  private unsavedSums(): { changes: DiskChange[]; text: string } {
    const files = this.files.flatMap(({ entrySum, name, syncedHeader }): SavedIndexFile[] =>
      syncedHeader === null ? [] : [{ name, header: syncedHeader.toString('hex'), ...entrySum }],
    )
    const text = JSON.stringify(files)
    const isSaved = text === this.savedSums || this.isOff || this.discarded.length > 0
    if (isSaved) return { changes: [], text: this.savedSums }
    return { changes: sumsChanges(sumsPathOf(this.options.folder), this.sizes, files), text }
  }

  /**
   * Takes `first` and all later files out of the index, which stalls, and ends at the last key of the other files. No flush
   * may be under way. Returns a function that removes the files; `resume` succeeds only after that.
   */
  discardFrom(first: IndexFile | null): () => Promise<void> {
    const dropped = first === null ? [] : this.files.splice(this.files.indexOf(first))
    for (const file of dropped) file.closeReader()
    if (first !== null) this.current = null
    const header = this.files.at(-1)?.header
    this.end = this.redo = header?.endPhysicalOffset ?? 0
    this.synced = Math.min(this.synced, this.end)
    this.syncedTime = Math.min(this.syncedTime, header?.endTimestamp ?? 0)
    this.isStalled = this.isRebuilding = this.isHeld = true
    this.discarded.push(...dropped.map(({ path }) => path))
    return () => {
      this.isHeld = false
      for (const path of this.discarded) this.removals.pending.add(path)
      return new Promise<void>((resolve) => this.removals.run(resolve)).then(this.forgetRemoved)
    }
  }

  /**
   * Forgets the discarded files that have been removed, so that apogee.index can be saved without them. Otherwise a store
   * that closes before `resume` would report these files as missing at its next start.
   */
  private readonly forgetRemoved = (): void => {
    this.discarded = this.discarded.filter((path) => this.removals.pending.has(path))
  }

  /**
   * Adds one key. `keyHash` is abs(javaHash(topic + '#' + key)), never negative. Keys must come in log order; those of
   * records below `endPhysicalOffset` are ignored. Soon after a start the newest file may still have to read its slots:
   * if that fails, a new file takes the key.
   */
  put(keyHash: number, physicalOffset: number, storeTimestamp: number): void {
    if (physicalOffset < this.end || this.isStalled) return
    let file = this.current
    if (file === null || file.isFull) file = this.nextFile()
    try {
      if (physicalOffset === this.redo && file.hasNewest(keyHash, physicalOffset)) return
      file.put(keyHash, physicalOffset, storeTimestamp)
    } catch (error) {
      file = this.leaveUnreadable(file, error)
      file.put(keyHash, physicalOffset, storeTimestamp)
    }
    this.end = physicalOffset
    if (file.pendingBytes >= this.options.pendingBytesMax) this.stall()
  }

  /** Tells that all records below `offset` were put, including those without keys. */
  indexed(offset: number): void {
    if (offset > this.end && !this.isStalled) this.end = offset
  }

  /**
   * Takes entries again after a stall; the caller must put everything from `endPhysicalOffset` on. Returns false while
   * too many entries still wait.
   */
  resume(): boolean {
    if (this.isOff || this.isHeld || this.pendingBytes >= this.options.pendingBytesMax) return false
    this.forgetRemoved()
    if (this.discarded.length > 0) {
      this.removals.run()
      return false
    }
    this.isStalled = false
    return true
  }

  /**
   * Searches for a key and returns the newest message first. Only hashes are compared: the caller must check topic and
   * key of each record.
   */
  query(
    keyHash: number,
    maxCount: number,
    beginMs: number,
    endMs: number,
    done: QueryDone,
    belowOffset: number = Number.POSITIVE_INFINITY,
    owner: ReadOwner = ReadFor.keyQuery,
  ): void {
    const { queriesMax, queriesWaitingMax, queryCountMax, queryStepsMax: stepsMax } = this.options
    const count = Math.min(maxCount, queryCountMax)
    const query = { keyHash, maxCount: count, beginMs, endMs, belowOffset, stepsMax, owner }
    const lane = owner.isUrgent ? this.urgentQueries : this.queries
    if (lane.running < queriesMax) this.runQuery(lane, query, done)
    else if (owner.isUrgent || lane.waiting.size < queriesWaitingMax) {
      lane.waiting.push(() => this.runQuery(lane, query, done))
    } else {
      const error = new ApogeeError('INDEX_BUSY', 'too many pending key index queries')
      this.deps.clock.soon(() => done(error, [], this.lastUpdate(), true))
    }
  }

  /**
   * Writes and syncs waiting entries without blocking the loop, if there are many or the last flush is long ago. `done`
   * gets the error; the next flush then repeats what was not written. One call at a time.
   */
  flush(done: Done): void {
    assert(this.flushDone === null && !this.closed, 'index flushed twice at once or after close')
    const now = this.deps.clock.monotonicMs()
    const { flushAfterMs, flushBytes } = this.options
    const due = now - this.lastFlushMs >= flushAfterMs || this.pendingBytes >= flushBytes
    if (due) this.flushNow(done)
    else this.deps.clock.soon(() => done(null))
  }

  /** Like `flush`, but always writes. */
  flushNow(done: Done): void {
    assert(this.flushDone === null && !this.closed, 'index flushed twice at once or after close')
    this.lastFlushMs = this.deps.clock.monotonicMs()
    this.flushDone = done
    const through = this.end
    const dirty = this.files.filter((file) => file.isDirty)
    this.deps.clock.soon(() => this.flushFiles(dirty, through, this.syncedTime))
  }

  /** Starts to delete the index files whose records all lie below `logMin`, except the newest file. Returns how many. */
  deleteExpired(logMin: number): number {
    let removed = 0
    while (this.files.length > 1) {
      const oldest = this.files[0]!
      if (oldest.header.endPhysicalOffset >= logMin || oldest.slots !== null) break
      this.removals.pending.add(oldest.path)
      this.files.shift()
      removed++
      this.deps.log.info(
        { event: 'index_file_expired', path: oldest.path },
        'Retention has deleted an expired index file',
      )
    }
    this.removals.run()
    return removed
  }

  /** Writes and syncs all entries, then calls `done`. The index cannot be used afterwards. */
  close(done: Done): void {
    assert(this.closing === null && !this.closed, 'index closed twice')
    this.closing = done
    if (this.flushDone === null) this.finishClose()
  }

  private finishClose(): void {
    const done = this.closing!
    this.closing = null
    this.flushNow((error) => {
      this.closed = true
      for (const file of this.files) file.closeReader()
      this.removals.run(() => done(error))
    })
  }

  private flushFiles(dirty: IndexFile[], through: number, time: number): void {
    const file = dirty[0]
    if (file === undefined) {
      const { changes, text } = this.unsavedSums()
      const ended: Done = (failure) => {
        if (failure === null) {
          this.savedSums = text
          this.namesToSync = false
          this.synced = through
          this.syncedTime = time
        }
        this.endFlush(failure)
      }
      const { folder } = this.options
      if (this.namesToSync) changes.unshift(...[folder, folderOf(folder)].map(folderSync))
      if (changes.length > 0) this.deps.disk.apply(changes, ended)
      else ended(null)
      return
    }
    this.staging ??= Buffer.allocUnsafeSlow(this.options.flushBatchBytes)
    const end = file.header.endTimestamp
    new IndexFlush(file, this.deps.disk, this.staging, (error) => {
      if (error !== null) {
        this.endFlush(error)
        return
      }
      if (!file.isNamed) this.namesToSync = true
      file.isNamed = true
      if (file !== this.current && !file.isDirty) file.seal()
      this.flushFiles(dirty.slice(1), through, end)
    }).start()
  }

  private endFlush(error: DiskError | null): void {
    const done = this.flushDone!
    this.flushDone = null
    if (error !== null)
      this.deps.log.warn(
        { event: 'index_flush_failed', err: error },
        'The key index could not be flushed to the disk; the store retries',
      )
    done(error)
    if (this.closing !== null && this.flushDone === null) this.finishClose()
  }

  /** Starts a new file, whose header begins where the one before ends. The next flush creates it on disk. */
  private nextFile(): IndexFile {
    const before = this.files.at(-1)
    const { folder, utcOffsetMs } = this.options
    const localMs = this.deps.clock.wallMs() + utcOffsetMs
    // If the clock was set back, the newest file must still get the highest name.
    const time = before === undefined ? localMs : Math.max(localMs, timeOfName(before.name) + 1)
    const file = new IndexFile(folder, indexName(time), this.sizes, this.deps.disk, false)
    file.hung = this.deps.reads.hung
    file.header.startAfter(before?.header ?? null)
    file.unseal()
    this.files.push(file)
    this.current = file
    this.deps.log.info(
      { event: 'index_file_started', path: file.path },
      'The key index has started a new file',
    )
    return file
  }

  /**
   * Continues in a new file, which needs no read. Consume queues and their readers must not wait until a page of the
   * index can be read. The old file keeps its entries, and queries return those that can be read.
   */
  private leaveUnreadable(file: IndexFile, error: unknown): IndexFile {
    if (!(error instanceof DiskFailure)) throw error
    this.deps.log.error(
      { event: 'index_file_read_failed', path: file.path, err: error },
      'The newest index file could not be read; new keys go to a new file',
    )
    if (!file.isDirty) file.seal()
    return this.nextFile()
  }

  private stall(): void {
    this.isStalled = true
    this.deps.log.error(
      { event: 'index_stalled', pendingBytes: this.pendingBytes, at: this.end },
      'The key index has too many unwritten entries; new keys are not indexed until the disk accepts them',
    )
  }

  private runQuery(lane: QueryLane, options: IndexQueryOptions, done: QueryDone): void {
    lane.running++
    const { isRebuilding } = this
    const query = new IndexQuery([...this.files], options, this.deps, (error) => {
      lane.running--
      if (error !== null)
        this.deps.log.warn(
          { event: 'index_query_failed', err: error },
          'A query by key could not read the key index; its result may be incomplete',
        )
      const isTruncated = query.steps >= options.stepsMax
      if (isTruncated) {
        const { keyHash, stepsMax } = options
        this.deps.log.warn(
          { event: 'index_query_truncated', keyHash, stepsMax },
          'A query by key has reached the limit of index entries to examine; its result may be incomplete',
        )
      }
      const suspect = this.files.find((file) => file === query.suspect)
      if (suspect !== undefined) this.onSuspect(suspect)
      const isPartial = isTruncated || isRebuilding || suspect !== undefined
      done(error, query.offsets, this.lastUpdate(), isPartial || error !== null)
      lane.waiting.shift()?.()
    })
    query.next()
  }

  private lastUpdate(): IndexLastUpdate {
    const header = this.files.at(-1)?.header
    if (header === undefined) return { timestamp: 0, physicalOffset: 0 }
    return { timestamp: header.endTimestamp, physicalOffset: header.endPhysicalOffset }
  }
}

function withDefaults(options: IndexServiceOptions): Required<IndexServiceOptions> {
  const all = {
    folder: options.folder,
    slots: options.slots ?? 5_000_000,
    entries: options.entries ?? 20_000_000,
    flushAfterMs: options.flushAfterMs ?? 10_000,
    flushBytes: options.flushBytes ?? 8 * 1024 * 1024,
    pendingBytesMax: options.pendingBytesMax ?? 64 * 1024 * 1024,
    flushBatchBytes: options.flushBatchBytes ?? 1024 * 1024,
    queryCountMax: options.queryCountMax ?? 64,
    queryStepsMax: options.queryStepsMax ?? 100_000,
    queriesMax: options.queriesMax ?? 32,
    queriesWaitingMax: options.queriesWaitingMax ?? 1024,
    utcOffsetMs: options.utcOffsetMs ?? 0,
  }
  const fits = all.slots >= 1 && all.entries >= 2 && all.entries <= 0x7fffffff
  if (!fits || all.slots > 0x7fffffff) {
    throw new ApogeeError('INDEX_SIZE', `${all.slots} slots and ${all.entries} entries`)
  }
  assert(all.flushBatchBytes >= 4096, 'index flush batch below one page', all.flushBatchBytes)
  return all
}
