import { Malformed } from '@apogee/base'
import {
  BATCH_OK,
  BatchEntryView,
  checkBatch,
  decodeSend,
  emptyReplySizeMax,
  type Frame,
  inspectBatchEntry,
  isRetryTopic,
  MessageSysFlag,
  PROPERTIES_MAX_SIZE,
  PropertySlot,
  RequestCode,
  ResponseCode,
  type UniqKeySource,
  writeEmptyReply,
} from '@apogee/protocol'
import type { Connection, FrameHandler } from '@apogee/remoting'
import {
  APPEND_BUSY,
  APPEND_DISK_FULL,
  APPEND_OK,
  APPEND_PROPERTIES_TOO_LARGE,
  APPEND_TOO_LARGE,
  type AppendStatus,
  type MessageStore,
  type RecordDraft,
  ROOM_RESERVE,
} from '@apogee/store'
import { AT_MASTER } from '../config/at-master.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { TO_SEND } from '../rights/request-needs.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import { EventTime } from '../stats/event-time.ts'
import type { RequestMetrics } from '../stats/request-metrics.ts'
import type { TimerMessageService } from '../timer/timer-message-service.ts'
import { TIMER_ILLEGAL } from '../timer/timer-time.ts'
import type { LiteTopics } from '../topic/lite-topics.ts'
import type { TopicConfig } from '../topic/topic-config.ts'
import { appendRefusal } from './append-refusal.ts'
import { Deduplicator, type ProducerAddress, type SendPath } from './dedup/deduplicator.ts'
import type { DuplicateChecksDeps } from './dedup/duplicate-checks.ts'
import { isLite, toLiteTopic } from './lite-message.ts'
import { PendingSends } from './pending-sends.ts'
import { prioritize } from './priority.ts'
import { admitSend } from './send-limit.ts'
import { SendRequest, type SendServices } from './send-request.ts'
import { PROPERTIES_SOURCE_SIZE_MAX, StoredProperties } from './stored-properties.ts'
import { checkTimer, toHalfTopic, toScheduleTopic, toTimerTopic } from './waiting-message.ts'

const EMPTY: Buffer = Buffer.alloc(0)
/** Largest size of a record without its topic, body and properties: that of one with IPv6 hosts. */
const RECORD_HEAD_SIZE_MAX = 120
/** Leaves room for the numbers that the broker adds to the properties when it writes a waiting message anew. */
const WAITING_PROPERTIES_MAX = PROPERTIES_MAX_SIZE - 128

export interface SendDeps extends SendServices, DuplicateChecksDeps {
  stats: BrokerStats
  requests: RequestMetrics
  /** This broker's address and port as message ids contain them: 8 or 20 bytes. */
  storeHost: Uint8Array
  uniqKeys: UniqKeySource
  delayLevelMax: number
  timers: Pick<TimerMessageService, 'nowMs' | 'refusal'>
  liteTopics: LiteTopics
}

/** SEND_MESSAGE (10), SEND_MESSAGE_V2 (310), SEND_BATCH_MESSAGE (320); Java: SendMessageProcessor. */
export function sendHandlers(deps: SendDeps): FrameHandler[] {
  const sender = new Sender(deps)
  const codes = [
    RequestCode.SEND_MESSAGE,
    RequestCode.SEND_MESSAGE_V2,
    RequestCode.SEND_BATCH_MESSAGE,
  ]
  return codes.map((code) => ({
    code,
    lane: 'send',
    access: TO_SEND,
    masterOnly: AT_MASTER.send,
    forwarded: true,
    handleFrame: (frame, connection) => sender.handle(frame, connection),
  }))
}

type Appender = Pick<MessageStore, 'append'>

class Sender implements SendPath {
  private readonly deps: SendDeps
  readonly request: SendRequest
  properties: StoredProperties
  readonly pending: PendingSends
  private readonly entry = new BatchEntryView()
  readonly time: EventTime
  /** Delay level of the current message; 0: none. */
  private level = 0
  /** TIMER_OUT_MS of the current message; 0 when it does not wait for a time of its own. */
  private outMs = 0
  /** Whether the current message is the half message of a transaction. */
  isHalf = false
  private readonly dedup: Deduplicator

