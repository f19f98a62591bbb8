import { readInt64 } from '@apogee/base'
import {
  dlqTopicOf,
  MessageConst,
  type MessageExt,
  PermName,
  RECORD_PHYSICAL_OFFSET,
  RECORD_QUEUE_OFFSET,
} from '@apogee/protocol'
import type { GetQuery, MessageStore } from '@apogee/store'
import { noteOrigin } from '../redelivery/copy-origin.ts'
import { failedProperties, placeCopy } from '../redelivery/failed-copy.ts'
import { draftContent } from '../redelivery/message-drafts.ts'
import { readMessage } from '../redelivery/read-message.ts'
import { appendDraftCopy } from '../redelivery/stored-appends.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import type { SilentFailures } from '../stats/silent-failures.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import type { SkippedRecord } from './record-adapter.ts'

/** How many dead-lettered messages are remembered, so that a repeated read makes no second copy. */
const COPIED_MAX = 4096

export interface UndecodableDeps {
  store: MessageStore
  groups: SubscriptionGroupManager
  topics: TopicConfigManager
  stats: BrokerStats
  silentFailures: SilentFailures
}

/** Dead-letters and reports the messages that a group skips because its consumer cannot decode them. */
export class UndecodableMessages {
  private readonly deps: UndecodableDeps
  private readonly copied = new Set<string>()

  constructor(deps: UndecodableDeps) {
    this.deps = deps
  }

  /** Resolves when the dead letter is stored, or cannot be. The original stays in its topic in either case. */
  async skip(
    group: string,
    { queueId, topic }: GetQuery,
    { problem, record }: SkippedRecord,
  ): Promise<void> {
    const { copied } = this
    const key = `${group} ${readInt64(record, RECORD_PHYSICAL_OFFSET)}`
    if (copied.has(key)) return
    copied.add(key)
    if (copied.size > COPIED_MAX) copied.delete(copied.values().next().value!)
    const message = readMessage(record)
    const isCopied = message !== null && (await this.deadLetter(group, message))
    if (!isCopied) copied.delete(key)
    const place = `offset ${readInt64(record, RECORD_QUEUE_OFFSET)} of queue ${queueId}`
    const outcome = isCopied ? 'it was dead-lettered' : 'this broker could not dead-letter it'
    const detail = `${problem.detail}, in the message at ${place}; ${outcome}`
    this.deps.silentFailures.undecodable({ reason: problem.code, group, topic, detail })
  }

  private async deadLetter(group: string, message: MessageExt): Promise<boolean> {
    const { groups, stats, store, topics } = this.deps
    if (store.options.replica || groups.select(group) === undefined) return false
    const topic = topics.createInSendBack(dlqTopicOf(group), 1, PermName.READ | PermName.WRITE)
    if (topic === null) return false
    const to = { topic, queueId: 0 }
    const properties = failedProperties(message, to, false)
    noteOrigin(properties, message, group)
    properties.set(MessageConst.DELAY_TIME_LEVEL, '0')
    draftContent(store.draft, message)
    placeCopy(store.draft, properties, to)
    const { isStored, size } = await appendDraftCopy(store)
    if (isStored) {
      stats.sentToDlq++
      stats.messagePut(topic, size)
    }
    return isStored
  }
}
