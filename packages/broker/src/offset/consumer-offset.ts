import {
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
import { type MessageStore, QueueUnits } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import { illegalTopic } from '../topic/illegal-topic.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import { FORWARD_ONLY_FIELD } from '../versions/table-version.ts'
import type { ConsumerOffsetManager, LoadedOffsets } from './consumer-offset-manager.ts'

export interface ConsumerOffsetDeps {
  config: BrokerConfig
  topics: TopicConfigManager
  groups: SubscriptionGroupManager
  offsets: ConsumerOffsetManager
  /** The offsets that were committed to this follower and that the log does not have yet. */
  slaveOffsets: { among(entries: LoadedOffsets[]): readonly { readonly offset: number }[] }
  store: MessageStore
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
      handle: (request) => commit(deps, request),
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

/** In a Raft group, a commit that expects an answer gets it when the offset is durable: see OffsetReplicas. */
function commit(
  deps: ConsumerOffsetDeps,
  { fields, header, oneway }: Request<UpdateConsumerOffsetRequestHeader>,
): Answer | Promise<Answer> {
  const { offsets } = deps
  const { replicas } = offsets
  const isFromReplica = fields.has(FORWARD_ONLY_FIELD)
  if (replicas === null || oneway) return updateOffset(deps, header, isFromReplica)
  if (isFromReplica && !replicas.isLeader) {
    return refuse(ResponseCode.SERVICE_NOT_AVAILABLE, 'this broker does not lead its Raft group')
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
  { fields, header }: Request<QueryConsumerOffsetRequestHeader>,
): Answer | Promise<Answer> {
  const { replicas } = deps.offsets
  const isOwn = replicas === null || (replicas.isLeader && !fields.has(FORWARD_ONLY_FIELD))
  if (isOwn) return queryOffset(deps, header)
  const { consumerGroup: group, queueId, topic } = header
  return replicas
    .query(fields, () => queryOffset(deps, header))
    .then((answer) => {
      // A commit to this follower may not have reached the leader yet.
      const [own] = deps.slaveOffsets.among([{ group, topic, offsets: [[queueId, 0]] }])
      const isBehind = own !== undefined && own.offset > Number(answer.fields?.get('offset'))
      return isBehind && !replicas.isLeader ? queryOffset(deps, header) : answer
    })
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
  const isSlave = deps.config.values.brokerRole === 'SLAVE'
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

function queryOffset(
  deps: ConsumerOffsetDeps,
  header: QueryConsumerOffsetRequestHeader,
): Answer | Promise<Answer> {
  const { consumerGroup, topic, queueId, setZeroIfNotFound } = header
  const offset = deps.offsets.queryOffset(consumerGroup, topic, queueId)
  if (offset >= 0) return succeedWith(QueryConsumerOffsetResponseHeader, { offset })
  if (setZeroIfNotFound === false) {
    const remark = 'Not found, do not set to zero, maybe this group boot first'
    return refuse(ResponseCode.QUERY_NOT_FOUND, remark)
  }
  const illegal = illegalTopic(topic)
  if (illegal !== null) return illegal
  return isNewQueue(deps.store, topic, queueId).then((isNew) =>
    isNew
      ? succeedWith(QueryConsumerOffsetResponseHeader, { offset: 0 })
      : refuse(
          ResponseCode.QUERY_NOT_FOUND,
          'Not found, V3_0_6_SNAPSHOT maybe this group consumer boot first',
        ),
  )
}

/**
 * Whether a queue still has all messages that it ever had, and the first of them is recent. A new group that starts at
 * offset 0 then misses nothing and reads nothing old. False for an empty queue.
 */
function isNewQueue(store: MessageStore, topic: string, queueId: number): Promise<boolean> {
  if (store.minOffset(topic, queueId) > 0 || store.maxOffset(topic, queueId) === 0) {
    return Promise.resolve(false)
  }
  const units = new QueueUnits(1)
  return new Promise((resolve) => {
    store.consumeQueue(topic, queueId).read(0, 1, units, (error) => {
      const found = error === null && units.count === 1
      resolve(found && store.isRecent(units.physicalOffset[0]!))
    })
  })
}
