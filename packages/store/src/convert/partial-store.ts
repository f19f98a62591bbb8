import { isMalformed, silentLogger } from '@apogee/base'
import { asPromise, type DiskLock } from '@apogee/env'
import { decodeRecords, RECORD_MIN_SIZE } from '@apogee/protocol'
import { topicDisk } from '../consume-queue/topic-disk.ts'
import { RecordDispatcher } from '../dispatch/record-dispatcher.ts'
import { createStoredParts, type StoredParts } from '../lifecycle/store-parts.ts'
import { type Conversion, OVERTAKEN, StartOver } from './conversion.ts'
import { type ConversionState, mismatch, saveState } from './conversion-state.ts'
import { LogWriter } from './log-writer.ts'
import { RecordMover } from './record-mover.ts'
import { removeExpiredFiles, rewindTarget } from './rewind-target.ts'
import { listLogFiles, readInto, type SourceFile } from './source-files.ts'
import type { SourceLog } from './source-log.ts'

/** Queue and index entries that may wait in memory. */
const PENDING_BYTES = 16 << 20

/** The unfinished target. Its queues and key index are built with the log, so that the first start recovers nothing. */
export class PartialStore {
  readonly state: ConversionState
  readonly parts: StoredParts
  readonly mover: RecordMover
  readonly writer: LogWriter
  private readonly work: Conversion
  private readonly dispatcher: RecordDispatcher
  /** The old log offset of the last converted record. */
  private last: number
  private closing: Promise<PromiseSettledResult<void>[]> | null = null

  /** Throws CONVERT_TARGET_MISMATCH before it changes anything. */
  constructor(work: Conversion, state: ConversionState, lock: DiskLock, files: SourceFile[]) {
    const { target } = work
    const { anchor } = state
    this.work = work
    this.state = state
    this.last = anchor?.offset ?? -1
    if (anchor !== null) {
      this.followRetention(files)
      if (this.readLast(files).toString('hex') !== anchor.bytes) {
        throw mismatch(work, `has a record at offset ${anchor.offset} that the source lacks`)
      }
      saveState(work, { ...state, isClean: false })
      rewindTarget({ ...work, disk: topicDisk(work.disk, target.root) }, state)
    }
    const limits = { queueCacheBytesMax: PENDING_BYTES, indexPendingBytesMax: Infinity }
    const commitLogFolder = `${target.root}/commitlog`
    const options = { ...target, ...limits, commitLogFolder, replica: false }
    this.parts = createStoredParts(options, { ...work, log: silentLogger }, lock)
    const { index, queues } = this.parts
    queues.setLogRange(state.min, state.end)
    if (anchor !== null) this.loadIndex()
    this.mover = new RecordMover(work, state, queues)
    this.writer = new LogWriter(work, state)
    this.dispatcher = new RecordDispatcher(queues, index, target.delayMs)
  }

  /** Converts the current record, which must fit the writer. */
  append({ buffer, view }: SourceLog): void {
    this.last = view.physicalOffset
    if (this.mover.move(buffer, view)) {
      this.dispatcher.dispatch(buffer, view, this.work.target.indexEnabled)
    } else if (this.state.isMemberSpecific) return
    this.writer.append(buffer, view)
  }

  async limitMemory(): Promise<void> {
    const { index, queues } = this.parts
    if (queues.dirtyBytes + index.pendingBytes > PENDING_BYTES) await this.flushDerived(false)
  }

  /** Lets a later run continue from here, and removes the files that the source no longer has. */
  async checkpoint(files: readonly SourceFile[]): Promise<void> {
    const { parts, state, work } = this
    if (this.last < 0) return
    this.followRetention(files)
    state.anchor = { offset: this.last, bytes: this.readLast(files).toString('hex') }
    await this.writer.sync()
    await this.flushDerived(true)
    state.lastIndexed = this.lastIndexed
    saveState(work, { ...state, isClean: false })
    removeExpiredFiles(work, state)
    parts.queues.deleteExpired(state.min)
    parts.index.deleteExpired(state.min)
  }

  /** Whether the last converted record names the source's broker as its store host. */
  hasStoredLast(): boolean {
    if (this.last < 0) return false
    const files = listLogFiles(this.work, Infinity)
    const records = decodeRecords(this.readLast(files, this.readLast(files).readInt32BE(0)))
    if (isMalformed(records)) return false
    const { address, port } = records[0]!.storeHost
    return this.work.source.addresses?.includes(`${address}:${port}`) === true
  }

  /** Syncs the queues and the index. Rejects with a DiskError. */
  async close(): Promise<void> {
    for (const result of await this.stop()) if (result.status === 'rejected') throw result.reason
  }

  /** Resolves when nothing writes to the target any more. */
  stop(): Promise<PromiseSettledResult<void>[]> {
    this.closing ??= Promise.allSettled([
      this.writer.close(),
      asPromise((done) => this.parts.queues.close(done)),
      asPromise((done) => this.parts.index.close(done)),
    ])
    return this.closing
  }

  private get lastIndexed(): number {
    return this.parts.index.list.at(-1)?.header.endPhysicalOffset ?? 0
  }

  private loadIndex(): void {
    const { end, isClean, lastIndexed, min } = this.state
    const { index } = this.parts
    const sidecar = { indexedThrough: end }
    index.load({ crashed: !isClean, sidecar, indexMsgTimestamp: 0, logEnd: end, logStart: min })
    if (index.stalled || (lastIndexed >= min && this.lastIndexed < lastIndexed)) {
      throw new StartOver('the key index of the target is damaged')
    }
  }

  private async flushDerived(sync: boolean): Promise<void> {
    await asPromise((done) => this.parts.queues.flush({ sync, all: true }, done))
    await asPromise((done) => this.parts.index.flushNow(done))
  }

  private followRetention(files: readonly SourceFile[]): void {
    const { state } = this
    const min = Math.max(state.min, files[0]!.start + state.shift)
    if (min >= state.end) throw new StartOver(OVERTAKEN)
    state.min = min
    state.fileTimes = state.fileTimes.filter(([start]) => start >= min)
    state.skipped = state.skipped.filter(({ end }) => end > min)
  }

  private readLast(files: readonly SourceFile[], size = RECORD_MIN_SIZE): Buffer {
    const { path, start } = files.findLast((file) => file.start <= this.last) ?? files[0]!
    if (start > this.last) throw new StartOver(OVERTAKEN)
    return readInto(this.work.disk, path, this.last - start, Buffer.alloc(size))
  }
}
