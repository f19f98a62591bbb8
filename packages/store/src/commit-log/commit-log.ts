import { ApogeeError, assert } from '@apogee/base'
import { type DiskError, type DiskFile, isNoSpace } from '@apogee/env'
import { MessageSysFlag, PROPERTIES_MAX_SIZE, RECORD_BLANK_MIN_SIZE } from '@apogee/protocol'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import { AckGate } from './ack-gate.ts'
import { type AckSink, NOT_KNOWN, NOT_STORED_DISK_FULL, STORE_FAILED } from './ack-queue.ts'
import { CommitDelay } from './commit-delay.ts'
import {
  APPEND_BUSY,
  APPEND_DISK_FULL,
  APPEND_OK,
  APPEND_PROPERTIES_TOO_LARGE,
  APPEND_TOO_LARGE,
  APPEND_UNAVAILABLE,
  type AppendRoom,
  type AppendStatus,
  type CommitLogDeps,
  type CommitLogOptions,
  type LogFollowers,
  RECORD_OVERHEAD_MAX,
  ROOM_FLOOR,
  ROOM_MESSAGES,
} from './commit-log-options.ts'
import { eraseRefused, FullDevice, writeAgain } from './full-device.ts'
import {
  draftSize,
  dropOldTrailers,
  encodeBlank,
  encodeDraft,
  RecordDraft,
  trailerSize,
} from './record-draft.ts'
import { RecordGroups } from './record-groups.ts'
import { rollBackOffsets, type TailChunk } from './tail.ts'

// The log as a pipeline of watermarks. Each is a log offset:
//
//   append ──► appended ──(one pwrite per batch, off the loop)──► written ──(fdatasync)──► flushed
//
// `written` and `flushed` move back only in `truncate`, which a Raft group uses to remove records that were never
// confirmed.
// `appended` also moves back when a full device refuses records that were not written yet.
//
// `stored` is the watermark that the flush mode asks for: `written` with ASYNC_FLUSH, `flushed` with SYNC_FLUSH.
// Acknowledgements and dispatch wait for `stored`, and for replicas where these are required (see AckGate). While one
// batch is being written, new records gather for the next. Batches therefore grow with the load: one message in flight
// makes a batch of one record, many senders share a write and a sync.
//
// A failed write or sync is final, because a second fsync after a failed one can report success for data that the system
// has already dropped. A full device is the one exception:
// - When the write reports the lack of space, nothing was promised yet: the unwritten records are refused and removed.
// - When only the sync reports it (NFS, quotas), the written records stay in the log. They are written and synced again
//   when there is space.

const { TRANSACTION_PREPARED } = MessageSysFlag

/**
 * Room that a batch needs, as a multiple of the largest body. It takes more than its body, which maxMessageSize limits,
 * because each message in it becomes a record with its own header and topic.
 */
const GROUP_BODIES = 2
/**
 * A batch may leave at most a quarter of a file empty. The files are sparse, so the empty end takes no disk space, but
 * replicas that catch up have to read it. With the usual maxMessageSize, files from 33 MiB on have room for every batch. In
 * smaller files, a batch that is larger than a quarter of the file may still be written in two parts.
 */
const GROUP_FILE_SHARE = 4
/** Such a gap between two ticks is a pause of the process, for example a garbage collection. */
const PAUSE_MS = 400
/** Interval at which `truncate` checks whether the write or sync under way has ended. */
const TRUNCATE_POLL_MS = 1
/** A batch of this many bytes is written at once, without waiting for more records. */
const EAGER_BYTES = 32 * 1024
/** The same with SYNC_FLUSH, where a batch has a higher fixed cost. */
const EAGER_SYNCED_BYTES = 256 * 1024
/** The followers of a log that is not open yet, so that nothing in it can move. */
const NO_FOLLOWERS: LogFollowers = { confirmed: () => {}, truncatedFrom: () => {} }

/**
 * Appends records to the tail, writes them to disk in batches and acknowledges them to their senders. On a slave `append`
 * refuses, and ReplicaAppender puts the records into the tail.
 */
