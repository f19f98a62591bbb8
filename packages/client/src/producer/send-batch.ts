import {
  batchEntrySize,
  batchSize,
  MessageConst,
  RequestCode,
  type SendContent,
  writeBatch,
} from '@apogee/protocol'
import { PartialSendError, RocketMQError } from '../api/errors.ts'
import type { SendResult } from '../api/message.ts'
import type { SendOptions } from '../api/options.ts'
import { splitBatch } from '../core/batch-split.ts'
import { BatchBuffers } from './batch-buffers.ts'
import { chooserOf } from './choose-queue.ts'
import type { PreparedMessage } from './prepare-message.ts'
import type { Stored } from './send-job.ts'
import type { SendTrace } from './send-trace.ts'
import type { Sender } from './sender.ts'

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
interface BatchFrame extends Omit<Row, 'indexes'> {
  readonly messages: readonly PreparedMessage[]
}

/** Sends the batches of one producer (SEND_BATCH_MESSAGE): the lists of its caller, and those of AutoBatch. */
export class BatchSender {
  private readonly sender: Sender
  private readonly trace: SendTrace | null
  private readonly buffers = new BatchBuffers()

  constructor(sender: Sender, trace: SendTrace | null) {
    this.sender = sender
    this.trace = trace
  }

  /** Sends a list in as few frames as possible. Rejects with a PartialSendError when a frame has failed. */
  async sendList(
    messages: readonly PreparedMessage[],
    options: SendOptions,
  ): Promise<SendResult[]> {
    const results = new Array<SendResult | RocketMQError>(messages.length)
    const sends = batchFrames(messages, this.sender.settings.maxBatchSize).map((frame) => {
      const { indexes } = frame
      const { promise, resolve } = Promise.withResolvers<void>()
      this.sendFrame(frame, options, (outcome) => {
        indexes.forEach((index, i) => {
          results[index] = Array.isArray(outcome) ? outcome[i]! : outcome
        })
        resolve()
      })
      return promise
    })
    await Promise.all(sends)
    if (results.some((result) => result instanceof RocketMQError))
      throw new PartialSendError(results)
    return results as SendResult[]
  }

  /**
   * Sends a frame, and calls `done` once, with an error or with the result of each message. `options` is null for a batch
   * that AutoBatch has collected.
   */
  sendFrame(
    frame: BatchFrame,
    options: SendOptions | null,
    done: (outcome: RocketMQError | SendResult[]) => void,
  ): void {
    const { sender, trace } = this
    const { messages } = frame
    const startedMs = sender.client.env.clock.wallMs()
    const buffer = this.buffers.take(batchSize(messages))
    // Only the ids stay in memory until the answer comes, because the garbage collector copies what stays.
    const ids = messages.map(({ messageId }) => messageId)
    const traced = trace === null ? [] : messages
    const ended = (error: RocketMQError | null, stored: Stored | null): void => {
      this.buffers.release(buffer)
      for (const one of traced) trace?.sent(one, stored, startedMs, false)
      done(stored === null ? error! : batchResults(stored, ids))
    }
    try {
      const topic = sender.topic(frame.topicName)
      const work = {
        topic,
        code: RequestCode.SEND_BATCH_MESSAGE,
        batch: true,
        content: batchContent(frame, buffer),
        choose: chooserOf(options ?? {}, topic),
        timeoutMs: options?.timeoutMs ?? sender.settings.timeoutMs,
        isHeld: options === null,
        sends: options === null ? messages.length : 1,
      }
      sender.sendAbortable(options?.signal, work, ended)
    } catch (error) {
      ended(error as RocketMQError, null)
    }
  }
}

/** Distributes the messages over frames. Messages of one topic keep their order, within a frame and from frame to frame. */
function batchFrames(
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
function batchContent({ messages, waitStoreOk }: BatchFrame, into: Buffer): SendContent {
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
function batchResults(stored: Stored, messageIds: readonly string[]): SendResult[] {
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
