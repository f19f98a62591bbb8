import { isMalformed } from '@apogee/base'
import {
  ConsumeMessageDirectlyResult,
  ConsumeMessageDirectlyResultRequestHeader,
  formatHost,
  parseOffsetMsgId,
  parseUniqKey,
  QueryConsumeQueueRequestHeader,
  QueryConsumeQueueResponseBody,
  RequestCode,
  ResponseCode,
  SystemTopic,
  ViewMessageRequestHeader,
} from '@apogee/protocol'
import { AdminError, AdminErrorCode, usageError } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { askEach, askServers, inParallel, orNull } from '../answers.ts'
import { type ConnectedClient, notOnline } from '../client-operations.ts'
import type { ClusterOperations } from '../cluster-operations.ts'
import type { OffsetOperations, QueueAt } from '../offset-operations.ts'
import type { TopicOperations } from '../topic/topic-operations.ts'
import { type FoundMessage, foundMessages } from './found-message.ts'
import { type IndexType, type Matches, queryBroker } from './key-query.ts'
import {
  MessageSender,
  type OutgoingMessage,
  type SendPlace,
  type SentMessage,
} from './message-sender.ts'
import { orderTraces, parseTraces, type TraceRecord } from './message-trace.ts'
import { QueueReader, type ScanOptions, scanQueues } from './queue-reader.ts'

/** The messages that `find` looks for. All queries need a topic, except the one for an offset id. */
export type MessageQuery =
  | ({ readonly id: string; readonly topic?: string | undefined } & KeyRange)
  | ({ readonly key: string; readonly topic: string } & KeyRange)
  | ({ readonly uniqKey: string; readonly topic: string } & KeyRange)
  | TimeQuery

interface TimeQuery {
  readonly topic: string
  readonly beginMs: number
  readonly endMs: number
  readonly max?: number | undefined
}

/** The time in which messages were stored, and the largest number of messages to return. */
export interface KeyRange {
  readonly beginMs?: number | undefined
  readonly endMs?: number | undefined
  /** Default 64. The newest matches are returned. Apache's brokers return at most 64 each. */
  readonly max?: number | undefined
}

const KEY_MATCHES_MAX = 64
/** Stands for "any time". Java uses Long.MAX_VALUE; this is the largest number that JavaScript and Java read alike. */
const ANY_TIME = Number.MAX_SAFE_INTEGER
/** Finds, reads and sends messages, and hands them to a consumer again. */
export class MessageOperations {
  private readonly transport: AdminTransport
  private readonly cluster: ClusterOperations
  private readonly topics: TopicOperations
  private readonly offsets: OffsetOperations
  private readonly sender: MessageSender

  constructor(
    transport: AdminTransport,
    cluster: ClusterOperations,
    topics: TopicOperations,
    offsets: OffsetOperations,
  ) {
    this.transport = transport
    this.cluster = cluster
    this.topics = topics
    this.offsets = offsets
    this.sender = new MessageSender(transport, topics)
  }

  /**
   * Finds messages by id, key, unique key or time. `id` is an offset message id or, if a topic is given, a unique key.
   * Rejects with ADMIN_MESSAGE_NOT_FOUND, ADMIN_TOPIC_NOT_FOUND, or ADMIN_USAGE for an invalid id.
   */
  async find(query: MessageQuery): Promise<Matches<FoundMessage>> {
    if ('id' in query) return this.byId(query.id, query.topic, query)
    if ('key' in query) return this.byKey(query.topic, query.key, query)
    if ('uniqKey' in query) return this.byUniqKey(query.topic, query.uniqKey, query)
    return this.byTime(query)
  }

