import type { ApogeeError } from '@apogee/base'
import type { RecordView } from '@apogee/protocol'
import type { AckSink } from './commit-log/ack-queue.ts'
import type { CommitLog } from './commit-log/commit-log.ts'
import { type AppendRoom, type AppendStatus, ROOM_FLOOR } from './commit-log/commit-log-options.ts'
import type { RecordDraft } from './commit-log/record-draft.ts'
import { CONFIG_CHECKSUMS, ConfigChecksums } from './config-file/config-checksums.ts'
import { ConfigFile } from './config-file/config-file.ts'
import type { DamagePolicy } from './config-file/file-state.ts'
import type { ConsumeQueue } from './consume-queue/consume-queue.ts'
import { FILLER_SIZE } from './consume-queue/layout.ts'
import { DamageReport } from './damage-report.ts'
import type { Scrub } from './integrity/scrub.ts'
import { closeStore, openStore } from './lifecycle/open-store.ts'
import type { RecoveryReport } from './lifecycle/recover-store.ts'
import type { StoreDeps } from './lifecycle/store-parts.ts'
import type { OpenStore } from './lifecycle/wire-store.ts'
import type { MessageStoreOptions } from './options.ts'
import { RaftLog } from './raft-log.ts'
import { offsetByTime, storeTimeAt, unitAt } from './read/find-offset.ts'
import { GetResult } from './read/get-message.ts'
import type { GetQuery } from './read/get-query.ts'
import { type KeyQueryResult, queryByKey, queryByTag } from './read/query-messages.ts'
import { recordAt, storedRecordAt } from './read/read-record.ts'
import { availableRecordsAt, type RecordPlaces, recordsAt } from './read/read-records.ts'
import type { FetchCopy, LogPiece } from './repair/range-copies.ts'
import { readAnew } from './repair/read-anew.ts'
import type { LogReplication } from './replication/log-replication.ts'
import type { FindLogUser } from './retention/log-references.ts'
import type { RetentionWatch } from './retention/retention-watch.ts'
import { runtimeInfoOf } from './runtime-info.ts'
import type { DiskLoad } from './schedule/disk-load.ts'
import { ReadFor, type ReadOwner } from './schedule/read-owner.ts'
import type { ReadScheduler } from './schedule/read-scheduler.ts'

/**
 * The store of one broker (DefaultMessageStore): the commit log, and the queues and indexes derived from it. Owns
 * everything under its root folder. All calls must come from one thread, the event loop.
 */
export class MessageStore {
  readonly options: MessageStoreOptions
  /** Damage in any file of the broker. It can be used before the store is open. */
  readonly damageReport: DamageReport = new DamageReport()
  /** The checksums of the files in config/. */
  readonly configChecksums: ConfigChecksums
  private readonly deps: StoreDeps
  private parts: OpenStore | null = null
  private readonly failureListeners: ((error: ApogeeError) => void)[] = []
  private readonly freeResults: GetResult[] = []

  constructor(options: MessageStoreOptions, deps: StoreDeps) {
    this.options = options
    const path = `${options.root}/${CONFIG_CHECKSUMS}`
    this.configChecksums = new ConfigChecksums(path, { ...deps, damage: this.damageReport })
    this.deps = { ...deps, checksums: this.configChecksums }
  }

  /**
   * Locks the store, recovers it and starts its timers. `deletedTopics` maps each deleted topic to the end of the log at
   * its deletion, as `deleteTopic` returned it. Throws STORE_LOCKED, STORE_CONFIG_MISMATCH or STORE_CORRUPT.
   */
  open(deletedTopics: Iterable<readonly [string, number]> = []): RecoveryReport {
    const failed = (error: ApogeeError): void => {
      for (const listener of this.failureListeners) listener(error)
    }
    this.parts = openStore(this.options, this.deps, deletedTopics, failed, this.damageReport)
    this.configChecksums.logEnd = () => this.parts?.log.flushed
    this.configChecksums.open()
    this.parts.scrub.addCheck(this.configChecksums.verify)
    this.parts.writers.push((done) => void this.configChecksums.close().then(done))
    return this.parts.report
  }

