import {
  dlqTopicOf,
  isLiteQueue,
  MessageConst,
  type MessageExt,
  type MessageFate,
  retryTopicOf,
} from '@apogee/protocol'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { MessageExpiry } from '../limits/message-expiry.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import { readMessage } from '../redelivery/read-message.ts'
import type { Fences } from '../subscription/fences.ts'
import type { RetryOwners } from '../topic/retry-owners.ts'
import type { ConsumerLag } from './consumer-lag.ts'
import { findWaiting, type WaitingMessagesDeps } from './waiting-messages.ts'

/** Copies with the same unique key that are compared in each topic, newest first. */
const COPIES_MAX = 64
const ANY_TIME = { beginMs: 0, endMs: Number.MAX_SAFE_INTEGER } as const

export interface MessageFateDeps extends WaitingMessagesDeps {
  config: BrokerConfig
  fences: Fences
  lag: ConsumerLag
  expiry: MessageExpiry
  offsets: ConsumerOffsetManager
  retryOwners: RetryOwners
}

type Fate = Omit<MessageFate, 'isPop'>

const UNKNOWN: Fate = { state: 'unknown', untilMs: null, retries: 0 }

/**
 * Finds out what a group has done with a message, if the log has one. A failed message is finished in its own queue
 * and goes on as a copy, so the newest copy in the group's retry topics and dead letters decides.
 */
export async function fateOf(
  deps: MessageFateDeps,
  group: string,
  message: MessageExt | null,
): Promise<MessageFate> {
  if (message === null) return { ...UNKNOWN, isPop: false }
  const isPop = isLiteQueue(message.topic) || deps.retryOwners.hasPopped(group, message.topic)
  const own = await fateAt(deps, group, message)
  const fate = own.state === 'finished' ? await lastFate(deps, group, message, own) : own
  if (fate.state !== 'finished') return { ...fate, isPop }
  return { ...fate, isPop, outcome: fate.outcome ?? deps.offsets.history.outcomeOf(group, message) }
}

async function fateAt(deps: MessageFateDeps, group: string, message: MessageExt): Promise<Fate> {
  const fate = { ...(deps.lag.stateOf(group, message) ?? UNKNOWN), retries: message.reconsumeTimes }
  const wasSkipped = deps.offsets.history.outcomeOf(group, message) === 'expired'
  const isExpired =
    fate.state === 'ready' ? await deps.expiry.isExpired(group, message) : wasSkipped
  return isExpired ? { ...fate, state: 'finished', outcome: 'expired' } : fate
}

async function lastFate(
  deps: MessageFateDeps,
  group: string,
  original: MessageExt,
  finished: Fate,
): Promise<Fate> {
  const { config, retryOwners, store } = deps
  const dlq = dlqTopicOf(group)
  const retryTopics = [original.topic, null].flatMap((origin) => retryOwners.of(group, origin))
  const topics = [dlq, ...retryTopics.map(({ topicName }) => topicName)]
  const key = original.properties.get(MessageConst.UNIQ_KEY)
  if (key === undefined || !config.values.messageIndexEnable) {
    // Copies cannot be found. The answer is certain only if no message of the group has failed.
    const hasFailed =
      topics.some((topic) => store.queuesOf(topic).some((id) => store.maxOffset(topic, id) > 0)) ||
      deps.lag.queuesOf(group, retryTopicOf(group)).some(({ lag }) => lag > 0)
    return hasFailed ? UNKNOWN : finished
  }
  const copies: { copy: MessageExt; fate: Fate }[] = []
  for (const topic of topics) {
    const { beginMs, endMs } = ANY_TIME
    const { records } = await store.queryByKey(topic, key, COPIES_MAX, beginMs, endMs)
    const filter = retryOwners.filterOf(topic, group)
    const copy = records
      .filter((one) => filter?.matchesRecord(one, 0, one.length) ?? true)
      .map((one) => readMessage(one)!)
      .find((one) => isCopy(one, original))
    if (copy === undefined) continue
    const fate = topic === dlq ? deadFate(copy) : retryFate(await fateAt(deps, group, copy))
    copies.push({ copy, fate })
  }
  const range = { ...ANY_TIME, belowOffset: Number.POSITIVE_INFINITY, withTransactions: false }
  const query = { ...range, topic: retryTopicOf(group), key, count: COPIES_MAX }
  const { found, isGivenUp } = await findWaiting(deps, query)
  if (isGivenUp) return UNKNOWN
  for (const { dueMs: untilMs, message: copy } of found) {
    const fate: Fate = { state: 'waiting', untilMs, retries: copy.reconsumeTimes }
    const isVoid = deps.fences.isVoidRetry(group, query.topic, copy.physicalOffset, copy.properties)
    if (isCopy(copy, original) && !isVoid) copies.push({ copy, fate })
  }
  copies.sort((a, b) => b.copy.physicalOffset - a.copy.physicalOffset)
  return copies[0]?.fate ?? finished
}

/** Messages of other topics can have the same unique key. */
function isCopy({ physicalOffset, properties }: MessageExt, original: MessageExt): boolean {
  const first = original.properties.get(MessageConst.RETRY_TOPIC) ?? original.topic
  const origin = properties.get(MessageConst.RETRY_TOPIC) ?? first
  // The retry of a dead letter names the dead-letter topic.
  const isOfTopic = origin === first || origin === original.topic
  return physicalOffset > original.physicalOffset && isOfTopic
}

function deadFate({ reconsumeTimes }: MessageExt): Fate {
  return { state: 'dead-lettered', untilMs: null, retries: reconsumeTimes }
}

/** A copy that nobody has received yet waits for its retry. */
function retryFate(fate: Fate): Fate {
  return fate.state === 'ready' ? { ...fate, state: 'waiting' } : fate
}
