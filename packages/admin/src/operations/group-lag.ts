import { compareText } from '@apogee/base'
import {
  ConsumeStats,
  GetConsumeStatsRequestHeader,
  type HeaderInput,
  isRetryTopic,
  type LagUnknown,
  type MessageQueue,
  type OffsetWrapper,
  RequestCode,
  type UnreadExpiry,
} from '@apogee/protocol'
import type { AdminTransport } from '../transport/admin-transport.ts'
import { type Answers, askServers, type Problem } from './answers.ts'
import { readPages } from './table-pages.ts'

/** The progress of a group in one queue. Apache's brokers do not tell the optional figures. */
export interface QueueLag extends MessageQueue {
  /** Offset that the next message stored will have. */
  readonly brokerOffset: number
  /** First offset that is not consumed. */
  readonly consumerOffset: number
  /** Number of messages that the group has not finished: `ready + inflight + waiting`. */
  readonly lag: number
  /** Number of messages that were handed out and are not acknowledged yet. */
  readonly inflight: number
  /** Number of messages that a consumer can get now. */
  readonly ready?: number
  /** Number of failed messages that wait for their retry. */
  readonly waiting?: number
  /** The offset of the group; −1 when it has none. By POP it moves when messages are received. */
  readonly committedOffset?: number
  /** Age of the oldest unfinished message; 0 when there is none, null when it is not known. Milliseconds. */
  readonly oldestAgeMs?: number | null
  /** For how long the oldest message has been in flight by POP; null when none is. Milliseconds. */
  readonly inflightAgeMs?: number | null
  /**
   * Why the figures are not exact; null when they are. With `no-offset`, `lag` is the number of stored messages. With other
   * reasons, it lacks what is in flight by POP or waits for a retry.
   */
  readonly unknown?: LagUnknown | null
  /** Left out unless retention is about to delete a message of the queue that the group has not read. */
  readonly expiry?: UnreadExpiry | undefined
  /** The message that `groups.skipMessage` can skip, if any; `brokerOffset` if the group's filter matches none. */
  readonly blockingOffset?: number | undefined
  /** Messages that the group has missed because of `message.ttl`. Left out unless it missed one in the last hour. */
  readonly expired?: number | undefined
  /** The group's `max.receive.tps`. Left out unless it is delaying the group. */
  readonly throttledTps?: number | undefined
  /** When the last consumed message was stored; 0 = unknown. Milliseconds. */
  readonly lastConsumedMs: number
  /** The consumer that owns the queue; null = no consumer says so. Left out when owners were not asked for. */
  readonly clientId?: string | null
}

/** The sums over the queues of a group. */
export interface LagTotals {
  readonly totalLag: number
  readonly totalInflight: number
  readonly totalReady: number
  /** The part of `totalLag` that has failed before: it waits for its retry, or lies in a retry topic. */
  readonly totalRetries: number
  /** Whether the group has an offset in any of its topics. Without one, the sums say nothing. */
  readonly hasOffsets: boolean
  /** The reasons why the sums are lower bounds, as clauses. The list is empty when they are exact. */
  readonly unknown: readonly string[]
}

/** The progress of a group in all queues that it reads. */
export interface GroupLag extends LagTotals {
  readonly group: string
  /** Sorted by topic, broker and queue. */
  readonly queues: readonly QueueLag[]
  /** Messages a second in the last minute, all brokers together. */
  readonly consumeTps: number
}

/** The answers of one broker about one group. */
export interface BrokerLag {
  readonly address: string
  readonly stats: readonly ConsumeStats[]
}

/** Topics in one request, whose header has a size limit. */
const LISTED_TOPICS_MAX = 250

/** GET_CONSUME_STATS (208) at one broker. */
export async function consumeStatsAt(
  transport: AdminTransport,
  address: string,
  values: HeaderInput<typeof GetConsumeStatsRequestHeader>,
): Promise<ConsumeStats> {
  const request = {
    code: RequestCode.GET_CONSUME_STATS,
    header: GetConsumeStatsRequestHeader,
    values: { ...values, withFigures: true },
  }
  const pages = await readPages(transport, address, request, ConsumeStats)
  return {
    ...pages.at(-1),
    offsetTable: pages.flatMap(({ offsetTable }) => offsetTable),
    consumeTps: pages.reduce((sum, { consumeTps }) => sum + consumeTps, 0),
  }
}

/**
 * Adds to each broker's answer the topics that the group has begun at other brokers only. A broker does not list a topic of
 * which the group has no offset there, so the sum would lack its messages without saying so.
 */
