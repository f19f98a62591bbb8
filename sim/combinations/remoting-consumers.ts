// Sends the requests of Apache's Java and Go consumers, each as the only member of its group.
import { inflateSync } from 'node:zlib'
import { Breach } from '@apogee/base/testing/breach'
import { ackHeader, messagesOf, popFields, poppedFrom } from '@apogee/broker/testing'
import {
  type MessageExt,
  MessageSysFlag,
  offsetMsgIdOf,
  PullSysFlag,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import type { Response } from '@apogee/remoting'
import {
  type ClientProcess,
  type Consumer,
  type ConsumerSettings,
  INVISIBLE_MS,
  POLL_MS,
} from './client-process.ts'
import { QUEUES } from './dimensions.ts'
import { type Language, Link, requestOf } from './link.ts'
import { type Received, sendToRetryTopic } from './remoting-producer.ts'

const COMMIT_MS = 5000
/** The shortest backoff of any consumer. */
export const ORDERED_RETRY_MS = 1000
/** A message that could not be sent back is handled again after this time. */
const LOCAL_RETRY_MS = 5000
const POP_RETRY_MS = [10_000, 30_000, 60_000] as const
const FROM = {
  first: 'CONSUME_FROM_FIRST_OFFSET',
  last: 'CONSUME_FROM_LAST_OFFSET',
  timestamp: 'CONSUME_FROM_TIMESTAMP',
} as const
const { PULL_NOT_FOUND, PULL_OFFSET_MOVED, PULL_RETRY_IMMEDIATELY, SUCCESS } = ResponseCode
const PULLED = new Set<number>([SUCCESS, PULL_NOT_FOUND, PULL_RETRY_IMMEDIATELY, PULL_OFFSET_MOVED])

interface Queue {
  readonly topic: string
  readonly queueId: number
  /** The offset of the next pull. */
  next: number
  /** The offset to commit, or -1. */
  consumed: number
  isCommitDue: boolean
}

/** A push consumer, concurrent or ordered, or Java's lite pull consumer. */
export class PullingConsumer implements Consumer {
  private readonly link: Link
  private readonly settings: ConsumerSettings
  private readonly isLite: boolean
  private readonly subVersion: number
  private readonly queues: Queue[]
  private readonly handling = new Set<Promise<void>>()
  private isStopping = false

  constructor(process: ClientProcess, language: Language, settings: ConsumerSettings) {
    const { group, topic } = settings
    this.settings = settings
    this.isLite = settings.consumer === 'lite-pull'
    this.subVersion = process.nowMs
    this.link = linkOf(process, language, settings)
    const queue = (name: string, queueId: number): Queue => {
      return { topic: name, queueId, next: 0, consumed: -1, isCommitDue: false }
    }
    const length = topic.startsWith('%DLQ%') ? 1 : QUEUES
    this.queues = Array.from({ length }, (_, queueId) => queue(topic, queueId))
    if (!this.isLite) this.queues.push(queue(`%RETRY%${group}`, 0))
  }

  async start(): Promise<void> {
    await this.link.start()
    for (const queue of this.queues) await this.locate(queue)
    for (const queue of this.queues) this.link.process.spawn(this.read(queue))
  }

  async shutDown(): Promise<void> {
    this.isStopping = true
    await Promise.all(this.handling)
    for (const queue of this.queues) this.commit(queue)
    await this.link.process.sleep(100)
    this.link.process.kill()
  }

  /** Takes the committed offset. Without one, the client applies the starting position itself. */
  private async locate(queue: Queue): Promise<void> {
    const { from, group: consumerGroup, timestampMs: timestamp } = this.settings
    const { queueId, topic } = queue
    const ask = (code: number, more: object): Promise<Response> =>
      this.link.poll(requestOf(code, { topic, queueId, ...more }))
    const known = await ask(RequestCode.QUERY_CONSUMER_OFFSET, { consumerGroup })
    if (known.code !== ResponseCode.QUERY_NOT_FOUND) {
      queue.next = offsetOf(known)
      return this.advance(queue, queue.next)
    }
    const isRetry = topic.startsWith('%RETRY%')
    if (from === 'first' || (from === 'last' && isRetry)) queue.next = 0
    else if (from === 'last' || isRetry)
      queue.next = offsetOf(await ask(RequestCode.GET_MAX_OFFSET, {}))
    else queue.next = offsetOf(await ask(RequestCode.SEARCH_OFFSET_BY_TIMESTAMP, { timestamp }))
  }

  private async read(queue: Queue): Promise<void> {
    for (let failures = 0; ; ) {
      const response = await this.link.poll(this.pullRequest(queue))
      if (this.isStopping) return
      const { code, fields } = response
      if (!PULLED.has(code)) {
        // A restarted broker knows the subscription only after the next heartbeat.
        if (++failures > 20) throw new Breach(`refused: a pull: ${code} ${response.remark}`)
        await this.link.process.sleep(500)
        continue
      }
      failures = 0
      queue.next = Number(fields.get('nextBeginOffset'))
      if (code === SUCCESS) {
        const handled = this.consume(queue, response)
        this.handling.add(handled)
        await handled
        this.handling.delete(handled)
      } else if (this.isLite) continue
      else if (code === PULL_OFFSET_MOVED) await this.move(queue)
      else this.advance(queue, queue.next)
    }
  }

  private pullRequest({ consumed, next, queueId, topic }: Queue) {
    const { filter, group } = this.settings
    const { COMMIT_OFFSET, LITE_PULL, SUBSCRIPTION, SUSPEND } = PullSysFlag
    const isGo = this.link.language === 'go'
    const isTag = filter.type === 'TAG' || topic.startsWith('%RETRY%')
    const ofLite = {
      sysFlag: SUSPEND | SUBSCRIPTION | LITE_PULL,
      commitOffset: 0,
      subscription: filter.expression,
    }
    const ofPush = { sysFlag: SUSPEND | (consumed > 0 ? COMMIT_OFFSET : 0), commitOffset: consumed }
    return requestOf(RequestCode.PULL_MESSAGE, {
      consumerGroup: group,
      topic,
      queueId,
      queueOffset: next,
      maxMsgNums: this.isLite ? 10 : 32,
      suspendTimeoutMillis: POLL_MS,
      // Go's push consumer states these two wrongly for an SQL filter.
      expressionType: isGo || isTag ? 'TAG' : filter.type,
      subVersion: isGo || (this.isLite && isTag) ? 0 : this.subVersion,
      ...(this.isLite ? ofLite : ofPush),
    })
  }

  /** A push consumer commits the offset that the broker has named, drops the queue, and takes it again. */
  private async move(queue: Queue): Promise<void> {
    queue.consumed = queue.next
    this.commit(queue)
    queue.consumed = -1
    await this.link.process.sleep(100)
    await this.locate(queue)
  }

  private async consume(queue: Queue, response: Response): Promise<void> {
    const { language, process } = this.link
    const { consumer, handle } = this.settings
    const isRetry = queue.topic.startsWith('%RETRY%')
    for (const record of messagesOf(response)) {
      if (!isRetry && !hasTag(this.settings, record)) continue
      const message = receivedOf(record)
      const { properties } = message
      properties.set('MIN_OFFSET', response.fields.get('minOffset')!)
      properties.set('MAX_OFFSET', response.fields.get('maxOffset')!)
      if (isRetry) message.topic = properties.get('RETRY_TOPIC') ?? message.topic
      // Go looks up the handler by this topic, and fails a message for which it has none.
      const hasHandler = language === 'java' || message.topic === this.settings.topic
      for (;;) {
        if (consumer === 'push' || language === 'go')
          properties.set('CONSUME_START_TIME', String(process.nowMs))
        if (hasHandler && (await handle(message, message.reconsumeTimes))) break
        if (await this.sendBack(message, record)) break
        message.reconsumeTimes++
        await process.sleep(consumer === 'ordered' ? ORDERED_RETRY_MS : LOCAL_RETRY_MS)
      }
      this.advance(queue, record.queueOffset + 1)
    }
  }

  /** Resolves to false if the message stays in the client, for another attempt. */
  private async sendBack(message: Received, record: MessageExt): Promise<boolean> {
    const { link } = this
    const { consumer, group, retriesMax, usesFallback } = this.settings
    const isOrdered = consumer === 'ordered'
    const isJava = link.language === 'java'
    if (isOrdered && message.reconsumeTimes < retriesMax + (isJava ? 0 : 1)) return false
    if (usesFallback !== true && !(isOrdered && isJava)) {
      const request = requestOf(RequestCode.CONSUMER_SEND_MSG_BACK, {
        group,
        offset: record.physicalOffset,
        delayLevel: isOrdered ? -1 : 0,
        originTopic: message.topic,
        originMsgId: message.id,
        maxReconsumeTimes: retriesMax,
      })
      if ((await link.ask(request)).code === SUCCESS) return true
    }
    return (await sendToRetryTopic(link, group, message, retriesMax)).code === SUCCESS
  }

  /** The clients commit every 5 s. This one omits the commits that change nothing. */
  private advance(queue: Queue, offset: number): void {
    if (offset <= queue.consumed) return
    queue.consumed = offset
    if (queue.isCommitDue) return
    queue.isCommitDue = true
    const { env, owner } = this.link.process
    env.clock.after(owner!.draw(COMMIT_MS), () => this.commit(queue))
  }

  private commit(queue: Queue): void {
    const { consumed: commitOffset, queueId, topic } = queue
    queue.isCommitDue = false
    if (commitOffset < 0) return
    const header = { consumerGroup: this.settings.group, topic, queueId, commitOffset }
    this.link.oneway(requestOf(RequestCode.UPDATE_CONSUMER_OFFSET, header))
  }
}

/** Java's push consumer in a group whose mode is POP. */
export class PopConsumer implements Consumer {
  private readonly link: Link
  private readonly settings: ConsumerSettings

  constructor(process: ClientProcess, settings: ConsumerSettings) {
    this.settings = settings
    this.link = linkOf(process, 'java', settings)
  }

  async start(): Promise<void> {
    await this.link.start()
    this.link.process.spawn(this.read())
  }

  private async read(): Promise<never> {
    const { link, settings } = this
    const { filter, group, topic } = settings
    for (;;) {
      const fields = popFields({
        consumerGroup: group,
        topic,
        invisibleTime: INVISIBLE_MS,
        pollTime: POLL_MS,
        bornTime: link.process.nowMs,
        initMode: settings.from === 'first' ? 0 : 1,
        expType: filter.type,
        exp: filter.expression,
      })
      const response = await link.poll({ code: RequestCode.POP_MESSAGE, fields })
      if (response.code !== SUCCESS && response.code !== ResponseCode.POLLING_TIMEOUT)
        throw new Breach(`refused: a POP request: ${response.code} ${response.remark}`)
      for (const popped of poppedFrom(response, topic)) {
        const message = receivedOf(popped.message)
        const { properties, reconsumeTimes } = message
        properties.set('POP_CK', popped.extraInfo)
        if (!properties.has('1ST_POP_TIME'))
          properties.set('1ST_POP_TIME', response.fields.get('popTime')!)
        properties.set('CONSUME_START_TIME', String(link.process.nowMs))
        const isDone =
          !hasTag(settings, popped.message) || (await settings.handle(message, reconsumeTimes))
        const receipt = ackHeader(popped, group)
        const invisibleTime = POP_RETRY_MS[Math.min(reconsumeTimes, POP_RETRY_MS.length - 1)]
        // The client only logs a failure of these requests.
        await link.ask(
          isDone
            ? requestOf(RequestCode.ACK_MESSAGE, receipt)
            : requestOf(RequestCode.CHANGE_MESSAGE_INVISIBLETIME, { ...receipt, invisibleTime }),
        )
      }
    }
  }
}

function linkOf(process: ClientProcess, language: Language, settings: ConsumerSettings): Link {
  const { filter, from, group, topic } = settings
  const isLite = settings.consumer === 'lite-pull'
  // Go counts nanoseconds.
  const subVersion = process.nowMs * (language === 'go' ? 1e6 : 1)
  const tagsSet = tagsOf(settings)
  const all = { classFilterMode: false, subVersion, tagsSet: [], codeSet: [] }
  const own = {
    ...all,
    topic,
    subString: filter.expression,
    expressionType: filter.type,
    tagsSet,
    codeSet: tagsSet.map((tag) => hashOf(tag, language)),
  }
  const retries = { ...all, topic: `%RETRY%${group}`, subString: '*', expressionType: 'TAG' }
  const consumer = {
    groupName: group,
    consumeType: isLite ? 'CONSUME_ACTIVELY' : 'CONSUME_PASSIVELY',
    messageModel: 'CLUSTERING',
    // The lite pull consumer reports a constant.
    consumeFromWhere: FROM[isLite ? 'last' : from],
    subscriptionDataSet: isLite ? [own] : [own, retries],
    unitMode: false,
  }
  return new Link(process, language, { consumerDataSet: [consumer] })
}

/** Java hashes UTF-16 code units. Go hashes UTF-8 bytes, and writes the result as a string. */
function hashOf(tag: string, language: Language): number | string {
  const isGo = language === 'go'
  const units = isGo ? [...Buffer.from(tag)] : tag.split('').map((unit) => unit.charCodeAt(0))
  const hash = units.reduce((sum, unit) => (Math.imul(sum, 31) + unit) | 0, 0)
  return isGo ? String(hash) : hash
}

function tagsOf({ filter: { expression, type } }: ConsumerSettings): string[] {
  return type === 'TAG' && expression !== '*' ? expression.split('||').map((tag) => tag.trim()) : []
}

/** The clients compare the tags again, because the broker may compare only their hashes. */
function hasTag(settings: ConsumerSettings, { properties }: MessageExt): boolean {
  const tags = tagsOf(settings)
  return tags.length === 0 || tags.includes(properties.get('TAGS') ?? '')
}

function receivedOf(record: MessageExt): Received {
  const { body, properties, reconsumeTimes, sysFlag, topic } = record
  return {
    id: properties.get('UNIQ_KEY') ?? offsetMsgIdOf(record),
    topic,
    queueId: 0,
    body: (sysFlag & MessageSysFlag.COMPRESSED) === 0 ? Buffer.from(body) : inflateSync(body),
    properties: new Map(properties),
    reconsumeTimes,
  }
}

function offsetOf({ code, fields, remark }: Response): number {
  if (code !== SUCCESS) throw new Breach(`refused: the query of an offset: ${code} ${remark}`)
  return Number(fields.get('offset'))
}
