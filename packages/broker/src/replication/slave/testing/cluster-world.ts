import { isMalformed, silentLogger } from '@apogee/base'
import {
  DeleteTopicRequestHeader,
  decodeBody,
  encodeHeader,
  GetRouteInfoRequestHeader,
  type HeaderInput,
  type HeaderTable,
  QueryConsumerOffsetRequestHeader,
  RequestCode,
  ResponseCode,
  TopicRouteData,
  UpdateConsumerOffsetRequestHeader,
} from '@apogee/protocol'
import { type ClientRequest, RemotingClient, type Response } from '@apogee/remoting'
import type { BrokerConfigValues } from '../../../config/config-table.ts'
import { pullRequest, sendRequest, textsOf, topicRequest } from '../../../testing/requests.ts'
import { type BrokerNode, NAMESRV_PORT, ServerWorld } from '../../../testing/server-world.ts'

export type { BrokerNode }

/** Even smaller files, permission for slaves to connect, and the interval between registrations that users have. */
const VALUES: Partial<BrokerConfigValues> = {
  mappedFileSizeCommitLog: 1024 * 1024,
  haAllowedPeers: '10.0.0.0/16',
  registerNameServerPeriod: 30_000,
}

/** NameServers, brokers and one client. */
export class ClusterWorld extends ServerWorld {
  readonly client: RemotingClient

  constructor(seed: number, nameServers: readonly string[] = ['10.0.9.1']) {
    super(seed, { nameServers, values: VALUES })
    const env = this.world.host('10.0.8.1').boot()
    this.client = new RemotingClient({}, { env, log: silentLogger })
  }

  /** Aborts the client's connection: a machine that lost power has not closed it, so the client would still use it. */
  override nodeStarts({ address }: BrokerNode): void {
    this.client.peek(address)?.abort('restarted')
  }

  slave(host: string, values: Partial<BrokerConfigValues> = {}): BrokerNode {
    return this.node(host, { brokerRole: 'SLAVE', brokerId: 1, ...values })
  }

  call<T extends HeaderTable>(
    address: string,
    code: number,
    table: T,
    header: HeaderInput<T>,
    body?: Buffer,
  ): Promise<Response> {
    const fields = encodeHeader(table, header)
    const request = body === undefined ? { code, fields } : { code, fields, body }
    return this.ask(address, request)
  }

  /** Sends a request whose fields are encoded already. */
  ask(address: string, request: ClientRequest, timeoutMs = 5000): Promise<Response> {
    return this.settle(this.client.invoke(address, request, timeoutMs))
  }

  send(node: BrokerNode, topic: string, body: string, queueId = 0): Promise<Response> {
    return this.ask(node.address, sendRequest({ topic, queueId }, body))
  }

  /**
   * Sends messages, so that offsets up to `count` are valid: a master that starts keeps none beyond the end of its queue.
   */
  async fill(node: BrokerNode, topic: string, count: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.send(node, topic, `old${i}`)
  }

  async texts(node: BrokerNode, topic: string, offset = 0, queueId = 0): Promise<string[]> {
    const request = pullRequest({ topic, queueId, queueOffset: offset })
    const pulled = await this.ask(node.address, request)
    return pulled.code === ResponseCode.SUCCESS ? textsOf(pulled) : []
  }

  /** Returns the bodies of all messages in a queue. */
  async allTexts(node: BrokerNode, topic: string, queueId = 0): Promise<string[]> {
    const all: string[] = []
    for (;;) {
      const some = await this.texts(node, topic, all.length, queueId)
      if (some.length === 0) return all
      all.push(...some)
    }
  }

  createTopic(node: BrokerNode, topic: string, queues = 4): Promise<Response> {
    return this.ask(node.address, topicRequest(topic, queues))
  }

  deleteTopic(node: BrokerNode, topic: string): Promise<Response> {
    const code = RequestCode.DELETE_TOPIC_IN_BROKER
    return this.call(node.address, code, DeleteTopicRequestHeader, { topic })
  }

  async commit(node: BrokerNode, group: string, topic: string, offset: number): Promise<number> {
    const header = { consumerGroup: group, topic, queueId: 0, commitOffset: offset }
    const code = RequestCode.UPDATE_CONSUMER_OFFSET
    return (await this.call(node.address, code, UpdateConsumerOffsetRequestHeader, header)).code
  }

  /** Returns the group's offset in queue 0; −1 when it has none. */
  async offset(node: BrokerNode, group: string, topic: string): Promise<number> {
    const header = { consumerGroup: group, topic, queueId: 0, setZeroIfNotFound: false }
    const code = RequestCode.QUERY_CONSUMER_OFFSET
    const found = await this.call(node.address, code, QueryConsumerOffsetRequestHeader, header)
    return found.code === ResponseCode.SUCCESS ? Number(found.fields.get('offset')) : -1
  }

  /** Returns a NameServer's route for a topic; null when there is none. */
  async route(
    topic: string,
    nameServer: string = this.nameServerHosts[0]!,
  ): Promise<TopicRouteData | null> {
    const code = RequestCode.GET_ROUTEINFO_BY_TOPIC
    const address = `${nameServer}:${NAMESRV_PORT}`
    const answer = await this.call(address, code, GetRouteInfoRequestHeader, {
      topic,
      acceptStandardJsonOnly: true,
    })
    if (answer.code !== ResponseCode.SUCCESS) return null
    const route = decodeBody(TopicRouteData, answer.body)
    if (isMalformed(route)) throw new Error(route.detail)
    return route
  }
}