export async function withUnbegun(
  transport: AdminTransport,
  group: string,
  answers: readonly BrokerLag[],
): Promise<Answers<ConsumeStats>> {
  const all = answers.flatMap(({ stats }) => stats)
  const wanted = [...topicsIn(all)].filter((topic) => !isRetryTopic(topic))
  const { results, problems } = await askServers(
    answers,
    async ({ address, stats }): Promise<ConsumeStats> => {
      const listed = topicsIn(stats)
      const missing = wanted.filter((topic) => !listed.has(topic))
      const more = await statsOfTopics(transport, address, group, missing)
      const offsetTable = more.filter(({ key }) => !listed.has(key.topic))
      return { offsetTable, consumeTps: 0 }
    },
  )
  return { results: [...all, ...results], problems }
}

/** Returns a group's figures in these topics, even where it has no offsets. Apache's brokers report none. */
export async function statsOfTopics(
  transport: AdminTransport,
  address: string,
  consumerGroup: string,
  topics: readonly string[],
): Promise<ConsumeStats['offsetTable']> {
  const tables: ConsumeStats['offsetTable'][] = []
  for (let at = 0; at < topics.length; at += LISTED_TOPICS_MAX) {
    const topicList = topics.slice(at, at + LISTED_TOPICS_MAX).join(';')
    const more = await consumeStatsAt(transport, address, { consumerGroup, topicList })
    tables.push(more.offsetTable.filter(({ value }) => value.figures !== undefined))
  }
  return tables.flat()
}

/** Sums up the answers of brokers about one group. `problems` are the brokers that have not answered. */
export function lagOf(
  group: string,
  stats: readonly ConsumeStats[],
  problems: readonly Problem[] = [],
): GroupLag {
  const queues = stats.flatMap(({ offsetTable }) =>
    offsetTable.map(({ key, value }) => queueLagOf(key, value)),
  )
  queues.sort(
    (a, b) =>
      compareText(a.topic, b.topic) ||
      compareText(a.brokerName, b.brokerName) ||
      a.queueId - b.queueId,
  )
  const consumeTps = stats.reduce((sum, one) => sum + one.consumeTps, 0)
  return { group, queues, ...totalsOf(queues, problems), consumeTps }
}

/** Sums up the queues of a group. */
export function totalsOf(queues: readonly QueueLag[], problems: readonly Problem[]): LagTotals {
  const counted = queues.filter(({ unknown }) => unknown !== 'no-offset')
  const sum = (figure: (queue: QueueLag) => number): number =>
    counted.reduce((total, queue) => total + figure(queue), 0)
  const totalLag = sum(({ lag }) => lag)
  // A group has an offset in its retry topic from its first heartbeat on.
  const hasOffsets = totalLag > 0 || counted.some(({ topic }) => !isRetryTopic(topic))
  const reasons = [
    ...problems.map(({ target }) => `${target} did not respond`),
    ...queues.flatMap((queue) => reasonOf(queue) ?? []),
  ]
  const isNew = !hasOffsets && problems.length === 0 && counted.every((one) => !reasonOf(one))
  return {
    totalLag,
    totalInflight: sum(({ inflight }) => inflight),
    totalReady: sum(({ inflight, lag, ready }) => ready ?? Math.max(0, lag - inflight)),
    totalRetries: sum(({ lag, topic, waiting = 0 }) => (isRetryTopic(topic) ? lag : waiting)),
    hasOffsets,
    unknown: isNew ? ['the group has no offsets yet'] : [...new Set(reasons)],
  }
}

/** Returns the key of a queue for maps. */
export function queueKey({ topic, brokerName, queueId }: MessageQueue): string {
  return `${topic} ${brokerName} ${queueId}`
}

function queueLagOf(queue: MessageQueue, wrapper: OffsetWrapper): QueueLag {
  const { brokerOffset, consumerOffset, figures, lastTimestamp, pullOffset } = wrapper
  const common = { ...queue, brokerOffset, consumerOffset, lastConsumedMs: lastTimestamp }
  if (figures !== undefined) {
    return { ...common, ...figures, lag: figures.ready + figures.inflight + figures.waiting }
  }
  const lag = Math.max(0, brokerOffset - consumerOffset)
  return { ...common, lag, inflight: Math.max(0, pullOffset - consumerOffset) }
}

function reasonOf({ brokerName, lag, queueId, topic, unknown }: QueueLag): string | null {
  switch (unknown) {
    case 'no-offset':
      // An empty queue has no lag, wherever the group will begin.
      return lag === 0 ? null : `the group has no offsets for ${topic} on ${brokerName} yet`
    case 'loading':
      return `${brokerName} is still loading its in-flight and retry state`
    case 'not-master':
      return `${brokerName} has no master, and only the master tracks in-flight messages and retries`
    case 'unreadable':
      return `${brokerName} cannot load queue ${queueId} of ${topic} from disk`
    default:
      return null
  }
}

function topicsIn(stats: readonly ConsumeStats[]): Set<string> {
  return new Set(stats.flatMap(({ offsetTable }) => offsetTable.map(({ key }) => key.topic)))
}