export class CommitLog {
  readonly draft: RecordDraft = new RecordDraft()
  /** While set, `append` refuses like that of a slave. */
  isSealed = false
  appended = 0
  written = 0
  flushed = 0
  /** Records below this offset are in their queues. The tail may drop them once they are written too. */
  dispatched = 0
  /** Records from here on were written by this process itself, if it takes messages at the moment. See `beginOwn`. */
  ownFrom = 0
  failure: ApogeeError | null = null
  /** Number of batches written; compare it with the number of messages to see what group commit achieves. */
  batches = 0
  /** Set by DiskRoom while the disk is fuller than `retention.fullRatio`: the messages of producers are refused. */
  refusing = false
  /** Set by DiskRoom: the offset at which the log reaches the floor of the reserve. */
  reserveEnd: number = Number.POSITIVE_INFINITY
  /** Called with the duration of each sync of new records that has succeeded. */
  onSynced: (tookMs: number) => void = () => {}
  readonly gate: AckGate

  private readonly options: CommitLogOptions
  private readonly deps: CommitLogDeps
  private readonly sync: boolean
  /** Start of the current event by the monotonic clock: a jump of the wall clock must not let acknowledgements time out. */
  private eventMs: number = Number.NEGATIVE_INFINITY
  private inEvent = false
  private messageMs: number = Number.NEGATIVE_INFINITY
  private tickMs = 0
  /** The end of the last pause of this process. The time before it does not count as waiting for the disk. */
  private resumedMs = 0
  private readonly pieces: Uint8Array[] = []
  private fileEnd = 0
  private batchEnd = 0
  private lastBatchRecords = 1
  private unbatchedRecords = 0
  private scheduled = false
  /** Log end at the start of the current event, and the wall time that all records of the event carry. */
  private eventStart = 0
  private nowMs = 0
  private busy = false
  private flushing = false
  private syncStartMs = 0
  /** Set while `truncate` waits for the write under way: no new batch may begin. */
  private isTruncating = false
  private closed = true
  private readonly device: FullDevice
  private readonly delay: CommitDelay
  private readonly groups: RecordGroups = new RecordGroups()
  private rolledBack: () => void = () => {}
  private followers: LogFollowers = NO_FOLLOWERS

  constructor(options: CommitLogOptions, deps: CommitLogDeps) {
    this.options = options
    this.deps = deps
    this.sync = options.flushDiskType === 'SYNC_FLUSH'
    this.gate = new AckGate(this.sync)
    this.delay = new CommitDelay(deps.clock, this.startOrGather)
    this.device = new FullDevice({
      ...deps,
      folder: () => deps.files.folder,
      resumeBytes: options.diskFullResumeBytes,
      ended: () => this.ended,
      busy: () => this.busy || this.flushing,
      syncAgain: () => this.syncAgain(),
      told: (full) => {
        deps.diskFull(full)
        if (!full) deps.progress()
      },
    })
  }

  /** Records below this offset are acknowledged, and visible to consumers once they are dispatched. */
  get confirmed(): number {
    return this.gate.confirmed
  }

  /** End of the records that are as durable on this node as the flush mode asks for. */
  get stored(): number {
    return this.sync ? this.flushed : this.written
  }

  /** Closed, or failed for good. */
  get ended(): boolean {
    return this.closed || this.failure !== null
  }

  /** Whether the device has no space for a write. */
  get deviceFull(): boolean {
    return this.device.isFull
  }

  /** Whether producers are refused for lack of space: the device is full, or fuller than `retention.fullRatio`. */
  get full(): boolean {
    return this.device.isFull || this.refusing
  }

  /** Whether a full device could not sync written records: they must be written and synced again. */
  get unsynced(): boolean {
    return this.device.isUnsynced
  }

  /** Bytes left in the newest file behind `appended`. */
  get left(): number {
    return this.fileEnd - this.appended
  }

  /** Wall time (ms) of the last event that appended records; 0 before the first. */
  get lastAppendMs(): number {
    return this.nowMs
  }

  /** Monotonic time (ms) of the last event that appended messages of producers; −Infinity before the first. */
  get lastMessageMs(): number {
    return this.messageMs
  }

  /** Calls `listener` after records were removed from the end of the log: refused by a full device, or cut. */
  onRolledBack(listener: () => void): void {
    this.rolledBack = listener
  }

