// The requests of RocketMQ's gRPC service that the honest client and the attacks on its port send.
import {
  encodeReceiveMessageRequest,
  encodeSendMessageRequest,
  MessageType,
  Permission,
  type Resource,
} from '@apogee/proxy/proto'
import { framed } from '@apogee/proxy/testing'

export const SERVICE = '/apache.rocketmq.v2.MessagingService/'
/** A topic with large messages, which each of so many groups has still to receive. */
export const BACKLOG = { topic: 'backlog', groups: 60 }

export function resource(name: string): Resource {
  return { resourceNamespace: '', name }
}

export function sendRequest(topic: string, size: number): readonly Uint8Array[] {
  const systemProperties = {
    keys: [],
    messageId: '01ABCDEF0123456789ABCDEF0123456789',
    bodyEncoding: 1,
    messageType: MessageType.NORMAL,
    bornHost: 'here',
    storeHost: '',
    queueId: 0,
  }
  const body = Buffer.alloc(size, 'x')
  return encodeSendMessageRequest({
    messages: [{ topic: resource(topic), userProperties: new Map(), systemProperties, body }],
  })
}

export function receiveRequest(topic: string, group: string): readonly Uint8Array[] {
  return encodeReceiveMessageRequest({
    group: resource(group),
    messageQueue: {
      topic: resource(topic),
      id: -1,
      permission: Permission.READ,
      acceptMessageTypes: [],
    },
    batchSize: 32,
    invisibleDuration: 60_000,
    longPollingTimeout: 10_000,
    autoRenew: false,
  })
}

/** Puts the head of gRPC before a message. */
export function grpcMessage(pieces: readonly Uint8Array[], isCompressed = false): Buffer {
  return framed(Buffer.concat(pieces), isCompressed ? 1 : 0)
}
