import {
  BatchEntryView,
  type Frame,
  hasOnlyOtherProperties,
  inspectBatchEntry,
  isRetryTopic,
  MessageConst,
  PROPERTIES_MAX_SIZE,
  PropertyNameSet,
  PropertySlot,
  parseProperties,
  propertiesRemovedBy,
  SystemTopic,
  type UniqKeySource,
  WaitingRecordProperty,
} from '@apogee/protocol'
import { APPEND_PROPERTIES_TOO_LARGE, type AppendStatus, type RecordDraft } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import { placeCopy, restoreFirstTopic } from '../redelivery/failed-copy.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import type { LiteTopics } from '../topic/lite-topics.ts'
import { appendRefusal } from './append-refusal.ts'
import { BatchProperties } from './batch-properties.ts'
import { toLiteTopic } from './lite-message.ts'
import {
  OPTION_NAMES,
  type OptionScope,
  SendOptions,
  type SendOptionsDeps,
} from './send-options.ts'
import type { SendRequest } from './send-request.ts'
import { removedBySend, StoredProperties } from './stored-properties.ts'
import { toWaitingTopic } from './waiting-message.ts'

/** Leaves room for the numbers that the broker adds to the properties when it writes a waiting message anew. */
const WAITING_PROPERTIES_MAX = PROPERTIES_MAX_SIZE - 128

const WAITING = removedBySend('wait')
const FORWARDED = removedBySend('forward')
const RETRY = removedBySend('send-back', 'client-retry')
const WAITING_RETRY = removedBySend('send-back', 'client-retry', 'wait')
const DEAD_LETTER = removedBySend('send-back')
const WAITING_DEAD_LETTER = removedBySend('send-back', 'wait')
/** A message without any of these has no options, was not received, and is stored with all its properties. */
const NOT_PLAIN = new PropertyNameSet([
  ...new Set([...propertiesRemovedBy('send', 'forward'), ...OPTION_NAMES]),
])

export interface MessageRulesDeps extends SendOptionsDeps {
  stats: BrokerStats
  uniqKeys: UniqKeySource
  liteTopics: LiteTopics
}

/**
 * Decides how each message of the current request is stored: with which properties, and in which queue. The methods that
 * return a boolean refuse the request when they return false.
 */
export class MessageRules {
  properties: StoredProperties
  readonly options: SendOptions
  readonly batchProperties: BatchProperties = new BatchProperties()
  private readonly deps: MessageRulesDeps
  private readonly request: SendRequest
  private readonly entry = new BatchEntryView()
  /** Whether no message of the current batch needs its properties rewritten. This saves a second pass over them. */
  private isPlainBatch = false

  constructor(deps: MessageRulesDeps, request: SendRequest) {
    this.deps = deps
    this.request = request
    this.options = new SendOptions(deps, request)
    this.properties = addedProperties(deps.config)
    deps.config.onChange((keys) => {
      if (keys.includes('traceOn')) this.properties = addedProperties(deps.config)
    })
  }

  /** Fills the topic, queue and properties of the draft for a single message. */
  draftSingle(draft: RecordDraft): boolean {
    if (!this.readHeader(draft, 'single')) return false
    const { deps, options, properties, request } = this
    const topic = request.topic!
    if (options.priority >= 0) {
      request.queueId = Math.max(0, Math.min(options.priority, topic.writeQueueNums - 1))
      draft.queueId = request.queueId
    }
    const { buffer, propertiesEnd, propertiesStart } = request.fields
    const removed = this.furtherRemoved()
    if (removed !== null) properties.write(buffer, propertiesStart, propertiesEnd, removed)
    if (!properties.spans.has(PropertySlot.UNIQ_KEY)) {
      properties.addUniqKey(deps.uniqKeys.next(deps.clock.wallMs()))
    }
    const isRenewable = options.isHalf || options.outMs > 0
    if (request.isSendBack && !isRenewable) {
      this.draftSendBack(draft)
      return true
    }
    if (options.isWaiting && !toWaitingTopic(draft, request, options, properties)) return false
    if (options.isLite) {
      const problem = toLiteTopic(draft, topic, properties, deps.liteTopics)
      if (problem !== null) return request.refuse(problem.code, problem.remark)
    }
    if (options.isHalf) properties.addTransactionId()
    if (isRenewable && properties.end > WAITING_PROPERTIES_MAX) {
      return this.refuseAppend(APPEND_PROPERTIES_TOO_LARGE)
    }
    this.useProperties(draft)
    return true
  }

