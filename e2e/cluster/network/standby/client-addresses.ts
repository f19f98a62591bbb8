// The two addresses that applications know: a host name for the NameServer, and a TCP load balancer for the proxy.
import { once } from 'node:events'
import { renameSync, writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { type DataCenter, NAMESRV_PORT, PROXY_PORT } from './data-center.ts'

const HOST_NAME = 'namesrv.test'

export class ClientAddresses {
  readonly namesrv: string = `${HOST_NAME}:${NAMESRV_PORT}`
  /** Replaces DNS in a JVM, as the value of jdk.net.hosts.file. */
  readonly hostsFile: string
  private readonly balancer = createServer({ noDelay: true }, (client) => this.relay(client))
  private readonly sockets = new Set<Socket>()
  private host = ''

  private constructor(dir: string) {
    this.hostsFile = join(dir, 'hosts')
  }

  static async start(dir: string, site: DataCenter): Promise<ClientAddresses> {
    const addresses = new ClientAddresses(dir)
    addresses.pointAt(site)
    await once(addresses.balancer.listen(0, '127.0.0.1'), 'listening')
    return addresses
  }

  get proxy(): string {
    return `127.0.0.1:${(this.balancer.address() as AddressInfo).port}`
  }

  /** Changes both addresses, and closes the load balancer's connections. */
  pointAt({ host }: DataCenter): void {
    this.host = host.address
    const next = `${this.hostsFile}.next`
    writeFileSync(next, `127.0.0.1 localhost ${hostname()}\n${this.host} ${HOST_NAME}\n`)
    renameSync(next, this.hostsFile)
    for (const socket of this.sockets) socket.destroy()
  }

  [Symbol.dispose](): void {
    this.balancer.close()
    for (const socket of this.sockets) socket.destroy()
  }

  private relay(client: Socket): void {
    const server = connect({ host: this.host, port: PROXY_PORT, noDelay: true })
    this.forward(client, server)
    this.forward(server, client)
  }

  private forward(from: Socket, to: Socket): void {
    this.sockets.add(from)
    from.pipe(to)
    from.on('error', () => to.destroy())
    from.on('close', () => {
      this.sockets.delete(from)
      to.destroy()
    })
  }
}
