import { constants, deflateRawSync, deflateSync } from 'node:zlib'
import { type Steps, weigh } from '@apogee/base'

const PIECE_BYTES = 32 * 1024
const PIECE_STEPS = 500
const LEVEL = constants.Z_BEST_COMPRESSION
const ZLIB_HEADER = Buffer.from([0x78, 0xda])
const ADLER_MODULUS = 65_521

/**
 * Compresses to the zlib format in steps. Each piece is deflated separately and ends on a byte boundary, so the pieces
 * form one stream:
 *
 *   | 78 da | blocks, sync flush… | final blocks | Adler-32 of the input, u32 |
 */
export function* deflateSteps(bytes: Buffer): Steps<Buffer> {
  if (bytes.length <= PIECE_BYTES) return deflateSync(bytes, { level: LEVEL })
  const parts = [ZLIB_HEADER]
  let low = 1
  let high = 0
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
    const piece = bytes.subarray(at, at + PIECE_BYTES)
    const isLast = at + PIECE_BYTES >= bytes.length
    const finishFlush = isLast ? constants.Z_FINISH : constants.Z_SYNC_FLUSH
    parts.push(deflateRawSync(piece, { level: LEVEL, finishFlush }))
    for (let i = 0; i < piece.length; i++) {
      low = (low + piece[i]!) % ADLER_MODULUS
      high = (high + low) % ADLER_MODULUS
    }
    yield* weigh(PIECE_STEPS)
  }
  const checksum = Buffer.alloc(4)
  checksum.writeUInt32BE(high * 0x1_0000 + low)
  return Buffer.concat([...parts, checksum])
}
