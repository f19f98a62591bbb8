import { ApogeeError } from '@apogee/base'
import type { RocketMQOptions } from '@apogee/client'
import { RemotingError } from '@apogee/remoting'
import { Admin } from './admin.ts'
import { AdminTransport } from './transport/admin-transport.ts'
import type { AdminConnections } from './transport/connections.ts'

/**
 * Creates an Admin with the options of a `RocketMQ` object: NameServers, credentials, TLS. It has its own connections,
 * which `close` ends. Names must be complete, because a `namespace` is not added. Rejects with RMQ_INVALID_ARGUMENT.
 */
export async function connectAdmin(options: RocketMQOptions = {}): Promise<Admin> {
  // Loaded only here, because the command line uses an Admin without a client.
  const { createClient } = await import('@apogee/client/internal')
  const client = createClient(options)
  const connections: AdminConnections = {
    invoke: async (address, request, timeoutMs) => {
      try {
        return await client.remote.invoke(address, request, timeoutMs)
      } catch (error) {
        throw remotingError(error)
      }
    },
    expand: (addresses) => client.remote.client.expand(addresses),
    close: () => client.close(),
  }
  const { addresses: namesrvAddrs } = client.nameServers
  return new Admin(new AdminTransport({ namesrvAddrs }, client.env, connections))
}

/** Returns the error of remoting that caused an error of the client. RMQ_CLOSED without a cause: the client is closed. */
function remotingError(error: unknown): unknown {
  if (!(error instanceof Error) || !('code' in error)) return error
  if (error.cause instanceof ApogeeError) return error.cause
  if (error.code !== 'RMQ_CLOSED') return error
  return new ApogeeError(RemotingError.CLOSED, error.message, { cause: error })
}
