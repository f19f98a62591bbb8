import { RECORD_BLANK_MIN_SIZE, type RecordView } from '@apogee/protocol'
import { holeEndOf } from '../commit-log/hole-record.ts'
import { encodeBlank } from '../commit-log/record-draft.ts'
import type { LogScan } from '../read/log-scan.ts'

/** A piece ends with the step of the scan that reaches this size. */
const PIECE_BYTES = 1 << 20
/** Damaged bytes that are searched for one request of a replica. */
const SEARCH_BYTES = 16 << 20

/** The start of a range, as one copy of the log has it. */
export interface LogPiece {
  /** The copy has no intact record between the start of the range and this offset. */
  readonly from: number
  /**
   * Consecutive intact records from the start of the range, followed by the head of the blank record if they reach the
   * end of a file. Empty if `from` is beyond that start.
   */
  readonly bytes: Uint8Array
}

/** The answers of replicas that have no usable copy. */
export interface NoCopy {
  /** None of them has an intact record before this offset. Infinity if none knows where the next record begins. */
  readonly from: number
  /** Whether every replica that may have a copy has answered. */
  readonly isFinal: boolean
}

/**
 * Fetches the first record or records of the `size` bytes at `offset` from a replica whose bytes `isUsable` accepts. Null
 * is short for a final answer without an offset, and a rejection counts as no answer. Readers wait, so it must settle.
 */
export type FetchCopy = (
  offset: number,
  size: number,
  isUsable: (bytes: Uint8Array) => boolean,
) => Promise<Uint8Array | NoCopy | null>

export const NO_BYTES: Uint8Array = new Uint8Array(0)

/** Reads the first piece of [from, to) from the disk. Hole records are not copies, so they count as damage. */
export async function readPiece(scan: LogScan, from: number, to: number): Promise<LogPiece> {
  const parts: Buffer[] = []
  let end = from
  let holeEnd = -1
  const visit = (buffer: Buffer, view: RecordView): void => {
    if (holeEnd < 0) holeEnd = holeEndOf(buffer, view)
    if (holeEnd >= 0) return
    const { propertiesEnd, totalSize } = view
    parts.push(Buffer.from(buffer.subarray(propertiesEnd - totalSize, propertiesEnd)))
    end += totalSize
  }
  while (end < to && end - from < PIECE_BYTES) {
    const before = end
    const next = await scan.step(end, to, visit)
    if (next === before || holeEnd >= 0) break
    if (next === end) continue
    parts.push(blankHead(next - end))
    break
  }
  const isHole = parts.length === 0 && holeEnd > from
  return { from: isHole ? Math.min(holeEnd, to) : from, bytes: Buffer.concat(parts) }
}

/** Like `readPiece`, but searches for the next intact record if none begins at `from`. */
export async function findPiece(scan: LogScan, from: number, to: number): Promise<LogPiece> {
  const piece = await readPiece(scan, from, to)
  if (piece.bytes.length > 0 || piece.from > from) return piece
  let searched = 0
  const next = await scan.search(from, to, (bytes) => {
    searched += bytes
    return Promise.resolve(searched < SEARCH_BYTES)
  })
  // A search that was cut short returns the end of the file. Its steps overlap, so it has covered less than it has read.
  const covered = searched < SEARCH_BYTES ? next : from + SEARCH_BYTES / 2
  return { from: covered, bytes: NO_BYTES }
}

/** Returns the head of the blank record that fills the last `left` bytes of a file. */
export function blankHead(left: number): Buffer {
  const head = Buffer.alloc(RECORD_BLANK_MIN_SIZE)
  encodeBlank(left, head, 0)
  return head
}
