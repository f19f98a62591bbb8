import { Malformed } from '@apogee/base'
import {
  checkBatch,
  decodeSend,
  emptyReplySizeMax,
  type Frame,
  isRetryTopic,
  MessageSysFlag,
  PROPERTIES_MAX_SIZE,
  PropertySlot,
  RequestCode,
  ResponseCode,
  writeEmptyReply,
} from '@apogee/protocol'
import { type Caller, type Connection, type FrameHandler, UNCHECKED_CALLER } from '@apogee/remoting'
import {
  type AckSink,
  APPEND_DISK_FULL,
  APPEND_OK,
  APPEND_PROPERTIES_TOO_LARGE,
  APPEND_TOO_LARGE,
  type AppendStatus,
  type RecordDraft,
} from '@apogee/store'
import type { RecentProducers } from '../clients/recent-producers.ts'
import { AT_MASTER } from '../config/at-master.ts'
import { withoutCompression } from '../delivery/body-check.ts'
import { appendCopy } from '../redelivery/append-copy.ts'
import { TO_SEND } from '../rights/request-needs.ts'
import { EventTime } from '../stats/event-time.ts'
import type { RequestMetrics } from '../stats/request-metrics.ts'
import type { TopicConfig } from '../topic/topic-config.ts'
import { inflateBatch, isCompressedWhole } from './compressed-batch.ts'
import { type CurrentSend, Deduplicator } from './dedup/deduplicator.ts'
import type { DuplicateChecksDeps, HeldSend } from './dedup/duplicate-checks.ts'
import { MessageRules, type MessageRulesDeps } from './message-rules.ts'
import { PendingSends } from './pending-sends.ts'
import { type Admission, SendAdmission } from './send-admission.ts'
import { SendRequest, type SendServices } from './send-request.ts'
import { PROPERTIES_SOURCE_SIZE_MAX } from './stored-properties.ts'

const EMPTY: Buffer = Buffer.alloc(0)
/** Largest size of a record without its topic, body and properties: that of one with IPv6 hosts. */
const RECORD_HEAD_SIZE_MAX = 120
/** Zlib, LZ4 and zstd enlarge a body by at most this factor, and by their framing. */
const COMPRESSED_GROWTH = 1.01
const COMPRESSED_FRAMING = 128

export interface SendDeps extends SendServices, MessageRulesDeps, DuplicateChecksDeps {
  requests: RequestMetrics
  recentProducers: RecentProducers
  /** This broker's address and port as message ids contain them: 8 or 20 bytes. */
  storeHost: Uint8Array
}

/** SEND_MESSAGE (10), SEND_MESSAGE_V2 (310), SEND_BATCH_MESSAGE (320); Java: SendMessageProcessor. */
export function sendHandlers(deps: SendDeps): FrameHandler[] {
  const sender = new Sender(deps)
  const codes = [
    RequestCode.SEND_MESSAGE,
    RequestCode.SEND_MESSAGE_V2,
    RequestCode.SEND_BATCH_MESSAGE,
  ]
  return codes.map((code) => ({
    code,
    lane: 'send',
    access: TO_SEND,
    masterOnly: AT_MASTER.send,
    forwarded: true,
    handleFrame: (frame, connection, caller = UNCHECKED_CALLER) =>
      sender.handle(frame, connection, caller),
  }))
}

/** The address that a request came from. On a shared connection, it differs between requests. */
type ProducerAddress = Pick<Connection, 'remoteHost' | 'remotePort'>

/** Processes a send in three steps: validate and draft, admit, append. */
class Sender implements CurrentSend {
  private readonly deps: SendDeps
  readonly request: SendRequest
  readonly rules: MessageRules
  readonly pending: PendingSends
  readonly time: EventTime
  private readonly dedup: Deduplicator
  private readonly admission: SendAdmission
  /** The number of messages in the drafted send. */
  private messages = 0
  /** The log space that the drafted batch needs at most; 0 for a single message. */
  private batchBytes = 0
  /** The decompressed form of the drafted batch, if its producer has compressed it as a whole. */
  private inflated: Frame | null = null

