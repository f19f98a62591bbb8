import { LimitedLog, type Logger } from '@apogee/base'
import type { Clock } from '@apogee/env'
import {
  type DelayLevels,
  isRetryTopic,
  isUsed,
  isUsedTimer,
  MessageConst,
  MessageSysFlag,
  ONS_DELIVER_MS,
  PropertySlot,
  ResponseCode,
  SystemTopic,
  slotMask,
  slotNames,
  USED_TRANSACTION_MARK,
} from '@apogee/protocol'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { TimerMessageService } from '../timer/timer-message-service.ts'
import {
  illegalTimer,
  TIMER_AT_ONCE,
  TIMER_DISABLED,
  TIMER_ILLEGAL,
  timerOutOf,
} from '../timer/timer-time.ts'
import { isLite } from './lite-message.ts'
import type { SendRequest } from './send-request.ts'
import type { StoredProperties } from './stored-properties.ts'

const TIMERS = slotMask(
  PropertySlot.TIMER_DELAY_SEC,
  PropertySlot.TIMER_DELAY_MS,
  PropertySlot.TIMER_DELIVER_MS,
  PropertySlot.ONS_DELIVER_MS,
)
const OPTIONS =
  TIMERS |
  slotMask(
    PropertySlot.TIMER_DEL_UNIQKEY,
    PropertySlot.DELAY,
    PropertySlot.TRAN_MSG,
    PropertySlot.PRIORITY,
    PropertySlot.LITE_TOPIC,
    PropertySlot.INNER_NUM,
    PropertySlot.INNER_MULTI_DISPATCH,
  )
/** The properties that can ask for an option. */
export const OPTION_NAMES: readonly string[] = slotNames(OPTIONS)
/** The flag of a rollback contains the bit of a prepared message. A record with either would never reach a consumer. */
const OPTION_FLAGS = MessageSysFlag.TRANSACTION_PREPARED | MessageSysFlag.INNER_BATCH

const WARNING_INTERVAL_MS = 60_000

/** The owner of the properties: a single message, a whole batch, or one of its messages. */
export type OptionScope = 'single' | 'batch' | 'entry'

export interface SendOptionsDeps {
  config: BrokerConfig
  clock: Clock
  log: Logger
  delayLevels: DelayLevels
  timers: Pick<TimerMessageService, 'nowMs' | 'refusal'>
}

/**
 * The options that the application has set for this send of the current message, without those that an earlier delivery
 * has left in it. The methods that return a boolean refuse the request when they return false.
 *
 * An option that cannot apply is logged if Apache's broker delivers such a message, and refused otherwise.
 */
export class SendOptions {
  isHalf = false
  /** 0: no delay level. */
  level = 0
  /** The TIMER_OUT_MS of a timer message; otherwise 0. A half message gets its own at the commit. */
  outMs = 0
  /** The properties that ask for that time. */
  readonly timers: Map<string, string> = new Map()
  /** −1: no priority. */
  priority = -1
  isLite = false
  private readonly deps: SendOptionsDeps
  private readonly request: SendRequest
  private readonly log: LimitedLog
  private scope: OptionScope = 'single'

  constructor(deps: SendOptionsDeps, request: SendRequest) {
    this.deps = deps
    this.request = request
    this.log = new LimitedLog(deps.log, () => deps.clock.monotonicMs(), WARNING_INTERVAL_MS)
  }

  /** Whether consumers must not see the message yet. */
  get isWaiting(): boolean {
    return this.isHalf || this.level > 0 || this.outMs > 0
  }

  /** Reads the options of the properties that were scanned last. */
  read(properties: StoredProperties, scope: OptionScope): boolean {
    const { spans } = properties
    this.isHalf = this.isLite = false
    this.level = this.outMs = 0
    this.priority = -1
    if (!spans.hasAny(OPTIONS) && (this.request.sysFlag & OPTION_FLAGS) === 0) return true
    this.scope = scope
    this.timers.clear()
    return (
      this.checkSupported(properties) &&
      this.readLevel(properties) &&
      this.readTransaction(properties) &&
      this.readTimers(properties) &&
      this.readPriority(properties) &&
      this.readLiteTopic(properties) &&
      (scope === 'single' ? this.repeatLevel(properties) : this.checkBatchable())
    )
  }

