import { ApogeeError } from '@apogee/base'
import type { Clock } from '@apogee/env'
import { RecordView } from '@apogee/protocol'
import type { CheckedRanges } from '../commit-log/checked-ranges.ts'
import { judgeRecord } from '../commit-log/judge-record.ts'
import type { LogFiles } from '../commit-log/log-files.ts'
import { HEAD_SIZE, headsIn } from '../commit-log/record-heads.ts'
import type { IndexService } from '../index-file/index-service.ts'
import type { LogReader } from '../read/log-reader.ts'
import { ReadFor } from '../schedule/read-owner.ts'
import type { StoreLogger } from '../store-logger.ts'
import type { RecordDispatcher } from './record-dispatcher.ts'

const STEP_BYTES = 1 << 20
/** Bytes to skip where the log cannot be read. */
const SKIP_BYTES = 4096
/** Number of attempts to read a place of the log before the index skips it. */
const READS_MAX = 20
const UNREAD = -1
/** Pause before the index tries again to read the log, ms. */
const RETRY_MS = 500

/**
 * Brings the key index up to date with the dispatcher after a crash or a stall. This runs in the background: meanwhile
 * only queries for very recent keys find nothing. Once the index has caught up, the dispatcher feeds it directly.
 */
export class IndexCatchUp {
  /** Whether the dispatcher feeds the index directly. */
  live = false
  /** Called whenever the index has caught up. */
  onLive: () => void = () => {}
  private running = false
  private isStopped = false
  /** The place that could not be read last, and the number of failed attempts there. */
  private failedAt = -1
  private failures = 0
  private readonly deps: {
    files: LogFiles
    checked: CheckedRanges
    reader: LogReader
    dispatcher: RecordDispatcher
    index: IndexService
    dispatched: () => number
    clock: Clock
    log: StoreLogger
  }

  constructor(deps: IndexCatchUp['deps']) {
    this.deps = deps
  }

  /**
   * Called when the dispatcher has fed the index up to `offset`. If the index has stalled meanwhile, it must catch up
   * again.
   */
  followed(offset: number): void {
    const { index } = this.deps
    index.indexed(offset)
    if (index.stalled) this.live = false
  }

  /** Lets the index catch up with the log until it stalls or `stop` is called. Tries again later when the disk fails. */
  start(): void {
    this.run().catch((error: unknown) => {
      // Disk errors have a code; anything else is a bug.
      if (typeof (error as { code?: unknown }).code !== 'string') throw error
      const { clock, log } = this.deps
      log.error(
        { event: 'index_catch_up_failed', err: error },
        'The key index could not catch up with the commit log; the store retries',
      )
      clock.after(RETRY_MS, () => {
        if (!this.isStopped) this.start()
      })
    })
  }

  get isRunning(): boolean {
    return this.running
  }

  stop(): void {
    this.isStopped = true
  }

  /** Rejects with INDEX_LOG_UNREAD when the log cannot be read. */
  private async run(): Promise<void> {
    if (this.running) return
    this.running = true
    try {
      // If there is nothing to catch up with, `live` is set before this function returns.
      await this.catchUp()
    } finally {
      this.running = false
    }
  }

  private async catchUp(): Promise<void> {
    const { files, index, dispatched } = this.deps
    let at = Math.max(index.endPhysicalOffset, files.minOffset)
    while (!this.isStopped && !index.stalled && at < dispatched()) {
      at = Math.max(at, files.minOffset)
      const fileEnd = files.startOf(at) + files.fileSize
      const size = Math.min(STEP_BYTES, fileEnd - at, dispatched() - at)
      const next = await this.step(at, size)
      if (next === UNREAD) this.readFailed(at)
      at = next > at ? next : await this.skip(at, size, fileEnd)
      index.indexed(at)
    }
    this.live = !this.isStopped && !index.stalled
    if (this.live) this.onLive()
  }

  /**
   * Throws, so that the caller reads the place again later. After READS_MAX attempts it returns instead: the keys of that
   * place are given up.
   */
  private readFailed(at: number): void {
    if (this.failedAt !== at) this.failures = 0
    this.failedAt = at
    if (at < this.deps.files.minOffset || ++this.failures >= READS_MAX) return
    throw new ApogeeError('INDEX_LOG_UNREAD', `the log cannot be read at ${at}`)
  }

  /** Indexes the complete records in the `size` bytes at `from`. Returns where they end, or UNREAD. */
  private async step(from: number, size: number): Promise<number> {
    const bytes = await this.deps.reader.read(from, size, ReadFor.index)
    if (bytes === null) return UNREAD
    const view = new RecordView()
    let at = 0
    while (at < bytes.length) {
      const verdict = judgeRecord(this.deps.checked, from + at, view, bytes, at)
      if (verdict === 'short' || verdict === 'no_record') break
      // A damaged record is indexed after its repair. An entry for a wrong key would prevent that.
      if (verdict === 'intact') this.deps.dispatcher.dispatchKeys(bytes, view)
      at += view.totalSize
    }
    return from + at
  }

  /**
   * Returns where to continue when `step` made no progress: behind a record larger than a step, or at the next record
   * behind damaged bytes.
   */
  private async skip(from: number, size: number, fileEnd: number): Promise<number> {
    const head = await this.deps.reader.read(from, 4, ReadFor.index)
    const claimed = head === null ? 0 : head.readInt32BE(0)
    if (claimed > size && from + claimed <= fileEnd) {
      const next = await this.step(from, claimed)
      if (next > from) return next
    }
    const bytes = await this.deps.reader.read(from, size, ReadFor.index)
    if (bytes === null) return from + Math.min(size, SKIP_BYTES)
    const found = headsIn(bytes, from).find((offset) => offset > from)
    if (found !== undefined) return found
    // The head of a record may lie across the end of these bytes.
    return from + (size === STEP_BYTES ? size - HEAD_SIZE : size)
  }
}
