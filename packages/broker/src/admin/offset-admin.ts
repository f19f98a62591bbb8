import type { Clock } from '@apogee/env'
import {
  type BodyEntry,
  CloneGroupOffsetRequestHeader,
  DelayOffsetSerializeWrapper,
  type ExtFields,
  encodeBody,
  encodeHeader,
  GetConsumerStatusRequestHeader,
  HeartbeatRequestHeader,
  LanguageCode,
  type MessageQueue,
  QueryCorrectionOffsetBody,
  QueryCorrectionOffsetHeader,
  RequestCode,
  ResetOffsetBody,
  ResetOffsetBodyForC,
  ResetOffsetRequestHeader,
  ResponseCode,
} from '@apogee/protocol'
import { type Answer, type Handler, handler, type Request, refuse, success } from '@apogee/remoting'
import type { MessageStore } from '@apogee/store'
import type { ConsumerManager } from '../clients/consumer-manager.ts'
import type { PullSubscriptions } from '../clients/pull-subscriptions.ts'
import { AT_MASTER } from '../config/at-master.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import { inSlices } from '../persist/in-slices.ts'
import { offsetParts } from '../persist/offset-text.ts'
import { delayWrapper } from '../persist/tables.ts'
import type { ScheduleMessageService } from '../schedule/schedule-message-service.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import { answerTable, isKnown } from '../versions/table-version.ts'
import { ADMIN, messageQueue } from './admin-common.ts'
import { consumerStatus } from './consumer-status.ts'

export interface OffsetAdminDeps {
  clock: Clock
  config: BrokerConfig
  topics: TopicConfigManager
  groups: SubscriptionGroupManager
  consumers: ConsumerManager
  subscriptions: PullSubscriptions
  offsets: ConsumerOffsetManager
  schedule: ScheduleMessageService
  store: MessageStore
}

/**
 * GET_ALL_CONSUMER_OFFSET (43), GET_ALL_DELAY_OFFSET (45), INVOKE_BROKER_TO_RESET_OFFSET (222),
 * INVOKE_BROKER_TO_GET_CONSUMER_STATUS (223), QUERY_CORRECTION_OFFSET (308), CLONE_GROUP_OFFSET (314); Java:
 * AdminBrokerProcessor, Broker2Client.
 */
export function offsetAdminHandlers(deps: OffsetAdminDeps): Handler[] {
  return [
    handler({
      ...ADMIN,
      code: RequestCode.GET_ALL_CONSUMER_OFFSET,
      polledBySlaves: true,
      header: HeartbeatRequestHeader,
      handle: ({ fields }) => allOffsets(deps, fields),
    }),
    handler({
      ...ADMIN,
      code: RequestCode.GET_ALL_DELAY_OFFSET,
      polledBySlaves: true,
      header: HeartbeatRequestHeader,
      handle: ({ fields }) => allDelays(deps, fields),
    }),
    handler({
      ...ADMIN,
      code: RequestCode.INVOKE_BROKER_TO_RESET_OFFSET,
      masterOnly: AT_MASTER.offsets,
      header: ResetOffsetRequestHeader,
      handle: (request) =>
        deps.config.values.useServerSideResetOffset
          ? resetHere(deps, request.header)
          : resetAtClients(deps, request),
    }),
    handler({
      ...ADMIN,
      code: RequestCode.INVOKE_BROKER_TO_GET_CONSUMER_STATUS,
      header: GetConsumerStatusRequestHeader,
      handle: ({ header }) => consumerStatus(deps.consumers, header),
    }),
    handler({
      ...ADMIN,
      code: RequestCode.QUERY_CORRECTION_OFFSET,
      header: QueryCorrectionOffsetHeader,
      handle: ({ header }) => correctionOffsets(deps, header),
    }),
    handler({
      ...ADMIN,
      code: RequestCode.CLONE_GROUP_OFFSET,
      masterOnly: AT_MASTER.offsets,
      header: CloneGroupOffsetRequestHeader,
      handle: ({ header }) => cloneOffsets(deps, header),
    }),
  ]
}

/**
 * Answers with the offsets of all groups. The version is taken before the text is made, and the end of the log after it. An
 * offset that changes in between may already be in the text; the slave gets it with the next version in any case. No offset
 * in the text refers to a message beyond that end of the log.
 */