  /** Refuses the options that a batch cannot have, because its messages are stored together in one queue. */
  private checkBatchable(): boolean {
    if (this.isHalf) return this.refuse('a batch cannot be part of a transaction')
    if (this.isWaiting) return this.refuse('a batch cannot be delayed')
    if (this.isLite) return this.refuse('a message for a lite topic cannot be sent in a batch')
    return true
  }

  private checkSupported(properties: StoredProperties): boolean {
    const { spans } = properties
    const isInnerBatch = (this.request.sysFlag & MessageSysFlag.INNER_BATCH) !== 0
    if (isInnerBatch || (spans.has(PropertySlot.INNER_NUM) && this.scope !== 'entry')) {
      return this.refuse('the message is illegal: inner batches require a topic with batch queues')
    }
    if (!spans.has(PropertySlot.INNER_MULTI_DISPATCH) || properties.isReceived) return true
    return this.ignore(MessageConst.INNER_MULTI_DISPATCH)
  }

  private readLevel(properties: StoredProperties): boolean {
    if (this.request.dead || hasUsedLevel(properties)) return true
    const level = this.levelOf(properties)
    if (level !== 0 && this.scope === 'entry') return this.ignore(MessageConst.DELAY_TIME_LEVEL)
    if (Number.isNaN(level)) {
      return this.refuse('the message is illegal: its delay level must be a number')
    }
    this.level = level
    return true
  }

  /** Applications send a message to its own topic again to check it later. Without the level, that would be a busy loop. */
  private repeatLevel(properties: StoredProperties): true {
    const { dead, topic } = this.request
    if (dead || this.isWaiting || this.isLite || !hasUsedLevel(properties)) return true
    const { topicName } = topic!
    // 0.7.0 removed this property if the wait ended in the timer topic.
    const waitedFor = properties.textOf(PropertySlot.REAL_TOPIC) ?? topicName
    const isOwnRetry =
      isRetryTopic(waitedFor) && properties.textOf(PropertySlot.RETRY_TOPIC) === topicName
    if (waitedFor === topicName || isOwnRetry) this.level = this.levelOf(properties) || 0
    return true
  }

  /** Returns NaN for a level that is not a number. */
  private levelOf(properties: StoredProperties): number {
    const level = properties.integerOf(PropertySlot.DELAY) ?? 0
    return Math.max(0, Math.min(level, this.deps.delayLevels.maxLevel))
  }

  private readTransaction(properties: StoredProperties): boolean {
    const { request } = this
    const hasFlag = (request.sysFlag & MessageSysFlag.TRANSACTION_PREPARED) !== 0
    if (!hasFlag && !properties.isTrue(PropertySlot.TRAN_MSG)) return true
    if (this.isOfEarlierTransaction(properties)) {
      request.sysFlag &= ~MessageSysFlag.TRANSACTION_MASK
      return true
    }
    if (this.scope === 'entry') return this.ignore(MessageConst.TRANSACTION_PREPARED)
    this.isHalf = true
    const { brokerIP1, rejectTransactionMessage } = this.deps.config.values
    if (!rejectTransactionMessage) return true
    const remark = `the broker[${brokerIP1}] sending transaction message is forbidden`
    return request.refuse(ResponseCode.NO_PERMISSION, remark)
  }

  /** Clients derive the flag from TRAN_MSG, which a committed message keeps. A new transaction sets that and the group. */
  private isOfEarlierTransaction(properties: StoredProperties): boolean {
    const { request } = this
    // Clients before 4.6.1 leave the marks on a message that they send back to their group.
    if (request.fields.reconsumeTimes > 0 && (this.level > 0 || request.dead)) return true
    if (!properties.isReceived) return false
    if (properties.textOf(PropertySlot.TRAN_MSG) === USED_TRANSACTION_MARK) return true
    return properties.textOf(PropertySlot.PGROUP) !== request.producerGroup
  }

