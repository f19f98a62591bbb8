// Makes the calls of Apache's gRPC SDK for Java to the real proxy.
import { unzipSync } from 'node:zlib'
import { type Decoded, isMalformed } from '@apogee/base'
import { Breach } from '@apogee/base/testing/breach'
import * as proto from '@apogee/proxy/proto'
import { received, TestCall } from '@apogee/proxy/testing'
import {
  type ClientProcess,
  type Consumer,
  type ConsumerSettings,
  INVISIBLE_MS,
  type MessageObject,
  POLL_MS,
  type Producer,
  type ProducerSettings,
  type SendCall,
} from './client-process.ts'
import { DELAY_MS } from './dimensions.ts'
import { RETRY_MS } from './scene.ts'

const { ClientType, Code, MessageType, TransactionResolution, TransactionSource } = proto
const HEARTBEAT_MS = 10_000
const PAUSE_MS = 500
const WAIT_MAX_MS = 60_000

type Pieces = readonly Uint8Array[]
type WithStatus = { readonly status?: proto.Status | undefined }

const resource = (name: string): proto.Resource => ({ resourceNamespace: '', name })

/** A call that reports its messages and its end. */
class Call extends TestCall {
  onMessage: (bytes: Buffer) => void = () => {}
  onEnd: () => void = () => {}

  override send(pieces: Pieces): boolean {
    const isWritable = super.send(pieces)
    if (this.open) this.onMessage(this.answers.at(-1)!)
    return isWritable
  }

  override end(status = 0, message = ''): void {
    super.end(status, message)
    this.onEnd()
  }
}

/** The session of one client with the proxy. */
class Session {
  readonly process: ClientProcess
  private readonly calls = new Set<Call>()

  constructor(process: ClientProcess) {
    this.process = process
    process.onKilled.push(() => {
      for (const call of this.calls) call.cancel()
    })
  }

  /** Opens the telemetry stream, waits for the server's settings, and starts the heartbeats. */
  start(
    settings: Omit<proto.Settings, 'clientProperties'>,
    onCommand: (command: proto.TelemetryCommand) => void = () => {},
  ): Promise<void> {
    const { clientType = ClientType.PRODUCER, subscription } = settings
    const heartbeat = proto.encodeHeartbeatRequest({ clientType, group: subscription?.group })
    this.process.every(HEARTBEAT_MS, () => this.call('Heartbeat', heartbeat))
    return new Promise((resolve, reject) => {
      const call = this.open('Telemetry')
      call.onEnd = () => reject(new Breach(`refused: the settings: ${call.statusMessage}`))
      call.onMessage = (bytes) => {
        const command = proto.decodeTelemetryCommand(bytes)
        if (isMalformed(command)) return reject(new Breach(`malformed: ${command.detail}`))
        resolve()
        onCommand(command)
      }
      const own = { ...settings, clientProperties: new Map() }
      call.write(proto.encodeTelemetryCommand({ settings: own }))
    })
  }

  /** Repeats a call while it fails on the server's side. The broker may then have executed it twice. */
  async ask<T extends WithStatus>(
    method: string,
    request: Pieces,
    decode: (bytes: Buffer) => Decoded<T>,
  ): Promise<T> {
    const { process } = this
    const { interruption, overload } = process.scene.plan
    const meetsStop =
      method === 'SendMessage' && interruption === 'restart' && overload !== undefined
    for (const endMs = process.nowMs + WAIT_MAX_MS; ; await process.sleep(PAUSE_MS)) {
      const response = (await this.call(method, request)).read(decode)[0]!
      // An overload can delay a send until the master stops, which makes its topics read-only.
      const isReadOnly = meetsStop && response.status!.code === Code.FORBIDDEN
      if (!isTransient(response.status!) && !isReadOnly) return response
      if (process.nowMs > endMs) throw new Breach(`stuck: ${method}: ${response.status!.message}`)
      process.owner!.doubt()
    }
  }

  call(method: string, request: Pieces): Promise<Call> {
    return new Promise((resolve) => {
      const call = this.open(method)
      call.onEnd = () => {
        this.calls.delete(call)
        this.process.env.clock.soon(() => resolve(call))
      }
      call.write(request)
    })
  }

