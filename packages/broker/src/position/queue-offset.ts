import {
  GetEarliestMsgStoretimeRequestHeader,
  GetEarliestMsgStoretimeResponseHeader,
  GetMaxOffsetRequestHeader,
  GetMaxOffsetResponseHeader,
  GetMinOffsetRequestHeader,
  GetMinOffsetResponseHeader,
  RequestCode,
  SearchOffsetRequestHeader,
  SearchOffsetResponseHeader,
} from '@apogee/protocol'
import { Action, type Handler, handler, needs, succeedWith } from '@apogee/remoting'
import type { MessageStore } from '@apogee/store'
import { illegalTopic } from '../topic/illegal-topic.ts'
import type { OffsetLookups } from './offset-lookups.ts'

/**
 * SEARCH_OFFSET_BY_TIMESTAMP (29), GET_MAX_OFFSET (30), GET_MIN_OFFSET (31), GET_EARLIEST_MSG_STORETIME (32). A queue that
 * does not exist has the offsets 0 and 0. Java: AdminBrokerProcessor.
 */
export function queueOffsetHandlers({
  lookups,
  store,
}: {
  lookups: OffsetLookups
  store: MessageStore
}): Handler[] {
  return [
    handler({
      code: RequestCode.SEARCH_OFFSET_BY_TIMESTAMP,
      lane: 'ack',
      access: [needs.topic(Action.Sub | Action.Get, 'topic')],
      header: SearchOffsetRequestHeader,
      handle: async ({ connection, header }) => {
        const { topic, queueId, timestamp, boundaryType } = header
        const illegal = illegalTopic(topic)
        if (illegal !== null) return illegal
        const boundary = boundaryType?.toUpperCase() === 'UPPER' ? 'upper' : 'lower'
        const offset = await store.searchOffset(topic, queueId, timestamp, boundary)
        lookups.record(connection.remoteAddress, topic, queueId, { offset, timestamp })
        return succeedWith(SearchOffsetResponseHeader, { offset })
      },
    }),
    handler({
      code: RequestCode.GET_MAX_OFFSET,
      lane: 'ack',
      access: [needs.topic(Action.Sub | Action.Get, 'topic')],
      header: GetMaxOffsetRequestHeader,
      handle: ({ connection, header: { queueId, topic } }) => {
        const illegal = illegalTopic(topic)
        if (illegal !== null) return illegal
        const offset = store.maxOffset(topic, queueId)
        lookups.record(connection.remoteAddress, topic, queueId, { offset, timestamp: null })
        return succeedWith(GetMaxOffsetResponseHeader, { offset })
      },
    }),
    handler({
      code: RequestCode.GET_MIN_OFFSET,
      lane: 'ack',
      access: [needs.topic(Action.Sub | Action.Get, 'topic')],
      header: GetMinOffsetRequestHeader,
      handle: ({ connection, header }) => {
        const illegal = illegalTopic(header.topic)
        if (illegal !== null) return illegal
        lookups.expectSeek(connection.remoteAddress, header.topic, header.queueId)
        const offset = store.minOffset(header.topic, header.queueId)
        return succeedWith(GetMinOffsetResponseHeader, { offset })
      },
    }),
    handler({
      code: RequestCode.GET_EARLIEST_MSG_STORETIME,
      lane: 'ack',
      access: [needs.topic(Action.Get, 'topic')],
      header: GetEarliestMsgStoretimeRequestHeader,
      handle: async ({ header: { topic, queueId } }) => {
        const illegal = illegalTopic(topic)
        if (illegal !== null) return illegal
        const timestamp = await store.storeTime(topic, queueId, store.minOffset(topic, queueId))
        return succeedWith(GetEarliestMsgStoretimeResponseHeader, { timestamp })
      },
    }),
  ]
}
