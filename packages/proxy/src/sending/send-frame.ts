import {
  encodeHeader,
  LanguageCode,
  RequestCode,
  SendMessageRequestHeaderV2,
  SendTemplate,
  type SharedSendFields,
  SystemTopic,
} from '@apogee/protocol'
import type { Connection } from '@apogee/remoting'
import type { Sender } from '../grpc-call.ts'
import { withSender } from '../remote/sender-fields.ts'
import type { WriteQueue } from '../routes/topic-route.ts'

const templates = new WeakMap<WriteQueue, SendTemplate>()
const NO_BODY: Uint8Array = Buffer.alloc(0)
/** One object serves all messages. */
const content = { sysFlag: 0, flag: 0, properties: '', propertiesSize: 0, body: NO_BODY }

/** Returns the fields that all messages to a queue have in common. */
export function sharedFields(topic: string, queue: WriteQueue, batch: boolean): SharedSendFields {
  return {
    // Producers of gRPC clients have no group; the name of the topic takes its place.
    producerGroup: topic,
    topic,
    defaultTopic: SystemTopic.AUTO_CREATE_TOPIC_KEY,
    defaultTopicQueueNums: 4,
    queueId: queue.queueId,
    reconsumeTimes: 0,
    unitMode: false,
    batch,
    brokerName: queue.brokerName,
  }
}

function templateOf(topic: string, queue: WriteQueue): SendTemplate {
  let template = templates.get(queue)
  if (template === undefined) {
    template = new SendTemplate(LanguageCode.JAVA, sharedFields(topic, queue, false))
    templates.set(queue, template)
  }
  return template
}

/**
 * Writes the request that sends one message directly into the output of the connection, so that the body is copied once:
 * from the frame of the client to that of the broker. `opaque` is the number that the connection has given to the request.
 */
export function writeSendFrame(
  connection: Connection,
  opaque: number,
  topic: string,
  queue: WriteQueue,
  sysFlag: number,
  bornMs: number,
  properties: string,
  body: Uint8Array,
): void {
  const template = templateOf(topic, queue)
  content.sysFlag = sysFlag
  content.properties = properties
  content.propertiesSize = Buffer.byteLength(properties)
  content.body = body
  const buffer = connection.reserve(template.sizeMax(content))
  const at = connection.outputEnd
  const end = template.write(buffer, at, RequestCode.SEND_MESSAGE_V2, opaque, 0, bornMs, content)
  connection.commit(end - at)
  // The memory of a large request is not kept until the next one.
  content.body = NO_BODY
}

/** Like `writeSendFrame`, for a connection that signs its requests. */
export function writeSignedSendFrame(
  connection: Connection,
  opaque: number,
  topic: string,
  queue: WriteQueue,
  sysFlag: number,
  bornMs: number,
  properties: string,
  body: Buffer,
  sender: Sender | undefined,
): void {
  const own = { sysFlag, bornTimestamp: bornMs, flag: 0, properties }
  const fields = encodeHeader(
    SendMessageRequestHeaderV2,
    Object.assign(sharedFields(topic, queue, false), own),
  )
  connection.sendFrame(RequestCode.SEND_MESSAGE_V2, opaque, 0, withSender(fields, sender), body)
}
