import { auditedFields } from '@apogee/access'
import { isMalformed, lazyMap } from '@apogee/base'
import { type Clock, inSlices, TimeSlices } from '@apogee/env'
import {
  ApogeeRequestCode,
  CreateTopicListRequestBody,
  CreateTopicListRequestHeader,
  CreateTopicRequestHeader,
  type DataVersion,
  DEDUPLICATED,
  DELETION_RECORDS_FIELD,
  DeleteTopicRequestHeader,
  encodeBody,
  encodeBodySteps,
  GetAllTopicConfigRequestHeader,
  GetTopicConfigRequestHeader,
  HeartbeatRequestHeader,
  isValidPerm,
  parseAttributeChanges,
  RequestCode,
  ResponseCode,
  RetirementStage,
  SystemTopic,
  TopicConfigAndMappingSerializeWrapper,
  TopicConfigAndQueueMapping,
  TopicList,
  topicOfLiteQueue,
  validateTopic,
  WRITES_PAUSED,
} from '@apogee/protocol'
import {
  Action,
  type Answer,
  CLUSTER_GET,
  CLUSTER_UPDATE,
  type Handler,
  handler,
  needs,
  type Request,
  refuse,
  success,
} from '@apogee/remoting'
import type { MessageStore } from '@apogee/store'
import type { RebalanceLockManager } from '../clients/rebalance-lock-manager.ts'
import { AT_MASTER } from '../config/at-master.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Role } from '../config/role.ts'
import type { BrokerOuterApi } from '../name-servers/broker-outer-api.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import type { TableFile } from '../persist/table-file.ts'
import type { HaServices } from '../replication/ha-services.ts'
import { TO_CREATE_TOPICS, TO_DELETE_TOPICS } from '../rights/request-needs.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import type { DeletedGroups } from '../subscription/deleted-groups.ts'
import type { DeletedTopics } from '../topic/deleted-topics.ts'
import { removeTopics } from '../topic/remove-topics.ts'
import type { RetryOwners } from '../topic/retry-owners.ts'
import type { TopicConfig } from '../topic/topic-config.ts'
import type { TopicConfigManager, TopicUpdate } from '../topic/topic-config-manager.ts'
import { withDeletions } from '../topic/topic-deletions.ts'
import { bodyOf, whenSaved } from './admin-common.ts'
import { deleteList, MASTER_CHANGED } from './delete-list.ts'
import { answerDeletionRecords, type DeletionRow } from './deletion-listing.ts'
import type { FenceLog } from './fence/fence-log.ts'
import { Listings } from './listings.ts'
import { type TableFormat, TableSnapshots } from './table-snapshots.ts'

export interface TopicAdminDeps {
  clock: Clock
  config: BrokerConfig
  role: Role
  topics: TopicConfigManager
  retryOwners: RetryOwners
  offsets: ConsumerOffsetManager
  store: MessageStore
  stats: BrokerStats
  deleted: DeletedTopics
  deletedGroups: DeletedGroups
  locks: RebalanceLockManager
  fenceLog: FenceLog
  ha: HaServices
  files: Record<'topics' | 'offsets' | 'deleted', TableFile>
  outer: Pick<BrokerOuterApi, 'waitUntilRegistered'>
}

const NO_VERSION: DataVersion = { stateVersion: 0, timestamp: 0, counter: 0 }

const TOPIC_FORMAT: TableFormat<TopicConfig> = {
  totalField: 'totalTopicNum',
  encode: (rows, dataVersion) =>
    encodeBodySteps(TopicConfigAndMappingSerializeWrapper, {
      topicConfigTable: lazyMap(rows, (topic) => [topic.topicName, topic] as const),
      dataVersion,
      topicQueueMappingInfoMap: [],
      topicQueueMappingDetailMap: [],
      mappingDataVersion: NO_VERSION,
    }),
}

/**
 * UPDATE_AND_CREATE_TOPIC (17), UPDATE_AND_CREATE_TOPIC_LIST (18), GET_ALL_TOPIC_CONFIG (21), DELETE_TOPIC_IN_BROKER (215),
 * GET_SYSTEM_TOPIC_LIST_FROM_BROKER (305), CLEAN_UNUSED_TOPIC (316), GET_TOPIC_CONFIG (351); Java: AdminBrokerProcessor. A
 * change is answered when it is on disk and the NameServers have been told, so that clients find the route of a new topic
 * at once.
 */
