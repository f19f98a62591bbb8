import { compareText, shellWord } from '@apogee/base'
import {
  type ConsumeFromWhere,
  ConsumerConnection,
  type ConsumeType,
  GetConsumerConnectionListRequestHeader,
  GetConsumerRunningInfoRequestHeader,
  GetProducerConnectionListRequestHeader,
  type MessageModel,
  ProducerConnection,
  RequestCode,
  ResponseCode,
  type SubscriptionData,
} from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../admin-error.ts'
import type { AdminTransport } from '../transport/admin-transport.ts'
import { type Answers, askEach, askServers, orNull } from './answers.ts'
import type { BrokerOperations } from './broker-operations.ts'
import type { ClusterOperations } from './cluster-operations.ts'
import { parseRunningInfo, type RunningInfo } from './running-info.ts'
import type { TopicOperations } from './topic/topic-operations.ts'
import type { BrokerTarget, Where } from './where.ts'

/** A client as brokers know it. */
export interface ConnectedClient {
  readonly clientId: string
  /** "ip:port" of its socket at the first broker that named it. */
  readonly clientAddr: string
  readonly language: string
  /** Ordinal of MQVersion. */
  readonly version: number
  /** Addresses of the brokers that it is connected to. */
  readonly brokers: readonly string[]
  /** The addresses of the live consumers that use this client id, if a broker has found several. */
  readonly duplicateAddrs?: readonly string[] | undefined
}

export interface ConnectedProducer extends ConnectedClient {
  readonly producerGroup: string
  /** When its last heartbeat came, milliseconds. */
  readonly lastUpdateMs: number
}

/** The connections of a consumer group, to all brokers together. */
export interface GroupConnections {
  readonly group: string
  readonly clients: readonly ConnectedClient[]
  /** The subscriptions of the group, one for each topic. Where brokers have different ones, this is the newest. */
  readonly subscriptions: readonly SubscriptionData[]
  readonly consumeType: ConsumeType | null
  readonly messageModel: MessageModel | null
  readonly consumeFromWhere: ConsumeFromWhere | null
}

/** Time for the answer of a consumer, milliseconds. It comes through a broker, which waits ten seconds for the consumer. */
const ANSWER_MS = 12_000

/** Finds the clients that are connected to brokers, and asks them about themselves. */
export class ClientOperations {
  private readonly transport: AdminTransport
  private readonly cluster: ClusterOperations
  private readonly brokers: BrokerOperations
  private readonly topics: TopicOperations

  constructor(
    transport: AdminTransport,
    cluster: ClusterOperations,
    brokers: BrokerOperations,
    topics: TopicOperations,
  ) {
    this.transport = transport
    this.cluster = cluster
    this.brokers = brokers
    this.topics = topics
  }

  /**
   * Returns a group's online consumers (GET_CONSUMER_CONNECTION_LIST). Queries each master, or a slave if the master is
   * down. `clients` is empty if no consumer is online.
   */
  async consumers(
    group: string,
    where: Where = {},
  ): Promise<GroupConnections & Pick<Answers<never>, 'problems'>> {
    return this.consumersAt(group, await this.cluster.readers(where))
  }

  /** Like `consumers`, for many groups: the caller looks up the brokers once and passes them as `targets`. */
  async consumersAt(
    group: string,
    targets: readonly BrokerTarget[],
  ): Promise<GroupConnections & Pick<Answers<never>, 'problems'>> {
    const { results, problems } = await askServers(targets, async ({ address }) => ({
      address,
      info: await this.connectionOrNull(address, group),
    }))
    return { ...mergedConnections(group, results), problems }
  }

  /**
   * Returns one consumer's running info, through a broker that it is connected to (GET_CONSUMER_RUNNING_INFO). Rejects
   * with ADMIN_CONSUMER_NOT_ONLINE when the consumer is not connected, ADMIN_REFUSED when it does not respond.
   */
  async runningInfo(
    group: string,
    client: ConnectedClient,
    jstack = false,
    timeoutMs: number = ANSWER_MS,
  ): Promise<RunningInfo> {
    const address = client.brokers[0]
    if (address === undefined) throw notOnline(group, client.clientId)
    const { body } = await this.transport.call(address, {
      code: RequestCode.GET_CONSUMER_RUNNING_INFO,
      header: GetConsumerRunningInfoRequestHeader,
      values: { consumerGroup: group, clientId: client.clientId, jstackEnable: jstack },
      timeoutMs,
    })
    return parseRunningInfo(body, client.clientId, address)
  }

  /** Returns the running info of each of these consumers. Those that do not respond are in `problems`. */
  async runningInfos(
    group: string,
    clients: readonly ConnectedClient[],
    jstack = false,
  ): Promise<Answers<RunningInfo>> {
    return askEach(
      clients,
      ({ clientId }) => clientId,
      (client) => this.runningInfo(group, client, jstack),
    )
  }

