// Requests and headers for tests of access control.
import { createHmac } from 'node:crypto'
import type { AccessControl } from '@apogee/access'
import type { ProxyAccess } from '../access/guarded-call.ts'
import * as proto from './client-proto.ts'
import type { TestCall } from './test-call.ts'

const DATE = '20260101T120000Z'

/** Returns the headers with which Java's SDK signs a call. */
export function signedHeaders(user: string, password: string): Record<string, string> {
  const signature = createHmac('sha1', password).update(DATE).digest('hex').toUpperCase()
  return {
    'x-mq-date-time': DATE,
    authorization: `MQv2-HMAC-SHA1 Credential=${user}, SignedHeaders=x-mq-date-time, Signature=${signature}`,
  }
}

/** Returns the access control of a proxy in the process of this broker. */
export function accessOfBroker(control: AccessControl): ProxyAccess {
  return { control: () => control, inner: control.inner, isShared: true }
}

/** Returns the status in the first answer to a call of any method. */
export function statusOfCall(call: TestCall): proto.Status | undefined {
  return call.read(proto.decodeHeartbeatResponse)[0]?.status
}

/** Returns a request for each method, by its name. Each request names the topic, the group or both. */
export function sampleRequests(
  topicName: string,
  groupName: string,
): Map<string, readonly Uint8Array[]> {
  const topic = { resourceNamespace: '', name: topicName }
  const group = { resourceNamespace: '', name: groupName }
  return new Map(Object.entries({ ...ofProducers(topic), ...ofConsumers(topic, group) }))
}

function ofProducers(topic: proto.Resource): Record<string, readonly Uint8Array[]> {
  const messageId = 'ID'
  const systemProperties = {
    keys: [],
    messageId,
    bodyEncoding: proto.Encoding.IDENTITY,
    messageType: proto.MessageType.NORMAL,
    bornHost: 'here',
    storeHost: '',
    queueId: 0,
  }
  const message = { topic, userProperties: new Map(), systemProperties, body: Buffer.from('hello') }
  const recallHandle = Buffer.from(`v1 ${topic.name} broker-1 1 ${messageId}`).toString('base64url')
  return {
    QueryRoute: proto.encodeQueryRouteRequest({ topic }),
    SendMessage: proto.encodeSendMessageRequest({ messages: [message] }),
    RecallMessage: proto.encodeRecallMessageRequest({ topic, recallHandle }),
    EndTransaction: proto.encodeEndTransactionRequest({
      topic,
      messageId,
      transactionId: `broker-1 0 0 ${messageId}`,
      resolution: proto.TransactionResolution.COMMIT,
      source: proto.TransactionSource.SOURCE_CLIENT,
      traceContext: '',
    }),
  }
}

function ofConsumers(
  topic: proto.Resource,
  group: proto.Resource,
): Record<string, readonly Uint8Array[]> {
  const clientType = proto.ClientType.SIMPLE_CONSUMER
  const entry = { messageId: 'ID', receiptHandle: '0 9000000000000 60000 0 0 broker-1 0 0 0' }
  const receipt = { topic, group, ...entry }
  const subscription = { group, subscriptions: [{ topic }] }
  return {
    QueryAssignment: proto.encodeQueryAssignmentRequest({ topic, group }),
    Telemetry: proto.encodeTelemetryCommand({
      settings: { clientType, subscription, clientProperties: new Map() },
    }),
    Heartbeat: proto.encodeHeartbeatRequest({ group, clientType }),
    ReceiveMessage: proto.encodeReceiveMessageRequest({
      group,
      messageQueue: { topic, id: -1, permission: proto.Permission.READ, acceptMessageTypes: [] },
      batchSize: 1,
      invisibleDuration: 10_000,
      longPollingTimeout: 5_000,
      autoRenew: false,
    }),
    AckMessage: proto.encodeAckMessageRequest({ topic, group, entries: [entry] }),
    ChangeInvisibleDuration: proto.encodeChangeInvisibleDurationRequest({
      ...receipt,
      invisibleDuration: 10_000,
    }),
    ForwardMessageToDeadLetterQueue: proto.encodeForwardMessageToDeadLetterQueueRequest({
      ...receipt,
      deliveryAttempt: 1,
      maxDeliveryAttempts: 1,
    }),
    SyncLiteSubscription: proto.encodeSyncLiteSubscriptionRequest({
      action: proto.LiteSubscriptionAction.PARTIAL_ADD,
      topic,
      group,
      liteTopicSet: ['chat'],
    }),
    NotifyClientTermination: proto.encodeNotifyClientTerminationRequest({ group }),
  }
}
