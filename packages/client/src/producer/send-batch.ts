import { batchEntrySize, MessageConst, type SendContent, writeBatch } from '@apogee/protocol'
import type { RocketMQError } from '../api/errors.ts'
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

/** The messages of one frame. */
export interface BatchFrame extends Omit<Row, 'indexes'> {
  readonly messages: readonly PreparedMessage[]
}

/** Sends a frame. Calls `done` once, with an error or with the result of each message. */
export type SendFrame = (
  frame: BatchFrame,
  done: (outcome: RocketMQError | SendResult[]) => void,
) => void

/** Distributes the messages over frames. Messages of one topic keep their order, within a frame and from frame to frame. */
export function batchFrames(
  messages: readonly PreparedMessage[],
  maxBatchSize: number,
): (BatchFrame & Row)[] {
  const frames: (BatchFrame & Row)[] = []
  for (const row of rowsOf(messages)) {
    const sizes = row.indexes.map((index) => batchEntrySize(messages[index]!))
    for (const [from, to] of splitBatch(sizes, maxBatchSize)) {
      const indexes = row.indexes.slice(from, to)
      frames.push({ ...row, messages: indexes.map((index) => messages[index]!), indexes })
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

/** Encodes a frame. `into` has room for its body. */
export function batchContent({ messages, waitStoreOk }: BatchFrame, into: Buffer): SendContent {
  const properties = waitStoreOk ? '' : `${MessageConst.WAIT_STORE_MSG_OK}\x01false\x02`
  return {
    sysFlag: 0,
    flag: 0,
    properties,
    propertiesSize: properties.length,
    body: writeBatch(into, messages),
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
