import { assert } from '@apogee/base'
import { DiskFailure, type Done } from '@apogee/env'
import { RECORD_MIN_SIZE } from '@apogee/protocol'
import { AbsentQueues } from './absent-queues.ts'
import { advanceQueue } from './advance-queue.ts'
import { isRebuilding } from './block-check.ts'
import { ConsumeQueue } from './consume-queue.ts'
import { FlushRun, updateDirtyLists } from './flush-run.ts'
import { checkTopic, isFileName, queueOfName, UNIT_SIZE } from './layout.ts'
import { prefetchBoundaries } from './prefetch-boundaries.ts'
import {
  type ConsumeQueuesDeps,
  type ConsumeQueuesOptions,
  QueueContext,
  type Repairs,
} from './queue-context.ts'
import { QueueExpiry } from './queue-expiry.ts'
import { placeOnDisk } from './queue-files.ts'
import {
  beginAnew,
  finishRecovery,
  isDoubtful,
  loadFiles,
  prepare,
  resolveDoubts,
} from './queue-recovery.ts'
import { QueueTable } from './queue-table.ts'
import type { QueueUnit } from './queue-units.ts'
import { rewindSums } from './rewind-sums.ts'
import type { SavedStarts } from './saved-starts.ts'
import type { SumsTable } from './sums-table.ts'
import { TopicNames, topicFolders } from './topic-names.ts'

/** Queues used within this time are the last to lose the newest units that they hold in memory. */
const RECENT_MS = 10_000

/**
 * All consume queues of a store (ConsumeQueueStore.java). Each is loaded on first use. Queues are derived from the log: a
 * failed write is reported and repeated later, and what a crash took is added again from the log.
 */
export class ConsumeQueues {
  private readonly context: QueueContext<ConsumeQueue>
  private readonly table = new QueueTable()
  private readonly absent = new AbsentQueues()
  private readonly expiry: QueueExpiry
  private readonly names = new TopicNames()
  private isListed = false
  private staging: Buffer | null = null
  private serial = 0
  private run: FlushRun | null = null
  /** End of the log at the deletion of each topic, kept as long as records from before that may still be dispatched. */
  private deletedEnds = new Map<string, number>()
  /** Queues that are advanced when the flush under way has ended, with their new ends. */
  private readonly advancing = new Map<ConsumeQueue, number>()
  private closing: Done | null = null
  private closed = false
  private isDiskSearched = false
  private synced = 0
  private whole = 0

  constructor(options: ConsumeQueuesOptions, deps: ConsumeQueuesDeps) {
    this.context = new QueueContext<ConsumeQueue>(options, deps, { isDoubtful, prepare })
    this.expiry = new QueueExpiry(this.context, (topic, queueId) => this.table.get(topic, queueId))
  }

  /** The unit that `ConsumeQueue.unitNow` has read. */
  get unit(): QueueUnit {
    return this.context.unit
  }

  get sums(): SumsTable {
    return this.context.sums
  }

  /** All records below this log offset have their units. */
  get dispatchedThrough(): number {
    return this.context.dispatchedOffset
  }

  /** Bytes of units that are not written yet. */
  get dirtyBytes(): number {
    return this.context.dirtyUnits * UNIT_SIZE
  }

  /** Number of queues with unwritten units. */
  get dirtyQueues(): number {
    return this.context.dirtyQueues
  }

  get loadedQueues(): number {
    return this.table.size
  }

  /** Memory used for units, bytes. */
  get bufferBytes(): number {
    return this.context.buffers.bytes
  }

  /** Whether too many units are unwritten, because the disk does not keep up: the log then takes no more records. */
  get full(): boolean {
    return this.dirtyBytes >= this.context.options.dirtyBytesMax
  }

  /** Units of all records below this log offset are synced. Moves when a flush of all queues with sync has succeeded. */
  get syncedThrough(): number {
    return this.synced
  }

  /** Number of flushes after which all units from before them were synced. */
  get wholeFlushes(): number {
    return this.whole
  }

  /** Whether a record did not continue what its queue contains. Recovery must then start over with the whole log. */
  get gapFound(): boolean {
    return this.context.gapFound
  }

  /** Whether a unit may be put beyond the end of its queue. */
  get bridgesGaps(): boolean {
    return this.context.recovering || this.context.options.isReplica()
  }

  get flushing(): boolean {
    return this.run !== null
  }

  /**
   * Tells that all records below `offset` are dispatched. `put` does this for its own record; this call is for records
   * without a unit, and for the offset at which the dispatcher starts.
   */
  dispatched(offset: number): void {
    if (offset > this.context.dispatchedOffset) this.context.dispatchedOffset = offset
  }