async function allOffsets(
  { clock, offsets, store }: OffsetAdminDeps,
  fields: ExtFields,
): Promise<Answer> {
  const version = offsets.contentVersion
  const body = isKnown(fields, version)
    ? undefined
    : await new Promise<Buffer>((resolve) => {
        inSlices(offsetParts(offsets), clock, [], (text) => {
          resolve(typeof text === 'string' ? Buffer.from(text) : Buffer.concat(text))
        })
      })
  const logEnd = store.commitLog.confirmed
  return answerTable(fields, { version, logEnd, whole: () => success(body) })
}

function allDelays({ schedule, store }: OffsetAdminDeps, fields: ExtFields): Answer {
  const levels = [...schedule.offsets()].map((entry) => entry.join(':'))
  return answerTable(fields, {
    // The version is the content itself, which is only one number for each delay level.
    version: `v${levels.join(',')}`,
    // Progress includes only deliveries that are confirmed, so it refers to no message beyond this end.
    logEnd: store.commitLog.confirmed,
    whole: () => success(encodeBody(DelayOffsetSerializeWrapper, delayWrapper(schedule))),
  })
}

/** The offset in a queue that a reset to `timestamp` leads to; for a negative time it is the end of the queue. */
function offsetAt(
  deps: OffsetAdminDeps,
  topic: string,
  queueId: number,
  timestamp: number,
): Promise<number> {
  if (timestamp < 0) return Promise.resolve(deps.store.maxOffset(topic, queueId))
  return deps.store.searchOffset(topic, queueId, timestamp, 'lower')
}

const OTHER_MASTER =
  'the group may have another master by now, which may lack the change: try again'

/** Answers `answer` once the Raft group has committed the changes of the offsets; outside of a group, at once. */
async function whenKept({ offsets }: OffsetAdminDeps, answer: Answer): Promise<Answer> {
  const isKept = (await offsets.whenKept?.()) !== false
  return isKept ? answer : refuse(ResponseCode.SYSTEM_ERROR, OTHER_MASTER)
}

async function resetHere(deps: OffsetAdminDeps, header: ResetOffsetRequestHeader): Promise<Answer> {
  const { topic, group, queueId, timestamp, offset } = header
  const config = deps.topics.select(topic)
  if (config === undefined) {
    return refuse(ResponseCode.TOPIC_NOT_EXIST, `Topic ${topic} does not exist`)
  }
  if (deps.groups.select(group) === undefined) {
    return refuse(ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, `Group ${group} does not exist`)
  }
  const targets = new Map<number, number>()
  if (queueId >= 0 && offset !== null && offset !== -1) {
    const min = deps.store.minOffset(topic, queueId)
    const max = deps.store.maxOffset(topic, queueId)
    if (offset < min || offset > max + 1) {
      const remark = `Target offset ${offset} not in consume queue range [${min}-${max}]`
      return refuse(ResponseCode.SYSTEM_ERROR, remark)
    }
    // Apache takes an offset that is one behind the end. A consumer that asked for it would be sent back.
    targets.set(queueId, Math.min(offset, max))
  } else {
    const first = Math.max(queueId, 0)
    const last = queueId >= 0 ? queueId : config.readQueueNums - 1
    for (let id = first; id <= last; id++) {
      targets.set(id, await offsetAt(deps, topic, id, timestamp))
    }
  }
  if (targets.size === 0) return refuse(ResponseCode.SYSTEM_ERROR, 'No queues to reset.')
  // Another broker of the Raft group may have become the master while the messages were searched.
  if (deps.offsets.isForwardOnly) return refuse(ResponseCode.SYSTEM_ERROR, OTHER_MASTER)
  for (const [id, target] of targets) {
    if (!deps.offsets.assignResetOffset(topic, group, id, target)) {
      return refuse(ResponseCode.SYSTEM_ERROR, 'offsetsMax reached, offsets were not reset')
    }
  }
  const offsetTable = entries(deps, topic, targets)
  return await whenKept(deps, success(encodeBody(ResetOffsetBody, { offsetTable })))
}

