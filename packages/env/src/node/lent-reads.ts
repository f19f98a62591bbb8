import { type SocketConstructorOpts, Socket as StreamSocket } from 'node:net'

/** Most bytes in a single read. The receive buffers of the kernel have about this size. */
const READ_SIZE = 256 * 1024

/**
 * The internal handle of a net.Socket. The socket's types do not mention it, but its constructor accepts it; node:cluster
 * and node:http2 use it too.
 */
interface HandleOwner {
  _handle: { readStop(): number; reading: boolean } | null
}

/** One read buffer shared by all sockets of an event loop. This works because each read is handled before the next one. */
export class LentReads {
  private readonly buffer = Buffer.allocUnsafeSlow(READ_SIZE)

  /**
   * Replaces `accepted` with a socket that passes its reads to `lent`, in the shared buffer. Node has shared read buffers
   * (`onread`) only for sockets that connect, not for accepted ones, so the connection moves to a new socket that is
   * created with one. Returns `null` and leaves `accepted` unchanged when this version of Node has no such handle.
   */
  adopt(accepted: StreamSocket, lent: (bytes: Buffer) => void): StreamSocket | null {
    const owner = accepted as unknown as HandleOwner
    const handle = owner._handle
    if (handle === null || typeof handle?.readStop !== 'function') return null
    handle.readStop()
    handle.reading = false
    owner._handle = null
    const options = {
      handle,
      readable: true,
      writable: true,
      allowHalfOpen: false,
    }
    return this.create(lent, options)
  }

  /** Returns a socket that passes its reads to `lent`, in the shared buffer. */
  create(lent: (bytes: Buffer) => void, options: object = {}): StreamSocket {
    const callback = (size: number): boolean => {
      lent(this.buffer.subarray(0, size))
      return true
    }
    const onread = { buffer: this.buffer, callback }
    const socket = new StreamSocket({ ...options, onread } as SocketConstructorOpts)
    socket.setNoDelay(true)
    return socket
  }
}