  /**
   * Reads a message from the broker encoded in its offset message id (VIEW_MESSAGE_BY_ID). Rejects with
   * ADMIN_MESSAGE_NOT_FOUND if the broker no longer has it, or ADMIN_USAGE for an invalid id.
   */
  async byOffsetId(offsetMsgId: string): Promise<FoundMessage> {
    const id = parseOffsetMsgId(offsetMsgId)
    if (isMalformed(id)) throw notAnId(offsetMsgId)
    const address = await this.cluster.shownAddress(formatHost(id.storeHost))
    const request = {
      code: RequestCode.VIEW_MESSAGE_BY_ID,
      header: ViewMessageRequestHeader,
      values: { offset: id.physicalOffset, asWaiting: true },
    }
    const answer = await orNull(this.transport.call(address, request), ResponseCode.SYSTEM_ERROR)
    if (answer !== null) {
      const brokerName = await this.brokerNameOf(address)
      const [message] = foundMessages(answer.body, address, brokerName)
      if (message !== undefined) return message
    }
    throw noMessage(`${address} has no message ${offsetMsgId}`)
  }

  /** Returns the messages with this key from all brokers of the topic, oldest first (QUERY_MESSAGE). */
  byKey(topic: string, key: string, range: KeyRange = {}): Promise<Matches<FoundMessage>> {
    return this.query(topic, key, range, 'K')
  }

  /** Like `byKey`, but by tag. Requires a RocksDB index (RocketMQ 5.4 or later); other brokers return nothing. */
  byTag(topic: string, tag: string, range: KeyRange = {}): Promise<Matches<FoundMessage>> {
    return this.query(topic, tag, range, 'T')
  }

  /** Like `byKey`, but by the producer's UNIQ_KEY. A retried send can produce several matches. */
  byUniqKey(topic: string, uniqKey: string, range: KeyRange = {}): Promise<Matches<FoundMessage>> {
    return this.query(topic, uniqKey, range, 'U')
  }

  /** Returns the message at a queue offset (PULL_MESSAGE). Rejects with ADMIN_MESSAGE_NOT_FOUND, ADMIN_QUEUE_NOT_FOUND. */
  async byOffset(
    topic: string,
    brokerName: string,
    queueId: number,
    offset: number,
  ): Promise<FoundMessage> {
    const queue = await this.offsets.queue(topic, brokerName, queueId)
    const page = await new QueueReader(this.transport, queue).read(offset, 1)
    const found = page.messages.find(({ queueOffset }) => queueOffset === offset)
    if (found !== undefined) return found
    const { maxOffset, minOffset } = page
    const text = `no message at offset ${offset} of queue ${queueId} of ${topic} on ${brokerName}`
    if (offset < minOffset) throw noMessage(`${text}, which starts at ${minOffset}`)
    const hint = maxOffset > minOffset ? `its last message is at ${maxOffset - 1}` : 'it is empty'
    throw new AdminError(AdminErrorCode.MESSAGE_NOT_FOUND, text, { hint })
  }

  /**
   * Reads the messages matching `options`, one queue at a time, without committing offsets or affecting consumers.
   * Rejects with ADMIN_TOPIC_NOT_FOUND, ADMIN_BROKER_UNREACHABLE.
   */
  async *scan(topic: string, options: ScanOptions = {}): AsyncGenerator<FoundMessage> {
    const queues = await this.queuesOf(topic, options)
    yield* scanQueues(this.transport, this.offsets, queues, options)
  }

  /** Returns the raw entries of a consume queue (QUERY_CONSUME_QUEUE). */
  async consumeQueue(
    address: string,
    request: {
      topic: string
      queueId: number
      index: number
      count: number
      group?: string | undefined
    },
  ): Promise<QueryConsumeQueueResponseBody> {
    const { group, ...rest } = request
    return this.transport.callBody(
      address,
      {
        code: RequestCode.QUERY_CONSUME_QUEUE,
        header: QueryConsumeQueueRequestHeader,
        values: { ...rest, consumerGroup: group ?? null },
      },
      QueryConsumeQueueResponseBody,
    )
  }

