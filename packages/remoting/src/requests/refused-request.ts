import type { ExtFields, Frame } from '@apogee/protocol'

const EMPTY: Buffer = Buffer.alloc(0)

/** The parts of a request that a report of its refusal needs. */
export type RefusedRequest = Pick<Frame, 'body' | 'code' | 'fields' | 'isOneway'>

/** Describes a refused request whose frame is no longer available. */
export function refusedRequest(
  code: number,
  fields: ExtFields,
  isOneway = false,
  body: Buffer = EMPTY,
): RefusedRequest {
  return { code, isOneway, fields: () => fields, body: () => body }
}