export function topicAdminHandlers(deps: TopicAdminDeps): Handler[] {
  const snapshots = new TableSnapshots(deps.topics, TOPIC_FORMAT, deps)
  const deletions = new Listings<DeletionRow>(deps.clock)
  return [
    handler({
      code: RequestCode.UPDATE_AND_CREATE_TOPIC,
      lane: 'admin',
      access: [needs.topic(Action.Create, 'topic')],
      masterOnly: AT_MASTER.tables,
      header: CreateTopicRequestHeader,
      handle: ({ header }) => updateTopic(deps, header),
    }),
    handler({
      code: RequestCode.UPDATE_AND_CREATE_TOPIC_LIST,
      lane: 'admin',
      access: TO_CREATE_TOPICS,
      masterOnly: AT_MASTER.tables,
      header: CreateTopicListRequestHeader,
      handle: ({ body }) => updateTopics(deps, body),
    }),
    handler({
      code: RequestCode.GET_ALL_TOPIC_CONFIG,
      lane: 'admin',
      access: CLUSTER_GET,
      polledBySlaves: true,
      header: GetAllTopicConfigRequestHeader,
      handle: (request) =>
        request.fields.has(DELETION_RECORDS_FIELD)
          ? answerDeletionRecords(request, deps, deletions)
          : allTopics(deps, snapshots, request),
    }),
    ...deletionHandlers(deps),
    handler({
      code: RequestCode.GET_SYSTEM_TOPIC_LIST_FROM_BROKER,
      lane: 'admin',
      access: CLUSTER_GET,
      header: HeartbeatRequestHeader,
      handle: () => {
        const topicList = deps.topics.systemTopics()
        return success(encodeBody(TopicList, { topicList, brokerAddr: null }))
      },
    }),
    handler({
      code: RequestCode.CLEAN_UNUSED_TOPIC,
      lane: 'admin',
      access: CLUSTER_UPDATE,
      masterOnly: AT_MASTER.tables,
      header: HeartbeatRequestHeader,
      handle: () => cleanUnused(deps),
    }),
    handler({
      code: RequestCode.GET_TOPIC_CONFIG,
      lane: 'admin',
      access: [needs.topic(Action.Get, 'topic')],
      header: GetTopicConfigRequestHeader,
      handle: ({ header }) => topicConfig(deps, header.topic),
    }),
    handler({
      code: ApogeeRequestCode.SET_RETIREMENT,
      lane: 'admin',
      access: CLUSTER_UPDATE,
      audited: auditedFields('stage'),
      masterOnly: AT_MASTER.send,
      header: { stage: 'int' } as const,
      handle: ({ header }) => setRetirement(deps, header.stage),
    }),
  ]
}

function deletionHandlers(deps: TopicAdminDeps): Handler[] {
  return [
    handler({
      code: RequestCode.DELETE_TOPIC_IN_BROKER,
      lane: 'admin',
      access: [needs.topic(Action.Delete, 'topic')],
      masterOnly: AT_MASTER.tables,
      header: DeleteTopicRequestHeader,
      handle: ({ header }) => deleteTopics(deps, [header.topic]),
    }),
    handler({
      code: RequestCode.DELETE_TOPIC_IN_BROKER_LIST,
      lane: 'admin',
      access: TO_DELETE_TOPICS,
      masterOnly: AT_MASTER.tables,
      header: HeartbeatRequestHeader,
      handle: ({ body }) => {
        const list = bodyOf(TopicList, body)
        return 'refusal' in list ? list.refusal : deleteTopics(deps, list.value.topicList)
      },
    }),
  ]
}

/** Only cancels or advances one stage, so that a delayed request cannot override another operator's. */
function setRetirement(deps: TopicAdminDeps, stage: number): Promise<Answer> {
  const { CLOSED, DRAINING, NONE } = RetirementStage
  const { files, topics } = deps
  if (stage === NONE || stage === (topics.retirementStage === NONE ? DRAINING : CLOSED))
    topics.applyTopics([topics.select(SystemTopic.SELF_TEST)!.with({ topicSysFlag: stage })])
  topics.touch()
  return whenKnown(deps, [files.topics])
}

async function cleanUnused(deps: TopicAdminDeps): Promise<Answer> {
  const slices = new TimeSlices(deps.clock)
  for (const topic of deps.store.topicNames()) {
    if (slices.isOver()) {
      await slices.next()
      if (!deps.role.isMaster) return MASTER_CHANGED
    }
    const isKnown = deps.topics.select(topicOfLiteQueue(topic)) !== undefined
    if (isKnown || deps.topics.isSystemTopic(topic)) continue
    if (deps.store.queuesOf(topic).length === 0) continue
    deps.deleted.add(topic, deps.store.maxPhysicalOffset)
    deps.store.deleteTopic(topic)
  }
  return whenSaved([deps.files.deleted], success())
}

function topicConfig(deps: TopicAdminDeps, topic: string): Answer {
  const config = deps.topics.select(topic)
  if (config === undefined) {
    return refuse(ResponseCode.TOPIC_NOT_EXIST, `No topic in this broker. topic: ${topic}`)
  }
  const body = Object.assign({ mappingDetail: null }, config)
  return success(encodeBody(TopicConfigAndQueueMapping, body))
}

function updateTopic(
  deps: TopicAdminDeps,
  header: CreateTopicRequestHeader,
): Answer | Promise<Answer> {
  const attributes = parseAttributeChanges(header.attributes)
  if (isMalformed(attributes)) return refuse(ResponseCode.INVALID_PARAMETER, attributes.detail)
  const { topicFilterType } = header
  if (topicFilterType !== 'SINGLE_TAG' && topicFilterType !== 'MULTI_TAG') {
    const remark = `topicFilterType = [${topicFilterType}] value invalid`
    return refuse(ResponseCode.INVALID_PARAMETER, remark)
  }
  const { topic: topicName, readQueueNums, writeQueueNums, perm, order } = header
  // Tools copy the flags from a route.
  const topicSysFlag = (header.topicSysFlag ?? 0) & ~(WRITES_PAUSED | DEDUPLICATED)
  const settings = { readQueueNums, writeQueueNums, perm, order, topicSysFlag }
  return update(deps, [{ topicName, topicFilterType, attributes, ...settings }])
}

