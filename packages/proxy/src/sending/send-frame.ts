import { insert } from '@apogee/base'
import { type Clock, IdleCache } from '@apogee/env'
import {
  LanguageCode,
  RequestCode,
  type SendSigner,
  SendTemplate,
  type SharedSendFields,
  SystemTopic,
} from '@apogee/protocol'
import type { Connection, ServerSigner } from '@apogee/remoting'
import type { Sender } from '../grpc-call.ts'
import { withSender } from '../remote/sender-fields.ts'
import type { WriteQueue } from '../routes/topic-route.ts'

const SIGNED_TEMPLATES_MAX = 16_384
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

/** The templates of the requests that send one message. With a signer, each sender has templates of its own. */
export class SendTemplates {
  private readonly signer: ServerSigner | null
  private readonly unsigned = new WeakMap<WriteQueue, SendTemplate>()
  private readonly signed: IdleCache<string, SendTemplate>

  constructor(signer: ServerSigner | null, clock: Clock) {
    this.signed = new IdleCache(clock, () => SIGNED_TEMPLATES_MAX)
    this.signer = signer
  }

  of(topic: string, queue: WriteQueue, sender: Sender | undefined): SendTemplate {
    if (this.signer !== null) return this.signedOf(topic, queue, sender, this.signer)
    return (
      this.unsigned.get(queue) ??
      insert(
        this.unsigned,
        queue,
        new SendTemplate(LanguageCode.JAVA, sharedFields(topic, queue, false)),
      )
    )
  }

  private signedOf(
    topic: string,
    queue: WriteQueue,
    sender: Sender | undefined,
    signer: ServerSigner,
  ): SendTemplate {
    const whose = sender === undefined ? '' : `${sender.host}/${sender.keyId}/${sender.user}`
    const key = `${topic}/${queue.queueId}/${queue.brokerName}/${whose}`
    let template = this.signed.get(key)
    if (template === undefined) {
      template = new SendTemplate(
        LanguageCode.JAVA,
        sharedFields(topic, queue, false),
        signerFor(signer, sender),
      )
      this.signed.set(key, template)
    }
    return template
  }
}

function signerFor(server: ServerSigner, sender: Sender | undefined): SendSigner {
  const signer = server.of(RequestCode.SEND_MESSAGE_V2)
  return {
    fields: withSender(new Map(signer.fields), sender),
    writeSignature: signer.writeSignature.bind(signer),
  }
}

/**
 * Writes the request that sends one message directly into the output of the connection, so that the body is copied once:
 * from the frame of the client to that of the broker. `opaque` is the number that the connection has given to the request.
 */
export function writeSendFrame(
  connection: Connection,
  opaque: number,
  template: SendTemplate,
  sysFlag: number,
  bornMs: number,
  properties: string,
  body: Uint8Array,
): void {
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