  constructor(deps: SendDeps) {
    const { brokerName, regionId, traceOn } = deps.config.values
    this.deps = deps
    this.time = new EventTime(deps.clock)
    this.dedup = new Deduplicator(deps, this)
    this.admission = new SendAdmission(deps.store, this, this.dedup)
    this.request = new SendRequest(deps)
    this.rules = new MessageRules(deps, this.request)
    this.pending = new PendingSends(
      { storeHost: deps.storeHost, region: regionId, traceOn, brokerName },
      { ...deps, time: this.time },
    )
    deps.config.onChange((keys) => {
      if (keys.includes('traceOn')) this.pending.traceOn = deps.config.values.traceOn
    })
  }

  handle(frame: Frame, connection: Connection, caller: Caller): void {
    const isValid = this.validate(frame, connection, connection)
    if (isValid && this.batchBytes === 0) this.noteProducer(connection, caller)
    const admission = isValid ? this.store(frame, connection, null) : 'refuse'
    if (admission === 'hold') this.hold(frame.copy(), connection)
    this.release()
    if (admission === 'refuse') return this.refuse(frame, connection)
    if (this.deps.store.isNearlyBusy()) connection.waitForAnswers()
    // Other sends are counted when they are acknowledged.
    if (frame.isOneway) this.count(frame, connection, ResponseCode.SUCCESS)
  }

  /** A released send is validated again, because its topic may have changed while it was held. */
  private hold(frame: Frame, connection: Connection): void {
    const from = { remoteHost: connection.remoteHost, remotePort: connection.remotePort }
    this.dedup.hold(frame, connection, this.batchBytes > 0, (held, refusal) => {
      const isValid =
        refusal === null
          ? this.validate(frame, connection, from)
          : this.request.refuse(ResponseCode.SERVICE_NOT_AVAILABLE, refusal)
      const admission = isValid ? this.store(frame, connection, held) : 'refuse'
      this.release()
      if (admission === 'refuse') this.refuse(frame, connection)
    })
  }

  private release(): void {
    this.request.fields.buffer = EMPTY
    this.inflated = null
  }

  /** Decodes, checks and drafts a send. Returns false if it must be refused. */
  private validate(frame: Frame, connection: Connection, from: ProducerAddress): boolean {
    const { request } = this
    const problem = decodeSend(frame, request.fields)
    if (problem !== null)
      return request.refuse(ResponseCode.SYSTEM_ERROR, `${problem.code}: ${problem.detail}`)
    if (!request.check(frame.version, connection.remoteAddress) || !this.fits(frame)) return false
    const isBatch = request.fields.batch || frame.code === RequestCode.SEND_BATCH_MESSAGE
    if (!isBatch) return this.draftSingle(frame, from)
    if (isCompressedWhole(frame, request.sysFlag) && !this.inflate(frame)) return false
    return this.draftBatch(this.inflated ?? frame, from)
  }

  private inflate(frame: Frame): boolean {
    const { request } = this
    const plain = inflateBatch(frame, request.sysFlag, this.deps.config.values.maxMessageSize)
    if (plain instanceof Malformed) {
      if (plain.code === 'DECOMPRESSED_TOO_LARGE') return this.rules.refuseAppend(APPEND_TOO_LARGE)
      const remark = `${plain.code}: the batch is marked as compressed: ${plain.detail}`
      return request.refuse(ResponseCode.MESSAGE_ILLEGAL, remark)
    }
    this.inflated = plain
    request.sysFlag = withoutCompression(request.sysFlag)
    return true
  }

  /** Appends the drafted send if it is admitted. */
  private store(frame: Frame, connection: Connection, held: HeldSend | null): Admission {
    const admission = this.admission.decide(this.messages, this.batchBytes, held)
    if (admission !== 'proceed') return admission
    const status =
      this.batchBytes > 0
        ? this.appendBatch(this.inflated ?? frame, connection, held)
        : this.appendSingle(frame, connection, held)
    if (status === APPEND_OK) return 'proceed'
    this.rules.refuseAppend(status)
    return 'refuse'
  }

  private count(frame: Frame, connection: Connection, code: number): void {
    const micros = (this.time.nowMs() - connection.receivedMs) * 1000
    this.deps.requests.requestDone(frame.code, code, micros)
  }

