// The cluster of one test file, and the requests that an operator or an uninvolved producer sends to it.
import { readdirSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Case, DELAY_MS, QUEUES } from '../../sim/combinations/dimensions.ts'
import type { Content, Group } from '../../sim/combinations/model.ts'
import { Cluster, SMALL_FILES } from '../harness/cluster.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { codes, type Fields, RawClient, waitForRoute } from '../harness/raw-client.ts'
import type { BrokerConf } from '../harness/target.ts'
import { until } from '../harness/until.ts'

/** The delay of every retry, except where the client chooses it. It is clearly more than the short TTL. */
export const RETRY_MS = 3000

const WAIT_MS = 60_000
const PROBE_INTERVAL_MS = 200
/** Go repeats a request after 3 s, and so does Java's internal producer. No setting changes that. */
const STALL_MS = 2500
const DELETE_EXPIRED_COMMITLOG = 329
const FILLER_TOPIC = 'Filler'
const FILLER_BYTES = 1 << 20
const FILLER: Content = { body: 'filler', tag: 'filler', keys: ['filler'], properties: {} }
const CONF: BrokerConf = {
  ...SMALL_FILES,
  messageDelayLevel: `1s ${DELAY_MS / 1000}s${` ${RETRY_MS / 1000}s`.repeat(16)}`,
  transactionTimeOut: 3000,
  transactionCheckInterval: 1000,
  // A producer can take 30 s to reconnect, which is more than 15 of these intervals.
  transactionCheckMax: 1000,
  // A client whose route lookup times out would otherwise use the queues of the default topic.
  autoCreateTopicEnable: false,
  enableMixedMessageType: true,
  // The default is too small for dozens of concurrent messages of 4 MiB.
  connectionMemoryMax: 1 << 30,
}

export class Servers {
  readonly cluster: Cluster
  /** The gRPC addresses of all brokers. */
  readonly endpoints: string
  /** When the broker last refused a request, as it does while its disk stalls, or took too long for the clients. */
  stalledMs = 0
  private readonly interruption: Case['interruption']
  private connection: Promise<RawClient> | null = null

  private constructor(cluster: Cluster, interruption: Case['interruption']) {
    this.cluster = cluster
    this.interruption = interruption
    this.endpoints = cluster.nodes.map(({ port }) => `127.0.0.1:${port + 2}`).join(';')
  }

  static async start(interruption: Case['interruption']): Promise<Servers> {
    const dir = temporaryFolder(`combinations-${interruption}`)
    const topology = interruption === 'failover' ? 'raft' : 'masters'
    const cluster = await Cluster.prepare({ dir, topology, conf: CONF })
    for (const node of cluster.nodes) node.set({ grpcServerPort: node.port + 2 })
    await cluster.startNodes()
    await cluster.createTopic(FILLER_TOPIC, 1)
    return new Servers(cluster, interruption)
  }

  /** Restarts the broker, or kills the leader and starts it again as a follower. Returns when sends are accepted. */
  async interrupt(): Promise<void> {
    const { cluster } = this
    if (this.interruption === 'restart') {
      await cluster.master.stop()
      await cluster.startNodes()
      // A broker registers after it has started, and a Go consumer cannot start without a route.
      await waitForRoute(cluster.namesrvAddr, FILLER_TOPIC)
    } else if (this.interruption === 'failover') {
      await (await cluster.leader()).kill()
      await cluster.waitForLeader(FILLER_TOPIC)
      await cluster.startNodes()
      await cluster.waitUntilInSync()
    }
  }

  /** Sends small messages until `end` settles, to notice when the broker stalls. */
  async probeUntil(end: Promise<unknown>): Promise<void> {
    const ended = Promise.allSettled([end]).then(() => true)
    while (!(await Promise.race([ended, sleep(PROBE_INTERVAL_MS, false)])))
      await this.send(FILLER_TOPIC, 0, FILLER)
  }

  /** Creates a topic, or adds attributes to it. */
  async setTopic(
    topic: string,
    queues: number,
    attributes: Readonly<Record<string, string>> = {},
  ): Promise<void> {
    await this.request(codes.createTopic, {
      topic,
      defaultTopic: 'TBW102',
      readQueueNums: queues,
      writeQueueNums: queues,
      perm: 6,
      topicFilterType: 'SINGLE_TAG',
      order: false,
      attributes: Object.entries(attributes)
        .map(([name, value]) => `+${name}=${value}`)
        .join(),
    })
    await waitForRoute(this.cluster.namesrvAddr, topic)
  }

