import { usageError } from '@apogee/admin'
import { createFileRegistry, type DescMessage, fromBinary } from '@bufbuild/protobuf'
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt'

export const DESCRIPTOR_SET_BYTES_MAX: number = 1024 * 1024
const TYPES_SHOWN = 10

/** Returns the message types of a FileDescriptorSet by their full names. Throws ADMIN_USAGE. */
export function messageTypes(descriptorSet: Uint8Array): Map<string, DescMessage> {
  if (descriptorSet.length > DESCRIPTOR_SET_BYTES_MAX)
    throw usageError(`the descriptor set exceeds the limit of ${DESCRIPTOR_SET_BYTES_MAX} bytes`)
  const types = new Map<string, DescMessage>()
  try {
    for (const type of createFileRegistry(fromBinary(FileDescriptorSetSchema, descriptorSet)))
      if (type.kind === 'message') types.set(type.typeName, type)
  } catch (error) {
    throw invalidSet((error as Error).message.slice(0, 200))
  }
  if (types.size === 0) throw invalidSet('no message types')
  return types
}

/** Throws ADMIN_USAGE. */
export function messageTypeIn(descriptorSet: Uint8Array, name: string): DescMessage {
  const types = messageTypes(descriptorSet)
  const type = types.get(name)
  if (type !== undefined) return type
  // Imports come first in a set, so the last types are the user's own.
  const names = [...types.keys()].slice(-TYPES_SHOWN).join(', ')
  throw usageError(`the descriptor set has no message type ${name}; its types include ${names}`)
}

function invalidSet(reason: string): Error {
  return usageError(
    `invalid descriptor set (${reason}): create one with \`protoc --include_imports --descriptor_set_out=FILE\``,
  )
}
