import { assert, WordCopier } from '@apogee/base'
import {
  type Frame,
  MessageConst,
  type MessageExt,
  ResponseCode,
  SendReply,
  type SerializeType,
  sendReplySizeMax,
  writeSendReply,
} from '@apogee/protocol'
import type { Connection } from '@apogee/remoting'
import {
  type AckSink,
  isStored,
  NOT_KNOWN,
  NOT_STORED_DISK_FULL,
  STORED,
  STORED_FLUSH_TIMEOUT,
  STORED_NO_SLAVE,
  STORED_SLAVE_TIMEOUT,
} from '@apogee/store'
import type { BrokerStats } from '../stats/broker-stats.ts'
import type { EventTime } from '../stats/event-time.ts'
import type { RequestMetrics } from '../stats/request-metrics.ts'
import { formatRecallHandle } from '../timer/recall-handle.ts'

const EMPTY: Buffer = Buffer.alloc(0)
/** Bytes for a unique key. Java's clients make keys of 32 characters, or 56 with an IPv6 address. */
const KEY_SLOT_SIZE = 64
const FLUSH_TIMEOUT_REMARK = Buffer.from(
  'stored, but the flush to disk was not confirmed within syncFlushTimeout',
)
const SLAVE_TIMEOUT_REMARK = Buffer.from(
  'stored on this broker, but not confirmed by enough replicas within slaveTimeout',
)
const NO_SLAVE_REMARK = Buffer.from('stored only on this broker: too few replicas are in sync')
const DISK_FULL_REMARK = Buffer.from('the disk is full: the message was not stored')
const NOT_KNOWN_REMARK = Buffer.from(
  'replication to a quorum or the flush to disk was not confirmed: it is unknown whether the message is stored',
)
const FAILED_REMARK = Buffer.from('the store failed: it is unknown whether the message is stored')

export interface PendingSendsDeps {
  time: EventTime
  requests: RequestMetrics
  stats: BrokerStats
}

/**
 * Keeps the sends that wait until the store acknowledges their message. They are in parallel arrays with a free list, so
 * that a message in flight costs no object. The token of a send is its index in these arrays. The store passes the token to
 * `stored`, which writes the response directly into the connection's output.
 */
export class PendingSends implements AckSink {
  private readonly connections: (Connection | null)[] = []
  private readonly batches: (number[] | null)[] = []
  private requestCodes = new Int32Array(0)
  private startedMs = new Float64Array(0)
  private opaques = new Int32Array(0)
  private types = new Uint8Array(0)
  private queueIds = new Int32Array(0)
  /** Unique keys, KEY_SLOT_SIZE bytes for each token. Longer keys are rare; they are in `longKeys`. */
  private keys: Uint8Array = EMPTY
  private readonly copier = new WordCopier()
  /** Size of each unique key; −1 for none. */
  private keySizes = new Int32Array(0)
  private readonly longKeys = new Map<number, Buffer>()
  /** TIMER_OUT_MS of messages that wait for their delivery time and can be recalled, and their topics; 0 for others. */
  private outMs = new Float64Array(0)
  private readonly waitingTopics: string[] = []
  private queueOffsets = new Float64Array(0)
  private physicalOffsets = new Float64Array(0)
  private readonly free: number[] = []
  private readonly reply = new SendReply()
  private readonly brokerName: string
  private readonly deps: PendingSendsDeps

  /** `storeHost`: this broker's address and port, as message ids contain them. */
  constructor(
    options: { storeHost: Uint8Array; region: string; traceOn: boolean; brokerName: string },
    deps: PendingSendsDeps,
  ) {
    this.brokerName = options.brokerName
    this.deps = deps
    this.reply.storeHost = options.storeHost
    this.reply.region = Buffer.from(options.region)
    this.reply.traceOn = options.traceOn
  }

  /** Whether the responses tell producers that they may write message traces. */
  set traceOn(traceOn: boolean) {
    this.reply.traceOn = traceOn
  }

  /** How many sends wait at the moment. */
  get size(): number {
    return this.connections.length - this.free.length
  }

