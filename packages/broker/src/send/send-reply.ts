import {
  type ExtFields,
  encodeHeader,
  formatHost,
  formatOffsetMsgId,
  formatProperties,
  type HeaderInput,
  type Host,
  MessageConst,
  MessageSysFlag,
  parseProperties,
  ReplyMessageRequestHeader,
  RequestCode,
  ResponseCode,
  replyTopicOf,
  SendMessageRequestHeader,
  SendMessageRequestHeaderV2,
  SendMessageResponseHeader,
} from '@apogee/protocol'
import {
  Action,
  type Answer,
  type Caller,
  type Connection,
  type Handler,
  handler,
  type Request,
} from '@apogee/remoting'
import type { MessageStore } from '@apogee/store'
import { AT_MASTER } from '../config/at-master.ts'
import { appendDraft } from '../redelivery/stored-appends.ts'
import { TO_SEND } from '../rights/request-needs.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import { ReplyRouter, type ReplyRouterDeps } from './reply-router.ts'
import { SendRequest, type SendServices } from './send-request.ts'

export interface SendReplyDeps extends SendServices, ReplyRouterDeps {
  store: MessageStore
  stats: BrokerStats
  /** This broker's address and port, as message ids contain them. */
  storeHost: Host
}

type ReplyHeader = Omit<SendMessageRequestHeader, 'brokerName'>

/**
 * SEND_REPLY_MESSAGE (324), SEND_REPLY_MESSAGE_V2 (325): the reply to a request message. It is passed on at once to the
 * producer that has sent the request, which the property REPLY_TO_CLIENT names, by PUSH_REPLY_MESSAGE_TO_CLIENT (326). It
 * is also stored, unless storeReplyMessageEnable=false. The sender is answered once the requester has the reply. Java:
 * ReplyMessageProcessor.
 */
export function sendReplyHandlers(deps: SendReplyDeps): Handler[] {
  const router = new ReplyRouter(deps)
  const sender = new ReplySender(deps, router)
  return [
    router.handler(),
    handler({
      code: RequestCode.SEND_REPLY_MESSAGE,
      lane: 'send',
      access: TO_SEND,
      masterOnly: AT_MASTER.send,
      forwarded: true,
      header: SendMessageRequestHeader,
      handle: (request) => sender.handle(request, request.header),
    }),
    handler({
      code: RequestCode.SEND_REPLY_MESSAGE_V2,
      lane: 'send',
      access: TO_SEND,
      masterOnly: AT_MASTER.send,
      forwarded: true,
      header: SendMessageRequestHeaderV2,
      handle: (request) => sender.handle(request, request.header),
    }),
  ]
}

class ReplySender {
  private readonly deps: SendReplyDeps
  private readonly request: SendRequest
  private readonly router: ReplyRouter

  constructor(deps: SendReplyDeps, router: ReplyRouter) {
    this.router = router
    this.deps = deps
    this.request = new SendRequest(deps)
  }

  async handle(
    { body, caller, connection, version }: Request<unknown>,
    header: ReplyHeader,
  ): Promise<Answer> {
    const refusal = this.refusalToReply(caller, header.topic)
    if (refusal !== null) return refusal
    const { request } = this
    fill(request, header)
    if (!request.check(version, connection.remoteAddress)) {
      return this.answer(request.code, request.remark)
    }
    const { queueId } = request
    const properties = parseProperties(header.properties ?? '')
    const storing = this.store(header, properties, body, connection)
    const problem = await this.push(header, properties, body, connection)
    const stored = await storing
    const place = {
      // Java's clients fail when there is no message id.
      msgId: stored?.msgId ?? '0',
      queueId,
      queueOffset: stored?.queueOffset ?? 0,
    }
    if (problem === null) return this.answer(ResponseCode.SUCCESS, null, place)
    return this.answer(ResponseCode.SYSTEM_ERROR, problem, place)
  }

  /** A reply can go to any client, so the right to an ordinary topic is not enough. A namespace has its own reply topic. */
  private refusalToReply(caller: Caller, topic: string): Answer | null {
    const replyTopic = replyTopicOf(this.deps.config.values.brokerClusterName)
    return topic.endsWith(`%${replyTopic}`) ? null : caller.refusal('Topic', replyTopic, Action.Pub)
  }

