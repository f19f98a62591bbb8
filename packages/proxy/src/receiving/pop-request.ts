import {
  AS_STORED_FIELD,
  ConsumeInitMode,
  type ExtFields,
  encodeHeader,
  NotificationRequestHeader,
  PopLiteMessageRequestHeader,
  PopMessageRequestHeader,
  RequestCode,
  type SubscriptionData,
} from '@apogee/protocol'
import type { Sender } from '../grpc-call.ts'
import type { ReceiveMessageRequest } from '../proto/mod.ts'

/** One request for messages, after its checks. */
export interface Poll {
  readonly client: string
  readonly sender: Sender | undefined
  readonly topic: string
  readonly group: string
  readonly request: ReceiveMessageRequest
  readonly subscription: SubscriptionData
  readonly pollingMs: number
  readonly invisibleMs: number
}

/**
 * A broker holds a request for so long at most; then the proxy asks again, if the client still waits. A request cannot be
 * taken back. When a client is gone, its requests take messages that nobody gets.
 */
export const TURN_MS = 5_000
/** A broker that holds a request answers this long after the polling time at the latest. */
export const LATE_MS = 5_000

/** Most messages that a broker gives at once. */
const BATCH_MAX = 32
/** The queue id with which a broker chooses among its queues. */
const ANY_QUEUE = -1

/** Returns the request that asks a broker for messages of a topic. */
export function popRequest(
  poll: Poll,
  order: boolean,
  bornTime: number,
): { code: number; fields: ExtFields } {
  const { subscription } = poll
  const fields = encodeHeader(PopMessageRequestHeader, {
    consumerGroup: poll.group,
    topic: poll.topic,
    queueId: ANY_QUEUE,
    maxMsgNums: batchSize(poll),
    invisibleTime: poll.invisibleMs,
    pollTime: poll.pollingMs,
    bornTime,
    initMode: ConsumeInitMode.MAX,
    expType: subscription.expressionType,
    exp: subscription.subString,
    order,
    attemptId: poll.request.attemptId ?? null,
  })
  fields.set(AS_STORED_FIELD, 'true')
  return { code: RequestCode.POP_MESSAGE, fields }
}

/** Returns the fields of NOTIFICATION, which waits until a broker has messages and receives none of them. */
export function notificationFields(
  { group, subscription, topic }: Poll,
  order: boolean,
  liteClient: string | null,
  bornTime: number,
): ExtFields {
  return encodeHeader(NotificationRequestHeader, {
    consumerGroup: group,
    topic,
    queueId: ANY_QUEUE,
    pollTime: TURN_MS,
    bornTime,
    order,
    isLiteConsumer: liteClient !== null,
    clientId: liteClient,
    expType: subscription.expressionType,
    exp: subscription.subString,
  })
}

/** Returns the request for messages of the lite topics to which the client has subscribed. */
export function popLiteRequest(poll: Poll, bornTime: number): { code: number; fields: ExtFields } {
  const fields = encodeHeader(PopLiteMessageRequestHeader, {
    clientId: poll.client,
    consumerGroup: poll.group,
    topic: poll.topic,
    maxMsgNum: batchSize(poll),
    invisibleTime: poll.invisibleMs,
    pollTime: poll.pollingMs,
    bornTime,
    attemptId: poll.request.attemptId ?? null,
  })
  return { code: RequestCode.POP_LITE_MESSAGE, fields }
}

function batchSize({ request }: Poll): number {
  return Math.min(Math.max(request.batchSize, 1), BATCH_MAX)
}
