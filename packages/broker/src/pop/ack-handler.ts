import { InternedText } from '@apogee/base'
import type { Clock } from '@apogee/env'
import {
  AckFields,
  decodeAck,
  emptyReplySizeMax,
  type Frame,
  liteQueueOf,
  RequestCode,
  ResponseCode,
  type SerializeType,
  writeEmptyReply,
} from '@apogee/protocol'
import { type Answer, type Connection, type FrameHandler, refuse } from '@apogee/remoting'
import { AT_MASTER } from '../config/at-master.ts'
import { TO_USE_RECEIPT } from '../rights/request-needs.ts'
import type { RequestMetrics } from '../stats/request-metrics.ts'
import type { PopParts, PopService } from './pop-service.ts'

const EMPTY: Buffer = Buffer.alloc(0)

export interface AckHandlerDeps {
  pop: PopService
  clock: Clock
  requests: RequestMetrics
}

/** ACK_MESSAGE (200051), which consumers send for each message. */
export function ackHandler(deps: AckHandlerDeps): FrameHandler {
  const acks = new AckRequests(deps)
  return {
    code: RequestCode.ACK_MESSAGE,
    lane: 'ack',
    access: TO_USE_RECEIPT,
    masterOnly: AT_MASTER.pop,
    forwarded: true,
    handleFrame: (frame, connection) => acks.handle(frame, connection),
  }
}

class AckRequests {
  private readonly deps: AckHandlerDeps
  private readonly fields = new AckFields()
  private readonly names = new InternedText()

  constructor(deps: AckHandlerDeps) {
    this.deps = deps
  }

  handle(frame: Frame, connection: Connection): void {
    const { fields, names } = this
    const { isOneway, opaque, serializeType } = frame
    const problem = decodeAck(frame, fields)
    if (problem !== null) {
      const remark = `[${problem.code}] ${problem.detail}`
      const refusal = refuse(ResponseCode.MESSAGE_ILLEGAL, remark)
      this.deps.requests.refused(frame, connection.remoteAddress, refusal)
      return this.reply(connection, isOneway, opaque, serializeType, refusal)
    }
    const { buffer, consumerGroupEnd, consumerGroupStart, topicEnd, topicStart } = fields
    let topic = names.at(buffer, topicStart, topicEnd)
    const { liteTopicEnd, liteTopicStart } = fields
    if (liteTopicEnd > liteTopicStart) {
      topic = liteQueueOf(topic, buffer.toString('latin1', liteTopicStart, liteTopicEnd))
    }
    const group = names.at(buffer, consumerGroupStart, consumerGroupEnd)
    fields.buffer = EMPTY
    const ready = this.deps.pop.ready
    if (ready !== null) {
      const refusal = ready.acknowledger.ack(topic, group, fields)
      if (refusal !== null) this.deps.requests.refused(frame, connection.remoteAddress, refusal)
      return this.reply(connection, isOneway, opaque, serializeType, refusal)
    }
    // The request waits until the broker has read from the log what is in flight. Later requests overwrite `fields`
    // meanwhile.
    const kept = Object.assign(new AckFields(), fields)
    this.deps.pop.whenReady((refusal, parts: PopParts) => {
      const answer = refusal ?? parts.acknowledger.ack(topic, group, kept)
      if (answer !== null) {
        const peer = connection.remoteAddress
        this.deps.requests.consumerRefused(RequestCode.ACK_MESSAGE, group, topic, peer, answer)
      }
      this.reply(connection, isOneway, opaque, serializeType, answer)
    })
  }

  /** `refusal` is null on success. */
  private reply(
    connection: Connection,
    isOneway: boolean,
    opaque: number,
    type: SerializeType,
    refusal: Answer | null,
  ): void {
    const { clock, requests } = this.deps
    const code = refusal === null ? ResponseCode.SUCCESS : refusal.code
    const micros = (clock.monotonicMs() - connection.receivedMs) * 1000
    requests.requestDone(RequestCode.ACK_MESSAGE, code, micros, false)
    if (isOneway || !connection.open) return
    if (refusal !== null) return connection.answer(opaque, type, refusal)
    const buffer = connection.reserve(emptyReplySizeMax(null))
    const at = connection.outputEnd
    connection.commit(writeEmptyReply(buffer, at, type, code, opaque, null) - at)
  }
}