  constructor(deps: SendDeps) {
    const { brokerName, regionId, traceOn } = deps.config.values
    this.deps = deps
    this.time = new EventTime(deps.clock)
    this.dedup = new Deduplicator(deps, this)
    this.request = new SendRequest(deps)
    this.properties = addedProperties(deps.config)
    this.pending = new PendingSends(
      { storeHost: deps.storeHost, region: regionId, traceOn, brokerName },
      { ...deps, time: this.time },
    )
    deps.config.onChange((keys) => {
      if (!keys.includes('traceOn')) return
      this.properties = addedProperties(deps.config)
      this.pending.traceOn = deps.config.values.traceOn
    })
  }

  handle(frame: Frame, connection: Connection): void {
    const isAccepted = this.accept(frame, connection, connection)
    // Other sends are counted when they are acknowledged.
    if (isAccepted && frame.isOneway) this.count(frame, connection, ResponseCode.SUCCESS)
  }

  /** Appends or holds a send. Returns false if it has refused it. */
  accept(frame: Frame, connection: Connection, from: ProducerAddress): boolean {
    const { request } = this
    const problem = decodeSend(frame, request.fields)
    const ok =
      problem === null
        ? request.check(frame.version, connection.remoteAddress) && this.fits(frame)
        : request.refuse(ResponseCode.SYSTEM_ERROR, `${problem.code}: ${problem.detail}`)
    const batch = request.fields.batch || frame.code === RequestCode.SEND_BATCH_MESSAGE
    const stored =
      ok &&
      (batch ? this.storeBatch(frame, connection, from) : this.storeOne(frame, connection, from))
    request.fields.buffer = EMPTY
    if (!stored) this.refuse(frame, connection)
    return stored
  }

  private count(frame: Frame, connection: Connection, code: number): void {
    const micros = (this.time.nowMs() - connection.receivedMs) * 1000
    this.deps.requests.requestDone(frame.code, code, micros)
  }

  private fits(frame: Frame): boolean {
    const { fields } = this.request
    if (frame.bodySize === 0) return this.refuseAppend(APPEND_TOO_LARGE)
    if (fields.propertiesEnd - fields.propertiesStart > PROPERTIES_SOURCE_SIZE_MAX) {
      return this.refuseAppend(APPEND_PROPERTIES_TOO_LARGE)
    }
    return frame.bodySize > this.deps.config.values.maxMessageSize
      ? this.refuseAppend(APPEND_TOO_LARGE)
      : true
  }

  private storeOne(frame: Frame, connection: Connection, from: ProducerAddress): boolean {
    const { request, properties } = this
    const { fields } = request
    const topic = request.topic!
    const { propertiesStart, propertiesEnd } = fields
    if (request.dead) properties.writeDead(fields.buffer, propertiesStart, propertiesEnd)
    else properties.write(fields.buffer, propertiesStart, propertiesEnd)
    if (!this.storable()) return false
    if (properties.spans.has(PropertySlot.PRIORITY)) prioritize(request, properties, this.isHalf)
    const draft = this.draft(from)
    draft.topic = topic.topicName
    draft.topicBytes = topic.topicBytes
    draft.queueId = request.queueId
    draft.flag = fields.flag
    draft.body = frame.buffer
    draft.bodyStart = frame.bodyStart
    draft.bodyEnd = frame.end
    draft.waitStore = !properties.isFalse(fields.buffer, PropertySlot.WAIT)
    if (this.isHalf) {
      if (!toHalfTopic(draft, request, properties)) return false
    } else if (this.level > 0) {
      const level = Math.min(this.level, this.deps.delayLevelMax)
      toScheduleTopic(draft, request, properties, level)
    } else if (this.outMs > 0) toTimerTopic(draft, request, properties, this.outMs)
    else if (properties.spans.has(PropertySlot.LITE_TOPIC) && isLite(topic)) {
      const problem = toLiteTopic(draft, topic, properties, fields.buffer, this.deps.liteTopics)
      if (problem !== null) return request.refuse(problem.code, problem.remark)
    }
    if (!properties.spans.has(PropertySlot.UNIQ_KEY))
      properties.addUniqKey(this.deps.uniqKeys.next(this.deps.clock.wallMs()))
    if (this.isHalf) properties.addTransactionId()
    if ((this.isHalf || this.outMs > 0) && properties.end > WAITING_PROPERTIES_MAX)
      return this.refuseAppend(APPEND_PROPERTIES_TOO_LARGE)
    this.useProperties(draft)
    if (!topic.hasSendRules) return this.append(frame, connection, topic, this.deps.store)
    if (topic.dedup !== null && this.dedup.holdIfNeeded(frame, connection, false)) return true
    if (!admitSend(request, 1, this.time)) return false
    return this.append(frame, connection, topic, topic.dedup ? this.dedup : this.deps.store)
  }

