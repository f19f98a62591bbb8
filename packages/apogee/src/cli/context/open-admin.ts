import { Admin, type AdminTransportOptions } from '@apogee/admin'
import { nodeEnv } from '@apogee/env/node'
import { Signer } from '@apogee/remoting'
import type { CliIo } from '../io.ts'
import { readSpan } from '../time-expression.ts'
import {
  type Connection,
  type ConnectionFlags,
  resolveConnection,
  withFetchedNameservers,
} from './connection.ts'

/**
 * Makes an Admin from flags, environment and contexts. It connects with its first request. `otherKeys` is asked when none
 * of these has keys.
 */
export async function openAdmin(
  flags: ConnectionFlags & { readonly timeout?: string },
  environment: CliIo['environment'],
  otherKeys?: () => Promise<Connection['credentials']>,
): Promise<Admin> {
  const connection = resolveConnection(flags, environment)
  const timeoutMs = flags.timeout === undefined ? undefined : readSpan('--timeout', flags.timeout)
  const credentials = connection.credentials ?? (await otherKeys?.()) ?? null
  return connectionAdmin(
    await withFetchedNameservers({ ...connection, credentials }, timeoutMs),
    timeoutMs,
  )
}

type Reach = Pick<Connection, 'nameservers' | 'credentials' | 'tls'>

/** Makes an Admin for a connection that the caller has chosen, with addresses rather than a URL. */
export function connectionAdmin(connection: Reach, timeoutMs?: number): Admin {
  return Admin.connect(transportOptions(connection, timeoutMs), nodeEnv())
}

function transportOptions(
  { nameservers, credentials, tls }: Reach,
  timeoutMs: number | undefined,
): AdminTransportOptions {
  const signer = credentials === null ? null : new Signer(credentials)
  return {
    namesrvAddrs: nameservers,
    ...(timeoutMs === undefined ? {} : { timeoutMs }),
    ...(tls === null ? {} : { tls }),
    ...(signer === null
      ? {}
      : { sign: ({ fields, body }) => signer.sign(fields ?? null, body ?? null) }),
  }
}
