import { isMalformed, shellWord } from '@apogee/base'
import {
  type DelayLevels,
  dlqTopicOf,
  isLiteQueue,
  isRetryTopic,
  MessageConst,
  parseDelayLevels,
  RETRY_GROUP_TOPIC_PREFIX,
  type TopicRouteData,
  topicOfLiteQueue,
} from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import { type AdminTransport, invalidAnswer } from '../../transport/admin-transport.ts'
import { tryEach } from '../answers.ts'
import { ClusterOperations } from '../cluster-operations.ts'
import type { FoundMessage } from '../message/found-message.ts'
import { queryBroker } from '../message/key-query.ts'
import { NEW_TOPIC_QUEUES, type SendPlace } from '../message/message-sender.ts'
import { sendAgain } from '../message/resent-place.ts'
import { configAt } from '../server-config.ts'
import { TopicOperations } from '../topic/topic-operations.ts'
import type { BrokerStatus, BrokerTarget } from '../where.ts'
import { atSite } from './other-site.ts'
import type { SavedEntry } from './saved-log.ts'
import { failedGroupOf } from './saved-records.ts'

const SAME_ID_MAX = 32

interface Settings {
  readonly levels: DelayLevels
  readonly createsTopics: boolean
  readonly hasKeyIndex: boolean
}

/** A topic's state is cached at its first use, so that all messages of a message group go to one queue. */
interface KnownTopic {
  readonly route: TopicRouteData
  readonly isOrdered: boolean
}

/** The current master of a broker name, at whichever site. `transport` has the NameServers of that site. */
export class ResendTarget {
  readonly transport: AdminTransport
  readonly master: BrokerStatus
  private readonly brief: AdminTransport
  private readonly topics: TopicOperations
  private readonly known = new Map<string, KnownTopic | null>()
  private read: Promise<Settings> | null = null

  constructor(transport: AdminTransport, master: BrokerStatus) {
    this.transport = transport
    this.brief = transport.sparing(transport.timeoutMs)
    this.master = master
    this.topics = new TopicOperations(transport, new ClusterOperations(transport))
  }

  settings(): Promise<Settings> {
    this.read ??= readSettings(this.transport, this.master.address)
    return this.read
  }

  /** Finds a producer's own retry, a transaction that was replicated, and a resend whose progress was not stored. */
  async has({ forkAt, record }: SavedEntry): Promise<boolean> {
    const { topic } = record
    const group = failedGroupOf(record)
    const isAtMaster = async (place: string): Promise<boolean> => {
      const copies = await copiesAt(this.transport, this.master, place, record)
      // An earlier failed delivery of the message has the same ID.
      return copies.some((one) => group === null || one.physicalOffset >= forkAt || one.waitsFor)
    }
    if (isRetryTopic(topic)) {
      const places = [destinationOf(record), RETRY_GROUP_TOPIC_PREFIX + group, dlqTopicOf(group!)]
      return (await Promise.all([...new Set(places)].map(isAtMaster))).includes(true)
    }
    // An earlier resend may have used another broker while this one was read-only.
    const brokers = (await this.topicOf(record))?.route.brokerDatas ?? []
    const others = brokers.flatMap(({ brokerAddrs, brokerName }) => {
      const address = brokerAddrs.get(0)
      return address === undefined || brokerName === this.master.brokerName
        ? []
        : { address, brokerName }
    })
    const [own, { results }] = await Promise.all([
      isAtMaster(topic),
      tryEach(others, String, (other) => copiesAt(this.brief, other, topic, record)),
    ])
    return own || results.flat().length > 0
  }

  /** Returns a key shared by all messages that must stay in order with this one; null if there are none. */
  async sequenceOf(message: FoundMessage): Promise<string | null> {
    const { properties, queueId, topic } = message
    if (failedGroupOf(message) !== null) return null
    const key = properties.get(MessageConst.SHARDING_KEY)
    if (isLiteQueue(topic)) return topic
    if (key !== undefined) return `${topic} key ${key}`
    return (await this.topicOf(message))?.isOrdered ? `${topic} queue ${queueId}` : null
  }

