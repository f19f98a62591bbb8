import { Admin } from '@apogee/admin'
import { silentLogger } from '@apogee/base'
import {
  type BrokerNode,
  brokerHost,
  credentialsFor,
  isLeader,
  SECURED,
  ServerWorld,
  sendRequest,
  signedClient,
} from '@apogee/broker/testing'
import { RocketMQ } from '@apogee/client'
import { type Env, sleep } from '@apogee/env'
import { ResponseCode } from '@apogee/protocol'
import { RemotingProxy } from '@apogee/proxy'
import { accessOfBroker, createProxy, type GrpcProxy } from '@apogee/proxy/testing'
import type { ClientRequest, RemotingClient, Response } from '@apogee/remoting'

const APPLICATION_HOST = '10.0.2.1'
const RAW_HOST = '10.0.2.2'
const PROXY_HOST = '10.0.5.1'
const PROXY_PORT = 8080

export const PROXY_ADDRESS: string = `${PROXY_HOST}:${PROXY_PORT}`
export const CLIENT_PORT = 10_915
export const PEER_PORT = 40_911
/** The name of a topic and of a group that are never deleted. */
export const PERMANENT = 'permanent'

const FILE_SIZE = 1024 * 1024
const WAIT_MS = 120_000
const PROXY_LIMITS = {
  connectionsMax: 10_000,
  connectionsPerAddressMax: 10_000,
  connectionMemoryMax: 2 ** 28,
}

/** A NameServer, a Raft group, a master with a slave and both proxies, with access control. None is ever restarted. */
export class SimulatedSite extends ServerWorld {
  readonly members: readonly BrokerNode[]
  readonly master: BrokerNode
  readonly nodes: readonly BrokerNode[]
  /** The machine of all applications. */
  readonly env: Env = this.world.host(APPLICATION_HOST).boot()
  readonly raw: RemotingClient = signedClient(this, RAW_HOST, 'admin', 1)
  readonly admin: Admin
  grpc!: GrpcProxy

  constructor(seed: number) {
    super(seed, {
      namesrv: SECURED,
      values: {
        ...SECURED,
        mappedFileSizeCommitLog: FILE_SIZE,
        maxMessageSize: FILE_SIZE / 2,
        messageDelayLevel: '1s 1s 1s 1s',
        transactionCheckInterval: 5000,
        enablePropertyFilter: true,
        enableMixedMessageType: true,
        haAllowedPeers: '10.0.0.0/24',
        registerNameServerPeriod: 30_000,
      },
    })
    this.keepsHistory = true
    const hosts = [1, 2, 3].map(brokerHost)
    const group = {
      brokerName: 'raft',
      enableDLegerCommitLog: true,
      dLegerPeers: hosts.map((host, id) => `n${id}-${host}:${PEER_PORT}`).join(';'),
      dLegerClientAddress: `${hosts[0]}:${CLIENT_PORT}`,
    }
    this.members = hosts.map((host, id) => this.node(host, { ...group, dLegerSelfId: `n${id}` }))
    this.master = this.node(brokerHost(4), { brokerName: 'pair' })
    const slave = this.node(brokerHost(5), { brokerName: 'pair', brokerRole: 'SLAVE', brokerId: 1 })
    this.nodes = [...this.members, this.master, slave]
    const { transport } = Admin.connect({ namesrvAddrs: this.nameservers }, this.env)
    this.admin = new Admin(transport.signingWith(credentialsFor('admin')))
  }

  get masters(): BrokerNode[] {
    return [...this.members.filter(isLeader), this.master]
  }

  async start(): Promise<void> {
    await this.bootNameServer(this.nameServerHosts[0]!)
    await Promise.all(this.nodes.map((node) => node.boot().start()))
    await this.waitFor(() => this.masters.length === 2)
    await this.startProxies()
    await this.sleep(5000)
    await this.admin.topics.create(PERMANENT, { queues: 1, type: 'mixed' })
    await this.admin.topics.create('transactions', { queues: 1 })
    await this.admin.groups.create(PERMANENT)
    await this.sleep(1000)
  }

  client(instanceName: string, nameservers: readonly string[] = this.nameservers): RocketMQ {
    const credentials = { accessKey: 'admin', secretKey: credentialsFor('admin').secretKey }
    return new RocketMQ({ nameservers, instanceName, credentials, env: this.env, logger: false })
  }

  /** Rejects unless the response has one of the expected codes. */
  async ask(
    address: string,
    request: ClientRequest,
    expected: readonly number[] = [ResponseCode.SUCCESS],
    client: RemotingClient = this.raw,
  ): Promise<Response> {
    const response = await client.invoke(address, request, WAIT_MS)
    if (expected.includes(response.code)) return response
    throw new Error(`request ${request.code} to ${address}: ${response.code} ${response.remark}`)
  }

  /** Lets retention delete everything that the logs hold now. */
  async expireLogs(): Promise<void> {
    const stores = this.nodes.map(({ services }) => services.store)
    const ends = stores.map(({ watermarks }) => watermarks.appended)
    const filler = sendRequest({ topic: 'filler' }, Buffer.alloc(FILE_SIZE / 3))
    const { retention } = stores[0]!.options
    await this.waitFor(async () => {
      for (const { address } of this.masters) await this.ask(address, filler)
      for (const store of stores) {
        store.options.retention = { ...retention, reservedMs: 0 }
        store.deleteExpiredNow()
      }
      return stores.every((store, index) => store.minPhysicalOffset > ends[index]!)
    }, 3000)
    for (const store of stores) store.options.retention = retention
  }

  /** Suspends every machine for a time, which is much cheaper than simulating it, and lets the site recover. */
  async skip(ms: number): Promise<void> {
    this.world.clock.skip(ms)
    await this.sleep(500)
    await this.waitFor(() => this.masters.length === 2)
  }

  /** Scrapes all brokers, and returns their series. */
  async scrape(): Promise<string[]> {
    await Promise.all(this.nodes.map(({ broker }) => broker!.refreshMetrics()))
    const samples = this.nodes.flatMap(({ broker }) => [...broker!.metrics()])
    return samples.map(({ labels, name }) => `${name}${JSON.stringify(labels)}`)
  }

  sleep(ms: number): Promise<void> {
    return sleep(this.world.clock, ms)
  }

  async waitFor(condition: () => boolean | Promise<boolean>, pollMs = 200): Promise<void> {
    for (let waitedMs = 0; !(await condition()); waitedMs += pollMs) {
      if (waitedMs > WAIT_MS) throw new Error(`timed out: ${condition.toString()}`)
      await this.sleep(pollMs)
    }
  }

  private async startProxies(): Promise<void> {
    const deps = { env: this.world.host(PROXY_HOST).boot(), log: silentLogger }
    const nameServers = (): string[] => this.nameservers
    const access = accessOfBroker(this.master.broker!.access!)
    this.grpc = createProxy({ nameServers }, { ...deps, access })
    const options = { ...PROXY_LIMITS, nameServers, accessAddress: PROXY_ADDRESS }
    const relay = await new RemotingProxy(options, { ...deps, inner: access.inner }).start()
    deps.env.net.listen(
      { host: PROXY_HOST, port: PROXY_PORT },
      (socket) => void relay.accept(socket),
      (error) => {
        if (error !== null) throw error
      },
    )
  }
}