  /**
   * Switches between two writers: with true only the ReplicaWriter may append, with false only `append`. A master
   * that starts uses this to get back the end of its log from its slaves: meanwhile it is their replica.
   * Resolves once everything appended before is in its queues; rejects with the failure of the log.
   */
  setReplica(isReplica: boolean): Promise<void> {
    const { log, queues, replication, tailDispatcher } = this.openParts
    replication.replica.reset()
    return new Promise((resolve, reject) => {
      const poll = (): void => {
        if (log.failure !== null) return reject(log.failure)
        if (tailDispatcher.dispatched < log.appended) {
          this.deps.clock.after(SYNC_POLL_MS, poll)
          return
        }
        // The log, the queues and the ReplicaWriter read the mode from these options.
        if (!isReplica) {
          log.beginOwn()
          // Consumers may have read the copied records before, so that their offsets must not be lowered.
          queues.reopen()
        }
        this.options.replica = isReplica
        resolve()
      }
      poll()
    })
  }

  /** Clears `endMissing`, for later starts too: the missing end of the log was dealt with. Throws a DiskError. */
  clearEndMissing(): void {
    const { abort, options, report } = this.openParts
    if (report.endMissing) abort.write(options.processId, false)
    report.endMissing = false
  }

  /**
   * Syncs everything, writes the checkpoint and removes the abort file. Rejects with STORE_CLOSE_INCOMPLETE when
   * something could not be written: the abort file then stays, and the next start recovers the store. In either case the
   * lock is released, and this object cannot be opened again.
   */
  close(): Promise<void> {
    return this.parts === null ? Promise.resolve() : closeStore(this.parts)
  }

  /** Set for good after a failed write or sync. The broker must then stop acknowledging messages and exit. */
  get failure(): ApogeeError | null {
    return this.openParts.log.failure
  }

  onFailure(listener: (error: ApogeeError) => void): void {
    this.failureListeners.push(listener)
  }

  /** Sets the listener that sees each record after its dispatch. Its arguments are valid only during the call. */
  onDispatched(listener: ((buffer: Buffer, view: RecordView) => void) | null): void {
    this.openParts.tailDispatcher.listener = listener
  }

  get draft(): RecordDraft {
    return this.openParts.log.draft
  }

  /**
   * The watermarks of the log: appended ≥ written ≥ flushed, and written ≥ confirmed ≥ dispatched. Acknowledgements wait
   * for `confirmed`. With ASYNC_FLUSH it can be ahead of `flushed`.
   */
  get watermarks(): {
    appended: number
    written: number
    flushed: number
    confirmed: number
    dispatched: number
  } {
    const { log, tailDispatcher } = this.openParts
    const { appended, written, flushed, confirmed } = log
    return { appended, written, flushed, confirmed, dispatched: tailDispatcher.dispatched }
  }

  get commitLog(): CommitLog {
    return this.openParts.log
  }

  /**
   * Calls `done` once everything that is visible now is synced, or at once if it is already. `isDurable` is false when
   * the log fails first, or when a full device cannot sync.
   */
  whenDurable(done: (isDurable: boolean) => void): void {
    const { log } = this.openParts
    const target = log.confirmed
    const poll = (): void => {
      const isOver = log.flushed >= target || log.failure !== null || log.unsynced
      if (isOver) return done(log.flushed >= target)
      // A sync that was already under way may have begun before the target was written: check again after each sync.
      log.flush(() => {
        if (log.flushed >= target) done(true)
        else this.deps.clock.after(SYNC_POLL_MS, poll)
      })
    }
    poll()
  }

  /** The log as replication reads and writes it. */
  get replication(): LogReplication {
    return this.openParts.replication
  }

  /**
   * Makes the log that of a Raft group: a record becomes visible once the group has committed it. A sender that waits for
   * that longer than `timeoutMs` gets NOT_KNOWN. The store takes messages only after RaftLog.lead.
   */
  joinRaftGroup(timeoutMs: number): RaftLog {
    return new RaftLog(this.openParts, timeoutMs)
  }