  /** Sets `syncedThrough` when the store is opened, to `dispatchedThrough` of apogee.checkpoint, and lists the topics. */
  startFrom(offset: number): void {
    this.topicNames()
    this.synced = offset
    this.dispatched(offset)
  }

  /**
   * Prepares the loaded checksums for a recovery that starts at `from`; see rewindSums. A crash can also have left those of
   * deleted topics.
   */
  rewindSums(from: number): string | null {
    const { sums } = this.context
    for (const [topic, end] of this.deletedEnds) {
      for (const one of sums.ofTopic(topic)) if (one.placeMax < end) sums.remove(one)
    }
    return rewindSums(this.context, from)
  }

  repairWith(repairs: Repairs<ConsumeQueue>): void {
    this.context.repairs = repairs
  }

  /**
   * Returns the queue, and loads it from disk on first use. A queue that does not exist yet is returned empty. Throws a
   * DiskError, or an ApogeeError when the topic is no valid folder name or the files do not have the configured size.
   */
  queue(topic: string, queueId: number): ConsumeQueue {
    return this.table.get(topic, queueId) ?? this.load(topic, queueId)
  }

  /**
   * Returns the queue that a record belongs to; `null` when its topic was deleted after the record was appended. Throws
   * as `queue` does.
   */
  queueOfRecord(topic: string, queueId: number, physicalOffset: number): ConsumeQueue | null {
    // The id of an impossible queue from 2^31 on reads as a negative number. Nobody can receive from such a queue.
    if (queueId < 0) return null
    const queue = this.table.get(topic, queueId)
    if (queue !== null) return physicalOffset < queue.recordsFrom ? null : queue
    if (physicalOffset < (this.deletedEnds.get(topic) ?? 0)) return null
    return this.load(topic, queueId)
  }

  /** Tells the recovery which topics were deleted, and where the log ended then. */
  setDeletedTopics(ends: Iterable<readonly [string, number]>): void {
    this.deletedEnds = new Map(ends)
    for (const queue of this.table.all()) queue.recordsFrom = this.deletedEnds.get(queue.topic) ?? 0
  }

  /** Counts the records that the queues have now among those that they had when they were opened. */
  reopen(): void {
    for (const queue of this.table.all()) queue.openedEnd = queue.end
  }

  isLoaded(topic: string, queueId: number): boolean {
    return this.table.get(topic, queueId) !== null
  }

  /** Like `queue`, but returns null when the queue is neither in memory nor on disk. */
  find(topic: string, queueId: number): ConsumeQueue | null {
    const queue = this.table.get(topic, queueId)
    if (queue !== null) return queue
    if (this.absent.has(topic, queueId)) return null
    if (this.sums.get(topic, queueId) !== null) return this.load(topic, queueId)
    checkTopic(topic)
    if (this.lacksFolder(topic)) {
      this.absent.add(topic, queueId, () => false)
      return null
    }
    if (this.context.isStale(topic)) return null
    const { disk, options } = this.context
    if (disk.exists(this.context.folderOf(topic, queueId))) return this.load(topic, queueId)
    this.absent.add(topic, queueId, () => disk.exists(`${options.folder}/${topic}`))
    return null
  }

  /**
   * Whether the files of a queue that is not loaded have the record at `physicalOffset` at this queue offset. The queue
   * stays as it is: loading it would drop the units of damaged records at its end, and these may be about to be repaired.
   * Returns true when the record belongs to a deleted topic. Throws as `queue` does.
   */
  hasOnDisk(topic: string, queueId: number, queueOffset: number, physicalOffset: number): boolean {
    checkTopic(topic)
    const isDeleted =
      this.context.isStale(topic) || physicalOffset < (this.deletedEnds.get(topic) ?? 0)
    if (isDeleted) return true
    if (this.sums.get(topic, queueId) !== null)
      return this.hasUnit(topic, queueId, queueOffset, physicalOffset)
    if (!this.context.disk.exists(this.context.folderOf(topic, queueId))) {
      // The topic was deleted long ago, unless the queue of another topic has the record: then its name is damaged.
      return !this.topics().some((other) =>
        this.hasUnit(other, queueId, queueOffset, physicalOffset),
      )
    }
    return placeOnDisk(this.context, topic, queueId, queueOffset) === physicalOffset
  }

