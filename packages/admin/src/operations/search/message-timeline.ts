// Puts together what happened to a message, from its record, its copies, the offsets of groups and the traces of clients.
import {
  dlqTopicOf,
  isDlqTopic,
  isRetryTopic,
  MessageConst,
  MessageSysFlag,
  originTopicOf,
  popRetryTopicOf,
  popRetryTopicV2Of,
  retryTopicOf,
} from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import { type Answers, type Problem, tryEach } from '../answers.ts'
import type { FoundMessage } from '../message/found-message.ts'
import type { MessageOperations } from '../message/message-operations.ts'
import type { TraceRecord } from '../message/message-trace.ts'
import { type MessageTrack, type TrackDeps, trackIn } from '../message/message-track.ts'

/** One step in the life of a message. Only the traces of clients tell `delivered`, `consumed` and `failed`. */
interface TimelineEvent {
  readonly kind:
    | 'sent'
    | 'stored'
    | 'scheduled'
    | 'prepared'
    | 'released'
    | 'committed'
    | 'delivered'
    | 'consumed'
    | 'failed'
    | 'retry-due'
    | 'retried'
    | 'dead-lettered'
  /** By the clock of the client or broker that has noted the step; null when it has noted no time. Milliseconds. */
  readonly atMs: number | null
  /** For `scheduled`: the time of the delivery, if the message tells it. */
  readonly untilMs?: number
  readonly group?: string
  /** The address of the producer, or the name of the broker. */
  readonly place?: string
  /** The number of the retry. */
  readonly retries?: number
  /** The id of the copy that a retry or a dead letter is. */
  readonly offsetMsgId?: string
}

export interface MessageTimeline {
  readonly events: readonly TimelineEvent[]
  /** The state of the message in each group that reads its topic. */
  readonly groups: readonly MessageTrack[]
  /** Number of further groups, which were not asked. */
  readonly groupsLeftOut: number
  readonly problems: readonly Problem[]
}

export type TimelineDeps = TrackDeps & { readonly messages: MessageOperations }

/** Each group takes several requests. */
const GROUPS_MAX = 50
const TRACED = { SubBefore: 'delivered', SubAfter: 'consumed' } as const

/** Returns the timeline of a message. For a retry or a dead letter, it is that of the original, while that is stored. */
export async function messageTimeline(
  deps: TimelineDeps,
  given: FoundMessage,
): Promise<MessageTimeline> {
  const { group: owner, topic } = originOf(given)
  const found = owner === null ? NONE : await copiesIn(deps, [topic], given)
  const original = owner === null ? given : found.results.find((one) => !one.waitsFor)
  const readers = original === undefined ? NONE : await deps.topics.groups(topic)
  const names = [...new Set([...(owner === null ? [] : [owner]), ...readers.results])]
  const groups = await tryEach(
    names.slice(0, GROUPS_MAX),
    (group) => group,
    (group) => historyIn(deps, group, topic, original ?? given),
  )
  const traces = await tryEach([given.msgId], String, (id) => orNone(deps.messages.traces(id)))
  const later = [
    ...groups.results.flatMap(({ events }) => events),
    ...traces.results.flatMap(({ results }) => results.flatMap(tracedEvent)),
  ]
  const problems = [found, readers, groups, ...groups.results, traces].flatMap(
    (one) => one.problems,
  )
  return {
    // The clock of a producer may be ahead of the broker's, so the first steps are not sorted.
    events: [
      ...(original === undefined ? [sentEvent(given)] : firstEvents(original)),
      ...later.sort((a, b) => (a.atMs ?? Infinity) - (b.atMs ?? Infinity) || 0),
    ],
    groups: groups.results.map(({ track }) => track),
    groupsLeftOut: Math.max(0, names.length - GROUPS_MAX),
    problems,
  }
}

const NONE: Answers<never> = { results: [], problems: [] }

/** Returns the topic to which a message was sent, and for a retry or a dead letter the group in which it has failed. */
function originOf({ properties, topic }: FoundMessage): { topic: string; group: string | null } {
  if (!isRetryTopic(topic) && !isDlqTopic(topic)) return { topic, group: null }
  const name = topic.slice(topic.indexOf('%', 1) + 1)
  const origin = originTopicOf(properties, name)
  if (origin === null) return { topic, group: null }
  // The name of a retry topic of POP ends in the topic.
  const isOfPop = isRetryTopic(topic) && ['_', '+'].some((mark) => name.endsWith(mark + origin))
  return { topic: origin, group: isOfPop ? name.slice(0, -origin.length - 1) : name }
}

