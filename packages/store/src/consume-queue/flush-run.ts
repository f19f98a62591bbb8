import type { DiskError, DiskPiece, Done } from '@apogee/env'
import { folderOf, folderSync } from '../folders.ts'
import type { ConsumeQueue } from './consume-queue.ts'
import { UNIT_SIZE, writeFiller } from './layout.ts'
import type { QueueContext } from './queue-context.ts'

const SYNC_LOST =
  'A consume queue may have lost entries in a failed sync; the checkpoint stops advancing, and the next start rebuilds them from the commit log'

/** The units of one queue in the current batch. */
interface Share {
  queue: ConsumeQueue
  from: number
  to: number
}

const FILLER_BYTES = 200_000

/**
 * One flush. Goes through the queues, copies their unwritten units into a staging buffer until it is full, and writes
 * that to disk; then the next batch follows. Since the units are copied, the queues may change meanwhile. If a write
 * fails, the next flush opens the files again and repeats it.
 */
export class FlushRun {
  /** Whether everything was written that the queues contained at the start. */
  isComplete = true
  private readonly context: QueueContext<ConsumeQueue>
  private readonly queues: readonly ConsumeQueue[]
  private readonly sync: boolean
  private readonly done: Done
  private readonly staging: Buffer
  private index = 0
  /**
   * End of the queue at `index` when the run came to it. Later units are left for the next flush, so that a busy queue
   * cannot keep this run from ending.
   */
  private target = -1
  private pieces: DiskPiece[] = []
  private shares: Share[] = []
  private stagedBytes = 0
  private tripBytes = 0
  /** The context's number of cuts when the batch was copied. */
  private truncations = 0

  constructor(
    context: QueueContext<ConsumeQueue>,
    queues: readonly ConsumeQueue[],
    sync: boolean,
    staging: Buffer,
    done: Done,
  ) {
    this.context = context
    this.queues = queues
    this.sync = sync
    this.staging = staging
    this.done = done
  }

  /** Writes the next batch, or ends the run. */
  next(): void {
    this.pieces = []
    this.shares = []
    this.stagedBytes = 0
    this.tripBytes = 0
    while (this.index < this.queues.length && this.collect(this.queues[this.index]!)) {
      this.index++
      this.target = -1
    }
    this.truncations = this.context.truncations
    if (this.pieces.length > 0) {
      this.context.disk.writeMany(this.pieces, { sync: this.sync }, (error) =>
        this.writeDone(error),
      )
    } else if (this.sync && this.context.foldersToSync.size > 0) {
      this.syncFolders()
    } else {
      this.done(null)
    }
  }

  /** Adds the units of one queue to the batch. Returns false when the batch is full before the end of the queue. */
  private collect(queue: ConsumeQueue): boolean {
    if (queue.deleted) return true
    if (this.context.isStale(queue.topic, queue.queueId)) {
      // The removal of the old files has failed, and its retry would remove new ones too.
      this.isComplete = false
      return true
    }
    if (this.target === -1) this.target = queue.end
    const to = Math.min(this.target, queue.end)
    const from = queue.written
    const unsynced = this.sync && queue.synced < from
    if (from >= to && !unsynced) {
      updateDirtyLists(this.context, queue)
      return true
    }
    const files = unsynced
      ? this.context.fileOf(from - 1) - this.context.fileOf(queue.synced) + 1
      : 0
    if (this.isFull(files + 1)) return false
    if (unsynced) this.addUnsynced(queue, from, from < to ? this.context.fileOf(from) : -1)
    const reached = this.addUnits(queue, from, to)
    this.shares.push({ queue, from, to: reached })
    return reached >= to
  }

  /**
   * Adds empty pieces for files that were written without a sync and get no new unit, so that they are opened and synced.
   */
  private addUnsynced(queue: ConsumeQueue, from: number, fileWithUnits: number): void {
    const last = this.context.fileOf(from - 1)
    for (let file = this.context.fileOf(queue.synced); file <= last; file++) {
      if (file !== fileWithUnits) this.addPiece(queue, file, 0, this.staging.subarray(0, 0))
    }
  }

  /**
   * Adds units of [from, to), at least one piece, and returns where they end. The caller has checked that there is room.
   */
  private addUnits(queue: ConsumeQueue, from: number, to: number): number {
    const context = this.context
    let at = from
    while (at < to && (at === from || !this.isFull(1))) {
      const file = context.fileOf(at)
      const fileStart = file * context.unitsPerFile
      const stop = Math.min(to, fileStart + context.unitsPerFile)
      const bytes =
        at < queue.fillerEnd ? fillers(queue.fillerEnd - at) : this.stage(queue, at, stop)
      this.addPiece(queue, file, (at - fileStart) * UNIT_SIZE, bytes)
      at += bytes.length / UNIT_SIZE
    }
    return at
  }

  /** Copies as many units of [from, to) as fit into the staging buffer. */
  private stage(queue: ConsumeQueue, from: number, to: number): Uint8Array {
    const room = Math.floor((this.staging.length - this.stagedBytes) / UNIT_SIZE)
    const length = Math.min(to - from, room) * UNIT_SIZE
    const staged = this.staging.subarray(this.stagedBytes, this.stagedBytes + length)
    const at = (from - queue.memoryStart) * UNIT_SIZE
    staged.set(queue.buffer!.subarray(at, at + length))
    this.stagedBytes += length
    return staged
  }

  private addPiece(queue: ConsumeQueue, file: number, position: number, bytes: Uint8Array): void {
    const path = this.context.pathOf(queue.topic, queue.queueId, file)
    this.pieces.push({ path, size: this.context.options.fileSize, position, bytes })
    this.tripBytes += bytes.length
  }