  private fits(frame: Frame): boolean {
    const { fields } = this.request
    if (frame.bodySize === 0) {
      this.deps.stats.putFailed++
      const remark = 'the message is illegal: its body is empty, and must have at least one byte'
      return this.request.refuse(ResponseCode.MESSAGE_ILLEGAL, remark)
    }
    if (fields.propertiesEnd - fields.propertiesStart > PROPERTIES_SOURCE_SIZE_MAX) {
      return this.rules.refuseAppend(APPEND_PROPERTIES_TOO_LARGE)
    }
    const { maxMessageSize } = this.deps.config.values
    if (frame.bodySize <= maxMessageSize) return true
    // A consumer compresses its copy of a failed message, which makes an incompressible body larger.
    const isCompressed = (fields.sysFlag & MessageSysFlag.COMPRESSED) !== 0
    const isCopy = this.request.isSendBack && isCompressed
    if (isCopy && frame.bodySize <= maxMessageSize * COMPRESSED_GROWTH + COMPRESSED_FRAMING) {
      return true
    }
    return this.rules.refuseAppend(APPEND_TOO_LARGE)
  }

  private draftSingle(frame: Frame, from: ProducerAddress): boolean {
    const draft = this.draft(from)
    draft.flag = this.request.fields.flag
    draft.body = frame.buffer
    draft.bodyStart = frame.bodyStart
    draft.bodyEnd = frame.end
    this.messages = 1
    this.batchBytes = 0
    return this.rules.draftSingle(draft)
  }

  /** Records a producer that the broker will address, because its heartbeat may be up to 30 s away after a reconnect. */
  private noteProducer(connection: Connection, caller: Caller): void {
    const { request } = this
    const { recentProducers } = this.deps
    const { options, properties } = this.rules
    if (!options.isHalf && !properties.spans.has(PropertySlot.REPLY_TO_CLIENT)) return
    if (!recentProducers.awaitsHeartbeat(connection)) return
    if (options.isHalf && connection.isIndirect)
      recentProducers.addGroup(connection, caller, request.producerGroup)
    const clientId = properties.textOf(PropertySlot.REPLY_TO_CLIENT)
    if (clientId !== null && !properties.isReceived)
      recentProducers.addClient(connection, caller, clientId)
  }

  private draft(from: ProducerAddress): RecordDraft {
    const { fields } = this.request
    const { draft } = this.deps.store
    draft.bornTimestamp = fields.bornTimestamp
    draft.bornHost = from.remoteHost
    draft.bornPort = from.remotePort
    draft.reconsumeTimes = fields.reconsumeTimes
    draft.preparedTransactionOffset = 0
    return draft
  }

  private appendDraft(
    sink: AckSink | null,
    token: number,
    held: HeldSend | null,
    index: number,
  ): AppendStatus {
    if (this.request.topic!.dedup === null) return this.deps.store.append(sink, token)
    return this.dedup.append(sink, token, held, index)
  }

  private appendSingle(frame: Frame, connection: Connection, held: HeldSend | null): AppendStatus {
    const { deps, pending, request } = this
    const { options, properties } = this.rules
    const { outMs } = options
    const { draft } = deps.store
    const topic = request.topic!
    if (frame.isOneway) {
      const status = this.appendDraft(null, 0, held, 0)
      if (status === APPEND_OK) this.countMessage(topic, draft)
      return status
    }
    const token = pending.open(connection, frame)
    let status = this.appendDraft(pending, token, held, 0)
    // Consumers send a failed message to their retry topic themselves when they consume in order.
    const isRetried = status === APPEND_DISK_FULL && (request.dead || isRetryTopic(topic.topicName))
    if (isRetried || (status === APPEND_TOO_LARGE && request.isSendBack)) {
      status = appendCopy(deps.store, pending, token)
    }
    if (status !== APPEND_OK) {
      pending.drop(token)
      return status
    }
    pending.setPlace(token, request.queueId, draft.queueOffset, draft.physicalOffset)
    pending.setUniqKey(
      token,
      properties.uniqKeySource,
      properties.uniqKeyStart,
      properties.uniqKeyEnd,
    )
    // A message that a consumer has sent back is not recalled.
    if (outMs > 0 && !isRetryTopic(topic.topicName)) {
      pending.setWaiting(token, topic.topicName, outMs)
    }
    this.countMessage(topic, draft)
    return APPEND_OK
  }