  /** With `mayCreate`, a missing topic is created if the broker creates topics automatically. */
  async send(message: FoundMessage, mayCreate: boolean): Promise<void> {
    const { address, brokerName } = this.master
    const topic = destinationOf(message)
    const isFailure = failedGroupOf(message) !== null
    const known = isRetryTopic(topic) ? null : await this.topicOf(message)
    // Every broker creates retry topics automatically, but none creates the parent of lite topics.
    const isLite = isLiteQueue(message.topic)
    const isCreated = mayCreate && !isLite && (await this.settings()).createsTopics
    if (known === null && !isRetryTopic(topic) && !isCreated) throw this.noTopic(topic, isLite)
    const queueId = isFailure ? 0 : message.queueId % NEW_TOPIC_QUEUES
    const place: SendPlace | undefined =
      known === null ? { address, brokerName, queueId } : undefined
    const topics = { memberRoute: () => Promise.resolve(known!.route) }
    await sendAgain({ transport: this.transport, topics }, message, { topic, place })
  }

  private noTopic(topic: string, isLite: boolean): AdminError {
    const words = `topic create ${shellWord(topic)}${isLite ? ' --type lite' : ''}`
    const create = atSite(words, this.transport.namesrvAddrs)
    const message = `the primary has no topic ${topic}: create it with ${create}, or add --exclude ${shellWord(topic)}`
    return new AdminError(AdminErrorCode.TOPIC_NOT_FOUND, message)
  }

  /** Resolves to null if the primary site lacks the topic. */
  private async topicOf(message: FoundMessage): Promise<KnownTopic | null> {
    const { topics } = this
    const topic = topicOfLiteQueue(message.topic)
    if (!this.known.has(topic)) {
      const route = await unlessMissing(topics.memberRoute(topic))
      const config = await unlessMissing(topics.config(this.master.address, topic))
      const isOrdered = config?.order === true || config?.attributes.get('message.type') === 'FIFO'
      this.known.set(topic, route === null ? null : { route, isOrdered })
    }
    return this.known.get(topic)!
  }
}

/** A broker would mistake a POP v1 retry topic for another group's. It moves retries from the pull retry topic to POP. */
function destinationOf(message: FoundMessage): string {
  const { topic } = message
  if (!isRetryTopic(topic) || topic.includes('+')) return topicOfLiteQueue(topic)
  return RETRY_GROUP_TOPIC_PREFIX + failedGroupOf(message)
}

async function copiesAt(
  transport: AdminTransport,
  broker: Pick<BrokerTarget, 'address' | 'brokerName'>,
  topic: string,
  { body, msgId: key }: FoundMessage,
): Promise<FoundMessage[]> {
  const range = { beginMs: 0, endMs: Number.MAX_SAFE_INTEGER, max: SAME_ID_MAX }
  const { messages } = await queryBroker(transport, broker, {
    topic,
    key,
    indexType: 'U',
    ...range,
  })
  return messages.filter(
    (one) => one.withheld === undefined && Buffer.compare(one.body, body) === 0,
  )
}

async function unlessMissing<T>(lookup: Promise<T>): Promise<T | null> {
  try {
    return await lookup
  } catch (error) {
    if (error instanceof AdminError && error.code === AdminErrorCode.TOPIC_NOT_FOUND) return null
    throw error
  }
}

async function readSettings(transport: AdminTransport, address: string): Promise<Settings> {
  const config = await configAt(transport, address)
  const levels = parseDelayLevels(config.get('messageDelayLevel') ?? '')
  if (isMalformed(levels)) throw invalidAnswer(address, levels.detail)
  return {
    levels,
    createsTopics: config.get('autoCreateTopicEnable') === 'true',
    hasKeyIndex: config.get('messageIndexEnable') !== 'false',
  }
}
