import { batchEntrySize, joinBatch, MessageConst, type SendContent } from '@apogee/protocol'
import type { SendResult } from '../api/message.ts'
import { splitBatch } from '../core/batch-split.ts'
import type { PreparedMessage } from './prepare-message.ts'
import type { Stored } from './send-job.ts'

/**
 * Messages that can share a frame: they have the same topic and the same `waitStoreOk`. `indexes` are their positions
 * in the list that the caller has passed.
 */
interface Row {
  readonly topicName: string
  readonly waitStoreOk: boolean
  readonly indexes: number[]
}

/** One frame of a batch. `indexes` are the positions of its messages in the list that the caller has passed. */
export interface BatchFrame {
  readonly topicName: string
  readonly content: SendContent
  readonly indexes: readonly number[]
}

/** Distributes the messages over frames. Messages of one topic keep their order, within a frame and from frame to frame. */
export function batchFrames(
  messages: readonly PreparedMessage[],
  maxBatchSize: number,
): BatchFrame[] {
  const frames: BatchFrame[] = []
  for (const row of rowsOf(messages)) {
    const sizes = row.indexes.map((index) => batchEntrySize(messages[index]!))
    for (const [from, to] of splitBatch(sizes, maxBatchSize)) {
      const indexes = row.indexes.slice(from, to)
      frames.push({ topicName: row.topicName, content: frameOf(row, indexes, messages), indexes })
    }
  }
  return frames
}

function rowsOf(messages: readonly PreparedMessage[]): Row[] {
  const rows = new Map<string, Row>()
  let row: Row | undefined
  messages.forEach(({ message }, index) => {
    const waitStoreOk = message.waitStoreOk !== false
    if (row?.topicName !== message.topic || row.waitStoreOk !== waitStoreOk) {
      const key = `${waitStoreOk} ${message.topic}`
      row = rows.get(key) ?? { topicName: message.topic, waitStoreOk, indexes: [] }
      rows.set(key, row)
    }
    row.indexes.push(index)
  })
  return [...rows.values()]
}

function frameOf(
  row: Row,
  indexes: readonly number[],
  messages: readonly PreparedMessage[],
): SendContent {
  const properties = row.waitStoreOk ? '' : `${MessageConst.WAIT_STORE_MSG_OK}\x01false\x02`
  return {
    sysFlag: 0,
    flag: 0,
    properties,
    propertiesSize: properties.length,
    body: joinBatch(indexes.map((index) => messages[index]!)),
  }
}

/** Returns the result of each message of a stored frame, in the order of the frame. */
export function batchResults(stored: Stored, messageIds: readonly string[]): SendResult[] {
  const offsetIds = stored.offsetMessageId.split(',')
  return messageIds.map((messageId, i) => ({
    status: stored.status,
    messageId,
    offsetMessageId: offsetIds[i] ?? '',
    queue: stored.queue,
    queueOffset: stored.queueOffset + i,
    transactionId: null,
    regionId: stored.regionId,
    recallHandle: null,
  }))
}