  private countMessage(topic: TopicConfig, draft: RecordDraft): void {
    const { stats, topics } = this.deps
    // A delayed message counts for its own topic when it is delivered, a half message when it is committed.
    const into = this.rules.options.isWaiting ? (topics.select(draft.topic) ?? topic) : topic
    stats.messagePut(into, draft.size)
    if (this.request.dead) stats.sentToDlq++
  }

  private draftBatch(frame: Frame, from: ProducerAddress): boolean {
    const { request, rules } = this
    const { properties } = rules
    const topic = request.topic!
    if (isRetryTopic(topic.topicName)) {
      const remark = `batch request does not support retry group ${topic.topicName}`
      return request.refuse(ResponseCode.MESSAGE_ILLEGAL, remark)
    }
    const draft = this.draft(from)
    if (!rules.draftBatch(draft)) return false
    // Store all of a batch or nothing, as far as the limits can be checked before. After a failure in the middle, the
    // producer would send everything again, and the messages stored so far would come twice.
    const count = checkBatch(frame.buffer, frame.bodyStart, frame.end, {
      maxBodySize: this.deps.config.values.maxMessageSize,
      maxPropertiesSize: PROPERTIES_MAX_SIZE - properties.addedSizeMax,
    })
    if (count instanceof Malformed) {
      if (count.code === 'BATCH_PROPERTIES_TOO_LARGE')
        return this.rules.refuseAppend(APPEND_PROPERTIES_TOO_LARGE)
      return request.refuse(ResponseCode.MESSAGE_ILLEGAL, `${count.code}: ${count.detail}`)
    }
    if (!rules.checkEntries(draft, frame, count)) return false
    if (topic.dedup !== null) rules.draftEntry(draft, frame, frame.bodyStart)
    const overhead = RECORD_HEAD_SIZE_MAX + topic.topicBytes.length + properties.addedSizeMax
    this.messages = count
    this.batchBytes = frame.bodySize + count * (overhead + rules.batchProperties.size)
    return true
  }

  /** Stores each message of a batch as a record of its own. The acknowledgement follows the last one. */
  private appendBatch(frame: Frame, connection: Connection, held: HeldSend | null): AppendStatus {
    const { pending, request, rules, deps, messages: count } = this
    const { draft } = deps.store
    const topic = request.topic!
    const token = pending.open(connection, frame)
    const offsets: number[] = []
    let bytes = 0
    let status: AppendStatus = APPEND_OK
    for (let at = frame.bodyStart; at < frame.end; ) {
      at = rules.draftEntry(draft, frame, at)
      const last = offsets.length === count - 1 && !frame.isOneway
      status = this.appendDraft(last ? pending : null, token, held, offsets.length)
      if (status !== APPEND_OK) break
      if (offsets.length === 0) pending.setPlace(token, request.queueId, draft.queueOffset, 0)
      offsets.push(draft.physicalOffset)
      bytes += draft.size
      topic.counters.addSize(draft.size)
    }
    deps.stats.batchPut(topic, offsets.length, bytes)
    if (request.dead) deps.stats.sentToDlq += offsets.length
    if (status !== APPEND_OK || frame.isOneway) {
      pending.drop(token)
      return status
    }
    pending.setBatch(token, offsets)
    pending.setUniqKey(token, EMPTY, -1, -1)
    return APPEND_OK
  }

  private refuse(frame: Frame, connection: Connection): void {
    this.count(frame, connection, this.request.code)
    const refusal = { code: this.request.code, remark: this.request.remark }
    this.deps.requests.refused(frame, connection.remoteAddress, refusal)
    if (frame.isOneway || !connection.open) return
    const remark = Buffer.from(this.request.remark)
    const buffer = connection.reserve(emptyReplySizeMax(remark))
    const at = connection.outputEnd
    const { code } = this.request
    const end = writeEmptyReply(buffer, at, frame.serializeType, code, frame.opaque, remark)
    connection.commit(end - at)
  }
}
