import { type ClientLogger, RocketMQ } from '@apogee/client'
import type { CliIo } from '../io.ts'
import { type ConnectionFlags, resolveConnection, withFetchedNameservers } from './connection.ts'

/** Makes a client from flags, environment and contexts. It connects when it is used, and logs only to `logger`. */
export async function openClient(
  flags: ConnectionFlags,
  environment: CliIo['environment'],
  requestTimeoutMs?: number,
  logger: ClientLogger | false = false,
): Promise<RocketMQ> {
  const connection = await withFetchedNameservers(resolveConnection(flags, environment))
  const { nameservers, credentials, namespace, tls } = connection
  return new RocketMQ({
    nameservers,
    ...(credentials === null ? {} : { credentials }),
    ...(namespace === null ? {} : { namespace }),
    ...(tls === null ? {} : { tls }),
    logger,
    // Fail at once when no server can be reached: somebody is waiting for the command.
    startTimeoutMs: 0,
    ...(requestTimeoutMs === undefined ? {} : { requestTimeoutMs }),
  })
}