  /** Appends `draft`; see CommitLog.append. `sink.stored(token, …)` is called later, never from inside this call. */
  append(sink: AckSink | null, token: number, room?: AppendRoom): AppendStatus {
    return this.openParts.log.append(sink, token, room)
  }

  /**
   * Like `append`, for a record that takes the place of an old one, so that the old one's file can be deleted. It is taken
   * even when it is larger than maxMessageSize.
   */
  appendAgain(sink: AckSink | null, token: number, room: AppendRoom = ROOM_FLOOR): AppendStatus {
    const { log } = this.openParts
    log.draft.isAgain = true
    const status = log.append(sink, token, room)
    log.draft.isAgain = false
    return status
  }

  /**
   * Sets who is asked before a file of the log is deleted. Every deletion obeys the answer, whatever its reason. A file
   * that is still referenced stays at least until the next attempt, a few seconds later.
   */
  releaseBy(find: FindLogUser): void {
    this.openParts.maintenance.references.find = find
  }

  /** Whether `append` would refuse `size` more bytes with APPEND_BUSY. */
  isBusy(size: number): boolean {
    return this.openParts.log.isBusy(size)
  }

  /** Whether producers must be slowed down, so that `isBusy` does not refuse their next messages. */
  isNearlyBusy(): boolean {
    return this.isBusy(this.options.pendingBytesMax / 4)
  }

  /**
   * Like `isBusy`, for the copy of a stored message that can wait. Such copies leave half of pendingBytesMax to producers,
   * whose sends would otherwise be refused when many large messages come due at once.
   */
  isBusyForCopy(size: number): boolean {
    // FILLER_SIZE marks a filler entry of a queue, and would never fit as a real size.
    return size !== FILLER_SIZE && this.isBusy(Math.max(size, this.options.pendingBytesMax / 2))
  }

  /**
   * Reads messages of a queue. `done` is called once, before this returns when everything is in memory. Its argument is
   * valid only during the call.
   */
  getMessage(query: GetQuery, done: (result: GetResult) => void): void {
    const result =
      this.freeResults.pop() ?? new GetResult(this.openParts.readDeps, this.releaseResult)
    result.run(query, done)
  }

  /**
   * Returns a copy of the record that starts at `physicalOffset`; `null` when there is none (any more), or it is damaged.
   * `size` is the record's size as its queue states it, or 0 when unknown. With a size, a damaged record is logged, and
   * repaired from a copy if there is one. Rejects with a DiskError when the record cannot be read now. The copy has no
   * trailer. With `asStored`, it has the stored bytes, and no repair is tried.
   *
   * A producer can name its record between the acknowledgement and the dispatch. The result then waits for that dispatch,
   * so that the caller also finds the record in its queue.
   */
  async readRecord(
    physicalOffset: number,
    size = 0,
    asStored = false,
    owner: ReadOwner = ReadFor.service,
  ): Promise<Buffer | null> {
    const { checked, log, reader, repairs } = this.openParts
    const source = { checked, owner, reader, repairs }
    if (physicalOffset < 0 || physicalOffset >= log.confirmed) return null
    const record = asStored
      ? storedRecordAt({ ...source, repairs: null }, physicalOffset, size)
      : recordAt(source, physicalOffset, size)
    if (physicalOffset < log.dispatched) return record
    const dispatch = new Promise<void>((resolve) => this.deps.clock.soon(resolve))
    const [bytes] = await Promise.all([record, dispatch])
    return bytes
  }

  /** Reads many records, as `readRecord` with a size does; see recordsAt. */
  readRecords(places: RecordPlaces): Promise<(Buffer | null)[]> {
    return recordsAt(this.openParts.readDeps, places)
  }

  /** Like `readRecords`, but does not wait for a hung read. The records of such a read are `undefined`. */
  readAvailableRecords(places: RecordPlaces): Promise<(Buffer | null | undefined)[]> {
    return availableRecordsAt(this.openParts.readDeps, places)
  }

