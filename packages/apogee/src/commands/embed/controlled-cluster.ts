import { ApogeeError, compareText, type UserLogger } from '@apogee/base'
import type { Cluster } from '../../embedded/cluster.ts'
import type { StoredMessage } from '../../embedded/inspect/messages.ts'
import type { ClusterNode } from '../../embedded/nodes/node.ts'
import { startCluster } from '../../embedded/start-cluster.ts'
import { PROTOCOL_VERSION, type Request, type StartRequest } from './requests.ts'

/** The limits of one `messages` response. */
export interface ResponseLimits {
  readonly messagesMax: number
  readonly bodyBytesMax: number
}

const LIMITS: ResponseLimits = { messagesMax: 100_000, bodyBytesMax: 128 * 1024 * 1024 }
const LOG_OFFSET_DIGITS = 16

/** The cluster of one `apogee embed` process. */
export class ControlledCluster {
  private readonly logger: UserLogger
  private readonly limits: ResponseLimits
  private starting: Promise<Cluster> | null = null
  private cluster: Cluster | null = null

  constructor(logger: UserLogger, limits: ResponseLimits = LIMITS) {
    this.logger = logger
    this.limits = limits
  }

  /** Resolves to the fields of the response. Call it for one request at a time. */
  async execute(request: Request): Promise<object> {
    if (request.op === 'start') return statusOf(await this.start(request))
    const { cluster } = this
    if (cluster === null)
      throw new ApogeeError('EMBED_NOT_STARTED', `${request.op}: send a start request first`)
    switch (request.op) {
      case 'messages':
        return { messages: await this.messages(cluster, request.topic) }
      case 'createTopic': {
        const { op: _op, topic, ...options } = request
        await cluster.topics.create(topic, { type: 'mixed', ...options })
        break
      }
      case 'advance':
        await cluster.clock.advance(request.ms)
        break
      case 'kill':
        await nodeOf(cluster, request.node).kill()
        break
      case 'restart':
        await nodeOf(cluster, request.node).restart()
        break
      case 'status':
        break
    }
    return statusOf(cluster)
  }

  /** Also closes a cluster that is still starting. */
  async close(): Promise<void> {
    const [started] = await Promise.allSettled([this.starting])
    if (started.status === 'fulfilled') await started.value?.close()
  }

  private async start(request: StartRequest): Promise<Cluster> {
    if (this.cluster !== null)
      throw new ApogeeError('EMBED_ALREADY_STARTED', 'start: this process already runs a cluster')
    const { op: _op, version: _version, topics = [], ...options } = request
    this.starting = startCluster({
      ...options,
      topics: Object.fromEntries(topics.map((name) => [name, { type: 'mixed' } as const])),
      stableAddress: options.mode === 'raft' || options.mode === 'dledger',
      lookupCreatesTopics: true,
      grpc: true,
      logger: this.logger,
    })
    this.cluster = await this.starting
    return this.cluster
  }

  private async messages(cluster: Cluster, topic: string): Promise<object[]> {
    const { bodyBytesMax, messagesMax } = this.limits
    // An empty result would let a test conclude that nothing was sent.
    const { brokers, masters } = cluster
    const served = new Set(masters.filter((one) => one.isRunning).map((one) => one.brokerName))
    const down = brokers.find(({ brokerName }) => !served.has(brokerName))
    if (down !== undefined)
      throw new ApogeeError('EMBED_NO_MASTER', `messages: ${down.brokerName} has no running master`)
    const stored = await cluster.messages(topic, { limit: messagesMax + 1 })
    const bodyBytes = stored.reduce((sum, { body }) => sum + body.length, 0)
    if (stored.length > messagesMax || bodyBytes > bodyBytesMax) {
      const text = `messages: ${topic} holds more than ${messagesMax} messages or ${bodyBytesMax} bytes; read it with a consumer`
      throw new ApogeeError('EMBED_RESPONSE_TOO_LARGE', text)
    }
    return stored.sort(inStoreOrder).map(messageOf)
  }
}

function statusOf({ brokers, clock, grpc, nameserverNodes, nameservers }: Cluster): object {
  const view = ({ address, isRunning, name }: ClusterNode, role: string): object => {
    return { name, role, address, running: isRunning }
  }
  const nodes = [
    ...nameserverNodes.map((node) => view(node, 'nameserver')),
    ...brokers.map((node) => view(node, node.role)),
  ]
  return { version: PROTOCOL_VERSION, nameservers, grpc, nowMs: clock.now(), nodes }
}

function nodeOf({ brokers, nameserverNodes }: Cluster, name: string): ClusterNode {
  const nodes = [...nameserverNodes, ...brokers]
  const node = nodes.find((one) => one.name === name)
  if (node !== undefined) return node
  const names = nodes.map((one) => one.name).join(', ')
  throw new ApogeeError('EMBED_NODE_UNKNOWN', `there is no node ${name}; the nodes are ${names}`)
}

/** An offsetMessageId ends with the commit log offset, which orders the messages of one millisecond. */
function inStoreOrder(a: StoredMessage, b: StoredMessage): number {
  const offsetOf = (one: StoredMessage): string => one.offsetMessageId.slice(-LOG_OFFSET_DIGITS)
  return a.storeTimestamp - b.storeTimestamp || compareText(offsetOf(a), offsetOf(b))
}

function messageOf(message: StoredMessage): object {
  const { broker, keys, properties, queueId, queueOffset, reconsumeTimes, storeTimestamp } = message
  return {
    messageId: message.messageId ?? message.offsetMessageId,
    bodyBase64: message.body.toString('base64'),
    tags: message.tags ?? null,
    keys,
    properties,
    broker,
    queueId,
    queueOffset,
    reconsumeTimes,
    storeTimestamp,
  }
}
