import { lazyMap } from '@apogee/base'
import { inSlices } from '@apogee/env'
import {
  ApogeeRequestCode,
  CloneGroupOffsetRequestHeader,
  ConsumerOffsetSerializeWrapper,
  CountUnfinishedRequestHeader,
  DelayOffsetSerializeWrapper,
  type ExtFields,
  encodeBody,
  encodeBodySteps,
  GetConsumerStatusRequestHeader,
  HeartbeatRequestHeader,
  QueryCorrectionOffsetBody,
  QueryCorrectionOffsetHeader,
  RequestCode,
  ResetOffsetRequestHeader,
  SkipMessageRequestHeader,
} from '@apogee/protocol'
import {
  Action,
  type Answer,
  CLUSTER_GET,
  type Handler,
  handler,
  needs,
  type Request,
  success,
} from '@apogee/remoting'
import { AT_MASTER } from '../config/at-master.ts'
import type { GroupTopicOffsets } from '../offset/consumer-offset-manager.ts'
import { delayWrapper } from '../persist/tables.ts'
import { listedIn } from '../rights/request-needs.ts'
import type { ScheduleMessageService } from '../schedule/schedule-message-service.ts'
import { answerTable, isKnown } from '../versions/table-version.ts'
import { consumerStatus } from './consumer-status.ts'
import { type CloneDeps, cloneOffsets } from './fence/clone-offsets.ts'
import { countUnfinished, resetAtClients, resetHere, skipMessage } from './fence/reset-offsets.ts'
import { Listings } from './listings.ts'

export interface OffsetAdminDeps extends CloneDeps {
  schedule: ScheduleMessageService
}

const GET_OR_UPDATE = Action.Get | Action.Update
const TO_CORRECT = [
  needs.topic(Action.Get, 'topic'),
  needs.group(Action.Get, 'compareGroup'),
  listedIn('Group', Action.Get, 'filterGroups', ','),
]

const TO_CLONE = [
  needs.group(Action.Update, 'destGroup'),
  needs.group(Action.Sub | Action.Get | Action.Update, 'srcGroup'),
  needs.optionalTopic(Action.Update, 'topic'),
  needs.inHandler('Topic', Action.Update),
]

/**
 * GET_ALL_CONSUMER_OFFSET (43), GET_ALL_DELAY_OFFSET (45), INVOKE_BROKER_TO_RESET_OFFSET (222),
 * INVOKE_BROKER_TO_GET_CONSUMER_STATUS (223), QUERY_CORRECTION_OFFSET (308), CLONE_GROUP_OFFSET (314); Java:
 * AdminBrokerProcessor, Broker2Client. Apache's broker does not have COUNT_UNFINISHED or SKIP_MESSAGE.
 */
export function offsetAdminHandlers(deps: OffsetAdminDeps): Handler[] {
  const listings = new Listings<GroupTopicOffsets>(deps.clock)
  return [
    handler({
      code: RequestCode.GET_ALL_CONSUMER_OFFSET,
      lane: 'admin',
      access: CLUSTER_GET,
      polledBySlaves: true,
      header: HeartbeatRequestHeader,
      handle: (request) => allOffsets(deps, listings, request),
    }),
    handler({
      code: RequestCode.GET_ALL_DELAY_OFFSET,
      lane: 'admin',
      access: CLUSTER_GET,
      polledBySlaves: true,
      header: HeartbeatRequestHeader,
      handle: ({ fields }) => allDelays(deps, fields),
    }),
    handler({
      code: RequestCode.INVOKE_BROKER_TO_RESET_OFFSET,
      lane: 'admin',
      access: [needs.topic(Action.Update, 'topic'), needs.group(Action.Update, 'group')],
      masterOnly: AT_MASTER.offsets,
      header: ResetOffsetRequestHeader,
      handle: (request) =>
        deps.config.values.useServerSideResetOffset
          ? resetHere(deps, request.header)
          : resetAtClients(deps, request),
    }),
    handler({
      code: ApogeeRequestCode.SKIP_MESSAGE,
      lane: 'admin',
      access: [needs.topic(Action.Update, 'topic'), needs.group(Action.Update, 'group')],
      masterOnly: AT_MASTER.offsets,
      audited: (fields) => ({ detail: `queue ${fields.get('queueId')}:${fields.get('offset')}` }),
      header: SkipMessageRequestHeader,
      handle: ({ header }) => skipMessage(deps, header),
    }),
    handler({
      code: ApogeeRequestCode.COUNT_UNFINISHED,
      lane: 'admin',
      access: [needs.topic(GET_OR_UPDATE, 'topic'), needs.group(GET_OR_UPDATE, 'group')],
      masterOnly: AT_MASTER.offsets,
      header: CountUnfinishedRequestHeader,
      handle: ({ header }) => countUnfinished(deps, header),
    }),
    handler({
      code: RequestCode.INVOKE_BROKER_TO_GET_CONSUMER_STATUS,
      lane: 'admin',
      access: [needs.topic(Action.Get, 'topic'), needs.group(Action.Get, 'group')],
      header: GetConsumerStatusRequestHeader,
      handle: ({ header }) => consumerStatus(deps.consumers, header),
    }),
    handler({
      code: RequestCode.QUERY_CORRECTION_OFFSET,
      lane: 'admin',
      access: TO_CORRECT,
      header: QueryCorrectionOffsetHeader,
      handle: ({ header }) => correctionOffsets(deps, header),
    }),
    handler({
      code: RequestCode.CLONE_GROUP_OFFSET,
      lane: 'admin',
      access: TO_CLONE,
      masterOnly: AT_MASTER.offsets,
      header: CloneGroupOffsetRequestHeader,
      handle: ({ caller, header }) => cloneOffsets(deps, header, caller),
    }),
  ]
}