  /**
   * Refuses messages that need a feature this broker does not have: they must not be stored as something else. Sets
   * `level`, `outMs` and `isHalf` for the others.
   */
  private storable(): boolean {
    const { properties, request } = this
    this.level = request.dead ? 0 : properties.delayLevel(request.fields.buffer)
    if (Number.isNaN(this.level)) {
      const remark = 'the message is illegal: its delay level must be a number'
      return request.refuse(ResponseCode.MESSAGE_ILLEGAL, remark)
    }
    this.isHalf = this.isTransaction()
    if (this.isHalf && this.deps.config.values.rejectTransactionMessage) {
      const { brokerIP1 } = this.deps.config.values
      const remark = `the broker[${brokerIP1}] sending transaction message is forbidden`
      return request.refuse(ResponseCode.NO_PERMISSION, remark)
    }
    const isInnerBatch = (request.sysFlag & MessageSysFlag.INNER_BATCH) !== 0
    if (isInnerBatch || properties.spans.has(PropertySlot.INNER_NUM)) {
      const remark = 'the message is illegal: inner batches require a topic with batch queues'
      return request.refuse(ResponseCode.MESSAGE_ILLEGAL, remark)
    }
    this.outMs = 0
    if (!properties.isTimer() || this.level > 0 || request.dead) return true
    const outMs = checkTimer(request, properties, this.deps)
    // The time of a half message counts from its commit.
    if (!this.isHalf && outMs !== TIMER_ILLEGAL) this.outMs = outMs
    return outMs !== TIMER_ILLEGAL
  }

  private isTransaction(): boolean {
    const { properties, request } = this
    const { buffer, reconsumeTimes } = request.fields
    // The flag of roll-backs contains this bit too. A record with either flag would never reach a consumer.
    const marked = (request.sysFlag & MessageSysFlag.TRANSACTION_PREPARED) !== 0
    if (!marked && !properties.isTrue(buffer, PropertySlot.TRAN_MSG)) return false
    // Clients before 4.6.1 leave these marks on a message that they send back to their group: it is no half message.
    if (reconsumeTimes === 0 || (this.level <= 0 && !request.dead)) return true
    request.sysFlag &= ~MessageSysFlag.TRANSACTION_MASK
    return false
  }

  private draft(from: ProducerAddress): RecordDraft {
    const { fields } = this.request
    const { draft } = this.deps.store
    draft.sysFlag = this.request.sysFlag
    draft.bornTimestamp = fields.bornTimestamp
    draft.bornHost = from.remoteHost
    draft.bornPort = from.remotePort
    draft.reconsumeTimes = fields.reconsumeTimes
    draft.preparedTransactionOffset = 0
    return draft
  }

  private useProperties(draft: RecordDraft): void {
    draft.properties = this.properties.bytes
    draft.propertiesStart = 0
    draft.propertiesEnd = this.properties.end
  }

