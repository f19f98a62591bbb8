import { compareText } from '@apogee/base'
import { isDlqTopic, isRetryTopic, isSystemTopic, type TopicConfig } from '@apogee/protocol'
import type { BrokerTarget } from '../where.ts'

type TopicKind = 'normal' | 'retry' | 'dlq' | 'system'

/** A topic, summed up over all brokers that have it. */
export interface TopicSummary {
  readonly topic: string
  readonly kind: TopicKind
  /** Names of the brokers, sorted. */
  readonly brokers: readonly string[]
  readonly clusters: readonly string[]
  /** Summed over the brokers. */
  readonly readQueues: number
  readonly writeQueues: number
  /** Bits of PermName, of all brokers together. */
  readonly perm: number
  readonly order: boolean
  /** The attribute `message.type`; null when there is none. */
  readonly messageType: string | null
  /** The longest `message.ttl` or `reserve.time` on any broker, in hours. Absent if neither is set. */
  readonly lifetimeHours?: number
}

/**
 * The messages that gRPC clients may send to a topic, by its attribute `message.type` (RocketMQ 5). Proxies and gRPC
 * clients refuse all others. Brokers do not look at the attribute: clients of the classic protocol can send any message.
 */
const TAKEN = {
  NORMAL: 'normal messages',
  FIFO: 'ordered messages (with a message group)',
  DELAY: 'scheduled messages',
  TRANSACTION: 'transactional messages',
  MIXED: 'normal, ordered, delayed and transactional messages',
  PRIORITY: 'priority messages',
  LITE: 'messages with a lite topic',
} as const

/** The kind of messages that a topic takes: the attribute `message.type`, in small letters. */
export type MessageType = Lowercase<keyof typeof TAKEN>
export const MESSAGE_TYPES: readonly MessageType[] = Object.keys(TAKEN).map(
  (name) => name.toLowerCase() as MessageType,
)

/** Explains the type of a topic. Returns nothing when there is no topic, or its type is missing or not known here. */
export function typeNotes(
  topic: Pick<TopicConfig, 'topicName' | 'attributes'> | undefined,
): string[] {
  const taken = (TAKEN as Record<string, string>)[topic?.attributes.get('message.type') ?? '']
  if (topic === undefined || taken === undefined) return []
  const { topicName } = topic
  return [
    `${topicName} accepts only ${taken} from gRPC clients; remoting clients can send any type`,
  ]
}

/** The settings for a topic. A setting that is left out stays as it is, or has its default if the topic is new. */
export interface TopicSettings {
  /** Number of read queues and of write queues, where `readQueues` and `writeQueues` do not say otherwise. Default 8. */
  readonly queues?: number | undefined
  readonly readQueues?: number | undefined
  readonly writeQueues?: number | undefined
  /** Bits of PermName. Default 6, read and write. */
  readonly perm?: number | undefined
  readonly order?: boolean | undefined
  readonly isUnit?: boolean | undefined
  readonly hasUnitSub?: boolean | undefined
  /** Written as the attribute `message.type`; default none, which brokers take as normal. */
  readonly type?: MessageType | undefined
  /** `+name` sets an attribute, `-name` removes it. */
  readonly attributes?: ReadonlyMap<string, string> | undefined
}

/** Returns the kind of a topic. Names of clusters and brokers are system topics, too: pass those that are known. */
export function kindOf(topic: string, systemNames: ReadonlySet<string> = new Set()): TopicKind {
  if (isRetryTopic(topic)) return 'retry'
  if (isDlqTopic(topic)) return 'dlq'
  const isReserved = topic.startsWith('RMQ_SYS_') || topic.endsWith('_REPLY_TOPIC')
  return isSystemTopic(topic) || isReserved || systemNames.has(topic) ? 'system' : 'normal'
}

/** Sums up one topic of several brokers. */
export function summaryOf(
  topic: string,
  places: readonly [BrokerTarget, TopicConfig][],
): TopicSummary {
  const names = new Set(places.flatMap(([broker]) => [broker.brokerName, broker.clusterName]))
  const configs = places.map(([, config]) => config)
  const longest = Math.max(...configs.map(({ attributes }) => lifetimeHours(attributes)))
  return {
    topic,
    kind: kindOf(topic, names),
    brokers: [...new Set(places.map(([{ brokerName }]) => brokerName))].sort(compareText),
    clusters: [...new Set(places.map(([{ clusterName }]) => clusterName))].sort(compareText),
    readQueues: configs.reduce((sum, { readQueueNums }) => sum + readQueueNums, 0),
    writeQueues: configs.reduce((sum, { writeQueueNums }) => sum + writeQueueNums, 0),
    perm: configs.reduce((bits, { perm }) => bits | perm, 0),
    order: configs.some(({ order }) => order),
    messageType:
      configs.map(({ attributes }) => attributes.get('message.type')).find(Boolean) ?? null,
    ...(longest > 0 && { lifetimeHours: longest }),
  }
}

/**
 * Returns the longer of `message.ttl` (seconds) and `reserve.time` (hours) in hours, or 0 if neither is set. Also accepts
 * the `+name` form of a change.
 */
export function lifetimeHours(attributes: ReadonlyMap<string, string> | undefined): number {
  if (attributes === undefined || attributes.size === 0) return 0
  const read = (name: string): number =>
    Number(attributes.get(name) ?? attributes.get(`+${name}`)) || 0
  return Math.max(0, read('message.ttl') / 3600, read('reserve.time'))
}

/** Formats changes of attributes as the header and the command line have them: `+a=b,-c`. Null when there are none. */
export function formatAttributes(attributes: ReadonlyMap<string, string>): string | null {
  if (attributes.size === 0) return null
  return [...attributes]
    .map(([name, value]) => (value === '' ? name : `${name}=${value}`))
    .join(',')
}