/**
 * Answers with the offsets of all groups. The version is taken before the text is made, and the end of the log after it. An
 * offset that changes in between may already be in the text; the slave gets it with the next version in any case. No offset
 * in the text refers to a message beyond that end of the log.
 */
async function allOffsets(
  { offsets, store }: OffsetAdminDeps,
  listings: Listings<GroupTopicOffsets>,
  request: Request<unknown>,
): Promise<Answer> {
  const version = offsets.contentVersion
  const answer = isKnown(request.fields, version)
    ? success()
    : await listings.answer(request, {
        rows: () => offsets.allToKeep(),
        bytesOf: (row) => row.topic.length + row.group.length + 4 * row.offsets.size,
        encode: (rows) => {
          const offsetTable = lazyMap(
            rows,
            (row) => [`${row.topic}@${row.group}`, row.offsets.entries()] as const,
          )
          const body = { offsetTable, dataVersion: offsets.dataVersion }
          return encodeBodySteps(ConsumerOffsetSerializeWrapper, body)
        },
      })
  const logEnd = store.commitLog.confirmed
  return answerTable(request.fields, { version, logEnd, fullTable: () => answer })
}

function allDelays({ schedule, store }: OffsetAdminDeps, fields: ExtFields): Answer {
  const levels = [...schedule.offsets()].map((entry) => entry.join(':'))
  return answerTable(fields, {
    // The version is the content itself, which is only one number for each delay level.
    version: `v${levels.join(',')}`,
    // Progress includes only deliveries that are confirmed, so it refers to no message beyond this end.
    logEnd: store.commitLog.confirmed,
    fullTable: () => success(encodeBody(DelayOffsetSerializeWrapper, delayWrapper(schedule))),
  })
}

/** Java sends Long.MAX_VALUE for "nothing to correct". This is the largest number that both sides represent exactly. */
const NOTHING_TO_CORRECT = Number.MAX_SAFE_INTEGER

async function correctionOffsets(
  deps: OffsetAdminDeps,
  header: QueryCorrectionOffsetHeader,
): Promise<Answer> {
  const { topic, compareGroup, filterGroups } = header
  const without = new Set((filterGroups ?? '').split(',').filter((group) => group !== ''))
  const steps = deps.offsets.queryMinOffsetInAllGroup(topic, without, (queueId) =>
    deps.store.minOffset(topic, queueId),
  )
  const correctionOffsets = await inSlices(deps.clock, steps)
  const compared = deps.offsets.queryOffsets(compareGroup, topic)?.entries() ?? []
  for (const [queueId, offset] of compared) {
    const lowest = correctionOffsets.get(queueId)
    if (lowest !== undefined && lowest > offset) correctionOffsets.set(queueId, NOTHING_TO_CORRECT)
  }
  return success(encodeBody(QueryCorrectionOffsetBody, { correctionOffsets }))
}
