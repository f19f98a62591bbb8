import { ApogeeError, isMalformed } from '@apogee/base'
import {
  type BodyCodec,
  ConsumerOffsetSerializeWrapper,
  type DataVersion,
  DelayOffsetSerializeWrapper,
  decodeBody,
  JsonMembers,
  jsonText,
  MessageRequestModeSerializeWrapper,
  SubscriptionGroupConfig,
  SubscriptionGroupWrapper,
  sourceJson,
  TopicConfig as TopicConfigCodec,
  TopicConfigSerializeWrapper,
} from '@apogee/protocol'
import type { ConsumerOffsetManager, LoadedOffsets } from '../offset/consumer-offset-manager.ts'
import type { ScheduleMessageService } from '../schedule/schedule-message-service.ts'
import type { MessageRequestModes } from '../subscription/message-request-modes.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import type { TimerMessageService } from '../timer/timer-message-service.ts'
import type { DeletedTopics } from '../topic/deleted-topics.ts'
import { TopicConfig } from '../topic/topic-config.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import { offsetLines, writeOffsetLines } from './offset-text.ts'
import { cachedText, piecewiseText, streamedText, type TableText } from './table-text.ts'

/** A table that is saved in config/<name>.json. */
export interface PersistedTable {
  readonly name: string
  /** Returns the text of the file. */
  encode(): string
  /** Set for a table that may be large. */
  readonly encodeInSteps?: TableText['encodeInSteps']
  /** Loads the table from the text of the file. Throws the error of `decodeBody` when the file is damaged. */
  decode(text: string): void
  /**
   * Returns whether the table's progress may have moved back since the last call. The next save then replaces the .bak file
   * too, because a broker that fell back to the earlier progress would skip messages.
   */
  readonly takeRewind?: () => boolean
}

/** config/topics.json. */
export function topicTable(topics: TopicConfigManager): PersistedTable {
  return {
    name: 'topics',
    ...cachedText({
      content: (topicConfigTable) =>
        sourceJson(TopicConfigSerializeWrapper, {
          topicConfigTable,
          dataVersion: topics.dataVersion,
        }),
      rows: () => topics.all(),
      size: () => topics.size,
      nameOf: (topic: TopicConfig) => topic.topicName,
      codec: TopicConfigCodec,
    }),
    decode: (text) => {
      const { topicConfigTable, dataVersion } = decodeTable(TopicConfigSerializeWrapper, text)
      const loaded = [...topicConfigTable.values()].filter((topic) => topic.topicName !== '')
      topics.load(
        loaded.map((topic) => new TopicConfig(topic.topicName, topic)),
        given(dataVersion),
      )
    },
  }
}

/** config/subscriptionGroup.json. */
export function groupTable(groups: SubscriptionGroupManager): PersistedTable {
  return {
    name: 'subscriptionGroup',
    ...cachedText({
      content: (subscriptionGroupTable) =>
        sourceJson(SubscriptionGroupWrapper, {
          subscriptionGroupTable,
          forbiddenTable: groups.allForbidden(),
          dataVersion: groups.dataVersion,
        }),
      rows: () => groups.all(),
      size: () => groups.size,
      nameOf: (group: SubscriptionGroupConfig) => group.groupName,
      codec: SubscriptionGroupConfig,
    }),
    decode: (text) => {
      const wrapper = decodeTable(SubscriptionGroupWrapper, text)
      const loaded = [...wrapper.subscriptionGroupTable.values()]
      groups.load(
        loaded.filter((group) => group.groupName !== ''),
        wrapper.forbiddenTable,
        given(wrapper.dataVersion),
      )
    },
  }
}

/** config/consumerOffset.json. */
export function offsetTable(offsets: ConsumerOffsetManager): PersistedTable {
  return {
    name: 'consumerOffset',
    takeRewind: () => offsets.takeRewind(),
    ...piecewiseText((emit) => {
      offsets.onSave?.()
      const empty = { offsetTable: new Map(), dataVersion: offsets.dataVersion }
      const text = encodeTable(ConsumerOffsetSerializeWrapper, empty)
      return writeOffsetLines(text, offsets.allToKeep(), emit)
    }),
    decode: (text) => {
      const lines = offsetLines(text)
      const wrapper = decodeTable(
        ConsumerOffsetSerializeWrapper,
        lines === null ? text : lines.rest,
      )
      const entries = lines?.entries ?? offsetEntries(wrapper.offsetTable)
      offsets.load(entries, given(wrapper.dataVersion))
    },
  }
}

