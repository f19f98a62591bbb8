import { type ExtFields, type Frame, FrameScanner } from '@apogee/protocol'
import type { Connection } from '@apogee/remoting'

/** Field of FORWARD_REQUEST: host:port of the client. */
const CLIENT = 'client'
/** Field of the response to FORWARD_REQUEST: the request was not served, because this broker is not the master. */
const NOT_MASTER = 'notMaster'

export const NOT_MASTER_FIELDS: ExtFields = new Map([[NOT_MASTER, 'true']])

export function forwardFields(client: string): ExtFields {
  return new Map([[CLIENT, client]])
}

export function isFromNoMaster(fields: ExtFields): boolean {
  return fields.has(NOT_MASTER)
}

/** Returns the address of the client in a FORWARD_REQUEST; null when there is none. */
export function clientOf(fields: ExtFields): string | null {
  return fields.get(CLIENT) ?? null
}

/** Reads the frame of a request that was kept or passed on. Returns false when the bytes are no request. */
export function readRequest(bytes: Buffer, into: Frame): boolean {
  const limits = { frameMax: Math.max(bytes.length, 8), headerMax: Math.max(bytes.length, 1) }
  const scanner = new FrameScanner(limits)
  scanner.push(bytes)
  return scanner.next(into) === true && !into.isResponse
}

/** A request that waits for the master, or for its answer. */
export class PendingRequest {
  readonly connection: Connection
  /** The frame, as the client has sent it. */
  readonly bytes: Buffer
  readonly code: number
  readonly isOneway: boolean
  readonly opaque: number
  readonly serializeType: number
  /** Requests are passed on in the order of these numbers. */
  readonly sequence: number
  readonly sinceMs: number
  /** Whether another broker of the group has passed the request on to this one. */
  readonly isPassedOn: boolean
  /** The address of the client, if the connection is not the client's. */
  readonly from: string | null

  /** `frame` is the request. `outer` is the frame in which another broker has passed it on. */
  constructor(
    frame: Frame,
    connection: Connection,
    place: { sequence: number; sinceMs: number },
    outer: { frame: Frame; from: string | null } | null = null,
  ) {
    const asked = outer?.frame ?? frame
    this.connection = connection
    this.bytes = Buffer.from(frame.buffer.subarray(frame.start, frame.end))
    this.code = frame.code
    this.isOneway = frame.isOneway
    this.opaque = asked.opaque
    this.serializeType = asked.serializeType
    this.sequence = place.sequence
    this.sinceMs = place.sinceMs
    this.isPassedOn = outer !== null
    this.from = outer?.from ?? null
  }
}
