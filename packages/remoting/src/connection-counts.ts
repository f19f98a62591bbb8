import type { RemotingServerOptions } from './options.ts'

type CountLimits = Pick<RemotingServerOptions, 'connectionsMax' | 'connectionsPerAddressMax'>

/** The reason why a connection is refused, for the log, with the key that would let it in. */
export interface ConnectionRefusal {
  reason: string
  key: string
  limit: number
}

/** Counts the connections of one port, in all and by address. */
export class ConnectionCounts {
  private readonly perAddress = new Map<string, number>()
  private total = 0

  /** Counts a new connection and returns null, or returns why it is refused. */
  add(address: string, limits: CountLimits): ConnectionRefusal | null {
    const { connectionsMax, connectionsPerAddressMax } = limits
    if (this.total >= connectionsMax) {
      return { reason: 'connections_max', key: 'connectionsMax', limit: connectionsMax }
    }
    const count = this.of(address)
    if (count >= connectionsPerAddressMax) {
      const key = 'connectionsPerAddressMax'
      return { reason: 'connections_per_address', key, limit: connectionsPerAddressMax }
    }
    this.perAddress.set(address, count + 1)
    this.total++
    return null
  }

  of(address: string): number {
    return this.perAddress.get(address) ?? 0
  }

  delete(address: string): void {
    const left = (this.perAddress.get(address) ?? 1) - 1
    if (left === 0) this.perAddress.delete(address)
    else this.perAddress.set(address, left)
    this.total--
  }
}
