import type { SimHost } from '@apogee/env/sim'
import { RemotingProxy } from '@apogee/proxy'
import type { Cluster } from '../cluster.ts'
import { startLoadBalancer } from './load-balancer.ts'

const PORT = 8080
const BALANCER = '10.0.5.100'
const HOSTS = ['10.0.5.1', '10.0.5.2']
const GRACE_MS = 10_000
const LIMITS = { connectionsMax: 100, connectionsPerAddressMax: 100, connectionMemoryMax: 2 ** 26 }

/** The process of a remoting proxy. */
export class ProxyProcess {
  readonly host: SimHost
  readonly name: string
  private readonly cluster: Cluster
  private readonly accessAddress: string
  private proxy!: RemotingProxy
  private listener!: { close(): void }

  constructor(cluster: Cluster, place: number, accessAddress: string) {
    this.cluster = cluster
    this.name = `proxy${place}`
    this.host = cluster.world.host(HOSTS[place]!)
    this.accessAddress = accessAddress
  }

  async start(): Promise<void> {
    const { accessAddress, cluster } = this
    const env = this.host.boot()
    const options = { ...LIMITS, accessAddress, nameServers: () => cluster.nameservers }
    const log = cluster.trace.logger(this.name)
    const proxy = await new RemotingProxy(options, { env, log }).start()
    this.proxy = proxy
    this.listener = env.net.listen(
      { host: '0.0.0.0', port: PORT },
      (socket) => void proxy.accept(socket),
      (error) => {
        if (error !== null) throw error
      },
    )
  }

  /** Stops the proxy as SIGTERM does. */
  async stop(): Promise<void> {
    this.listener.close()
    await this.proxy.stop(GRACE_MS)
    this.host.kill()
  }

  get keptBytes(): number {
    const samples = [...this.proxy.metrics()]
    return samples.find(({ name }) => name === 'apogee_proxy_remoting_kept_bytes')!.value
  }
}

/** Two proxies behind a load balancer, whose address is the only one that applications know. */
export class Proxies {
  readonly address: string
  readonly all: readonly ProxyProcess[]

  constructor(cluster: Cluster, addressedBy: 'ip' | 'name') {
    this.address = `${addressedBy === 'ip' ? BALANCER : 'proxy.test'}:${PORT}`
    cluster.world.network.setName('proxy.test', [BALANCER])
    startLoadBalancer(cluster.world.host(BALANCER).boot().net, PORT, HOSTS)
    this.all = HOSTS.map((_, place) => new ProxyProcess(cluster, place, this.address))
  }

  async start(): Promise<void> {
    await Promise.all(this.all.map((one) => one.start()))
  }

  /** Describes a proxy that keeps more than this many bytes of requests, or returns null. */
  keepsMoreThan(bytesMax: number): string | null {
    const proxy = this.all.find((one) => one.keptBytes > bytesMax)
    if (proxy === undefined) return null
    return `${proxy.name} keeps ${proxy.keptBytes} bytes, more than ${bytesMax}`
  }
}
