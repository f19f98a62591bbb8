import { createHash, type Hash } from 'node:crypto'
import type { DiskError } from '@apogee/env'
import type { LogReplication } from '@apogee/store'

/** Bytes that are read at a time, so that a large range neither needs much memory nor blocks the event loop for long. */
const PIECE_SIZE = 128 * 1024

/** `hash` is null when the range could not be read. `error` then says why; it is null, too, when no bytes came. */
type RangeHashed = (error: DiskError | null, hash: Uint8Array | null) => void

/** Computes the SHA-256 of ranges of the log, one range at a time. */
export class RangeHasher {
  private readonly replication: LogReplication
  private readonly piece = Buffer.allocUnsafe(PIECE_SIZE)
  private hash: Hash | null = null
  private at = 0
  private end = 0
  private done: RangeHashed = () => {}
  private looping = false
  /** Offset of the read that was started last. That read is still in progress while this equals `at`. */
  private before = -1

  constructor(replication: LogReplication) {
    this.replication = replication
  }

  /** Hashes [from, from + length). `done` may be called before this returns. */
  start(from: number, length: number, done: RangeHashed): void {
    if (this.replication.awaitsRepair?.(from, from + length) === true) {
      const message = `the commit log is damaged between the offsets ${from} and ${from + length}, and is compared after its repair`
      this.stop()
      done(Object.assign(new Error(message), { code: 'EAGAIN' }), null)
      return
    }
    this.hash = createHash('sha256')
    this.at = from
    this.end = from + length
    this.done = done
    // `done` of the last range may call start() for the next one, which may begin where the last one ended. Without this
    // reset, loop() would take that offset for a read in progress, and wait forever.
    this.before = -1
    this.loop()
  }

  /** Stops hashing; `done` is not called any more. */
  stop(): void {
    this.done = () => {}
    this.hash = null
  }

  private loop(): void {
    // A read can finish synchronously and call loop() again. The outer call then continues the loop, or else the
    // stack would grow with the length of the range.
    if (this.looping) return
    this.looping = true
    while (this.hash !== null && this.at !== this.before) {
      this.before = this.at
      if (this.at === this.end) this.finish(null)
      else this.readPiece()
    }
    this.looping = false
  }

  private readPiece(): void {
    const length = Math.min(PIECE_SIZE, this.end - this.at)
    const hash = this.hash
    this.replication.read(this.at, this.piece, 0, length, (error, bytesRead) => {
      if (this.hash !== hash || hash === null) return
      if (error !== null || bytesRead === 0) {
        this.finish(error)
        return
      }
      hash.update(this.piece.subarray(0, bytesRead))
      this.at += bytesRead
      this.loop()
    })
  }

  private finish(error: DiskError | null): void {
    const isWhole = error === null && this.at === this.end
    const hash = isWhole ? this.hash!.digest() : null
    this.hash = null
    this.done(error, hash)
  }
}
