import type { ClientRequest, Response } from '@apogee/remoting'

/** Sends requests to servers: a `RemotingClient`, or the connections that a client already has. */
export interface AdminConnections {
  /** Rejects with an error of remoting: no connection, no answer within `timeoutMs`, which includes connecting. */
  invoke(address: string, request: ClientRequest, timeoutMs: number): Promise<Response>
  /** Replaces each name that stands for several servers with their addresses. */
  expand(addresses: readonly string[]): Promise<string[]>
  close(): Promise<void>
}

interface Server {
  /** The first failure of the server. */
  failure: { readonly error: unknown } | null
  readonly waiting: Set<(error: unknown) => void>
}

/**
 * Connections that remember which servers have failed. After a failure, all waiting and later requests to that server fail
 * at once with the same error. For a short piece of work that asks every server several times: it waits only once for a
 * dead one.
 */
export class SparingConnections implements AdminConnections {
  private readonly connections: AdminConnections
  private readonly servers = new Map<string, Server>()

  constructor(connections: AdminConnections) {
    this.connections = connections
  }

  invoke(address: string, request: ClientRequest, timeoutMs: number): Promise<Response> {
    const server = this.server(address)
    if (server.failure !== null) return Promise.reject(server.failure.error)
    return new Promise((resolve, reject) => {
      server.waiting.add(reject)
      this.connections.invoke(address, request, timeoutMs).then(
        (response) => {
          server.waiting.delete(reject)
          resolve(response)
        },
        (error: unknown) => {
          server.failure ??= { error }
          for (const fail of server.waiting) fail(error)
          server.waiting.clear()
        },
      )
    })
  }

  expand(addresses: readonly string[]): Promise<string[]> {
    return this.connections.expand(addresses)
  }

  /** Closes nothing, because the connections belong to another transport. */
  close(): Promise<void> {
    return Promise.resolve()
  }

  private server(address: string): Server {
    let server = this.servers.get(address)
    if (server === undefined) {
      server = { failure: null, waiting: new Set() }
      this.servers.set(address, server)
    }
    return server
  }
}
