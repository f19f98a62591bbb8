import type { DiskError, DiskFile } from '@apogee/env'
import { isBadPlace } from '../bad-place.ts'

/** Disks lose bytes in units of this size, or of a part of it. */
const PIECE_BYTES = 4096
/** How often a piece is read before it is given up, since a disk may fail for a moment only. */
const TRIES = 3
/** With more pieces that cannot be read, the disk counts as failed: nothing is concluded from the rest, nothing cut off. */
const PIECES_MAX = 64
/** Stands for bytes that cannot be read. No record begins with it, and it does not look like empty space. */
const UNREADABLE_BYTE = 0xff

/** Reads the log around places of the disk that cannot be read. */
export class UnreadablePieces {
  /** The errors of the pieces that were given up, by the log offset at which each begins. */
  private readonly errors = new Map<number, DiskError>()

  /**
   * Reads up to `length` bytes at `position` of the file, which are those at `offset` of the log. Throws a DiskError when
   * too much cannot be read.
   */
  read(file: DiskFile, into: Buffer, length: number, position: number, offset: number): number {
    try {
      return file.readNow(into, 0, length, position)
    } catch (error) {
      if (!isBadPlace(error)) throw error
    }
    let at = 0
    while (at < length) {
      const size = Math.min(length - at, PIECE_BYTES - ((position + at) % PIECE_BYTES))
      const read = this.readPiece(file, into.subarray(at, at + size), position + at, offset + at)
      at += read
      if (read < size) break
    }
    return at
  }

  /** Returns why a part of [from, to) could not be read; `null` when all of it was. */
  errorIn(from: number, to: number): DiskError | null {
    for (const [start, error] of this.errors) {
      if (start < to && from < start + PIECE_BYTES) return error
    }
    return null
  }

  private readPiece(file: DiskFile, into: Buffer, position: number, offset: number): number {
    for (let tries = 1; ; tries++) {
      try {
        return file.readNow(into, 0, into.length, position)
      } catch (error) {
        if (tries < TRIES) continue
        this.errors.set(offset - (position % PIECE_BYTES), error as DiskError)
        if (this.errors.size > PIECES_MAX) throw error
        into.fill(UNREADABLE_BYTE)
        return into.length
      }
    }
  }
}
