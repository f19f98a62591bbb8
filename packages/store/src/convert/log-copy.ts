import { ApogeeError } from '@apogee/base'
import { sleep } from '@apogee/env'
import { type Conversion, isLive, OVERTAKEN, StartOver } from './conversion.ts'
import type { PartialStore } from './partial-store.ts'
import { listLogFiles, type SourceFile } from './source-files.ts'
import { type SourceLimit, SourceLog } from './source-log.ts'
import { committedIndexOf } from './source-member.ts'

/** The rate, the memory and the signal are checked after this many bytes. */
const STEP_BYTES = 1 << 20
/** A killed run loses the work of at most this time, or of this many log files. */
const CHECKPOINT_MS = 10_000
const CHECKPOINT_FILES = 2
/** DLedger saves its committed index at this interval, so a shorter pass cannot get closer. */
const CAUGHT_UP_MS = 3000
/** A pass is repeated only if it had less than this share of the previous one's bytes. */
const GAIN_SHARE = 0.9
/** Room for the queues and the key index. */
const SPACE_FACTOR = 1.1

/** Moves the records that the target lacks, at a limited rate. */
export class LogCopy {
  private readonly work: Conversion
  private readonly store: PartialStore
  private readonly from: number
  private paced: { offset: number; atMs: number }
  private saved: { offset: number; atMs: number }

  constructor(work: Conversion, store: PartialStore) {
    this.work = work
    this.store = store
    this.from = store.state.cursor.offset
    this.paced = this.saved = this.now
  }

  /** The bytes of the old log that this run has read. */
  get bytes(): number {
    return this.store.state.cursor.offset - this.from
  }

  /** Converts the committed entries, including those that arrive meanwhile. Returns false if they arrive too fast. */
  async catchUp(): Promise<boolean> {
    const { disk, source } = this.work
    for (let before = Infinity; ; ) {
      const start = this.now
      await this.run({ index: committedIndexOf(disk, source) })
      const end = this.now
      await this.checkpoint()
      if (end.atMs - start.atMs < CAUGHT_UP_MS) return true
      if (end.offset - start.offset >= before * GAIN_SHARE) return false
      before = end.offset - start.offset
    }
  }

  /** Saves its progress only with `limit.index`, because other entries may be uncommitted. */
  async run(limit: SourceLimit): Promise<void> {
    const { store, work } = this
    const { cursor } = store.state
    const size = work.target.commitLogFileSize
    const files = this.listFiles()
    const end = this.checkSpace(files)
    const log = new SourceLog(work.disk, files, size, cursor, limit)
    const stepBytes = Math.min(STEP_BYTES, size)
    work.signal?.throwIfAborted()
    while (log.next()) {
      if (!store.writer.fits(log.view)) await store.writer.makeRoom(log.view)
      store.append(log)
      if (cursor.offset - this.paced.offset >= stepBytes) await this.step(end, 'index' in limit)
    }
    await this.pace()
  }

  private get now(): { offset: number; atMs: number } {
    return { offset: this.store.state.cursor.offset, atMs: this.work.clock.monotonicMs() }
  }

  private async step(end: number, isCommitted: boolean): Promise<void> {
    const { progress, signal, target } = this.work
    await this.store.limitMemory()
    await this.pace()
    const { now, saved } = this
    const isDue =
      now.atMs - saved.atMs >= CHECKPOINT_MS ||
      now.offset - saved.offset >= CHECKPOINT_FILES * target.commitLogFileSize
    if (isCommitted && (isDue || signal?.aborted)) await this.checkpoint()
    signal?.throwIfAborted()
    progress?.(this.bytes, Math.max(this.bytes, end - this.from))
  }

  private async pace(): Promise<void> {
    const { bytesPerSecond = Infinity, clock } = this.work
    const { now, paced } = this
    const dueMs = paced.atMs + (1000 * (now.offset - paced.offset)) / bytesPerSecond
    this.paced = { offset: now.offset, atMs: Math.max(dueMs, now.atMs) }
    if (dueMs > now.atMs) await sleep(clock, dueMs - now.atMs)
  }

  private async checkpoint(): Promise<void> {
    const files = this.listFiles()
    await this.store.checkpoint(files)
    this.saved = this.now
    this.checkSpace(files)
  }

  private listFiles(): SourceFile[] {
    const { offset } = this.store.state.cursor
    const files = listLogFiles(this.work, offset)
    if (offset < files[0]!.start) throw new StartOver(OVERTAKEN)
    return files
  }

  /** Returns the approximate end of the old log. Throws CONVERT_NO_SPACE. */
  private checkSpace(files: readonly SourceFile[]): number {
    const { disk, target, usedRatioMax = 1 } = this.work
    const last = files.at(-1)!
    const end = last.start + (disk.stat(last.path)?.allocated ?? 0)
    const left = Math.max(0, end - this.store.state.cursor.offset)
    const needed = Math.ceil(left * SPACE_FACTOR) + target.indexSlots * 4
    const { free, total } = disk.space(target.root)
    const text = `${target.root} needs ${needed} free bytes`
    if (free < needed) throw new ApogeeError('CONVERT_NO_SPACE', text)
    if (!isLive(this.work) || free - needed >= total * (1 - usedRatioMax)) return end
    const reason = `that would fill more than ${100 * usedRatioMax}% of its volume, and the running broker would delete or reject messages`
    throw new ApogeeError('CONVERT_NO_SPACE', `${text}, but ${reason}`)
  }
}