  /** Returns a token for a request. The response also needs `placed` and `uniqKey`; call `drop` when there is none. */
  open(connection: Connection, frame: Frame): number {
    const token = this.free.pop() ?? this.addSlot()
    this.connections[token] = connection
    this.requestCodes[token] = frame.code
    this.startedMs[token] = connection.receivedMs
    this.opaques[token] = frame.opaque
    this.types[token] = frame.serializeType
    connection.requestParked()
    return token
  }

  /** Records where the message was stored. */
  setPlace(token: number, queueId: number, queueOffset: number, physicalOffset: number): void {
    this.queueIds[token] = queueId
    this.queueOffsets[token] = queueOffset
    this.physicalOffsets[token] = physicalOffset
    this.batches[token] = null
  }

  /** Copies the message's unique key from [start, end) of `keys`. A `start` of −1 means that there is none. */
  setUniqKey(token: number, keys: Uint8Array, start: number, end: number): void {
    const size = end - start
    if (size > KEY_SLOT_SIZE) {
      this.longKeys.set(token, Buffer.from(keys.subarray(start, end)))
      this.keySizes[token] = size
      return
    }
    this.keySizes[token] = start < 0 ? -1 : size
    this.copier.copy(this.keys, token * KEY_SLOT_SIZE, keys, start, end)
  }

  /** Records that the message waits until after `outMs`, and that its producer gets a handle to recall it. */
  setWaiting(token: number, topic: string, outMs: number): void {
    this.outMs[token] = outMs
    if (outMs > 0) this.waitingTopics[token] = topic
  }

  /**
   * Records the physical offsets of all messages of a batch. The queue offset stays that of the first one, from `setPlace`.
   */
  setBatch(token: number, physicalOffsets: number[]): void {
    this.batches[token] = physicalOffsets
  }

  /** Records the result of the send that has stored `originals`. */
  setOriginals(token: number, topic: string, originals: MessageExt[], isBatch: boolean): void {
    const { physicalOffset, properties, queueId, queueOffset } = originals[0]!
    const realQueueId = Number(properties.get(MessageConst.REAL_QUEUE_ID) ?? queueId)
    const key = Buffer.from(properties.get(MessageConst.UNIQ_KEY) ?? '')
    this.setPlace(token, realQueueId, queueOffset, physicalOffset)
    this.batches[token] = originals.map((one) => one.physicalOffset)
    if (isBatch) return this.setUniqKey(token, EMPTY, -1, -1)
    this.setUniqKey(token, key, 0, key.length)
    this.setWaiting(token, topic, Number(properties.get(MessageConst.TIMER_OUT_MS) ?? 0))
  }

  /** Releases a token without a response, because the message was refused or came as a oneway request. */
  drop(token: number): void {
    this.connections[token]!.requestFinished()
    this.release(token)
  }

  stored(token: number, outcome: number): void {
    const connection = this.connections[token]
    assert(connection !== null && connection !== undefined, 'acknowledged twice', token)
    connection.requestFinished()
    const { reply } = this
    reply.code = CODES[outcome] ?? ResponseCode.SYSTEM_ERROR
    reply.remark = outcome === STORED ? null : (REMARKS[outcome] ?? FAILED_REMARK)
    if (connection.open) this.write(connection, token)
    this.count(token, outcome)
    this.release(token)
  }

  private count(token: number, outcome: number): void {
    const { requests, stats, time } = this.deps
    const micros = (time.nowMs() - this.startedMs[token]!) * 1000
    requests.requestDone(this.requestCodes[token]!, this.reply.code, micros)
    if (!isStored(outcome)) stats.putFailed++
  }

  private write(connection: Connection, token: number): void {
    const { reply } = this
    reply.opaque = this.opaques[token]!
    reply.queueId = this.queueIds[token]!
    reply.queueOffset = this.queueOffsets[token]!
    this.writeOffsets(token)
    this.writeKey(token)
    reply.recallHandle = this.outMs[token]! > 0 ? this.recallHandle(token) : null
    const buffer = connection.reserve(sendReplySizeMax(reply))
    const at = connection.outputEnd
    const end = writeSendReply(buffer, at, this.types[token] as SerializeType, reply)
    connection.commit(end - at)
  }