  /**
   * Opens the log at the end that recovery found. `wasTruncated`: recovery erased bytes behind `end`. With ASYNC_FLUSH
   * the first write waits until that erasure and everything above `flushed` is synced: otherwise a power cut could bring
   * old records back behind new ones.
   */
  openAt(end: number, flushed: number, wasTruncated: boolean, followers: LogFollowers): void {
    const { files } = this.deps
    this.followers = followers
    this.appended = this.written = this.dispatched = end
    this.gate.openAt(end)
    this.flushed = flushed
    this.fileEnd = files.startOf(end) + files.fileSize
    this.closed = false
    if (this.sync || files.empty || (flushed === end && !wasTruncated)) return
    files.reopenFrom(flushed)
    this.busy = this.flushing = true
    this.deps.files.syncWritten((error) => {
      this.busy = this.flushing = false
      if (error !== null) return this.syncFailed(error)
      this.flushed = end
      this.startBatch()
      this.deps.progress()
    })
  }

  /**
   * Lets an empty log begin at `offset`, the start of a file. Returns false when its file is being synced or erased at
   * this moment: try again later.
   */
  startAt(offset: number): boolean {
    const { files } = this.deps
    if (this.busy) return false
    const isEmpty = files.empty || this.appended === files.minOffset
    assert(isEmpty && this.appended === this.flushed, 'a log with records')
    assert(offset % files.fileSize === 0, 'not the start of a file', offset)
    // An empty file can exist when a full device or a power cut kept its first records from being written.
    if (!files.empty) files.removeOnly()
    this.appended = this.written = this.flushed = this.dispatched = offset
    this.gate.openAt(offset)
    this.fileEnd = offset + files.fileSize
    return true
  }

  /**
   * Appends `draft`. `sink.stored(token, …)` follows; see AckSink. This is a hot path: it allocates nothing but one view
   * of a large body. `crc` is the unsigned `rangeCrc` of the body, if the caller has computed it.
   *
   * A batch is a run of records without a sink and a last one with it, all in one event. A device without room for all of
   * them stores none.
   */
  append(
    sink: AckSink | null,
    token: number,
    room: AppendRoom = ROOM_MESSAGES,
    crc = -1,
  ): AppendStatus {
    const draft = this.draft
    dropOldTrailers(draft)
    const size = draftSize(draft, this.options.storeHost.length)
    this.beginEvent()
    const refused = this.admit(size, room)
    if (refused !== APPEND_OK) return refused
    const queue = this.queueOf(draft)
    if (queue === null) return APPEND_UNAVAILABLE
    if (sink === null && !this.groups.isOpen) this.openGroup()
    // Prepared and rolled-back records both have this bit. They take no queue offset, because no consumer reads them.
    const takesOffset = (draft.sysFlag & TRANSACTION_PREPARED) === 0
    if (takesOffset && queue.nextOffset === 0) this.begin(queue)
    draft.queue = queue
    draft.queueOffset = takesOffset ? queue.nextOffset : 0
    this.place(draft, size, crc)
    if (takesOffset) queue.nextOffset++
    if (!queue.isForReaders) this.noteMessages()
    if (sink !== null) {
      this.gate.push(sink, token, this.appended, this.eventMs, draft.waitStore)
      this.groups.close(this.appended)
    }
    this.startIfMuch()
    return APPEND_OK
  }

  /**
   * Appends a control record, which belongs to no consume queue, even on a node that takes no messages. Returns false
   * when the log is closed, has failed, or is out of space.
   */
  appendControl(draft: RecordDraft): boolean {
    const isPrepared = (draft.sysFlag & TRANSACTION_PREPARED) !== 0
    assert(isPrepared, 'a control record is not consumed', draft.sysFlag)
    const size = draftSize(draft, this.options.storeHost.length)
    assert(
      size + RECORD_BLANK_MIN_SIZE <= this.deps.files.fileSize,
      'a control record is too large',
      size,
    )
    this.beginEvent()
    if (this.ended || this.deviceFull) return false
    this.place(draft, size)
    return true
  }

  /** Changes the address and port that records get from now on. `storeHost` must have the size of the one before. */
  setStoreHost(storeHost: Uint8Array): void {
    this.options.storeHost.set(storeHost)
  }

