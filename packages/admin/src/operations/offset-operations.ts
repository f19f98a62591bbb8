import { compareText, shellWord } from '@apogee/base'
import {
  ApogeeRequestCode,
  CloneGroupOffsetRequestHeader,
  CountUnfinishedRequestHeader,
  GetConsumerStatusBody,
  GetConsumerStatusRequestHeader,
  GetMaxOffsetRequestHeader,
  GetMaxOffsetResponseHeader,
  GetMinOffsetRequestHeader,
  GetMinOffsetResponseHeader,
  isReadable,
  type MessageQueue,
  QueryConsumerOffsetRequestHeader,
  QueryConsumerOffsetResponseHeader,
  RequestCode,
  ResetOffsetBody,
  ResetOffsetRequestHeader,
  ResponseCode,
  SearchOffsetRequestHeader,
  SearchOffsetResponseHeader,
  UpdateConsumerOffsetRequestHeader,
} from '@apogee/protocol'
import { AdminError, AdminErrorCode, usageError } from '../admin-error.ts'
import { type AdminTransport, bodyOf, headerOf } from '../transport/admin-transport.ts'
import { type Answers, askEach, askServers, inParallel, orNull, type Problem } from './answers.ts'
import { expectMasters, missing, reportStandIns } from './missing-brokers.ts'
import type { TopicOperations } from './topic/topic-operations.ts'
import { sumOfUnfinished, type UnfinishedCounts, unfinishedIn } from './unfinished-counts.ts'
import type { BrokerTarget } from './where.ts'

/** A broker copies the unfinished messages of a group for up to 25 s. */
const CLONE_TIMEOUT_MS = 40_000

/** A queue and the broker to ask about it. */
export interface QueueAt extends MessageQueue {
  readonly address: string
  /** The id of the broker at this address. 0 is the master; a slave is asked while the route has no master. */
  readonly brokerId: number
}

/** The new position of a group: beginning, end, the first message stored at or after a time, or an offset in one queue. */
export type ResetTarget =
  | 'earliest'
  | 'latest'
  | { readonly timestampMs: number }
  | { readonly offset: number }

export interface ResetRequest {
  readonly group: string
  readonly topic: string
  readonly to: ResetTarget
  /** Name of the only broker to reset; with `queueId`, only that queue is reset. An offset needs both. */
  readonly brokerName?: string | undefined
  readonly queueId?: number | undefined
  /** Also skip messages that the group has not consumed. Only brokers of 4.x and 5.0 look at this. Default true. */
  readonly isForce?: boolean | undefined
  /** The `plan` of this request's preview. Exactly its offsets are set, unless another reset has come in between. */
  readonly plan?: readonly BrokerReset[] | undefined
}

/** One broker's part of a preview. Pass it on unchanged. */
export interface BrokerReset {
  readonly brokerName: string
  readonly offsets: readonly number[]
  readonly mark?: string | undefined
}

/** The reset of one queue, done or only planned. */
export interface ResetQueue extends MessageQueue {
  /** The offset before the reset; null when the group had none. */
  readonly from: number | null
  readonly to: number
  /** `to − from`: the number of messages skipped or, when negative, consumed again. Null without `from`. */
  readonly difference: number | null
}

type Move = QueueAt & Pick<ResetQueue, 'from' | 'to'>

/** The queues of a reset, done or only planned. */
export interface ResetAnswers extends Answers<ResetQueue> {
  /** The reset drops these messages. Those at or behind the new offsets come once more, as first deliveries. */
  readonly dropped: UnfinishedCounts
  /** In a preview: the value for `ResetRequest.plan`. */
  readonly plan?: readonly BrokerReset[]
  /** In a preview: whether the group may have a filter, so that fewer messages are affected than `difference` says. */
  readonly isUpperBound?: boolean
}

/** Reads, moves and copies the offsets of consumers. */
export class OffsetOperations {
  private readonly transport: AdminTransport
  private readonly topics: TopicOperations

  constructor(transport: AdminTransport, topics: TopicOperations) {
    this.transport = transport
    this.topics = topics
  }

