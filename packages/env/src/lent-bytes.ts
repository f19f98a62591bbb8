import type { SocketEvents } from './ports.ts'

/** Passes bytes that are valid only during this call to the owner of a socket, as a copy if it has no `lent` handler. */
export function deliverLent(events: SocketEvents, bytes: Buffer): void {
  if (events.lent === undefined) events.data(Buffer.from(bytes))
  else events.lent(bytes)
}
