/** Size of the memory that is used again, bytes. It holds an append with 256 KiB of the log, the most that one has. */
const LENT_SIZE = 260 * 1024
/** Smaller frames come from Node's own pool. */
const SMALL_SIZE = 4096
const KEPT_MAX = 8

/**
 * Lends memory for the frames to one node, and uses it again once they are sent. New memory for each frame would be
 * hundreds of megabytes a second under load, and the garbage collector would take a tenth of the leader's time.
 */
export class FramePool {
  private readonly free: Buffer[] = []

  readonly acquire = (size: number): Buffer => {
    if (size <= SMALL_SIZE || size > LENT_SIZE) return Buffer.allocUnsafe(size)
    const memory = this.free.pop() ?? Buffer.allocUnsafeSlow(LENT_SIZE)
    return memory.subarray(0, size)
  }

  /** Takes back the memory of a frame that was sent, or never will be. */
  release(frame: Buffer): void {
    const { buffer } = frame
    if (buffer.byteLength !== LENT_SIZE || this.free.length >= KEPT_MAX) return
    this.free.push(Buffer.from(buffer, 0, LENT_SIZE))
  }
}
