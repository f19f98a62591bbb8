import { isMalformed } from '@apogee/base'
import type { Clock } from '@apogee/env'
import {
  AS_STORED_FIELD,
  type ClientTraits,
  clientTraits,
  type Frame,
  LanguageCode,
  PopMessageRequestHeader,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import {
  type Answer,
  type Connection,
  type FrameHandler,
  refuse,
  UNCHECKED_CALLER,
} from '@apogee/remoting'
import { AT_MASTER } from '../../config/at-master.ts'
import { TO_CONSUME } from '../../rights/request-needs.ts'
import { POINT_MESSAGES_MAX } from '../core/check-point.ts'
import { headerOf, illegalInvisibleTime, isInvisibleTime, refusalToRead } from '../pop-checks.ts'
import type { PopSource } from './pop-source.ts'
import { PopTask } from './pop-task.ts'

/** Checks requests for messages by POP, and starts them. Java: PopMessageProcessor. */
export class PopReceiver {
  private readonly source: PopSource

  constructor(source: PopSource) {
    this.source = source
  }

  /**
   * Starts a request whose fields are given. The connection must count it as unanswered already. The first request of a
   * group is not started: the caller repeats it after the returned promise.
   */
  receive(
    header: PopMessageRequestHeader,
    connection: Connection,
    request: PopTask['request'],
    liteSections: PopTask['liteSections'] = null,
  ): Promise<void> | null {
    const refusal = this.refusalOf(header)
    const confirming = refusal
      ? null
      : this.source.deps.offsets.confirmStart(header.consumerGroup, header.topic)
    if (confirming !== null) return confirming
    const subscription =
      refusal === null
        ? this.source.deps.subscriptions.fromRequest(
            header.consumerGroup,
            header.topic,
            header.exp,
            header.expType,
            0,
          )
        : null
    if (subscription !== null) {
      subscription.counters.poppedMs = request.startedMs
      const { source } = this
      const task = new PopTask(source, header, subscription, connection, request, liteSections)
      task.run()
      return null
    }
    const { code, remark } = this.source.deps.subscriptions
    const answer = refusal ?? { code, remark }
    connection.requestFinished()
    connection.answer(request.opaque, request.type, answer)
    const { consumerGroup, topic } = header
    const { requests } = this.source.deps
    requests.consumerRefused(
      RequestCode.POP_MESSAGE,
      consumerGroup,
      topic,
      connection.remoteAddress,
      answer,
    )
    this.source.done(RequestCode.POP_MESSAGE, answer.code, request.startedMs, false)
    return null
  }

  private refusalOf(header: PopMessageRequestHeader): Answer | null {
    const { invisibleTime, maxMsgNums } = header
    if (maxMsgNums > POINT_MESSAGES_MAX) {
      const remark = `the broker[${this.source.config.values.brokerIP1}] pop message's num is greater than 32`
      return refuse(ResponseCode.INVALID_PARAMETER, remark)
    }
    if (!isInvisibleTime(invisibleTime)) return illegalInvisibleTime(invisibleTime)
    return refusalToRead(this.source.deps, header)
  }
}

/** The part of PopService that receives messages. */
interface Receiving {
  readonly parts: { readonly receiver: PopReceiver }
  /** Calls back with null when messages can be received, or with a refusal. */
  readonly whenReady: (done: (refusal: Answer | null) => void) => void
}

/** POP_MESSAGE (200050). */
export function popHandler(pop: Receiving, clock: Clock): FrameHandler {
  return {
    code: RequestCode.POP_MESSAGE,
    lane: 'pull',
    access: TO_CONSUME,
    masterOnly: AT_MASTER.pop,
    mainPortOnly: true,
    handleFrame: (frame: Frame, connection: Connection, caller = UNCHECKED_CALLER) => {
      if (frame.isOneway) return
      const { opaque, serializeType: type, version } = frame
      const header = headerOf(PopMessageRequestHeader, frame)
      if ('refusal' in header) return connection.answer(opaque, type, header.refusal)
      const traits = traitsOf(frame)
      const request = { opaque, type, version, traits, caller, startedMs: clock.monotonicMs() }
      receiveWhenReady(pop, header.value, connection, request)
    },
  }
}

/** A proxy identifies itself as Java, but decodes every record format. */
export const PROXY_TRAITS: ClientTraits = clientTraits(LanguageCode.OTHER, 0)

function traitsOf(frame: Frame): ClientTraits {
  const fields = frame.fields()
  const isProxy = !isMalformed(fields) && fields.has(AS_STORED_FIELD)
  return isProxy ? PROXY_TRAITS : clientTraits(frame.language, frame.version)
}

/** Starts a request as soon as messages can be received. The connection counts it as unanswered from now on. */
export function receiveWhenReady(
  pop: Receiving,
  header: PopMessageRequestHeader,
  connection: Connection,
  request: PopTask['request'],
  liteSections: PopTask['liteSections'] = null,
): void {
  connection.requestParked()
  const ready = (refusal: Answer | null): void => {
    if (refusal === null) {
      const confirming = pop.parts.receiver.receive(header, connection, request, liteSections)
      return void confirming?.then(() => pop.whenReady(ready))
    }
    connection.requestFinished()
    connection.answer(request.opaque, request.type, refusal)
  }
  pop.whenReady(ready)
}