  /**
   * Whether to refuse `size` more bytes because the disk does not keep up. Acknowledged records that are not dispatched
   * count too, since they stay in memory until they are in their queues.
   */
  isBusy(size: number): boolean {
    const done = Math.min(this.confirmed, this.dispatched)
    if (this.appended - done + size > this.options.pendingBytesMax) return true
    if (this.deps.queues.full) return true
    const oldest = this.gate.oldestUnstored()
    if (oldest < 0) return false
    const now = this.inEvent ? this.eventMs : this.deps.clock.monotonicMs()
    const waitedMs = now - Math.max(oldest, this.resumedMs)
    return waitedMs > this.options.pendingAgeMaxMs && now - this.tickMs < PAUSE_MS
  }

  /** Call this well within every PAUSE_MS, so that `isBusy` can tell a slow disk from a paused process. */
  tick(): void {
    const now = this.deps.clock.monotonicMs()
    if (now - this.tickMs >= PAUSE_MS) this.resumedMs = now
    this.tickMs = now
  }

  /**
   * Call this before the first record of an event. All records of the event share one timestamp, and a batch can begin
   * when the event ends.
   */
  beginEvent(): void {
    if (this.inEvent) return
    this.inEvent = true
    this.eventStart = this.appended
    this.nowMs = this.deps.clock.wallMs()
    this.eventMs = this.deps.clock.monotonicMs()
    this.deps.clock.endOfEvent(this.eventEnded)
    this.gate.onPending()
  }

  /** Notes that the current event appends messages of producers, not only records that the broker writes for readers. */
  noteMessages(): void {
    this.messageMs = this.eventMs
  }

  /**
   * Removes everything from `to` on, a record boundary: the majority of the Raft group has different records there, or
   * none. Confirmed records are never cut. Calls `done` once the cut is durable; never when the log fails or closes
   * before that.
   */
  truncate(to: number, done: () => void): void {
    assert(this.sync && this.options.isReplica(), 'only a log that is always synced is cut')
    this.isTruncating = true
    const wait = (): void => {
      if (this.ended) {
        // A log that is closing still has to write what it has. The next start cuts it off.
        this.isTruncating = false
        this.startOrGather()
        return
      }
      if (this.busy || this.flushing) {
        this.deps.clock.after(TRUNCATE_POLL_MS, wait)
        return
      }
      this.isTruncating = false
      this.truncateNow(Math.min(to, this.appended), () => {
        // No batch could begin in the meantime.
        this.startOrGather()
        if (!this.ended) done()
      })
    }
    wait()
  }

  /** Returns a chunk of the tail with room for `size` more bytes at the end of the log. */
  room(size: number): TailChunk {
    return this.deps.tail.room(this.appended, size, Math.min(this.written, this.dispatched))
  }

  /**
   * The store takes messages from now on, and no copies. What was copied before may be damaged, because the disk of the
   * other broker may have changed it.
   */
  beginOwn(): void {
    this.ownFrom = this.appended
  }

  /**
   * Moves the end of the log after the caller has put `count` records of `size` bytes in total into the chunk from
   * `room`.
   */
  growBy(size: number, count: number): void {
    this.appended += size
    this.unbatchedRecords += count
  }

  /**
   * Starts a write before the event ends when the event has appended much already, so that the disk works while the rest
   * is still being appended. Only with ASYNC_FLUSH.
   */
  startIfMuch(): void {
    if (this.groups.isOpen) return
    if (!this.sync && this.appended - this.eventStart >= EAGER_BYTES) this.startBatch()
  }

  /** Ends the current file with a blank record; the log continues at the start of the next file. */
  roll(): void {
    const chunk = this.room(RECORD_BLANK_MIN_SIZE)
    encodeBlank(this.fileEnd - this.appended, chunk.buffer, chunk.used)
    chunk.used += RECORD_BLANK_MIN_SIZE
    this.deps.tail.endChunk()
    this.appended = this.fileEnd
    this.fileEnd += this.deps.files.fileSize
  }

  /** Answers senders that have waited too long; see AckGate.expire. */
  expireAcks(syncFlushTimeoutMs: number): void {
    const now = this.deps.clock.monotonicMs()
    if (this.gate.expire(now, this.appended, syncFlushTimeoutMs)) this.followers.confirmed()
  }

  /** See LogReplication.setReplicated. */
  setReplicated(offset: number, available: boolean): void {
    assert(offset <= this.written, 'replicated what was never written', offset, this.written)
    const now = this.deps.clock.monotonicMs()
    if (this.gate.setReplicated(offset, available, now)) this.followers.confirmed()
  }