  /** Whether a queue has dropped the unit of this record as expired. Loads no queue. Throws a DiskError. */
  startsAfter(topic: string, queueId: number, queueOffset: number, place: number): boolean {
    const { context } = this
    if (place < (this.deletedEnds.get(topic) ?? 0)) return false
    const sums = this.sums.get(topic, queueId)
    if (sums !== null) return queueOffset < sums.start
    const first = context.disk.list(context.folderOf(topic, queueId)).find(isFileName)
    return queueOffset * UNIT_SIZE < Number(first ?? 0)
  }

  /** Lists the folder of every topic. A running server uses `topicNames` instead. */
  topics(): string[] {
    const names = new Set([...this.table.topicNames(), ...this.sums.topicNames()])
    for (const name of topicFolders(this.context.disk, this.context.options.folder)) {
      if (!names.has(name) && this.queuesOnDisk(name).length > 0) names.add(name)
    }
    return [...names].sort()
  }

  /** Only the first call reads the folder. */
  topicNames(): TopicNames {
    const { context, names } = this
    if (this.isListed) return names
    for (const topic of topicFolders(context.disk, context.options.folder))
      if (!context.isStale(topic)) names.add(topic)
    for (const topic of this.sums.topicNames()) names.add(topic)
    this.isListed = true
    return names
  }

  /** Whether a queue ends above 0. Only loaded queues can grow, so the folders are searched once. */
  hasUnits(): boolean {
    for (const queue of this.table.all()) if (queue.maxOffset > 0) return true
    if (this.isDiskSearched) return false
    for (const topic of this.topicNames().all) {
      if (this.queuesOnDisk(topic).some((queueId) => this.queue(topic, queueId).maxOffset > 0))
        return true
    }
    this.isDiskSearched = true
    return false
  }

  queuesOf(topic: string): number[] {
    const ids = new Set(this.table.ofTopic(topic).map((queue) => queue.queueId))
    for (const queueId of this.queuesOnDisk(topic)) ids.add(queueId)
    return [...ids].sort((a, b) => a - b)
  }

  /**
   * Tells that the log holds [logMin, logEnd). `logMin` decides the queues' minOffset. `logEnd` is for queues that are
   * loaded later: units that point beyond it are invalid. Only the first `logEnd` counts, because what this process
   * appends after that gets its units in memory.
   */
  setLogRange(logMin: number, logEnd: number): void {
    const context = this.context
    if (logMin !== context.logMin) {
      context.logMin = logMin
      context.logMinVersion++
    }
    if (!context.recovering) context.loadEnd = Math.min(context.loadEnd, logEnd)
  }

  /**
   * Prepares the queues for recovery, which dispatches the log again: units put from here on replace existing ones.
   * `whole` tells that it starts at the beginning of the log. Only then may queues start at an offset above 0, and
   * missing units be bridged.
   */
  beginRecovery(options: { whole: boolean } = { whole: false }): void {
    const context = this.context
    context.recovering = true
    context.recoveringWhole = options.whole
    context.gapFound = false
    if (context.savedStarts !== null) context.savedStarts.skippedRecords = 0
    context.doubts.clear()
    context.putAgain.clear()
    context.loadEnd = Number.MAX_SAFE_INTEGER
    if (options.whole) this.synced = Math.min(this.synced, context.logMin)
  }

  /** Ends the recovery: the log ends at `logEnd`, and all its records were put. Throws a DiskError. */
  endRecovery(logEnd: number): void {
    const context = this.context
    assert(context.recovering, 'recovery ended that had not begun')
    resolveDoubts(context)
    context.recovering = false
    context.loadEnd = logEnd
    if (context.recoveringWhole) context.syncLost = false
    finishRecovery(context, this.table.all())
    this.dispatched(logEnd)
  }

  /**
   * Writes units without blocking the loop, of all queues or only of those with many or old ones. `sync` also syncs
   * everything written before. `done` gets the error; the next flush then writes again what is missing. One call at a
   * time.
   */
  flush(options: { sync: boolean; all: boolean }, done: Done): void {
    assert(this.run === null && !this.closed, 'flush while one is under way or after close')
    this.startFlush(options, done)
  }

  /**
   * Deletes a topic's queues, and starts to remove their files. `logEnd` is the end of the log: records below it that
   * are still to be dispatched belong to the deleted topic.
   */
  deleteTopic(topic: string, logEnd = 0): void {
    checkTopic(topic)
    this.forgetDeletions(this.context.dispatchedOffset)
    this.deletedEnds.set(topic, logEnd)
    this.names.delete(topic)
    this.absent.forget(topic)
    for (const queue of this.table.removeTopic(topic)) this.discard(queue)
    for (const sums of this.sums.ofTopic(topic)) this.sums.remove(sums)
    const folder = `${this.context.options.folder}/${topic}`
    if (this.run !== null || this.context.disk.exists(folder)) this.context.remove(folder)
  }

