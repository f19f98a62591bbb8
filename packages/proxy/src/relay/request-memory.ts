/** An estimate for the objects that go with a copy. */
const OVERHEAD_BYTES = 256
/** Copies that only allow a replay leave the rest of the memory to requests that cannot be served without one. */
const OPTIONAL_PART = 0.75
/** Copies that wait for a long outage leave the rest to the traffic of other brokers. */
const SPARE_PART = 0.5
/** The part that one client may take, unless it has no copy yet. */
const CLIENT_PART = 0.25

/** Bounds the copies of requests that the proxy keeps for all clients. */
export interface MemoryTotal {
  bytes: number
  readonly bytesMax: number
}

/** The copies of one client's requests. */
export class RequestMemory {
  private readonly total: MemoryTotal
  private bytes = 0

  constructor(total: MemoryTotal) {
    this.total = total
  }

  /** Whether a copy may be kept for long. */
  get hasSpare(): boolean {
    const bytesMax = this.total.bytesMax * SPARE_PART
    return this.total.bytes <= bytesMax && this.bytes <= bytesMax * CLIENT_PART
  }

  /** Takes the memory for a copy of this size. Returns false when there is too little. */
  reserve(size: number, isOptional: boolean): boolean {
    const { total } = this
    const bytes = size + OVERHEAD_BYTES
    const bytesMax = total.bytesMax * (isOptional ? OPTIONAL_PART : 1)
    if (total.bytes + bytes > bytesMax) return false
    if (this.bytes > 0 && this.bytes + bytes > bytesMax * CLIENT_PART) return false
    this.bytes += bytes
    total.bytes += bytes
    return true
  }

  release(size: number): void {
    this.bytes -= size + OVERHEAD_BYTES
    this.total.bytes -= size + OVERHEAD_BYTES
  }
}

/** Copies bytes that may be kept for long. A small copy in Node's shared pool would keep the whole pool in memory. */
export function lastingCopy(buffer: Buffer, start: number, end: number): Buffer {
  const copy = Buffer.allocUnsafeSlow(end - start)
  buffer.copy(copy, 0, start, end)
  return copy
}
