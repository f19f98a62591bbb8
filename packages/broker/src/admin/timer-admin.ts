import { mapSteps, type Steps } from '@apogee/base'
import type { Clock } from '@apogee/env'
import { type ExtFields, RequestCode, ResponseCode } from '@apogee/protocol'
import {
  type Answer,
  CLUSTER_GET,
  CLUSTER_UPDATE,
  type Handler,
  handler,
  refuse,
  success,
} from '@apogee/remoting'
import type { MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { TimerMessageService } from '../timer/timer-message-service.ts'
import { TIMER_DISABLED } from '../timer/timer-time.ts'
import { answerTable, TIMER_PROGRESS_FIELD } from '../versions/table-version.ts'
import { encodedAnswer } from './listings.ts'

export interface TimerAdminDeps {
  clock: Clock
  config: BrokerConfig
  timers: TimerMessageService
  store: MessageStore
}

/** GET_TIMER_CHECK_POINT (60), GET_TIMER_METRICS (61), SWITCH_TIMER_ENGINE (5001); Java: AdminBrokerProcessor. */
export function timerAdminHandlers(deps: TimerAdminDeps): Handler[] {
  return [
    handler({
      code: RequestCode.GET_TIMER_CHECK_POINT,
      lane: 'admin',
      access: CLUSTER_GET,
      header: {},
      handle: ({ fields }) => checkpoint(deps, fields),
    }),
    handler({
      code: RequestCode.GET_TIMER_METRICS,
      lane: 'admin',
      access: CLUSTER_GET,
      header: {},
      handle: () => metrics(deps),
    }),
    handler({
      code: RequestCode.SWITCH_TIMER_ENGINE,
      lane: 'admin',
      access: CLUSTER_UPDATE,
      header: {},
      handle: ({ fields }) => switchEngine(fields),
    }),
  ]
}

/** Answers with what Apache's slaves understand. Apogee's slaves also get the whole progress, in a field. */
function checkpoint({ config, store, timers }: TimerAdminDeps, fields: ExtFields): Answer {
  if (!config.values.timerWheelEnable) return refuse(ResponseCode.SYSTEM_ERROR, TIMER_DISABLED)
  const version = timers.progress.text
  return answerTable(fields, {
    version,
    // Progress includes only deliveries that are confirmed, so it refers to no message beyond this end.
    logEnd: store.commitLog.confirmed,
    fullTable: () => {
      const answer = success(timers.checkpoint())
      return { ...answer, fields: new Map([[TIMER_PROGRESS_FIELD, version]]) }
    },
  })
}

/** Answers with the number of waiting messages by topic, in the JSON of Apache's TimerMetrics. */
function metrics({ clock, config, timers }: TimerAdminDeps): Answer | Promise<Answer> {
  if (!config.values.timerWheelEnable) return refuse(ResponseCode.SYSTEM_ERROR, TIMER_DISABLED)
  const { counter, stateVersion, timestamp } = timers.dataVersion
  const dataVersion = { counter, stateVersion, timestamp }
  return encodedAnswer(clock, encodeMetrics(dataVersion, timers.topics))
}

function* encodeMetrics(version: object, topics: TimerMessageService['topics']): Steps<Buffer> {
  const counts = yield* mapSteps(
    topics,
    ([topic, count]) => `${JSON.stringify(topic)}:${JSON.stringify(count)}`,
  )
  return Buffer.from(
    `{"dataVersion":${JSON.stringify(version)},"timingCount":{${counts.join(',')}}}`,
  )
}

/** Apache's broker can keep waiting messages in files (F) or in RocksDB (R). This broker always has the same engine. */
function switchEngine(fields: ExtFields): Answer {
  const engine = fields.get(ENGINE_FIELD)
  if (engine === 'F') return success()
  const remark = engine === 'R' ? 'the RocksDB timer engine is not supported' : 'param error'
  return refuse(ResponseCode.INVALID_PARAMETER, remark)
}

const ENGINE_FIELD = 'E_T'