  /**
   * Delivers a stored message directly to one consumer and returns its handler's result (CONSUME_MESSAGE_DIRECTLY).
   * Offsets do not change. Rejects with ADMIN_CONSUMER_NOT_ONLINE, or with ADMIN_REFUSED when the consumer does not
   * respond within ten seconds.
   */
  async consumeDirectly(
    group: string,
    client: ConnectedClient,
    message: FoundMessage,
  ): Promise<ConsumeMessageDirectlyResult> {
    if (message.queueOffset < 0) {
      throw usageError(
        `message ${message.msgId} is still pending or canceled, and cannot be delivered`,
      )
    }
    // The broker that gets the request reads the message from its own log, so ask the one that has the message if possible.
    const storedAt = await this.cluster.shownAddress(message.storeHost)
    const address = client.brokers.find((one) => one === storedAt) ?? client.brokers[0]
    if (address === undefined) throw notOnline(group, client.clientId)
    return this.transport.callBody(
      address,
      {
        code: RequestCode.CONSUME_MESSAGE_DIRECTLY,
        header: ConsumeMessageDirectlyResultRequestHeader,
        values: {
          consumerGroup: group,
          clientId: client.clientId,
          msgId: message.offsetMsgId,
          topic: message.topic,
        },
        timeoutMs: 12_000,
      },
      ConsumeMessageDirectlyResult,
    )
  }

  /** Sends a message to one queue (SEND_MESSAGE_V2). */
  send(message: OutgoingMessage, place: SendPlace): Promise<SentMessage> {
    return this.sender.send(message, place)
  }

  /** Returns the queue to send to: the specified queue, or one of the topic's writable queues. */
  placeFor(topic: string, brokerName?: string, queueId?: number): Promise<SendPlace> {
    return this.sender.placeFor(topic, brokerName, queueId)
  }

  /** Returns the queue that a message group maps to. */
  placeOfGroup(topic: string, messageGroup: string): Promise<SendPlace> {
    return this.sender.placeOfGroup(topic, messageGroup)
  }

  /** Returns the trace records of a message, oldest first. */
  async traces(
    msgId: string,
    traceTopic: string = SystemTopic.TRACE,
    range: KeyRange = {},
  ): Promise<Matches<TraceRecord>> {
    const { results, ...rest } = await this.byKey(traceTopic, msgId, range).catch(noTraces)
    const records = results.flatMap(({ body }) => parseTraces(Buffer.from(body).toString('utf8')))
    const ours = records.filter((record) => record.msgId === msgId)
    return { results: orderTraces(ours), ...rest }
  }

  private async byTime(query: TimeQuery): Promise<Matches<FoundMessage>> {
    const { topic, max = KEY_MATCHES_MAX, ...range } = query
    const read = async (queue: QueueAt): Promise<FoundMessage[]> => {
      const messages: FoundMessage[] = []
      const scan = scanQueues(this.transport, this.offsets, [queue], { ...range, max: max + 1 })
      for await (const message of scan) messages.push(message)
      return messages
    }
    const { problems, results } = await askEach(
      [...Map.groupBy(await this.queuesOf(topic, {}), ({ address }) => address)],
      ([address]) => address,
      ([, queues]) => inParallel(queues, read),
    )
    const found = results.flat(2).sort(byTime)
    if (found.length === 0 && problems.length === 0) {
      throw noMessage(`no message in ${topic} within this time range`)
    }
    return {
      results: found.slice(0, max),
      problems,
      ...(found.length > max ? { cutBy: 'max' } : {}),
    }
  }