  /** Links the drafted half message to the first attempt of its send, so that only one of them is delivered. */
  linkAttempt(draft: RecordDraft, firstAttempt: number): void {
    this.properties.add(WaitingRecordProperty.FIRST_ATTEMPT, String(firstAttempt))
    this.useProperties(draft)
  }

  /** Fills the topic and queue of the draft for all messages of a batch. */
  draftBatch(draft: RecordDraft): boolean {
    return this.readHeader(draft, 'batch')
  }

  /** Checks the options of each message of a batch that `checkBatch` has accepted. */
  checkEntries(draft: RecordDraft, frame: Frame, count: number): boolean {
    const { batchProperties, deps, entry, options, properties, request } = this
    const fits = batchProperties.read(request.fields, frame, properties)
    if (!fits || count * batchProperties.size > deps.config.values.maxMessageSize) {
      return this.refuseAppend(APPEND_PROPERTIES_TOO_LARGE)
    }
    this.isPlainBatch = true
    for (let at = frame.bodyStart; at < frame.end; at += entry.totalSize) {
      inspectBatchEntry(frame.buffer, at, frame.end, entry)
      const { propertiesEnd, propertiesStart } = entry
      if (hasOnlyOtherProperties(frame.buffer, propertiesStart, propertiesEnd, NOT_PLAIN)) continue
      this.isPlainBatch = false
      properties.scan(frame.buffer, propertiesStart, propertiesEnd)
      if (!options.read(properties, 'entry')) return false
      draft.waitStore ||= properties.isReceived
    }
    return true
  }

  /** Fills the draft with the message at `at` of a batch that `checkEntries` has accepted. Returns its end. */
  draftEntry(draft: RecordDraft, frame: Frame, at: number): number {
    const { entry, properties } = this
    inspectBatchEntry(frame.buffer, at, frame.end, entry)
    const { propertiesEnd, propertiesStart } = entry
    if (this.isPlainBatch) properties.writeUnchanged(frame.buffer, propertiesStart, propertiesEnd)
    else properties.write(frame.buffer, propertiesStart, propertiesEnd)
    if (properties.isReceived && !this.request.isSendBack) {
      properties.write(frame.buffer, propertiesStart, propertiesEnd, FORWARDED)
    }
    this.batchProperties.addTo(properties)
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

  /** Reads the properties in the request's header, and fills the fields that follow from the request. */
  private readHeader(draft: RecordDraft, scope: OptionScope): boolean {
    const { properties, request } = this
    const { buffer, propertiesEnd, propertiesStart } = request.fields
    properties.write(buffer, propertiesStart, propertiesEnd)
    if (!this.options.read(properties, scope)) return false
    draft.topic = request.topic!.topicName
    draft.topicBytes = request.topic!.topicBytes
    draft.queueId = request.queueId
    draft.sysFlag = request.sysFlag
    // An earlier producer or a broker may have set WAIT, and must not weaken this send.
    draft.waitStore = !properties.isFalse(PropertySlot.WAIT) || properties.isReceived
    return true
  }

  /** Returns the properties to remove if this send removes more than every send does; otherwise null. */
  private furtherRemoved(): PropertyNameSet | null {
    const { options, properties, request } = this
    if (request.isSendBack) {
      if (isRetryTopic(request.topic!.topicName)) return options.isWaiting ? WAITING_RETRY : RETRY
      return options.isWaiting ? WAITING_DEAD_LETTER : DEAD_LETTER
    }
    // A record for the timer topic needs its properties.
    if (properties.isReceived && request.topic!.topicName !== SystemTopic.TIMER) return FORWARDED
    return options.isWaiting ? WAITING : null
  }

  /** Completes a consumer's own copy of a failed message, like the copies that the broker makes. */
  private draftSendBack(draft: RecordDraft): void {
    const { options, properties, request } = this
    const topic = request.topic!
    const copy = parseProperties(properties.bytes.toString('utf8', 0, properties.end))
    if (request.dead) copy.set(MessageConst.DELAY_TIME_LEVEL, '-1')
    if (!isRetryTopic(topic.topicName)) restoreFirstTopic(copy)
    placeCopy(draft, copy, { topic, queueId: request.queueId }, options.level)
  }

  private useProperties(draft: RecordDraft): void {
    draft.properties = this.properties.bytes
    draft.propertiesStart = 0
    draft.propertiesEnd = this.properties.end
  }
}

/** The properties that the broker adds to each message. */
function addedProperties({ values }: BrokerConfig): StoredProperties {
  const { brokerClusterName: clusterName, regionId: region, traceOn } = values
  return new StoredProperties({ region, traceOn, clusterName })
}
