import { silentLogger } from '@apogee/base'
import type { Broker, BrokerConfigValues } from '@apogee/broker'
import {
  BROKER_PORT,
  type BrokerNode,
  brokerHost,
  isLeader,
  ServerWorld,
} from '@apogee/broker/testing'
import {
  CreateTopicRequestHeader,
  encodeBody,
  encodeHeader,
  PermName,
  RequestCode,
  SendMessageRequestHeaderV2,
  SubscriptionGroupConfig,
} from '@apogee/protocol'
import { RemotingClient, type Response } from '@apogee/remoting'
import type { ProxyAccess } from '../access/guarded-call.ts'
import type { ProxyOptions } from '../options.ts'
import { createProxy, type GrpcProxy } from '../proxy.ts'
import { defaultGroupConfig } from '../routes/groups.ts'
import { accessOfBroker } from './access-calls.ts'
import {
  type AckMessageResponse,
  type ChangeInvisibleDurationResponse,
  ClientType,
  Code,
  decodeAckMessageResponse,
  decodeChangeInvisibleDurationResponse,
  decodeReceiveMessageResponse,
  decodeSendMessageResponse,
  Encoding,
  encodeAckMessageRequest,
  encodeChangeInvisibleDurationRequest,
  encodeReceiveMessageRequest,
  encodeSendMessageRequest,
  encodeTelemetryCommand,
  type Message,
  MessageType,
  Permission,
  type ReceiveMessageRequest,
  type SendMessageResponse,
  type Settings,
  type Status,
  type SystemProperties,
} from './client-proto.ts'
import { TestCall } from './test-call.ts'

export const PROXY_HOST = '10.0.2.1'
const ADMIN_HOST = '10.0.2.2'

interface Received {
  status: Status
  messages: Message[]
}

/** A proxy in front of real brokers, all simulated. The methods call it as clients do. */
export class ProxyWorld extends ServerWorld {
  /** The proxy that gets the next calls. */
  proxy!: GrpcProxy
  /** Further headers of the next calls. */
  headers: Readonly<Record<string, string>> = {}
  /** The brokers that `start` has started. */
  readonly started: Broker[] = []
  /** The access control of the next proxy. `start` takes that of the first broker. */
  access: ProxyAccess | undefined
  private admin!: RemotingClient
  private masters: number[] = []
  private sent = 0

  async start(
    options: Partial<ProxyOptions> = {},
    values: Partial<BrokerConfigValues> = {},
    brokers = 1,
  ): Promise<this> {
    await this.startNameServer()
    for (let i = 1; i <= brokers; i++) this.started.push(await this.startBroker(i, values))
    this.masters = this.started.map((_, index) => index + 1)
    const env = this.world.host(ADMIN_HOST).boot()
    const control = this.started[0]?.services?.access ?? null
    if (control !== null) this.access = accessOfBroker(control)
    this.admin = new RemotingClient({}, { env, log: silentLogger, signer: control?.signer ?? null })
    this.startProxy(options)
    return this
  }

  /** Adds a Raft group to a world without brokers. `createTopic` then uses its leader. */
  async addRaftGroup(): Promise<BrokerNode[]> {
    const ids = [1, 2, 3]
    const dLegerPeers = ids.map((id) => `n${id}-${brokerHost(id)}:40911`).join(';')
    const group = { brokerName: 'group', enableDLegerCommitLog: true, dLegerPeers }
    const nodes = ids.map((id) => this.node(brokerHost(id), { ...group, dLegerSelfId: `n${id}` }))
    for (const node of nodes) await node.start()
    await this.until(() => nodes.some(isLeader))
    await this.pass(1000)
    this.masters.push(nodes.findIndex(isLeader) + 1)
    return nodes
  }

  /** Starts the proxy, for the first time or again. */
  startProxy(options: Partial<ProxyOptions> = {}, host: string = PROXY_HOST): void {
    const env = this.world.host(host).boot()
    const nameServers = (): string[] => this.nameservers
    this.proxy = createProxy(
      { nameServers, ...options },
      { env, log: this.log, access: this.access },
    )
  }

