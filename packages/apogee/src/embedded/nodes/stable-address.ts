import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import type { BrokerKeys } from '../options/cluster-options.ts'
import type { ClusterBroker } from './broker-node.ts'

const HOST = '127.0.0.1'

/** A TCP load balancer in front of the dLegerClientPort of the members of one Raft group. */
export class StableAddress {
  private readonly members: readonly ClusterBroker[]
  /** By brokerId. */
  private readonly ports: readonly number[]
  private readonly server = createServer({ noDelay: true }, (client) => this.forward(client))
  private readonly sockets = new Set<Socket>()
  private address = ''

  private constructor(members: readonly ClusterBroker[], ports: readonly number[]) {
    this.members = members
    this.ports = ports
  }

  static async open(
    members: readonly ClusterBroker[],
    ports: readonly number[],
  ): Promise<StableAddress> {
    const balancer = new StableAddress(members, ports)
    const { server } = balancer
    await once(server.listen(0, HOST), 'listening')
    balancer.address = `${HOST}:${(server.address() as AddressInfo).port}`
    return balancer
  }

  /** Returns the settings that put a member behind this address. */
  keysOf(brokerId: number): BrokerKeys {
    return { dLegerClientAddress: this.address, dLegerClientPort: this.ports[brokerId] ?? 0 }
  }

  async close(): Promise<void> {
    for (const socket of this.sockets) socket.destroy()
    await once(this.server.close(), 'close')
  }

  /**
   * Prefers a follower. When the leader is killed, a follower ends the pending requests of its clients, whereas Java 4
   * and Go clients of the leader itself would wait for their timeouts.
   */
  private forward(client: Socket): void {
    const healthy = this.members.filter(({ isPaused, isRunning }) => isRunning && !isPaused)
    const member = healthy.find(({ role }) => role === 'slave') ?? healthy[0]
    if (member === undefined) {
      client.destroy()
      return
    }
    const upstream = connect({ host: HOST, port: this.ports[member.brokerId]!, noDelay: true })
    this.pipe(client, upstream)
    this.pipe(upstream, client)
  }

  private pipe(from: Socket, to: Socket): void {
    this.sockets.add(from)
    from.on('close', () => this.sockets.delete(from))
    from.on('error', () => to.destroy())
    from.pipe(to)
  }
}
