// Reads the store times that tell whether a difference between production and a copy arose after the copy was taken.
import { SystemTopic } from '@apogee/protocol'
import type { Admin } from '../../admin.ts'
import { inParallel } from '../../operations/answers.ts'
import { isBuiltInGroup } from '../../operations/group-settings.ts'
import { runtimeNumber } from '../../operations/runtime-values.ts'
import {
  type GroupOffset,
  isInternal,
  type QueueRange,
  queueKey,
  StoreReader,
} from '../../operations/store-reader.ts'
import { timersBelow } from '../needed-messages.ts'
import type { StoreFacts } from './facts.ts'

/** A queue of production. The times are store times there, and null where the copy does not differ. */
export interface ComparedQueue {
  readonly source: QueueRange
  readonly copy: Pick<QueueRange, 'min' | 'max'>
  /** The first message after the end of the copy. */
  readonly nextStoredMs: number | null
  readonly missingOffsets: readonly GroupOffset[]
  /** The first message, if offsets are missing. */
  readonly firstStoredMs: number | null
  /** For a delay level: the due time of the last message that only the copy has passed. */
  readonly passedDueMs: number | null
}

export interface Comparison {
  readonly source: StoreFacts
  readonly copy: StoreFacts
  readonly nowMs: number
  /** The copy must have everything from before this time. */
  readonly cutoffMs: number
  readonly queues: readonly ComparedQueue[]
  /** The sampled queues in which the copy has another message than production. */
  readonly foreign: readonly string[]
  /** A lower bound of the timer messages that must be waiting in the copy. */
  readonly timersMin: number
}

/** Covers the delay of a replica, the precision of timers, and small clock differences. */
export const TOLERANCE_MS = 2_000
const SAMPLED_QUEUES = 32

/** `copy` must have been read before `source`, so that production is never behind it. */
export async function readComparison(
  admins: { readonly source: Admin; readonly copy: Admin },
  source: StoreFacts,
  copy: StoreFacts,
  nowMs: number,
): Promise<Comparison> {
  const store = new StoreReader(admins.source, source.broker)
  const copied = new StoreReader(admins.copy, copy.broker)
  const cutoffMs = cutoffOf(copy)
  const facts = { source, copy, nowMs, cutoffMs }
  const queues = await inParallel([...source.queues.values()], (one) =>
    readQueue(store, facts, one),
  )
  const shared = queues.filter(
    (one) => !isInternal(one.source.topic, source.broker) && startOf(one) < endOf(one),
  )
  const foreign = await inParallel(shared.slice(0, SAMPLED_QUEUES), async (one) => {
    const storedMs = await store.storedMs(one.source, startOf(one))
    if (storedMs >= cutoffMs) return []
    return storedMs === (await copied.storedMs(one.source, startOf(one)))
      ? []
      : queueKey(one.source)
  })
  const timer = queues.find((one) => one.source.topic === SystemTopic.TIMER)!
  const waiting = (await timersBelow(store, timer.source, endOf(timer))).filter(
    ({ dueMs, isPop, storedMs }) => !isPop && storedMs < cutoffMs && dueMs > nowMs + TOLERANCE_MS,
  )
  const timersMin = new Set(waiting.map(({ id }) => id)).size
  return { ...facts, queues, foreign: foreign.flat(), timersMin }
}

function startOf({ copy, source }: ComparedQueue): number {
  return Math.max(copy.min, source.min)
}

function endOf({ copy, source }: ComparedQueue): number {
  return Math.min(copy.max, source.max)
}

/** Without a rehearsal mark, the last message from before the broker's start dates the copy. */
function cutoffOf({ broker: { runtime }, queues }: StoreFacts): number {
  const copiedMs = runtimeNumber(runtime, 'rehearsalCopyTimestamp')
  if (copiedMs !== null) return copiedMs - TOLERANCE_MS
  const bootMs = runtimeNumber(runtime, 'bootTimestamp') ?? Number.POSITIVE_INFINITY
  const times = [...queues.values()].map(({ lastStoredMs }) => lastStoredMs)
  return times.reduce((last, ms) => (ms < bootMs ? Math.max(last, ms) : last), 0) || bootMs
}

async function readQueue(
  store: StoreReader,
  { copy, cutoffMs, source }: Pick<Comparison, 'source' | 'copy' | 'cutoffMs'>,
  queue: QueueRange,
): Promise<ComparedQueue> {
  const key = queueKey(queue)
  const range = copy.queues.get(key) ?? { min: 0, max: 0 }
  const storedMs = async (offset: number): Promise<number | null> =>
    offset < queue.max ? await store.storedMs(queue, offset) : null
  const known = new Set(copy.progress.offsets.get(key)?.map(({ group }) => group))
  const missingOffsets = (source.progress.offsets.get(key) ?? []).filter(
    ({ group }) => !known.has(group) && !isBuiltInGroup(group),
  )
  const levelOf = ({ progress }: StoreFacts): number => progress.delays.get(queue.queueId + 1) ?? 0
  const passed = Math.min(levelOf(copy), queue.max) - 1
  const isAhead =
    queue.topic === SystemTopic.SCHEDULE &&
    passed >= Math.max(queue.min, levelOf(source)) &&
    (await store.storedMs(queue, passed)) < cutoffMs
  return {
    source: queue,
    copy: range,
    missingOffsets,
    nextStoredMs: await storedMs(Math.max(range.max, queue.min)),
    firstStoredMs: missingOffsets.length > 0 ? await storedMs(queue.min) : null,
    // The entry of a delayed message has its due time in place of the tag's hash.
    passedDueMs: isAhead ? (await store.entry(queue, passed)).tagsCode : null,
  }
}