  /** Returns the readable queues of a topic, sorted by broker and id. Rejects with ADMIN_TOPIC_NOT_FOUND. */
  async queues(topic: string, brokerName?: string): Promise<QueueAt[] & { problems?: Problem[] }> {
    const { queueDatas, brokerDatas } = await this.topics.memberRoute(topic, { brokerName })
    const queues: QueueAt[] = []
    for (const data of queueDatas) {
      if (brokerName !== undefined && data.brokerName !== brokerName) continue
      const broker = brokerDatas.find((one) => one.brokerName === data.brokerName)
      const [lowest] = [...(broker?.brokerAddrs ?? [])].sort(([a], [b]) => a - b)
      if (!isReadable(data.perm))
        this.transport.scope?.add(missing(data.brokerName, `does not allow reading ${topic}`))
      if (lowest === undefined || !isReadable(data.perm)) continue
      for (let queueId = 0; queueId < data.readQueueNums; queueId++) {
        const [brokerId, address] = lowest
        queues.push({ topic, brokerName: data.brokerName, queueId, address, brokerId })
      }
    }
    reportStandIns(this.transport, queues)
    return queues.sort((a, b) => compareText(a.brokerName, b.brokerName) || a.queueId - b.queueId)
  }

  /** Returns one queue of a topic. Rejects with ADMIN_QUEUE_NOT_FOUND. */
  async queue(topic: string, brokerName: string, queueId: number): Promise<QueueAt> {
    const found = (await this.queues(topic, brokerName)).find((one) => one.queueId === queueId)
    if (found !== undefined) return found
    const message = `topic ${topic} has no readable queue ${queueId} on broker ${brokerName}`
    throw new AdminError(AdminErrorCode.QUEUE_NOT_FOUND, message, {
      hint: `\`apogee topic route ${shellWord(topic)}\` shows its queues`,
    })
  }

  /** Returns the offset of the oldest message in a queue (GET_MIN_OFFSET). */
  async min({ address, topic, queueId }: QueueAt): Promise<number> {
    const response = await this.transport.call(address, {
      code: RequestCode.GET_MIN_OFFSET,
      header: GetMinOffsetRequestHeader,
      values: { topic, queueId },
    })
    return headerOf(GetMinOffsetResponseHeader, response, address).offset
  }

  /** Returns the offset that the next message in a queue will have (GET_MAX_OFFSET). */
  async max({ address, topic, queueId }: QueueAt): Promise<number> {
    const response = await this.transport.call(address, {
      code: RequestCode.GET_MAX_OFFSET,
      header: GetMaxOffsetRequestHeader,
      values: { topic, queueId },
    })
    return headerOf(GetMaxOffsetResponseHeader, response, address).offset
  }

  /** Returns the offset of the first message stored at or after a timestamp (SEARCH_OFFSET_BY_TIMESTAMP). */
  async search({ address, topic, queueId }: QueueAt, timestampMs: number): Promise<number> {
    const response = await this.transport.call(address, {
      code: RequestCode.SEARCH_OFFSET_BY_TIMESTAMP,
      header: SearchOffsetRequestHeader,
      values: { topic, queueId, timestamp: timestampMs },
    })
    return headerOf(SearchOffsetResponseHeader, response, address).offset
  }

  /** Returns a group's committed offset in a queue, or null if there is none (QUERY_CONSUMER_OFFSET). */
  async committed(group: string, { address, topic, queueId }: QueueAt): Promise<number | null> {
    const request = {
      code: RequestCode.QUERY_CONSUMER_OFFSET,
      header: QueryConsumerOffsetRequestHeader,
      values: { consumerGroup: group, topic, queueId, setZeroIfNotFound: false },
    }
    const response = await orNull(
      this.transport.call(address, request),
      ResponseCode.QUERY_NOT_FOUND,
    )
    if (response === null) return null
    return headerOf(QueryConsumerOffsetResponseHeader, response, address).offset
  }

  /**
   * Sets a group's offset on the broker (UPDATE_CONSUMER_OFFSET). A running consumer that owns the queue will overwrite
   * it.
   */
  async commit(group: string, queue: QueueAt, commitOffset: number): Promise<void> {
    const { address, topic, queueId } = queue
    await this.transport.call(address, {
      code: RequestCode.UPDATE_CONSUMER_OFFSET,
      // `byOperator` tells Apogee's broker that the offset is no position from a lost part of the log.
      header: { ...UpdateConsumerOffsetRequestHeader, byOperator: 'boolean' },
      values: { consumerGroup: group, topic, queueId, commitOffset, byOperator: true },
    })
  }

  /**
   * Performs a dry run of `reset`. Rejects with ADMIN_TOPIC_NOT_FOUND, ADMIN_QUEUE_NOT_FOUND. Brokers that fail are in
   * `problems`.
   */
  async preview(request: ResetRequest): Promise<ResetAnswers> {
    const { results, problems } = await this.plan(request)
    const counts = await inParallel(results, ([queue]) => this.unfinishedAt(queue!, request))
    const plan = results.map((moves, at) => ({
      brokerName: moves[0]!.brokerName,
      offsets: moves.map(({ to }) => to),
      mark: counts[at]!.mark,
    }))
    const isUpperBound = counts.some(({ isUnfiltered }) => !isUnfiltered)
    const dropped = sumOfUnfinished(counts)
    return { results: results.flat().map(resetQueue), problems, dropped, plan, isUpperBound }
  }

