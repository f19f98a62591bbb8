import { createReadStream } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import type { BodyDecoder } from '@apogee/console/decoding'
import { CliError, CliErrorCode } from '../../../cli/cli-error.ts'

export interface DecodeFlags {
  readonly fields?: string
  readonly protobuf?: boolean
  readonly descriptorSet?: string
  readonly messageType?: string
}

/** Returns null, without loading the decoder, if no flag needs it. Rejects with CLI_FILE or ADMIN_USAGE. */
export async function openDecoder(flags: DecodeFlags): Promise<BodyDecoder | null> {
  const { descriptorSet: path, fields, messageType, protobuf } = flags
  if ((fields ?? protobuf ?? path ?? messageType) === undefined) return null
  const { BodyDecoder, DESCRIPTOR_SET_BYTES_MAX } = await import('@apogee/console/decoding')
  const descriptorSet =
    path === undefined ? undefined : await readDescriptorSet(path, DESCRIPTOR_SET_BYTES_MAX)
  return new BodyDecoder({ descriptorSet, fields, messageType })
}

/** Reads one byte beyond the limit at most, which is enough for the decoder to reject the file. */
async function readDescriptorSet(path: string, bytesMax: number): Promise<Buffer> {
  try {
    return await buffer(createReadStream(path, { end: bytesMax }))
  } catch (cause) {
    const message = `cannot read the descriptor set ${path}: ${(cause as Error).message}`
    throw new CliError(CliErrorCode.FILE, message, { cause })
  }
}
