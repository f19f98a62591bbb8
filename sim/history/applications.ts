// The producer and the consumers. They send the requests of Apache's Java client.
import { silentLogger } from '@apogee/base'
import {
  heartbeatRequest,
  messagesOf,
  pullRequest,
  sendRequest,
  topicRequest,
} from '@apogee/broker/testing'
import { PullSysFlag, RequestCode, ResponseCode } from '@apogee/protocol'
import { type ClientRequest, RemotingClient, type Response } from '@apogee/remoting'
import { requestOf } from '../combinations/link.ts'
import { isGroup } from './layouts.ts'
import { TOPICS } from './ledger.ts'
import type { Scene } from './scene.ts'
import type { Server } from './server.ts'

const TIMEOUT_MS = 4000
/** A slave's attempt to reach a machine that is down ends after 3 s, and the next one follows a second later. */
const RECONNECT_MS = 4500
const PULLS_MAX = 40
const LARGE_BYTES = 15_000
const { PULL_NOT_FOUND, SLAVE_NOT_AVAILABLE, SUCCESS } = ResponseCode
/** The messages of one `send` step. They fill two thirds of a log file. */
const BATCH = [
  { topic: 'rare', bytes: 0, properties: '' },
  { topic: 'orders', bytes: 0, properties: '' },
  { topic: 'orders', bytes: LARGE_BYTES, properties: '' },
  { topic: 'orders', bytes: 0, properties: 'DELAY\u00011\u0002' },
  { topic: 'orders', bytes: LARGE_BYTES, properties: '' },
  { topic: 'orders', bytes: LARGE_BYTES, properties: '' },
  { topic: 'orders', bytes: 0, properties: '' },
] as const

/** A client on a machine of its own. */
export class Client {
  protected readonly scene: Scene
  protected readonly client: RemotingClient

  constructor(scene: Scene, host: string) {
    this.scene = scene
    this.client = new RemotingClient({}, { env: scene.world.host(host).boot(), log: silentLogger })
  }

  /** Resolves to null if there is no response. */
  ask({ node }: Server, request: ClientRequest): Promise<Response | null> {
    return this.client.invoke(node.address, request, TIMEOUT_MS).catch(() => null)
  }

  /** Pulls a queue up to its end. Resolves to the next offset, and to whether the end was reached. */
  async read(
    server: Server,
    offset: number,
    header: (offset: number) => Parameters<typeof pullRequest>[0],
    received: Set<string>,
  ): Promise<{ next: number; isAtEnd: boolean }> {
    let next = offset
    for (let pulls = 0; pulls < PULLS_MAX; pulls++) {
      const fields = header(next)
      const response = await this.ask(server, pullRequest({ ...fields, queueOffset: next }))
      if (response?.fields.has('nextBeginOffset') !== true) break
      const before = next
      next = Number(response.fields.get('nextBeginOffset'))
      const names = response.code === SUCCESS ? messagesOf(response).map(nameOf) : []
      for (const name of names) received.add(name)
      if (next !== before)
        this.scene.trace.add(
          `${fields.consumerGroup}`,
          `${server.name} ${fields.topic} ${before} to ${next} ${names.join()}`,
        )
      else if (response.code === PULL_NOT_FOUND) return { next, isAtEnd: true }
      else if (!server.isMaster) break
    }
    return { next, isAtEnd: false }
  }
}

function nameOf({ body }: { body: Uint8Array }): string {
  const text = Buffer.from(body).toString('latin1', 0, 12)
  return text.slice(1, text.indexOf('>'))
}

export class Producer extends Client {
  constructor(scene: Scene) {
    super(scene, '10.9.0.1')
  }

  async createTopic(master: Server, topic: string): Promise<boolean> {
    return (await this.ask(master, topicRequest(topic, 1)))?.code === SUCCESS
  }

  async deleteTopic(master: Server, topic: string): Promise<boolean> {
    const response = await this.ask(
      master,
      requestOf(RequestCode.DELETE_TOPIC_IN_BROKER, { topic }),
    )
    return response?.code === SUCCESS
  }

  /** Sends up to `count` messages, until one fails. Resolves to whether all were acknowledged. */
  async send(server: Server, count: number = BATCH.length): Promise<boolean> {
    const { ledger, trace } = this.scene
    for (const { bytes, properties, topic } of BATCH.slice(0, count)) {
      const sent = ledger.add({ brokerName: server.brokerName, topic })
      const body = Buffer.concat([Buffer.from(`<${sent.name}>`), Buffer.alloc(bytes)])
      const request = sendRequest(
        { topic, properties: `${properties}UNIQ_KEY\u0001${sent.name}\u0002` },
        body,
      )
      let response = await this.ask(server, request)
      if (
        response?.code === ResponseCode.TOPIC_NOT_EXIST &&
        (await this.createTopic(server, topic))
      )
        response = await this.ask(server, request)
      // The Java client does not throw for SLAVE_NOT_AVAILABLE.
      sent.isAcknowledged = response?.code === SUCCESS || response?.code === SLAVE_NOT_AVAILABLE
      const result = response?.fields.get('queueOffset') ?? response?.remark
      trace.add('producer', `${sent.name} to ${server.name} ${topic}: ${result}`)
      if (!sent.isAcknowledged) return false
    }
    return true
  }
}

