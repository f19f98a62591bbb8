import {
  encodeHeader,
  isRetryTopic,
  POP_ORDER_REVIVE_QUEUE,
  PopLiteMessageResponseHeader,
  type PopMessageRequestHeader,
  PopMessageResponseHeader,
  PopTopicKind,
  popTopicKindOf,
  VersionGate,
} from '@apogee/protocol'
import type { CheckPoint } from '../core/check-point.ts'
import { asLite, asNormal, type Delivered, liteCountInfo, orderCountInfo } from './pop-body.ts'
import type { PopSource } from './pop-source.ts'

/** Writes the body and the header fields of the answer to one request for messages by POP. */
export class PopAnswer {
  private readonly source: PopSource
  private readonly header: PopMessageRequestHeader
  private readonly version: number
  private readonly isLite: boolean

  constructor(
    source: PopSource,
    header: PopMessageRequestHeader,
    version: number,
    isLite: boolean,
  ) {
    this.source = source
    this.header = header
    this.version = version
    this.isLite = isLite
  }

  body(pieces: readonly (Delivered & { readonly body: Buffer })[]): Buffer {
    const { brokerName, popResponseReturnActualRetryTopic } = this.source.config.values
    const { order, topic } = this.header
    const bodies = pieces.map(({ body, point }) => {
      if (this.isLite) return asLite(body, topic, point)
      // Clients find the attempts of an ordered message by the topic in its record.
      const isPlain = popResponseReturnActualRetryTopic || order || !isRetryTopic(point.queue.topic)
      return isPlain ? body : asNormal(body, topic, point, brokerName, this.kindOf(point))
    })
    return bodies.length === 1 ? bodies[0]! : Buffer.concat(bodies)
  }

  /** `restNum` is the number of messages that the request has left in its queues. */
  fields(pieces: readonly Delivered[], popTime: number, restNum: number): Map<string, string> {
    const { consumerGroup, invisibleTime, order } = this.header
    if (this.isLite) {
      return encodeHeader(PopLiteMessageResponseHeader, {
        popTime,
        invisibleTime,
        reviveQid: POP_ORDER_REVIVE_QUEUE,
        orderCountInfo: liteCountInfo(pieces),
      })
    }
    let startOffsetInfo = ''
    let msgOffsetInfo = ''
    for (const { offsets, point } of pieces) {
      const separator = startOffsetInfo === '' ? '' : ';'
      const place = `${this.kindOf(point)} ${point.queue.queueId}`
      startOffsetInfo += `${separator}${place} ${point.startOffset}`
      msgOffsetInfo += `${separator}${place} ${offsets.join(',')}`
    }
    return encodeHeader(PopMessageResponseHeader, {
      popTime,
      invisibleTime,
      reviveQid: order ? POP_ORDER_REVIVE_QUEUE : this.source.deps.reviveLog.queueOf(consumerGroup),
      restNum,
      startOffsetInfo,
      msgOffsetInfo,
      orderCountInfo: order ? orderCountInfo(pieces, (point) => this.kindOf(point)) : null,
    })
  }

  /** Older clients know only `%RETRY%group_topic`. The Acknowledger finds their messages under that name, too. */
  private kindOf({ queue }: CheckPoint): PopTopicKind {
    const kind = popTopicKindOf(queue.topic)
    const isOld = this.version < VersionGate.POP_RETRY_TOPIC_V2
    return isOld && kind === PopTopicKind.RETRY_V2 ? PopTopicKind.RETRY : kind
  }
}
