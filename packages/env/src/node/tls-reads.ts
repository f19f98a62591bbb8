import type { Socket as StreamSocket } from 'node:net'

/** Most plain text in one TLS record. */
const RECORD_SIZE = 16 * 1024
const GATHERED_SIZE_MAX = 4 * RECORD_SIZE

/** The internal handle of a TLSSocket. */
interface HandleOwner {
  _handle: { useUserBuffer?(buffer: Buffer): void } | null
}

interface Reader {
  readonly stream: StreamSocket
  readonly lent: (bytes: Buffer) => void
}

/**
 * The read buffers shared by all TLS sockets of an event loop. By default, Node allocates a buffer for each record, which
 * causes frequent full garbage collections, and emits an event for each, which splits the batches of the receiver.
 *
 * A full record is usually part of a larger write. It is therefore held until a shorter one arrives, the buffer is full,
 * another socket reads, or this turn of the event loop ends.
 */
export class TlsReads {
  private readonly record = Buffer.allocUnsafeSlow(RECORD_SIZE)
  private readonly gathered = Buffer.allocUnsafeSlow(GATHERED_SIZE_MAX)
  private size = 0
  /** The reader to which the gathered bytes belong; null when there are none. */
  private owner: Reader | null = null

  /**
   * Passes the reads of `stream` to `lent`. Node ignores `onread` for TLS over an existing connection, so this sets the
   * fields that the option would set. In a version of Node without them, and after a pause, the stream still emits `data`.
   */
  adopt(stream: StreamSocket, lent: (bytes: Buffer) => void): void {
    const handle = (stream as unknown as HandleOwner)._handle
    const fields = Object.getOwnPropertySymbols(stream)
    const bufferField = fields.find(({ description }) => description === 'kBuffer')
    const callbackField = fields.find(({ description }) => description === 'kBufferCb')
    if (!handle?.useUserBuffer || !bufferField || !callbackField) return
    const reader = { stream, lent }
    const callback = (size: number): boolean => this.read(reader, size)
    Object.assign(stream, { [bufferField]: this.record, [callbackField]: callback })
    handle.useUserBuffer(this.record)
    const flushOwn = (): void => {
      if (this.owner === reader) this.flush()
    }
    stream.on('pause', flushOwn).prependListener('end', flushOwn)
  }

  /** Returns false when the socket must stop reading. */
  private read(reader: Reader, size: number): boolean {
    if (this.owner !== reader) {
      this.flush()
      if (size < RECORD_SIZE || mustQueue(reader.stream))
        return deliver(reader, this.record.subarray(0, size))
      this.owner = reader
      setImmediate(this.flush)
    }
    this.size += this.record.copy(this.gathered, this.size, 0, size)
    if (size < RECORD_SIZE || this.size === GATHERED_SIZE_MAX) this.flush()
    return true
  }

  private readonly flush = (): void => {
    const { owner, size } = this
    if (owner === null) return
    this.owner = null
    this.size = 0
    deliver(owner, this.gathered.subarray(0, size))
  }
}

/** A pause stops reads from the kernel, but records that were already read still arrive. The stream queues them. */
function mustQueue(stream: StreamSocket): boolean {
  return stream.isPaused() || stream.readableLength > 0
}

function deliver({ lent, stream }: Reader, bytes: Buffer): boolean {
  if (stream.destroyed) return false
  if (mustQueue(stream)) return stream.push(Buffer.from(bytes))
  lent(bytes)
  return true
}
