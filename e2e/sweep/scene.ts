// The topic, group and connections of one request, with the steps that prepare it and observe its effect.
import { RequestCode as Code } from '@apogee/protocol'
import type { Frame } from '../harness/frames.ts'
import type { Fields, Keys } from '../harness/raw-client.ts'
import { parseRecords } from '../harness/records.ts'
import { until } from '../harness/until.ts'
import { Link, type Request } from './link.ts'

export interface Servers {
  readonly namesrvAddr: string
  readonly brokerAddr: string
  readonly brokerName: string
  /** Signs the requests to the broker. */
  readonly keys?: Keys
  /** The address of a listener in the test, used for the fake brokers that the test registers. */
  readonly absentAddr: string
}

export interface Prepared extends Request {
  /** Describes what the request has changed. It runs only after a successful response. */
  readonly effect?: () => Promise<string>
}

export interface Sample {
  readonly code: number
  /** Distinguishes the samples of one code. */
  readonly name?: string
  readonly server?: 'namesrv'
  readonly isBatch?: boolean
  /** Whether all variants can share one scene, because the request changes nothing. */
  readonly isQuery?: boolean
  prepare(scene: Scene): Omit<Prepared, 'code'> | Promise<Omit<Prepared, 'code'>>
}

/** Not 0, so that the outcome shows when a server defaults a missing queue ID to 0. */
export const QUEUE_ID = 1
export const TOPIC_CONFIG = {
  readQueueNums: 2,
  writeQueueNums: 2,
  perm: 6,
  topicFilterType: 'SINGLE_TAG',
  topicSysFlag: 0,
  order: false,
}
export const PROPERTIES = 'TAGS\x01paid\x02KEYS\x01k1\x02'
const WAIT_MS = 30_000
const MARKER = 'marker'
/** The response fields that must be equal in Apache RocketMQ and Apogee. */
const COMPARED = /^(offset|nextBeginOffset|hasMsg|pollingNum|value|changed|(wipe|add)TopicCount)$/

export class Scene {
  readonly servers: Servers
  readonly topic: string
  readonly group: string
  readonly clientId: string
  readonly broker: Link
  private namesrvLink: Link | null = null

  constructor(servers: Servers, id: number) {
    this.servers = servers
    this.topic = `topic${id}x`
    this.group = `group${id}x`
    this.clientId = `client${id}x`
    this.broker = new Link(servers.brokerAddr, servers.keys)
  }

  get namesrv(): Link {
    this.namesrvLink ??= new Link(this.servers.namesrvAddr)
    return this.namesrvLink
  }

  get queue(): { consumerGroup: string; topic: string; queueId: number } {
    return { consumerGroup: this.group, topic: this.topic, queueId: QUEUE_ID }
  }

  close(): void {
    this.broker.close()
    this.namesrvLink?.close()
  }

  async must(
    code: number,
    fields: Fields,
    body?: object,
    link: Link = this.broker,
  ): Promise<Frame> {
    const response = await link.call({ code, fields, ...(body && { body }) })
    if (response?.code !== 0) throw new Error(`request ${code}: ${response?.remark}`)
    return response
  }

  /** Summarizes a response: its COMPARED fields, and which of the scene's names and messages occur in its body. */
  describe({ body, fields }: Frame): string {
    const values = Object.entries(fields).filter(([name]) => COMPARED.test(name))
    const texts = { topic: this.topic, group: this.group, client: this.clientId }
    const named = Object.entries({ ...texts, first: 'first-body', second: 'second-body' })
    return [
      ...values.map(([name, value]) => `${name}=${value}`).sort(),
      ...named.filter(([, text]) => body.includes(text)).map(([name]) => name),
    ].join(' ')
  }

  /** Makes a query, and describes its response together with the matches of `pattern` in its body. */
  async query(
    code: number,
    fields: Fields,
    pattern?: RegExp,
    link: Link = this.broker,
  ): Promise<string> {
    const response = await link.call({ code, fields })
    if (response?.code !== 0) return 'nothing'
    const matches = pattern === undefined ? [] : (String(response.body).match(pattern) ?? [])
    return [this.describe(response), ...matches.sort()].join(' ').replaceAll('"', '')
  }

  async createTopic(topic: string = this.topic, more: Fields = {}): Promise<void> {
    const fields = { topic, defaultTopic: 'TBW102', ...TOPIC_CONFIG, ...more }
    await this.must(Code.UPDATE_AND_CREATE_TOPIC, fields)
  }

