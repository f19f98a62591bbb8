// Reads a topic backwards: merges its queues by store time, and reads a queue only when its turn can have come.
import { usageError } from '../../admin-error.ts'
import { type Answers, inParallel } from '../answers.ts'
import type { FoundMessage } from '../message/found-message.ts'
import {
  type MessageFilter,
  matcherOf,
  Positions,
  type QueueEnd,
  type QueueEndsDeps,
  type QueuePosition,
  queueEnds,
  readRange,
} from './queue-ends.ts'

export interface NewestQuery extends MessageFilter {
  /** Only messages stored at this time or later, milliseconds. */
  readonly beginMs?: number | undefined
  /** Only messages stored before this time, milliseconds. */
  readonly endMs?: number | undefined
  /** Reads one queue forward from this offset instead; 0 starts at its oldest message. */
  readonly fromOffset?: number | undefined
  /** The `next` of the previous page. */
  readonly cursor?: readonly QueuePosition[] | undefined
  /** Default 50. */
  readonly max?: number | undefined
}

/** One page of a search. It can have fewer than `max` messages although more follow, because its work is limited. */
export interface MessagePage extends Answers<FoundMessage> {
  /** Number of the messages that were compared with the filter. */
  readonly scanned: number
  /** The store time of the last of them; null when there was none. */
  readonly reachedMs: number | null
  /** With `fromOffset`: the number of requested messages that retention has deleted. */
  readonly expired?: number
  /** The cursor of the next page; null when the search is complete. */
  readonly next: readonly QueuePosition[] | null
}

/** The limits of the work for one page. */
const SCANNED_MAX = 50_000
const BYTES_MAX = 32 * 1024 * 1024
const TIME_MAX_MS = 1500
/** The messages of one read. A queue begins with one, and reads more at a time while its messages are small. */
const WINDOW_MAX = 32
const WINDOW_BYTES = 256 * 1024

interface QueueScan {
  readonly queue: QueueEnd
  /** The messages below this offset are not scanned yet. */
  below: number
  /** The newest of these, if they are read; the newest comes last. */
  ahead: FoundMessage[]
  /** No message below `below` is newer than this. */
  newestMs: number
  window: number
}

export async function newestMessages(
  deps: QueueEndsDeps,
  topic: string,
  query: NewestQuery,
): Promise<MessagePage> {
  const { beginMs = 0, endMs = Number.POSITIVE_INFINITY, max = 50 } = query
  const isMatch = matcherOf(query)
  const { clock } = deps.transport
  const untilMs = clock.monotonicMs() + TIME_MAX_MS
  const { problems, results: queues } = await queueEnds(deps, topic, query)
  const positions = new Positions(query.cursor)
  const scans = await inParallel(queues, (queue) => scanOf(deps, queue, positions, endMs))
  const results: FoundMessage[] = []
  let scanned = 0
  let reachedMs: number | null = null
  let bytes = 0
  for (let scan = newestOf(scans, beginMs); scan !== null; scan = newestOf(scans, beginMs)) {
    const isSpent = scanned >= SCANNED_MAX || bytes >= BYTES_MAX || clock.monotonicMs() >= untilMs
    if (results.length >= max || (isSpent && scanned > 0)) {
      for (const { below, queue } of scans) positions.set(queue, below)
      return { results, problems, scanned, reachedMs, next: positions.list() }
    }
    const message = scan.ahead.pop()
    if (message === undefined) {
      bytes += await readAhead(deps, scan)
      continue
    }
    scan.below = message.queueOffset
    scan.newestMs = scan.ahead.at(-1)?.storeMs ?? message.storeMs
    scanned++
    reachedMs = message.storeMs
    if (message.storeMs < endMs && isMatch(message)) results.push(message)
  }
  return { results, problems, scanned, reachedMs, next: null }
}

/** Reads one queue forward. A page examines `max` messages at most. */
export async function messagesFrom(
  deps: QueueEndsDeps,
  topic: string,
  query: NewestQuery,
): Promise<MessagePage> {
  const { beginMs = 0, endMs = Number.POSITIVE_INFINITY, fromOffset = 0, max = 50 } = query
  const isMatch = matcherOf(query)
  const { problems, results: queues } = await queueEnds(deps, topic, query)
  const [queue, other] = queues
  if (other !== undefined) throw usageError('an offset requires a broker and a queue')
  if (queue === undefined) return { results: [], problems, scanned: 0, reachedMs: null, next: null }
  const { brokerName, maxOffset, minOffset, queueId } = queue
  const asked = new Positions(query.cursor).get(queue) ?? fromOffset
  const from = Math.max(asked, minOffset)
  const to = Math.min(maxOffset, from + max)
  const { messages } = await readRange(deps.transport, queue, [from, to], BYTES_MAX)
  const inTime = messages.filter(({ storeMs }) => storeMs >= beginMs && storeMs < endMs)
  const offset = (messages.at(-1)?.queueOffset ?? to - 1) + 1
  const next = offset < maxOffset ? [{ brokerName, queueId, offset }] : null
  const page = { problems, scanned: messages.length, reachedMs: null, expired: from - asked, next }
  return { ...page, results: inTime.filter(isMatch) }
}

async function scanOf(
  { offsets }: QueueEndsDeps,
  queue: QueueEnd,
  positions: Positions,
  endMs: number,
): Promise<QueueScan> {
  const { lastUpdateMs, maxOffset } = queue
  let below = positions.get(queue) ?? maxOffset
  if (positions.get(queue) === undefined && lastUpdateMs >= endMs) {
    // Some brokers answer with the message before the time.
    below = (await offsets.search(queue, endMs)) + 1
  }
  const newestMs = lastUpdateMs > 0 ? lastUpdateMs : Number.POSITIVE_INFINITY
  return { queue, below: Math.min(below, maxOffset), ahead: [], newestMs, window: 1 }
}

function newestOf(scans: readonly QueueScan[], beginMs: number): QueueScan | null {
  let newest: QueueScan | null = null
  for (const scan of scans) {
    if (scan.below <= scan.queue.minOffset || scan.newestMs < beginMs) continue
    if (newest === null || scan.newestMs > newest.newestMs) newest = scan
  }
  return newest
}

/** Returns the number of bytes that were read. */
async function readAhead({ transport }: QueueEndsDeps, scan: QueueScan): Promise<number> {
  const from = Math.max(scan.queue.minOffset, scan.below - scan.window)
  const { bytes, messages } = await readRange(transport, scan.queue, [from, scan.below])
  scan.ahead = messages
  scan.window = bytes < WINDOW_BYTES ? Math.min(WINDOW_MAX, scan.window * 4) : 1
  // Messages that have expired or are damaged are missing.
  if (messages.length === 0) scan.below = from
  else scan.newestMs = messages.at(-1)!.storeMs
  return bytes
}