  /** Tells the log that a majority of the group has it up to `offset`. */
  committedTo(offset: number): void {
    const { inFlight } = this.gate
    if (this.gate.committedTo(offset)) this.confirmedWith(inFlight)
  }

  /**
   * Syncs everything written so far and then calls `done`. Calls it at once when there is nothing to sync, when another
   * sync is under way, and with SYNC_FLUSH, where each batch is synced by itself.
   */
  flush(done: () => void = () => {}): void {
    const idle = this.flushed === this.written || this.failure !== null
    if (this.flushing || this.sync || idle || this.unsynced) return done()
    this.flushing = true
    const target = this.written
    this.startSync((error) => {
      this.flushing = false
      if (error !== null) this.syncFailed(error)
      else this.syncedTo(target)
      this.deps.progress()
      done()
    })
  }

  /** Writes and syncs everything appended, then closes the files and calls `done`. */
  close(done: () => void): void {
    const wait = (): void => {
      const quiet = !this.busy && !this.flushing && this.written === this.appended
      if (this.failure === null && !quiet) {
        this.deps.clock.after(1, wait)
        return
      }
      if (this.failure === null && this.unsynced) {
        this.syncAgain()
        return wait()
      }
      if (this.failure === null && this.flushed < this.written) return this.flush(wait)
      if (this.failure === null) this.gate.stopWaitingForReplicas()
      this.deps.files.closeAll()
      done()
    }
    this.closed = true
    wait()
  }

  /** Decides which offset the first message of an empty queue gets: see StoreDeps.consumedTo. */
  private begin(queue: ConsumeQueue): void {
    const { consumedTo, files } = this.deps
    if (consumedTo === undefined || files.empty || files.minOffset === 0) return
    queue.nextOffset = consumedTo(queue.topic, queue.queueId)
  }

  /**
   * Encodes the draft at the end of the log, or at the start of the next file when this one has no room. The trailer does
   * not count against any limit: a record without room for it is stored without one.
   */
  private place(draft: RecordDraft, bareSize: number, crc = -1): void {
    const { checked, files } = this.deps
    const size = bareSize + trailerSize(draft, files.fileSize - RECORD_BLANK_MIN_SIZE - bareSize)
    checked.appendChecked(this.appended)
    if (size + RECORD_BLANK_MIN_SIZE > this.left) this.roll()
    const chunk = this.room(size)
    draft.size = size
    draft.physicalOffset = this.appended
    draft.storeTimestamp = this.lastAppendMs
    encodeDraft(draft, this.options.storeHost, size, chunk.buffer, chunk.used, crc)
    chunk.used += size
    this.growBy(size, 1)
  }

  /**
   * Begins a batch. A batch is written with one write, and a write goes to one file: if the batch might not fit into this
   * file, start the next one.
   */
  private openGroup(): void {
    const largest = GROUP_BODIES * (this.options.bodySizeMax + RECORD_OVERHEAD_MAX)
    const room = Math.min(largest, this.deps.files.fileSize / GROUP_FILE_SHARE)
    if (this.left < room) this.roll()
    this.groups.open(this.appended)
  }

  private admit(size: number, room: AppendRoom): AppendStatus {
    const draft = this.draft
    if (this.ended || this.isSealed || this.options.isReplica()) return APPEND_UNAVAILABLE
    if (room === ROOM_MESSAGES ? this.full : !this.hasReserve(size, room)) return APPEND_DISK_FULL
    const { bodySizeMax } = this.options
    const isLarge =
      draft.bodyEnd - draft.bodyStart > bodySizeMax || size > bodySizeMax + RECORD_OVERHEAD_MAX
    // The record that this one replaces can be from a time when the limit was higher.
    if (isLarge && !draft.isAgain) return APPEND_TOO_LARGE
    if (size + RECORD_BLANK_MIN_SIZE > this.deps.files.fileSize) return APPEND_TOO_LARGE
    if (draft.propertiesEnd - draft.propertiesStart > PROPERTIES_MAX_SIZE)
      return APPEND_PROPERTIES_TOO_LARGE
    return this.isBusy(size) ? APPEND_BUSY : APPEND_OK
  }

  private hasReserve(size: number, room: AppendRoom): boolean {
    return !this.deviceFull && (room === ROOM_FLOOR || this.appended + size <= this.reserveEnd)
  }

