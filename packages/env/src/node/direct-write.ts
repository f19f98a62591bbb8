import { writeSync } from 'node:fs'
import type { Socket as StreamSocket } from 'node:net'

/** The internal handle of a net.Socket. Its descriptor is −1 on Windows. */
interface HandleOwner {
  _handle: { fd?: number } | null
}

/**
 * Gives the kernel as many of `bytes` as it takes at once, and returns their number. This spares the request object and
 * the bookkeeping of `stream.write`, which must get the rest. Writes nothing while earlier bytes wait in the stream.
 */
export function writeDirectly(stream: StreamSocket, bytes: Uint8Array): number {
  const fd = (stream as unknown as HandleOwner)._handle?.fd ?? -1
  if (fd < 0 || stream.connecting || stream.writableLength > 0 || !stream.writable) return 0
  try {
    return writeSync(fd, bytes, 0, bytes.length, null)
  } catch {
    // The buffer of the kernel is full, or the connection is broken. The stream waits for room, or reports its end.
    return 0
  }
}
