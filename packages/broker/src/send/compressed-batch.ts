// The C++ client, which the Python client wraps, compresses the whole body of a batch of 4 KiB or more.
import { type Decoded, isMalformed } from '@apogee/base'
import { checkBatch, type Frame, MessageSysFlag, plainBody } from '@apogee/protocol'

/** If the body is already a valid batch, the compression flag applies to the body of each message. */
export function isCompressedWhole(frame: Frame, sysFlag: number): boolean {
  if ((sysFlag & MessageSysFlag.COMPRESSED) === 0) return false
  const count = checkBatch(frame.buffer, frame.bodyStart, frame.end)
  return isMalformed(count) && (count.code === 'BATCH_SHORT' || count.code === 'BATCH_BAD_SIZE')
}

/** Returns a copy of the request with a decompressed body. Errors: those of `plainBody`. */
export function inflateBatch(frame: Frame, sysFlag: number, bytesMax: number): Decoded<Frame> {
  const body = plainBody(sysFlag, frame.body(), bytesMax)
  if (isMalformed(body)) return body
  const copy = frame.copy()
  copy.buffer = Buffer.concat([copy.buffer.subarray(0, copy.bodyStart), body])
  copy.end = copy.buffer.length
  return copy
}
