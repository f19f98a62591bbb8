import type { Clock } from '@apogee/env'
import {
  formatProperties,
  isWriteable,
  MessageConst,
  RecallMessageRequestHeader,
  RecallMessageResponseHeader,
  RequestCode,
  ResponseCode,
  SystemTopic,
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
} from '@apogee/remoting'
import { type MessageStore, ROOM_RESERVE } from '@apogee/store'
import { AT_MASTER } from '../config/at-master.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Role } from '../config/role.ts'
import { draftNew, toTimerTopic } from '../redelivery/message-drafts.ts'
import { appendDraft } from '../redelivery/stored-appends.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import { parseRecallHandle, RECALL_TAG, type RecallHandle } from '../timer/recall-handle.ts'
import type { TimerMessageService } from '../timer/timer-message-service.ts'
import { TIMER_DISABLED } from '../timer/timer-time.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'

export interface RecallDeps {
  config: BrokerConfig
  clock: Clock
  topics: TopicConfigManager
  store: MessageStore
  stats: BrokerStats
  role: Role
  timers: Pick<TimerMessageService, 'detectClockJump' | 'refusal'>
}

const BODY: Uint8Array = Buffer.from('0')
const { ILLEGAL_OPERATION, NO_PERMISSION, SERVICE_NOT_AVAILABLE, SYSTEM_ERROR, TOPIC_NOT_EXIST } =
  ResponseCode

/**
 * RECALL_MESSAGE (370): a message that waits for its time shall not be delivered. The broker stores a record that waits
 * until the same time and names the message. Java: RecallMessageProcessor.
 */
export function recallHandlers(deps: RecallDeps): Handler[] {
  return [
    handler({
      code: RequestCode.RECALL_MESSAGE,
      lane: 'send',
      access: [needs.topic(Action.Pub, 'topic')],
      masterOnly: AT_MASTER.recall,
      forwarded: true,
      header: RecallMessageRequestHeader,
      handle: (request) => recall(request, deps),
    }),
  ]
}

async function recall(
  { connection, header }: Request<RecallMessageRequestHeader>,
  deps: RecallDeps,
): Promise<Answer> {
  const { clock, config, stats, store, topics } = deps
  const refusal = refusalOf(header, deps)
  if (refusal !== null) return refusal
  const handle = parseRecallHandle(header.recallHandle)
  if (handle === null) return refuse(ILLEGAL_OPERATION, 'recall handle is invalid')
  const mismatch = mismatchOf(handle, header.topic, config, clock.wallMs())
  if (mismatch !== null) return refuse(ILLEGAL_OPERATION, `recall failed, ${mismatch}`)
  const { draft } = store
  const properties = recallProperties(handle, header.producerGroup ?? '', deps)
  const host = { address: connection.remoteHost, port: connection.remotePort }
  draftNew(draft, BODY, properties, host, clock.wallMs())
  toTimerTopic(draft)
  deps.timers.detectClockJump()
  const { isStored, size } = await appendDraft(store, ROOM_RESERVE)
  if (!isStored) return refuse(SYSTEM_ERROR, 'recall failed, the recall was not stored')
  const topic = topics.select(SystemTopic.TIMER)
  if (topic !== undefined) stats.messagePut(topic, size)
  return succeedWith(RecallMessageResponseHeader, { msgId: handle.uniqKey })
}

/** Returns why the broker recalls nothing at the moment, or not of this topic; null when it does. */
function refusalOf(
  { topic }: RecallMessageRequestHeader,
  { clock, config, role, timers, topics }: RecallDeps,
): Answer | null {
  const { values } = config
  if (!values.recallMessageEnable) {
    return refuse(NO_PERMISSION, 'recall failed, operation is forbidden')
  }
  if (!values.timerWheelEnable) return refuse(SYSTEM_ERROR, TIMER_DISABLED)
  const shortage = role.writeRefusal()
  if (shortage !== null) return shortage
  const isWritable = isWriteable(values.brokerPermission)
  const isEarly = clock.wallMs() < values.startAcceptSendRequestTimeStamp
  if (isEarly || (!isWritable && !values.allowRecallWhenBrokerNotWriteable)) {
    return refuse(SERVICE_NOT_AVAILABLE, 'recall failed, broker service not available')
  }
  if (topics.select(topic) === undefined) {
    return refuse(TOPIC_NOT_EXIST, `recall failed, the topic[${topic}] not exist`)
  }
  const full = timers.refusal()
  return full === null ? null : refuse(SYSTEM_ERROR, full)
}

function mismatchOf(
  { brokerName, outMs, topic }: RecallHandle,
  asked: string,
  { values }: BrokerConfig,
  nowMs: number,
): string | null {
  if (topic !== asked) return 'topic not match'
  if (brokerName !== values.brokerName) return 'broker service not available'
  const leftMs = outMs + 1 - nowMs
  return leftMs <= 0 || leftMs > values.timerMaxDelaySec * 1000 ? 'timestamp invalid' : null
}

function recallProperties(
  { outMs, topic, uniqKey }: RecallHandle,
  group: string,
  { clock, config }: RecallDeps,
): Buffer {
  const isLong = config.values.appendTopicForTimerDeleteKey
  const properties: [string, string][] = [
    [MessageConst.TAGS, RECALL_TAG],
    [MessageConst.TIMER_DEL_UNIQKEY, isLong ? `${topic}+${uniqKey}` : uniqKey],
    [MessageConst.UNIQ_KEY, uniqKey],
    [MessageConst.TIMER_DELIVER_MS, String(outMs + 1)],
    [MessageConst.BORN_TIMESTAMP, String(clock.wallMs())],
    [MessageConst.PRODUCER_GROUP, group],
    [MessageConst.TIMER_OUT_MS, String(outMs)],
    [MessageConst.REAL_TOPIC, topic],
    [MessageConst.REAL_QUEUE_ID, '0'],
  ]
  return Buffer.from(formatProperties(properties.filter(([, value]) => value !== '')))
}