function update(deps: TopicAdminDeps, updates: readonly TopicUpdate[]): Answer | Promise<Answer> {
  for (const topic of updates) {
    const problem = problemOf(deps, topic)
    if (problem !== null) return refuse(ResponseCode.INVALID_PARAMETER, problem)
  }
  const problem = deps.topics.update(updates)
  if (problem === null) return whenKnown(deps, [deps.files.topics])
  const isLimit = problem.code.endsWith('_MAX')
  const code = isLimit ? ResponseCode.SYSTEM_ERROR : ResponseCode.INVALID_PARAMETER
  return refuse(code, problem.detail)
}

async function whenKnown(
  deps: TopicAdminDeps,
  tables: Parameters<typeof whenSaved>[0],
): Promise<Answer> {
  const [answer] = await Promise.all([
    whenSaved(tables, success()),
    deps.outer.waitUntilRegistered(),
  ])
  return answer
}

function problemOf(deps: TopicAdminDeps, topic: TopicUpdate): string | null {
  const illegal = validateTopic(topic.topicName)
  if (illegal !== null) return illegal.detail
  const conflict = systemTopicProblem(deps, topic.topicName)
  if (conflict !== null) return conflict
  const { readQueueNums, writeQueueNums, perm } = topic
  if (readQueueNums < 0 || writeQueueNums < 0) return 'queue counts must not be negative'
  if (!isValidPerm(perm))
    return `perm ${perm} is not a combination of 4 (read), 2 (write) and 1 (inherit)`
  const isMixed = topic.attributes.get('+message.type') === 'MIXED'
  if (isMixed && !deps.config.values.enableMixedMessageType) {
    return 'MIXED message type is not supported. Set enableMixedMessageType=true on the broker to allow it.'
  }
  return null
}

function systemTopicProblem(deps: TopicAdminDeps, topic: string): string | null {
  if (!deps.config.values.validateSystemTopicWhenUpdateTopic) return null
  if (!deps.topics.isSystemTopic(topic)) return null
  return `The topic[${topic}] is conflict with system topic.`
}

async function allTopics(
  deps: TopicAdminDeps,
  snapshots: TableSnapshots<TopicConfig>,
  request: Request<GetAllTopicConfigRequestHeader>,
): Promise<Answer> {
  const { dataVersion, topicSeq: first, maxTopicNum: max } = request.header
  const answer = await snapshots.answer(request, { dataVersion, first, max })
  return await inSlices(deps.clock, withDeletions(request.fields, answer, deps))
}

function updateTopics(deps: TopicAdminDeps, body: Buffer): Answer | Promise<Answer> {
  const list = bodyOf(CreateTopicListRequestBody, body)
  return 'refusal' in list ? list.refusal : update(deps, list.value.topicConfigList)
}

function deleteTopics(deps: TopicAdminDeps, topics: readonly string[]): Answer | Promise<Answer> {
  for (const topic of topics) {
    const blank = topic.trim() === '' ? 'The specified topic is blank.' : null
    const illegal = blank ?? validateTopic(topic)?.detail ?? systemTopicProblem(deps, topic)
    if (illegal !== null) return refuse(ResponseCode.INVALID_PARAMETER, illegal)
  }
  return deleteList(deps, topics, (topic) => deleteTopic(deps, topic))
}

function deleteTopic(deps: TopicAdminDeps, topic: string): Answer | Promise<Answer> {
  const doomed = deps.retryOwners.releaseTopic(topic, deps.store.maxPhysicalOffset)
  for (const name of doomed) deps.locks.releaseTopic(name)
  const { deleted, offsets, topics } = deps.files
  const known = (): Promise<Answer> => whenKnown(deps, [deleted, topics, offsets])
  if (deps.ha.raft !== null) {
    const text = `a quorum of the Raft group has not confirmed the deletion of ${topic}: the outcome is unknown`
    const done = deps.ha.raft.tables.deleteTopics(doomed)
    return done.then((isDone) => (isDone ? known() : refuse(ResponseCode.SYSTEM_ERROR, text)))
  }
  const logEnd = deps.store.maxPhysicalOffset
  // The tables record the deletion in any case, so it also works when the store refuses the fence.
  const fence =
    doomed.length > 0 ? deps.fenceLog.append({ kind: 'delete-topics', topics: doomed }) : null
  const isFenced = fence !== null && 'position' in fence
  const end = isFenced ? Math.max(logEnd, fence.position) : logEnd
  // A slave may have the topic even if this master lacks it, and deletes it only when the deletion is recorded.
  if (doomed.includes(topic)) deps.deleted.add(topic, end)
  removeTopics(deps, doomed, end)
  return isFenced ? fence.isStored.then(known) : known()
}