  /** Forgets the topic deletions up to a log offset below which no record will be dispatched. */
  forgetDeletions(offset: number): void {
    for (const [topic, end] of this.deletedEnds) if (end <= offset) this.deletedEnds.delete(topic)
  }

  /**
   * Empties one queue of a topic, whose messages belong to a deleted topic of that name. Throws a DiskError, or
   * CONSUME_QUEUE_BUSY while the queues are being written: the caller then tries again.
   */
  emptyQueue(topic: string, queueId: number): void {
    const queue = this.queue(topic, queueId)
    beginAnew(queue, 0)
    updateDirtyLists(this.context, queue)
  }

  /** Tells that a part of the log with this many bytes is missing, so a queue may lack as many units as fit into it. */
  allowGaps(bytes: number): void {
    const { options, savedStarts } = this.context
    const records = Math.ceil(bytes / RECORD_MIN_SIZE)
    options.holeUnitsMax += records
    if (savedStarts !== null) savedStarts.skippedRecords += records
  }

  /** Must be called for each hole that is dispatched. */
  passHole(from: number, to: number): void {
    this.allowGaps(to - from)
    this.context.lastHole = { from, to }
  }

  setSavedStarts(starts: SavedStarts | null): void {
    this.context.savedStarts = starts
  }

  /** Whether a queue has the record at `physicalOffset` at this offset. Truncates no queue. Throws a DiskError. */
  hasUnit(topic: string, queueId: number, queueOffset: number, physicalOffset: number): boolean {
    const hasSums = this.sums.get(topic, queueId) !== null
    const queue = hasSums ? this.queue(topic, queueId) : this.table.get(topic, queueId)
    if (queue === null)
      return placeOnDisk(this.context, topic, queueId, queueOffset) === physicalOffset
    try {
      return queue.unitNow(queueOffset) && this.unit.physicalOffset === physicalOffset
    } catch (error) {
      // A damaged unit says nothing against the record.
      if (isRebuilding(error)) return true
      throw error
    }
  }

  /** See advanceQueue. Throws as `queue` does. */
  advance(topic: string, queueId: number, offset: number, logOffset: number): void {
    const queue = this.queue(topic, queueId)
    if (!advanceQueue(queue, offset, logOffset)) this.advancing.set(queue, offset)
  }

  /**
   * Deletes the files whose last unit points below `logMin`. Returns how many were deleted in this turn; the rest follows
   * in later turns. Throws a DiskError when the folder cannot be listed.
   */
  deleteExpired(logMin: number): number {
    this.setLogRange(logMin, Number.MAX_SAFE_INTEGER)
    this.absent.forgetTopicsWithoutFolder()
    return this.expiry.start(this.topicNames().all.values())
  }

  /** See prefetchBoundaries. */
  prefetchBoundaries(logMin: number, isWanted: () => boolean): Promise<void> {
    return prefetchBoundaries(this.context, logMin, isWanted)
  }

  /** Frees the memory of queues that were not used for `idleMs`. */
  evictIdle(idleMs: number): void {
    this.context.refreshClock()
    this.drop(0, this.context.tick - this.context.ticks(idleMs), true)
    // V8's optimized `pop` does not shrink an array, so a short list may still have a slot for every queue. Setting the
    // length frees the spare slots, even when it stays the same.
    for (const list of [this.context.unsynced, this.context.buffered]) {
      const { length } = list
      list.length = length
    }
  }

  /** Writes and syncs all units, then calls `done`. The queues cannot be flushed afterwards. */
  close(done: Done): void {
    assert(this.closing === null && !this.closed, 'closed twice')
    this.expiry.stop()
    this.closing = done
    if (this.run === null) this.finishClose()
  }

  private finishClose(): void {
    const done = this.closing!
    this.startFlush({ sync: true, all: true }, (error) => {
      this.closed = true
      // A queue whose old files could not be removed was not flushed.
      const { options, removals, unsynced } = this.context
      const isStale = unsynced.some(({ queueId, topic }) => this.context.isStale(topic, queueId))
      const failure = isStale ? new DiskFailure('EIO', 'remove', options.folder) : null
      removals.run(() => done(error ?? failure))
    })
    this.closing = null
  }

