import { RECORD_BLANK_MIN_SIZE } from '@apogee/protocol'
import type { LogFiles } from '../commit-log/log-files.ts'
import type { LogReader } from '../read/log-reader.ts'
import type { LogScan } from '../read/log-scan.ts'
import { isBlankHead } from '../recovery/range-copies.ts'
import type { StoreLogger } from '../store-logger.ts'

const PIECE_BYTES = 1 << 20

interface BoundaryRepairDeps {
  files: LogFiles
  reader: LogReader
  log: StoreLogger
  newScan: () => LogScan
  /** The end of the records that are on disk and dispatched. */
  end: () => number
  /** Reports a damaged range, and asks the replicas for it at once. */
  repairLog: (from: number, to: number) => Promise<unknown>
  isStopped: () => boolean
}

/**
 * Repairs the log at a record boundary where it differs from a replica's log, but has no readable record. That is either
 * the start of a damaged range or the padding of a file.
 */
export class BoundaryRepair {
  private readonly deps: BoundaryRepairDeps

  constructor(deps: BoundaryRepairDeps) {
    this.deps = deps
  }

  /** Resolves to the end-of-file marker if it is at `offset` after the repair, or to null. Rejects with a DiskError. */
  async run(offset: number): Promise<Buffer | null> {
    const { end, files, isStopped, newScan, reader, repairLog } = this.deps
    const fileEnd = files.startOf(offset) + files.fileSize
    const to = end()
    if (offset >= to || this.isGone(offset)) return null
    const scan = newScan()
    const isIntact = (await scan.step(offset, to, () => {})) > offset
    if (this.isGone(offset)) return null
    const next = await scan.search(offset, to, () => Promise.resolve(!isStopped()))
    if (!isIntact && !this.isGone(offset)) await repairLog(offset, next)
    if (next < fileEnd || this.isGone(offset)) return null
    const marker = await reader.fetchAlone(offset, RECORD_BLANK_MIN_SIZE)
    if (!isBlankHead(marker, fileEnd - offset)) return null
    await this.clearPadding(offset + RECORD_BLANK_MIN_SIZE, fileEnd)
    return marker
  }

  /** The padding has no checksum, but it is part of the comparison, and replicas store it as zeros. */
  private async clearPadding(from: number, to: number): Promise<void> {
    const { files, log, reader } = this.deps
    for (let at = from; at < to && !this.isGone(at); at += PIECE_BYTES) {
      const zeros = Buffer.alloc(Math.min(PIECE_BYTES, to - at))
      const stored = await reader.fetchAlone(at, zeros.length)
      if (stored.equals(zeros) || this.isGone(at)) continue
      await files.overwrite(at, zeros)
      log.warn(
        { event: 'log_padding_cleared', offset: at },
        'The padding at the end of a commit log file was not empty, and was cleared; no message is affected',
      )
    }
  }

  /** Whether the store has closed, or retention has deleted the file. */
  private isGone(offset: number): boolean {
    return this.deps.isStopped() || offset < this.deps.files.minOffset
  }
}
