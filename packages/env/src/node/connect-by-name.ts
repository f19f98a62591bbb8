import { lookup } from 'node:dns'
import { isIP, type Socket as StreamSocket } from 'node:net'
import type { LookupDone } from '../ports.ts'

interface NamedTarget {
  readonly host: string
  readonly port: number
  readonly timeoutMs: number
}

/** Asks the system's resolver. The call blocks a thread of libuv's pool until DNS answers. */
export function querySystem(host: string, done: LookupDone): void {
  lookup(host, { all: true }, (error, found) => {
    done(error, error === null ? found.map(({ address }) => address) : [])
  })
}

/** Returns how many threads of libuv's pool may wait for DNS. The others remain for the disk. */
export function systemQueriesMax(): number {
  const threads = Number(process.env.UV_THREADPOOL_SIZE) || 4
  return Math.max(1, Math.floor(threads / 2))
}

/**
 * Connects an unused socket to the addresses of a host name, with an equal part of the timeout for each of them.
 *
 * Node tries the addresses one after the other, but gives each of them except the last only 250 or 500 ms. If the last
 * address cannot be reached from this machine, as is common with IPv6, a server with a longer round trip is never
 * connected to. Node needs the time per address before it resolves the name, so the caller resolves the name first.
 */
export function connectByName(
  socket: StreamSocket,
  { host, port, timeoutMs }: NamedTarget,
  addresses: readonly string[],
): void {
  const found = addresses.map((address) => ({ address, family: isIP(address) }))
  socket.connect({
    host,
    port,
    lookup: (_host, _options, done) => done(null, found),
    autoSelectFamily: true,
    autoSelectFamilyAttemptTimeout: Math.ceil(timeoutMs / found.length),
  })
}
