import { readSync } from 'node:fs'
import { constants } from 'node:os'

// The memory that the event loop shares with one read worker:
//
//   | READS_MAX × (fd, position, length, start in the data, result), 8 bytes each | DATA_BYTES of data | begun, 4 bytes |
//
// A result is the number of bytes read, or a negative errno. The two threads take turns, signaled by messages. Only
// `begun`, the number of reads that the worker has begun, is used by both at once.

const READS_MAX = 32
const DATA_BYTES = 1 << 20
const [FD, POSITION, LENGTH, START, RESULT, FIELDS] = [0, 1, 2, 3, 4, 5]
const HEAD_BYTES = READS_MAX * FIELDS * Float64Array.BYTES_PER_ELEMENT

export class ReadBatch {
  readonly memory: SharedArrayBuffer
  private readonly head: Float64Array
  private readonly data: Buffer
  private readonly counter: Int32Array
  private count = 0
  private usedBytes = 0

  constructor(memory: SharedArrayBuffer = new SharedArrayBuffer(HEAD_BYTES + DATA_BYTES + 4)) {
    this.memory = memory
    this.head = new Float64Array(memory, 0, READS_MAX * FIELDS)
    this.data = Buffer.from(memory, HEAD_BYTES, DATA_BYTES)
    this.counter = new Int32Array(memory, HEAD_BYTES + DATA_BYTES, 1)
  }

  /** Greater than the size of the batch once the worker has finished it. */
  get begun(): number {
    return Atomics.load(this.counter, 0)
  }

  clear(): void {
    this.count = this.usedBytes = 0
    Atomics.store(this.counter, 0, 0)
  }

  /** Keeps the worker from beginning further reads. Returns false if it has already gone beyond `begun`. */
  stopAt(begun: number): boolean {
    return Atomics.compareExchange(this.counter, 0, begun, READS_MAX) === begun
  }

  /** Returns false when the batch is full. A read that is larger than a whole batch is shortened. */
  add(fd: number, wantedBytes: number, position: number): boolean {
    const length = Math.min(wantedBytes, DATA_BYTES)
    if (this.count === READS_MAX || this.usedBytes + length > DATA_BYTES) return false
    const at = this.count++ * FIELDS
    this.head[at + FD] = fd
    this.head[at + POSITION] = position
    this.head[at + LENGTH] = length
    this.head[at + START] = this.usedBytes
    this.usedBytes += length
    return true
  }

  /** On the worker: performs the first `count` reads. */
  perform(count: number): void {
    const { data, head } = this
    for (;;) {
      const at = Atomics.add(this.counter, 0, 1) * FIELDS
      if (at >= count * FIELDS) return
      const [start, length] = [head[at + START]!, head[at + LENGTH]!]
      try {
        head[at + RESULT] = readSync(head[at + FD]!, data, start, length, head[at + POSITION]!)
      } catch (error) {
        head[at + RESULT] = (error as NodeJS.ErrnoException).errno ?? -constants.errno.EIO
      }
    }
  }

  /** Copies the bytes of a performed read, and returns its result. */
  copyResult(index: number, into: Uint8Array, offset: number): number {
    const start = this.head[index * FIELDS + START]!
    const result = this.head[index * FIELDS + RESULT]!
    if (result > 0) this.data.copy(into, offset, start, start + result)
    return result
  }
}