  /**
   * Resets a group's offsets on each broker (INVOKE_BROKER_TO_RESET_OFFSET). If a broker delegates resets to consumers
   * and none is online, the offsets are committed directly. Rejects with ADMIN_TOPIC_NOT_FOUND, ADMIN_GROUP_NOT_FOUND,
   * ADMIN_QUEUE_NOT_FOUND. Brokers that fail are in `problems`.
   */
  async reset(request: ResetRequest): Promise<ResetAnswers> {
    const plan = await this.plan(request)
    const { results, problems } = await askEach(
      plan.results,
      ([queue]) => queue!.address,
      (moves) => this.resetAt(request, moves),
    )
    return {
      results: results.flatMap((one) => one.queues),
      problems: [...plan.problems, ...problems],
      dropped: sumOfUnfinished(results.map(({ dropped }) => dropped)),
    }
  }

  /**
   * Copies the offsets of `srcGroup` to `destGroup` on each broker of the topic (CLONE_GROUP_OFFSET). With `isOffline`
   * they are copied even if the online consumers of `srcGroup` do not subscribe to the topic. The messages that
   * `srcGroup` has received but not finished become retries of `destGroup`; `copied` counts them.
   */
  async clone(
    srcGroup: string,
    destGroup: string,
    topic: string,
    isOffline = false,
  ): Promise<Answers<BrokerTarget> & { readonly copied: UnfinishedCounts }> {
    const brokers = await this.topics.brokersOf(topic)
    expectMasters(this.transport, brokers)
    const { results, problems } = await askServers(brokers, async (broker) => {
      const response = await this.transport.call(broker.address, {
        code: RequestCode.CLONE_GROUP_OFFSET,
        header: CloneGroupOffsetRequestHeader,
        values: { srcGroup, destGroup, topic, offline: isOffline },
        timeoutMs: CLONE_TIMEOUT_MS,
      })
      return { broker, copied: unfinishedIn(response, broker) }
    })
    const copied = sumOfUnfinished(results.map((one) => one.copied))
    return { results: results.map(({ broker }) => broker), problems, copied }
  }

  /**
   * Returns the offsets held by the consumers themselves (INVOKE_BROKER_TO_GET_CONSUMER_STATUS). Rejects with
   * ADMIN_TOPIC_NOT_FOUND. Brokers without online consumers are in `problems`.
   */
  async consumerStatus(
    group: string,
    topic: string,
    clientId?: string,
  ): Promise<Answers<{ clientId: string; queue: MessageQueue; offset: number }>> {
    const { results, problems } = await askServers(
      await this.topics.brokersOf(topic),
      ({ address }) =>
        this.transport.callBody(
          address,
          {
            code: RequestCode.INVOKE_BROKER_TO_GET_CONSUMER_STATUS,
            header: GetConsumerStatusRequestHeader,
            values: { topic, group, clientAddr: clientId ?? null },
            timeoutMs: 12_000,
          },
          GetConsumerStatusBody,
        ),
    )
    const rows = results.flatMap(({ consumerTable }) =>
      [...consumerTable].flatMap(([id, table]) =>
        table.map(({ key, value }) => ({ clientId: id, queue: key, offset: value })),
      ),
    )
    return { results: rows, problems }
  }

  private async chooseQueues(request: ResetRequest): Promise<QueueAt[]> {
    const { topic, brokerName, queueId } = request
    if (queueId !== undefined) {
      if (brokerName === undefined) throw usageError('a queue requires a broker')
      return [await this.queue(topic, brokerName, queueId)]
    }
    if (typeof request.to === 'object' && 'offset' in request.to) {
      throw usageError('an offset requires a broker and a queue')
    }
    const queues = await this.queues(topic, brokerName)
    if (queues.length > 0) return queues
    const place = brokerName === undefined ? '' : ` on broker ${brokerName}`
    const message = `topic ${topic} has no readable queue${place}`
    throw new AdminError(AdminErrorCode.QUEUE_NOT_FOUND, message)
  }

  private async plan(request: ResetRequest): Promise<Answers<Move[]>> {
    const queues = await this.chooseQueues(request)
    expectMasters(this.transport, queues)
    return askEach(
      [...Map.groupBy(queues, ({ address }) => address)],
      ([address]) => address,
      ([, ours]) =>
        inParallel(ours, async (queue) => {
          const from = await this.committed(request.group, queue)
          return { ...queue, from, to: await this.destination(queue, request) }
        }),
    )
  }