  private append(frame: Frame, connection: Connection, topic: TopicConfig, log: Appender): boolean {
    const { deps, pending, properties, request } = this
    const { draft } = deps.store
    if (frame.isOneway) {
      const status = log.append(null, 0)
      if (status !== APPEND_OK) return this.refuseAppend(status)
      this.countMessage(topic, draft)
      return true
    }
    const token = pending.open(connection, frame)
    let status = log.append(pending, token)
    // Consumers send a failed message to their retry topic themselves when they consume in order.
    if (status === APPEND_DISK_FULL && (request.dead || isRetryTopic(topic.topicName))) {
      status = deps.store.append(pending, token, ROOM_RESERVE)
    }
    if (status !== APPEND_OK) {
      pending.drop(token)
      return this.refuseAppend(status)
    }
    pending.setPlace(token, request.queueId, draft.queueOffset, draft.physicalOffset)
    pending.setUniqKey(
      token,
      properties.uniqKeySource,
      properties.uniqKeyStart,
      properties.uniqKeyEnd,
    )
    // A message that a consumer has sent back is not recalled.
    if (this.outMs > 0 && !isRetryTopic(topic.topicName)) {
      pending.setWaiting(token, topic.topicName, this.outMs)
    }
    this.countMessage(topic, draft)
    return true
  }

  private countMessage(topic: TopicConfig, draft: RecordDraft): void {
    const { stats, topics } = this.deps
    // A delayed message counts for its own topic when it is delivered, a half message when it is committed.
    const isElsewhere = this.isHalf || this.level > 0 || this.outMs > 0
    const into = isElsewhere ? (topics.select(draft.topic) ?? topic) : topic
    stats.messagePut(into, draft.size)
    if (this.request.dead) stats.sentToDlq++
  }

  /** Stores each message of a batch as a record of its own. The acknowledgement follows the last one. */
  private storeBatch(frame: Frame, connection: Connection, from: ProducerAddress): boolean {
    const { request, properties } = this
    const { fields } = request
    const topic = request.topic!
    if (isRetryTopic(topic.topicName)) {
      const remark = `batch request does not support retry group ${topic.topicName}`
      return request.refuse(ResponseCode.MESSAGE_ILLEGAL, remark)
    }
    properties.write(fields.buffer, fields.propertiesStart, fields.propertiesEnd)
    if (!this.storable()) return false
    if (this.isHalf) {
      const remark = 'a batch cannot be part of a transaction'
      return request.refuse(ResponseCode.MESSAGE_ILLEGAL, remark)
    }
    if (this.level > 0 || this.outMs > 0) {
      return request.refuse(ResponseCode.MESSAGE_ILLEGAL, 'a batch cannot be delayed')
    }
    // Store all of a batch or nothing, as far as the limits can be checked before. After a failure in the middle, the
    // producer would send everything again, and the messages stored so far would come twice.
    const count = checkBatch(frame.buffer, frame.bodyStart, frame.end, {
      maxBodySize: this.deps.config.values.maxMessageSize,
      maxPropertiesSize: PROPERTIES_MAX_SIZE - properties.addedSizeMax,
    })
    if (count instanceof Malformed) {
      if (count.code === 'BATCH_PROPERTIES_TOO_LARGE')
        return this.refuseAppend(APPEND_PROPERTIES_TOO_LARGE)
      return request.refuse(ResponseCode.MESSAGE_ILLEGAL, `${count.code}: ${count.detail}`)
    }
    if (this.hasTimer(frame)) {
      return request.refuse(ResponseCode.MESSAGE_ILLEGAL, 'a batch cannot be delayed')
    }
    if (topic.dedup !== null) {
      this.draftEntry(frame, frame.bodyStart)
      if (this.dedup.holdIfNeeded(frame, connection, true)) return true
      properties.write(fields.buffer, fields.propertiesStart, fields.propertiesEnd)
    }
    const overhead = RECORD_HEAD_SIZE_MAX + topic.topicBytes.length + properties.addedSizeMax
    const sizeMax = frame.bodySize + count * overhead
    if (this.deps.store.isBusy(sizeMax)) return this.refuseAppend(APPEND_BUSY)
    if (!admitSend(request, count, this.time)) return false
    const token = this.pending.open(connection, frame)
    const status = this.appendBatch(frame, this.draft(from), topic, token, count)
    if (status === APPEND_OK) {
      if (frame.isOneway) this.pending.drop(token)
      return true
    }
    this.pending.drop(token)
    return this.refuseAppend(status)
  }

