// The rights that each method needs. Receipt handles and lite topics name places within the topic and the group of their
// request, so they need no rights of their own. The message that a transaction id or a receipt handle points to is judged
// by its broker, which learns the sender of the call.
import { type Decoded, isMalformed } from '@apogee/base'
import { Action, type Right } from '@apogee/remoting'
import type { Names } from '../calls/names.ts'
import type { GrpcCall } from '../grpc-call.ts'
import * as proto from '../proto/mod.ts'
import { parseRecallHandle } from '../sending/recall-message.ts'

/** Makes rights of the names in a request, as the brokers will get them. Its functions throw like `Names`. */
export class Rights {
  private readonly names: Names
  private readonly call: GrpcCall

  constructor(names: Names, call: GrpcCall) {
    this.names = names
    this.call = call
  }

  topic(resource: proto.Resource | undefined, actions: number): Right {
    return { type: 'Topic', name: this.names.topic(resource, this.call), actions }
  }

  group(resource: proto.Resource | undefined): Right {
    return { type: 'Group', name: this.names.group(resource, this.call), actions: Action.Sub }
  }
}

export interface MethodAccess {
  /** The full name of the request message, as the two whitelists have it. */
  readonly message: string
  /** Returns all rights that one message of the client needs. Throws a CallError for a name that is not allowed. */
  rights(bytes: Buffer, of: Rights): Decoded<readonly Right[]>
}

/** `decode` is the function with which the method itself reads its messages. */
function declare<Q>(
  message: string,
  decode: (bytes: Buffer) => Decoded<Q>,
  rights: (request: Q, of: Rights) => readonly Right[],
): MethodAccess {
  return {
    message: `apache.rocketmq.v2.${message}`,
    rights(bytes, of) {
      const request = decode(bytes)
      return isMalformed(request) ? request : rights(request, of)
    },
  }
}

type Named = { readonly [name in 'topic' | 'group']?: proto.Resource | undefined }

function publishes({ topic }: Named, of: Rights): Right[] {
  return [of.topic(topic, Action.Pub)]
}

function consumes({ group, topic }: Named, of: Rights): Right[] {
  return [of.topic(topic, Action.Sub), of.group(group)]
}

/** A producer has no group, and the call concerns only the client itself. */
function isMember({ group }: Named, of: Rights): Right[] {
  return group?.name ? [of.group(group)] : []
}

function recalls(request: proto.RecallMessageRequest, of: Rights): Right[] {
  const rights = publishes(request, of)
  const name = parseRecallHandle(request.recallHandle)?.topic
  return name === undefined ? rights : [...rights, { type: 'Topic', name, actions: Action.Pub }]
}

/** The other commands of a client answer questions that were put to this client. */
function hasSettings({ settings }: proto.TelemetryCommand, of: Rights): Right[] {
  const { publishing, subscription } = settings ?? {}
  const rights = publishing?.topics.map((topic) => of.topic(topic, Action.Pub)) ?? []
  if (subscription === undefined) return rights
  const topics = subscription.subscriptions.map(({ topic }) => of.topic(topic, Action.Sub))
  return [...rights, of.group(subscription.group), ...topics]
}

const DECLARED = {
  QueryRoute: declare('QueryRouteRequest', proto.decodeQueryRouteRequest, ({ topic }, of) => [
    of.topic(topic, Action.Pub | Action.Sub),
  ]),
  QueryAssignment: declare('QueryAssignmentRequest', proto.decodeQueryAssignmentRequest, consumes),
  Telemetry: declare('TelemetryCommand', proto.decodeTelemetryCommand, hasSettings),
  Heartbeat: declare('HeartbeatRequest', proto.decodeHeartbeatRequest, (request, of) =>
    request.clientType === proto.ClientType.PRODUCER ? [] : isMember(request, of),
  ),
  NotifyClientTermination: declare(
    'NotifyClientTerminationRequest',
    proto.decodeNotifyClientTerminationRequest,
    isMember,
  ),
  SendMessage: declare('SendMessageRequest', proto.decodeSendMessageRequest, ({ messages }, of) =>
    messages.map(({ topic }) => of.topic(topic, Action.Pub)),
  ),
  RecallMessage: declare('RecallMessageRequest', proto.decodeRecallMessageRequest, recalls),
  EndTransaction: declare('EndTransactionRequest', proto.decodeEndTransactionRequest, publishes),
  ReceiveMessage: declare(
    'ReceiveMessageRequest',
    proto.decodeReceiveMessageRequest,
    ({ group, messageQueue }, of) => consumes({ group, topic: messageQueue?.topic }, of),
  ),
  AckMessage: declare('AckMessageRequest', proto.decodeAckMessageRequest, consumes),
  ChangeInvisibleDuration: declare(
    'ChangeInvisibleDurationRequest',
    proto.decodeChangeInvisibleDurationRequest,
    consumes,
  ),
  ForwardMessageToDeadLetterQueue: declare(
    'ForwardMessageToDeadLetterQueueRequest',
    proto.decodeForwardMessageToDeadLetterQueueRequest,
    consumes,
  ),
  SyncLiteSubscription: declare(
    'SyncLiteSubscriptionRequest',
    proto.decodeSyncLiteSubscriptionRequest,
    consumes,
  ),
}

/** The declarations by the names of their methods. While access control is on, any other method is refused. */
export const METHOD_ACCESS: ReadonlyMap<string, MethodAccess> = new Map(Object.entries(DECLARED))
