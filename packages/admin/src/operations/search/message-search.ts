import { isMalformed } from '@apogee/base'
import {
  ApogeeRequestCode,
  formatHost,
  ListWaitingRequestHeader,
  ListWaitingResponseHeader,
  parseOffsetMsgId,
  RequestCode,
  ResponseCode,
  ViewMessageRequestHeader,
} from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import { headerOf } from '../../transport/admin-transport.ts'
import { type Answers, askServers, orNull, problemsOf, tryEach } from '../answers.ts'
import { type FoundMessage, foundMessages } from '../message/found-message.ts'
import { type Matches, orNone } from '../message/key-query.ts'
import { type KeyRange, notAnId } from '../message/message-operations.ts'
import type { BrokerTarget } from '../where.ts'
import { currentOf, heldRecords, isRecall, type RecordDeps } from './held-records.ts'
import { type MessageSample, messageSample, type SampleQuery } from './message-sample.ts'
import { type MessageTimeline, messageTimeline } from './message-timeline.ts'
import {
  type MessagePage,
  messagesFrom,
  type NewestQuery,
  newestMessages,
} from './newest-messages.ts'
import { newestFirst, type QueueEndsDeps } from './queue-ends.ts'

/** An offset in the commit log of a broker. A list of them is the cursor of `waiting`. */
export interface LogPosition {
  readonly brokerName: string
  readonly offset: number
}

/** One page of waiting messages, newest first. It can be empty although more follow, because its work is limited. */
export interface WaitingPage extends Answers<FoundMessage> {
  /** The cursor of the next page; null when the list is complete. */
  readonly next: readonly LogPosition[] | null
}

/** The requests to one broker for one page of waiting messages. Each reads up to 1,024 records. */
const WAITING_REQUESTS_MAX = 20
const ID = /^(?:[0-9A-F]{32}|01[0-9A-F]{32}|[0-9A-F]{56})$/

/**
 * Searches for messages as a person does: newest first, page by page, and with a limited amount of work for each call.
 * Unlike `messages.byOffsetId`, it connects only to registered brokers, whatever address an id names.
 */
export class MessageSearch {
  private readonly deps: QueueEndsDeps & RecordDeps

  constructor(deps: QueueEndsDeps & RecordDeps) {
    this.deps = deps
  }

  /** Returns matches, newest first or from an offset. Rejects with ADMIN_TOPIC_NOT_FOUND, ADMIN_QUEUE_NOT_FOUND. */
  newest(topic: string, query: NewestQuery = {}): Promise<MessagePage> {
    return (query.fromOffset === undefined ? newestMessages : messagesFrom)(this.deps, topic, query)
  }

  /**
   * Returns the messages that have arrived since the previous call, or a sample if there are many. Rejects like `newest`.
   */
  sample(topic: string, query: SampleQuery = {}): Promise<MessageSample> {
    return messageSample(this.deps, topic, query)
  }

  /** Returns a message's history from the send to each consumer group, including retries and dead letters. */
  timeline(message: FoundMessage): Promise<MessageTimeline> {
    return messageTimeline(this.deps, message)
  }

  /**
   * Finds messages by any kind of id, including recalled and rolled-back ones. Without a topic, a producer-assigned id is
   * looked up in all user topics, then in retries and dead letters; lite topics are not searched. Rejects with ADMIN_USAGE
   * for an invalid id.
   */
  async byId(text: string, topic?: string, range: KeyRange = {}): Promise<Matches<FoundMessage>> {
    const id = text.trim().toUpperCase()
    if (!ID.test(id)) throw notAnId(text)
    const inTopic = topic === undefined ? null : await this.inTopic(topic, id, range)
    if (inTopic !== null && inTopic.results.length > 0) return inTopic
    const stored = await this.byOffsetId(id)
    if (stored.results.length > 0 || stored.isExpired === true) return stored
    if (inTopic !== null) return inTopic.problems.length > 0 ? inTopic : stored
    const all = await this.deps.topics.list()
    const problems = problemsOf(stored, all)
    const results: FoundMessage[] = []
    for (const kind of ['normal', 'dlq', 'retry']) {
      const names = all.results.flatMap((one) => (one.kind === kind ? [one.topic] : []))
      const answers = await tryEach(names, String, async (name) => {
        const found = results.length > 0 ? null : await this.inTopic(name, id, range)
        results.push(...(found?.results ?? []))
        return found?.problems ?? []
      })
      for (const problem of [answers.problems, ...answers.results].flat()) problems.push(problem)
    }
    return { results, problems: results.length > 0 ? [] : problems }
  }

