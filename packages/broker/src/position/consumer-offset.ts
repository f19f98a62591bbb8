import {
  clientTraits,
  QueryConsumerOffsetRequestHeader,
  QueryConsumerOffsetResponseHeader,
  RequestCode,
  ResponseCode,
  UpdateConsumerOffsetRequestHeader,
} from '@apogee/protocol'
import {
  Action,
  type Answer,
  type Handler,
  handler,
  needs,
  type Request,
  refuse,
  succeedWith,
  success,
} from '@apogee/remoting'
import type { ConsumerManager } from '../clients/consumer-manager.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Role } from '../config/role.ts'
import type { ConsumerOffsetManager, LoadedOffsets } from '../offset/consumer-offset-manager.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import { illegalTopic } from '../topic/illegal-topic.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import { FORWARD_ONLY_FIELD } from '../versions/table-version.ts'
import type { FirstPulls, StartQuery } from './first-pulls.ts'
import type { GroupStarts } from './group-starts.ts'
import { POSITION_FIELD, type PositionGuard, SERVED_FIELD } from './position-guard.ts'
import type { TimestampInquiries } from './timestamp-inquiries.ts'

export interface ConsumerOffsetDeps {
  config: BrokerConfig
  role: Role
  topics: TopicConfigManager
  groups: SubscriptionGroupManager
  offsets: ConsumerOffsetManager
  /** The offsets that were committed to this follower and that the log does not have yet. */
  slaveOffsets: { among(entries: LoadedOffsets[]): readonly { readonly offset: number }[] }
  consumers: ConsumerManager
  groupStarts: GroupStarts
  firstPulls: FirstPulls
  positions: PositionGuard
  inquiries: TimestampInquiries
}

/** UPDATE_CONSUMER_OFFSET (15), QUERY_CONSUMER_OFFSET (14); Java: ConsumerManageProcessor. */
export function consumerOffsetHandlers(deps: ConsumerOffsetDeps): Handler[] {
  return [
    handler({
      code: RequestCode.UPDATE_CONSUMER_OFFSET,
      lane: 'ack',
      access: [
        needs.topic(Action.Sub | Action.Update, 'topic'),
        needs.group(Action.Sub | Action.Update, 'consumerGroup'),
      ],
      header: UpdateConsumerOffsetRequestHeader,
      handle: (request) => checkAndCommit(deps, request),
    }),
    handler({
      code: RequestCode.QUERY_CONSUMER_OFFSET,
      lane: 'ack',
      access: [
        needs.topic(Action.Sub | Action.Get, 'topic'),
        needs.group(Action.Sub | Action.Get, 'consumerGroup'),
      ],
      header: QueryConsumerOffsetRequestHeader,
      handle: (request) => query(deps, request),
    }),
  ]
}

/** Replaces a position from a lost part of the log with the offset at which the group must continue. */
function checkAndCommit(
  deps: ConsumerOffsetDeps,
  request: Request<UpdateConsumerOffsetRequestHeader>,
): Answer | Promise<Answer> {
  const { groups, offsets, positions, topics } = deps
  const { connection, header, oneway } = request
  const { commitOffset: offset, consumerGroup: group, queueId, topic } = header
  if (positions.isKnown(group, topic, queueId, offset)) return commit(deps, request)
  if (request.fields.has('byOperator')) return commit(deps, request)
  const isReadable = queueId >= 0 && queueId < (topics.select(topic)?.readQueueNums ?? 0)
  if (!isReadable || groups.select(group) === undefined) return commit(deps, request)
  const position = {
    client: connection.remoteAddress,
    group,
    topic,
    queueId,
    offset,
    finished: offset,
  }
  const own = oneway ? 'oneway-commit' : 'commit'
  const kind = request.fields.has(FORWARD_ONLY_FIELD) ? 'handover' : own
  const checked = positions.check({ ...position, request: kind })
  const finish = (back: number): Answer | Promise<Answer> => {
    if (back === -1) return commit(deps, request)
    const commitOffset = Math.max(back, offsets.queryOffset(group, topic, queueId))
    return commit(deps, { fields: request.fields, oneway, header: { ...header, commitOffset } })
  }
  return typeof checked === 'number' ? finish(checked) : checked.then(finish)
}