  /**
   * Returns the draft's queue, loading it from disk on first use. Returns null when it cannot be read: nothing was
   * changed, and the sender may try again.
   */
  private queueOf(draft: RecordDraft): ConsumeQueue | null {
    try {
      return this.deps.queues.queue(draft.topic, draft.queueId)
    } catch (error) {
      this.deps.queueFailed(error as Error)
      return null
    }
  }

  private readonly eventEnded = (): void => {
    this.inEvent = false
    this.groups.close(this.appended)
    if (!this.scheduled) this.startOrGather()
  }

  /**
   * Decides when the next batch begins. If the last batch held a single record, the next one starts at once: a lone
   * sender gains nothing from waiting. It also starts at once when EAGER_BYTES are waiting. Otherwise it starts on the
   * next turn of the loop, so that it takes along all requests that can be read from the sockets now. With SYNC_FLUSH a
   * master waits for that turn even for one record, because a sync costs far more than the wait. See also CommitDelay.
   */
  private readonly startOrGather = (): void => {
    if (this.busy || this.written === this.appended) {
      this.scheduled = false
      return
    }
    const { gate, written } = this
    const eager = this.sync
      ? this.options.isReplica() || this.appended - written >= EAGER_SYNCED_BYTES
      : this.lastBatchRecords === 1 || this.appended - written >= EAGER_BYTES
    if (eager) return this.startBatch()
    if (gate.isGroup && this.delay.holds(gate.inFlight, gate.confirmed < written)) return
    this.scheduled = true
    this.deps.clock.soon(this.startBatch)
  }

  private readonly startBatch = (): void => {
    this.scheduled = false
    const isWaiting = this.busy || this.isTruncating || this.failure !== null
    if (isWaiting || this.written === this.appended) return
    if (this.unsynced) return this.refuseWaiting()
    const from = this.written
    const { checked, files, tail } = this.deps
    if (checked.blocksWrites) {
      this.busy = true
      return checked.save(this.prepared)
    }
    const start = files.startOf(from)
    if (start >= files.endOffset) {
      this.busy = true
      return files.create(start, this.prepared)
    }
    const limit = Math.min(this.appended, start + files.fileSize)
    this.batchEnd = tail.views(from, limit, this.options.batchBytesMax, this.pieces)
    const end = this.groups.endOfWrite(from, this.batchEnd, limit)
    if (end !== this.batchEnd) this.batchEnd = tail.views(from, end, end - from, this.pieces)
    assert(this.batchEnd > from, 'nothing to write', from)
    let file: DiskFile
    try {
      file = files.writable(from)
    } catch (error) {
      return this.writeFailed(error as DiskError)
    }
    this.busy = true
    this.batches++
    this.delay.batchStarted(this.gate.inFlight)
    this.lastBatchRecords = this.unbatchedRecords
    this.unbatchedRecords = 0
    file.write(this.pieces, from - start, this.batchWritten)
  }

  private readonly prepared = (error: DiskError | null): void => {
    this.busy = false
    if (error === null) this.startBatch()
    else this.writeFailed(error)
  }

  private readonly batchWritten = (error: DiskError | null): void => {
    this.pieces.length = 0
    if (error !== null) {
      this.busy = false
      return this.writeFailed(error)
    }
    // A blank record fills the rest of its file, but only its first 8 bytes are in the tail: continue at the next file.
    const next = this.deps.tail.find(this.batchEnd)
    this.written = Math.max(this.batchEnd, next === null ? this.appended : next.start)
    this.groups.writtenTo(this.written)
    this.gate.writtenTo(this.written)
    if (this.sync) this.startSync(this.batchSynced)
    else {
      this.busy = false
      this.startOrGather()
      this.confirm(this.written)
    }
    this.deps.progress()
  }

  private readonly batchSynced = (error: DiskError | null): void => {
    this.busy = false
    if (error !== null) return this.syncFailed(error)
    this.syncedTo(this.written)
    this.startOrGather()
    this.confirm(this.flushed)
    this.deps.progress()
  }

  private startSync(done: (error: DiskError | null) => void): void {
    this.syncStartMs = this.deps.clock.monotonicMs()
    this.deps.files.syncWritten(done)
  }

  private syncedTo(offset: number): void {
    this.flushed = offset
    const tookMs = this.deps.clock.monotonicMs() - this.syncStartMs
    this.deps.synced(tookMs)
    this.onSynced(tookMs)
  }

