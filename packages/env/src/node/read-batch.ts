import { readSync } from 'node:fs'
import { constants } from 'node:os'
import { isSharedArrayBuffer } from 'node:util/types'

// The memory that the event loop shares with one read worker:
//
//   | READS_MAX × (fd, position, length, start in the data, result, duration), 8 bytes each | DATA_BYTES | begun, 4 bytes |
//
// A result is the number of bytes read, or a negative errno. The two threads take turns, signaled by messages. Only
// `begun`, the number of reads that the worker has begun, is used by both at once.
//
// A read into shared memory needs no copy: the message carries its target.

const READS_MAX = 32
const POLL_MS = 50
const DATA_BYTES = 1 << 20
const [FD, POSITION, LENGTH, START, RESULT, TOOK_MS, FIELDS] = [0, 1, 2, 3, 4, 5, 6]
const HEAD_BYTES = READS_MAX * FIELDS * Float64Array.BYTES_PER_ELEMENT

/** The message to the worker. For each read, it has the shared memory to fill, or null to use the batch's data area. */
export type ReadTargets = (SharedArrayBuffer | null)[]

/** One `pread`. */
export interface BatchRead {
  readonly fd: number
  readonly into: Uint8Array
  readonly offset: number
  readonly length: number
  readonly position: number
}

export class ReadBatch {
  readonly memory: SharedArrayBuffer
  readonly targets: ReadTargets = []
  private readonly head: Float64Array
  private readonly data: Buffer
  private readonly counter: Int32Array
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

  get isDone(): boolean {
    return this.begun > this.targets.length
  }

  /** Blocks the thread. Returns false if the worker needs more than `beginMs` to begin, or `readMs` for one read. */
  waitUntilDone(beginMs: number, readMs: number): boolean {
    let [seen, seenMs] = [0, performance.now()]
    for (let { begun } = this; begun <= this.targets.length; { begun } = this) {
      const nowMs = performance.now()
      if (begun !== seen) [seen, seenMs] = [begun, nowMs]
      if (nowMs - seenMs >= (begun === 0 ? beginMs : readMs)) return false
      // The worker notifies only when it is done.
      Atomics.wait(this.counter, 0, begun, POLL_MS)
    }
    return true
  }

  clear(): void {
    this.targets.length = this.usedBytes = 0
    Atomics.store(this.counter, 0, 0)
  }

  /** Keeps the worker from beginning further reads. Returns false if it has already gone beyond `begun`. */
  stopAt(begun: number): boolean {
    return Atomics.compareExchange(this.counter, 0, begun, READS_MAX) === begun
  }

  /** Returns false when the batch is full. A read that is larger than a whole batch is shortened. */
  add({ fd, into, length: wantedBytes, offset, position }: BatchRead): boolean {
    const { head, targets } = this
    const target = isSharedArrayBuffer(into.buffer) ? into.buffer : null
    const length = Math.min(wantedBytes, DATA_BYTES)
    if (targets.length === READS_MAX || this.usedBytes + length > DATA_BYTES) return false
    const at = targets.length * FIELDS
    head[at + FD] = fd
    head[at + POSITION] = position
    head[at + LENGTH] = length
    head[at + START] = target === null ? this.usedBytes : into.byteOffset + offset
    targets.push(target)
    this.usedBytes += length
    return true
  }

  /** On the worker: performs the reads. */
  perform(targets: ReadTargets): void {
    const { head } = this
    for (;;) {
      const index = Atomics.add(this.counter, 0, 1)
      const target = targets[index]
      if (target === undefined) return void Atomics.notify(this.counter, 0)
      const at = index * FIELDS
      const data = target === null ? this.data : new Uint8Array(target)
      const [start, length] = [head[at + START]!, head[at + LENGTH]!]
      const startedMs = performance.now()
      try {
        head[at + RESULT] = readSync(head[at + FD]!, data, start, length, head[at + POSITION]!)
      } catch (error) {
        head[at + RESULT] = (error as NodeJS.ErrnoException).errno ?? -constants.errno.EIO
      }
      head[at + TOOK_MS] = performance.now() - startedMs
    }
  }

  /** Returns the duration of a performed read. */
  tookMs(index: number): number {
    return this.head[index * FIELDS + TOOK_MS]!
  }

  /** Copies the bytes of a performed read, and returns its result. */
  copyResult(index: number, into: Uint8Array, offset: number): number {
    const start = this.head[index * FIELDS + START]!
    const result = this.head[index * FIELDS + RESULT]!
    if (result > 0 && this.targets[index] === null)
      this.data.copy(into, offset, start, start + result)
    return result
  }
}
