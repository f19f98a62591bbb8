// The decoding options of a view. A descriptor set is too large for the URL, so the browser stores it.
import type { DecodeInput } from '../../src/api/views.ts'
import type { Message } from './api.ts'
import { param } from './route.ts'
import { state } from './state.ts'

/** A type that the stored set lacks, as in someone else's link, falls back to field numbers. */
export function decodeInput(): DecodeInput {
  const { descriptorSet } = state.preferences
  const [fields, messageType] = [param('fields'), param('type')]
  if (messageType === undefined || !descriptorSet?.types.includes(messageType)) return { fields }
  return { fields, messageType, descriptorSet: descriptorSet.base64 }
}

/** Whether the body was decoded as Protobuf only because it parses as such. */
export function isGuessedProtobuf({ decoded }: Message): boolean {
  return Boolean(decoded?.protobuf) && decodeInput().messageType === undefined
}