  /**
   * Whether the disk gives back any part of the log at the moment. While it does not, a record that cannot be read says
   * nothing about its own place.
   */
  isLogReadable(): Promise<boolean> {
    return this.openParts.probe.isReadable()
  }

  /**
   * Returns a record's stored bytes from the disk, not from cached blocks, and verifies it in full. For comparing
   * copies of the log: another copy has a record of `size` bytes here that differs from ours. If a record begins at
   * `physicalOffset` but cannot be read, it is reported as damaged, and repaired from a copy. If the padding of a file
   * begins there, the result is its end-of-file marker.
   */
  async readRecordAnew(physicalOffset: number, size: number): Promise<Buffer | null> {
    return await readAnew(this.openParts.repairs, this.replication, physicalOffset, size)
  }

  /**
   * Sets how damaged records are repaired. A reader that meets one waits while `fetch` gets a good copy, which is then
   * written in its place. Without a copy, the reader skips the record. `null` means that there is no one to ask. Other
   * nodes have the same log as this one below the offset that `sameBelow` returns, and maybe a different one above it.
   */
  repairFrom(fetch: FetchCopy | null, sameBelow: () => number = () => Infinity): void {
    this.openParts.repairs.repairFrom(fetch && { fetch, sameBelow })
  }

  /** Reads the first intact records of [from, to) for a replica that repairs its log. Rejects with a DiskError. */
  readPiece(from: number, to: number): Promise<LogPiece> {
    return this.openParts.repairs.readPiece(from, to)
  }

  /** Whether a part of [from, to) is damaged, and a replica may still provide it. */
  isRepairPending(from: number, to: number): boolean {
    return this.openParts.repairs.isPending(from, to)
  }

  /**
   * Whether queues still lack messages that were damaged when the store was opened, and that another copy of the log may
   * provide.
   */
  get lacksRecords(): boolean {
    return this.openParts.repairs.isOpen
  }

  /** The end of the last part of the log that replicas get as hole records; 0 without one. */
  get holesEnd(): number {
    return this.openParts.holes.end
  }

  /** Number of damaged places in the log that were found since the start, and how many of them were repaired. */
  get damage(): { found: number; repaired: number } {
    const { foundByKind, repairedByKind } = this.damageReport
    const found = foundByKind.record + foundByKind.log_file + this.openParts.repairs.skippedUnits
    return { found, repaired: repairedByKind.record + repairedByKind.log_file }
  }

  /** For reading other files on the store's disk. */
  get reads(): Pick<ReadScheduler, 'hung' | 'read' | 'turn'> {
    return this.openParts.reads
  }

  get diskLoad(): DiskLoad {
    return this.openParts.reads.load
  }

  get scrub(): Pick<Scrub, 'addCheck' | 'status'> {
    return this.openParts.scrub
  }

  maxOffset(topic: string, queueId: number): number {
    return this.openParts.queues.find(topic, queueId)?.maxOffset ?? 0
  }

  minOffset(topic: string, queueId: number): number {
    return this.openParts.queues.find(topic, queueId)?.minOffset() ?? 0
  }

  /**
   * Returns where in the log the record at `queueOffset` is, or the first one of the queue if that is later; Infinity when
   * the queue ends before. Throws a DiskError.
   */
  positionOf(topic: string, queueId: number, queueOffset: number): number {
    const queue = this.openParts.queues.find(topic, queueId)
    const isThere = queue?.unitNow(Math.max(queueOffset, queue.minOffset())) ?? false
    return isThere ? queue!.context.unit.physicalOffset : Number.POSITIVE_INFINITY
  }

  /**
   * End of a queue when it was opened, created or cut. A consumer whose offset is from before that has seen no message
   * above it.
   */
  openedOffset(topic: string, queueId: number): number {
    return this.openParts.queues.find(topic, queueId)?.openedEnd ?? 0
  }

  /** Whether the queue was opened since the start. A queue that was not has no new messages either. */
  isOpened(topic: string, queueId: number): boolean {
    return this.openParts.queues.isLoaded(topic, queueId)
  }

  get minPhysicalOffset(): number {
    return this.openParts.files.minOffset
  }