  private async destination(queue: QueueAt, request: ResetRequest): Promise<number> {
    const { plan, queueId = 0, to } = request
    const part = plan?.find(({ brokerName }) => brokerName === queue.brokerName)
    const planned = part?.offsets[queue.queueId - queueId]
    if (planned !== undefined) return planned
    if (plan !== undefined) throw usageError(`the preview lacks queues of ${queue.brokerName}`)
    if (to === 'earliest') return this.min(queue)
    if (to === 'latest') return this.max(queue)
    return 'offset' in to ? to.offset : this.search(queue, to.timestampMs)
  }

  /** COUNT_UNFINISHED, which Apache's broker and earlier versions do not have. Other failures leave the count open. */
  private async unfinishedAt(
    queue: QueueAt,
    { group, queueId = -1, topic }: ResetRequest,
  ): Promise<UnfinishedCounts & { mark?: string | undefined; isUnfiltered?: boolean }> {
    const values = { group, topic, queueId }
    try {
      const request = {
        code: ApogeeRequestCode.COUNT_UNFINISHED,
        header: CountUnfinishedRequestHeader,
        values,
      }
      const response = await this.transport.call(queue.address, request)
      const isUnfiltered = response.fields.get('isUnfiltered') === 'true'
      return { ...unfinishedIn(response, queue), mark: response.fields.get('mark'), isUnfiltered }
    } catch (error) {
      if (!(error instanceof AdminError)) throw error
      if (error.code === AdminErrorCode.NOT_SUPPORTED) return unfinishedIn(null, queue)
      return { ...sumOfUnfinished([]), incompleteBrokers: [queue.brokerName] }
    }
  }

  private async resetAt(
    request: ResetRequest,
    moves: readonly Move[],
  ): Promise<{ queues: ResetQueue[]; dropped: UnfinishedCounts }> {
    const first = moves[0]!
    const part = request.plan?.find(({ brokerName }) => brokerName === first.brokerName)
    const call = this.transport.call(first.address, {
      code: RequestCode.INVOKE_BROKER_TO_RESET_OFFSET,
      header: ResetOffsetRequestHeader,
      values: resetHeader(request, part),
      timeoutMs: 30_000,
    })
    const response = await orNull(call, ResponseCode.CONSUMER_NOT_ONLINE)
    const dropped = unfinishedIn(response, first)
    if (response === null) {
      await inParallel(moves, (move) => this.commit(request.group, move, move.to))
      return { queues: moves.map(resetQueue), dropped }
    }
    const { offsetTable } = bodyOf(ResetOffsetBody, response.body, first.address)
    const queues = await inParallel(offsetTable, async ({ key, value }) => {
      const move = moves.find((one) => isSameQueue(one, key))
      const done = resetQueue({ ...key, from: move?.from ?? null, to: value })
      if (!part || part.mark !== undefined || !move || value <= move.to) return done
      // Apache's broker and earlier versions ignore the plan, so rewind a queue that has grown since.
      const rewind = { ...request, plan: undefined, queueId: key.queueId, to: { offset: move.to } }
      const rewound = await this.resetAt(rewind, [move])
      return rewound.queues.find((one) => isSameQueue(one, key)) ?? done
    })
    return { queues: queues.sort((a, b) => a.queueId - b.queueId), dropped }
  }
}

/** Builds the header of a reset. In Java, a timestamp of -1 means the end, and 0 finds the first message. */
function resetHeader(
  request: ResetRequest,
  part: BrokerReset | undefined,
): ResetOffsetRequestHeader {
  const { group, topic, to, queueId = -1, isForce = true } = request
  let timestamp = -1
  let offset: number | null = null
  if (to === 'earliest') timestamp = 0
  else if (to !== 'latest' && 'offset' in to) offset = to.offset
  else if (to !== 'latest') timestamp = to.timestampMs
  const offsets = part?.offsets.join() ?? null
  return { group, topic, timestamp, isForce, queueId, offset, offsets, mark: part?.mark ?? null }
}

function resetQueue(move: Omit<ResetQueue, 'difference'>): ResetQueue {
  const { topic, brokerName, queueId, from, to } = move
  return { topic, brokerName, queueId, from, to, difference: from === null ? null : to - from }
}

export function isSameQueue(a: Omit<MessageQueue, 'topic'>, b: MessageQueue): boolean {
  return a.brokerName === b.brokerName && a.queueId === b.queueId
}