  private writeKey(token: number): void {
    const { reply } = this
    const size = this.keySizes[token]!
    const long = size > KEY_SLOT_SIZE
    const start = long ? 0 : token * KEY_SLOT_SIZE
    reply.transactionId = long ? this.longKeys.get(token)! : this.keys
    reply.transactionIdStart = size < 0 ? -1 : start
    reply.transactionIdEnd = start + size
  }

  /** Call this after `writeKey`. */
  private recallHandle(token: number): Uint8Array {
    const { transactionId, transactionIdEnd, transactionIdStart } = this.reply
    const uniqKey = Buffer.from(transactionId.buffer, transactionId.byteOffset).toString(
      'utf8',
      transactionIdStart,
      transactionIdEnd,
    )
    const { brokerName } = this
    const topic = this.waitingTopics[token]!
    return Buffer.from(
      formatRecallHandle({ topic, brokerName, outMs: this.outMs[token]!, uniqKey }),
    )
  }

  private writeOffsets(token: number): void {
    const batch = this.batches[token]
    const { physicalOffsets } = this.reply
    if (batch === null || batch === undefined) {
      this.reply.messageCount = 1
      physicalOffsets[0] = this.physicalOffsets[token]!
      return
    }
    this.reply.messageCount = batch.length
    for (let i = 0; i < batch.length; i++) physicalOffsets[i] = batch[i]!
  }

  private release(token: number): void {
    this.connections[token] = null
    this.batches[token] = null
    if (this.keySizes[token]! > KEY_SLOT_SIZE) this.longKeys.delete(token)
    if (this.outMs[token]! > 0) this.waitingTopics[token] = ''
    this.outMs[token] = 0
    this.free.push(token)
  }

  private addSlot(): number {
    const token = this.connections.length
    this.connections.push(null)
    this.batches.push(null)
    if (token >= this.opaques.length) this.grow(Math.max(256, token * 2))
    return token
  }

  private grow(size: number): void {
    this.requestCodes = copyInto(new Int32Array(size), this.requestCodes)
    this.startedMs = copyInto(new Float64Array(size), this.startedMs)
    this.opaques = copyInto(new Int32Array(size), this.opaques)
    this.types = copyInto(new Uint8Array(size), this.types)
    this.queueIds = copyInto(new Int32Array(size), this.queueIds)
    this.keys = copyInto(new Uint8Array(size * KEY_SLOT_SIZE), this.keys)
    this.keySizes = copyInto(new Int32Array(size), this.keySizes)
    this.outMs = copyInto(new Float64Array(size), this.outMs)
    this.queueOffsets = copyInto(new Float64Array(size), this.queueOffsets)
    this.physicalOffsets = copyInto(new Float64Array(size), this.physicalOffsets)
  }
}

const CODES: Record<number, number> = {
  [STORED]: ResponseCode.SUCCESS,
  [STORED_FLUSH_TIMEOUT]: ResponseCode.FLUSH_DISK_TIMEOUT,
  [STORED_SLAVE_TIMEOUT]: ResponseCode.FLUSH_SLAVE_TIMEOUT,
  [STORED_NO_SLAVE]: ResponseCode.SLAVE_NOT_AVAILABLE,
  [NOT_STORED_DISK_FULL]: ResponseCode.SERVICE_NOT_AVAILABLE,
  // Clients send the message again, to another broker when there is one.
  [NOT_KNOWN]: ResponseCode.SERVICE_NOT_AVAILABLE,
}

const REMARKS: Record<number, Buffer> = {
  [STORED_FLUSH_TIMEOUT]: FLUSH_TIMEOUT_REMARK,
  [STORED_SLAVE_TIMEOUT]: SLAVE_TIMEOUT_REMARK,
  [STORED_NO_SLAVE]: NO_SLAVE_REMARK,
  [NOT_STORED_DISK_FULL]: DISK_FULL_REMARK,
  [NOT_KNOWN]: NOT_KNOWN_REMARK,
}

function copyInto<T extends Int32Array | Uint8Array | Float64Array>(into: T, from: T): T {
  into.set(from as never)
  return into
}