  /** Retention will soon delete the log below this offset: its files have reached nine tenths of their time. */
  get expiringBelow(): number {
    return this.openParts.maintenance.expiringBelow()
  }

  /** The deletions of retention: those that are to come, and the messages that the last one has taken. */
  get retention(): RetentionWatch {
    return this.openParts.maintenance.watch
  }

  /** Store time of the last record that has reached its queue, ms; 0 for an empty log. */
  get lastStoreTimestamp(): number {
    return this.openParts.tailDispatcher.lastStoreTimestamp
  }

  /** See RepairQueue.isAwaited. */
  get awaitsCopy(): boolean {
    return this.openParts.repairs.isAwaited
  }

  /** See LogFiles.expiredBelow. */
  get expiredBelow(): number {
    return this.openParts.files.expiredBelow
  }

  get maxPhysicalOffset(): number {
    return this.openParts.log.appended
  }

  /**
   * Whether the record at `physicalOffset` is among the newest `recentBytes` of the log. If the first message of a queue
   * is, a new consumer group may start with it.
   */
  isRecent(physicalOffset: number): boolean {
    return this.openParts.readDeps.isRecent(physicalOffset)
  }

  /** See offsetByTime. */
  searchOffset(
    topic: string,
    queueId: number,
    timestamp: number,
    boundary: 'lower' | 'upper',
  ): Promise<number> {
    const { queues, reader } = this.openParts
    const queue = queues.find(topic, queueId)
    return queue === null ? Promise.resolve(0) : offsetByTime(queue, reader, timestamp, boundary)
  }

  /** Returns the store time of a queue's message, ms; −1 when it does not exist or cannot be read. */
  async storeTime(
    topic: string,
    queueId: number,
    queueOffset: number,
    owner?: ReadOwner,
  ): Promise<number> {
    const { queues, reader } = this.openParts
    const queue = queues.find(topic, queueId)
    try {
      const unit = queue === null ? null : await unitAt(queue, queueOffset, owner)
      return unit === null ? -1 : await storeTimeAt(reader, unit.physicalOffset, owner)
    } catch {
      return -1
    }
  }

  /** Returns the store time of the oldest message in the log, ms; −1 when the log is empty or cannot be read. */
  earliestStoreTime(): Promise<number> {
    const { files, log, reader } = this.openParts
    return log.confirmed === files.minOffset
      ? Promise.resolve(-1)
      : storeTimeAt(reader, files.minOffset).catch(() => -1)
  }

  queryByKey(
    topic: string,
    key: string,
    maxCount: number,
    beginMs: number,
    endMs: number,
    belowOffset: number = Number.POSITIVE_INFINITY,
    owner: ReadOwner = ReadFor.keyQuery,
  ): Promise<KeyQueryResult> {
    const { index, readDeps } = this.openParts
    const source = { ...readDeps, owner }
    return queryByKey(index, source, { topic, key, maxCount, beginMs, endMs, belowOffset })
  }

  /** Like `queryByKey`, for a tag. See queryByTag for how far back it searches. */
  async queryByTag(
    topic: string,
    tag: string,
    maxCount: number,
    beginMs: number,
    endMs: number,
    belowOffset: number = Number.POSITIVE_INFINITY,
  ): Promise<KeyQueryResult> {
    const { queues, readDeps, tailDispatcher } = this.openParts
    const ofTopic = queues.queuesOf(topic).map((queueId) => queues.queue(topic, queueId))
    const query = { topic, tag, maxCount, beginMs, endMs, belowOffset }
    const turn = (): Promise<void> => new Promise((resolve) => this.deps.clock.soon(resolve))
    return {
      lastUpdateTimestamp: tailDispatcher.lastStoreTimestamp,
      lastUpdatePhysicalOffset: tailDispatcher.dispatched,
      ...(await queryByTag(ofTopic, { ...readDeps, owner: ReadFor.keyQuery }, query, turn)),
    }
  }

  consumeQueue(topic: string, queueId: number): ConsumeQueue {
    return this.openParts.queues.queue(topic, queueId)
  }