  private async byId(
    id: string,
    topic: string | undefined,
    range: KeyRange,
  ): Promise<Matches<FoundMessage>> {
    const isOffsetId = !isMalformed(parseOffsetMsgId(id))
    const isOfSdk = SDK_ID.test(id)
    const isUniqKey = isOfSdk || !isMalformed(parseUniqKey(id))
    if (!isOffsetId && !isUniqKey) throw notAnId(id)
    // Offset ids and unique keys both have 32 hex digits. If there is a topic, a unique key is more likely. Looking for it
    // first also avoids a call to the address that an offset id with these digits would name.
    if (topic !== undefined && isUniqKey) {
      try {
        return await this.byUniqKey(topic, id, range)
      } catch (error) {
        const isNone =
          error instanceof AdminError && error.code === AdminErrorCode.MESSAGE_NOT_FOUND
        if (!isNone || !isOffsetId) throw error
      }
    }
    if (isOfSdk || !isOffsetId) {
      throw usageError(`${id} is a producer-assigned ID: specify the message's topic too`)
    }
    return { results: [await this.byOffsetId(id)], problems: [] }
  }

  private async query(
    topic: string,
    key: string,
    range: KeyRange,
    indexType: IndexType,
  ): Promise<Matches<FoundMessage>> {
    const { beginMs = 0, endMs = ANY_TIME, max = KEY_MATCHES_MAX } = range
    const query = { topic, key, indexType, beginMs, endMs, max }
    const { results, problems } = await askServers(await this.topics.brokersOf(topic), (broker) =>
      queryBroker(this.transport, broker, query),
    )
    const found = results.flatMap(({ messages }) => messages).sort(byTime)
    const isCut = results.some((one) => one.isCut)
    if (found.length === 0 && problems.length === 0) {
      const part = isCut ? ' among those that the brokers searched' : ''
      throw noMessage(
        `topic ${topic} has no message with ${INDEX_NAMES[indexType]} ${key}${part}`,
        NOT_INDEXED,
      )
    }
    if (found.length > max)
      return { results: found.slice(found.length - max), problems, cutBy: 'max' }
    return { results: found, problems, ...(isCut ? { cutBy: 'broker' } : {}) }
  }

  private async queuesOf(topic: string, options: ScanOptions): Promise<readonly QueueAt[]> {
    const { brokerName, queueId } = options
    const all = await this.offsets.queues(topic, brokerName)
    if (queueId === undefined) return all
    const found = all.filter((queue) => queue.queueId === queueId)
    if (found.length > 0) return found
    const message = `topic ${topic} has no readable queue ${queueId}`
    throw new AdminError(AdminErrorCode.QUEUE_NOT_FOUND, message)
  }

  private async brokerNameOf(address: string): Promise<string> {
    const [target] = await this.cluster.targets({ brokerAddr: address })
    return target?.brokerName ?? ''
  }
}

/** The ids that the gRPC SDKs of RocketMQ 5 give to their messages: the version 01 and 16 bytes. */
const SDK_ID = /^01[0-9A-F]{32}$/i

const INDEX_NAMES: Readonly<Record<IndexType, string>> = { U: 'id', K: 'key', T: 'tag' }

function byTime(a: FoundMessage, b: FoundMessage): number {
  return a.storeMs - b.storeMs || a.queueOffset - b.queueOffset
}

const EXPIRED =
  'messages expire: `apogee broker get-config fileReservedTime` shows the retention in hours'
const NOT_INDEXED = `it may belong to another topic or a lite topic, which were not searched; only \`apogee message show ID\` finds recalled and rolled-back messages, and pending ones on Apache brokers; and ${EXPIRED}`

function noMessage(message: string, hint: string = EXPIRED): AdminError {
  return new AdminError(AdminErrorCode.MESSAGE_NOT_FOUND, message, { hint })
}

/** Says how the trace topic comes into being when the cluster does not have it. */
function noTraces(error: unknown): never {
  const isMissing = error instanceof AdminError && error.code === AdminErrorCode.TOPIC_NOT_FOUND
  if (!isMissing) throw error
  const hint =
    'the trace topic exists on brokers with traceTopicEnable=true, and clients with `trace: true` write to it'
  throw new AdminError(error.code, error.message, { hint, cause: error })
}

export function notAnId(id: string): AdminError {
  return usageError(
    `${id.slice(0, 80)} is not a message ID: expected 32 hex digits, or 56 with IPv6`,
  )
}