  /** Creates a topic on all brokers. */
  async createTopic(topic: string, messageType = '', queues = 4): Promise<void> {
    const fields = encodeHeader(CreateTopicRequestHeader, {
      topic,
      defaultTopic: 'TBW102',
      readQueueNums: queues,
      writeQueueNums: queues,
      perm: PermName.READ | PermName.WRITE,
      topicFilterType: 'SINGLE_TAG',
      topicSysFlag: 0,
      order: false,
      attributes: messageType === '' ? '' : `+message.type=${messageType}`,
    })
    await this.tellBrokers(RequestCode.UPDATE_AND_CREATE_TOPIC, fields)
    await this.pass(500)
  }

  /** Creates a group on all brokers. */
  createGroup(groupName: string, changes: Partial<SubscriptionGroupConfig>): Promise<void> {
    const config = { ...defaultGroupConfig, groupName, ...changes }
    const body = encodeBody(SubscriptionGroupConfig, config)
    return this.tellBrokers(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, new Map(), body)
  }

  call(
    method: string,
    pieces: readonly Uint8Array[],
    client = 'client',
    timeoutMs = 30_000,
  ): TestCall {
    const deadlineMs = this.nowMs + timeoutMs
    return this.open(method, client, deadlineMs).write(pieces)
  }

  /** Lets time pass until the server has ended the call. */
  async ended(call: TestCall): Promise<TestCall> {
    await this.until(() => !call.open, 60_000, 5)
    return call
  }

  async send(
    topic: string,
    system: Partial<SystemProperties> = {},
    text = 'hello',
    client = 'producer',
  ): Promise<SendMessageResponse> {
    const message = this.message(topic, system, text)
    const pieces = encodeSendMessageRequest({ messages: [message] })
    const call = await this.ended(this.call('SendMessage', pieces, client))
    return call.read(decodeSendMessageResponse)[0]!
  }

  message(topic: string, system: Partial<SystemProperties> = {}, text = 'hello'): Message {
    this.sent++
    return {
      topic: { resourceNamespace: '', name: topic },
      userProperties: new Map([['color', 'blue']]),
      systemProperties: {
        keys: [],
        messageId: `ID${this.sent}`,
        bodyEncoding: Encoding.IDENTITY,
        messageType: MessageType.NORMAL,
        bornHost: 'here',
        storeHost: '',
        queueId: 0,
        ...system,
      },
      body: Buffer.from(text),
    }
  }

  receiving(
    topic: string,
    group: string,
    changes: Partial<ReceiveMessageRequest> = {},
    client = 'consumer',
  ): TestCall {
    const request: ReceiveMessageRequest = {
      group: { resourceNamespace: '', name: group },
      messageQueue: {
        topic: { resourceNamespace: '', name: topic },
        id: -1,
        permission: Permission.READ,
        acceptMessageTypes: [],
      },
      batchSize: 32,
      invisibleDuration: 10_000,
      longPollingTimeout: 5_000,
      autoRenew: false,
      ...changes,
    }
    return this.call('ReceiveMessage', encodeReceiveMessageRequest(request), client)
  }

  async receive(
    topic: string,
    group: string,
    changes: Partial<ReceiveMessageRequest> = {},
    client = 'consumer',
  ): Promise<Received> {
    return received(await this.ended(this.receiving(topic, group, changes, client)))
  }

  async ack(topic: string, group: string, ...messages: Message[]): Promise<AckMessageResponse> {
    const entries = messages.map(({ systemProperties }) => ({
      messageId: systemProperties!.messageId,
      receiptHandle: systemProperties!.receiptHandle!,
    }))
    const pieces = encodeAckMessageRequest({
      topic: { resourceNamespace: '', name: topic },
      group: { resourceNamespace: '', name: group },
      entries,
    })
    const call = await this.ended(this.call('AckMessage', pieces, 'consumer'))
    return call.read(decodeAckMessageResponse)[0]!
  }

