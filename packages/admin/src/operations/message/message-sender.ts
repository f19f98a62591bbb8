import { javaHash, shellWord } from '@apogee/base'
import {
  CompressionType,
  compress,
  formatProperties,
  type HeaderInput,
  isWriteable,
  MessageConst,
  MessageSysFlag,
  propertyFits,
  RequestCode,
  ResponseCode,
  SendMessageRequestHeaderV2,
  SendMessageResponseHeader,
  SystemTopic,
  type TopicRouteData,
} from '@apogee/protocol'
import { AdminError, AdminErrorCode, usageError } from '../../admin-error.ts'
import { type AdminTransport, headerOf } from '../../transport/admin-transport.ts'
import type { QueueAt } from '../offset-operations.ts'
import { withPrimarySite } from '../standby/other-site.ts'
import { isStandby, STANDBY_SITE } from '../standby/site-status.ts'
import type { TopicOperations } from '../topic/topic-operations.ts'

/** A message that a tool sends. */
export interface OutgoingMessage {
  readonly topic: string
  readonly body: Uint8Array
  readonly tags?: string | undefined
  readonly keys?: string | undefined
  /** A number of the producer, which RocketMQ only passes on. Default 0. */
  readonly flag?: number | undefined
  /** Whether to compress the body with zlib. Default false. */
  readonly compress?: boolean | undefined
  readonly properties?: ReadonlyMap<string, string> | undefined
}

/** The result of a send. `FLUSH_…` and `SLAVE_…`: the message is stored, but it was not flushed or replicated in time. */
type SendStatus = 'SEND_OK' | 'FLUSH_DISK_TIMEOUT' | 'FLUSH_SLAVE_TIMEOUT' | 'SLAVE_NOT_AVAILABLE'

export interface SentMessage {
  readonly status: SendStatus
  readonly offsetMsgId: string
  readonly brokerName: string
  readonly queueId: number
  readonly queueOffset: number
  /** From request to answer, milliseconds. */
  readonly elapsedMs: number
}

/** The queue to send a message to. A queue id of -1 leaves the choice to the broker. */
export type SendPlace = Pick<QueueAt, 'address' | 'brokerName' | 'queueId'>

const SEND_TIMEOUT_MS = 3_000
const PRODUCER_GROUP = 'TOOLS_PRODUCER'
/** Queues of a topic that a broker creates for a message. */
export const NEW_TOPIC_QUEUES = 4

const STORED: Readonly<Record<number, SendStatus>> = {
  [ResponseCode.SUCCESS]: 'SEND_OK',
  [ResponseCode.FLUSH_DISK_TIMEOUT]: 'FLUSH_DISK_TIMEOUT',
  [ResponseCode.FLUSH_SLAVE_TIMEOUT]: 'FLUSH_SLAVE_TIMEOUT',
  [ResponseCode.SLAVE_NOT_AVAILABLE]: 'SLAVE_NOT_AVAILABLE',
}

/** Sends single messages for tools. */
export class MessageSender {
  private readonly transport: AdminTransport
  private readonly topics: Pick<TopicOperations, 'memberRoute'>

  constructor(transport: AdminTransport, topics: Pick<TopicOperations, 'memberRoute'>) {
    this.transport = transport
    this.topics = topics
  }

  /** SEND_MESSAGE_V2 (310) to one queue. A queue id of -1 leaves the choice to the broker. */
  async send(message: OutgoingMessage, place: SendPlace): Promise<SentMessage> {
    const { clock } = this.transport
    const startedMs = clock.monotonicMs()
    const { address, brokerName, queueId } = place
    const fields = sendHeader(message, brokerName, queueId, clock.wallMs())
    const body = message.compress ? compress(CompressionType.ZLIB, message.body) : message.body
    const response = await this.transport.callFor(
      address,
      {
        code: RequestCode.SEND_MESSAGE_V2,
        header: SendMessageRequestHeaderV2,
        values: fields,
        body: Buffer.from(body),
        timeoutMs: SEND_TIMEOUT_MS,
      },
      STORED,
    )
    const header = headerOf(SendMessageResponseHeader, response, address)
    return {
      status: STORED[response.code] ?? 'SEND_OK',
      offsetMsgId: header.msgId,
      brokerName,
      queueId: header.queueId,
      queueOffset: header.queueOffset,
      elapsedMs: clock.monotonicMs() - startedMs,
    }
  }

