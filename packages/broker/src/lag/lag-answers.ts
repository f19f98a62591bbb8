import { insert } from '@apogee/base'
import type { Clock, TimeSlices } from '@apogee/env'
import {
  type ConsumeStats,
  isLiteQueue,
  type OffsetWrapper,
  type QueueFigures,
  topicOfLiteQueue,
} from '@apogee/protocol'
import type { MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { DeliveryLimits } from '../limits/receive-limits.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import type { ConsumerLag, QueueLag } from './consumer-lag.ts'
import { expiryAt, nearExpiry } from './unread-messages.ts'

const EXPIRED_SHOWN_MS = 3_600_000
const BATCH_QUEUES = 512

export interface StatsOfDeps extends DeliveryLimits {
  config: BrokerConfig
  clock: Clock
  lag: ConsumerLag
  stats: BrokerStats
  store: MessageStore
  topics: TopicConfigManager
}

/** The queues of a group in one topic, as an answer has them. */
export interface TopicLag {
  readonly topic: string
  readonly queues: readonly QueueLag[]
}

/**
 * Yields the figures of a group in these topics, in at least one batch. The figures of a batch are of the same moment. Lite
 * topics are added up in queue 0 of their topic, because tools ask the NameServer for the route of each topic that an
 * answer names. Names may repeat, and null is skipped.
 */
export async function* lagOfTopics(
  { lag, topics }: StatsOfDeps,
  group: string,
  names: Iterable<string | null>,
  slices: TimeSlices,
): AsyncGenerator<TopicLag[]> {
  const liteByTopic = new Map<string, Set<string>>()
  for (const name of names) {
    if (slices.isOver()) await slices.next()
    if (name === null) continue
    const topic = topicOfLiteQueue(name)
    const lite = liteByTopic.get(topic) ?? insert(liteByTopic, topic, new Set())
    if (isLiteQueue(name)) lite.add(name)
  }
  let batch: TopicLag[] = []
  let size = 0
  for (const [topic, lite] of liteByTopic) {
    if (size >= BATCH_QUEUES) {
      yield batch
      await slices.next()
      batch = []
      size = 0
    }
    if (topics.select(topic) === undefined) continue
    const queues = lite.size === 0 ? lag.queuesOf(group, topic) : []
    for (const name of lite) {
      if (queues.push(...lag.queuesOf(group, name)) % BATCH_QUEUES === 0) await slices.next()
    }
    batch.push({ topic, queues })
    size += 1 + queues.length
  }
  yield batch
  if (slices.isOver(size)) await slices.next()
}

/**
 * Converts figures to the body of an answer. Apache's tools subtract offsets, and take every message below `consumerOffset`
 * for consumed. So without `withFigures`, the offsets are these:
 *
 *     consumerOffset   the first unfinished message
 *     pullOffset       consumerOffset + in flight
 *     brokerOffset     consumerOffset + lag
 *
 * The last one differs from the end of the queue while messages behind an unfinished one are acknowledged, and while
 * retries wait for their delay.
 */
export async function consumeStatsOf(
  deps: StatsOfDeps,
  group: string,
  { queues, topic }: TopicLag,
  withFigures: boolean,
  slices: TimeSlices,
): Promise<ConsumeStats> {
  const { brokerName } = deps.config.values
  const rows: { queueId: number; value: OffsetWrapper }[] = []
  for (const queue of queues) {
    if (slices.isOver(2)) await slices.next()
    const value = await wrapperOf(deps, group, queue, withFigures)
    if (value.figures) value.figures.blockingOffset = await deps.lag.blockingOffset(group, queue)
    if (isLiteQueue(queue.topic) && rows.length > 0) rows[0]!.value = sumOf(rows[0]!.value, value)
    else rows.push({ queueId: queue.queueId, value })
  }
  const counters = deps.stats.findGroup(topic, group)
  return {
    offsetTable: rows.map(({ queueId, value }) => ({ key: { topic, brokerName, queueId }, value })),
    consumeTps: deps.stats.perSecond(counters?.getNums),
  }
}

async function wrapperOf(
  deps: StatsOfDeps,
  group: string,
  queue: QueueLag,
  withFigures: boolean,
): Promise<OffsetWrapper> {
  const { committed, firstUnfinished, inflight, lag, maxOffset, queueId, topic } = queue
  // An offset beyond the end of the queue stays visible.
  const consumerOffset = committed > maxOffset && lag === 0 ? committed : firstUnfinished
  // Apache's brokerConsumeStats hides a queue without this time. So that tool gets the time of the last received message
  // when the first message of the queue is unfinished.
  const behind = consumerOffset > 0 || withFigures ? consumerOffset : committed
  const consumedMs = behind > 0 ? await deps.store.storeTime(topic, queueId, behind - 1) : 0
  return {
    brokerOffset: withFigures ? maxOffset : firstUnfinished + lag,
    consumerOffset,
    pullOffset: consumerOffset + inflight,
    lastTimestamp: Math.max(0, consumedMs),
    ...(withFigures ? { figures: await figuresOf(deps, group, queue) } : {}),
  }
}

async function figuresOf(deps: StatsOfDeps, group: string, queue: QueueLag): Promise<QueueFigures> {
  const { clock, lag } = deps
  const { committed, inflight, ready, receivedMs, unknown, waiting } = queue
  const oldestMs = await lag.oldestMs(queue)
  const nowMs = clock.wallMs()
  const limit = deps.receiveLimits.of(group)
  const expired = deps.stats.findGroup(queue.topic, group)?.expired?.get(queue.queueId)
  const isRecent = expired !== undefined && clock.monotonicMs() - expired.atMs < EXPIRED_SHOWN_MS
  return {
    committedOffset: committed,
    ready,
    inflight,
    waiting,
    oldestAgeMs: oldestMs < 0 ? null : Math.max(0, nowMs - oldestMs),
    inflightAgeMs: Number.isFinite(receivedMs) ? Math.max(0, nowMs - receivedMs) : null,
    unknown,
    expiry: expiryOf(deps, queue),
    expired: isRecent ? expired.count : undefined,
    throttledTps: limit?.isThrottling ? limit.rate : undefined,
  }
}

function expiryOf({ expiry, store }: StatsOfDeps, queue: QueueLag): QueueFigures['expiry'] {
  if (queue.unknown !== null) return undefined
  try {
    const unread = Math.max(queue.committed, expiry.floorOf(queue.topic, queue.queueId))
    return nearExpiry(expiryAt(store, queue.topic, queue.queueId, unread))
  } catch {
    // The disk does not answer. The other figures are still good, and `oldestAgeMs` says that the age is not known.
    return undefined
  }
}

function sumOf(a: OffsetWrapper, b: OffsetWrapper): OffsetWrapper {
  return {
    brokerOffset: a.brokerOffset + b.brokerOffset,
    consumerOffset: a.consumerOffset + b.consumerOffset,
    pullOffset: a.pullOffset + b.pullOffset,
    lastTimestamp: Math.max(a.lastTimestamp, b.lastTimestamp),
    ...(a.figures && b.figures ? { figures: sumOfFigures(a.figures, b.figures) } : {}),
  }
}

function sumOfFigures(a: QueueFigures, b: QueueFigures): QueueFigures {
  const isAged = a.oldestAgeMs !== null && b.oldestAgeMs !== null
  const inflightAgeMs = Math.max(a.inflightAgeMs ?? -1, b.inflightAgeMs ?? -1)
  return {
    committedOffset: a.committedOffset + b.committedOffset,
    ready: a.ready + b.ready,
    inflight: a.inflight + b.inflight,
    waiting: a.waiting + b.waiting,
    oldestAgeMs: isAged ? Math.max(a.oldestAgeMs!, b.oldestAgeMs!) : null,
    inflightAgeMs: inflightAgeMs < 0 ? null : inflightAgeMs,
    unknown: a.unknown ?? b.unknown,
    expired: (a.expired ?? 0) + (b.expired ?? 0) || undefined,
    throttledTps: a.throttledTps,
    expiry: (b.expiry?.inMs ?? Infinity) < (a.expiry?.inMs ?? Infinity) ? b.expiry : a.expiry,
  }
}
