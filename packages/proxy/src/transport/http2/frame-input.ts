import { readInt32 } from '@apogee/base'
import { FRAME_HEAD, FRAME_PAYLOAD_MAX } from './frame-format.ts'

/** Gets the frames of a connection. The payload is in [at, end) of `bytes`, which are valid only until the call returns. */
export interface FrameReceiver {
  /** False after an error: what follows is dropped. */
  readonly reads: boolean
  frame(type: number, flags: number, id: number, bytes: Buffer, at: number, end: number): void
  frameTooLarge(size: number): void
}

/** Cuts the bytes of a connection into frames. Copies only a frame that comes in parts. */
export class FrameInput {
  private readonly receiver: FrameReceiver
  /** The beginning of a frame whose end has not come yet. */
  private partial: Buffer | null = null
  private partialSize = 0

  constructor(receiver: FrameReceiver) {
    this.receiver = receiver
  }

  get heldBytes(): number {
    return this.partial?.length ?? 0
  }

  push(bytes: Buffer): void {
    const { receiver } = this
    let at = this.partial === null ? 0 : this.complete(bytes)
    while (receiver.reads && at < bytes.length) {
      const left = bytes.length - at
      const size = left < FRAME_HEAD ? FRAME_HEAD : frameSize(bytes, at)
      if (size > FRAME_HEAD + FRAME_PAYLOAD_MAX) return receiver.frameTooLarge(size)
      if (left < size) return this.bufferPartial(bytes.subarray(at), size)
      this.deliver(bytes, at, at + size)
      at += size
    }
  }

  clear(): void {
    this.partial = null
  }

  private bufferPartial(bytes: Buffer, size: number): void {
    this.partial = Buffer.allocUnsafe(size)
    this.partialSize = bytes.copy(this.partial)
  }

  /** Adds what is missing of the incomplete frame. Returns how many of `bytes` belong to it. */
  private complete(bytes: Buffer): number {
    let taken = 0
    while (this.partial !== null && taken < bytes.length) {
      const { partial } = this
      const copied = bytes.copy(partial, this.partialSize, taken)
      taken += copied
      this.partialSize += copied
      if (this.partialSize < partial.length) break
      const size = frameSize(partial, 0)
      this.partial = null
      if (size > FRAME_HEAD + FRAME_PAYLOAD_MAX) this.receiver.frameTooLarge(size)
      else if (size > partial.length) this.bufferPartial(partial, size)
      else this.deliver(partial, 0, size)
    }
    return taken
  }

  private deliver(bytes: Buffer, at: number, end: number): void {
    const id = readInt32(bytes, at + 5) & 0x7fff_ffff
    this.receiver.frame(bytes[at + 3]!, bytes[at + 4]!, id, bytes, at + FRAME_HEAD, end)
  }
}

function frameSize(bytes: Buffer, at: number): number {
  return FRAME_HEAD + ((bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!)
}
