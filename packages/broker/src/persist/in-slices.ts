import type { Clock } from '@apogee/env'
import type { ConfigText } from '@apogee/store'

/** How many characters are joined in one go, which takes a millisecond or two. */
const SLICE_LENGTH = 128 * 1024
/** Size of the buffers for slices. The last part of a slice may go beyond SLICE_LENGTH. */
const BUFFER_SIZE = SLICE_LENGTH + 16 * 1024

/**
 * Joins many parts to one text, and lets the broker do other work after each slice. A short text is ready at once. The data
 * may change in the meantime; each part shows the data at the moment when the part was made.
 *
 * The bytes lie in the buffers of `free`, as long as there are any: a large table is written every few seconds, and new
 * buffers each time would be garbage that the process keeps for long. The caller puts them back once it needs the text no
 * more.
 */
export function inSlices(
  parts: Iterable<string>,
  clock: Pick<Clock, 'soon'>,
  free: Buffer[],
  done: (text: ConfigText) => void,
): void {
  const slices: Buffer[] = []
  const iterator = parts[Symbol.iterator]()
  const next = (): void => {
    let text = ''
    while (text.length < SLICE_LENGTH) {
      const part = iterator.next()
      if (part.done === true) {
        done(slices.length === 0 ? text : [...slices, bytesOf(text, free)])
        return
      }
      text += part.value
    }
    slices.push(bytesOf(text, free))
    clock.soon(next)
  }
  next()
}

function bytesOf(text: string, free: Buffer[]): Buffer {
  if (Buffer.byteLength(text) > BUFFER_SIZE) return Buffer.from(text)
  const buffer = free.pop() ?? Buffer.allocUnsafeSlow(BUFFER_SIZE)
  return buffer.subarray(0, buffer.write(text))
}

/** Puts the buffers of a text back that is not needed any more. */
export function recycleBuffers(text: ConfigText, free: Buffer[]): void {
  if (typeof text === 'string') return
  for (const { buffer } of text) {
    if (buffer.byteLength === BUFFER_SIZE) free.push(Buffer.from(buffer))
  }
}
