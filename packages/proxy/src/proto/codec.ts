// Decodes the request and encodes the response of each method. testing/client-proto.ts does the opposite.
import type { Decoded } from '@apogee/base'
import { decodeMessage } from './decode.ts'
import { encodeMessage } from './encode.ts'
import type {
  AckMessageRequest,
  AckMessageResponse,
  ChangeInvisibleDurationRequest,
  ChangeInvisibleDurationResponse,
  EndTransactionRequest,
  EndTransactionResponse,
  ForwardMessageToDeadLetterQueueRequest,
  ForwardMessageToDeadLetterQueueResponse,
  HeartbeatRequest,
  HeartbeatResponse,
  NotifyClientTerminationRequest,
  NotifyClientTerminationResponse,
  QueryAssignmentRequest,
  QueryAssignmentResponse,
  QueryRouteRequest,
  QueryRouteResponse,
  RecallMessageRequest,
  RecallMessageResponse,
  ReceiveMessageRequest,
  ReceiveMessageResponse,
  SendMessageRequest,
  SendMessageResponse,
  SyncLiteSubscriptionRequest,
  SyncLiteSubscriptionResponse,
  TelemetryCommand,
} from './service.ts'
import {
  AckMessageRequestTable,
  AckMessageResponseTable,
  ChangeInvisibleDurationRequestTable,
  ChangeInvisibleDurationResponseTable,
  EndTransactionRequestTable,
  EndTransactionResponseTable,
  ForwardMessageToDeadLetterQueueRequestTable,
  ForwardMessageToDeadLetterQueueResponseTable,
  HeartbeatRequestTable,
  HeartbeatResponseTable,
  NotifyClientTerminationRequestTable,
  NotifyClientTerminationResponseTable,
  QueryAssignmentRequestTable,
  QueryAssignmentResponseTable,
  QueryRouteRequestTable,
  QueryRouteResponseTable,
  RecallMessageRequestTable,
  RecallMessageResponseTable,
  ReceiveMessageRequestTable,
  ReceiveMessageResponseTable,
  SendMessageRequestTable,
  SendMessageResponseTable,
  SyncLiteSubscriptionRequestTable,
  SyncLiteSubscriptionResponseTable,
  TelemetryCommandTable,
} from './service-tables.ts'

export type Decode<T> = (bytes: Buffer) => Decoded<T>
export type Encode<T> = (value: T) => Uint8Array[]

export const decodeQueryRouteRequest: Decode<QueryRouteRequest> = (bytes) =>
  decodeMessage(QueryRouteRequestTable, bytes)
export const encodeQueryRouteResponse: Encode<QueryRouteResponse> = (value) =>
  encodeMessage(QueryRouteResponseTable, value)

export const decodeHeartbeatRequest: Decode<HeartbeatRequest> = (bytes) =>
  decodeMessage(HeartbeatRequestTable, bytes)
export const encodeHeartbeatResponse: Encode<HeartbeatResponse> = (value) =>
  encodeMessage(HeartbeatResponseTable, value)

export const decodeSendMessageRequest: Decode<SendMessageRequest> = (bytes) =>
  decodeMessage(SendMessageRequestTable, bytes)
export const encodeSendMessageResponse: Encode<SendMessageResponse> = (value) =>
  encodeMessage(SendMessageResponseTable, value)

export const decodeQueryAssignmentRequest: Decode<QueryAssignmentRequest> = (bytes) =>
  decodeMessage(QueryAssignmentRequestTable, bytes)
export const encodeQueryAssignmentResponse: Encode<QueryAssignmentResponse> = (value) =>
  encodeMessage(QueryAssignmentResponseTable, value)

export const decodeReceiveMessageRequest: Decode<ReceiveMessageRequest> = (bytes) =>
  decodeMessage(ReceiveMessageRequestTable, bytes)
export const encodeReceiveMessageResponse: Encode<ReceiveMessageResponse> = (value) =>
  encodeMessage(ReceiveMessageResponseTable, value)

export const decodeAckMessageRequest: Decode<AckMessageRequest> = (bytes) =>
  decodeMessage(AckMessageRequestTable, bytes)
export const encodeAckMessageResponse: Encode<AckMessageResponse> = (value) =>
  encodeMessage(AckMessageResponseTable, value)

export const decodeForwardMessageToDeadLetterQueueRequest: Decode<
  ForwardMessageToDeadLetterQueueRequest
> = (bytes) => decodeMessage(ForwardMessageToDeadLetterQueueRequestTable, bytes)
export const encodeForwardMessageToDeadLetterQueueResponse: Encode<
  ForwardMessageToDeadLetterQueueResponse
> = (value) => encodeMessage(ForwardMessageToDeadLetterQueueResponseTable, value)

export const decodeEndTransactionRequest: Decode<EndTransactionRequest> = (bytes) =>
  decodeMessage(EndTransactionRequestTable, bytes)
export const encodeEndTransactionResponse: Encode<EndTransactionResponse> = (value) =>
  encodeMessage(EndTransactionResponseTable, value)

export const decodeTelemetryCommand: Decode<TelemetryCommand> = (bytes) =>
  decodeMessage(TelemetryCommandTable, bytes)
export const encodeTelemetryCommand: Encode<TelemetryCommand> = (value) =>
  encodeMessage(TelemetryCommandTable, value)

export const decodeNotifyClientTerminationRequest: Decode<NotifyClientTerminationRequest> = (
  bytes,
) => decodeMessage(NotifyClientTerminationRequestTable, bytes)
export const encodeNotifyClientTerminationResponse: Encode<NotifyClientTerminationResponse> = (
  value,
) => encodeMessage(NotifyClientTerminationResponseTable, value)

export const decodeChangeInvisibleDurationRequest: Decode<ChangeInvisibleDurationRequest> = (
  bytes,
) => decodeMessage(ChangeInvisibleDurationRequestTable, bytes)
export const encodeChangeInvisibleDurationResponse: Encode<ChangeInvisibleDurationResponse> = (
  value,
) => encodeMessage(ChangeInvisibleDurationResponseTable, value)

export const decodeRecallMessageRequest: Decode<RecallMessageRequest> = (bytes) =>
  decodeMessage(RecallMessageRequestTable, bytes)
export const encodeRecallMessageResponse: Encode<RecallMessageResponse> = (value) =>
  encodeMessage(RecallMessageResponseTable, value)

export const decodeSyncLiteSubscriptionRequest: Decode<SyncLiteSubscriptionRequest> = (bytes) =>
  decodeMessage(SyncLiteSubscriptionRequestTable, bytes)
export const encodeSyncLiteSubscriptionResponse: Encode<SyncLiteSubscriptionResponse> = (value) =>
  encodeMessage(SyncLiteSubscriptionResponseTable, value)