  /** Whether a message of the batch asks for a time of delivery of its own. */
  private hasTimer(frame: Frame): boolean {
    const { entry, properties, request } = this
    // Few batches contain the word at all, and only they are searched message by message.
    const body = frame.buffer.subarray(frame.bodyStart, frame.end)
    if (!body.includes(TIMER_WORD)) return false
    let isFound = false
    for (let at = frame.bodyStart; at < frame.end && !isFound; at += entry.totalSize) {
      if (inspectBatchEntry(frame.buffer, at, frame.end, entry) !== BATCH_OK) break
      properties.write(frame.buffer, entry.propertiesStart, entry.propertiesEnd)
      isFound = properties.isTimer()
    }
    const { buffer, propertiesEnd, propertiesStart } = request.fields
    properties.write(buffer, propertiesStart, propertiesEnd)
    return isFound
  }

  private appendBatch(
    frame: Frame,
    draft: RecordDraft,
    topic: TopicConfig,
    token: number,
    count: number,
  ): AppendStatus {
    const { entry, pending, properties, request, deps } = this
    const log: Appender = topic.dedup ? this.dedup : deps.store
    const offsets: number[] = []
    let bytes = 0
    let status: AppendStatus = APPEND_OK
    draft.topic = topic.topicName
    draft.topicBytes = topic.topicBytes
    draft.queueId = request.queueId
    draft.waitStore = !properties.isFalse(request.fields.buffer, PropertySlot.WAIT)
    for (let at = frame.bodyStart; at < frame.end; at += entry.totalSize) {
      this.draftEntry(frame, at)
      const last = offsets.length === count - 1 && !frame.isOneway
      status = log.append(last ? pending : null, token)
      if (status !== APPEND_OK) break
      if (offsets.length === 0) pending.setPlace(token, request.queueId, draft.queueOffset, 0)
      offsets.push(draft.physicalOffset)
      bytes += draft.size
      topic.counters.addSize(draft.size)
    }
    deps.stats.batchPut(topic, offsets.length, bytes)
    if (request.dead) deps.stats.sentToDlq += offsets.length
    if (status !== APPEND_OK) return status
    pending.setBatch(token, offsets)
    pending.setUniqKey(token, EMPTY, -1, -1)
    return APPEND_OK
  }

  /** Fills the draft with the message at `at` of a batch that `checkBatch` has accepted. Returns its end. */
  draftEntry(frame: Frame, at: number): number {
    const { entry } = this
    const { draft } = this.deps.store
    inspectBatchEntry(frame.buffer, at, frame.end, entry)
    this.properties.write(frame.buffer, entry.propertiesStart, entry.propertiesEnd)
    draft.flag = entry.flag
    draft.body = frame.buffer
    draft.bodyStart = entry.bodyStart
    draft.bodyEnd = entry.bodyEnd
    this.useProperties(draft)
    return at + entry.totalSize
  }

  /** Refuses a message with the reason why the store has not taken it, as Java's handlePutMessageResult does. */
  private refuseAppend(status: AppendStatus): false {
    const { request } = this
    this.deps.stats.putFailed++
    const { code, remark } = appendRefusal(status, this.deps.config.values.maxMessageSize)
    return request.refuse(code, remark)
  }

  refuse(frame: Frame, connection: Connection): void {
    this.count(frame, connection, this.request.code)
    if (frame.isOneway || !connection.open) return
    const remark = Buffer.from(this.request.remark)
    const buffer = connection.reserve(emptyReplySizeMax(remark))
    const at = connection.outputEnd
    const { code } = this.request
    const end = writeEmptyReply(buffer, at, frame.serializeType, code, frame.opaque, remark)
    connection.commit(end - at)
  }
}

/** Part of TIMER_DELAY_SEC, TIMER_DELAY_MS and TIMER_DELIVER_MS. Node searches for up to seven bytes with memchr. */
const TIMER_WORD: Buffer = Buffer.from('MER_DEL')

/** The properties that the broker adds to each message. */
function addedProperties({ values }: BrokerConfig): StoredProperties {
  const { brokerClusterName: clusterName, regionId: region, traceOn } = values
  return new StoredProperties({ region, traceOn, clusterName })
}