function entries(
  deps: OffsetAdminDeps,
  topic: string,
  offsets: ReadonlyMap<number, number>,
): BodyEntry<MessageQueue, number>[] {
  const { brokerName } = deps.config.values
  return [...offsets].map(([queueId, value]) => ({
    key: messageQueue(topic, brokerName, queueId),
    value,
  }))
}

/** Resets offsets in the old way: sends each client of the group its new offsets (RESET_CONSUMER_CLIENT_OFFSET, 220). */
async function resetAtClients(
  deps: OffsetAdminDeps,
  request: Request<ResetOffsetRequestHeader>,
): Promise<Answer> {
  const { topic, group, timestamp, isForce } = request.header
  const config = deps.topics.select(topic)
  if (config === undefined) {
    const remark = `[reset-offset] reset offset failed, no topic in this broker. topic=${topic}`
    return refuse(ResponseCode.TOPIC_NOT_EXIST, remark)
  }
  const targets = new Map<number, number>()
  for (let queueId = 0; queueId < config.readQueueNums; queueId++) {
    const consumed = deps.offsets.queryOffset(group, topic, queueId)
    if (consumed === -1) {
      return refuse(ResponseCode.SYSTEM_ERROR, `The consumer group <${group}> not exist`)
    }
    const target = Math.max(0, await offsetAt(deps, topic, queueId, timestamp))
    targets.set(queueId, isForce || target < consumed ? target : consumed)
  }
  const channels = deps.consumers.get(group)?.directChannels() ?? []
  if (channels.length === 0) {
    const remark = `Consumer not online, so can not reset offset, Group: ${group} Topic: ${topic} Timestamp: ${timestamp}`
    return refuse(ResponseCode.CONSUMER_NOT_ONLINE, remark)
  }
  const offsetTable = entries(deps, topic, targets)
  const fields = encodeHeader(ResetOffsetRequestHeader, { topic, group, timestamp })
  const forClients =
    request.language === LanguageCode.CPP
      ? forC(offsetTable)
      : encodeBody(ResetOffsetBody, { offsetTable })
  for (const { connection } of channels) {
    connection.oneway(RequestCode.RESET_CONSUMER_CLIENT_OFFSET, fields, forClients)
  }
  return success(encodeBody(ResetOffsetBody, { offsetTable }))
}

function forC(offsetTable: readonly BodyEntry<MessageQueue, number>[]): Buffer {
  const list = offsetTable.map(({ key, value }) => ({ ...key, offset: value }))
  return encodeBody(ResetOffsetBodyForC, { offsetTable: list })
}

/** Java sends Long.MAX_VALUE for "nothing to correct". This is the largest number that both sides represent exactly. */
const NOTHING_TO_CORRECT = Number.MAX_SAFE_INTEGER

function correctionOffsets(deps: OffsetAdminDeps, header: QueryCorrectionOffsetHeader): Answer {
  const { topic, compareGroup, filterGroups } = header
  const without = new Set((filterGroups ?? '').split(',').filter((group) => group !== ''))
  const correctionOffsets = deps.offsets.queryMinOffsetInAllGroup(topic, without, (queueId) =>
    deps.store.minOffset(topic, queueId),
  )
  const compared = deps.offsets.queryOffsets(compareGroup, topic)?.entries() ?? []
  for (const [queueId, offset] of compared) {
    const lowest = correctionOffsets.get(queueId)
    if (lowest !== undefined && lowest > offset) correctionOffsets.set(queueId, NOTHING_TO_CORRECT)
  }
  return success(encodeBody(QueryCorrectionOffsetBody, { correctionOffsets }))
}

async function cloneOffsets(
  deps: OffsetAdminDeps,
  header: CloneGroupOffsetRequestHeader,
): Promise<Answer> {
  const { srcGroup, destGroup, topic, offline } = header
  const topics = topic?.trim() ? [topic] : deps.offsets.whichTopicByConsumer(srcGroup)
  for (const name of topics) {
    if (deps.topics.select(name) === undefined) continue
    const isOnline = deps.consumers.subscriptionCount(srcGroup) > 0
    if (!offline && isOnline && deps.subscriptions.find(srcGroup, name) === undefined) continue
    deps.offsets.cloneOffset(srcGroup, destGroup, name)
  }
  return await whenKept(deps, success())
}