  private open(method: string): Call {
    const { address, scene } = this.process
    const serve = scene.proxy.service.get(`/apache.rocketmq.v2.MessagingService/${method}`)!
    const call = new Call(serve, { client: address, headers: { 'x-mq-language': 'JAVA' } })
    this.calls.add(call)
    return call
  }
}

export class GrpcProducer implements Producer {
  private readonly session: Session
  private readonly settings: ProducerSettings
  private started: Promise<void> | null = null
  private ids = 0

  constructor(process: ClientProcess, settings: ProducerSettings) {
    this.session = new Session(process)
    this.settings = settings
  }

  async send([message]: readonly MessageObject[], call: SendCall): Promise<string | undefined> {
    this.started ??= this.start()
    await this.started
    const request = proto.encodeSendMessageRequest({ messages: [this.build(message!, call)] })
    const response = await this.session.ask('SendMessage', request, proto.decodeSendMessageResponse)
    if (response.status!.code !== Code.OK) return response.status!.message
    const { decision } = call
    if (decision !== undefined && decision !== 'unknown')
      await this.end(response.entries[0]!, decision, TransactionSource.SOURCE_CLIENT)
    return undefined
  }

  private start(): Promise<void> {
    const { checkBack, topic } = this.settings
    const publishing = { topics: [resource(topic)], maxBodySize: 0, validateMessageType: true }
    return this.session.start({ clientType: ClientType.PRODUCER, publishing }, (command) => {
      const check = command.recoverOrphanedTransactionCommand
      if (check === undefined || checkBack === undefined) return
      const half = { ...check, messageId: check.message!.systemProperties!.messageId }
      this.session.process.spawn(this.end(half, checkBack, TransactionSource.SOURCE_SERVER_CHECK))
    })
  }

  /** The SDK builds a new message, with a new ID, for each send. */
  private build(message: MessageObject, { decision, delay, isOrdered }: SendCall): proto.Message {
    const { address, nowMs } = this.session.process
    const { body, properties, queueId, topic } = message
    const userProperties = new Map(properties)
    userProperties.delete('TAGS')
    userProperties.delete('KEYS')
    const host = Buffer.from(address.split('.').map(Number)).toString('hex').toUpperCase()
    const systemProperties = {
      tag: properties.get('TAGS'),
      keys: properties.get('KEYS')!.split(' '),
      messageId: `01${host}${String(++this.ids).padStart(24, '0')}`,
      bodyEncoding: proto.Encoding.IDENTITY,
      bornTimestamp: nowMs,
      bornHost: 'producer',
      storeHost: '',
      queueId,
      messageType: MessageType.NORMAL,
      ...(isOrdered === true && { messageType: MessageType.FIFO, messageGroup: 'key' }),
      ...(delay && { messageType: MessageType.DELAY, deliveryTimestamp: nowMs + DELAY_MS }),
      ...(decision && { messageType: MessageType.TRANSACTION }),
    }
    return { topic: resource(topic), userProperties, systemProperties, body }
  }

  private async end(
    { messageId, transactionId }: { messageId: string; transactionId: string },
    decision: 'commit' | 'rollback',
    source: proto.TransactionSource,
  ): Promise<void> {
    const { COMMIT, ROLLBACK } = TransactionResolution
    const request = proto.encodeEndTransactionRequest({
      topic: resource(this.settings.topic),
      messageId,
      transactionId,
      resolution: decision === 'commit' ? COMMIT : ROLLBACK,
      source,
      traceContext: '',
    })
    const decode = proto.decodeEndTransactionResponse
    const { status } = await this.session.ask('EndTransaction', request, decode)
    if (status!.code !== Code.OK) throw new Breach(`refused: a ${decision}: ${status!.message}`)
  }
}

/** A simple consumer, or a push consumer, concurrent or FIFO. */
export class GrpcConsumer implements Consumer {
  private readonly session: Session
  private readonly settings: ConsumerSettings
  private readonly filter: proto.FilterExpression

