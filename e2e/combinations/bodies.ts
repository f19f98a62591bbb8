// Message bodies. A large body is the beginning of a file of noise, which the drivers read themselves.
import { createHash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import type { CommandArguments } from '../harness/client-program.ts'
import { temporaryFolder } from '../harness/processes.ts'

/** The default of the broker and of the clients. */
export const MAX_MESSAGE_SIZE: number = 4 << 20

/** A text, or a number of bytes that do not compress. */
export type Body = string | number

const NOISE = createHash('shake128', { outputLength: MAX_MESSAGE_SIZE + 4096 }).digest()
const NOISE_FILE = join(temporaryFolder('noise'), 'noise')
writeFileSync(NOISE_FILE, NOISE)

export function bodyArguments(body: Body): CommandArguments {
  return typeof body === 'string' ? { body } : { bodyFile: NOISE_FILE, bodySize: body }
}

/** Returns the form in which the drivers report a received body. */
export function digestOf(body: Body): string {
  const bytes = typeof body === 'string' ? Buffer.from(body) : NOISE.subarray(0, body)
  return `${bytes.length} bytes, CRC ${crc32(bytes)}`
}