/** In a Raft group, a commit that expects an answer gets it when the offset is durable: see OffsetReplicas. */
function commit(
  deps: ConsumerOffsetDeps,
  {
    fields,
    header,
    oneway,
  }: Pick<Request<UpdateConsumerOffsetRequestHeader>, 'fields' | 'header' | 'oneway'>,
): Answer | Promise<Answer> {
  const { offsets } = deps
  const { replicas } = offsets
  const isFromReplica = fields.has(FORWARD_ONLY_FIELD)
  if (replicas === null || oneway) return updateOffset(deps, header, isFromReplica)
  if (isFromReplica && !replicas.isLeader) {
    return refuse(
      ResponseCode.SERVICE_NOT_AVAILABLE,
      'this broker is not the leader of its Raft group',
    )
  }
  const before = offsets.queryOffset(header.consumerGroup, header.topic, header.queueId)
  const answer = updateOffset(deps, header, isFromReplica)
  if (answer.code !== ResponseCode.SUCCESS) return answer
  const again = (): void => void updateOffset(deps, header, true)
  return replicas
    .commit(fields, header.commitOffset < before, again)
    .then((durable) =>
      durable.code === ResponseCode.SUCCESS ? { ...answer, ...durable } : durable,
    )
}

function query(
  deps: ConsumerOffsetDeps,
  { connection, fields, header, language, version }: Request<QueryConsumerOffsetRequestHeader>,
): Answer | Promise<Answer> {
  const { consumerGroup: group, queueId, topic } = header
  if (fields.has(SERVED_FIELD)) {
    // Versions before 0.10.0 send `true`.
    const deletedAt = Number(fields.get(SERVED_FIELD)) || 0
    const range = deps.positions.servedRange(group, topic, queueId, deletedAt)
    return { code: ResponseCode.SUCCESS, fields: new Map([[SERVED_FIELD, range]]) }
  }
  const position = fields.get(POSITION_FIELD)
  if (position !== undefined)
    return checkForFollower(deps, header, position, connection.remoteAddress)
  const traits = clientTraits(language, version)
  const asked: StartQuery = {
    connection,
    group,
    topic,
    queueId,
    arrival: deps.groupStarts.now(),
    isExact: header.setZeroIfNotFound === false && !traits.alwaysQueriesExactly,
    traits,
    // After "not found", the follower that has forwarded a query asks the client itself.
    mayUseTimestamp: fields.has(FORWARD_ONLY_FIELD) ? true : null,
  }
  const local = (): Answer | Promise<Answer> => queryOffset(deps, asked)
  const { replicas } = deps.offsets
  const isOwn = replicas === null || (replicas.hasLease && !fields.has(FORWARD_ONLY_FIELD))
  if (isOwn) return local()
  return replicas.query(fields, local).then((answer) => {
    // A commit to this follower may not have reached the leader yet.
    const [own] = deps.slaveOffsets.among([{ group, topic, offsets: [[queueId, 0]] }])
    const isBehind = own !== undefined && own.offset > Number(answer.fields?.get('offset'))
    return isBehind && !replicas.isLeader ? local() : answer
  })
}

/** See POSITION_FIELD. */
function checkForFollower(
  { groups, positions, topics }: ConsumerOffsetDeps,
  { consumerGroup: group, queueId, topic }: QueryConsumerOffsetRequestHeader,
  text: string,
  client: string,
): Answer | Promise<Answer> {
  const [offset = 0, finished = 0] = /^\d{1,15},-?\d{1,15}$/.test(text)
    ? text.split(',').map(Number)
    : []
  const isReadable = queueId >= 0 && queueId < (topics.select(topic)?.readQueueNums ?? 0)
  if (!isReadable || groups.find(group) === undefined) return success()
  if (positions.isKnown(group, topic, queueId, offset)) return success()
  const position = { client, group, topic, queueId, offset, finished }
  const checked = positions.check({ ...position, request: 'oneway-commit' })
  return Promise.resolve(checked).then((back) => ({
    code: ResponseCode.SUCCESS,
    fields: new Map([[POSITION_FIELD, String(back)]]),
  }))
}