  constructor(process: ClientProcess, settings: ConsumerSettings) {
    const { expression, type } = settings.filter
    this.session = new Session(process)
    this.settings = settings
    this.filter = { type: proto.FilterType[type === 'TAG' ? 'TAG' : 'SQL'], expression }
  }

  async start(): Promise<void> {
    const { consumer, group, topic } = this.settings
    const clientType = ClientType[consumer === 'simple' ? 'SIMPLE_CONSUMER' : 'PUSH_CONSUMER']
    const subscriptions = [{ topic: resource(topic), expression: this.filter }]
    await this.session.start({
      clientType,
      subscription: { group: resource(group), subscriptions },
    })
    this.session.process.spawn(this.read())
  }

  private async read(): Promise<never> {
    const { process } = this.session
    const { consumer, group, topic } = this.settings
    const messageQueue = {
      topic: resource(topic),
      id: -1,
      permission: proto.Permission.READ,
      acceptMessageTypes: [],
    }
    for (let attempt = 0, okMs = process.nowMs; ; attempt++) {
      const request = proto.encodeReceiveMessageRequest({
        group: resource(group),
        messageQueue,
        filterExpression: this.filter,
        batchSize: 32,
        longPollingTimeout: POLL_MS,
        ...(consumer === 'simple'
          ? { autoRenew: false, invisibleDuration: INVISIBLE_MS }
          : { autoRenew: true, attemptId: `${process.address}-${attempt}` }),
      })
      const { messages, status } = received(await this.session.call('ReceiveMessage', request))
      if (status.code === Code.OK || status.code === Code.MESSAGE_NOT_FOUND) okMs = process.nowMs
      else if (isTransient(status) && process.nowMs < okMs + WAIT_MAX_MS)
        await process.sleep(PAUSE_MS)
      else throw new Breach(`refused: ReceiveMessage: ${status.message}`)
      for (const message of messages) await this.consume(message)
    }
  }

  private async consume(message: proto.Message): Promise<void> {
    const { session } = this
    const { consumer, group, handle, retriesMax } = this.settings
    const { deliveryAttempt, messageId, receiptHandle } = message.systemProperties!
    const entry = { messageId, receiptHandle: receiptHandle! }
    const names = { group: resource(group), topic: message.topic }
    // The SDK only logs a refusal of these calls.
    for (
      let attempt = deliveryAttempt!;
      !(await handle(objectOf(message), attempt - 1));
      attempt++
    ) {
      if (consumer !== 'ordered') {
        const change = { ...names, ...entry, invisibleDuration: RETRY_MS }
        const request = proto.encodeChangeInvisibleDurationRequest(change)
        const decode = proto.decodeChangeInvisibleDurationResponse
        await session.ask('ChangeInvisibleDuration', request, decode)
        return
      }
      if (attempt > retriesMax) {
        const attempts = { deliveryAttempt: attempt, maxDeliveryAttempts: retriesMax + 1 }
        const letter = { ...names, ...entry, ...attempts }
        const request = proto.encodeForwardMessageToDeadLetterQueueRequest(letter)
        const decode = proto.decodeForwardMessageToDeadLetterQueueResponse
        await session.ask('ForwardMessageToDeadLetterQueue', request, decode)
        return
      }
      await session.process.sleep(RETRY_MS)
    }
    const request = proto.encodeAckMessageRequest({ ...names, entries: [entry] })
    await session.ask('AckMessage', request, proto.decodeAckMessageResponse)
  }
}

/** Returns the parts that an application can copy from a received message into a new one. */
function objectOf({ body, systemProperties, topic, userProperties }: proto.Message): MessageObject {
  const { bodyEncoding, keys, tag } = systemProperties!
  return {
    topic: topic!.name,
    queueId: 0,
    body: bodyEncoding === proto.Encoding.GZIP ? unzipSync(body) : body,
    properties: new Map(userProperties).set('TAGS', tag ?? '').set('KEYS', keys.join(' ')),
  }
}

function isTransient({ code }: proto.Status): boolean {
  return code >= Code.INTERNAL_ERROR || code === Code.TOO_MANY_REQUESTS
}