  private isFull(more: number): boolean {
    const { flushBatchBytes, flushBatchPieces } = this.context.options
    if (this.pieces.length === 0) return false
    return (
      this.tripBytes + UNIT_SIZE > flushBatchBytes || this.pieces.length + more > flushBatchPieces
    )
  }

  private writeDone(error: DiskError | null): void {
    // Units were removed or replaced during the write, so the files may differ from the queues. The next flush writes
    // them again.
    const isStale = this.truncations !== this.context.truncations
    if (isStale) this.isComplete = false
    for (const share of this.shares) {
      if (share.queue.deleted) continue
      if (error !== null && this.sync) this.distrust(share.queue)
      else if (error === null && !isStale) this.advance(share)
    }
    if (error === null) this.next()
    else this.done(error)
  }

  private advance(share: Share): void {
    const context = this.context
    const queue = share.queue
    const to = share.to
    if (to > share.from) this.noteFiles(queue, share.from, to)
    const unwritten = queue.unwritten()
    queue.written = to
    context.dirtyUnits -= unwritten - queue.unwritten()
    if (this.sync) queue.synced = to
    if (queue.fillerEnd > 0 && queue.synced >= queue.fillerEnd) queue.fillerEnd = 0
    updateDirtyLists(context, queue)
  }

  private noteFiles(queue: ConsumeQueue, from: number, to: number): void {
    const context = this.context
    const last = context.fileOf(to - 1)
    if (queue.firstFile === -1) queue.firstFile = context.fileOf(from)
    queue.lastFile = Math.max(queue.lastFile, last)
    if (last <= queue.namedThrough) return
    context.foldersToSync.add(context.folderOf(queue.topic, queue.queueId))
    if (queue.namedThrough === -1) {
      context.foldersToSync.add(`${context.options.folder}/${queue.topic}`)
      context.foldersToSync.add(context.options.folder)
      context.foldersToSync.add(folderOf(context.options.folder))
    }
    queue.namedThrough = last
  }

  /**
   * Handles a failed sync of this queue's files, or one that was not reached. The system may have dropped earlier writes
   * too, so everything unsynced must be written again. Units that are no longer in memory are lost until the log is
   * dispatched again.
   */
  private distrust(queue: ConsumeQueue): void {
    const context = this.context
    const hasAll = queue.memoryStart <= Math.max(queue.synced, queue.fillerEnd)
    if (!hasAll && queue.synced < queue.written) {
      context.syncLost = true
      const { topic, queueId } = queue
      context.log.error(
        { event: 'consume_queue_sync_failed', topic, queueId, from: queue.synced },
        SYNC_LOST,
      )
      return
    }
    const unwritten = queue.unwritten()
    queue.written = queue.synced
    context.dirtyUnits += queue.unwritten() - unwritten
    if (queue.dirtySince === -1 && queue.written < queue.end) {
      queue.dirtySince = context.tick
      context.dirtyQueues++
    }
    this.removeUnsyncedFiles(queue)
  }

  /**
   * Removes new files whose first sync failed: their size may be lost too, and writing the same bytes again would not
   * restore it.
   */
  private removeUnsyncedFiles(queue: ConsumeQueue): void {
    const context = this.context
    const first = Math.ceil(queue.synced / context.unitsPerFile)
    const last = context.fileOf(queue.end - 1)
    try {
      for (let file = first; file <= last; file++) {
        context.disk.remove(context.pathOf(queue.topic, queue.queueId, file))
      }
    } catch (error) {
      context.syncLost = true
      const { topic, queueId } = queue
      context.log.error(
        { event: 'consume_queue_sync_failed', topic, queueId, err: error },
        SYNC_LOST,
      )
    }
    queue.lastFile = Math.min(queue.lastFile, first - 1)
    queue.namedThrough = Math.min(queue.namedThrough, first - 1)
    if (queue.firstFile > queue.lastFile) {
      queue.firstFile = -1
      queue.lastFile = -1
    }
  }

  /** Syncs the folders of new files, as many at a time as a batch has pieces. */
  private syncFolders(): void {
    const { disk, foldersToSync, options } = this.context
    const folders: string[] = []
    for (const folder of foldersToSync) if (folders.push(folder) >= options.flushBatchPieces) break
    disk.apply(folders.filter((folder) => disk.exists(folder)).map(folderSync), (error) => {
      if (error !== null) return this.done(error)
      for (const folder of folders) foldersToSync.delete(folder)
      this.next()
    })
  }
}

/** Removes a queue from the lists of dirty and unsynced queues if it no longer belongs there. */
export function updateDirtyLists(context: QueueContext<ConsumeQueue>, queue: ConsumeQueue): void {
  if (queue.dirtySince !== -1 && queue.written === queue.end) {
    queue.dirtySince = -1
    context.dirtyQueues--
  }
  if (queue.unsyncedIndex === -1 || queue.synced < queue.end) return
  const last = context.unsynced.pop()!
  if (last !== queue) {
    context.unsynced[queue.unsyncedIndex] = last
    last.unsyncedIndex = queue.unsyncedIndex
  }
  queue.unsyncedIndex = -1
}

let fillerBytes: Buffer | null = null

/** Returns the bytes of up to `units` fillers, from a buffer that all calls share. */
function fillers(units: number): Uint8Array {
  if (fillerBytes === null) {
    fillerBytes = Buffer.alloc(FILLER_BYTES)
    for (let at = 0; at < FILLER_BYTES; at += UNIT_SIZE) writeFiller(fillerBytes, at)
  }
  return fillerBytes.subarray(0, Math.min(units * UNIT_SIZE, FILLER_BYTES))
}