  /**
   * Returns the producers of a group that are connected to a topic's brokers (GET_PRODUCER_CONNECTION_LIST). Rejects with
   * ADMIN_TOPIC_NOT_FOUND, or with ADMIN_GROUP_NOT_FOUND when there is no such producer.
   */
  async producers(producerGroup: string, topic: string): Promise<Answers<ConnectedClient>> {
    const targets = await this.topics.brokersOf(topic)
    const request = {
      code: RequestCode.GET_PRODUCER_CONNECTION_LIST,
      header: GetProducerConnectionListRequestHeader,
      values: { producerGroup },
    }
    const { results, problems } = await askServers(targets, async ({ address }) => {
      const info = await orNull(
        this.transport.callBody(address, request, ProducerConnection),
        ResponseCode.SYSTEM_ERROR,
      )
      return { address, connections: info?.connectionSet ?? [] }
    })
    const clients = new Map<string, ConnectedClient>()
    for (const { address, connections } of results) {
      for (const one of connections) addClient(clients, one, address)
    }
    if (clients.size === 0 && problems.length === 0) {
      const message = `no producer of group ${producerGroup} is connected to a broker of ${topic}`
      const hint = '`apogee producer list` shows the connected producers'
      throw new AdminError(AdminErrorCode.GROUP_NOT_FOUND, message, { hint })
    }
    return { results: [...clients.values()], problems }
  }

  /** Returns all connected producers, sorted by group and client (GET_ALL_PRODUCER_INFO). */
  async allProducers(where: Where = {}): Promise<Answers<ConnectedProducer>> {
    const { results, problems } = await askServers(
      await this.cluster.targets(where),
      async ({ address }) => ({ address, ...(await this.brokers.producers(address)) }),
    )
    const all = new Map<string, ConnectedProducer>()
    for (const { address, data } of results) {
      for (const [producerGroup, infos] of data) {
        for (const { clientId, remoteIP, language, version, lastUpdateTimestamp } of infos) {
          const key = `${producerGroup} ${clientId}`
          const known = all.get(key)
          all.set(key, {
            producerGroup,
            clientId,
            clientAddr: known?.clientAddr ?? remoteIP.replace(/^\//, ''),
            language,
            version,
            brokers: [...(known?.brokers ?? []), address],
            lastUpdateMs: Math.max(known?.lastUpdateMs ?? 0, lastUpdateTimestamp),
          })
        }
      }
    }
    const sorted = [...all.values()].sort(
      (a, b) =>
        compareText(a.producerGroup, b.producerGroup) || compareText(a.clientId, b.clientId),
    )
    return { results: sorted, problems }
  }

  /** Returns the members of a group that are connected to one broker; null when there are none. */
  private connectionOrNull(address: string, group: string): Promise<ConsumerConnection | null> {
    const request = {
      code: RequestCode.GET_CONSUMER_CONNECTION_LIST,
      header: GetConsumerConnectionListRequestHeader,
      values: { consumerGroup: group },
    }
    return orNull(
      this.transport.callBody(address, request, ConsumerConnection),
      ResponseCode.CONSUMER_NOT_ONLINE,
    )
  }
}

/** Merges what brokers report about the members of a group. `info` is null where it has none. */
export function mergedConnections(
  group: string,
  results: readonly { address: string; info: ConsumerConnection | null }[],
): GroupConnections {
  const clients = new Map<string, ConnectedClient>()
  const subscriptions = new Map<string, SubscriptionData>()
  let mode: Pick<GroupConnections, 'consumeType' | 'messageModel' | 'consumeFromWhere'> = {
    consumeType: null,
    messageModel: null,
    consumeFromWhere: null,
  }
  for (const { address, info } of results) {
    if (info === null) continue
    const { consumeType, messageModel, consumeFromWhere } = info
    mode = { consumeType, messageModel, consumeFromWhere }
    for (const one of info.connectionSet) addClient(clients, one, address)
    for (const [topic, data] of info.subscriptionTable) {
      const known = subscriptions.get(topic)
      if (known === undefined || known.subVersion < data.subVersion) {
        subscriptions.set(topic, data)
      }
    }
  }
  return {
    group,
    clients: [...clients.values()].sort((a, b) => compareText(a.clientId, b.clientId)),
    subscriptions: [...subscriptions.values()].sort((a, b) => compareText(a.topic, b.topic)),
    ...mode,
  }
}

function addClient(
  clients: Map<string, ConnectedClient>,
  one: Omit<ConnectedClient, 'brokers'>,
  address: string,
): void {
  const { clientId, clientAddr, duplicateAddrs, language, version } = one
  const known = clients.get(clientId) ?? { clientId, clientAddr, language, version, brokers: [] }
  clients.set(clientId, {
    ...known,
    ...(duplicateAddrs && { duplicateAddrs }),
    brokers: [...known.brokers, address],
  })
}

/** The error for a client that is not connected. */
export function notOnline(group: string, clientId?: string): AdminError {
  const who =
    clientId === undefined ? `no consumer of group ${group}` : `client ${clientId} of ${group}`
  const hint =
    clientId === undefined
      ? 'start a consumer of the group, and check that it uses this group name'
      : `\`apogee group clients ${shellWord(group)}\` shows the connected consumers`
  return new AdminError(
    AdminErrorCode.CONSUMER_NOT_ONLINE,
    clientId === undefined ? `${who} is online` : `${who} is not online`,
    { hint },
  )
}
