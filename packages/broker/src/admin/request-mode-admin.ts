import { forEachSteps, insert, type Steps } from '@apogee/base'
import type { Clock } from '@apogee/env'
import {
  encodeBodySteps,
  isRetryTopic,
  MessageRequestModeSerializeWrapper,
  RequestCode,
  ResponseCode,
  SetMessageRequestModeRequestBody,
} from '@apogee/protocol'
import {
  type Answer,
  CLUSTER_GET,
  CLUSTER_UPDATE,
  type Handler,
  handler,
  type Request,
  refuse,
  success,
} from '@apogee/remoting'
import type { MessageStore } from '@apogee/store'
import type { TableFile } from '../persist/table-file.ts'
import type { MessageRequestModes } from '../subscription/message-request-modes.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import { answerTable, isKnown, versionText } from '../versions/table-version.ts'
import { bodyOf, whenSaved } from './admin-common.ts'
import { Listings } from './listings.ts'

export interface RequestModeAdminDeps {
  clock: Clock
  topics: TopicConfigManager
  groups: SubscriptionGroupManager
  modes: MessageRequestModes
  files: Record<'modes', TableFile>
  store: Pick<MessageStore, 'maxPhysicalOffset'>
}

/**
 * SET_MESSAGE_REQUEST_MODE (401), GET_ALL_MESSAGE_REQUEST_MODE (402), POP_ROLLBACK (200056). Java:
 * QueryAssignmentProcessor, AdminBrokerProcessor.
 */
export function requestModeAdminHandlers(deps: RequestModeAdminDeps): Handler[] {
  const listings = new Listings<SetMessageRequestModeRequestBody>(deps.clock)
  return [
    handler({
      code: RequestCode.SET_MESSAGE_REQUEST_MODE,
      lane: 'admin',
      access: CLUSTER_UPDATE,
      header: {},
      handle: ({ body }) => {
        const mode = bodyOf(SetMessageRequestModeRequestBody, body)
        return 'refusal' in mode ? mode.refusal : setMode(deps, mode.value)
      },
    }),
    handler({
      code: RequestCode.GET_ALL_MESSAGE_REQUEST_MODE,
      lane: 'admin',
      access: CLUSTER_GET,
      polledBySlaves: true,
      header: {},
      handle: (request) => allModes(deps, listings, request),
    }),
    handler({
      code: RequestCode.POP_ROLLBACK,
      lane: 'admin',
      access: CLUSTER_UPDATE,
      header: {},
      // Apache's broker moves what is in flight from RocksDB to the revive topic. Here it is always there.
      handle: () => success(),
    }),
  ]
}

async function allModes(
  { modes, store }: RequestModeAdminDeps,
  listings: Listings<SetMessageRequestModeRequestBody>,
  request: Request<unknown>,
): Promise<Answer> {
  const version = versionText(modes.dataVersion)
  const logEnd = store.maxPhysicalOffset
  const answer = isKnown(request.fields, version)
    ? success()
    : await listings.answer(request, {
        rows: () => modes.all(),
        bytesOf: ({ consumerGroup, topic }) => 60 + 2 * consumerGroup.length + topic.length,
        encode: encodeModes,
      })
  return answerTable(request.fields, { version, logEnd, fullTable: () => answer })
}

function* encodeModes(rows: readonly SetMessageRequestModeRequestBody[]): Steps<Buffer> {
  const byTopic: MessageRequestModeSerializeWrapper['messageRequestModeMap'] = new Map()
  yield* forEachSteps(rows, (mode) => {
    const groups = byTopic.get(mode.topic) ?? insert(byTopic, mode.topic, new Map())
    groups.set(mode.consumerGroup, mode)
  })
  const body = { messageRequestModeMap: byTopic }
  return yield* encodeBodySteps(MessageRequestModeSerializeWrapper, body)
}

function setMode(
  { files, groups, modes, topics }: RequestModeAdminDeps,
  mode: SetMessageRequestModeRequestBody,
): Answer | Promise<Answer> {
  const { consumerGroup, topic } = mode
  if (isRetryTopic(topic)) {
    return refuse(ResponseCode.NO_PERMISSION, 'retry topic is not allowed to set mode')
  }
  if (topics.select(topic) === undefined) {
    return refuse(ResponseCode.TOPIC_NOT_EXIST, `topic[${topic}] not exist`)
  }
  if (groups.find(consumerGroup) === undefined) {
    return refuse(ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, 'subscription group does not exist')
  }
  if (modes.set(mode)) return whenSaved([files.modes], success())
  return refuse(ResponseCode.SYSTEM_ERROR, 'offsetsMax reached: no more request modes can be set')
}