  /** Changes the invisible time of a message, as consumers do with one that has failed. */
  async postpone(
    group: string,
    message: Message,
    ms: number,
  ): Promise<ChangeInvisibleDurationResponse> {
    const pieces = encodeChangeInvisibleDurationRequest({
      topic: message.topic,
      group: { resourceNamespace: '', name: group },
      receiptHandle: message.systemProperties!.receiptHandle!,
      messageId: message.systemProperties!.messageId,
      invisibleDuration: ms,
    })
    const call = await this.ended(this.call('ChangeInvisibleDuration', pieces, 'consumer'))
    return call.read(decodeChangeInvisibleDurationResponse)[0]!
  }

  /** Stores a message at one broker, as a producer of the remoting protocol does. */
  async store(topic: string, body: string | Uint8Array, broker = 1, sysFlag = 0): Promise<void> {
    const fields = encodeHeader(SendMessageRequestHeaderV2, {
      producerGroup: 'producers',
      topic,
      defaultTopic: 'TBW102',
      defaultTopicQueueNums: 4,
      queueId: 0,
      sysFlag,
      bornTimestamp: 0,
      flag: 0,
    })
    const answer = await this.askBroker(
      RequestCode.SEND_MESSAGE_V2,
      fields,
      Buffer.from(body),
      broker,
    )
    if (answer.code !== 0) throw new Error(answer.remark ?? 'refused')
  }

  /** Opens the telemetry stream of a client, which sends its settings. */
  async connect(client: string, settings: Partial<Settings>): Promise<TestCall> {
    const call = this.open('Telemetry', client)
    const own = { clientType: ClientType.PRODUCER, clientProperties: new Map(), ...settings }
    call.write(encodeTelemetryCommand({ settings: own }))
    await this.until(() => call.answers.length > 0 || !call.open)
    return call
  }

  get nowMs(): number {
    return this.world.clock.monotonicMs()
  }

  private open(method: string, client: string, deadlineMs?: number): TestCall {
    const service = this.proxy.service.get(`/apache.rocketmq.v2.MessagingService/${method}`)!
    const setup = { client, headers: this.headers }
    return new TestCall(service, deadlineMs === undefined ? setup : { ...setup, deadlineMs })
  }

  /** Sends a request of the remoting protocol to a broker, as operators do, and lets time pass until the answer comes. */
  askBroker(
    code: number,
    fields: Map<string, string>,
    body?: Buffer,
    broker = 1,
  ): Promise<Response> {
    return this.settle(this.requestBroker(code, fields, body, broker))
  }

  /** Like `askBroker`, but lets no time pass. */
  requestBroker(
    code: number,
    fields: Map<string, string>,
    body?: Buffer,
    broker = 1,
  ): Promise<Response> {
    const address = `${brokerHost(broker)}:${BROKER_PORT}`
    const request = body === undefined ? { code, fields } : { code, fields, body }
    return this.admin.invoke(address, request, 12_000)
  }

  private async tellBrokers(
    code: number,
    fields: Map<string, string>,
    body?: Buffer,
  ): Promise<void> {
    for (const i of this.masters) {
      const response = await this.askBroker(code, fields, body, i)
      if (response.code !== 0) throw new Error(response.remark ?? 'refused')
    }
  }
}

/** Returns what a call of ReceiveMessage has brought so far. */
export function received(call: TestCall): Received {
  const answers = call.read(decodeReceiveMessageResponse)
  const status = answers.find((it) => it.status !== undefined)?.status
  const messages = answers.flatMap(({ message }) => (message === undefined ? [] : [message]))
  return { status: status ?? { code: Code.CODE_UNSPECIFIED, message: '' }, messages }
}

/** Returns the bodies as text, sorted. */
export function textsOf(messages: readonly Message[]): string[] {
  return messages.map(({ body }) => body.toString()).sort()
}