  private confirm(stored: number): void {
    const { inFlight } = this.gate
    if (this.gate.storedTo(stored)) this.confirmedWith(inFlight)
  }

  private confirmedWith(inFlight: number): void {
    this.followers.confirmed()
    if (!this.gate.isGroup || this.confirmed < this.written) return
    this.delay.committed(inFlight)
    if (!this.scheduled && !this.inEvent) this.startOrGather()
  }

  private writeFailed(error: DiskError): void {
    if (this.failure !== null) return
    if (isNoSpace(error)) this.refuseUnwritten()
    else this.fail('write', error)
  }

  /**
   * The device is full. Removes the unwritten records from the log, erases what the failed write may have left on disk,
   * answers their senders with NOT_STORED_DISK_FULL, and waits for space.
   */
  private refuseUnwritten(): void {
    const from = this.written
    this.rollBack(from)
    this.busy = true
    this.device.becomeFull()
    eraseRefused(this.deps.files, this.deps.clock, from, (error) => {
      this.busy = false
      if (error !== null && !isNoSpace(error)) return this.fail('write', error)
      // When the erasure fails for lack of space too, a crash can bring the records back until `syncAgain` has repeated it.
      // Earlier writes may be lost as well: write and sync them again.
      this.gate.failAbove(from, error === null ? NOT_STORED_DISK_FULL : NOT_KNOWN)
      if (error !== null) this.syncFailed(error)
    })
  }

  /** Refuses the records that wait for a write. No write of them was started, so there is nothing to erase. */
  private refuseWaiting(): void {
    this.rollBack(this.written)
    this.gate.failAbove(this.written, NOT_STORED_DISK_FULL)
  }

  /** Removes the records from `from` on from the tail, and gives their queue offsets back. */
  private rollBack(from: number): void {
    const { files, queues, tail } = this.deps
    // On a slave, queues get their offsets only when records are dispatched: nothing to give back.
    if (!this.options.isReplica()) rollBackOffsets(tail, queues, from, this.appended)
    tail.rewind(from)
    this.appended = from
    this.fileEnd = files.startOf(from) + files.fileSize
    this.groups.clear()
    this.rolledBack()
  }

  /** Does not call `done` when the disk fails. */
  private truncateNow(to: number, done: () => void): void {
    this.rollBack(to)
    if (to >= this.written) return done()
    this.gate.truncateTo(to)
    this.written = this.flushed = to
    this.busy = true
    this.deps.files.truncate(to, (error) => {
      this.busy = false
      if (error !== null) return this.fail('write', error)
      this.followers.truncatedFrom(to)
      done()
    })
  }

  /**
   * Handles a failed sync. If the device is full, the written records are written and synced again when there is space. A
   * log that is closing cannot wait for that, so there the failure is final.
   */
  private syncFailed(error: DiskError): void {
    if (this.failure !== null) return
    if (!isNoSpace(error) || this.closed) return this.fail('sync', error)
    // If the process is killed before the next sync, this mark makes the next start write these records again.
    this.deps.failing()
    this.device.syncFailed()
    if (!this.busy && this.written < this.appended) this.refuseWaiting()
  }

  private syncAgain(): void {
    const { files, tail } = this.deps
    const target = this.written
    this.busy = this.flushing = true
    const ended = (error: DiskError | null): void => {
      this.busy = this.flushing = false
      if (error !== null) return this.syncFailed(error)
      this.flushed = target
      if (this.sync) this.confirm(target)
      this.device.synced()
    }
    try {
      // A refused write may have left something here that could not be erased.
      files.eraseFrom(target)
      writeAgain(files, tail, this.flushed, target)
      files.syncWritten(ended)
    } catch (error) {
      ended(error as DiskError)
    }
  }

  private fail(what: 'write' | 'sync', cause: DiskError): void {
    if (this.failure !== null) return
    const code = what === 'write' ? 'STORE_WRITE_FAILED' : 'STORE_SYNC_FAILED'
    this.failure = new ApogeeError(code, `commit log ${what} failed: ${cause.message}`, { cause })
    this.deps.failing()
    // Answer the senders later: this may run inside the `append` of one of them, and a sink must not be called from
    // there.
    this.deps.clock.soon(() => {
      this.gate.failAll(STORE_FAILED)
      this.deps.failed(this.failure!)
    })
  }
}
