import { isMalformed, silentLogger } from '@apogee/base'
import { heartbeatRequest, pullRequest, sendRequest } from '@apogee/broker/testing'
import type { ConnectOptions, Env } from '@apogee/env'
import { nodeEnv } from '@apogee/env/node'
import {
  decodeBody,
  decodeRecords,
  encodeHeader,
  formatProperties,
  GetRouteInfoRequestHeader,
  type HeaderInput,
  type HeaderTable,
  RequestCode,
  ResponseCode,
  TopicRouteData,
  UpdateConsumerOffsetRequestHeader,
} from '@apogee/protocol'
import { RemotingClient, type Response } from '@apogee/remoting'

const TIMEOUT_MS = 10_000

interface RawClientOptions {
  env?: Pick<Env, 'clock' | 'net'>
  tls?: NonNullable<ConnectOptions['tls']>
}

interface SendOptions {
  queueId?: number
  properties?: [string, string][]
  sysFlag?: number
  timeoutMs?: number
}

interface PullOptions {
  offset?: number
  queueId?: number
  suspendMs?: number
}

/** A small RocketMQ client for tests. Nearly every method sends one request. */
export class RawClient {
  private readonly remoting: RemotingClient

  constructor({ env = nodeEnv(), ...options }: RawClientOptions = {}) {
    this.remoting = new RemotingClient(options, { env, log: silentLogger })
  }

  async close(): Promise<void> {
    await this.remoting.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  call<T extends HeaderTable>(
    address: string,
    code: number,
    table: T,
    header: HeaderInput<T>,
  ): Promise<Response> {
    const fields = encodeHeader(table, header)
    return this.remoting.invoke(address, { code, fields }, TIMEOUT_MS)
  }

  send(
    address: string,
    topic: string,
    body: string,
    { properties = [], queueId = 0, sysFlag = 0, timeoutMs = TIMEOUT_MS }: SendOptions = {},
  ): Promise<Response> {
    const changes = {
      producerGroup: 'producers',
      topic,
      queueId,
      sysFlag,
      bornTimestamp: Date.now(),
      properties: formatProperties(properties),
    }
    return this.remoting.invoke(address, sendRequest(changes, body), timeoutMs)
  }

  /** Pulls once and returns the bodies of the messages. */
  async pull(address: string, topic: string, options: PullOptions): Promise<string[]> {
    return bodiesOf(await this.pullReply(address, topic, options))
  }

  /** Pulls once and returns the whole answer. */
  pullReply(
    address: string,
    topic: string,
    { offset = 0, queueId = 0, suspendMs = 0 }: PullOptions,
  ): Promise<Response> {
    const place = { topic, queueId, queueOffset: offset }
    const request = pullRequest({ consumerGroup: 'consumers', ...place, suspendMs })
    return this.remoting.invoke(address, request, suspendMs + TIMEOUT_MS)
  }

  /** Reads all messages in queue 0 and returns their bodies. */
  async pullAll(address: string, topic: string): Promise<string[]> {
    const bodies: string[] = []
    for (let offset = 0; ; ) {
      const reply = await this.pullReply(address, topic, { offset })
      if (reply.code !== ResponseCode.SUCCESS) return bodies
      bodies.push(...bodiesOf(reply))
      offset = Number(reply.fields.get('nextBeginOffset'))
    }
  }

  commit(address: string, topic: string, queueId: number, commitOffset: number): Promise<Response> {
    const header = { consumerGroup: 'consumers', topic, queueId, commitOffset }
    const code = RequestCode.UPDATE_CONSUMER_OFFSET
    return this.call(address, code, UpdateConsumerOffsetRequestHeader, header)
  }

  heartbeat(address: string, clientID: string, topic: string): Promise<Response> {
    const groups = { group: 'consumers', producerGroup: 'producers' }
    const request = heartbeatRequest({ clientId: clientID, topic, ...groups })
    return this.remoting.invoke(address, request, TIMEOUT_MS)
  }

  /** Changes a configuration with UPDATE_BROKER_CONFIG or UPDATE_NAMESRV_CONFIG, which take properties in the body. */
  update(address: string, code: number, properties: string): Promise<Response> {
    return this.remoting.invoke(address, { code, body: Buffer.from(properties) }, TIMEOUT_MS)
  }

  /** Reads a configuration with GET_BROKER_CONFIG or GET_NAMESRV_CONFIG, which answer with properties. */
  async config(address: string, code: number): Promise<string> {
    return (await this.remoting.invoke(address, { code }, TIMEOUT_MS)).body.toString()
  }

  /**
   * Asks a NameServer for the route of a topic. Returns the number of write queues by broker address; empty for an
   * unknown topic.
   */
  async route(nameserver: string, topic: string): Promise<Record<string, number>> {
    const code = RequestCode.GET_ROUTEINFO_BY_TOPIC
    const header = { topic, acceptStandardJsonOnly: true }
    const response = await this.call(nameserver, code, GetRouteInfoRequestHeader, header)
    if (response.code !== ResponseCode.SUCCESS) return {}
    const route = decodeBody(TopicRouteData, response.body)
    if (isMalformed(route)) throw new Error(route.detail)
    const queues = new Map(route.queueDatas.map((data) => [data.brokerName, data.writeQueueNums]))
    return Object.fromEntries(
      route.brokerDatas.map(({ brokerAddrs, brokerName }) => [
        brokerAddrs.get(0) ?? '',
        queues.get(brokerName) ?? 0,
      ]),
    )
  }

  /** Asks a NameServer for the addresses of the masters that have a topic. */
  async masters(nameserver: string, topic: string): Promise<string[]> {
    return Object.keys(await this.route(nameserver, topic))
  }
}

function bodiesOf({ body }: Response): string[] {
  const records = decodeRecords(body)
  if (isMalformed(records)) throw new Error(records.detail)
  return records.map((record) => Buffer.from(record.body).toString())
}
