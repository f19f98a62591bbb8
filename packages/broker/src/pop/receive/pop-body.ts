import { isMalformed, readInt32, readInt64 } from '@apogee/base'
import {
  decodeRecords,
  encodeRecord,
  formatPopExtraInfo,
  formatProperties,
  MessageConst,
  type MessageExt,
  type PopTopicKind,
  PROPERTIES_MAX_SIZE,
  RECORD_QUEUE_OFFSET,
} from '@apogee/protocol'
import type { CheckPoint } from '../core/check-point.ts'

/** The messages of a check point that an answer has. */
export interface Delivered {
  readonly point: CheckPoint
  readonly offsets: readonly number[]
}

/** Returns the queue offsets of the records in `body`. */
export function offsetsIn(body: Buffer): number[] {
  const offsets: number[] = []
  for (let at = 0; at < body.length; at += readInt32(body, at)) {
    offsets.push(readInt64(body, at + RECORD_QUEUE_OFFSET))
  }
  return offsets
}

/** Returns the records in `body` that have one of these queue offsets. */
export function recordsAt(body: Buffer, offsets: readonly number[]): Buffer {
  const records: Buffer[] = []
  for (let at = 0; at < body.length; at += readInt32(body, at)) {
    if (!offsets.includes(readInt64(body, at + RECORD_QUEUE_OFFSET))) continue
    records.push(body.subarray(at, at + readInt32(body, at)))
  }
  return Buffer.concat(records)
}

/**
 * Returns the records of a retry topic as if they were in `topic`, from which they come. Consumers then see the topic to
 * which they have subscribed. Each record gets its extra info, because clients would make it for the wrong topic.
 */
export function asNormal(
  body: Buffer,
  topic: string,
  point: CheckPoint,
  brokerName: string,
  kind: PopTopicKind,
): Buffer {
  const { invisibleMs: invisibleTime, popTime, reviveQueueId: reviveQid, startOffset } = point
  return changed(body, (message) => {
    const { queueId, queueOffset } = message
    const place = { kind, brokerName, queueId, queueOffset }
    const info = formatPopExtraInfo({ startOffset, popTime, invisibleTime, reviveQid, ...place })
    const properties = new Map(message.properties).set(MessageConst.POP_CK, info)
    const { length } = Buffer.from(formatProperties(properties), 'utf8')
    // Without room for the extra info, the message keeps the name of the retry topic, which clients know as well.
    return length > PROPERTIES_MAX_SIZE ? message : { ...message, topic, properties, version: 1 }
  })
}

/** Returns the records in `body`, with what `change` returns for each. */
function changed(body: Buffer, change: (message: MessageExt) => MessageExt): Buffer {
  const records = decodeRecords(body)
  // The store has checked the records.
  if (isMalformed(records)) throw new Error(`${records.code}: ${records.detail}`)
  return Buffer.concat(records.map((message) => encodeRecord(change(message))))
}

/**
 * Tells how often messages that are received in order have failed before: for each message, as `retry
 * qo<queueId>%<offset> times`, and for each queue the lowest of these numbers, which is what older clients look at.
 * Java: ConsumerOrderInfoManager.update.
 */
export function orderCountInfo(
  pieces: readonly Delivered[],
  kindOf: (point: CheckPoint) => PopTopicKind,
): string {
  const parts: string[] = []
  for (const { offsets, point } of pieces) {
    const { queue } = point
    const kind = kindOf(point)
    const { queueId } = queue
    const times = queue.order?.times ?? new Map<number, number>()
    for (const [offset, count] of times) {
      if (count > 0) parts.push(`${kind} qo${queueId}%${offset} ${count}`)
    }
    const lowest = Math.min(...offsets.map((offset) => times.get(offset) ?? 0))
    parts.push(`${kind} ${queueId} ${lowest}`)
  }
  return parts.join(';')
}

/**
 * Returns the records of a lite topic as messages of its topic. Clients need their offsets in the queue of the lite
 * topic.
 */
export function asLite(body: Buffer, topic: string, { queue }: CheckPoint): Buffer {
  return changed(body, (message) => {
    const properties = new Map(message.properties)
      .set(MessageConst.INNER_MULTI_DISPATCH, queue.topic)
      .set(MessageConst.INNER_MULTI_QUEUE_OFFSET, String(message.queueOffset))
    return { ...message, topic, properties, version: 1 }
  })
}

/** Tells how often each message has failed before, in the order of the messages: `0;0;2`. */
export function liteCountInfo(pieces: readonly Delivered[]): string {
  return pieces
    .flatMap(({ offsets, point }) =>
      offsets.map((offset) => point.queue.order?.times.get(offset) ?? 0),
    )
    .join(';')
}