  private startFlush(options: { sync: boolean; all: boolean }, done: Done): void {
    const context = this.context
    context.refreshClock()
    const through = context.dispatchedOffset
    const queues = options.all ? context.unsynced.slice() : this.queuesDueForFlush()
    this.staging ??= Buffer.allocUnsafeSlow(context.options.flushBatchBytes)
    const run = new FlushRun(context, queues, options.sync, this.staging, (error) => {
      this.run = null
      context.flushing = false
      this.afterRun()
      const isFull = options.sync && options.all && run.isComplete
      if (error === null && isFull && !context.syncLost) {
        this.synced = through
        this.whole++
      }
      if (error !== null)
        context.log.warn(
          { event: 'consume_queue_flush_failed', err: error },
          'Consume queues could not be flushed to the disk; the store retries',
        )
      done(error)
      if (this.closing !== null && this.run === null) this.finishClose()
    })
    this.run = run
    context.flushing = true
    context.clock.soon(() => context.removals.run(() => run.next()))
  }

  /** Returns the queues whose unwritten units are many or old. */
  private queuesDueForFlush(): ConsumeQueue[] {
    const { flushAfterMs, flushUnits } = this.context.options
    const oldest = this.context.tick - this.context.ticks(flushAfterMs)
    return this.context.unsynced.filter((queue) => {
      if (queue.dirtySince === -1) return false
      return queue.dirtySince <= oldest || queue.unwritten() >= flushUnits
    })
  }

  private afterRun(): void {
    this.context.removals.run()
    for (const [queue, offset] of this.advancing) {
      try {
        advanceQueue(queue, offset)
      } catch (err) {
        this.context.log.warn(
          { event: 'consume_queue_advance_failed', topic: queue.topic, err },
          'An empty consume queue could not be advanced to its new start offset',
        )
      }
    }
    this.advancing.clear()
    const bytesMax = this.context.options.cacheBytesMax
    if (this.context.buffers.bytes <= bytesMax) return
    // First drop buffers of queues that were not used lately, down to three quarters of the limit. If that is not enough,
    // drop those of any queue, and finally those with units that are written but not synced.
    this.drop(bytesMax * 0.75, this.context.tick - this.context.ticks(RECENT_MS), true)
    this.drop(bytesMax, this.context.tick, true)
    this.drop(bytesMax, this.context.tick, false)
  }

  /**
   * Drops buffers of queues last used at `tick` or before, until at most `bytesMax` are in use. With `syncedOnly` all
   * units of a buffer must be synced, otherwise written.
   */
  private drop(bytesMax: number, tick: number, syncedOnly: boolean): void {
    const { buffers, buffered } = this.context
    for (let i = buffered.length - 1; i >= 0 && buffers.bytes > bytesMax; i--) {
      const queue = buffered[i]!
      const safe = syncedOnly ? queue.synced : queue.written
      if (queue.touched <= tick && safe === queue.end) queue.dropBuffer()
    }
  }

  private load(topic: string, queueId: number): ConsumeQueue {
    checkTopic(topic)
    assert(queueId >= 0 && Number.isInteger(queueId), 'queue id', queueId)
    const queue = new ConsumeQueue(topic, queueId, this.serial++, this.context)
    queue.recordsFrom = this.deletedEnds.get(topic) ?? 0
    // If the topic is being deleted, the files on disk still belong to the deleted one.
    if (!this.context.isStale(topic) && !this.lacksFolder(topic)) loadFiles(queue)
    this.absent.forget(topic)
    this.table.add(queue)
    this.names.add(topic)
    return queue
  }

  private discard(queue: ConsumeQueue): void {
    this.context.dirtyUnits -= queue.unwritten()
    queue.dropBuffer()
    queue.deleted = true
    queue.dropSums()
    queue.fillerEnd = 0
    queue.written = queue.end
    queue.synced = queue.end
    updateDirtyLists(this.context, queue)
    this.context.truncated.delete(queue)
    this.context.forgetBlocks(queue.serial, 0)
    queue.waiter?.deleted?.()
  }

  /** Saves the system calls for a topic that has never had a queue. */
  private lacksFolder(topic: string): boolean {
    return this.isListed && !this.names.all.has(topic)
  }

  private queuesOnDisk(topic: string): number[] {
    if (this.context.isStale(topic) || this.lacksFolder(topic)) return []
    const listed = this.context.disk
      .list(`${this.context.options.folder}/${topic}`)
      .map(queueOfName)
      .filter((queueId) => queueId !== -1)
    return [...new Set([...listed, ...this.sums.ofTopic(topic).map(({ queueId }) => queueId)])]
  }
}
