import {
  BatchEntryView,
  type Frame,
  inspectBatchEntry,
  MessageSysFlag,
  PROPERTIES_MAX_SIZE,
  PropertySlot,
  ResponseCode,
  type UniqKeySource,
} from '@apogee/protocol'
import { APPEND_PROPERTIES_TOO_LARGE, type AppendStatus, type RecordDraft } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import type { TimerMessageService } from '../timer/timer-message-service.ts'
import { TIMER_ILLEGAL } from '../timer/timer-time.ts'
import type { LiteTopics } from '../topic/lite-topics.ts'
import { appendRefusal } from './append-refusal.ts'
import { isLite, toLiteTopic } from './lite-message.ts'
import { prioritize } from './priority.ts'
import type { SendRequest, SendServices } from './send-request.ts'
import { StoredProperties } from './stored-properties.ts'
import { checkTimer, toHalfTopic, toScheduleTopic, toTimerTopic } from './waiting-message.ts'

/** Leaves room for the numbers that the broker adds to the properties when it writes a waiting message anew. */
const WAITING_PROPERTIES_MAX = PROPERTIES_MAX_SIZE - 128

export interface MessageRulesDeps extends Pick<SendServices, 'clock' | 'config'> {
  stats: BrokerStats
  uniqKeys: UniqKeySource
  delayLevelMax: number
  timers: Pick<TimerMessageService, 'nowMs' | 'refusal'>
  liteTopics: LiteTopics
}

/**
 * Decides how each message of the current request is stored: with which properties, and in which queue. The methods that
 * return a boolean refuse the request when they return false.
 */
export class MessageRules {
  properties: StoredProperties
  /** Delay level of the current message; 0: none. */
  level = 0
  /** TIMER_OUT_MS of the current message; 0 when it does not wait for a time of its own. */
  outMs = 0
  /** Whether the current message is the half message of a transaction. */
  isHalf = false
  private readonly deps: MessageRulesDeps
  private readonly request: SendRequest
  private readonly entry = new BatchEntryView()

  constructor(deps: MessageRulesDeps, request: SendRequest) {
    this.deps = deps
    this.request = request
    this.properties = addedProperties(deps.config)
    deps.config.onChange((keys) => {
      if (keys.includes('traceOn')) this.properties = addedProperties(deps.config)
    })
  }

  /** Fills the topic, queue and properties of the draft for a single message. */
  draftSingle(draft: RecordDraft): boolean {
    if (!this.readHeader(draft)) return false
    const { properties, request } = this
    const { fields } = request
    const topic = request.topic!
    if (properties.spans.has(PropertySlot.PRIORITY)) prioritize(request, properties, this.isHalf)
    draft.queueId = request.queueId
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
    return true
  }

  /** Fills the topic and queue of the draft for all messages of a batch. */
  draftBatch(draft: RecordDraft): boolean {
    const { request } = this
    if (!this.readHeader(draft)) return false
    if (this.isHalf) {
      const remark = 'a batch cannot be part of a transaction'
      return request.refuse(ResponseCode.MESSAGE_ILLEGAL, remark)
    }
    if (this.level > 0 || this.outMs > 0) return this.refuseDelayedBatch()
    return true
  }

  /** Checks the options of each message of a batch that `checkBatch` has accepted. */
  checkEntries(frame: Frame): boolean {
    const { entry, properties } = this
    // Few batches contain the word at all, and only they are searched message by message.
    const body = frame.buffer.subarray(frame.bodyStart, frame.end)
    if (!body.includes(TIMER_WORD)) return true
    for (let at = frame.bodyStart; at < frame.end; at += entry.totalSize) {
      inspectBatchEntry(frame.buffer, at, frame.end, entry)
      properties.write(frame.buffer, entry.propertiesStart, entry.propertiesEnd)
      if (properties.isTimer()) return this.refuseDelayedBatch()
    }
    return true
  }

  /** Fills the draft with the message at `at` of a batch that `checkEntries` has accepted. Returns its end. */
  draftEntry(draft: RecordDraft, frame: Frame, at: number): number {
    const { entry } = this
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
  refuseAppend(status: AppendStatus): false {
    this.deps.stats.putFailed++
    const { code, remark } = appendRefusal(status, this.deps.config.values.maxMessageSize)
    return this.request.refuse(code, remark)
  }

  private refuseDelayedBatch(): false {
    return this.request.refuse(ResponseCode.MESSAGE_ILLEGAL, 'a batch cannot be delayed')
  }

  /** Reads the properties in the request's header, and fills the fields that follow from the request. */
  private readHeader(draft: RecordDraft): boolean {
    const { properties, request } = this
    const { buffer, propertiesEnd, propertiesStart } = request.fields
    if (request.dead) properties.writeDead(buffer, propertiesStart, propertiesEnd)
    else properties.write(buffer, propertiesStart, propertiesEnd)
    if (!this.storable()) return false
    draft.topic = request.topic!.topicName
    draft.topicBytes = request.topic!.topicBytes
    draft.queueId = request.queueId
    draft.sysFlag = request.sysFlag
    draft.waitStore = !properties.isFalse(buffer, PropertySlot.WAIT)
    return true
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

  private useProperties(draft: RecordDraft): void {
    draft.properties = this.properties.bytes
    draft.propertiesStart = 0
    draft.propertiesEnd = this.properties.end
  }
}

/** Part of TIMER_DELAY_SEC, TIMER_DELAY_MS and TIMER_DELIVER_MS. Node searches for up to seven bytes with memchr. */
const TIMER_WORD: Buffer = Buffer.from('MER_DEL')

/** The properties that the broker adds to each message. */
function addedProperties({ values }: BrokerConfig): StoredProperties {
  const { brokerClusterName: clusterName, regionId: region, traceOn } = values
  return new StoredProperties({ region, traceOn, clusterName })
}