function updateOffset(
  deps: ConsumerOffsetDeps,
  header: UpdateConsumerOffsetRequestHeader,
  isForwardOnly: boolean,
): Answer {
  const { consumerGroup: group, topic, queueId, commitOffset } = header
  if (deps.groups.select(group) === undefined) {
    return refuse(ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, `Group ${group} not exist!`)
  }
  // A slave may not know the newest topics of its master yet, for example a retry topic.
  const isSlave = !deps.role.isMaster
  if (!isSlave && deps.topics.select(topic) === undefined) {
    return refuse(ResponseCode.TOPIC_NOT_EXIST, `Topic ${topic} not exist!`)
  }
  if (queueId < 0 || commitOffset < 0) {
    const remark = `queueId ${queueId} and offset ${commitOffset} must not be negative`
    return refuse(ResponseCode.INVALID_PARAMETER, remark)
  }
  const { useServerSideResetOffset } = deps.config.values
  if (useServerSideResetOffset && deps.offsets.hasOffsetReset(topic, group, queueId)) {
    return { code: ResponseCode.SUCCESS, remark: 'Offset has been previously reset' }
  }
  const before = deps.offsets.queryOffset(group, topic, queueId)
  const known = isForwardOnly ? before : -1
  // In a Raft group the known offset is committed again, because the log may not have it yet.
  if (known >= commitOffset && deps.offsets.replicas === null) return success()
  const offset = Math.max(known, commitOffset)
  if (!deps.offsets.commitOffset(group, topic, queueId, offset)) {
    return refuse(ResponseCode.SYSTEM_ERROR, 'offsetsMax reached, the offset was not stored')
  }
  // Apache's tools clone offsets with this request.
  if (offset < before) deps.offsets.onReset?.(group, topic, queueId, offset)
  return success()
}

function queryOffset(deps: ConsumerOffsetDeps, asked: StartQuery): Answer | Promise<Answer> {
  const { consumers, firstPulls, groupStarts, offsets, topics } = deps
  const { group, isExact, queueId, topic } = asked
  const found = (offset: number): Answer =>
    succeedWith(QueryConsumerOffsetResponseHeader, { offset })
  const stored = offsets.queryOffset(group, topic, queueId)
  if (stored >= 0 && !firstPulls.hides(asked)) return found(stored)
  const remark = isExact
    ? 'Not found, do not set to zero, maybe this group boot first'
    : 'Not found, V3_0_6_SNAPSHOT maybe this group consumer boot first'
  const notFound = refuse(ResponseCode.QUERY_NOT_FOUND, remark)
  const illegal = illegalTopic(topic)
  if (illegal !== null) return isExact ? notFound : illegal
  if (topics.select(topic) === undefined) return notFound
  // The exact query of a tool does not wait for the other brokers.
  const isTool = isExact && consumers.get(group) === undefined
  const confirming = isTool ? null : groupStarts.confirm(group, topic)
  if (confirming !== null) return confirming.then(() => queryOffset(deps, asked))
  const canAsk = asked.mayUseTimestamp === null && asked.traits.describesItself
  if (canAsk && stored < 0 && firstPulls.dependsOnTimestamp(asked)) {
    return deps.inquiries
      .mayUseTimestamp(asked)
      .then((mayUseTimestamp) => queryOffset(deps, { ...asked, mayUseTimestamp }))
  }
  const start = firstPulls.answer(asked)
  return start === -1 ? notFound : found(start)
}
