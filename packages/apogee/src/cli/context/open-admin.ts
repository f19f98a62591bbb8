import { Admin, type AdminTransportOptions } from '@apogee/admin'
import { nodeEnv } from '@apogee/env/node'
import { Signer } from '@apogee/remoting'
import type { CliIo } from '../io.ts'
import { readSpan } from '../time-expression.ts'
import { type Connection, type ConnectionFlags, resolveConnection } from './connection.ts'

/** Makes an Admin from flags, environment and contexts. It connects with its first request. */
export async function openAdmin(
  flags: ConnectionFlags & { readonly timeout?: string },
  environment: CliIo['environment'],
): Promise<Admin> {
  const connection = resolveConnection(flags, environment)
  const timeoutMs = flags.timeout === undefined ? undefined : readSpan('--timeout', flags.timeout)
  return Admin.connect(await transportOptions(connection, timeoutMs), nodeEnv())
}

async function transportOptions(
  { nameservers, credentials, tls }: Connection,
  timeoutMs: number | undefined,
): Promise<AdminTransportOptions> {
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
