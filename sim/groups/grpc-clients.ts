import type { Decoded, Logger } from '@apogee/base'
import { Breach } from '@apogee/base/testing/breach'
import { type Env, sleep } from '@apogee/env'
import * as proto from '@apogee/proxy/proto'
import { createProxy, type GrpcProxy, received, TestCall } from '@apogee/proxy/testing'
import { type Delivery, idOf, isOfRetry, nameOf, type Poll, type Receipts } from './delivery.ts'
import type { Message } from './model/terms.ts'

const { Code } = proto

/** Receives do not wait, and short invisible times keep a run short. */
const LIMITS = { pollingMinMs: 0, invisibleMinMs: 1 } as const

const resource = (name: string): proto.Resource => ({ resourceNamespace: '', name })

/** A real proxy, and the calls with which the gRPC SDKs use it. */
export class GrpcClients implements Receipts {
  private readonly service: GrpcProxy['service']
  private readonly env: Env

  constructor(nameServers: readonly string[], env: Env, log: Logger) {
    this.env = env
    this.service = createProxy({ nameServers: () => nameServers, ...LIMITS }, { env, log }).service
  }

  async send(
    message: Message,
    changes: Partial<proto.SystemProperties> = {},
  ): Promise<proto.SendResultEntry> {
    const systemProperties = {
      tag: message.tag,
      keys: [nameOf(message)],
      messageId: `ID${message.id}`,
      messageGroup: message.key ?? undefined,
      bodyEncoding: proto.Encoding.IDENTITY,
      messageType: proto.MessageType.NORMAL,
      bornHost: 'producer',
      storeHost: '',
      queueId: 0,
      ...changes,
    }
    const topic = resource(message.topic)
    const messages = [
      { topic, userProperties: new Map(), systemProperties, body: Buffer.from(nameOf(message)) },
    ]
    const request = proto.encodeSendMessageRequest({ messages })
    const answer = await this.ask('SendMessage', request, proto.decodeSendMessageResponse)
    if (!isOk(answer))
      throw new Breach(`refused: the send of m${message.id}: ${answer.status?.message}`)
    return answer.entries[0]!
  }

  async recall(topic: string, recallHandle: string): Promise<boolean> {
    const request = proto.encodeRecallMessageRequest({ topic: resource(topic), recallHandle })
    return isOk(await this.ask('RecallMessage', request, proto.decodeRecallMessageResponse))
  }

  async end(
    topic: string,
    { messageId, transactionId }: proto.SendResultEntry,
    isCommit: boolean,
  ): Promise<boolean> {
    const { COMMIT, ROLLBACK } = proto.TransactionResolution
    const request = proto.encodeEndTransactionRequest({
      topic: resource(topic),
      messageId,
      transactionId,
      resolution: isCommit ? COMMIT : ROLLBACK,
      source: proto.TransactionSource.SOURCE_CLIENT,
      traceContext: '',
    })
    return isOk(await this.ask('EndTransaction', request, proto.decodeEndTransactionResponse))
  }

  async receive({
    batch,
    brokerName,
    group,
    invisibleMs,
    isPush,
    tag,
    topic,
  }: Poll): Promise<Delivery[]> {
    const request = proto.encodeReceiveMessageRequest({
      group: resource(group),
      messageQueue: {
        topic: resource(topic),
        id: -1,
        permission: proto.Permission.READ,
        broker: { name: brokerName, id: 0 },
        acceptMessageTypes: [],
      },
      filterExpression: { type: proto.FilterType.TAG, expression: tag },
      batchSize: batch,
      invisibleDuration: invisibleMs,
      longPollingTimeout: 0,
      autoRenew: isPush,
    })
    const { messages, status } = received(
      await this.call('ReceiveMessage', request, `${group}-${tag}`),
    )
    if (status.code !== Code.OK && status.code !== Code.MESSAGE_NOT_FOUND) {
      throw new Breach(`refused: a receive of ${group} from ${topic}: ${status.message}`)
    }
    return messages.map(({ body, systemProperties }) => {
      const { deliveryAttempt, messageId, receiptHandle } = systemProperties!
      const failures = deliveryAttempt! - 1
      return {
        way: 'grpc',
        id: idOf(Buffer.from(body).toString()),
        group,
        topic,
        brokerName,
        failures,
        messageId,
        isRetry: isOfRetry(receiptHandle!),
        handle: receiptHandle!,
      }
    })
  }

  async ack(delivery: Delivery): Promise<boolean> {
    const { group, topic, ...entry } = receiptOf(delivery)
    const request = proto.encodeAckMessageRequest({ group, topic, entries: [entry] })
    return isOk(await this.ask('AckMessage', request, proto.decodeAckMessageResponse))
  }

  async hide(delivery: Delivery, invisibleDuration: number): Promise<boolean> {
    const request = proto.encodeChangeInvisibleDurationRequest({
      ...receiptOf(delivery),
      invisibleDuration,
    })
    const answer = await this.ask(
      'ChangeInvisibleDuration',
      request,
      proto.decodeChangeInvisibleDurationResponse,
    )
    if (isOk(answer)) delivery.handle = answer.receiptHandle
    return isOk(answer)
  }

  async giveUp(delivery: Delivery): Promise<boolean> {
    const attempts = { deliveryAttempt: 1, maxDeliveryAttempts: 1 }
    const request = proto.encodeForwardMessageToDeadLetterQueueRequest({
      ...receiptOf(delivery),
      ...attempts,
    })
    const decode = proto.decodeForwardMessageToDeadLetterQueueResponse
    return isOk(await this.ask('ForwardMessageToDeadLetterQueue', request, decode))
  }

  private async ask<T>(
    method: string,
    request: readonly Uint8Array[],
    decode: (bytes: Buffer) => Decoded<T>,
  ): Promise<T> {
    return (await this.call(method, request, 'client')).read(decode)[0]!
  }

  private async call(
    method: string,
    request: readonly Uint8Array[],
    client: string,
  ): Promise<TestCall> {
    const serve = this.service.get(`/apache.rocketmq.v2.MessagingService/${method}`)!
    const call = new TestCall(serve, { client }).write(request)
    while (call.open) await sleep(this.env.clock, 1)
    return call
  }
}

function isOk({ status }: { readonly status?: proto.Status | undefined }): boolean {
  return status?.code === Code.OK
}

function receiptOf({ group, handle, messageId, topic }: Delivery) {
  return { group: resource(group), topic: resource(topic), messageId, receiptHandle: handle }
}
