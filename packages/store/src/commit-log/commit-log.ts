import { assert } from '@apogee/base'
import { MessageSysFlag, PROPERTIES_MAX_SIZE, RECORD_BLANK_MIN_SIZE } from '@apogee/protocol'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import type { AckSink } from './ack-queue.ts'
import {
  APPEND_BUSY,
  APPEND_DISK_FULL,
  APPEND_OK,
  APPEND_PROPERTIES_TOO_LARGE,
  APPEND_TOO_LARGE,
  APPEND_UNAVAILABLE,
  type AppendRoom,
  type AppendStatus,
  RECORD_OVERHEAD_MAX,
  ROOM_FLOOR,
  ROOM_MESSAGES,
} from './commit-log-options.ts'
import { LogPipeline } from './log-pipeline.ts'
import {
  draftSize,
  dropOldTrailers,
  encodeDraft,
  RecordDraft,
  trailerSize,
} from './record-draft.ts'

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

/**
 * The log of a broker that takes messages: appends one record after the other from `draft`. On a slave `append` refuses,
 * and the ReplicaWriter appends instead.
 */
export class CommitLog extends LogPipeline {
  readonly draft: RecordDraft = new RecordDraft()
  /** While set, `append` refuses like that of a slave. */
  isSealed = false
  private tickMs = 0
  /** The end of the last pause of this process. The time before it does not count as waiting for the disk. */
  private resumedMs = 0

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
}