/**
 * - `prompt`: a push consumer that reads after every step.
 * - `late`: a push consumer that first reads after the last step, before the operator repairs the cluster.
 * - `push`, `lite`, `broadcast`: these keep their offsets in memory, and use only site `a` until the final check.
 * - `restarted`: a push consumer that always resumes from its committed offset.
 */
export const CONSUMER_KINDS = ['prompt', 'late', 'restarted', 'push', 'lite', 'broadcast'] as const
export type ConsumerKind = (typeof CONSUMER_KINDS)[number]

export class Consumer extends Client {
  readonly kind: ConsumerKind
  readonly received: Set<string> = new Set()
  /** The next offset by broker name and topic. */
  readonly positions: Map<string, number> = new Map()
  /** The queues in which `restarted` has found a lower offset than the one that it had committed. */
  readonly rewound: string[] = []
  private readonly subVersion: number

  constructor(scene: Scene, kind: ConsumerKind) {
    super(scene, `10.9.0.${10 + CONSUMER_KINDS.indexOf(kind)}`)
    this.kind = kind
    this.subVersion = scene.world.clock.wallMs()
  }

  /** Reads every queue to its end, from a slave if there is no master. Resolves to whether it has reached all ends. */
  async consume(followsPrimary: boolean): Promise<boolean> {
    const { kind, scene } = this
    const site =
      followsPrimary || ['prompt', 'late', 'restarted'].includes(kind) ? scene.primary : 'a'
    let isAtEnd = true
    for (const name of scene.brokerNames) {
      const isReplica = (one: Server): boolean => one.brokerName === name && one.isUp
      const server = scene.masterOf(name, site) ?? scene.at(site).find(isReplica)
      for (const topic of TOPICS)
        isAtEnd = server !== undefined && (await this.consumeQueue(server, topic)) && isAtEnd
    }
    return isAtEnd
  }

  private async consumeQueue(server: Server, topic: string): Promise<boolean> {
    const { kind, positions, subVersion } = this
    const key = `${server.brokerName} ${topic}`
    const consumerGroup = `${kind}-${topic}`
    const queue = { consumerGroup, topic, queueId: 0 }
    const consumeType = kind === 'lite' ? 'CONSUME_ACTIVELY' : 'CONSUME_PASSIVELY'
    const messageModel = kind === 'broadcast' ? 'BROADCASTING' : 'CLUSTERING'
    const beat = {
      clientId: kind,
      group: consumerGroup,
      topic,
      consumeType,
      messageModel,
      subVersion,
    } as const
    if ((await this.ask(server, heartbeatRequest(beat)))?.code !== SUCCESS) return false
    const start =
      kind === 'restarted' ? await this.committed(server, queue, key) : (positions.get(key) ?? 0)
    if (start === null) return false
    const commitsInPull = kind !== 'lite' && kind !== 'broadcast' && server.isMaster
    const header = (offset: number): Parameters<typeof pullRequest>[0] => {
      const commit = commitsInPull && offset > 0 ? PullSysFlag.COMMIT_OFFSET : 0
      const sysFlag =
        PullSysFlag.SUBSCRIPTION | commit | (kind === 'lite' ? PullSysFlag.LITE_PULL : 0)
      return { ...queue, sysFlag, subVersion, commitOffset: commit === 0 ? 0 : offset }
    }
    const { isAtEnd, next } = await this.read(server, start, header, this.received)
    positions.set(key, next)
    if (kind === 'restarted' && !server.isMaster) this.scene.ledger.note('replica commit')
    const commit = requestOf(RequestCode.UPDATE_CONSUMER_OFFSET, { ...queue, commitOffset: next })
    if (kind !== 'broadcast' && next > 0)
      await this.client.oneway(server.node.address, commit).catch(() => null)
    return isAtEnd
  }

  private async committed(server: Server, queue: object, key: string): Promise<number | null> {
    const response = await this.ask(server, requestOf(RequestCode.QUERY_CONSUMER_OFFSET, queue))
    if (response?.code !== SUCCESS && response?.code !== ResponseCode.QUERY_NOT_FOUND) return null
    const offset = Number(response.fields.get('offset') ?? 0)
    const before = this.positions.get(key) ?? 0
    if (offset >= before || !server.isMaster) return offset
    // Nothing is redelivered if the messages in between have expired.
    const first = await this.ask(server, requestOf(RequestCode.GET_MIN_OFFSET, queue))
    if (Number(first?.fields.get('offset')) >= before) return offset
    this.rewound.push(`${key} from ${before} to ${offset}`)
    const { cuts, layout, ledger, world } = this.scene
    const isEarly = !isGroup(layout) && world.clock.monotonicMs() < server.startedMs + RECONNECT_MS
    if (cuts.size > 0 || isEarly) ledger.note('partitioned rewind')
    return offset
  }
}
