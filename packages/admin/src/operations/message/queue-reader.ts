import {
  encodeHeader,
  type HeaderInput,
  PullMessageRequestHeader,
  PullMessageResponseHeader,
  PullSysFlag,
  RequestCode,
  ResponseCode,
  TOOLS_GROUP,
} from '@apogee/protocol'
import { type AdminTransport, headerOf } from '../../transport/admin-transport.ts'
import type { OffsetOperations, QueueAt } from '../offset-operations.ts'
import { type FoundMessage, foundMessages } from './found-message.ts'

/** Selects the messages that a scan of a topic returns. */
export interface ScanOptions {
  /** Only messages stored at this time or later, milliseconds. */
  readonly beginMs?: number | undefined
  /** Only messages stored before this time, milliseconds. */
  readonly endMs?: number | undefined
  readonly brokerName?: string | undefined
  /** Needs `brokerName` when the topic is on several brokers. */
  readonly queueId?: number | undefined
  /** The offset to start from, in every queue. */
  readonly offset?: number | undefined
  /** `TagA || TagB`; default all. */
  readonly subExpression?: string | undefined
  /** Largest number of messages, all queues together. */
  readonly max?: number | undefined
  readonly signal?: AbortSignal | undefined
}

export interface PullFilter {
  readonly type: 'TAG' | 'SQL92'
  readonly expression: string
}

const ALL_MESSAGES: PullFilter = { type: 'TAG', expression: '*' }
const BATCH_MAX = 32
const PULL_TIMEOUT_MS = 10_000
/** The answers to a pull that are no errors: messages, the end of the queue, no match yet, an offset outside the queue. */
const ANSWERS = {
  [ResponseCode.SUCCESS]: 'found',
  [ResponseCode.PULL_NOT_FOUND]: 'end',
  [ResponseCode.PULL_RETRY_IMMEDIATELY]: 'no match',
  [ResponseCode.PULL_OFFSET_MOVED]: 'moved',
} as const

interface PullRequest {
  readonly code: number
  readonly header: typeof PullMessageRequestHeader
  readonly values: HeaderInput<typeof PullMessageRequestHeader>
  readonly timeoutMs: number
}

interface QueuePage {
  readonly messages: readonly FoundMessage[]
  readonly nextOffset: number
  readonly minOffset: number
  readonly maxOffset: number
  /** Size of the records as they are stored. */
  readonly bytes: number
}

interface PolledPage {
  readonly nextOffset: number
  /** The requested offset is outside the queue. */
  readonly isOffsetMoved: boolean
  /** Throws ADMIN_ANSWER_INVALID. The caller can still continue at `nextOffset`. */
  decode(): FoundMessage[]
}

/** Reads one queue by PULL_MESSAGE (11) without committing. */
export class QueueReader {
  private readonly transport: AdminTransport
  private readonly queue: QueueAt
  private readonly filter: PullFilter

  constructor(transport: AdminTransport, queue: QueueAt, filter: PullFilter = ALL_MESSAGES) {
    this.transport = transport
    this.queue = queue
    this.filter = filter
  }

  /** Reads up to `max` messages from `offset` on. The broker may return fewer. */
  async read(offset: number, max: number): Promise<QueuePage> {
    const { address, brokerName } = this.queue
    const response = await this.transport.callFor(address, this.request(offset, max, 0), ANSWERS)
    const header = headerOf(PullMessageResponseHeader, response, address)
    const isFound = response.code === ResponseCode.SUCCESS
    return {
      messages: isFound ? foundMessages(response.body, address, brokerName) : [],
      nextOffset: header.nextBeginOffset,
      minOffset: header.minOffset,
      maxOffset: header.maxOffset,
      bytes: response.body.length,
    }
  }

