import type { Steps } from '@apogee/base'
import { JSON_PIECE_LENGTH, writeJsonSteps } from '@apogee/protocol'
import type { ConfigText } from '@apogee/store'
import type { PersistedTable } from './tables.ts'

/** A piece exceeds JSON_PIECE_LENGTH by at most one value. */
const BUFFER_SIZE = JSON_PIECE_LENGTH + 1024

/**
 * Encodes the file of a table. A short text is returned as a string. A long one uses the buffers of `free` first, because a
 * large table is written every few seconds, and the garbage collector frees buffers late.
 */
export function* tableText(table: PersistedTable, free: Buffer[]): Steps<ConfigText> {
  if (table.content === undefined) return table.encode()
  const buffers: Buffer[] = []
  let last = ''
  yield* writeJsonSteps(table.content(), 'pretty', (piece) => {
    if (last !== '') buffers.push(bytesOf(last, free))
    last = piece
  })
  return buffers.length === 0 ? last : [...buffers, bytesOf(last, free)]
}

function bytesOf(text: string, free: Buffer[]): Buffer {
  if (Buffer.byteLength(text) > BUFFER_SIZE) return Buffer.from(text)
  const buffer = free.pop() ?? Buffer.allocUnsafeSlow(BUFFER_SIZE)
  return buffer.subarray(0, buffer.write(text))
}

/** Returns the buffers of a text that has been written to `free`. */
export function recycleBuffers(text: ConfigText, free: Buffer[]): void {
  if (typeof text === 'string') return
  for (const { buffer } of text) {
    if (buffer.byteLength === BUFFER_SIZE) free.push(Buffer.from(buffer))
  }
}
