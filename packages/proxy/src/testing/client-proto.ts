// The protocol for tests and tools: all of proto/, plus the client's request encoders and response decoders.
import type { Decode, Encode } from '../proto/codec.ts'
import { decodeMessage } from '../proto/decode.ts'
import { encodeMessage } from '../proto/encode.ts'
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
} from '../proto/service.ts'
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
} from '../proto/service-tables.ts'

export * from '../proto/mod.ts'

export const encodeQueryRouteRequest: Encode<QueryRouteRequest> = (value) =>
  encodeMessage(QueryRouteRequestTable, value)
export const decodeQueryRouteResponse: Decode<QueryRouteResponse> = (bytes) =>
  decodeMessage(QueryRouteResponseTable, bytes)

export const encodeHeartbeatRequest: Encode<HeartbeatRequest> = (value) =>
  encodeMessage(HeartbeatRequestTable, value)
export const decodeHeartbeatResponse: Decode<HeartbeatResponse> = (bytes) =>
  decodeMessage(HeartbeatResponseTable, bytes)

export const encodeSendMessageRequest: Encode<SendMessageRequest> = (value) =>
  encodeMessage(SendMessageRequestTable, value)
export const decodeSendMessageResponse: Decode<SendMessageResponse> = (bytes) =>
  decodeMessage(SendMessageResponseTable, bytes)

export const encodeQueryAssignmentRequest: Encode<QueryAssignmentRequest> = (value) =>
  encodeMessage(QueryAssignmentRequestTable, value)
export const decodeQueryAssignmentResponse: Decode<QueryAssignmentResponse> = (bytes) =>
  decodeMessage(QueryAssignmentResponseTable, bytes)

export const encodeReceiveMessageRequest: Encode<ReceiveMessageRequest> = (value) =>
  encodeMessage(ReceiveMessageRequestTable, value)
export const decodeReceiveMessageResponse: Decode<ReceiveMessageResponse> = (bytes) =>
  decodeMessage(ReceiveMessageResponseTable, bytes)

export const encodeAckMessageRequest: Encode<AckMessageRequest> = (value) =>
  encodeMessage(AckMessageRequestTable, value)
export const decodeAckMessageResponse: Decode<AckMessageResponse> = (bytes) =>
  decodeMessage(AckMessageResponseTable, bytes)

export const encodeForwardMessageToDeadLetterQueueRequest: Encode<
  ForwardMessageToDeadLetterQueueRequest
> = (value) => encodeMessage(ForwardMessageToDeadLetterQueueRequestTable, value)
export const decodeForwardMessageToDeadLetterQueueResponse: Decode<
  ForwardMessageToDeadLetterQueueResponse
> = (bytes) => decodeMessage(ForwardMessageToDeadLetterQueueResponseTable, bytes)

export const encodeEndTransactionRequest: Encode<EndTransactionRequest> = (value) =>
  encodeMessage(EndTransactionRequestTable, value)
export const decodeEndTransactionResponse: Decode<EndTransactionResponse> = (bytes) =>
  decodeMessage(EndTransactionResponseTable, bytes)

export const encodeChangeInvisibleDurationRequest: Encode<ChangeInvisibleDurationRequest> = (
  value,
) => encodeMessage(ChangeInvisibleDurationRequestTable, value)
export const decodeChangeInvisibleDurationResponse: Decode<ChangeInvisibleDurationResponse> = (
  bytes,
) => decodeMessage(ChangeInvisibleDurationResponseTable, bytes)

export const encodeRecallMessageRequest: Encode<RecallMessageRequest> = (value) =>
  encodeMessage(RecallMessageRequestTable, value)
export const decodeRecallMessageResponse: Decode<RecallMessageResponse> = (bytes) =>
  decodeMessage(RecallMessageResponseTable, bytes)

export const encodeSyncLiteSubscriptionRequest: Encode<SyncLiteSubscriptionRequest> = (value) =>
  encodeMessage(SyncLiteSubscriptionRequestTable, value)
export const decodeSyncLiteSubscriptionResponse: Decode<SyncLiteSubscriptionResponse> = (bytes) =>
  decodeMessage(SyncLiteSubscriptionResponseTable, bytes)

export const encodeNotifyClientTerminationRequest: Encode<NotifyClientTerminationRequest> = (
  value,
) => encodeMessage(NotifyClientTerminationRequestTable, value)