  /**
   * Returns the queue to send to: the one that is named, or one of the topic's writable ones. For a topic that does not
   * exist yet, this is a queue at a broker that creates topics by itself. Rejects with ADMIN_TOPIC_NOT_FOUND,
   * ADMIN_QUEUE_NOT_FOUND.
   */
  async placeFor(topic: string, brokerName?: string, queueId?: number): Promise<SendPlace> {
    const route = await this.routeForSend(topic)
    const all = writablePlaces(route)
    const places = all.filter((one) => brokerName === undefined || one.brokerName === brokerName)
    const fitting = places.filter((one) => queueId === undefined || one.queueId === queueId)
    const place = fitting[this.transport.clock.wallMs() % Math.max(1, fitting.length)]
    if (place !== undefined) return place
    const where = `${brokerName === undefined ? '' : ` on ${brokerName}`}`
    const which = queueId === undefined ? 'queue' : `queue ${queueId}`
    throw await withPrimarySite(this.transport, noWritable(topic, `${which}${where}`, route))
  }

  /** Returns the queue that producers of the remoting protocol choose for a message group. Rejects like `placeFor`. */
  async placeOfGroup(topic: string, messageGroup: string): Promise<SendPlace> {
    const route = await this.routeForSend(topic)
    const places = writablePlaces(route)
    if (places.length === 0)
      throw await withPrimarySite(this.transport, noWritable(topic, 'queue', route))
    return places[Math.abs(javaHash(messageGroup) % places.length)]!
  }

  async routeForSend(topic: string): Promise<TopicRouteData> {
    try {
      return await this.topics.memberRoute(topic)
    } catch (error) {
      const isUnknown = error instanceof AdminError && error.code === AdminErrorCode.TOPIC_NOT_FOUND
      if (!isUnknown) throw error
      try {
        const route = await this.topics.memberRoute(SystemTopic.AUTO_CREATE_TOPIC_KEY)
        // The new topic gets fewer queues than the route of the template has.
        const queueDatas = route.queueDatas.map((one) => ({
          ...one,
          writeQueueNums: Math.min(one.writeQueueNums, NEW_TOPIC_QUEUES),
        }))
        return { ...route, queueDatas }
      } catch {
        // No broker creates topics by itself, so the error is that the topic is missing.
        throw error
      }
    }
  }
}

function noWritable(topic: string, which: string, route: TopicRouteData): AdminError {
  const ids = route.brokerDatas.flatMap(({ brokerAddrs }) => [...brokerAddrs.keys()])
  const isAtStandby = ids.length > 0 && ids.every((brokerId) => isStandby({ brokerId }))
  const message = `topic ${topic} has no writable ${which}${isAtStandby ? `: ${STANDBY_SITE}` : ''}`
  return new AdminError(AdminErrorCode.QUEUE_NOT_FOUND, message, {
    hint: `\`apogee topic route ${shellWord(topic)}\` shows its queues and their permission`,
  })
}

/** Returns the queues that can be written to, sorted by broker and id as producers sort them. */
export function writablePlaces({ brokerDatas, queueDatas }: TopicRouteData): SendPlace[] {
  return queueDatas
    .filter(({ perm }) => isWriteable(perm))
    .sort((a, b) => (a.brokerName < b.brokerName ? -1 : 1))
    .flatMap(({ brokerName, writeQueueNums }) => {
      const address = brokerDatas.find((data) => data.brokerName === brokerName)?.brokerAddrs.get(0)
      if (address === undefined) return []
      return Array.from({ length: writeQueueNums }, (_, queueId) => ({
        address,
        brokerName,
        queueId,
      }))
    })
}

function sendHeader(
  message: OutgoingMessage,
  brokerName: string,
  queueId: number,
  nowMs: number,
): HeaderInput<typeof SendMessageRequestHeaderV2> {
  const properties = new Map(message.properties ?? [])
  if (message.tags !== undefined) properties.set(MessageConst.TAGS, message.tags)
  if (message.keys !== undefined) properties.set(MessageConst.KEYS, message.keys)
  for (const [name, value] of properties) {
    if (value === '' || propertyFits(name, value)) continue
    const what = `property ${name.slice(0, 80)} must not contain a separator (\\x01 or \\x02)`
    throw usageError(what)
  }
  return {
    producerGroup: PRODUCER_GROUP,
    topic: message.topic,
    defaultTopic: SystemTopic.AUTO_CREATE_TOPIC_KEY,
    defaultTopicQueueNums: NEW_TOPIC_QUEUES,
    queueId,
    sysFlag: message.compress ? MessageSysFlag.COMPRESSED : 0,
    bornTimestamp: nowMs,
    flag: message.flag ?? 0,
    properties: formatProperties(properties),
    reconsumeTimes: 0,
    unitMode: false,
    batch: false,
    brokerName,
  }
}
