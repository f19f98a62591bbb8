// The parts that searches from the end of a topic share: its queues with their ends, the filter, and the cursor.

import { shellWord } from '@apogee/base'
import { matchesSubscription } from '@apogee/protocol'
import { AdminError, AdminErrorCode, usageError } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import type { Answers } from '../answers.ts'
import { queueKey } from '../group-lag.ts'
import type { FoundMessage } from '../message/found-message.ts'
import { QueueReader } from '../message/queue-reader.ts'
import type { OffsetOperations, QueueAt } from '../offset-operations.ts'
import type { QueueStats, TopicOperations } from '../topic/topic-operations.ts'
import { compileCondition } from './sql-condition.ts'

export interface QueueEndsDeps {
  readonly transport: AdminTransport
  readonly topics: TopicOperations
  readonly offsets: OffsetOperations
}

/** An offset in one queue of a topic. A list of them is the cursor with which a search continues. */
export interface QueuePosition {
  readonly brokerName: string
  readonly queueId: number
  readonly offset: number
}

/** Selects messages of a topic. A message must match all members that are given. */
export interface MessageFilter {
  /** A tag, `a || b` or `*`. Case-sensitive. */
  readonly tag?: string | undefined
  /** Text in the body or in the value of a property, literal or JSON-escaped. Case-sensitive. */
  readonly text?: string | undefined
  /** An SQL92 condition on the properties. @maxLength 2048 */
  readonly sql?: string | undefined
  readonly brokerName?: string | undefined
  readonly queueId?: number | undefined
}

export type QueueEnd = QueueAt & QueueStats

/** Returns the readable queues that a filter selects, with one request for each broker. */
export async function queueEnds(
  { offsets, topics }: QueueEndsDeps,
  topic: string,
  { brokerName, queueId }: MessageFilter,
): Promise<Answers<QueueEnd>> {
  const [readable, stats] = await Promise.all([
    offsets.queues(topic, brokerName),
    topics.stats(topic),
  ])
  const queues = readable.filter((queue) => queue.queueId === (queueId ?? queue.queueId))
  if (queues.length === 0) {
    const message = `topic ${topic} has no such queue, or is not readable`
    const hint = `\`apogee topic route ${shellWord(topic)}\` shows its queues and their permission`
    throw new AdminError(AdminErrorCode.QUEUE_NOT_FOUND, message, { hint })
  }
  const byKey = new Map(stats.results.map((one) => [queueKey(one), one]))
  const results = queues.flatMap((queue) => {
    const range = byKey.get(queueKey(queue))
    return range === undefined ? [] : [{ ...queue, ...range }]
  })
  return { results, problems: stats.problems }
}

/** Compiles a filter for one search. Throws ADMIN_USAGE for an invalid condition. */
export function matcherOf(filter: MessageFilter): (message: FoundMessage) => boolean {
  const condition = filter.sql === undefined ? null : compileCondition(filter.sql)
  if (condition?.ignored)
    throw usageError(`invalid SQL92 condition: expected AND or OR before ${condition.ignored}`)
  return (message) => (condition?.matches(message.properties) ?? true) && isMatch(message, filter)
}

export function isMatch(
  message: FoundMessage,
  { tag, text }: Pick<MessageFilter, 'tag' | 'text'>,
): boolean {
  const tags = { expressionType: 'TAG', subString: tag?.trim() ?? '*' }
  const isSelected = tag !== '' && matchesSubscription(tags, message.properties)
  if (!isSelected && message.tags !== tag) return false
  if (text === undefined) return true
  for (const value of message.properties.values()) if (hasText(value, text)) return true
  const { body } = message
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.length)
  return bytes.includes('\\') ? hasText(bytes.toString(), text) : bytes.includes(text)
}

const JSON_ESCAPES = /(?:\\u[\dA-Fa-f]{4}|\\["\\/bfnrt]){1,256}/g
/** JSON that is embedded in a JSON string is escaped once more. */
const ESCAPE_DEPTH_MAX = 4

function hasText(value: string, text: string, depth = 0): boolean {
  if (value.includes(text)) return true
  if (depth === ESCAPE_DEPTH_MAX || !value.includes('\\')) return false
  const unescaped = value.replace(JSON_ESCAPES, (run) => JSON.parse(`"${run}"`) as string)
  return hasText(unescaped, text, depth + 1)
}

/** A cursor. It keeps the positions of queues whose brokers do not answer at the moment. */
export class Positions {
  private readonly byQueue = new Map<string, QueuePosition>()

  constructor(positions: readonly QueuePosition[] = []) {
    for (const position of positions) this.set(position, position.offset)
  }

  get({ brokerName, queueId }: Omit<QueuePosition, 'offset'>): number | undefined {
    return this.byQueue.get(`${queueId} ${brokerName}`)?.offset
  }

  set({ brokerName, queueId }: Omit<QueuePosition, 'offset'>, offset: number): void {
    this.byQueue.set(`${queueId} ${brokerName}`, { brokerName, queueId, offset })
  }

  list(): QueuePosition[] {
    return [...this.byQueue.values()]
  }
}

/** Reads the messages from one offset to below another, and counts the bytes of the answers. */
export async function readRange(
  transport: AdminTransport,
  queue: QueueAt,
  [from, to]: readonly [number, number],
  bytesMax: number = Number.POSITIVE_INFINITY,
): Promise<{ messages: FoundMessage[]; bytes: number }> {
  const reader = new QueueReader(transport, queue)
  const messages: FoundMessage[] = []
  let bytes = 0
  for (let at = from; at < to && bytes < bytesMax; ) {
    const page = await reader.read(at, to - at)
    messages.push(...page.messages.filter(({ queueOffset }) => queueOffset < to))
    bytes += page.bytes
    if (page.nextOffset <= at) break
    at = page.nextOffset
  }
  return { messages, bytes }
}

export function newestFirst(a: FoundMessage, b: FoundMessage): number {
  return b.storeMs - a.storeMs || b.physicalOffset - a.physicalOffset
}