/** Sets an offset in a table with the keys `topic@group`. */
export function putOffset(
  table: Map<string, Map<number, number>>,
  key: string,
  queueId: number,
  offset: number,
): void {
  const queues = table.get(key)
  if (queues === undefined) table.set(key, new Map([[queueId, offset]]))
  else queues.set(queueId, offset)
}

/** Splits the `topic@group` keys of a table from a file or another broker. Skips malformed keys. */
export function offsetEntries(
  table: Iterable<readonly [string, ReadonlyMap<number, number>]>,
): LoadedOffsets[] {
  return [...table].flatMap(([key, offsets]) => {
    const at = key.indexOf('@')
    if (at <= 0 || at === key.length - 1) return []
    return [{ topic: key.slice(0, at), group: key.slice(at + 1), offsets }]
  })
}

/**
 * Returns a `takeRewind` function, which returns true on its first call and whenever the progress has moved back since its
 * previous call.
 */
function rewindCheck<T>(read: () => T, stillHolds: (before: T, now: T) => boolean): () => boolean {
  let last: T | null = null
  return () => {
    const before = last
    last = read()
    return before === null || !stillHolds(before, last)
  }
}

/** config/delayOffset.json. */
export function delayTable(schedule: ScheduleMessageService): PersistedTable {
  const offsets = (): Map<number, number> => schedule.offsets()
  return {
    name: 'delayOffset',
    takeRewind: rewindCheck(offsets, (before, now) =>
      [...before].every(([level, offset]) => offset <= (now.get(level) ?? 0)),
    ),
    encode: () => encodeTable(DelayOffsetSerializeWrapper, delayWrapper(schedule)),
    decode: (text) => {
      const wrapper = decodeTable(DelayOffsetSerializeWrapper, text)
      schedule.load(wrapper.offsetTable, given(wrapper.dataVersion))
    },
  }
}

/** Returns the progress of all delay levels in the form for files and for other brokers. */
export function delayWrapper(schedule: ScheduleMessageService): DelayOffsetSerializeWrapper {
  return { offsetTable: schedule.offsets(), dataVersion: schedule.dataVersion }
}

/** config/timerProgress.json, which Apache does not have; see TimerProgress. */
export function timerTable({ progress }: TimerMessageService): PersistedTable {
  return {
    name: 'timerProgress',
    takeRewind: rewindCheck(
      () => ({ from: progress.from, delivered: [...progress.delivered] }),
      ({ delivered, from }) =>
        from <= progress.from &&
        delivered.every(({ dueMs, queueOffset }) => progress.covers(queueOffset - 1, dueMs)),
    ),
    encode: () => progress.text,
    decode: (text) => progress.load(text),
  }
}

/** config/messageRequestMode.json. */
export function modeTable(modes: MessageRequestModes): PersistedTable {
  return {
    name: 'messageRequestMode',
    ...streamedText(() => MessageRequestModeSerializeWrapper.encode(modes.wrapper)),
    decode: (text) => modes.load(decodeTable(MessageRequestModeSerializeWrapper, text)),
  }
}

/** config/deletedTopics.json, which Apache does not have: log offsets by topic, `{"deletedTopicTable":{"orders":4096}}`. */
export function deletedTopicTable(deleted: DeletedTopics): PersistedTable {
  return {
    name: 'deletedTopics',
    ...streamedText(() => new Map([['deletedTopicTable', new JsonMembers(deleted.entries())]])),
    decode: (text) => {
      const { deletedTopicTable: table } = JSON.parse(text) as { deletedTopicTable?: object }
      const entries = Object.entries(table ?? {}).filter(([, end]) => Number.isSafeInteger(end))
      deleted.load(entries as [string, number][])
    },
  }
}

/** Returns the text of a table's file. */
export function encodeTable<T>(codec: BodyCodec<T>, value: T): string {
  return jsonText(codec.encode(value), 'pretty')
}

/** Reads the text of a table's file. Throws the error of `decodeBody` when the file is damaged. */
export function decodeTable<T>(codec: BodyCodec<T>, text: string): T {
  const value = decodeBody(codec, Buffer.from(text, 'utf8'), { valuesMax: 50_000_000 })
  if (isMalformed(value)) throw new ApogeeError(value.code, value.detail)
  return value
}

/** Returns the version of a file; null for old files, which have none. */
function given(version: DataVersion | null): DataVersion | null {
  return version === null || version.timestamp === 0 ? null : version
}
