import { isMalformed, silentLogger } from '@apogee/base'
import type { BrokerConfigValues } from '@apogee/broker'
import {
  type BrokerNode,
  brokerHost,
  isLeader,
  pullRequest,
  type ServerOptions,
  ServerWorld,
  sendRequest,
} from '@apogee/broker/testing'
import {
  decodeBody,
  GetConsumerListByGroupResponseBody,
  RequestCode,
  ResponseCode,
  TopicRouteData,
} from '@apogee/protocol'
import {
  type ClientRequest,
  HandlerRegistry,
  RemotingClient,
  type Response,
  ServerSigner,
  type SigningCredentials,
} from '@apogee/remoting'
import { RemotingProxy, type RemotingProxyOptions } from '../remoting-proxy.ts'

const PROXY_PORT = 8080
export const PROXY: string = proxyAddress(1)
/** The timeout of Java's synchronous requests. */
export const TIMEOUT_MS = 3000

export function proxyHost(number: number): string {
  return `10.0.3.${number}`
}

export function proxyAddress(number: number): string {
  return `${proxyHost(number)}:${PROXY_PORT}`
}

/** Adds the name of the broker to a request, as Java does. */
export function named(brokerName: string, request: ClientRequest): ClientRequest {
  const field = request.code === RequestCode.SEND_MESSAGE_V2 ? 'n' : 'bname'
  return { ...request, fields: new Map(request.fields).set(field, brokerName) }
}

export function sendTo(brokerName: string, body: string | Buffer = 'x'): ClientRequest {
  return named(brokerName, sendRequest({}, body))
}

export function pullFrom(brokerName: string, queueOffset = 0, suspendMs = 0): ClientRequest {
  return named(brokerName, pullRequest({ queueOffset, suspendMs }))
}

/** Real brokers behind remoting proxies, and clients that send single requests without retries. */
export class RelayWorld extends ServerWorld {
  proxy!: RemotingProxy
  readonly nodes: BrokerNode[] = []
  private clients = 0

  constructor(options: ServerOptions = {}) {
    super(60, options)
  }

  get nowMs(): number {
    return this.world.clock.monotonicMs()
  }

  get leader(): BrokerNode {
    return this.nodes.find(isLeader)!
  }

  /** Starts a NameServer, the masters broker-1, broker-2, … and a proxy. */
  async start(masters: number, ...proxy: Parameters<RelayWorld['startProxy']>): Promise<this> {
    await this.startNameServer()
    for (let i = 1; i <= masters; i++) await this.addBroker({ brokerName: `broker-${i}` })
    await this.startProxy(...proxy)
    return this
  }

  async addBroker(values: Partial<BrokerConfigValues>): Promise<BrokerNode> {
    const node = this.node(brokerHost(this.nodes.length + 1), values)
    this.nodes.push(node)
    await node.start()
    await this.pass(500)
    return node
  }

  /** Adds three brokers named `group`. */
  async addRaftGroup(values: Partial<BrokerConfigValues> = {}): Promise<void> {
    const ids = [1, 2, 3].map((place) => this.nodes.length + place)
    const dLegerPeers = ids.map((id) => `n${id}-${brokerHost(id)}:40911`).join(';')
    const group = { brokerName: 'group', enableDLegerCommitLog: true, dLegerPeers }
    for (const id of ids) await this.addBroker({ ...group, ...values, dLegerSelfId: `n${id}` })
    await this.until(() => this.nodes.some(isLeader))
    await this.pass(1000)
  }

  async startProxy(
    options: Partial<RemotingProxyOptions> & { inner?: SigningCredentials } = {},
    number = 1,
  ): Promise<RemotingProxy> {
    const host = proxyHost(number)
    const env = this.world.host(host).boot()
    const limits = {
      connectionsMax: 100,
      connectionsPerAddressMax: 100,
      connectionMemoryMax: 96 * 2 ** 20,
    }
    const all = { ...limits, accessAddress: '', nameServers: () => this.nameservers, ...options }
    const proxy = new RemotingProxy(all, { env, log: this.log, inner: options.inner })
    await this.settle(proxy.start())
    env.net.listen(
      { host, port: PROXY_PORT },
      (socket) => void proxy.accept(socket),
      () => {},
    )
    this.proxy = proxy
    return proxy
  }

  /** Returns a client on the machine 10.0.2.1, 10.0.2.2, … */
  client(
    options: { registry?: HandlerRegistry; user?: SigningCredentials; language?: number } = {},
  ): RemotingClient {
    const { language = 0, registry = new HandlerRegistry(), user } = options
    const env = this.world.host(`10.0.2.${++this.clients}`).boot()
    const signer = user === undefined ? null : new ServerSigner(user)
    return new RemotingClient({ language }, { env, log: silentLogger, registry, signer })
  }

  ask(client: RemotingClient, request: ClientRequest, address: string = PROXY): Promise<Response> {
    return this.settle(client.invoke(address, request, TIMEOUT_MS))
  }

  /** Rejects unless the request succeeds. */
  async call(
    client: RemotingClient,
    request: ClientRequest,
    address: string = PROXY,
  ): Promise<Response> {
    const response = await this.ask(client, request, address)
    if (response.code === ResponseCode.SUCCESS) return response
    throw new Error(`${response.code}: ${response.remark}`)
  }

  async route(client: RemotingClient, topic = 'orders'): Promise<TopicRouteData> {
    const request = {
      code: RequestCode.GET_ROUTEINFO_BY_TOPIC,
      fields: new Map([['topic', topic]]),
    }
    const route = decodeBody(TopicRouteData, (await this.call(client, request)).body)
    if (isMalformed(route)) throw new Error(route.detail)
    return route
  }

  async members(client: RemotingClient, address: string = PROXY): Promise<string[]> {
    const request = {
      code: RequestCode.GET_CONSUMER_LIST_BY_GROUP,
      fields: new Map([['consumerGroup', 'g']]),
    }
    const list = decodeBody(
      GetConsumerListByGroupResponseBody,
      (await this.call(client, request, address)).body,
    )
    if (isMalformed(list)) throw new Error(list.detail)
    return list.consumerIdList.toSorted()
  }

  /** The client ids that a broker has registered in a group. */
  membersAt({ services }: BrokerNode, group = 'g'): string[] {
    return (services.consumers.get(group)?.directChannels() ?? [])
      .map(({ clientId }) => clientId)
      .sort()
  }

  metric(name: string): number {
    const samples = [...this.proxy.metrics()].filter(
      (one) => one.name === `apogee_proxy_remoting_${name}`,
    )
    return samples.reduce((sum, { value }) => sum + value, 0)
  }
}