  async createGroup(more: object = {}): Promise<void> {
    await this.must(
      Code.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
      {},
      { groupName: this.group, ...more },
    )
  }

  sendFields(properties: string = PROPERTIES, topic: string = this.topic): Fields {
    const target = { a: this.group, b: topic, c: 'TBW102', d: 4, e: QUEUE_ID }
    const message = { f: 0, g: 1000, h: 7, i: properties, j: 0, k: false, l: 16, m: false }
    return { ...target, ...message, n: this.servers.brokerName }
  }

  async send(text: string, changes: Fields = {}): Promise<Frame> {
    const fields = { ...this.sendFields(), ...changes }
    return await this.must(Code.SEND_MESSAGE_V2, fields, Buffer.from(text))
  }

  /** Creates the topic and group, with two messages. Returns the ID and log offset of the first. */
  async fill(): Promise<{ msgId: string; offset: number }> {
    await this.createTopic()
    await this.createGroup()
    const first = await this.send('first-body')
    await this.send('second-body', { i: 'TAGS\x01sent\x02' })
    await this.untilVisible({ topic: this.topic, queueId: QUEUE_ID }, 2)
    return placeOf(first)
  }

  async commit(commitOffset: number): Promise<void> {
    await this.must(Code.UPDATE_CONSUMER_OFFSET, { ...this.queue, commitOffset })
  }

  committed(consumerGroup: string = this.group): Promise<string> {
    const fields = { ...this.queue, consumerGroup, setZeroIfNotFound: false }
    return this.query(Code.QUERY_CONSUMER_OFFSET, fields)
  }

  get subscription(): object {
    const filter = { subString: 'paid', tagsSet: ['paid'], codeSet: [3_433_164] }
    const kind = { classFilterMode: false, expressionType: 'TAG', subVersion: 1 }
    return { topic: this.topic, ...filter, ...kind }
  }

  get heartbeat(): object {
    const consumer = {
      groupName: this.group,
      consumeType: 'CONSUME_PASSIVELY',
      messageModel: 'CLUSTERING',
      consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
      subscriptionDataSet: [this.subscription],
      unitMode: false,
    }
    const producerDataSet = [{ groupName: this.group }]
    return { clientID: this.clientId, consumerDataSet: [consumer], producerDataSet }
  }

  async join(): Promise<void> {
    await this.must(Code.HEART_BEAT, {}, this.heartbeat)
  }

  get pullFields(): Fields {
    const filter = { sysFlag: 4, subscription: '*', expressionType: 'TAG', subVersion: 1 }
    const range = { queueOffset: 0, maxMsgNums: 32, commitOffset: 0, suspendTimeoutMillis: 0 }
    return { ...this.queue, ...filter, ...range }
  }

  /** Returns what a consumer reads from a queue. Sends a marker message first, to wait until earlier ones are visible. */
  async consumed(topic: string = this.topic, queueId: number = QUEUE_ID): Promise<string> {
    const { fields } = await this.send(MARKER, { b: topic, e: queueId })
    await this.untilVisible({ topic, queueId }, Number(fields['queueOffset']) + 1)
    const { body } = await this.must(Code.PULL_MESSAGE, { ...this.pullFields, topic, queueId })
    const messages = parseRecords(body).filter((record) => String(record.body) !== MARKER)
    const texts = messages.map((record) => {
      const own = record.properties.split('\x02').filter((pair) => /^(TAGS|KEYS)/.test(pair))
      const text = /^[\w-]*$/.test(String(record.body)) ? String(record.body) : 'garbage'
      return [text, ...own.sort()].join(' ').replaceAll('\x01', '=')
    })
    return `reads [${texts.join(', ')}]`
  }

  async untilVisible(queue: Fields, count: number): Promise<void> {
    const isVisible = async (): Promise<boolean> =>
      Number((await this.must(Code.GET_MAX_OFFSET, queue)).fields['offset']) >= count
    await until('a sent message', WAIT_MS, isVisible, { pollMs: 1, failFast: true })
  }
}

export function placeOf({ fields }: Frame): { msgId: string; offset: number } {
  const msgId = fields['msgId']!
  return { msgId, offset: Number.parseInt(msgId.slice(-16), 16) }
}
