/** Smaller buffers come cheaply from Node's own pool, and larger ones are not worth their memory in an idle producer. */
const SIZE_MIN = 4 * 1024
const SIZE_MAX = 256 * 1024
const SPARE_MAX = 16

/**
 * Memory for the bodies of a producer's batches. With a new buffer for each batch, full garbage collections would take
 * nearly half of the time of a busy producer.
 */
export class BatchBuffers {
  private readonly spare: Buffer[] = []

  /** Returns a buffer of at least `size` bytes. */
  take(size: number): Buffer {
    if (size < SIZE_MIN || size > SIZE_MAX) return Buffer.allocUnsafe(size)
    const buffer = this.spare.pop()
    if (buffer !== undefined && buffer.length >= size) return buffer
    return Buffer.allocUnsafe(2 ** Math.ceil(Math.log2(size)))
  }

  /** Takes back a buffer whose batch will not be written again. */
  release(buffer: Buffer): void {
    const isKept = buffer.length >= SIZE_MIN && buffer.length <= SIZE_MAX
    if (isKept && this.spare.length < SPARE_MAX) this.spare.push(buffer)
  }
}