  /** Passes the reply on to the requester. Returns null when the requester has it, else the reason why not. */
  private push(
    header: ReplyHeader,
    properties: ReadonlyMap<string, string>,
    body: Buffer,
    from: Connection,
  ): Promise<string | null> | string {
    const { clock, storeHost } = this.deps
    const clientId = properties.get(MessageConst.MESSAGE_REPLY_TO_CLIENT)
    if (clientId === undefined) {
      return `reply message properties[${MessageConst.MESSAGE_REPLY_TO_CLIENT}] is null`
    }
    const nowMs = clock.wallMs()
    const pushed = new Map(properties).set(MessageConst.PUSH_REPLY_TIME, String(nowMs))
    const fields = encodeHeader(ReplyMessageRequestHeader, {
      ...pushedFields(header),
      properties: formatProperties(pushed),
      bornHost: from.remoteAddress,
      storeHost: formatHost(storeHost),
      storeTimestamp: nowMs,
    })
    return this.router.push(clientId, fields, body)
  }

  /**
   * Stores the reply. Returns null when replies are not stored, or when the store refuses this one: the reply succeeds
   * anyway if the requester gets it.
   */
  private async store(
    header: ReplyHeader,
    properties: Map<string, string>,
    body: Buffer,
    from: Connection,
  ): Promise<{ msgId: string; queueOffset: number } | null> {
    const { config, stats, store, storeHost } = this.deps
    if (!config.values.storeReplyMessageEnable) return null
    const { topic, queueId } = this.request
    const text = Buffer.from(formatProperties(properties), 'utf8')
    const { draft } = store
    draft.topic = topic!.topicName
    draft.topicBytes = topic!.topicBytes
    draft.queueId = queueId
    draft.flag = header.flag
    draft.sysFlag = header.sysFlag & ~MessageSysFlag.TRANSACTION_MASK
    draft.bornTimestamp = header.bornTimestamp
    draft.bornHost = from.remoteHost
    draft.bornPort = from.remotePort
    draft.reconsumeTimes = header.reconsumeTimes ?? 0
    draft.preparedTransactionOffset = 0
    draft.setBody(body)
    draft.setProperties(text)
    draft.waitStore = properties.get(MessageConst.WAIT_STORE_MSG_OK) !== 'false'
    const { isStored, physicalOffset, queueOffset, size } = await appendDraft(store)
    if (!isStored) {
      stats.putFailed++
      return null
    }
    stats.messagePut(topic!, size)
    return { msgId: formatOffsetMsgId(storeHost, physicalOffset), queueOffset }
  }

  private answer(
    code: number,
    remark: string | null,
    place?: HeaderInput<typeof SendMessageResponseHeader>,
  ): Answer {
    const { regionId, traceOn } = this.deps.config.values
    const fields: ExtFields =
      place === undefined ? new Map() : encodeHeader(SendMessageResponseHeader, place)
    fields.set(MessageConst.MSG_REGION, regionId)
    fields.set(MessageConst.TRACE_SWITCH, String(traceOn))
    return remark === null ? { code, fields } : { code, remark, fields }
  }
}

/** Fills in the fields that the checks of sends read. They expect texts as positions in a buffer. */
function fill({ fields }: SendRequest, header: ReplyHeader): void {
  const topic = Buffer.from(header.topic)
  fields.buffer = Buffer.concat([topic, Buffer.from(header.defaultTopic)])
  fields.topicStart = 0
  fields.topicEnd = topic.length
  fields.defaultTopicStart = topic.length
  fields.defaultTopicEnd = fields.buffer.length
  fields.defaultTopicQueueNums = header.defaultTopicQueueNums
  fields.queueId = header.queueId
  fields.sysFlag = header.sysFlag
  fields.bornTimestamp = header.bornTimestamp
  fields.flag = header.flag
  fields.reconsumeTimes = header.reconsumeTimes ?? 0
  fields.maxReconsumeTimes = header.maxReconsumeTimes ?? -1
  fields.unitMode = header.unitMode ?? false
}

/** The fields of the reply's header that the requester gets unchanged. */
function pushedFields(
  header: ReplyHeader,
): Omit<ReplyMessageRequestHeader, 'properties' | 'bornHost' | 'storeHost' | 'storeTimestamp'> {
  return {
    producerGroup: header.producerGroup,
    topic: header.topic,
    defaultTopic: header.defaultTopic,
    defaultTopicQueueNums: header.defaultTopicQueueNums,
    queueId: header.queueId,
    sysFlag: header.sysFlag,
    bornTimestamp: header.bornTimestamp,
    flag: header.flag,
    reconsumeTimes: header.reconsumeTimes,
    unitMode: header.unitMode ?? false,
  }
}
