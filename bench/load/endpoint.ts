import { connect, type OnReadOpts, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'

/** The address of a server, and how a load connects to it. */
export interface Endpoint {
  host: string
  port: number
  tls?: boolean
  /** Authenticates as this user with BENCH_PASSWORD, unless it is empty. */
  user?: string
}

/** Connects without verifying the certificate, because the candidates use self-signed ones. */
export function connectTo(
  { host, port, tls }: Endpoint,
  onConnect: () => void,
  options: { onread?: OnReadOpts } = {},
): Socket {
  if (tls !== true) return connect({ host, port, noDelay: true, ...options }, onConnect)
  return connectTls({ host, port, rejectUnauthorized: false, ...options }, onConnect).setNoDelay()
}
