import { isMalformed, silentLogger } from '@apogee/base'
import { type SimEnv, simEnv } from '@apogee/env/sim'
import {
  decodeBody,
  HeartbeatData,
  HeartbeatRequestHeader,
  RequestCode,
  UnregisterClientRequestHeader,
} from '@apogee/protocol'
import { HandlerRegistry, handler, RemotingServer, success } from '@apogee/remoting'
import { BrokerHeartbeats } from '../clients/broker-heartbeats.ts'
import { consumerOf } from '../clients/client-consumer.ts'
import { type Client, ClientTable } from '../clients/client-table.ts'
import { proxyLimitDefaults } from '../options.ts'
import { Remote } from '../remote/remote.ts'
import type { TopicRoute } from '../routes/topic-route.ts'
import type { Topics } from '../routes/topics.ts'
import { TestCall } from './test-call.ts'

export const BROKER = '127.0.0.1:10911'

interface Heard {
  readonly client: string
  readonly atMs: number
  /** The groups in the heartbeat, or those that the client leaves, such as `producer orders`. */
  readonly groups: readonly string[]
  readonly leaves: boolean
}

/** The heartbeats of a proxy, and a broker that only notes what it hears. */
export class HeartbeatWorld {
  readonly env: SimEnv = simEnv(1)
  readonly heard: Heard[] = []
  /** The addresses to which connections were opened, one entry for each connection. */
  readonly opened: string[] = []
  readonly clients: ClientTable
  readonly remote: Remote
  /** The route of each topic. */
  route: TopicRoute = routeTo(BROKER)
  /** Whether routes are forgotten as soon as they are found. */
  forgetsRoutes = false
  /** The warnings of the heartbeats. */
  readonly warnings: object[] = []
  /** Number of routes that were asked for. */
  looks = 0
  private readonly heartbeats: BrokerHeartbeats

  constructor() {
    const { clock } = this.env
    this.clients = new ClientTable({ ...proxyLimitDefaults, clientIdleMs: 3_600_000 }, clock)
    this.remote = new Remote(() => [], 3_000, {
      env: this.env,
      log: silentLogger,
      registry: new HandlerRegistry(),
      opened: (connection) => {
        this.opened.push(connection.name)
        this.heartbeats.opened(connection)
      },
    })
    const topics = {
      peek: () => (this.forgetsRoutes ? undefined : this.route),
      get: () => {
        this.looks++
        return Promise.resolve(this.route)
      },
      latest: () => Promise.resolve(this.route),
    } as unknown as Topics
    this.heartbeats = new BrokerHeartbeats({
      clock,
      log: { ...silentLogger, warn: (fields: object) => this.warnings.push(fields) },
      remote: () => this.remote,
      topics: () => topics,
    })
    this.clients.onChanged = (client) => this.heartbeats.changed(client)
    this.clients.onGone = (client) => this.heartbeats.gone(client)
  }

  /** Starts the broker. One that `takesAll` keeps several clients for a connection. */
  async startBroker(takesAll: boolean, port = 10_911): Promise<RemotingServer> {
    const common = { lane: 'heartbeat' } as const
    const registry = new HandlerRegistry().add(
      handler({
        ...common,
        code: RequestCode.HEART_BEAT,
        header: HeartbeatRequestHeader,
        handle: ({ body }) => {
          const data = decodeBody(HeartbeatData, body)
          if (isMalformed(data)) throw new Error(data.detail)
          const producers = data.producerDataSet.map(({ groupName }) => `producer ${groupName}`)
          const consumers = data.consumerDataSet.map(({ groupName }) => `consumer ${groupName}`)
          this.hears(data.clientID, [...producers, ...consumers], false)
          const fields = new Map([['IS_SUPPORT_PROXIED_CLIENTS', String(takesAll)]])
          return { ...success(), fields }
        },
      }),
      handler({
        ...common,
        code: RequestCode.UNREGISTER_CLIENT,
        header: UnregisterClientRequestHeader,
        handle: ({ header: { clientID, consumerGroup, producerGroup } }) => {
          const group =
            producerGroup === null ? `consumer ${consumerGroup}` : `producer ${producerGroup}`
          this.hears(clientID, [group], true)
          return success()
        },
      }),
    )
    const options = { host: '127.0.0.1', port }
    const server = new RemotingServer(options, { env: this.env, log: silentLogger, registry })
    const started = server.start()
    this.env.clock.runFor(10)
    await started
    return server
  }

  produces(id: string, ...topics: string[]): Client {
    const client = this.admit(id)
    this.clients.publishes(client, topics)
    return client
  }

  consumes(id: string, group: string): Client {
    const client = this.admit(id)
    const entry = { topic: 't' }
    this.clients.consumes(client, consumerOf(group, undefined, [entry], 1))
    return client
  }

  /** Returns what the broker has heard since the last call, as text. */
  news(): string[] {
    return this.heard
      .splice(0)
      .map(({ client, groups, leaves }) => `${client}${leaves ? ' leaves' : ''}: ${groups.join()}`)
  }

  private admit(id: string): Client {
    return this.clients.admit(new TestCall(() => ({ message() {} }), { client: id }))
  }

  private hears(client: string, groups: string[], leaves: boolean): void {
    this.heard.push({ client, groups, leaves, atMs: this.env.clock.monotonicMs() })
  }
}

/** A route of which the heartbeats see only the addresses. */
export function routeTo(...addresses: string[]): TopicRoute {
  const byName = new Map(addresses.map((address, i) => [`broker-${i}`, address]))
  return { addresses: byName } as unknown as TopicRoute
}
