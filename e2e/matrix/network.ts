// Clients run in a network namespace. They can reach a server on the host's end of its link, but none on the host's
// loopback interface, which is where the brokers behind the one address listen.
import { match } from 'node:assert/strict'
import { join } from 'node:path'
import { NetworkNamespace } from '../faults/network/network-namespace.ts'
import { startApogeeProcess } from '../harness/apogee.ts'
import { Cluster, type ClusterOptions } from '../harness/cluster.ts'
import { endAllProcesses, freePorts, runCommand, temporaryFolder } from '../harness/processes.ts'
import { type Client, commandOf } from '../programs/clients.ts'
import { Driver } from '../programs/driver.ts'
import { PROGRAM_CONF, type Site } from '../programs/operator.ts'

type Topology = Pick<ClusterOptions, 'topology' | 'masters' | 'conf'>

export interface ClusterSite extends Site {
  readonly cluster: Cluster
  readonly grpcAddress: string
}

export class Network {
  private readonly namespace: NetworkNamespace

  private constructor(namespace: NetworkNamespace) {
    this.namespace = namespace
  }

  static async create(name: string, subnet: number): Promise<Network> {
    return new Network(await NetworkNamespace.create(name, subnet))
  }

  /** Starts a cluster whose servers the clients can all reach. */
  async startDirect(topology: Topology): Promise<ClusterSite> {
    const { hostAddress } = this.namespace
    const grpcServerPort = await freePorts(1)
    const cluster = await Cluster.prepare({
      ...optionsOf(topology),
      network: { hostAddress, places: [] },
      namesrvConf: { bindAddress: hostAddress },
      nodeConfs: [{ grpcServerPort }],
    })
    for (const node of cluster.nodes) node.host = { address: hostAddress, command: [] }
    await cluster.startNodes()
    const { masters, namesrvAddr } = cluster
    const grpcAddress = `${hostAddress}:${grpcServerPort}`
    return { address: namesrvAddr, cluster, grpcAddress, masters, namesrvAddr }
  }

  /** Starts a cluster of which the clients can reach only the proxy. `settings` are the proxy's. */
  async startProxied(topology: Topology, ...settings: string[]): Promise<ClusterSite> {
    const cluster = await Cluster.start(optionsOf(topology))
    for (const { address } of [cluster.namesrv, ...cluster.nodes])
      await this.assertUnreachable(address)
    const address = await this.startProxy(cluster, ...settings)
    const { masters, namesrvAddr } = cluster
    return { address, cluster, grpcAddress: address, masters, namesrvAddr }
  }

  /** Returns the one address. */
  async startProxy(cluster: Cluster, ...settings: string[]): Promise<string> {
    const { hostAddress } = this.namespace
    const port = await freePorts(1)
    const args = ['-n', cluster.namesrvAddr, '--host', hostAddress, '--port', String(port)]
    for (const setting of [`remotingListenPort=${port}`, ...settings]) args.push('--set', setting)
    await startApogeeProcess('proxy', args, join(cluster.options.dir, `proxy-${port}`))
    return `${hostAddress}:${port}`
  }

  async startClient(client: Client): Promise<Driver> {
    const home = temporaryFolder(`${client.library}-${client.version}`)
    return new Driver(['nsenter', this.entry, ...(await commandOf(client, home))], home)
  }

  async dispose(): Promise<void> {
    await endAllProcesses()
    await this.namespace.dispose()
  }

  /** Unlike `ip netns exec`, nsenter keeps no copy of the mounts, which other suites remove meanwhile. */
  private get entry(): string {
    return `--net=/run/netns/${this.namespace.name}`
  }

  private async assertUnreachable(address: string): Promise<void> {
    const args = [this.entry, 'bash', '-c', `: </dev/tcp/${address.replace(':', '/')}`]
    const { stderr } = await runCommand({
      command: 'nsenter',
      args,
      env: { LC_ALL: 'C' },
      timeoutMs: 30_000,
    })
    match(stderr, /Connection refused/)
  }
}

function optionsOf(topology: Topology): ClusterOptions {
  return {
    ...topology,
    dir: temporaryFolder('matrix'),
    conf: { ...PROGRAM_CONF, ...topology.conf },
  }
}
