import { javaHash } from '@apogee/base'
import type { TopicFilterType } from '@apogee/protocol'
import { isDedupKey, isSystemTopic, limitOf, PermName } from '@apogee/protocol'
import { TopicCounters } from '../stats/topic-counters.ts'

/** The settings of a topic that an operator can change. */
export interface TopicSettings {
  readQueueNums: number
  writeQueueNums: number
  /** Bits of PermName. */
  perm: number
  topicFilterType: TopicFilterType
  /** 1 = unit, 2 = has unit subscribers. */
  topicSysFlag: number
  /** Whether messages with the same key go to one queue, and queues stay at their broker (the order KV of NameServers). */
  order: boolean
  attributes: Map<string, string>
}

const NO_ATTRIBUTES: Map<string, string> = new Map()

export const defaultTopicSettings: TopicSettings = {
  readQueueNums: 16,
  writeQueueNums: 16,
  perm: PermName.READ | PermName.WRITE,
  topicFilterType: 'SINGLE_TAG',
  topicSysFlag: 0,
  order: false,
  attributes: NO_ATTRIBUTES,
}

/** Bits of `topicSysFlag` (Java: TopicSysFlag). */
export const TopicSysFlag = { UNIT: 1, UNIT_SUB: 2 } as const

/**
 * A topic on this broker. The object never changes: a new setting makes a new object, so a handler can use the same one for
 * a whole request. It also holds what hot paths need: the topic's name as bytes, and its counters. Successive objects for a
 * topic share the counters. Java: TopicConfig.
 */
export class TopicConfig implements TopicSettings {
  readonly topicName: string
  /** `topicName` in UTF-8, as records hold it. */
  readonly topicBytes: Uint8Array
  /** Whether this is one of RocketMQ's own topics, which do not count in the broker's totals. */
  readonly isSystem: boolean
  readonly readQueueNums: number
  readonly writeQueueNums: number
  readonly perm: number
  readonly topicFilterType: TopicFilterType
  readonly topicSysFlag: number
  readonly order: boolean
  readonly attributes: Map<string, string>
  readonly dedup: { windowMs: number; key: Buffer | null; seed: number } | null
  readonly counters: TopicCounters
  /** 0 if the attribute is not set. */
  readonly maxSendTps: number
  readonly ttlMs: number
  /** Whether sends are deduplicated or limited. */
  readonly hasSendRules: boolean

  constructor(topicName: string, settings: Partial<TopicSettings> = {}, previous?: TopicConfig) {
    const base = previous ?? defaultTopicSettings
    this.topicName = topicName
    this.topicBytes = previous?.topicBytes ?? new Uint8Array(Buffer.from(topicName, 'utf8'))
    this.isSystem = previous?.isSystem ?? isSystemTopic(topicName)
    this.readQueueNums = settings.readQueueNums ?? base.readQueueNums
    this.writeQueueNums = settings.writeQueueNums ?? base.writeQueueNums
    this.perm = settings.perm ?? base.perm
    this.topicFilterType = settings.topicFilterType ?? base.topicFilterType
    this.topicSysFlag = settings.topicSysFlag ?? base.topicSysFlag
    this.order = settings.order ?? base.order
    this.attributes = settings.attributes ?? base.attributes
    this.dedup = dedupOf(this)
    this.counters = previous?.counters ?? new TopicCounters()
    this.maxSendTps = limitOf(this.attributes, 'max.send.tps')
    this.hasSendRules = this.dedup !== null || this.maxSendTps > 0
    this.ttlMs = limitOf(this.attributes, 'message.ttl') * 1000
  }

  /**
   * Returns the queue for a message that has waited for its delivery time or its transaction. This is the queue that it was
   * sent to or, when the topic has fewer queues by now, one that consumers read.
   */
  queueFor(queueId: number): number {
    return queueId < this.readQueueNums ? queueId : queueId % Math.max(1, this.readQueueNums)
  }

  /** Returns the same topic with other settings. */
  with(settings: Partial<TopicSettings>): TopicConfig {
    return new TopicConfig(this.topicName, settings, this)
  }

  sameSettings(other: TopicSettings): boolean {
    return (
      this.readQueueNums === other.readQueueNums &&
      this.writeQueueNums === other.writeQueueNums &&
      this.perm === other.perm &&
      this.topicFilterType === other.topicFilterType &&
      this.topicSysFlag === other.topicSysFlag &&
      this.order === other.order &&
      this.attributes.size === other.attributes.size &&
      [...this.attributes].every(([key, value]) => other.attributes.get(key) === value)
    )
  }
}

/** Returns null if deduplication is off, a stored value is invalid, or the topic receives copies on purpose. */
function dedupOf({ attributes, isSystem, topicName }: TopicConfig): TopicConfig['dedup'] {
  const windowMs = limitOf(attributes, 'dedup.window') * 1000
  if (!windowMs || isSystem || /^%(?:RETRY|DLQ)%/.test(topicName)) return null
  const key = attributes.get('dedup.key')
  if (key && !isDedupKey(key)) return null
  return { windowMs, key: key ? Buffer.from(key) : null, seed: javaHash(topicName) >>> 0 }
}
