import {
  AdminError,
  AdminErrorCode,
  type AdminTransport,
  compileCondition,
  type FoundMessage,
  type PullFilter,
  type QueueAt,
  QueueReader,
} from '@apogee/admin'
import { MessageConst, type SqlFilter } from '@apogee/protocol'
import { CliError, CliErrorCode } from '../../../cli/cli-error.ts'
import type { ShownMessage } from '../message-view.ts'

/** How long the broker may keep a pull for which there are no messages. */
const SUSPEND_MS = 15_000
/** The remark of Apogee and Apache brokers without enablePropertyFilter. */
const SQL_DISABLED = 'does not support consumer to filter message by SQL92'

/** Follows one queue without a consumer, so that there are no heartbeats and no committed offsets. */
export class QueueTail {
  /** The queue, with the broker that is read at the moment. */
  queue: QueueAt
  /** Offset of the next message to ask for. */
  nextOffset: number
  private readonly transport: AdminTransport
  private readonly filter: PullFilter
  /** Set once the broker has declined to evaluate the condition. */
  private localCondition: SqlFilter | null = null

  constructor(transport: AdminTransport, queue: QueueAt, nextOffset: number, filter: PullFilter) {
    this.transport = transport
    this.queue = queue
    this.nextOffset = nextOffset
    this.filter = filter
  }

  /**
   * Reads the next messages; an empty array when there are none. With `mayWait`, the broker keeps the request until
   * there is a message, for up to 15 s. Rejects with an AdminError, or CLI_READ_REFUSED.
   */
  async read(mayWait: boolean): Promise<ShownMessage[]> {
    const { address, brokerId } = this.queue
    const before = this.nextOffset
    const { filter, localCondition } = this
    const reader = new QueueReader(this.transport, this.queue, localCondition ? undefined : filter)
    try {
      const page = await reader.poll(before, mayWait ? SUSPEND_MS : 0)
      if ('refusal' in page) {
        if (localCondition === null && page.refusal.includes(SQL_DISABLED)) {
          this.localCondition = compileCondition(filter.expression)
          return await this.read(mayWait)
        }
        throw new CliError(
          CliErrorCode.READ_REFUSED,
          `${address} rejected the pull: ${page.refusal}`,
        )
      }
      // A slave can lack the latest messages. Neither go back to its last offset, nor skip messages that it does not have
      // yet.
      if (brokerId === 0) this.nextOffset = page.nextOffset
      else if (!page.isOffsetMoved) this.nextOffset = Math.max(before, page.nextOffset)
      return page
        .decode()
        .filter(({ queueOffset }) => queueOffset >= before)
        .filter(({ properties }) => localCondition?.matches(properties) ?? true)
        .map(shownMessage)
    } catch (error) {
      const isInvalid = error instanceof AdminError && error.code === AdminErrorCode.ANSWER_INVALID
      throw isInvalid ? new CliError(CliErrorCode.READ_REFUSED, error.message) : error
    }
  }
}

function shownMessage(message: FoundMessage): ShownMessage {
  const { body, brokerName, properties, queueId } = message
  return {
    topic: message.topic,
    rawBody: Buffer.from(body.buffer, body.byteOffset, body.byteLength),
    tag: properties.get(MessageConst.TAGS) ?? null,
    keys: message.keys,
    flag: message.flag,
    properties: Object.fromEntries(properties),
    messageId: message.msgId,
    offsetMessageId: message.offsetMsgId,
    queue: { brokerName, queueId },
    queueOffset: message.queueOffset,
    reconsumeTimes: message.reconsumeTimes,
    bornTimestamp: message.bornMs,
    bornHost: message.bornHost,
    storeTimestamp: message.storeMs,
    storeHost: message.storeHost,
    shardingKey: properties.get(MessageConst.SHARDING_KEY) ?? null,
  }
}
