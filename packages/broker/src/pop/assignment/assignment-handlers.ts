import { isMalformed, type Logger } from '@apogee/base'
import {
  compareQueues,
  decodeBody,
  encodeBody,
  isRetryTopic,
  type MessageQueue,
  QueryAssignmentRequestBody,
  QueryAssignmentResponseBody,
  RequestCode,
  ResponseCode,
  type SetMessageRequestModeRequestBody,
} from '@apogee/protocol'
import { type Answer, type Handler, handler, refuse, success } from '@apogee/remoting'
import type { ClientConnection } from '../../clients/client-channel.ts'
import type { ConsumerManager } from '../../clients/consumer-manager.ts'
import type { ReturningConsumers } from '../../clients/returning-consumers.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { TO_BE_ASSIGNED } from '../../rights/request-needs.ts'
import type { MessageRequestModes } from '../../subscription/message-request-modes.ts'
import { assignToPop, assignToPull, STRATEGIES } from './assign-queues.ts'
import type { TopicQueues } from './topic-queues.ts'

export interface AssignmentDeps {
  config: BrokerConfig
  consumers: ConsumerManager
  returning: ReturningConsumers
  modes: MessageRequestModes
  topicQueues: TopicQueues
  log: Logger
}

/**
 * QUERY_ASSIGNMENT (400): the broker tells a client which queues it reads, and whether by pull or by POP. Java:
 * QueryAssignmentProcessor.
 */
export function assignmentHandlers(deps: AssignmentDeps): Handler[] {
  return [
    handler({
      code: RequestCode.QUERY_ASSIGNMENT,
      lane: 'heartbeat',
      access: TO_BE_ASSIGNED,
      header: {},
      handle: ({ body, connection }) => {
        const asked = decodeBody(QueryAssignmentRequestBody, body)
        if (!isMalformed(asked)) return answerAssignment(deps, connection, asked)
        return refuse(ResponseCode.SYSTEM_ERROR, `${asked.code}: ${asked.detail}`)
      },
    }),
  ]
}

async function answerAssignment(
  deps: AssignmentDeps,
  connection: ClientConnection,
  asked: QueryAssignmentRequestBody,
): Promise<Answer> {
  const mode = modeOf(deps, asked)
  const mustKeep = deps.returning.mustKeepQueues(connection, asked.consumerGroup)
  const queues = mustKeep ? null : await assigned(deps, asked, mode)
  const messageQueueAssignments =
    queues?.map((messageQueue) => ({ messageQueue, mode: mode.mode, attachments: null })) ?? null
  return success(encodeBody(QueryAssignmentResponseBody, { messageQueueAssignments }))
}

function modeOf(
  { config, modes }: AssignmentDeps,
  { consumerGroup, topic }: QueryAssignmentRequestBody,
): SetMessageRequestModeRequestBody {
  const known = modes.find(topic, consumerGroup)
  if (known !== undefined) return known
  const { defaultMessageRequestMode, defaultPopShareQueueNum } = config.values
  // Clients read retry topics by pull in either mode, because the messages that they send back come there.
  const mode = isRetryTopic(topic) ? 'PULL' : defaultMessageRequestMode
  return { topic, consumerGroup, mode, popShareQueueNum: defaultPopShareQueueNum }
}

/** Returns null when the client should keep the queues that it has. */
async function assigned(
  { config, consumers, log, topicQueues }: AssignmentDeps,
  { clientId, consumerGroup, messageModel, strategyName, topic }: QueryAssignmentRequestBody,
  { mode, popShareQueueNum }: SetMessageRequestModeRequestBody,
): Promise<MessageQueue[] | null> {
  const found = await topicQueues.of(topic)
  if (found === null || messageModel === 'BROADCASTING') return found
  if (!config.values.serverLoadBalancerEnable) return found
  const clientIds = consumers.get(consumerGroup)?.clientIds().toSorted() ?? []
  // After a restart of the broker, a client may ask before its first heartbeat. Members behind proxies get no share.
  if (clientIds.length === 0) return null
  const strategy = STRATEGIES.get(strategyName)
  if (strategy === undefined) {
    log.warn(
      { event: 'assignment_strategy_unknown', group: consumerGroup, strategyName },
      'A consumer requested an unsupported allocation strategy and is assigned no queues',
    )
    return null
  }
  const queues = found.toSorted(compareQueues)
  return mode === 'POP'
    ? assignToPop(strategy, clientId, queues, clientIds, popShareQueueNum)
    : assignToPull(strategy, clientId, queues, clientIds)
}