  topics(): string[] {
    return this.openParts.queues.topics()
  }

  /** Like `topics`, but a live view that reads no folders. It also has topics whose folders hold no queues. */
  topicNames(): ReadonlySet<string> {
    return this.openParts.queues.topicNames().all
  }

  /** Whether any queue has, or has had, a message. Throws a DiskError. */
  get hasQueuedMessages(): boolean {
    return this.openParts.queues.hasUnits()
  }

  /** The lite topics' queues among `topicNames`. */
  liteQueueNames(): ReadonlySet<string> {
    return this.openParts.queues.topicNames().lite
  }

  liteQueuesOf(topic: string): string[] {
    return this.openParts.queues.topicNames().liteByTopic.get(topic)
  }

  queuesOf(topic: string): number[] {
    return this.openParts.queues.queuesOf(topic)
  }

  /**
   * Deletes a topic's queues; its records stay in the log until retention removes them. Records of the topic that are not
   * yet dispatched get into no queue, even if a topic of the same name is created at once. Returns the end of the log at
   * the deletion: pass it to `open` at the next start.
   */
  deleteTopic(topic: string, logEnd: number = this.openParts.log.appended): number {
    this.openParts.queues.deleteTopic(topic, logEnd)
    return logEnd
  }

  /**
   * Removes the messages of one queue, which belong to a deleted topic whose name is in use again. Throws a DiskError, or
   * CONSUME_QUEUE_BUSY: the caller then tries again.
   */
  emptyQueue(topic: string, queueId: number): void {
    this.openParts.queues.emptyQueue(topic, queueId)
  }

  /**
   * Makes a queue that has no record in the log continue at `offset`, if that is above its end. Other copies of the log
   * have had its earlier records. With `logOffset`, the queue is known to have reached `offset` below that place of the
   * log, which is dispatched. A queue with records is then advanced, too, because its last ones are in a hole of the log.
   * Throws a DiskError.
   */
  advanceQueue(topic: string, queueId: number, offset: number, logOffset = -1): void {
    this.openParts.queues.advance(topic, queueId, offset, logOffset)
  }

  /** Removes queue and index files whose records are no longer in the log (request code 306). */
  cleanExpiredQueues(): number {
    return this.openParts.maintenance.cleanDerived()
  }

  /** Starts to remove expired log files, at any hour (request code 329). Returns how many. */
  deleteExpiredNow(): number {
    return this.openParts.maintenance.clean(true)
  }

  /** Resolves when the log files that retention has dropped are unlinked, or that has failed. */
  whenExpiredRemoved(): Promise<void> {
    return new Promise((resolve) => this.openParts.maintenance.removals.run(resolve))
  }

  /** Returns config/<name>.json of this store. It may be read before the store is open, but not written. */
  configFile(name: string, onError: (error: Error) => void, policy?: DamagePolicy): ConfigFile {
    const path = `${this.options.root}/config/${name}.json`
    return new ConfigFile(path, { ...this.deps, onError, policy })
  }

  /** Measures the device that holds the log. */
  measureDisk(): { usedRatio: number; freeBytes: number } {
    const { room } = this.openParts.maintenance
    return { usedRatio: room.usedRatio(), freeBytes: room.freeBytes }
  }

  /** Returns the store's part of the answer to Apache's GET_BROKER_RUNTIME_INFO (28). */
  runtimeInfo(): Map<string, string> {
    return runtimeInfoOf(this.openParts)
  }

  private readonly releaseResult = (result: GetResult): void => {
    if (this.freeResults.length < FREE_RESULTS_MAX) this.freeResults.push(result)
  }

  /** The parts of the store while it is open. Throws when it was never opened. */
  private get openParts(): OpenStore {
    if (this.parts === null) throw new Error('the store is not open')
    return this.parts
  }
}

/** Interval at which waiting calls check whether a write or sync has ended. */
const SYNC_POLL_MS = 2

/** Number of GetResult objects kept for reuse. Under load more are created, and dropped afterwards. */
const FREE_RESULTS_MAX = 64
