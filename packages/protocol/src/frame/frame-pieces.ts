import { freeBuffer } from '@apogee/base'

/** Memory for a part of a frame. Valid until `release`. */
export interface FramePiece {
  readonly buffer: Buffer
  readonly release: () => void
}

/** Provides the memory for parts of frames, for example from a pool. A piece has at least `bytes` bytes. */
export interface PieceSource {
  take(bytes: number): FramePiece
}

const PIECE_MIN = 64 * 1024
export const PIECE_MAX: number = 512 * 1024

/**
 * The source for scanners without a pool. It frees memory on `release` instead of leaving that to the garbage collector.
 */
export const plainPieces: PieceSource = {
  take(bytes) {
    const buffer = Buffer.allocUnsafeSlow(bytes)
    return { buffer, release: () => freeBuffer(buffer) }
  },
}

/**
 * Collects a large frame that arrives in several chunks. Memory is taken only for data that has arrived, and the data is
 * copied together once, at the end.
 */
export class FramePieces {
  memory = 0
  private readonly source: PieceSource
  private readonly pieces: FramePiece[] = []
  /** Number of bytes used in the last piece. */
  private filled = 0

  constructor(source: PieceSource) {
    this.source = source
  }

  append(bytes: Buffer, start: number, end: number): void {
    let at = start
    while (at < end) {
      let last = this.pieces.at(-1)
      if (last === undefined || this.filled === last.buffer.length) last = this.grow()
      const copied = bytes.copy(last.buffer, this.filled, at, end)
      this.filled += copied
      at += copied
    }
  }

  /** Copies the frame of `size` bytes into `whole`, which it returns, and releases the pieces. */
  join(size: number, whole: Buffer): Buffer {
    let at = 0
    for (const { buffer } of this.pieces) at += buffer.copy(whole, at, 0, size - at)
    this.drop()
    return whole
  }

  drop(): void {
    for (const { release } of this.pieces) release()
    this.pieces.length = 0
    this.memory = 0
  }

  private grow(): FramePiece {
    const piece = this.source.take(Math.min(PIECE_MAX, Math.max(PIECE_MIN, this.memory)))
    this.pieces.push(piece)
    this.memory += piece.buffer.length
    this.filled = 0
    return piece
  }
}
