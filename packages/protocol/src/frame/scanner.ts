import { assert, Malformed, readInt32 } from '@apogee/base'
import { readBinaryHeader } from './binary-header.ts'
import { EMPTY, type Frame, SerializeType } from './frame.ts'
import {
  type FramePiece,
  FramePieces,
  PIECE_MAX,
  type PieceSource,
  plainPieces,
} from './frame-pieces.ts'
import { readJsonHeader } from './json-header.ts'
import { readUnusualHeader } from './unusual-header.ts'

interface FrameScannerOptions {
  /**
   * Most bytes of a whole frame, with its length field. Default 16 MiB, like Java's com.rocketmq.remoting.frameMaxLength.
   */
  readonly frameMax?: number
  /**
   * Most bytes of a header. Default 256 KiB: the properties of a message can take 32,767 bytes, and JSON needs six bytes
   * for each separator in them.
   */
  readonly headerMax?: number
  /**
   * Provides the memory for large frames that arrive in several chunks. With such a source, a frame is valid only until the
   * next call of `next` or `drop`.
   */
  readonly pieces?: PieceSource
}

/** Size of the two fields at the start of every frame, its length and its header length. */
const HEAD = 8

/**
 * When a frame arrives in several chunks, it gets all its memory at once up to this size. A larger frame gets memory as
 * its data arrives.
 */
const AT_ONCE_MAX = 64 * 1024

/** Frames from this size on are assembled in a piece. New buffers for them would keep the garbage collector busy. */
const PIECE_FROM_SIZE = 32 * 1024

/**
 * Finds the frames in the data of one connection (Java: NettyDecoder). A frame that lies completely in one chunk is not
 * copied. A frame in several chunks is assembled in its own buffer. The memory for a large frame grows with the data that
 * has arrived, not with the length that the peer has announced.
 *
 * Codes of `next`, all of which end the connection: FRAME_LENGTH_INVALID, FRAME_TOO_LARGE, HEADER_TOO_LARGE,
 * HEADER_TYPE_UNKNOWN, and those of the header readers (HEADER_BINARY_INVALID, HEADER_JSON_INVALID, JSON_INVALID,
 * JSON_TOO_DEEP, HEADER_FIELDS_TOO_MANY).
 */
export class FrameScanner {
  private readonly frameMax: number
  private readonly headerMax: number
  private chunk: Buffer = EMPTY
  private at = 0
  /** The buffer for a frame in several chunks, or only the start of a large one; null when there is none. */
  private assembly: Buffer | null = null
  private assembled = 0
  private large: FramePieces | null = null
  private readonly pieces: PieceSource | undefined
  /** The piece in which a frame is being assembled, or in which the last one lies. */
  private piece: FramePiece | null = null
  /** Size of the frame being assembled; 0 until its first eight bytes are complete. */
  private frameSize = 0
  private broken: Malformed | null = null

  constructor(options: FrameScannerOptions = {}) {
    this.frameMax = options.frameMax ?? 16 * 1024 * 1024
    this.headerMax = options.headerMax ?? 256 * 1024
    this.pieces = options.pieces
    assert(this.frameMax >= HEAD && this.headerMax > 0, 'scanner limits', this.frameMax)
  }

  /** Number of bytes held that do not belong to a returned frame yet. */
  get buffered(): number {
    return this.assembled + this.chunk.length - this.at
  }

  /** Number of bytes of the last chunk that were not examined yet. */
  get unread(): number {
    return this.chunk.length - this.at
  }

  /**
   * Bytes of memory held for incomplete frames. This can be more than `buffered`, because a frame gets its memory before
   * all its data has arrived.
   */
  get memory(): number {
    const held = this.large?.memory ?? (this.piece?.buffer ?? this.assembly)?.length ?? 0
    return held + this.chunk.length - this.at
  }

  /**
   * Adds the next chunk. The scanner keeps it, so the caller must not write to it again. Call `next` until it returns
   * false before the next `push`; an earlier `push` works too, but has to copy the rest of the last chunk.
   */
  push(chunk: Buffer): void {
    const rest = this.chunk.length - this.at
    this.chunk = rest === 0 ? chunk : Buffer.concat([this.chunk.subarray(this.at), chunk])
    this.at = 0
  }

  /**
   * Copies the rest of the last chunk, because the owner of its memory is about to reuse it. Frames opened in that chunk
   * are no longer valid.
   */
  keep(): void {
    if (this.chunk.length > this.at) this.chunk = Buffer.from(this.chunk.subarray(this.at))
    else this.chunk = EMPTY
    this.at = 0
  }