async function historyIn(
  deps: TimelineDeps,
  group: string,
  topic: string,
  message: FoundMessage,
): Promise<{ track: MessageTrack; events: TimelineEvent[]; problems: readonly Problem[] }> {
  const places = [
    retryTopicOf(group),
    popRetryTopicOf(topic, group),
    popRetryTopicV2Of(topic, group),
    dlqTopicOf(group),
  ]
  const [track, { problems, results }] = await Promise.all([
    trackIn(deps, group, message),
    copiesIn(deps, places, message),
  ])
  const events = results
    .filter(({ properties }) => (originTopicOf(properties, group) ?? topic) === topic)
    .map((copy) => copyEvent(group, copy))
  // Apache's brokers tell only the offset of the group, which passes a message that has failed, too.
  const isDead = events.at(-1)?.kind === 'dead-lettered' && track.retries === undefined
  return { track: isDead ? { ...track, trackType: 'DEAD_LETTERED' } : track, events, problems }
}

/** Finds the messages with the same unique key in these topics, oldest first. */
async function copiesIn(
  { messages }: TimelineDeps,
  topics: readonly string[],
  { msgId, offsetMsgId }: FoundMessage,
): Promise<Answers<FoundMessage>> {
  if (msgId === offsetMsgId) return NONE
  const answers = await tryEach(topics, String, (one) => orNone(messages.byUniqKey(one, msgId)))
  return {
    results: answers.results
      .flatMap(({ results }) => results)
      .sort((a, b) => a.storeMs - b.storeMs),
    problems: [answers, ...answers.results].flatMap(({ problems }) => problems),
  }
}

/** Resolves to no results when the topic or the message does not exist. */
export async function orNone<T>(search: Promise<Answers<T>>): Promise<Answers<T>> {
  try {
    return await search
  } catch (error) {
    const { MESSAGE_NOT_FOUND, TOPIC_NOT_FOUND } = AdminErrorCode
    const code = error instanceof AdminError ? error.code : null
    if (code === MESSAGE_NOT_FOUND || code === TOPIC_NOT_FOUND) return NONE
    throw error
  }
}

function sentEvent({ bornHost, bornMs, properties }: FoundMessage): TimelineEvent {
  return { kind: 'sent', atMs: bornMs, place: properties.get(MessageConst.BORN_HOST) ?? bornHost }
}

function firstEvents(message: FoundMessage): TimelineEvent[] {
  const { brokerName: place, dueMs, properties, storeMs: atMs, waitsFor } = message
  const sent = sentEvent(message)
  if (waitsFor === 'transaction') return [sent, { kind: 'prepared', atMs, place }]
  if (dueMs !== undefined) return [sent, { kind: 'scheduled', atMs, untilMs: dueMs, place }]
  const timeOf = (name: string): number | null => Number(properties.get(name)) || null
  const untilMs = timeOf(MessageConst.TIMER_DELIVER_MS) ?? timeOf(MessageConst.TIMER_OUT_MS)
  if (untilMs !== null || timeOf(MessageConst.DELAY_TIME_LEVEL) !== null) {
    const scheduled = { atMs: timeOf(MessageConst.TIMER_ENQUEUE_MS), ...(untilMs && { untilMs }) }
    return [sent, { kind: 'scheduled', ...scheduled, place }, { kind: 'released', atMs, place }]
  }
  const { TRANSACTION_COMMIT, TRANSACTION_MASK } = MessageSysFlag
  const isCommitted = (message.sysFlag & TRANSACTION_MASK) === TRANSACTION_COMMIT
  return [sent, { kind: isCommitted ? 'committed' : 'stored', atMs, place }]
}

function copyEvent(group: string, copy: FoundMessage): TimelineEvent {
  const { brokerName: place, dueMs, offsetMsgId, reconsumeTimes: retries, storeMs, topic } = copy
  if (isDlqTopic(topic)) return { kind: 'dead-lettered', atMs: storeMs, group, place, offsetMsgId }
  const kind = dueMs === undefined ? 'retried' : 'retry-due'
  return { kind, atMs: dueMs ?? storeMs, group, place, retries, offsetMsgId }
}

function tracedEvent({ atMs, group, isSuccess, type }: TraceRecord): TimelineEvent[] {
  if (type !== 'SubBefore' && type !== 'SubAfter') return []
  return [{ kind: isSuccess === false ? 'failed' : TRACED[type], atMs, ...(group && { group }) }]
}
