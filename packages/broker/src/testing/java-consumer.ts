import { isMalformed } from '@apogee/base'
import { buildSubscription, RequestCode } from '@apogee/protocol'
import { type Handler, handler, success } from '@apogee/remoting'
import type { Beat } from './requests.ts'

export interface JavaConsumer extends Omit<Beat, 'clientId'> {
  /** `ip@instance`, or `ip@instance@STREAM`. Null for Java 4, which does not report it. */
  clientId: string | null
  /** Delays the answer. */
  after?: Promise<void>
}

/** Answers GET_CONSUMER_RUNNING_INFO as a Java consumer does. */
export function runningInfoHandler(consumer: JavaConsumer): Handler {
  const { expression = '*', expressionType = 'TAG', subVersion = 1, topic = 'orders' } = consumer
  const subscription = buildSubscription(topic, expression, expressionType, subVersion)
  if (isMalformed(subscription)) throw new Error(subscription.detail)
  const [clientIP, instanceName, stream] = consumer.clientId?.split('@') ?? []
  const properties = {
    PROP_CONSUME_TYPE: consumer.consumeType ?? 'CONSUME_PASSIVELY',
    messageModel: consumer.messageModel ?? 'CLUSTERING',
    consumeFromWhere: consumer.consumeFromWhere ?? 'CONSUME_FROM_FIRST_OFFSET',
    clientIP,
    instanceName,
    enableStreamRequestType: String(stream !== undefined),
  }
  const answer = success(
    Buffer.from(JSON.stringify({ properties, subscriptionSet: [subscription] })),
  )
  return handler({
    code: RequestCode.GET_CONSUMER_RUNNING_INFO,
    lane: 'admin',
    header: {},
    handle: () => consumer.after?.then(() => answer) ?? answer,
  })
}

/** Returns a client's handler that reports each request from the broker, and succeeds. */
export function answering(code: number, onRequest: () => unknown): Handler {
  const handle = () => {
    onRequest()
    return success()
  }
  return handler({ code, lane: 'admin', header: {}, handle })
}