  /**
   * Reads the next frame into `into`. Returns true when there is one and false when more data is needed. A Malformed is
   * final: the stream is broken, and all further calls return it too.
   */
  next(into: Frame): boolean | Malformed {
    if (this.broken !== null) return this.broken
    if (this.assembly !== null) return this.assemble(into)
    if (this.piece !== null) this.releasePiece()
    const available = this.chunk.length - this.at
    if (available === 0) {
      this.chunk = EMPTY
      this.at = 0
      return false
    }
    if (available >= HEAD) {
      const size = this.sizeOf(this.chunk, this.at)
      if (size < 0) return this.broken!
      if (available >= size) {
        this.at += size
        return this.open(into, this.chunk, this.at - size, size)
      }
    }
    this.assembly = Buffer.allocUnsafe(HEAD)
    return this.assemble(into)
  }

  private assemble(into: Frame): boolean | Malformed {
    while (true) {
      const want = this.frameSize === 0 ? HEAD : this.frameSize
      const take = Math.min(want - this.assembled, this.chunk.length - this.at)
      this.append(take, want)
      this.assembled += take
      this.at += take
      if (this.assembled < want) {
        this.chunk = EMPTY
        this.at = 0
        return false
      }
      if (this.frameSize !== 0) {
        const size = this.frameSize
        const whole = this.large?.join(size, this.allocate(size)) ?? this.assembly!
        this.assembly = null
        this.large = null
        this.assembled = 0
        this.frameSize = 0
        return this.open(into, whole, 0, size)
      }
      this.frameSize = this.sizeOf(this.assembly!, 0)
      if (this.frameSize < 0) return this.broken!
    }
  }

  /** Moves `count` bytes from the chunk to the frame being assembled, which needs `want` bytes in total. */
  private append(count: number, want: number): void {
    const begun = this.assembly!
    const end = this.at + count
    if (want > AT_ONCE_MAX) {
      if (this.large === null) {
        this.large = new FramePieces(this.pieces ?? plainPieces)
        this.large.append(begun, 0, this.assembled)
      }
      this.large.append(this.chunk, this.at, end)
      return
    }
    if (begun.length < want) {
      this.assembly = this.allocate(want)
      begun.copy(this.assembly, 0, 0, this.assembled)
    }
    this.chunk.copy(this.assembly!, this.assembled, this.at, end)
  }

  /** Returns a buffer of at least `size` bytes for a whole frame. */
  private allocate(size: number): Buffer {
    const isPiece = size >= PIECE_FROM_SIZE && size <= PIECE_MAX
    if (!isPiece || this.pieces === undefined) return Buffer.allocUnsafe(size)
    this.piece = this.pieces.take(size)
    return this.piece.buffer
  }

  private releasePiece(): void {
    this.piece?.release()
    this.piece = null
  }

  /** Frees the memory of an incomplete frame after the connection has closed. */
  drop(): void {
    this.releasePiece()
    this.large?.drop()
    this.large = null
    this.assembly = null
    this.assembled = 0
    this.frameSize = 0
    this.chunk = EMPTY
    this.at = 0
  }

  /**
   * Returns the total size of the frame whose first eight bytes are at `at`. Returns −1 and marks the stream as broken
   * when the frame is refused.
   */
  private sizeOf(bytes: Buffer, at: number): number {
    const length = readInt32(bytes, at)
    if (length < 4) return this.refuse('FRAME_LENGTH_INVALID', length)
    if (length + 4 > this.frameMax) return this.refuse('FRAME_TOO_LARGE', length)
    const type = bytes[at + 4]!
    if (type > SerializeType.ROCKETMQ) return this.refuse('HEADER_TYPE_UNKNOWN', type)
    const headerSize = readInt32(bytes, at + 4) & 0xffffff
    if (headerSize > length - 4) return this.refuse('FRAME_LENGTH_INVALID', headerSize)
    if (headerSize > this.headerMax) return this.refuse('HEADER_TOO_LARGE', headerSize)
    return length + 4
  }

  private refuse(code: string, value: number): number {
    this.broken = new Malformed(code, String(value))
    return -1
  }

  private open(into: Frame, buffer: Buffer, start: number, size: number): boolean | Malformed {
    const type = buffer[start + 4] === SerializeType.JSON ? SerializeType.JSON : 1
    const bodyStart = start + HEAD + (readInt32(buffer, start + 4) & 0xffffff)
    into.open(buffer, start, start + size, bodyStart, type)
    let problem: Malformed | null = null
    if (type === SerializeType.ROCKETMQ) problem = readBinaryHeader(into)
    else if (!readJsonHeader(into)) {
      into.open(buffer, start, start + size, bodyStart, type)
      problem = readUnusualHeader(into)
    }
    if (problem === null) return true
    this.broken = problem
    return problem
  }
}
