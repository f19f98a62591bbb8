import type { GetResult, GetStatus } from '@apogee/store'

const EMPTY: Buffer = Buffer.alloc(0)

/** The result of a read, with its records copied out of the store. */
export class ReadResult {
  status: GetStatus = 'FOUND'
  nextBeginOffset = 0
  minOffset = 0
  maxOffset = 0
  endPhysicalOffset = 0
  isHung = false
  count = 0
  bytes = 0
  /** Whether no other record may follow these in the response. */
  endsResponse = false
  /** The records are its first `bytes` bytes. */
  buffer: Buffer = EMPTY

  /** Returns the records in a new buffer, or null when there are none. */
  get body(): Buffer | null {
    return this.count === 0 ? null : Buffer.from(this.buffer.subarray(0, this.bytes))
  }

  copyBody(into: Uint8Array, at: number): void {
    this.buffer.copy(into, at, 0, this.bytes)
  }

  copyFrom(result: GetResult | ReadResult): this {
    if (this.buffer.length < result.bytes) this.buffer = Buffer.allocUnsafe(result.bytes)
    if (result.count > 0) result.copyBody(this.buffer, 0)
    return this.describe(result)
  }

  /** Copies all fields of `result` except the records. */
  describe(result: GetResult | ReadResult): this {
    this.status = result.status
    this.nextBeginOffset = result.nextBeginOffset
    this.minOffset = result.minOffset
    this.maxOffset = result.maxOffset
    this.endPhysicalOffset = result.endPhysicalOffset
    this.isHung = result.isHung
    this.count = result.count
    this.bytes = result.bytes
    return this
  }

  replaceRecords(records: readonly Buffer[]): void {
    this.buffer = Buffer.concat(records)
    this.bytes = this.buffer.length
    this.count = records.length
    if (this.count === 0) this.status = 'NO_MATCHED_MESSAGE'
  }
}
