import type { Connection } from './connection/connection.ts'

/**
 * The accepted connections that may not have sent a whole frame yet, oldest first. Some clients connect long before their
 * first request, so these connections are closed early only when a new one needs their place.
 */
export class SilentConnections {
  private readonly all = new Set<Connection>()
  private readonly byAddress = new Map<string, Set<Connection>>()

  add(connection: Connection): void {
    const address = connection.socket.remoteAddress
    this.all.add(connection)
    this.byAddress.set(address, (this.byAddress.get(address) ?? new Set()).add(connection))
  }

  delete(connection: Connection): void {
    if (!this.all.delete(connection)) return
    const address = connection.socket.remoteAddress
    const own = this.byAddress.get(address)!
    own.delete(connection)
    if (own.size === 0) this.byAddress.delete(address)
  }

  /** Removes and returns the oldest connection opened before `openedBeforeMs`. A null address matches any address. */
  take(address: string | null, openedBeforeMs: number): Connection | null {
    for (const connection of address === null ? this.all : (this.byAddress.get(address) ?? [])) {
      if (connection.openedMs >= openedBeforeMs) break
      this.delete(connection)
      if (connection.input.frames === 0 && !connection.input.queued) return connection
    }
    return null
  }
}