  private readTimers(properties: StoredProperties): boolean {
    const { request, timers } = this
    const { spans } = properties
    if (!spans.hasAny(TIMERS) || request.dead) return true
    // A level takes precedence, and a record for the timer topic carries its own time.
    if (this.level > 0) return true
    if (request.topic!.topicName === SystemTopic.TIMER && properties.isReceived) return true
    const { config, timers: service } = this.deps
    const nowMs = service.nowMs()
    this.collectTimers(properties, nowMs)
    if (timers.size > 0 && !config.values.timerWheelEnable) {
      return request.refuse(ResponseCode.SYSTEM_ERROR, TIMER_DISABLED)
    }
    const outMs = timerOutOf(timers, nowMs, config.values.timerMaxDelaySec)
    if (outMs === TIMER_ILLEGAL) return this.refuse(illegalTimer(config))
    if (outMs === TIMER_AT_ONCE) {
      // A message that recalls another one must never reach a consumer.
      return !spans.has(PropertySlot.TIMER_DEL_UNIQKEY) || this.refuse(illegalTimer(config))
    }
    if (!this.isHalf) this.outMs = outMs
    const refusal = service.refusal()
    return refusal === null || request.refuse(ResponseCode.SYSTEM_ERROR, refusal)
  }

  /** Fills `timers` with the delays and times for which the message has not waited yet. */
  private collectTimers(properties: StoredProperties, nowMs: number): void {
    const outMs = properties.textOf(PropertySlot.TIMER_OUT_MS)
    for (const [name, slot] of DELAYS) {
      const delay = properties.textOf(slot)
      if (delay !== null && !isUsedTimer(delay, outMs)) this.timers.set(name, delay)
    }
    const time = properties.textOf(PropertySlot.TIMER_DELIVER_MS)
    if (time !== null && !(properties.isReceived && Number(time) <= nowMs)) {
      this.timers.set(MessageConst.TIMER_DELIVER_MS, time)
    }
    const onsTime = properties.textOf(PropertySlot.ONS_DELIVER_MS)
    if (onsTime === null || Number(onsTime) <= nowMs) return
    const { timerMaxDelaySec, timerWheelEnable } = this.deps.config.values
    const canWait = timerWheelEnable && this.scope === 'single' && !isLite(this.request.topic!)
    if (canWait && Number(onsTime) - nowMs <= timerMaxDelaySec * 1000) {
      this.timers.set(ONS_DELIVER_MS, onsTime)
    } else this.ignore(ONS_DELIVER_MS)
  }

  private readPriority(properties: StoredProperties): true {
    const priority = properties.integerOf(PropertySlot.PRIORITY) ?? -1
    if (priority < 0 || this.request.isSendBack) return true
    const isQueueFixed = this.scope !== 'single' || properties.spans.has(PropertySlot.SHARDING_KEY)
    if (isQueueFixed || Number.isNaN(priority)) return this.ignore(MessageConst.PRIORITY)
    this.priority = priority
    return true
  }

  private readLiteTopic({ spans }: StoredProperties): boolean {
    this.isLite = spans.has(PropertySlot.LITE_TOPIC) && isLite(this.request.topic!)
    if (!this.isLite || !this.isWaiting) return true
    return this.refuse('a message for a lite topic cannot be delayed or part of a transaction')
  }

  private ignore(property: string): true {
    const { producerGroup, topic } = this.request
    this.log.warn(
      'send_option_ignored',
      { topic: topic!.topicName, producerGroup, property, isBatch: this.scope !== 'single' },
      'A message has an option that cannot apply to it; the message is delivered without its effect',
    )
    return true
  }

  private refuse(remark: string): false {
    return this.request.refuse(ResponseCode.MESSAGE_ILLEGAL, remark)
  }
}

function hasUsedLevel(properties: StoredProperties): boolean {
  return properties.isReceived && isUsed(properties.textOf(PropertySlot.DELAY) ?? '')
}

const DELAYS = [
  [MessageConst.TIMER_DELAY_SEC, PropertySlot.TIMER_DELAY_SEC],
  [MessageConst.TIMER_DELAY_MS, PropertySlot.TIMER_DELAY_MS],
] as const
