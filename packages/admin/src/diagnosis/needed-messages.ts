// Determines which messages of a broker are still needed.
import { isMalformed } from '@apogee/base'
import {
  BatchAck,
  decodeBody,
  isRetryTopic,
  isReviveTopic,
  MessageConst,
  SystemTopic,
} from '@apogee/protocol'
import { inParallel } from '../operations/answers.ts'
import { isBuiltInGroup } from '../operations/group-settings.ts'
import { type RuntimeInfo, runtimeNumber } from '../operations/runtime-values.ts'
import {
  type GroupOffset,
  type Progress,
  type QueueRange,
  queueKey,
  type StoreReader,
} from '../operations/store-reader.ts'

/** The messages of a queue from the offset `from` to its end. */
export interface Need {
  readonly kind: 'unread' | 'retries' | 'delayed' | 'transactions' | 'pop'
  readonly from: number
  readonly group?: string
}

/** The most records that are read from one internal queue. */
export const RECORDS_MAX = 1000
/** The hash of the tag `ck`. */
const CHECKPOINT_TAG = 3176
const ROLL_WINDOW_SLOTS = 2 * 24 * 3600

/** Returns a need for each reader of the queue, even if it has finished. The timer queue is not read in order. */
export function needsOf(queue: QueueRange, { delays, offsets }: Progress): Need[] {
  const { max, min, queueId, topic } = queue
  const within = (offset: number): number => Math.min(max, Math.max(min, offset))
  const committed = offsets.get(queueKey(queue)) ?? []
  const of = (name: string): number => committed.find(({ group }) => group === name)?.offset ?? -1
  if (topic === SystemTopic.SCHEDULE)
    return [{ kind: 'delayed', from: within(delays.get(queueId + 1) ?? 0) }]
  if (topic === SystemTopic.TRANS_HALF)
    return [{ kind: 'transactions', from: within(of('CID_RMQ_SYS_TRANS')) }]
  // This group commits the last finished offset instead of the next one.
  if (isReviveTopic(topic))
    return [{ kind: 'pop', from: within(of('CID_RMQ_SYS_REVIVE_GROUP') + 1) }]
  const kind = isRetryTopic(topic) ? 'retries' : 'unread'
  return committed
    .filter(({ group }) => !isBuiltInGroup(group))
    .map(({ group, offset }) => ({ kind, group, from: within(offset) }))
}

export function timerCount(runtime: RuntimeInfo): number {
  const count = (key: string): number => Math.max(0, runtimeNumber(runtime, key) ?? 0)
  return count('timerCongestNum') + count('timerOffsetBehind')
}

/** Apache's broker rewrites a timer message after this time, so older records are not needed. */
export function rollWindowMs(config: ReadonlyMap<string, string>): number {
  const slots = runtimeNumber(config, 'timerRollWindowSlot') ?? ROLL_WINDOW_SLOTS
  return slots * (runtimeNumber(config, 'timerPrecisionMs') ?? 1000)
}

export interface TimerRecord {
  readonly id: string
  readonly storedMs: number
  readonly dueMs: number
  /** Apache's broker also keeps POP checkpoints and acknowledgments in the timer queue. */
  readonly isPop: boolean
}

/** Returns the messages among the last RECORDS_MAX timer records below `end`, except those recalled there. */
export async function timersBelow(
  store: StoreReader,
  queue: QueueRange,
  end: number,
): Promise<TimerRecord[]> {
  const entries = await store.entries(queue, Math.max(queue.min, end - RECORDS_MAX), end)
  const recalled = new Set<string>()
  const records = await inParallel(entries, async (entry) => {
    const { dueMs, msgId, properties, storeMs } = await store.record(queue, entry)
    const recalls = properties.get(MessageConst.TIMER_DEL_UNIQKEY)
    // The key is `ID` or `TOPIC+ID`.
    if (recalls !== undefined) recalled.add(recalls.split('+').at(-1)!).add(msgId)
    return {
      id: msgId,
      storedMs: storeMs,
      dueMs: dueMs ?? Number(properties.get(MessageConst.TIMER_OUT_MS) ?? 0),
      isPop: isReviveTopic(properties.get(MessageConst.REAL_TOPIC) ?? ''),
    }
  })
  return records.filter(({ id }) => !recalled.has(id))
}

/**
 * Returns the first message of each unexpired POP checkpoint among the last RECORDS_MAX records of a revive or timer
 * queue. These messages are below their group's offset, but can still be redelivered.
 */
export async function poppedMessages(
  store: StoreReader,
  queue: QueueRange,
  from: number,
  nowMs: number,
): Promise<GroupOffset[]> {
  const entries = await store.entries(queue, Math.max(from, queue.max - RECORDS_MAX), queue.max)
  const checkpoints = entries.filter(({ tagsCode }) => tagsCode === CHECKPOINT_TAG)
  const popped = await inParallel(checkpoints, async (entry) => {
    // A batch acknowledgment has the same fields as the checkpoint that it refers to.
    const point = decodeBody(BatchAck, (await store.record(queue, entry)).body)
    // An application can use the same tag for its own timer messages.
    if (isMalformed(point) || point.pt + point.it < nowMs) return []
    return [{ topic: point.t, queueId: point.q, group: point.c, offset: point.so }]
  })
  return popped.flat()
}