  /**
   * Reads a message by offset message id from the named broker (VIEW_MESSAGE_BY_ID). The id of a delayed or transactional
   * message leads to its current record. Rejects with ADMIN_MESSAGE_NOT_FOUND.
   */
  async at(brokerName: string, offsetMsgId: string): Promise<FoundMessage> {
    const [broker] = await this.deps.cluster.readers({ brokerName })
    const message = await this.readAt(broker!, offsetMsgId)
    if (message !== null) return message
    const text = `${brokerName} has no message ${offsetMsgId}`
    throw new AdminError(AdminErrorCode.MESSAGE_NOT_FOUND, text, { hint: 'it may have expired' })
  }

  /**
   * Returns a topic's pending delayed and transactional messages. Rejects with ADMIN_TOPIC_NOT_FOUND, or with
   * ADMIN_NOT_SUPPORTED on Apache brokers.
   */
  async waiting(topic: string, cursor?: readonly LogPosition[]): Promise<WaitingPage> {
    const below = new Map(cursor?.map(({ brokerName, offset }) => [brokerName, offset]))
    const brokers = await this.deps.topics.brokersOf(topic)
    const { problems, results } = await askServers(
      brokers.filter(({ brokerName }) => cursor === undefined || below.has(brokerName)),
      (broker) => this.waitingAt(broker, topic, below.get(broker.brokerName) ?? null),
    )
    const next = results.map(({ rest }) => rest).filter(({ offset }) => offset > 0)
    const messages = results.flatMap(({ found }) => found).sort(newestFirst)
    return { results: messages, problems, next: next.length === 0 ? null : next }
  }

  private async inTopic(
    topic: string,
    id: string,
    range: KeyRange,
  ): Promise<Matches<FoundMessage>> {
    const found = await orNone(this.deps.messages.byUniqKey(topic, id, range))
    if (found.results.length > 0 || (range.beginMs ?? range.endMs) !== undefined) return found
    const held = await heldRecords(this.deps, topic, id, found.problems)
    const last = held.results.findLast((one) => !isRecall(one))
    const results = last === undefined ? [] : [await currentOf(this.deps, last)]
    return { results, problems: problemsOf(found, held) }
  }

  private async waitingAt(
    { address, brokerName }: BrokerTarget,
    topic: string,
    first: number | null,
  ): Promise<{ found: FoundMessage[]; rest: LogPosition }> {
    let belowOffset = first
    for (let requests = 1; ; requests++) {
      const answer = await this.deps.transport.call(address, {
        code: ApogeeRequestCode.LIST_WAITING_MESSAGES,
        header: ListWaitingRequestHeader,
        values: { topic, belowOffset },
      })
      const found = foundMessages(answer.body, address, brokerName)
      belowOffset = headerOf(ListWaitingResponseHeader, answer, address).restBelowOffset
      if (found.length > 0 || belowOffset === 0 || requests === WAITING_REQUESTS_MAX) {
        return { found, rest: { brokerName, offset: belowOffset } }
      }
    }
  }

  /**
   * Asks the replica set that has the address in the id. When there is none, as after a failover, asks all brokers of
   * Apogee's, because they check whether a record begins at an offset.
   */
  private async byOffsetId(offsetMsgId: string): Promise<Matches<FoundMessage>> {
    const { cluster } = this.deps
    const id = parseOffsetMsgId(offsetMsgId)
    if (isMalformed(id)) return { results: [], problems: [] }
    const address = await cluster.shownAddress(formatHost(id.storeHost))
    const owner = (await cluster.brokers()).find((one) => one.address === address)
    const readers = await cluster.readers({ brokerName: owner?.brokerName })
    const statuses = owner === undefined ? await cluster.withRuntimes(readers) : null
    const { problems, results } = await tryEach(
      statuses?.results.filter(({ runtime }) => runtime?.has('apogeeHaVersion')) ?? readers,
      (broker) => broker.address,
      (broker) => this.readAt(broker, offsetMsgId),
    )
    const found = { results: results.filter((one) => one !== null), problems }
    if (owner === undefined || results[0] !== null) return found
    const logs = await tryEach([readers], String, (one) => cluster.withRuntimes(one))
    const start = Number(logs.results[0]?.results[0]?.runtime?.get('commitLogMinOffset'))
    return id.physicalOffset < start ? { ...found, isExpired: true } : found
  }

  private async readAt(
    { address, brokerName }: BrokerTarget,
    offsetMsgId: string,
  ): Promise<FoundMessage | null> {
    const id = parseOffsetMsgId(offsetMsgId)
    if (isMalformed(id)) throw notAnId(offsetMsgId)
    const request = {
      code: RequestCode.VIEW_MESSAGE_BY_ID,
      header: ViewMessageRequestHeader,
      values: { offset: id.physicalOffset, asWaiting: true },
    }
    const call = this.deps.transport.call(address, request)
    const answer = await orNull(call, ResponseCode.SYSTEM_ERROR)
    const [message] = answer === null ? [] : foundMessages(answer.body, address, brokerName)
    return message?.offsetMsgId === offsetMsgId.toUpperCase() ? currentOf(this.deps, message) : null
  }
}