  /**
   * Reads one batch from `offset` on, or returns the broker's reason for refusing. The broker holds the request for up to
   * `waitMs` until there is a message, so the timeout of the transport does not apply.
   */
  async poll(offset: number, waitMs: number): Promise<PolledPage | { readonly refusal: string }> {
    const { address, brokerName } = this.queue
    const request = this.request(offset, BATCH_MAX, waitMs)
    const frame = { code: request.code, fields: encodeHeader(request.header, request.values) }
    const response = await this.transport.invoke(address, frame, request.timeoutMs)
    const { body, code, remark } = response
    if (!Object.hasOwn(ANSWERS, code)) return { refusal: remark ?? `code ${code}` }
    const isFound = code === ResponseCode.SUCCESS
    return {
      nextOffset: headerOf(PullMessageResponseHeader, response, address).nextBeginOffset,
      isOffsetMoved: code === ResponseCode.PULL_OFFSET_MOVED,
      decode: () => (isFound ? foundMessages(body, address, brokerName, { isQueued: true }) : []),
    }
  }

  private request(offset: number, max: number, waitMs: number): PullRequest {
    const { topic, queueId } = this.queue
    return {
      code: RequestCode.PULL_MESSAGE,
      header: PullMessageRequestHeader,
      values: {
        consumerGroup: TOOLS_GROUP,
        topic,
        queueId,
        queueOffset: offset,
        maxMsgNums: Math.min(max, BATCH_MAX),
        sysFlag: PullSysFlag.SUBSCRIPTION | (waitMs > 0 ? PullSysFlag.SUSPEND : 0),
        commitOffset: 0,
        suspendTimeoutMillis: waitMs,
        subscription: this.filter.expression,
        subVersion: 0,
        expressionType: this.filter.type,
      },
      timeoutMs: PULL_TIMEOUT_MS + waitMs,
    }
  }
}

/** Yields the messages of these queues that `options` select, queue after queue. */
export async function* scanQueues(
  transport: AdminTransport,
  offsets: OffsetOperations,
  queues: readonly QueueAt[],
  options: ScanOptions,
): AsyncGenerator<FoundMessage> {
  let left = options.max ?? Number.POSITIVE_INFINITY
  for (const queue of queues) {
    if (left <= 0 || options.signal?.aborted === true) return
    for await (const message of scanQueue(transport, offsets, queue, options)) {
      yield message
      left -= 1
      if (left <= 0) return
    }
  }
}

async function* scanQueue(
  transport: AdminTransport,
  offsets: OffsetOperations,
  queue: QueueAt,
  options: ScanOptions,
): AsyncGenerator<FoundMessage> {
  const { beginMs, endMs, signal, subExpression = '*', max = Number.POSITIVE_INFINITY } = options
  const reader = new QueueReader(transport, queue, { type: 'TAG', expression: subExpression })
  const first =
    options.offset ??
    (beginMs === undefined ? await offsets.min(queue) : await offsets.search(queue, beginMs))
  // The end is taken before the scan, so that it does not wait for messages that are still to come.
  const end = endMs === undefined ? await offsets.max(queue) : await endOf(offsets, queue, endMs)
  let at = Math.max(first, await offsets.min(queue))
  let given = 0
  while (at < end && given < max && signal?.aborted !== true) {
    const page = await reader.read(at, Math.min(max - given, end - at))
    for (const message of page.messages) {
      const isLater = endMs !== undefined && message.storeMs >= endMs
      if (isLater || message.queueOffset >= end || given >= max) return
      given += 1
      yield message
    }
    if (page.nextOffset <= at) return
    at = page.nextOffset
  }
}

/** Returns the offset of the first message stored at or after a time, or the end of the queue when there is none. */
async function endOf(offsets: OffsetOperations, queue: QueueAt, endMs: number): Promise<number> {
  const max = await offsets.max(queue)
  if (max === 0) return 0
  const found = await offsets.search(queue, endMs)
  // If the time is after the last message, brokers answer with the offset of that message or with the next one.
  if (found < max - 1) return found
  return max
}