  /** The gRPC SDKs take their order and their retries from the group. */
  async createGrpcGroup(groupName: string, { consumer, retriesMax }: Group): Promise<void> {
    const group = {
      groupName,
      consumeMessageOrderly: consumer === 'ordered',
      retryMaxTimes: retriesMax,
      groupRetryPolicy: { type: 'CUSTOMIZED', customizedRetryPolicy: { next: [RETRY_MS] } },
    }
    await this.request(codes.createGroup, {}, JSON.stringify(group))
  }

  async setPopMode(consumerGroup: string, topic: string): Promise<void> {
    await this.request(codes.createGroup, {}, JSON.stringify({ groupName: consumerGroup }))
    const mode = { topic, consumerGroup, mode: 'POP', popShareQueueNum: 0 }
    await this.request(codes.setMessageRequestMode, {}, JSON.stringify(mode))
  }

  async send(topic: string, queueId: number, content: Content): Promise<void> {
    const all = { ...content.properties, TAGS: content.tag, KEYS: content.keys.join(' ') }
    const properties = Object.entries(all).map(([name, value]) => `${name}\u0001${value}\u0002`)
    const names = { a: 'uninvolved', b: topic, c: 'TBW102', d: QUEUES, e: queueId }
    const rest = { f: 0, g: Date.now(), h: 0, i: properties.join('') }
    await this.request(codes.sendMessageV2, { ...names, ...rest }, content.body)
  }

  async maxOffset(topic: string, queueId: number): Promise<number> {
    return Number((await this.request(codes.maxOffset, { topic, queueId }))['offset'])
  }

  /** Returns a group's committed offset and the end of each queue, as `committed/end`. */
  async positions(consumerGroup: string, topic: string): Promise<string> {
    const client = await this.connect()
    const position = async (queueId: number): Promise<string> => {
      const fields = { consumerGroup, topic, queueId }
      const committed = await client.request(codes.queryConsumerOffset, fields)
      const end = await client.request(codes.maxOffset, fields)
      return `${committed.fields['offset'] ?? '-'}/${end.fields['offset'] ?? '-'}`
    }
    const all = Promise.all(Array.from({ length: QUEUES }, (_, queueId) => position(queueId)))
    return (await all.finally(() => client.close())).join(' ')
  }

  /** Sends a message to each queue of these topics, and lets retention delete it on every broker. */
  async ageQueues(topics: readonly string[]): Promise<void> {
    if (topics.length === 0) return
    for (const topic of topics) {
      for (let queueId = 0; queueId < QUEUES; queueId++)
        await this.send(topic, queueId, { ...FILLER, keys: [`expired-${queueId}`] })
    }
    const fileSize = Number(SMALL_FILES['mappedFileSizeCommitLog'])
    for (let bytes = 0; bytes < fileSize; bytes += FILLER_BYTES)
      await this.send(FILLER_TOPIC, 0, { ...FILLER, body: 'x'.repeat(FILLER_BYTES) })
    await this.cluster.waitUntilInSync()
    await Promise.all(this.cluster.nodes.map((node) => deleteFirstFile(node, topics.at(-1)!)))
  }

  /** Sends a request to the current master until it succeeds, and returns the fields of the response. */
  private async request(code: number, fields: Fields, body = ''): Promise<Record<string, string>> {
    let response: Record<string, string> = {}
    const startMs = Date.now()
    await until(`request ${code} succeeds`, WAIT_MS, async () => {
      this.connection ??= this.connect()
      const { connection } = this
      try {
        const answer = await (await connection).request(code, fields, Buffer.from(body))
        if (answer.code !== 0) throw new Error(`code ${answer.code}: ${answer.remark}`)
        response = answer.fields
        return true
      } catch (error) {
        this.stalledMs = Date.now()
        // Other requests may still use the connection. It ends with the broker.
        if (this.connection === connection) this.connection = null
        throw error
      }
    })
    if (Date.now() - startMs > STALL_MS) this.stalledMs = Date.now()
    return response
  }

  private async connect(): Promise<RawClient> {
    const { cluster } = this
    const master = this.interruption === 'failover' ? await cluster.leader() : cluster.master
    return await RawClient.connect(master.address)
  }
}

async function deleteFirstFile(
  { address, logDir }: Cluster['master'],
  topic: string,
): Promise<void> {
  utimesSync(join(logDir, readdirSync(logDir).toSorted()[0]!), 0, 0)
  const client = await RawClient.connect(address)
  const isDeleted = async (): Promise<boolean> => {
    await client.request(DELETE_EXPIRED_COMMITLOG, {})
    const { fields } = await client.request(codes.minOffset, { topic, queueId: QUEUES - 1 })
    return Number(fields['offset']) > 0
  }
  await until(`${address} deletes its first file`, WAIT_MS, isDeleted).finally(() => client.close())
}
