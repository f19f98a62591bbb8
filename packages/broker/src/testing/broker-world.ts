import { silentLogger } from '@apogee/base'
import type { Env } from '@apogee/env'
import type { SimHost } from '@apogee/env/sim'
import {
  type BodyCodec,
  encodeBody,
  encodeHeader,
  formatProperties,
  type HeaderInput,
  type HeaderTable,
} from '@apogee/protocol'
import { type ClientRequest, RemotingClient, type Response } from '@apogee/remoting'
import type { Broker, BrokerPorts } from '../broker.ts'
import type { BrokerConfigValues } from '../config/config-table.ts'
import { heartbeatRequest, pullRequest, sendRequest } from './requests.ts'
import { type BrokerNode, ServerWorld } from './server-world.ts'

const HOST = '10.0.0.1'

/** One broker without a NameServer, and clients that send requests to it. */
export class BrokerWorld extends ServerWorld {
  readonly host: SimHost
  private readonly only: BrokerNode

  constructor(seed: number, values: Partial<BrokerConfigValues> = {}) {
    super(seed, { nameServers: [], values })
    this.only = this.node(HOST)
    this.host = this.only.simHost
  }

  get broker(): Broker | null {
    return this.only.broker
  }

  get env(): Env | null {
    return this.only.env
  }

  get ports(): BrokerPorts | null {
    return this.only.ports
  }

  get address(): string {
    return `${HOST}:${this.ports!.port}`
  }

  start(): Promise<Broker> {
    return this.only.start()
  }

  stop(): Promise<void> {
    return this.only.stop(1000)
  }

  /** Creates a client on a machine of its own. `serializeType`: 0 writes JSON headers, 1 binary ones. */
  client(address: string, serializeType: 0 | 1 = 0): RemotingClient {
    const env = this.world.host(address).boot()
    return new RemotingClient({ serializeType }, { env, log: silentLogger })
  }

  call<T extends HeaderTable>(
    client: RemotingClient,
    code: number,
    table: T,
    header: HeaderInput<T>,
    body?: Buffer,
    timeoutMs = 40_000,
  ): Promise<Response> {
    const fields = encodeHeader(table, header)
    const request = body === undefined ? { code, fields } : { code, fields, body }
    return this.ask(client, request, timeoutMs)
  }

  /** Sends a request whose fields are encoded already. */
  ask(client: RemotingClient, request: ClientRequest, timeoutMs = 40_000): Promise<Response> {
    return this.settle(client.invoke(this.address, request, timeoutMs))
  }

  callBody<B>(
    client: RemotingClient,
    code: number,
    codec: BodyCodec<B>,
    value: B,
  ): Promise<Response> {
    return this.call(client, code, {}, {}, encodeBody(codec, value))
  }

  send(
    client: RemotingClient,
    topic: string,
    body: string,
    options: { queueId?: number; properties?: [string, string][] } = {},
  ): Promise<Response> {
    const { queueId = 0, properties = [] } = options
    const bornTimestamp = this.world.clock.wallMs()
    const changes = { topic, queueId, bornTimestamp, properties: formatProperties(properties) }
    return this.ask(client, sendRequest(changes, body))
  }

  pull(
    client: RemotingClient,
    group: string,
    topic: string,
    options: { queueId?: number; offset?: number; subscription?: string; suspendMs?: number } = {},
  ): Promise<Response> {
    const { offset = 0, ...rest } = options
    const changes = { consumerGroup: group, topic, queueOffset: offset, ...rest }
    return this.ask(client, pullRequest(changes))
  }

  heartbeat(
    client: RemotingClient,
    clientID: string,
    group: string,
    topic: string,
  ): Promise<Response> {
    const beat = { clientId: clientID, group, topic, producerGroup: 'p' }
    return this.ask(client, heartbeatRequest(beat))
  }
}
